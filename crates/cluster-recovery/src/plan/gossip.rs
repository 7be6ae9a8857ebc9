//! Edits snapshots so that the agents form one cluster, in whichever order those of one turn start.
//!
//! A leader removes the voters that gossip does not show, so this is needed even with a right `peers.json`.
//!
//! An agent contacts the nodes of its snapshot once, at its start, and stops at the first that answers.
//! So each server of the first turn must know all others of that turn: if s1 and s3 know only s2, and both start before it,
//! s2 joins one of them, and the other stays alone.
//! An agent of a later turn finds all of them running, so one of them is enough.
//!
//! An interrupted recovery continues only if its facts give the same actions again, also with a later version.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use super::draft::{Agent, Draft, listed};
use super::lost::Lost;
use super::lost_nodes::LostNodes;
use super::{Action, Contacts, Kind, Refusal, Turn, restored};
use crate::facts::{Gossip, Node, Product, at_host_of, host_of, without_suffix};

/// What one agent needs to find the others.
#[derive(Default)]
struct Need {
    /// The nodes that its snapshot must have, at these addresses.
    set: Vec<Node>,
    /// The names under which it would contact itself.
    remove: Vec<String>,
    /// The names of lost servers.
    lost: Vec<String>,
    /// A server that it must join by hand, because a snapshot cannot hold a server without its name.
    join: Option<usize>,
    faults: Vec<Fault>,
}

/// Why an agent may not find the others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Utf16,
    LineEnds,
    OldAddress,
    LacksServer,
    NoServer,
    OldName,
    WanUtf16,
    WanOldAddress,
    NoPeer,
    LostServer,
}

/// Lets each server of the first turn know all others of that turn, and each other agent at least one of them.
pub(super) fn connect(draft: &mut Draft<'_>, lost: &Lost) -> Result<(), Refusal> {
    let mut agents = draft.agents.clone();
    // The operator may ignore the order if nothing was restored.
    if restored::may_be_asked(draft) {
        for agent in &mut agents {
            agent.waits = false;
        }
    }
    let in_both_pools = |draft: &Draft<'_>, lost: &LostNodes| {
        let wan: Vec<_> = (0..agents.len()).map(|at| wan_need(draft, at, lost)).collect();
        (needs(draft, &agents, lost), wan)
    };
    let (mut needs, mut wan) = in_both_pools(draft, &LostNodes::default());
    let is_untouched = draft.plan.steps.iter().all(|step| step.action.file().is_none())
        && !wan.iter().any(Need::writes);
    if is_untouched && is_only_renamed(draft, &needs) {
        join_renamed(draft)?;
        needs.fill_with(Need::default);
    }
    // A lost server keeps no cluster from serving, so it is no reason to change one that needs nothing else.
    let lost = LostNodes::of(draft, lost);
    let is_changed = !is_untouched || needs.iter().any(Need::writes);
    if is_changed && !lost.is_empty() {
        (needs, wan) = in_both_pools(draft, &lost);
    }
    warn_of_early_start(draft, &agents, &needs);
    let mut faults: BTreeMap<Fault, Vec<String>> = BTreeMap::new();
    for (at, (need, wan)) in needs.into_iter().zip(wan).enumerate() {
        if !gossips(draft, &draft.agents[at]) {
            let title = draft.title(at);
            let text =
                format!("the servers in the configuration of {title}, a client without gossip");
            draft.plan.not_checked.push(text);
            continue;
        }
        for fault in need.faults.iter().chain(&wan.faults).collect::<BTreeSet<_>>() {
            faults.entry(*fault).or_default().push(draft.title(at));
        }
        if need.writes() {
            let owner = node(&draft.agents[at]);
            step(draft, at, draft.product.snapshot(), owner, &need);
        }
        if need.faults.contains(&Fault::NoPeer) {
            ask_for_server(draft, at, is_changed)?;
        }
        if let Some(other) = need.join {
            join(draft, at, other)?;
        }
        if wan.writes() {
            let agent = &draft.agents[at];
            let owner = agent.facts.wan_gossip.owner.as_ref();
            let owner = owner.map(|owner| moved_in_wan(draft, owner));
            step(draft, at, Product::WAN_SNAPSHOT, owner, &wan);
        }
    }
    for (fault, titles) in faults {
        draft.cause(Kind::Gossip, fault.text(&listed(titles)));
    }
    join_doubtful(draft)
}

