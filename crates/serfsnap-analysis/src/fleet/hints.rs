//! Finds the addresses that agents must learn to form one cluster.

use std::collections::HashMap;

use serfsnap_files::snapshot::blocks::for_each_block;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::rules::Reader;
use snapshot_format::{Block, Record};

use crate::diagnosis::owner::is_same_node;
use crate::fleet::agent::Agent;
use crate::fleet::graph::{Graph, Islands};
use crate::fleet::ids::{Bits, Ids};
use crate::fleet::read::map_in_parallel;

/// An agent, and the peer whose address it should learn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hint {
    pub agent: usize,
    /// The peer at this address.
    pub of: usize,
    /// How `revive` can add it, if the agent's log still has the address.
    pub revive: Option<Revive>,
}

/// The record in the log that has the address, which decides the flag that `revive` needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Revive {
    /// An older `alive` line.
    Alive,
    /// A `#@failed` line.
    WithFailed,
    /// An `alive` line of a node that failed and was then removed.
    WithRemoved,
}

/// Returns hints that leave at most one sink, so that a start order gives one cluster.
///
/// Each sink except the main one gets an address from which the main one can be reached. Unless agents keep trying, the
/// main one gets an address, too.
pub(crate) fn hints(
    owners: &[Agent],
    graph: &Graph,
    islands: &Islands,
    retrying: bool,
) -> Vec<Hint> {
    if islands.len() < 2 {
        return Vec::new();
    }
    let sinks: Vec<usize> = islands.sinks().collect();
    let logs = logs(owners, islands, &sinks);
    let size = |island: &usize| islands.members[*island].len();
    // A hint needs an address.
    let has_addr = |agent: &usize| owners[*agent].addr.is_some();
    let contact = |island: &usize| islands.members[*island].iter().copied().find(has_addr);
    // Among islands of equal size, the first by name wins.
    let first = |island: &usize| std::cmp::Reverse(islands.members[*island][0]);
    let best = |sink: &usize| (contact(sink).is_some(), size(sink), first(sink));
    let Some(main) = sinks.iter().copied().max_by_key(best) else { return Vec::new() };
    let Some(main_agent) = contact(&main) else { return Vec::new() };
    let mut reach = Reach::new(graph, islands, main);
    let mut hints = Vec::new();
    let mut pending: Vec<usize> = sinks.into_iter().filter(|sink| *sink != main).collect();
    pending.sort_by_key(|sink| islands.members[*sink][0]);
    while !pending.is_empty() {
        let before = pending.len();
        pending.retain(|sink| {
            let hint = islands.members[*sink].iter().find_map(|agent| {
                let log = logs.get(agent)?;
                let of = log.agents.first_of(&reach.reaches_main)?;
                Some(Hint { agent: *agent, of, revive: Some(log.revive(of)) })
            });
            hints.extend(hint);
            if hint.is_some() {
                reach.add(*sink);
            }
            hint.is_none()
        });
        if pending.len() == before {
            // No log has a useful address, so an operator must add one: to each sink without any address in its logs,
            // or else to one sink, after which the logs of others may help.
            let has_addresses =
                |agent: &usize| logs.get(agent).is_some_and(|log| log.agents.len() > 0);
            let has_no_addresses = |sink: &usize| !islands.members[*sink].iter().any(has_addresses);
            let mut helped: Vec<usize> =
                pending.extract_if(.., |sink| has_no_addresses(sink)).collect();
            if helped.is_empty() {
                helped.push(pending.remove(0));
            }
            for sink in helped {
                hints.push(Hint { agent: islands.members[sink][0], of: main_agent, revive: None });
                reach.add(sink);
            }
        }
    }
    if !retrying {
        hints.extend(back(islands, &logs, main, has_addr));
    }
    hints.sort_by_key(|hint| hint.agent);
    hints
}

/// Returns a hint from the main island to an island that no other knows.
fn back(
    islands: &Islands,
    logs: &HashMap<usize, Log>,
    main: usize,
    has_addr: impl Fn(&usize) -> bool,
) -> Option<Hint> {
    let members = &islands.members[main];
    let is_unknown = |agent: &usize| {
        let island = islands.of[*agent];
        island != main && !islands.is_known[island] && has_addr(agent)
    };
    let by_log = |wanted: &dyn Fn(&usize) -> bool| {
        members.iter().find_map(|agent| {
            let log = logs.get(agent)?;
            let of = log.agents.iter().find(wanted)?;
            Some(Hint { agent: *agent, of, revive: Some(log.revive(of)) })
        })
    };
    let by_hand = || {
        let of = (0..islands.of.len()).find(is_unknown)?;
        Some(Hint { agent: members[0], of, revive: None })
    };
    by_log(&is_unknown).or_else(by_hand)
}

/// The agents that can reach the main island, through their files and the hints found so far.
struct Reach<'a> {
    reversed: Graph,
    islands: &'a Islands,
    reaches_main: Bits,
}

