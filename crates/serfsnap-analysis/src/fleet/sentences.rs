//! The result for a fleet in sentences and commands, shared by the terminal and the HTML report.

use serfsnap_files::output::escape::{count, listed, shown_name};
use serfsnap_files::shell::{Command, Sentence};

use crate::diagnosis::pool::Pool;
use crate::fleet::Fleet;
use crate::fleet::comparison::{Comparison, Connectivity};
use crate::fleet::hints::{Hint, Revive};
use crate::fleet::pools::Join;

/// Maximum number of names in a cell.
pub const MAX_NAMES: usize = 4;

/// Returns the verdict with the number of faults, files and nodes.
pub fn headline(fleet: &Fleet) -> String {
    let faults = fleet.faults().count() as u64;
    let faults =
        if faults > 0 { format!(", {} to fix", count(faults, "fault")) } else { String::new() };
    let harm = if fleet.forbids_start() { ", and a join can do harm" } else { "" };
    let verdict = [vec![verdict(fleet).to_owned()], gaps(fleet)].concat().join(", ");
    let (files, nodes) = (count(fleet.files() as u64, "file"), count(fleet.nodes(), "node"));
    let pools = fleet.pools.len() as u64;
    let pools = if pools > 1 { format!(", {}", count(pools, "pool")) } else { String::new() };
    format!("{verdict}{faults}{harm} ({files}, {nodes}{pools})")
}

/// Returns the first words of the headline. They name gossip, because only `doctor` judges the cluster.
pub fn verdict(fleet: &Fleet) -> &'static str {
    match fleet.verdict() {
        Connectivity::Whole if gaps(fleet).is_empty() => "Gossip is connected",
        Connectivity::Whole => "Gossip is partly checked",
        Connectivity::Order => "Gossip needs a start order",
        Connectivity::Split => "Gossip is split",
    }
}

/// Returns what is missing to call a fleet whole, if the agents that were compared find each other.
pub fn gaps(fleet: &Fleet) -> Vec<String> {
    let mut gaps = Vec::new();
    if fleet.verdict() != Connectivity::Whole {
        return gaps;
    }
    if fleet.is_partial() {
        gaps.push(format!("{} left out", count(fleet.left_out() as u64, "file")));
    }
    let is_deserted = |comparison: &Comparison| matches!(&comparison.agents[..], [only] if only.has_removed_nodes);
    match fleet.pools.iter().map(|comparison| comparison.without_file).sum() {
        0 if fleet.pools.iter().any(is_deserted) => {
            gaps.push("former peers have no file".to_owned());
        }
        0 => {}
        1 => gaps.push("1 node has no file".to_owned()),
        nodes => gaps.push(format!("{} have no file", count(nodes, "node"))),
    }
    gaps
}

/// Says that the result is about gossip only, if the files are of Consul or Nomad.
pub fn not_checked(fleet: &Fleet) -> Vec<Sentence> {
    const GOSSIP: &str = "Raft, because this command judges gossip only";
    let commands = fleet.doctor_commands();
    if let [doctor] = &commands[..] {
        let after = " says whether the servers will elect a leader";
        return vec![Sentence::new(format!("{GOSSIP}; "), doctor.clone(), after)];
    } else if !commands.is_empty() {
        let first =
            format!("{GOSSIP}; these commands say for each cluster whether it will elect a leader");
        let each = commands.into_iter().map(|doctor| Sentence::new("", doctor, ""));
        return std::iter::once(first.into()).chain(each).collect();
    }
    let has_raft = |comparison: &Comparison| {
        comparison.pool.clone().or_of(comparison.assumptions.rules.reader) != Pool::Serf
    };
    let text = format!("{GOSSIP}; servers that find each other may still elect no leader");
    Vec::from_iter(fleet.pools.iter().any(has_raft).then(|| text.into()))
}