/// Returns what each of the agents needs in the pool through which the servers find each other.
fn needs(draft: &Draft<'_>, agents: &[Agent<'_>], lost: &LostNodes) -> Vec<Need> {
    let first: Vec<_> = (0..agents.len()).filter(|at| agents[*at].turn() == Turn::First).collect();
    // A copied snapshot gives an agent the name of another one. The server with the log is the real one, and comes last.
    let with_log = agents.iter().filter(|agent| agent.log.is_some());
    let addresses: BTreeMap<_, _> = agents
        .iter()
        .chain(with_log)
        .filter_map(|agent| agent.name.as_deref().zip(agent.gossip.as_deref()))
        .collect();
    let contacts: Vec<_> =
        agents.iter().map(|agent| contacts(agents, agent, &addresses, lost)).collect();
    let reached = (draft.circumstances.reach)(draft.product, &contacts);
    let mut needs = Vec::new();
    for (at, (agent, reached)) in agents.iter().zip(&reached).enumerate() {
        if !gossips(draft, agent) {
            needs.push(Need::default());
            continue;
        }
        let mut unreached: Vec<_> = first
            .iter()
            .copied()
            .filter(|other| *other != at && !reached.contains(other))
            // The snapshot of a copy cannot have its original as another node.
            .filter(|other| {
                agent.log.is_some() || agent.name.is_none() || agents[*other].name != agent.name
            })
            .collect();
        if agent.turn() != Turn::First && unreached.len() < first.len() {
            unreached.clear();
        }
        let mut need = corrections(draft, agent, &addresses, lost);
        need.faults.extend((first.is_empty() && is_alone(agent)).then_some(Fault::NoPeer));
        need.add_servers(agent, agents, &unreached);
        // A single server has no peer that its old names could hide, unless emptied ones may start before it.
        let mut peers =
            draft.logs().into_iter().map(|(other, _)| other).chain(first.iter().copied());
        if need.set.is_empty() && peers.all(|other| other == at) {
            need.remove.clear();
        }
        need.faults.extend((!need.remove.is_empty()).then_some(Fault::OldName));
        needs.push(need);
    }
    needs
}

/// Returns the nodes that an agent would contact as it is. `retry_join` adds the agents at its addresses.
///
/// The nodes of a snapshot in UTF-16 count, because that file is always written again.
/// An agent at its old address does not: that may now lead to another server, but the plan corrects it.
fn contacts<'a>(
    agents: &[Agent<'_>],
    agent: &'a Agent<'_>,
    addresses: &BTreeMap<&str, &str>,
    lost: &LostNodes,
) -> Contacts<'a> {
    let seeds = agent.config().map_or(&[][..], |config| &config.retry_join);
    let seeds = seeds.iter().filter_map(|seed| {
        let other = agents.iter().find(|other| other.gossip.as_ref() == Some(seed))?;
        Some(Node { name: other.title().to_owned(), address: seed.clone() })
    });
    let stays = |node: &&Node| {
        !lost.lan.contains(&node.name)
            && addresses.get(node.name.as_str()).is_none_or(|now| *now == node.address)
    };
    let nodes = agent.facts.gossip.alive.iter().filter(stays).cloned().chain(seeds).collect();
    Contacts { name: agent.title(), address: agent.gossip.as_deref(), nodes }
}

/// Corrects the nodes that a snapshot already has. `addresses` are those of all given agents, by name.
fn corrections(
    draft: &Draft<'_>,
    agent: &Agent<'_>,
    addresses: &BTreeMap<&str, &str>,
    lost: &LostNodes,
) -> Need {
    let mut need = Need::default();
    for known in agent.facts.gossip.alive.iter().filter(|known| !is_own(agent, known)) {
        let address = addresses.get(known.name.as_str()).map(|address| (*address).to_owned());
        let address = address.unwrap_or_else(|| draft.node_after_move(known));
        if lost.lan.contains(&known.name) {
            need.forget(known);
        } else if Some(&address) == agent.gossip.as_ref() {
            // An agent stops at the first node that answers, even if that is itself under an old name.
            need.remove.push(known.name.clone());
        } else if address != known.address {
            let is_misread = known.address.ends_with('\r');
            need.faults.push(if is_misread { Fault::LineEnds } else { Fault::OldAddress });
            need.set.push(Node { name: known.name.clone(), address });
        }
    }
    need.faults.extend(agent.facts.details.gossip.is_utf16.then_some(Fault::Utf16));
    need
}

