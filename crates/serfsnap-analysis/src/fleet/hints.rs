//! Finds the addresses that agents must learn to form one cluster, and the start order that holds with them.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

use serfsnap_files::failure::Failure;
use serfsnap_files::snapshot::rules::Rules;
use snapshot_format::{Addr, Name};

use crate::departures::{Chosen, Departures, How, Revival};
use crate::diagnosis::owner::{Owner, is_same_node};
use crate::diagnosis::peers::Dialling;
use crate::diagnosis::pool::Pool;
use crate::diagnosis::raft_data::is_of_client;
use crate::fleet::agents::Agent;
use crate::fleet::comparison::Assumptions;
use crate::fleet::findings::{Finding, Kind};
use crate::fleet::graph::{Graph, Islands};
use crate::fleet::nodes::{Bits, Ids};
use crate::fleet::read::map_in_parallel;

/// The maximum number of further agents that one `revive` names, so that the command can still be read and pasted.
const MAX_RESTORED: usize = 32;

/// The hints for a pool, and how to start its agents.
pub(crate) struct HintsAndOrder {
    pub hints: Vec<Hint>,
    pub order: Vec<usize>,
    /// The contacts after the hints, if the order relies on them.
    pub(crate) fixed: Option<(Graph, Islands)>,
}

/// The contacts between the agents of a pool.
#[derive(Clone, Copy)]
pub(crate) struct Situation<'a> {
    pub agents: &'a [Agent],
    pub graph: &'a Graph,
    pub islands: &'a Islands,
    /// The contacts with `rejoin_after_leave` and with repaired files, unless they are the same.
    pub(crate) unblocked: Option<&'a Graph>,
    pub(crate) assumptions: Assumptions,
}

impl Situation<'_> {
    /// Returns the hints and the start order.
    ///
    /// Files of several clusters get no joins, and a pool with an obstacle no hints at all.
    pub(crate) fn hints_and_order(
        &self,
        is_mixed: bool,
        has_obstacle: bool,
        findings: &mut Vec<Finding>,
    ) -> HintsAndOrder {
        if has_obstacle {
            return self.without_hints();
        }
        if !is_mixed && self.islands.sinks().count() > 1 {
            return self.for_split(findings);
        }
        let mut hints = hints(self.agents, self.graph, self.islands, self.assumptions, findings);
        hints.retain(|hint| !is_mixed || hint.revive.is_some());
        hints.retain(|hint| !self.follows_from_repair(hint));
        if is_mixed {
            // Any further agent may belong to the other cluster by now.
            for hint in &mut hints {
                hint.others.clear();
            }
        }
        HintsAndOrder { hints, ..self.without_hints() }
    }

    /// Returns whether the repair of a misread file, which is the fix of a fault, gives the agent this peer anyway.
    fn follows_from_repair(&self, hint: &Hint) -> bool {
        self.agents[hint.agent].dialled.is_some()
            && self
                .unblocked
                .is_some_and(|graph| graph.successors(hint.agent).any(|peer| peer == hint.of))
    }

    /// Returns the start order for the files as they are, and no hints.
    fn without_hints(&self) -> HintsAndOrder {
        HintsAndOrder {
            hints: Vec::new(),
            order: self.order(self.graph, self.islands),
            fixed: None,
        }
    }

    /// Returns the hints for a split, and the start order that gives one cluster with them.
    fn for_split(&self, findings: &mut Vec<Finding>) -> HintsAndOrder {
        let unblocked = self.unblocked.unwrap_or(self.graph);
        let islands = self.islands_of(unblocked);
        let mut hints = if islands.sinks().count() > 1 {
            hints(self.agents, unblocked, &islands, self.assumptions, findings)
        } else {
            Vec::new()
        };
        // A join by hand follows the start, so only edits of files change the order.
        let edits: Vec<_> = hints.iter().filter(|hint| hint.revive.is_some()).collect();
        if edits.is_empty() && self.unblocked.is_none() {
            return HintsAndOrder { hints, ..self.without_hints() };
        }
        let graph = with_edges(unblocked, &edits);
        let islands = self.islands_of(&graph);
        let order = self.order(&graph, &islands);
        hints.extend(self.of_agents_that_left(unblocked, &order));
        hints.sort_by_key(|hint| hint.agent);
        HintsAndOrder { hints, order, fixed: Some((graph, islands)) }
    }

    /// Returns a hint for each agent that left and still knows a peer. It names the peer that starts first.
    fn of_agents_that_left(&self, unblocked: &Graph, order: &[usize]) -> Vec<Hint> {
        let mut step = vec![0; order.len()];
        for (number, agent) in order.iter().enumerate() {
            step[*agent] = number;
        }
        let left = (0..self.agents.len()).filter(|agent| self.agents[*agent].left_at.is_some());
        let hint = |agent: usize| {
            let of = unblocked.successors(agent).min_by_key(|other| step[*other])?;
            Some(Hint::by_hand(agent, of))
        };
        left.filter_map(hint).collect()
    }

    fn islands_of(&self, graph: &Graph) -> Islands {
        if self.assumptions.retrying { graph.connected() } else { graph.islands() }
    }

    fn order(&self, graph: &Graph, islands: &Islands) -> Vec<usize> {
        if self.assumptions.retrying { islands.members.concat() } else { graph.order(islands) }
    }
}

