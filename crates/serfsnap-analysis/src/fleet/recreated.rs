//! Finds agents that came back with a new name at a new address, as containers on their old volumes do.
//!
//! Such an agent reaches no old peer, so its log ends with its own record. In one file, that looks like a node that
//! joined. But gossip would have carried a node that joined to the other files.

use std::collections::{HashMap, HashSet};
use std::mem;

use serfsnap_files::output::escape::shown_name;
use serfsnap_files::shell::Command;

use crate::fleet::agent::Agent;
use crate::fleet::findings::{Finding, Kind};
use crate::fleet::nodes::Nodes;

/// The end of an agent's log.
pub(crate) struct Ending<'a> {
    /// The name under which the agent has run before.
    pub owner: &'a [u8],
    /// The name of the node with which the log ends, if that may be the agent itself.
    pub newcomer: Option<&'a [u8]>,
}

/// What the files show about the node with which a log ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Evidence {
    /// There is none, or other files have it, too, so it is a peer.
    Peer,
    /// No other file has it. It is the agent itself, or a peer whose join the others have not flushed yet.
    Doubtful,
    /// The log of a peer also ends with a node that no other file has. So both agents have new names.
    Itself,
}

/// Judges the ending of each log.
///
/// `files` returns the number of files in which a name is alive, and `names` the names that are alive in one file.
pub(crate) fn weigh<'a, Names: Iterator<Item = &'a [u8]>>(
    endings: &[Ending<'_>],
    files: impl Fn(&[u8]) -> u32,
    names: impl Fn(usize) -> Names,
) -> Vec<Evidence> {
    let own_names: HashSet<_> = endings.iter().map(|ending| ending.owner).collect();
    let is_suspect = |ending: &Ending<'_>| {
        ending.newcomer.is_some_and(|name| files(name) == 1 && !own_names.contains(name))
    };
    let suspects = endings.iter().filter(|ending| is_suspect(ending));
    let suspects: HashSet<_> = suspects.map(|ending| ending.owner).collect();
    let evidence = |(at, ending): (usize, &Ending<'_>)| {
        if !is_suspect(ending) {
            Evidence::Peer
        } else if names(at).any(|name| name != ending.owner && suspects.contains(name)) {
            Evidence::Itself
        } else {
            Evidence::Doubtful
        }
    };
    endings.iter().enumerate().map(evidence).collect()
}

/// Gives agents their new names, if their logs and that of a peer each end with a node that no other file has.
///
/// `counts` has for each node the number of files in which it is alive.
pub(crate) fn rename_recreated(
    agents: &mut [Agent],
    nodes: &Nodes,
    counts: &[u32],
    findings: &mut Vec<Finding>,
) {
    let mut files: HashMap<&[u8], u32> = HashMap::new();
    for (number, count) in counts.iter().enumerate() {
        *files.entry(nodes.name(number)).or_default() += count;
    }
    let endings: Vec<_> = agents
        .iter()
        .map(|agent| Ending {
            owner: &agent.node,
            newcomer: agent.newcomer.as_ref().map(|(name, _)| name.as_slice()),
        })
        .collect();
    let evidence = weigh(
        &endings,
        |name| files.get(name).copied().unwrap_or_default(),
        |at| agents[at].alive.iter().map(|number| nodes.name(number)),
    );
    for (agent, _) in agents.iter_mut().zip(evidence).filter(|(_, it)| *it == Evidence::Itself) {
        let Some((name, addr)) = agent.newcomer.take() else { continue };
        let old = mem::replace(&mut agent.node, name.clone());
        let text = format!(
            "{} seems to have started again as {} at {}, which no other file has; if that is another node, name the \
             owner as {}",
            shown_name(&old),
            shown_name(&name),
            shown_name(&addr),
            Command::naming_owner(&agent.path)
        );
        findings.push(Finding::new(Kind::Renamed, &agent.path, Some(name.clone()), text));
        (agent.name, agent.addr, agent.old_name) = (name, Some(addr), Some(old));
    }
}