impl<'a> Reach<'a> {
    fn new(graph: &Graph, islands: &'a Islands, main: usize) -> Self {
        let reaches_main = Bits::new(graph.len());
        let mut reach = Self { reversed: graph.reversed(), islands, reaches_main };
        reach.add(main);
        reach
    }

    fn add(&mut self, island: usize) {
        let mut next = self.islands.members[island].clone();
        next.retain(|agent| self.reaches_main.add(*agent));
        while let Some(agent) = next.pop() {
            let others = self.reversed.successors(agent);
            next.extend(others.filter(|other| self.reaches_main.add(*other)));
        }
    }
}

/// Agents that are not alive in an agent's file, but whose addresses are still in its log.
struct Log {
    agents: Ids,
    /// The record of each agent; [`Revive::Alive`] if it is missing.
    flags: HashMap<usize, Revive>,
}

impl Log {
    fn revive(&self, agent: usize) -> Revive {
        self.flags.get(&agent).copied().unwrap_or(Revive::Alive)
    }
}

impl LastSeen<'_> {
    fn revive(&self) -> Revive {
        if self.failed {
            Revive::WithFailed
        } else if self.not_alive > 1 {
            Revive::WithRemoved
        } else {
            Revive::Alive
        }
    }
}

/// Reads the files of agents in sinks again, for addresses in older lines.
fn logs(owners: &[Agent], islands: &Islands, sinks: &[usize]) -> HashMap<usize, Log> {
    let mut by_addr: HashMap<&[u8], Vec<usize>> = HashMap::new();
    for (agent, owner) in owners.iter().enumerate() {
        if let Some(addr) = &owner.addr {
            by_addr.entry(addr).or_default().push(agent);
        }
    }
    let agents: Vec<usize> =
        sinks.iter().flat_map(|sink| islands.members[*sink].iter().copied()).collect();
    let logs = map_in_parallel(&agents, |agent| {
        let is_own = |other: usize| islands.of[other] == islands.of[*agent];
        log(*agent, owners, &by_addr, is_own)
    });
    agents.into_iter().zip(logs).filter_map(|(agent, log)| Some((agent, log?))).collect()
}

/// The last records in a log about a node.
struct LastSeen<'a> {
    agents: &'a [usize],
    not_alive: u32,
    failed: bool,
}

/// Reads the addresses in the older lines of a file; `None` if the file cannot be read again.
fn log(
    agent: usize,
    owners: &[Agent],
    by_addr: &HashMap<&[u8], Vec<usize>>,
    is_own: impl Fn(usize) -> bool,
) -> Option<Log> {
    let owner = &owners[agent];
    if !owner.is_regular {
        return None;
    }
    let mut input = Input::open(owner.path.as_os_str(), Reader::Ours).ok()?;
    input.silence();
    let mut nodes: HashMap<Vec<u8>, LastSeen<'_>> = HashMap::new();
    let mut take = |block: Block<'_>| {
        for line in block.lines {
            match line.record() {
                Ok(Record::Alive { name, addr }) => {
                    note(&mut nodes, by_addr, name.as_bytes(), addr.as_bytes(), false);
                }
                Ok(Record::Failed { name, addr, .. }) => {
                    note(&mut nodes, by_addr, name.as_bytes(), addr.as_bytes(), true);
                }
                Ok(Record::NotAlive { name }) => {
                    if let Some(seen) = nodes.get_mut(name.as_bytes()) {
                        seen.not_alive += 1;
                    }
                }
                // `revive` ignores lines before the agent's own leave.
                Ok(Record::Leave) if owner.left_at.is_some() => nodes.clear(),
                _ => {}
            }
        }
        Ok(())
    };
    for_each_block(&mut input, &mut take).ok()?;
    // `revive` also ignores nodes whose address now belongs to another node.
    let is_there = |name: &[u8], agents: &[usize]| {
        agents.iter().any(|agent| is_same_node(name, &owners[*agent].node))
    };
    nodes.retain(|name, seen| *name != owner.node && is_there(name, seen.agents));
    let agents =
        || nodes.values().flat_map(|seen| seen.agents.iter().map(move |agent| (*agent, seen)));
    let others = || agents().filter(|(agent, _)| !is_own(*agent));
    let ids = others().filter_map(|(agent, _)| u32::try_from(agent).ok()).collect();
    let mut flags = HashMap::new();
    for (agent, seen) in others() {
        let flag = flags.entry(agent).or_insert_with(|| seen.revive());
        *flag = seen.revive().min(*flag);
    }
    Some(Log { agents: Ids::new(ids), flags })
}

fn note<'a>(
    nodes: &mut HashMap<Vec<u8>, LastSeen<'a>>,
    by_addr: &'a HashMap<&[u8], Vec<usize>>,
    name: &[u8],
    addr: &[u8],
    failed: bool,
) {
    match by_addr.get(addr) {
        Some(agents) => {
            nodes.insert(name.to_vec(), LastSeen { agents, not_alive: 0, failed });
        }
        // The node has moved to an address without an agent.
        None => _ = nodes.remove(name),
    }
}