/// Returns the graph with the edges of these hints, which are sorted by agent.
fn with_edges(graph: &Graph, hints: &[&Hint]) -> Graph {
    let row = |agent: usize| {
        let own = &hints[hints.partition_point(|hint| hint.agent < agent)..];
        let added = own.iter().take_while(|hint| hint.agent == agent).map(|hint| hint.of);
        let all = graph.successors(agent).chain(added);
        Ids::new(all.filter_map(|other| u32::try_from(other).ok()).collect())
    };
    Graph::new((0..graph.len()).map(row).collect())
}

/// An agent, and the peer whose address it should learn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hint {
    pub agent: usize,
    /// The peer at this address.
    pub of: usize,
    /// How `revive` can add it, if the agent's log still has the address.
    pub revive: Option<Revive>,
    /// The other agents that this `revive` must name, because it would otherwise drop their lines.
    pub others: Vec<usize>,
}

impl Hint {
    const fn by_hand(agent: usize, of: usize) -> Self {
        Self { agent, of, revive: None, others: Vec::new() }
    }
}

/// The flag with which `revive` restores a node, the least intrusive first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Revive {
    /// None: the node has an older `alive` line, and is known to have failed.
    Plain,
    /// None, but the name of the node, which failed or left.
    Named,
    /// `--with-failed`: the node has only a `#@failed` line.
    WithFailed,
    /// `--with-removed`: the node failed and was then removed.
    WithRemoved,
}

/// Returns hints that leave at most one sink, so that a start order gives one cluster.
///
/// One sink is the main one. Each other sink gets an address from which the main one can be reached, so it is no sink
/// any more. Unless agents keep trying, the main one gets an address, too, so that it need not start first.
///
/// For example, `a` and `b` know each other, and `c` knows no peer. Then `c` gets the address of `a`, and `a` that
/// of `c`.
pub(crate) fn hints(
    agents: &[Agent],
    graph: &Graph,
    islands: &Islands,
    assumptions: Assumptions,
    findings: &mut Vec<Finding>,
) -> Vec<Hint> {
    if islands.len() < 2 {
        return Vec::new();
    }
    let Some((main, target)) = main_sink(agents, islands) else { return Vec::new() };
    let mut by_addr: HashMap<&[u8], Vec<usize>> = HashMap::new();
    for (agent, owner) in agents.iter().enumerate() {
        if let Some(addr) = &owner.addr {
            by_addr.entry(addr).or_default().push(agent);
        }
    }
    let search = Search { agents, islands, main, by_addr, rules: assumptions.rules };
    let mut hints = search.towards_main(graph, target, findings);
    if !assumptions.retrying {
        hints.extend(search.out_of_main(findings));
    }
    hints.sort_by_key(|hint| hint.agent);
    hints
}

/// Returns the largest sink that has an agent with a known address, and the first such agent.
fn main_sink(agents: &[Agent], islands: &Islands) -> Option<(usize, usize)> {
    let with_addr = islands.sinks().filter_map(|sink| {
        let target = islands.members[sink].iter().find(|agent| agents[**agent].addr.is_some())?;
        Some((sink, *target))
    });
    // Among sinks of equal size, the first by name wins.
    with_addr
        .min_by_key(|(sink, _)| (Reverse(islands.members[*sink].len()), islands.members[*sink][0]))
}

/// The search for the hints of one pool.
struct Search<'a> {
    agents: &'a [Agent],
    islands: &'a Islands,
    /// The sink that all agents shall reach.
    main: usize,
    by_addr: HashMap<&'a [u8], Vec<usize>>,
    rules: Rules,
}

/// The agents that `revive` can restore in one file.
#[derive(Default)]
struct Revivable {
    /// For each flag, the agents of other islands that it restores.
    by_flag: Vec<(Revive, Ids)>,
    /// The agents of any island that only the older lines have, and that have not left.
    lost: Vec<usize>,
}

