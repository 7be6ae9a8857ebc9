//! Finds agents that came back with a new name at a new address, as containers on their old volumes do.
//!
//! Such an agent reaches no old peer, so its log ends with its own record. In one file, that looks like a node that
//! joined. But gossip would have carried a node that joined to the other files.

use std::collections::{HashMap, HashSet};
use std::mem;

use crate::fleet::agent::Agent;
use crate::fleet::findings::{Finding, Kind};
use crate::fleet::nodes::Nodes;
use crate::output::escape::shown_name;
use crate::shell::Command;

/// Gives agents their new names, if their logs and that of a peer each end with a node that no other file has.
///
/// One such file is not enough, because the other agents may not have flushed a join yet.
/// `counts` has for each node the number of files in which it is alive.
pub(crate) fn rename(
    agents: &mut [Agent],
    nodes: &Nodes,
    counts: &[u32],
    findings: &mut Vec<Finding>,
) {
    let mut files: HashMap<&[u8], u32> = HashMap::new();
    for (number, count) in counts.iter().enumerate() {
        *files.entry(nodes.name(number)).or_default() += count;
    }
    let owners: HashSet<_> = agents.iter().map(|agent| agent.node.clone()).collect();
    let is_suspect = |agent: &Agent| {
        let is_unshared = |name: &[u8]| files.get(name) == Some(&1) && !owners.contains(name);
        agent.newcomer.as_ref().is_some_and(|(name, _)| is_unshared(name))
    };
    let suspects = agents.iter().filter(|agent| is_suspect(agent));
    let suspects: HashSet<_> = suspects.map(|agent| agent.node.clone()).collect();
    for agent in agents.iter_mut().filter(|agent| is_suspect(agent)) {
        let is_other_suspect = |name: &[u8]| name != agent.node && suspects.contains(name);
        if !agent.alive.iter().any(|number| is_other_suspect(nodes.name(number))) {
            continue;
        }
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
