//! Several agents, their network and their gossip, in virtual time.
//!
//! A contact that is answered merges two clusters, and a partition or a stop splits one. The gossip itself never dials a
//! failed node, so only the rejoin can merge clusters again.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use super::agent::{Agent, Remains};
use super::promises::Limit;
use super::{MINUTE, Node, Place, Settings, Step};

/// The step of the virtual time.
const TICK: Duration = Duration::from_secs(5);

/// How much of each end of a pause is simulated tick by tick. The time between them passes in one step, as if the
/// contacts in progress took that long, because days have too many contacts.
const DETAIL: Duration = Duration::from_secs(120);

/// The number of the first node of the first pool, and the numbers that each pool can use.
const POOLS: Node = 100_000;
const POOL_SIZE: usize = 1000;

pub(super) struct Network {
    settings: Settings,
    now: Duration,
    machines: Vec<Machine>,
    /// The number of clusters and of nodes so far, which gives the next one its number.
    clusters: usize,
    nodes: Node,
    /// The addresses that nodes have had and no longer have, in the order in which they are used again.
    free: VecDeque<Place>,
}

#[derive(Default)]
struct Machine {
    agent: Option<Agent>,
    remains: Remains,
    place: Place,
    /// Machines with the same side can reach each other.
    side: usize,
    /// Running agents with the same cluster gossip with each other.
    cluster: usize,
}

impl Network {
    /// Starts the agents without files. They form one cluster, as if an operator had joined them.
    pub(super) fn new(settings: Settings) -> Self {
        let machines =
            (0..settings.agents).map(|place| Machine { place, ..Machine::default() }).collect();
        let (now, nodes) = (Duration::ZERO, settings.agents);
        let mut network =
            Self { settings, now, machines, clusters: 0, nodes, free: VecDeque::new() };
        network.start(|_| true);
        for node in 1..settings.agents {
            network.merge(0, node);
        }
        network
    }

    pub(super) fn apply(&mut self, step: Step) {
        match step {
            Step::Stop(group) => self.stop(|node| group.has(node)),
            Step::Start(group) => self.start(|node| group.has(node)),
            Step::Restart(group) => {
                self.stop(|node| group.has(node));
                self.start(|node| group.has(node));
            }
            Step::Move(group) => {
                self.stop(|node| group.has(node));
                self.readdress(|node| group.has(node));
                self.start(|node| group.has(node));
            }
            Step::Partition(group) => self.divide(|node| usize::from(group.has(node))),
            Step::CutOffAll => self.divide(|node| node),
            Step::Heal => self.divide(|_| 0),
            Step::Workers(count) => self.churn(count),
            Step::Layoffs(count) => self.add_nodes(count, |agent, node, now| {
                agent.hear(node, node, now);
            }),
            Step::Guests(count) => self.add_nodes(count, |agent, node, _| agent.join(node, node)),
            Step::Pool(number, count) => {
                let first = POOLS + number * POOL_SIZE;
                for agent in self.machines.iter_mut().filter_map(|it| it.agent.as_mut()) {
                    (first..first + count).for_each(|it| agent.join(it, it));
                }
            }
            Step::Search(limit) => self.search(limit),
            Step::Pause(time) => self.pause(time),
        }
    }

    /// Starts all agents on a whole network. Returns how long they take to be one cluster, unless that exceeds `limit`.
    pub(super) fn reunite(&mut self, limit: Duration) -> Option<Duration> {
        self.divide(|_| 0);
        self.start(|_| true);
        let begin = self.now;
        while self.machines.iter().any(|it| it.cluster != self.machines[0].cluster) {
            if self.now >= begin + limit {
                return None;
            }
            self.tick(TICK);
        }
        self.now.checked_sub(begin)
    }

    /// Returns the limits that keep the clusters apart, or an agent and a node that it should have found.
    pub(super) fn limits(&self) -> Result<BTreeSet<Limit>, [Node; 2]> {
        let all = || self.machines.iter().enumerate();
        let pairs = all().flat_map(|one| all().map(move |other| (one, other)));
        let apart = pairs.filter(|((_, one), (_, other))| one.cluster != other.cluster);
        apart
            .map(|((own, machine), (node, other))| {
                machine
                    .agent
                    .as_ref()
                    .unwrap()
                    .promises()
                    .limit(node, other.place)
                    .ok_or([own, node])
            })
            .collect()
    }

    fn stop(&mut self, is_chosen: impl Fn(Node) -> bool) {
        for (node, machine) in self.machines.iter_mut().enumerate() {
            if let Some(agent) = machine.agent.take_if(|_| is_chosen(node)) {
                self.clusters += 1;
                (machine.remains, machine.cluster) = (agent.stop(), self.clusters);
            }
        }
    }

    fn start(&mut self, is_chosen: impl Fn(Node) -> bool) {
        for (node, machine) in self.machines.iter_mut().enumerate() {
            if machine.agent.is_none() && is_chosen(node) {
                let remains = std::mem::take(&mut machine.remains);
                machine.agent =
                    Some(Agent::start(node, machine.place, &self.settings, remains, self.now));
                self.clusters += 1;
                machine.cluster = self.clusters;
            }
        }
    }