impl Search<'_> {
    /// Returns a hint for each other sink. `target` is the agent to join if no log helps.
    ///
    /// An edit is better than a join by hand, because it works at the start and needs no operator afterwards. It takes
    /// rounds: a log may have only an agent that reaches the main sink once its own sink has a hint.
    fn towards_main(&self, graph: &Graph, target: usize, findings: &mut Vec<Finding>) -> Vec<Hint> {
        let members = &self.islands.members;
        // A sink goes by its first agent.
        let sinks = self.islands.sinks().filter(|sink| *sink != self.main);
        let mut pending: BTreeSet<usize> = sinks.map(|sink| members[sink][0]).collect();
        let sink = |first: usize| self.islands.of[first];
        let agents: Vec<usize> =
            pending.iter().flat_map(|first| &members[sink(*first)]).copied().collect();
        let logs = self.read_logs(&agents, findings);
        let mut restored_by = vec![Vec::new(); self.agents.len()];
        for (agent, log) in &logs {
            for peer in log.by_flag.iter().flat_map(|(_, peers)| peers.iter()) {
                restored_by[peer].push(members[sink(*agent)][0]);
            }
        }
        let lacks_logs =
            |first: &usize| !members[sink(*first)].iter().any(|agent| logs.contains_key(agent));
        let mut without_logs: Vec<usize> = pending.iter().copied().filter(lacks_logs).collect();
        let mut reach = Reach::new(graph, self.islands, self.main);
        // The sinks that were not tried since an agent in their logs has come to reach the main one.
        let (mut untried, mut last) = (pending.clone(), 0);
        let mut hints = Vec::new();
        while let Some(&first) = pending.first() {
            let found = if let Some(&next) = untried.range(last..).next().or(untried.first()) {
                untried.remove(&next);
                last = next;
                let hint = by_revive(&members[sink(next)], &logs, &reach.reaches_main);
                hint.into_iter().collect()
            } else {
                // No log has a useful address. A sink whose logs have none at all can only be joined by hand.
                // The other sinks know only each other. After a join of one, the logs of the rest may help.
                let joined = if without_logs.is_empty() {
                    vec![first]
                } else {
                    std::mem::take(&mut without_logs)
                };
                last = 0;
                joined.into_iter().map(|agent| Hint::by_hand(agent, target)).collect::<Vec<_>>()
            };
            for hint in found {
                let done = members[sink(hint.agent)][0];
                pending.remove(&done);
                untried.remove(&done);
                let helped =
                    reach.add(sink(hint.agent)).into_iter().flat_map(|peer| &restored_by[peer]);
                untried.extend(helped.filter(|first| pending.contains(first)));
                hints.push(hint);
            }
        }
        hints
    }

    /// Returns a hint from the main sink to an island that no other knows.
    fn out_of_main(&self, findings: &mut Vec<Finding>) -> Option<Hint> {
        /// The number of logs that are read at once. The main sink may have thousands, and often the first helps.
        const AT_ONCE: usize = 64;
        let mut unknown = Bits::new(self.agents.len());
        let mut first = None;
        for (agent, island) in self.islands.of.iter().enumerate() {
            if *island != self.main
                && !self.islands.is_known[*island]
                && self.agents[agent].addr.is_some()
            {
                unknown.add(agent);
                first.get_or_insert(agent);
            }
        }
        let members = &self.islands.members[self.main];
        let by_hand = Hint::by_hand(members[0], first?);
        let by_edit = members
            .chunks(AT_ONCE)
            .find_map(|agents| by_revive(agents, &self.read_logs(agents, findings), &unknown));
        Some(by_edit.unwrap_or(by_hand))
    }

    /// Reads the files of these agents again, and returns those in which `revive` restores an agent of another island.
    fn read_logs(
        &self,
        agents: &[usize],
        findings: &mut Vec<Finding>,
    ) -> HashMap<usize, Revivable> {
        let mut logs = HashMap::new();
        for (agent, log) in
            agents.iter().zip(map_in_parallel(agents, |agent| self.revivable(*agent)))
        {
            match log {
                Ok(log) if log.by_flag.is_empty() => {}
                Ok(log) => _ = logs.insert(*agent, log),
                Err(failure) => {
                    let Agent { path, name, .. } = &self.agents[*agent];
                    let text = format!(
                        "{failure}; this happened on the second read, so no `revive` is suggested for it"
                    );
                    findings.push(Finding::new(Kind::Unreadable, path, Some(name.clone()), text));
                }
            }
        }
        logs
    }

    /// Runs `revive` in memory, so that a suggested command does exactly what the hint says.
    fn revivable(&self, agent: usize) -> Result<Revivable, Failure> {
        // A pipe can be neither read again nor edited.
        if !self.agents[agent].is_regular {
            return Ok(Revivable::default());
        }
        let argument = self.agents[agent].argument();
        let (departures, document, report) = Departures::read(argument.path())?;
        let owner = LazyCell::new(|| Owner::of_document(argument, &document, &report));
        let rejoins = self.rules.rejoins();
        let mut by_flag = Vec::new();
        for (revive, how) in [
            (Revive::Plain, How::Down),
            (Revive::Named, How::Gone),
            (Revive::WithFailed, How::Failed),
            (Revive::WithRemoved, How::Removed),
        ] {
            let mut removed: Vec<_> =
                departures.all(rejoins).filter(|(_, node)| node.how == how).collect();
            // Most removed nodes are of no use, and the edit costs a copy of all nodes.
            removed.retain(|(name, node)| {
                let failed = document.state(rejoins).failure_of(*name).map(|(addr, _)| addr);
                failed
                    .into_iter()
                    .chain(node.addr())
                    .any(|addr| self.peers(agent, *name, addr).next().is_some())
            });
            if removed.is_empty() {
                continue;
            }
            let (with_failed, with_removed) = (how == How::Failed, how == How::Removed);
            let chosen = removed.iter().filter(|_| revive == Revive::Named);
            let chosen: Vec<_> =
                chosen.map(|(name, node)| Chosen { name: *name, addr: node.addr() }).collect();
            let revival = Revival { since_line: 0, with_failed, with_removed, chosen: &chosen };
            let (revived, _) = revival.apply(&document, &departures, &owner);
            // Restored addresses have a port, so the pool does not matter.
            let dialling = Dialling::new(self.rules.reader, &owner, &Pool::Serf);
            let peers: Vec<u32> = removed
                .iter()
                .filter_map(|(name, _)| Some((*name, revived.state(rejoins).addr_of(*name)?)))
                .filter(|(name, addr)| dialling.is_peer(*name, *addr))
                .flat_map(|(name, addr)| self.peers(agent, name, addr))
                .filter_map(|peer| u32::try_from(peer).ok())
                .collect();
            if !peers.is_empty() {
                by_flag.push((revive, Ids::new(peers)));
            }
        }
        if by_flag.is_empty() {
            return Ok(Revivable::default());
        }
        let lost = self.lost_agents(agent, &departures.lost_peers(&document, &owner, rejoins));
        Ok(Revivable { by_flag, lost })
    }

    /// Returns the lost peers of an agent that are given, and have not left. Of too many, it prefers the servers.
    fn lost_agents(&self, agent: usize, peers: &[(Name<'_>, Addr<'_>)]) -> Vec<usize> {
        let given = peers.iter().filter_map(|(name, addr)| self.at(agent, *name, *addr).next());
        let mut lost: Vec<_> =
            given.filter(|other| self.agents[*other].left_at.is_none()).collect();
        if lost.len() > MAX_RESTORED {
            lost.sort_by_cached_key(|other| is_of_client(&self.agents[*other].path));
            lost.truncate(MAX_RESTORED);
        }
        lost.sort_unstable();
        lost.dedup();
        lost
    }

    /// Returns the agents of other islands that still have this name and address.
    fn peers(&self, agent: usize, name: Name<'_>, addr: Addr<'_>) -> impl Iterator<Item = usize> {
        let island = self.islands.of[agent];
        self.at(agent, name, addr).filter(move |other| self.islands.of[*other] != island)
    }

    /// Returns the other agents that still have this name and address.
    fn at(&self, agent: usize, name: Name<'_>, addr: Addr<'_>) -> impl Iterator<Item = usize> {
        let there = self.by_addr.get(addr.as_bytes()).map_or(&[][..], Vec::as_slice);
        there.iter().copied().filter(move |other| {
            *other != agent
                && name.as_bytes() != self.agents[agent].node
                && is_same_node(name.as_bytes(), &self.agents[*other].node)
        })
    }
}

/// Returns a hint for the first of the agents in whose file `revive` restores a wanted agent.
fn by_revive(agents: &[usize], logs: &HashMap<usize, Revivable>, wanted: &Bits) -> Option<Hint> {
    agents.iter().find_map(|agent| {
        let Revivable { by_flag, lost } = logs.get(agent)?;
        let (of, revive) = by_flag
            .iter()
            .filter_map(|(revive, peers)| Some((peers.first_of(wanted)?, *revive)))
            .min()?;
        let others = lost.iter().copied().filter(|other| *other != of).collect();
        Some(Hint { agent: *agent, of, revive: Some(revive), others })
    })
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

    /// Adds an island, and returns the agents that reach the main one only now.
    fn add(&mut self, island: usize) -> Vec<usize> {
        let mut added = self.islands.members[island].clone();
        added.retain(|agent| self.reaches_main.add(*agent));
        let mut next = 0;
        while let Some(&agent) = added.get(next) {
            let others = self.reversed.successors(agent);
            added.extend(others.filter(|other| self.reaches_main.add(*other)));
            next += 1;
        }
        added
    }
}
