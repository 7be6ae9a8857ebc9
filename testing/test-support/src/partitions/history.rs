//! Draws the nodes of a cluster, its partition and its restarts. All times are seconds since the cluster began.

use std::ops::Range;

use crate::Rng;

pub(super) const MINUTE: u64 = 60;
pub(super) const HOUR: u64 = 60 * MINUTE;
pub(super) const DAY: u64 = 24 * HOUR;

pub(super) struct History {
    seed: u64,
    /// The servers come first, and never end.
    nodes: Vec<Node>,
    pub(super) servers: usize,
    pub(super) partition: Range<u64>,
    /// When all servers restart, in order.
    pub(super) restarts: Vec<u64>,
    /// How long a contact without an answer takes. An engine that only sends datagrams does not wait.
    pub(super) timeout: u64,
    pub(super) dead_seeds: u64,
}

struct Node {
    is_east: bool,
    life: Range<u64>,
}

/// The time for which a server has a node as a member.
pub(super) struct Membership {
    pub(super) node: usize,
    pub(super) time: Range<u64>,
}

impl History {
    pub(super) fn draw(seed: u64) -> Self {
        let random = &mut Rng::new(seed);
        let cut = one_of(random, &[DAY, 7 * DAY, 35 * DAY]);
        let partition = cut..cut + one_of(random, &[10 * MINUTE, HOUR, 12 * HOUR, 3 * DAY]);
        // In some clusters, the servers are younger than many workers.
        let founded = if random.one_in(4) { cut - 6 * HOUR } else { 0 };
        let [east, west] = [(); 2].map(|()| 1 + random.index(3));
        let server = |number| Node { is_east: number < east, life: founded..u64::MAX };
        let mut nodes: Vec<_> = (0..east + west).map(server).collect();
        // One site may have nearly all workers.
        let eastern_tenths = one_of(random, &[5, 5, 9]);
        for life in
            [steady_workers(random, partition.end + super::LIMIT), pool(random, cut)].concat()
        {
            nodes.push(Node { is_east: random.below(10) < eastern_tenths, life });
        }
        let mut restarts = Vec::new();
        for (chance, time) in [(2, founded..cut), (3, partition.clone())] {
            if random.one_in(chance) {
                restarts.push(time.start + 1 + random.below(time.end - time.start - 1));
            }
        }
        // A power cut can take the link with it, so that the files have the other site as alive.
        if random.one_in(8) {
            restarts.push(cut);
            restarts.sort_unstable();
        }
        let (timeout, dead_seeds) = (one_of(random, &[0, 10, 10]), one_of(random, &[0, 0, 0, 3]));
        Self { seed, nodes, servers: east + west, partition, restarts, timeout, dead_seeds }
    }

    /// Returns a seed for the random choices of this server.
    pub(super) const fn seed_of(&self, server: usize) -> u64 {
        !self.seed.wrapping_mul(8).wrapping_add(server as u64)
    }

    /// Returns when a server starts for the first time.
    pub(super) fn founded(&self) -> u64 {
        self.nodes[0].life.start
    }

    /// Returns the nodes that this server meets while the cluster is not healed, including itself.
    pub(super) fn memberships(&self, server: usize) -> Vec<Membership> {
        let membership = |(node, it): (usize, &Node)| {
            let is_near = it.is_east == self.nodes[server].is_east;
            let end = if is_near { it.life.end } else { it.life.end.min(self.partition.start) };
            Membership { node, time: it.life.start.max(self.founded())..end }
        };
        self.nodes.iter().enumerate().map(membership).filter(|it| !it.time.is_empty()).collect()
    }

    /// Returns whether a contact of this server with this node heals the cluster at this time.
    pub(super) fn heals(&self, server: usize, node: usize, now: u64) -> bool {
        let Node { is_east, life } = &self.nodes[node];
        now >= self.partition.end && *is_east != self.nodes[server].is_east && life.contains(&now)
    }
}

/// Draws the lives of workers that begin at a steady rate until `end`.
fn steady_workers(random: &mut Rng, end: u64) -> Vec<Range<u64>> {
    let count = one_of(random, &[0, 5, 20, 100, 300]) * end / DAY;
    let mean_life = one_of(random, &[10 * MINUTE, 4 * HOUR, 2 * DAY]);
    let life = |_| {
        let begin = random.below(end);
        begin..begin + mean_life / 2 + random.below(mean_life)
    };
    (0..count).map(life).collect()
}

/// Draws the lives of workers that begin together, and end within a few minutes shortly before or after the cut.
fn pool(random: &mut Rng, cut: u64) -> Vec<Range<u64>> {
    let count = one_of(random, &[0, 0, 40, 400]);
    let end = one_of(random, &[cut - 15 * MINUTE, cut + 5 * MINUTE]);
    let begin = end - one_of(random, &[HOUR, 20 * HOUR]);
    (0..count).map(|_| begin..end + random.below(3 * MINUTE)).collect()
}

fn one_of(random: &mut Rng, values: &[u64]) -> u64 {
    values[random.index(values.len())]
}