/// Returns a sentence about how many clusters the agents of a pool would form.
pub fn sentence(comparison: &Comparison) -> String {
    let agents = comparison.agents.len();
    let clusters = comparison.islands_in_order();
    let all = if agents == 2 { "Both".to_owned() } else { format!("All {agents}") };
    match (comparison.verdict(), comparison.assumptions.retrying) {
        (Connectivity::Whole | Connectivity::Order, _) if comparison.obstacle.is_some() => {
            format!("The files of the {agents} agents can bring them into contact.")
        }
        (Connectivity::Whole, _) if agents == 1 => {
            "Only one agent: add the files of its peers to compare them.".to_owned()
        }
        (Connectivity::Whole, true) => {
            format!("{all} agents find each other, because they keep trying.")
        }
        (Connectivity::Whole, false) if knows_all(comparison) => {
            format!("{all} agents know each other, so any start order gives one cluster.")
        }
        (Connectivity::Whole, false) => {
            format!("{all} agents can find each other, directly or through others.")
        }
        (Connectivity::Order, _)
            if comparison.agents.iter().any(|agent| agent.dialled.is_some()) =>
        {
            format!(
                "Without a repair, the {agents} agents form one cluster only if you start them in the listed order."
            )
        }
        (Connectivity::Order, _) => format!(
            "The {agents} agents form one cluster if you start them in the listed order. No files need editing."
        ),
        (Connectivity::Split, true) => {
            format!("The {agents} agents form {clusters} clusters, even if they keep trying.")
        }
        (Connectivity::Split, false) => {
            format!("In any start order, the {agents} agents form at least {clusters} clusters.")
        }
    }
}

/// Returns what to know before starting or joining agents, one sentence per line.
pub fn advice(fleet: &Fleet, comparison: &Comparison) -> Vec<Sentence> {
    if let Some(obstacle) = &comparison.obstacle {
        return vec![obstacle.sentence()];
    }
    let mut lines = Vec::new();
    let has_edit = comparison.faults.iter().any(|fault| fault.fix.is_some());
    if has_edit && comparison.hints.iter().any(|hint| revive_command(comparison, hint).is_some()) {
        lines.push(
        "If a file needs several commands, run revive first: any other edit removes the older lines that it needs."
            .to_owned()
            .into(),
    );
    }
    let average = comparison.islands_in_random_order();
    if !comparison.assumptions.retrying && average > 1.005 && comparison.agents.len() > 1 {
        lines.push(
            format!("In a random start order, they form {average:.1} clusters on average.").into(),
        );
    }
    if comparison.without_file > 0 && comparison.verdict() != Connectivity::Whole {
        let (have, them) =
            if comparison.without_file == 1 { ("has", "it") } else { ("have", "them") };
        lines.push(
            format!(
                "{} {have} no file here; more agents may find each other through {them}.",
                count(comparison.without_file, "node")
            )
            .into(),
        );
    }
    lines.extend(caution(comparison).filter(|_| is_first_with_caution(fleet, comparison)));
    if comparison.is_mixed && comparison.verdict() != Connectivity::Whole {
        lines.push(
            "These files seem to belong to several clusters, so no join is suggested."
                .to_owned()
                .into(),
        );
    } else if let Some(join) = common_join(comparison) {
        lines.push(Sentence::new(
            "If the agents already run, do not restart them: run ",
            join,
            " on one agent of each cluster.",
        ));
    }
    lines
}

/// Returns the sentence that must stand beside the joins and hints of a pool, if they may connect servers.
pub fn caution(comparison: &Comparison) -> Option<Sentence> {
    Some(Sentence { before: "Caution: ".to_owned(), command: None, after: comparison.condition? })
}

/// Returns whether a pool is the first whose advice needs its caution. Consul's pools have the same one.
fn is_first_with_caution(fleet: &Fleet, comparison: &Comparison) -> bool {
    let needs_it = |(at, pool): &(usize, &Comparison)| {
        let has_join = fleet.start_order.joins.iter().any(|join| join.pool == *at);
        let connects = pool.verdict() != Connectivity::Whole || !pool.hints.is_empty() || has_join;
        connects && pool.obstacle.is_none() && pool.condition == comparison.condition
    };
    fleet
        .pools
        .iter()
        .enumerate()
        .find(needs_it)
        .is_some_and(|(_, pool)| pool.pool == comparison.pool)
}

