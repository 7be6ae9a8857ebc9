//! Works out which agents can start with their `start_join`. An agent exits unless an entry of it, a *seed*, answers.
//!
//! A seed answers only if its own agent can start, so no setting can be judged alone. For example, s1 lists only s2,
//! and s2 lists only s1. Both seeds are servers of the plan, but neither can start first.

use std::collections::BTreeMap;

use super::super::draft::{Agent, Draft, listed};
use super::super::lost::{self, Lost};
use super::super::{Action, Kind, Restored, Turn};
use crate::facts::{Product, host_of, without_suffix};
use crate::log::{Log, Server};

/// Ends each sentence about an exit of Consul. By its release notes, version 1.15 made `start_join` retry.
const NEWER_CONSUL: &str = "; Consul 1.15 and later retry instead";

/// What is at the address of a seed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Seed {
    /// The agent that has the setting, which answers itself.
    Itself,
    /// A name of the agent that has the setting, which usually leads to that agent.
    OwnName,
    /// Another given agent, by its index.
    Agent(usize),
    /// A server of Raft that was not given, and may run.
    Absent,
    /// Nothing any more: a server was there, and is lost, was removed, or has moved.
    Gone,
    /// The files do not show that.
    Unknown,
}

/// What an agent needs in order to start.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    Nothing,
    /// This agent of the same turn must start before it.
    Agent(usize),
    /// An agent that was not given must run.
    Outsider,
    /// No seed can answer.
    OtherSetting,
}

/// Asks to replace each `start_join` that cannot answer, and warns of each that does not answer in every start order.
pub(in crate::plan) fn check(draft: &mut Draft<'_>, lost: &Lost) {
    // The second judgement assumes that the steps by hand are done.
    if draft.first.is_some() {
        return;
    }
    let of = |at: usize| entries(&draft.agents[at]).iter().map(move |entry| (at, entry));
    let resolve = |(at, entry): (usize, &String)| seed(draft, lost, at, entry);
    let seeds: Vec<Vec<_>> =
        (0..draft.agents.len()).map(|at| of(at).map(resolve).collect()).collect();
    let in_order = needs(draft, &seeds, true);
    // If nothing was restored, the operator may ignore the start order.
    let at_least = needs(draft, &seeds, draft.plan.restored != Some(Restored::Ask));
    for (at, (need, in_order)) in at_least.into_iter().zip(in_order).enumerate() {
        // Advice that keeps the start order is right with either answer.
        let keeps_order = matches!(in_order, Need::Agent(_) | Need::Outsider);
        report(draft, lost, at, if keeps_order { in_order } else { need }, in_order);
    }
    warn_of_own_names(draft, &seeds);
}

/// Returns the need of each agent. Unless the plan's order `is_kept`, all servers with a log are of the first turn.
fn needs(draft: &Draft<'_>, seeds: &[Vec<Seed>], is_kept: bool) -> Vec<Need> {
    let turn = |at: usize| match &draft.agents[at] {
        agent if agent.waits && !is_kept => Turn::First,
        agent => agent.turn(),
    };
    // An agent of an earlier turn runs in any case, at the latest after its own step.
    let is_free = |at: usize| {
        let runs = |seed: &Seed| match *seed {
            Seed::Agent(other) => turn(other) < turn(at),
            seed => matches!(seed, Seed::Itself | Seed::OwnName),
        };
        seeds[at].is_empty() || seeds[at].iter().any(runs)
    };
    let may_find_outsider = |at: usize| {
        let must_wait = is_kept && draft.plan.missing_start_later && turn(at) == Turn::First;
        seeds[at].contains(&Seed::Unknown) || (seeds[at].contains(&Seed::Absent) && !must_wait)
    };
    // An agent relies only on one that is already known to start, so no two wait for each other.
    let follow = |found: &mut BTreeMap<usize, Need>| {
        let relies = |found: &BTreeMap<usize, Need>, at: usize| {
            seeds[at].iter().find_map(|seed| match *seed {
                Seed::Agent(other) if found.contains_key(&other) && turn(other) == turn(at) => {
                    Some((at, Need::Agent(other)))
                }
                _ => None,
            })
        };
        while let Some((at, need)) =
            (0..seeds.len()).filter(|at| !found.contains_key(at)).find_map(|at| relies(found, at))
        {
            found.insert(at, need);
        }
    };
    let agents = 0..seeds.len();
    let mut found =
        agents.clone().filter(|at| is_free(*at)).map(|at| (at, Need::Nothing)).collect();
    follow(&mut found);
    for at in agents.clone().filter(|at| may_find_outsider(*at)) {
        found.entry(at).or_insert(Need::Outsider);
    }
    follow(&mut found);
    agents.map(|at| found.get(&at).copied().unwrap_or(Need::OtherSetting)).collect()
}

/// Adds the step or the warnings for the `need` of an agent, and for the one that it has `in_order`.
fn report(draft: &mut Draft<'_>, lost: &Lost, at: usize, need: Need, in_order: Need) {
    let agent = &draft.agents[at];
    let (title, seeds, newer) =
        (draft.title(at), listed(entries(agent)), draft.product.choose(NEWER_CONSUL, ""));
    let cure = cure(draft, lost, agent);
    let unless = if in_order == Need::OtherSetting { "if nothing was restored, " } else { "" };
    let mut warnings = Vec::new();
    match need {
        Need::OtherSetting => {
            let text = format!(
                "{title} would exit, because no agent can run before it at {seeds} of its start_join{newer}"
            );
            draft.cause(Kind::Configuration, text);
            return draft.step(at, Action::Configure, format!("In its configuration, {cure}"));
        }
        // A fleet would get one warning for each client.
        _ if agent.turn() == Turn::Client => {}
        Need::Nothing => {}
        Need::Agent(other) => warnings.push(format!(
            "{title} exits unless an agent of its start_join already runs, so {unless}start {} before it{newer}",
            draft.title(other)
        )),
        Need::Outsider => {
            warnings.push(format!(
                "{title} exits unless an agent that was not given answers its start_join, which has {seeds}; if none \
                 does, {cure}{newer}"
            ));
        }
    }
    if in_order == Need::OtherSetting {
        warnings.push(format!(
            "in the start order of this plan, no agent of the start_join of {title} runs before it, so it exits; \
             if you need that order, first {cure}{newer}"
        ));
    }
    draft.plan.warnings.extend(warnings);
}

