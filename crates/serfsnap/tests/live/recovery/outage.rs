//! The description of an outage: the cluster, its faults, and how the operator calls the tool.

use std::fmt;

use test_support::Product;

use super::fault::Fault;

pub(super) const SERVERS: [&str; 5] = ["s1", "s2", "s3", "s4", "s5"];

/// A cluster and what happens to it.
#[derive(Clone, Debug)]
pub(super) struct Outage {
    pub(super) name: String,
    /// Decides the gossip keys, the order of starts, and how the operator names lost servers.
    pub(super) seed: u64,
    pub(super) product: Product,
    pub(super) servers: usize,
    /// The faults with the servers that they hit, in the order of [`Fault`].
    pub(super) faults: Vec<(Fault, Vec<&'static str>)>,
    pub(super) features: Vec<Feature>,
    /// What a named outage must show. A random one may also be refused.
    pub(super) expect: Option<Expect>,
}

/// A property of the cluster or a habit of its operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Feature {
    /// Writes are in flight until the servers are killed. Otherwise they are idle and stop cleanly.
    Load,
    /// ACLs, and TLS for Raft and RPC.
    Secured,
    /// The cluster has the Consul client `c1`.
    Client,
    /// Raft writes a snapshot and drops its log every few entries.
    Compaction,
    /// After the outage, each configuration lists the current addresses of all servers.
    RetryJoin,
    /// The operator passes `--config` without being asked for it.
    Config,
    /// The operator passes `--lost` without being asked for it.
    NamesLost,
    /// Each machine sees only its own directory, and the facts of all.
    Facts,
}

/// The plan that a named outage needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expect {
    /// The verdict is `serves`.
    Serves,
    /// The verdict is `steps`, and none of them writes `peers.json`.
    Steps,
    /// A step writes `peers.json`.
    Peers,
    /// Either verdict is right, because it depends on the moment at which the servers stopped.
    Any,
}

impl Outage {
    pub(super) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Returns the servers that are hit by a fault of some kind.
    pub(super) fn hit(&self, counts: impl Fn(Fault) -> bool) -> Vec<&'static str> {
        let is_hit = |name: &&str| {
            self.faults.iter().any(|(fault, names)| counts(*fault) && names.contains(name))
        };
        SERVERS.into_iter().filter(is_hit).collect()
    }

    /// Returns whether the faults of some kind certainly spare a quorum of the voters.
    pub(super) fn spares_quorum(&self, counts: impl Fn(Fault) -> bool) -> bool {
        let hit = self.hit(counts).len();
        let same_voters = !self.faults.iter().any(|(fault, _)| fault.may_change_voters());
        hit == 0 || same_voters && 2 * hit < self.servers
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} x{}", self.product.program(), self.servers)?;
        for (fault, names) in &self.faults {
            write!(f, " {fault:?}({})", names.join(" "))?;
        }
        write!(f, " {:?}", self.features)
    }
}