/// Returns whether each agent knows all others, so that any start order gives one cluster.
pub fn knows_all(comparison: &Comparison) -> bool {
    let agents = comparison.agents.len();
    (0..agents).all(|agent| comparison.graph.successors(agent).count() + 1 == agents)
}

/// Returns the command that joins all clusters to the first agent in the start order that has an address.
fn common_join(comparison: &Comparison) -> Option<Command> {
    let join = comparison.order.iter().find_map(|agent| comparison.join(*agent).exact());
    join.filter(|_| comparison.verdict() != Connectivity::Whole)
}

/// Describes the address that an agent lacks, and how to add it unless [`revive_command`] does.
pub fn hint_text(comparison: &Comparison, hint: &Hint) -> String {
    let (agent, of) = (&comparison.agents[hint.agent], &comparison.agents[hint.of]);
    let addr = shown_name(of.addr.as_deref().unwrap_or_default());
    let (name, of) = (shown_name(&agent.name), shown_name(&of.name));
    if revive_command(comparison, hint).is_some() {
        if hint.others.is_empty() {
            return format!(
                "{name} no longer knows {of} at {addr}, but its log still has the address:"
            );
        }
        let others = names(comparison, &hint.others);
        return format!(
            "{name} no longer knows {of} at {addr}, nor {others}, but its log still has the addresses:"
        );
    }
    let join = comparison.join(hint.of);
    if comparison.can_rejoin(hint) {
        return format!(
            "{name} left on purpose: start it with rejoin_after_leave, or run `{join}` on it once it runs"
        );
    }
    format!(
        "{name} does not know {of}: run `{join}` on it once it runs, or add the address to its {}",
        comparison.pool.retry_join()
    )
}

/// Returns the command that adds the addresses of a hint, if the agent's log still has them.
pub fn revive_command(comparison: &Comparison, hint: &Hint) -> Option<Command> {
    let revive = match hint.revive? {
        Revive::Plain | Revive::Named => "serfsnap revive --yes",
        Revive::WithFailed => "serfsnap revive --yes --with-failed",
        Revive::WithRemoved => "serfsnap revive --yes --with-removed",
    };
    let naming = |command: Command, agent: usize| {
        let agent = &comparison.agents[agent];
        command.address(&[&agent.node[..], b"=", agent.addr.as_ref()?].concat()).exact()
    };
    let mut command = Command::new(revive).file(&comparison.agents[hint.agent].path).exact()?;
    if hint.revive == Some(Revive::Named) {
        command = naming(command, hint.of)?;
    }
    // An agent that no shell can name is left to the notes of `revive`.
    let add = |command: Command, other: &usize| naming(command.clone(), *other).unwrap_or(command);
    Some(hint.others.iter().fold(command, add))
}

/// Returns the command for a join that is needed although the agents start in the common order.
pub fn join_command(fleet: &Fleet, join: &Join) -> Command {
    fleet.pools[join.pool].join(join.to)
}

/// Lists the running agents that an agent finds when it starts.
pub fn finds(comparison: &Comparison, agent: usize, runs: impl Fn(usize) -> bool) -> String {
    let found: Vec<usize> =
        comparison.at_start().0.successors(agent).filter(|other| runs(*other)).collect();
    if found.is_empty() {
        return "no peer, begins a cluster".to_owned();
    }
    names(comparison, &found)
}

/// Lists the first few names and the number of the others.
pub fn names(comparison: &Comparison, agents: &[usize]) -> String {
    let first = agents.iter().take(MAX_NAMES);
    listed(first.map(|agent| shown_name(&comparison.agents[*agent].name)), agents.len())
}