/// Returns whether the agents would need nothing under the names that they have recorded, but do under the configured ones.
///
/// A flag can override the name in a configuration, so that name proves nothing. If s1 has always run with `-node s1`
/// and `node_name = "old"`, its cluster is healthy, and must not be changed.
fn is_only_renamed(draft: &Draft<'_>, configured: &[Need]) -> bool {
    let is_renamed = |agent: &Agent<'_>| other_name(agent).is_some();
    if !configured.iter().any(Need::writes) || !draft.agents.iter().any(is_renamed) {
        return false;
    }
    let mut recorded = draft.agents.clone();
    for agent in &mut recorded {
        agent.name = other_name(agent).map(str::to_owned).or_else(|| agent.name.take());
    }
    let needs = needs(draft, &recorded, &LostNodes::default());
    needs.iter().all(|need| need.faults.is_empty())
}

/// Plans a join for each agent that would contact itself if its configured name counts. That is right for either name.
fn join_renamed(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    for at in 0..draft.agents.len() {
        let agent = &draft.agents[at];
        let Some(recorded) = other_name(agent) else { continue };
        let knows_itself = agent.facts.gossip.alive.iter().any(|node| node.name == recorded);
        let Some(other) = other_server(draft, at).filter(|_| knows_itself) else { continue };
        let text = format!(
            "{recorded} is named {} in its configuration; unless a flag overrides that, it can contact itself under \
             its old name and stay alone",
            agent.title()
        );
        draft.cause(Kind::Gossip, text);
        join(draft, at, other)?;
    }
    Ok(())
}

/// Plans a join for each server whose log ends with a node that may be itself.
///
/// If s1 now starts as task1 at a new address, its peers do not know it, and it stays alone if it starts first.
/// If task1 is another node, the join does no harm, but an edit for the wrong owner would.
fn join_doubtful(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    for at in 0..draft.agents.len() {
        let facts = draft.agents[at].facts;
        let Some(name) = &facts.details.gossip.doubtful_name else { continue };
        let Some(other) = other_server(draft, at) else { continue };
        let title = draft.title(at);
        draft.cause(Kind::Gossip, format!("{title} can stay alone if it now runs as {name}"));
        join(draft, at, other)?;
    }
    Ok(())
}

/// Returns another server with a log, if possible one of the first turn.
fn other_server(draft: &Draft<'_>, at: usize) -> Option<usize> {
    let others = draft.logs().into_iter().map(|(other, _)| other).filter(|other| *other != at);
    others.min_by_key(|other| draft.agents[*other].turn())
}

/// Returns the name that an agent has recorded, if its configuration has another one.
fn other_name<'a>(agent: &Agent<'a>) -> Option<&'a str> {
    let Gossip { owner, alive, .. } = &agent.facts.gossip;
    // A compacted snapshot does not show its owner, but has it at its address.
    let at_own_address = || {
        let there = alive.iter().find(|node| Some(&node.address) == agent.gossip.as_ref());
        there.filter(|_| !alive.iter().any(|node| is_own(agent, node)))
    };
    let recorded = owner.as_ref().or_else(at_own_address)?;
    let is_configured = agent.config().is_some_and(|config| config.name.is_some());
    (is_configured && !is_own(agent, recorded)).then_some(&recorded.name)
}

/// Moves the nodes of Consul's WAN. The servers of one datacenter join it by themselves, so none is added.
fn wan_need(draft: &Draft<'_>, at: usize, lost: &LostNodes) -> Need {
    let agent = &draft.agents[at];
    let facts = agent.facts;
    let Gossip { owner, alive, .. } = &facts.wan_gossip;
    let (gone, others): (Vec<_>, Vec<_>) = alive.iter().partition(|it| lost.wan.contains(&it.name));
    let others =
        others.into_iter().filter(|known| owner.as_ref().is_none_or(|own| own.name != known.name));
    let relocated = |known: &Node| Some(moved_in_wan(draft, known)).filter(|new| new != known);
    let mut need = Need { set: others.filter_map(relocated).collect(), ..Need::default() };
    for node in gone {
        need.forget(node);
    }
    need.faults.extend(facts.details.gossip.is_wan_utf16.then_some(Fault::WanUtf16));
    need.faults.extend((!need.set.is_empty()).then_some(Fault::WanOldAddress));
    need
}