    /// Gives these machines the free addresses, and when there are no more, those of each other.
    fn readdress(&mut self, is_chosen: impl Fn(Node) -> bool) {
        let moved = (self.settings.seeds..self.settings.agents).filter(|node| is_chosen(*node));
        self.free.extend(moved.clone().rev().map(|node| self.machines[node].place));
        for node in moved {
            self.machines[node].place = self.free.pop_front().unwrap();
        }
    }

    /// Puts each machine on a side, and splits the clusters that are on several sides.
    fn divide(&mut self, side_of: impl Fn(Node) -> usize) {
        let parts = self.machines.iter().enumerate().map(|(node, it)| (it.cluster, side_of(node)));
        let parts: Vec<_> = parts.collect();
        for (machine, part) in self.machines.iter_mut().zip(&parts) {
            let first = parts.iter().position(|other| other == part).unwrap();
            (machine.cluster, machine.side) = (self.clusters + 1 + first, part.1);
        }
        self.clusters += parts.len();
    }

    /// Lets short-lived nodes join the cluster of the first agent and fail, one after another.
    fn churn(&mut self, workers: usize) {
        for worker in self.nodes..self.nodes + workers {
            let cluster = self.machines[0].cluster;
            let machines = self.machines.iter_mut().filter(|it| it.cluster == cluster);
            for agent in machines.filter_map(|it| it.agent.as_mut()) {
                agent.hear(worker, worker, self.now);
            }
            self.free.push_back(worker);
            self.tick(TICK);
        }
        self.nodes += workers;
    }

    /// Gives each cluster this many new nodes. `add` gets each with each of its agents, and the time.
    fn add_nodes(&mut self, count: usize, add: fn(&mut Agent, Node, Duration)) {
        let clusters: BTreeSet<_> = self.machines.iter().map(|it| it.cluster).collect();
        for cluster in clusters {
            let machines = self.machines.iter_mut().filter(|it| it.cluster == cluster);
            for agent in machines.filter_map(|it| it.agent.as_mut()) {
                (self.nodes..self.nodes + count).for_each(|it| add(agent, it, self.now));
            }
            self.nodes += count;
        }
    }

    fn search(&mut self, limit: Duration) {
        let end = self.now + limit;
        let is_apart = |machines: &[Machine]| {
            let running = || machines.iter().filter(|it| it.agent.is_some());
            running()
                .any(|one| running().any(|it| it.side == one.side && it.cluster != one.cluster))
        };
        while self.now < end && is_apart(&self.machines) {
            self.tick(TICK);
        }
    }

    fn pause(&mut self, time: Duration) {
        let (begin, end) = (self.now, self.now + time);
        while self.now < end {
            let middle = end.saturating_sub(DETAIL).saturating_sub(self.now);
            self.tick(if self.now >= begin + DETAIL { middle.max(TICK) } else { TICK });
        }
    }

    fn tick(&mut self, time: Duration) {
        self.now += time;
        for agent in self.machines.iter_mut().filter_map(|it| it.agent.as_mut()) {
            agent.advance_to(self.now);
        }
        for own in 0..self.machines.len() {
            self.gossip(own);
            let side = self.machines[own].side;
            let reachable = self.running(|machine| machine.side == side);
            let node_at = |place| reachable.iter().find(|it| it.1 == place).map(|it| it.0);
            while let Some(agent) = &mut self.machines[own].agent
                && let Some(node) = agent.dial(node_at)
            {
                self.merge(own, node);
            }
        }
    }

    fn merge(&mut self, one: Node, other: Node) {
        let [kept, ended] = [one, other].map(|node| self.machines[node].cluster);
        for machine in self.machines.iter_mut().filter(|it| it.cluster == ended) {
            machine.cluster = kept;
        }
        for (own, _) in self.running(|machine| machine.cluster == kept) {
            self.gossip(own);
        }
    }

    /// Lets an agent hear from its cluster, and lose the members that have been silent for too long.
    fn gossip(&mut self, own: Node) {
        let cluster = self.machines[own].cluster;
        let together = self.running(|machine| machine.cluster == cluster);
        let Some(agent) = &mut self.machines[own].agent else { return };
        for (node, place) in together.into_iter().filter(|(node, _)| *node != own) {
            agent.hear(node, place, self.now);
        }
        // It loses one member after another, and the one in its rack last. A stop in between leaves some alive in its file.
        let patience = |node: Node| MINUTE / 6 * (4 - u32::try_from((own ^ node) % 4).unwrap());
        for (node, (_, heard)) in agent.members.clone() {
            if heard + patience(node) <= self.now {
                agent.lose(node);
            }
        }
    }

    fn running(&self, is_chosen: impl Fn(&Machine) -> bool) -> Vec<(Node, Place)> {
        let machines = self.machines.iter().enumerate();
        let running = machines.filter(|(_, it)| it.agent.is_some() && is_chosen(it));
        running.map(|(node, it)| (node, it.place)).collect()
    }
}