/// Adds one warning for all servers that list themselves only by name.
///
/// For example, Debian resolves the name of the host to 127.0.1.1, where an agent with a `bind_addr` does not listen.
fn warn_of_own_names(draft: &mut Draft<'_>, seeds: &[Vec<Seed>]) {
    let by_name = draft.agents.iter().zip(seeds).filter(|(agent, seeds)| {
        agent.facts.is_server && seeds.contains(&Seed::OwnName) && !seeds.contains(&Seed::Itself)
    });
    let titles = listed(by_name.map(|(agent, _)| agent.title()));
    if !titles.is_empty() {
        draft.plan.warnings.push(format!(
            "the start_join of {titles} has the agent's own name; such an agent exits unless that name resolves to an \
             address at which it listens, or another listed agent runs{}",
            draft.product.choose(NEWER_CONSUL, "")
        ));
    }
}

/// Returns the change with which an agent no longer exits.
///
/// No agent may list itself. If its network comes up late, it would join only itself, and then stop retrying.
fn cure(draft: &Draft<'_>, lost: &Lost, agent: &Agent<'_>) -> &'static str {
    if !agent.facts.is_server {
        return "replace start_join with a retry_join that lists the servers";
    }
    let is_peer = |other: &Agent<'_>| other.facts.is_server && other.number != agent.number;
    let may_run = |server: &Server| !agent.has_id(&server.id) && !lost.ids.contains(&server.id);
    let members = draft.newest().map_or(&[][..], Log::servers);
    if draft.agents.iter().any(is_peer) || members.iter().any(may_run) {
        "replace start_join with a retry_join that lists only the other servers"
    } else {
        "remove start_join, which a lone server does not need"
    }
}

/// Finds out what is at an entry of the `start_join` of the agent `at`. Names are compared, and not resolved.
fn seed(draft: &Draft<'_>, lost: &Lost, at: usize, entry: &str) -> Seed {
    let host = host_of(entry);
    let find = |is_there: &dyn Fn(&Agent<'_>) -> bool| {
        let there = (0..draft.agents.len()).filter(|other| is_there(&draft.agents[*other]));
        there.min_by_key(|other| (*other != at, draft.agents[*other].turn()))
    };
    // A host name that several agents have is that of the machine to which their directories were copied.
    let has_host_name = |agent: &Agent<'_>| {
        is_same_host(host, &agent.facts.host)
            && draft.agents.iter().filter(|other| other.facts.host == agent.facts.host).count() == 1
    };
    let has_node_name = |name: &str| is_same_host(host, without_region(draft.product, name));
    let by_address = find(&|agent| agent.gossip.as_deref() == Some(entry));
    let given = by_address
        .or_else(|| find(&|agent| agent.name.as_deref().is_some_and(has_node_name)))
        .or_else(|| find(&has_host_name));
    if let Some(other) = given {
        let own = if by_address.is_some() { Seed::Itself } else { Seed::OwnName };
        return if other == at { own } else { Seed::Agent(other) };
    }
    // The agent may listen on a second port.
    if find(&|agent| agent.gossip.as_deref().map(host_of) == Some(host)).is_some() {
        return Seed::Unknown;
    }
    let is_meant = |server: &&Server| {
        host_of(&server.address) == host
            || host_of(&lost::after_move(draft, server)) == host
            || lost::name_of(draft, server).is_some_and(has_node_name)
    };
    // Of several servers that have had one address, the one in the newest list comes first.
    match draft.ever_known().into_iter().find(is_meant) {
        Some(server) if lost.ids.contains(&server.id) || lost::has_agent(draft, server) => {
            Seed::Gone
        }
        Some(server) if is_retired(draft, server) => Seed::Gone,
        Some(_) => Seed::Absent,
        None => Seed::Unknown,
    }
}

/// Returns whether Raft has removed a server, and the gossip snapshots do not agree that a node runs at its host.
fn is_retired(draft: &Draft<'_>, server: &Server) -> bool {
    let members = draft.newest().map_or(&[][..], Log::servers);
    let has_node_there = |agent: &Agent<'_>| {
        let mut nodes = agent.facts.gossip.alive.iter();
        nodes.any(|node| host_of(&node.address) == host_of(&server.address))
    };
    members.iter().all(|member| member.id != server.id) && !draft.fresh_agents().all(has_node_there)
}

fn entries<'a>(agent: &Agent<'a>) -> &'a [String] {
    agent.config().map_or(&[], |config| &config.details.start_join)
}

fn without_region(product: Product, name: &str) -> &str {
    product.choose(name, without_suffix(name))
}

/// Compares two host names, of which one may lack the domain.
fn is_same_host(one: &str, other: &str) -> bool {
    let is_short_for = |short: &str, long: &str| {
        long.split('.').next().is_some_and(|first| first.eq_ignore_ascii_case(short))
    };
    one.eq_ignore_ascii_case(other) || is_short_for(one, other) || is_short_for(other, one)
}