/// Returns a node of the WAN at its present address.
///
/// A given server takes its entry along if that has the host which Raft has for it, or the one that it has recorded in
/// the LAN, as after a recovery with a wrong map. An entry at another host is an address for the WAN alone.
fn moved_in_wan(draft: &Draft<'_>, known: &Node) -> Node {
    let short = without_suffix(&known.name);
    let server = draft.agents.iter().position(|other| other.name.as_deref() == Some(short));
    let now = server.and_then(|server| draft.agents[server].gossip.as_deref());
    let in_lan = server.and_then(|server| draft.agents[server].facts.gossip.owner.as_ref());
    let is_there = |own: &str| host_of(own) == host_of(&known.address);
    let follows = now.is_some_and(is_there)
        || in_lan.is_some_and(|own| is_there(&own.address))
        || server.and_then(|server| draft.in_raft(server)).is_some_and(is_there);
    let address = match now {
        Some(now) if follows => at_host_of(&known.address, now),
        _ => draft.node_after_move(known),
    };
    Node { name: known.name.clone(), address }
}

impl Need {
    /// Adds the servers that the agent would not reach. One that it has at an old address is no second fault.
    fn add_servers(&mut self, agent: &Agent<'_>, agents: &[Agent<'_>], unreached: &[usize]) {
        let is_corrected =
            |other: &usize| self.set.iter().any(|node| is_own(&agents[*other], node));
        if agent.turn() == Turn::First {
            self.faults.extend((!unreached.iter().all(is_corrected)).then_some(Fault::LacksServer));
        } else if !unreached.is_empty() && !unreached.iter().any(is_corrected) {
            self.faults.push(Fault::NoServer);
        }
        self.set.extend(unreached.iter().filter_map(|other| node(&agents[*other])));
        self.join = unreached.iter().copied().find(|other| node(&agents[*other]).is_none());
    }

    fn forget(&mut self, lost: &Node) {
        self.lost.push(lost.name.clone());
        self.faults.push(Fault::LostServer);
    }

    fn writes(&self) -> bool {
        let is_utf16 = |fault: &Fault| matches!(fault, Fault::Utf16 | Fault::WanUtf16);
        !self.set.is_empty()
            || !self.remove.is_empty()
            || !self.lost.is_empty()
            || self.faults.iter().any(is_utf16)
    }
}

impl Fault {
    fn text(self, titles: &str) -> String {
        match self {
            Self::Utf16 => format!("{titles} cannot read the gossip snapshot, which is in UTF-16"),
            Self::LineEnds => format!("{titles} would misread addresses with Windows line ends"),
            Self::OldAddress => format!("{titles} would contact old addresses"),
            Self::LacksServer => {
                format!("{titles} would not contact every server, so gossip can stay split")
            }
            Self::NoServer => {
                format!("{titles} would contact none of the servers that start first")
            }
            Self::OldName => {
                format!("{titles} can stay alone, because an old name leads to the same agent")
            }
            Self::WanUtf16 => format!("{titles} cannot read the WAN snapshot, which is in UTF-16"),
            Self::WanOldAddress => format!("{titles} would contact old addresses in the WAN"),
            Self::NoPeer => format!("{titles} would contact no other node"),
            Self::LostServer => format!("{titles} would contact lost servers"),
        }
    }
}

fn step(draft: &mut Draft<'_>, at: usize, file: &str, owner: Option<Node>, need: &Need) {
    let mut set = need.set.clone();
    set.sort_unstable();
    set.dedup();
    let file = draft.path(at, file);
    let added = listed(set.iter().map(|node| format!("{} at {}", node.name, node.address)));
    let old = (!need.remove.is_empty()).then(|| format!("the old name {}", listed(&need.remove)));
    let text = match (added.as_str(), listed(need.lost.iter().chain(&old)).as_str()) {
        ("", "") => format!("Convert {file} to UTF-8"),
        (added, "") => format!("Put {added} into {file}"),
        ("", removed) => format!("Remove {removed} from {file}"),
        (added, removed) => format!("Put {added} into {file}, and remove {removed}"),
    };
    let remove = [&need.lost[..], &need.remove].concat();
    draft.step(at, Action::EditSnapshot { file, owner, set, remove }, text);
}

/// Leaves it to the operator to name a server for a client. That is a step if the plan repairs files, and else a refusal.
fn ask_for_server(draft: &mut Draft<'_>, at: usize, is_changed: bool) -> Result<(), Refusal> {
    let how = "a server of its cluster into its retry_join, or run `consul join SERVER` there once it runs";
    if !is_changed && draft.first.is_none() {
        return Err(Refusal::new(format!(
            "{} knows no other node; put {how}; if the servers are stopped, add their directories or facts",
            draft.title(at)
        )));
    }
    draft.step(at, Action::Configure, format!("Put {how}"));
    Ok(())
}

/// Plans a join by hand.
fn join(draft: &mut Draft<'_>, at: usize, other: usize) -> Result<(), Refusal> {
    let title = draft.title(other);
    let unknown = || format!("no file shows the gossip address of {title}; add --config");
    let address = draft.agents[other].gossip.clone().ok_or_else(|| Refusal::new(unknown()))?;
    draft.step(at, Action::Join { address }, format!("Join it to {title}"));
    Ok(())
}

/// Names the join for servers that a boot can leave alone: they start in a later turn, so not all servers know them.
fn warn_of_early_start(draft: &mut Draft<'_>, agents: &[Agent<'_>], needs: &[Need]) {
    let knows = |at: usize, other: usize| {
        let mut nodes = agents[at].facts.gossip.alive.iter().chain(&needs[at].set);
        at == other || nodes.any(|node| is_own(&agents[other], node))
    };
    let servers = || (0..agents.len()).filter(|at| agents[*at].facts.is_server);
    let can_stay_alone = |at: &usize| {
        agents[*at].turn() == Turn::Later
            && agents[*at].config().is_none_or(|config| config.retry_join.is_empty())
            && !servers().all(|other| knows(*at, other) && knows(other, *at))
    };
    let titles: Vec<_> = servers().filter(can_stay_alone).map(|at| draft.title(at)).collect();
    if !titles.is_empty() {
        draft.plan.warnings.push(format!(
            "{} can stay alone after a start out of turn, as at a boot; once a write succeeds, {}",
            listed(titles),
            join_advice(draft)
        ));
    }
}

/// Says how to join a lone server to all whose addresses are known. No other text of a file gets into the command.
///
/// A server without a leader may be unable to check the token of that command.
pub(super) fn join_advice(draft: &Draft<'_>) -> String {
    let servers = draft.agents.iter().filter(|agent| agent.facts.is_server);
    let known = servers.filter_map(|agent| agent.gossip.as_ref()?.parse::<SocketAddr>().ok());
    // A shell would take the brackets of IPv6 for a pattern.
    let word = |it: SocketAddr| if it.is_ipv6() { format!("'{it}'") } else { it.to_string() };
    let mut words: Vec<_> = known.map(word).collect();
    words.sort();
    let addresses = if words.is_empty() { "ADDRESS".to_owned() } else { words.join(" ") };
    let join = draft.product.choose("consul join", "nomad server join");
    format!(
        "run `{join} {addresses}` on each server that is alone; if ACLs refuse that, join its address from a server \
         that has a leader"
    )
}

/// Returns whether an agent takes part in gossip. A client of Nomad does not.
fn gossips(draft: &Draft<'_>, agent: &Agent<'_>) -> bool {
    draft.product != Product::Nomad || agent.turn() != Turn::Client
}

/// Returns whether neither the snapshot of an agent nor its configuration has another node.
fn is_alone(agent: &Agent<'_>) -> bool {
    agent.facts.gossip.alive.iter().all(|node| is_own(agent, node))
        && agent.config().is_none_or(|it| it.retry_join.is_empty() && !it.details.has_named_seeds)
}

fn node(agent: &Agent<'_>) -> Option<Node> {
    Some(Node { name: agent.name.clone()?, address: agent.gossip.clone()? })
}

fn is_own(agent: &Agent<'_>, node: &Node) -> bool {
    agent.name.as_ref() == Some(&node.name)
}
