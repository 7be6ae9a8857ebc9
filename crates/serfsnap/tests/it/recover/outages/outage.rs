//! The description of an outage: the cluster, its faults, and how the operator calls the tool.

use std::fmt;

use test_support::Release;

use super::fault::Fault;
use super::tool;

pub(super) const SERVERS: [&str; 5] = ["s1", "s2", "s3", "s4", "s5"];
pub(super) const RELEASES: [Release; 3] = [Release::Consul, Release::Nomad, Release::CurrentNomad];

/// A fault with the servers that it hits.
pub(super) type Hit = (Fault, Vec<&'static str>);

/// A cluster and what happens to it.
#[derive(Clone, Debug)]
pub(super) struct Outage {
    pub(super) name: String,
    /// Decides the gossip keys, the damaged bytes, the order of starts, and how the operator names lost servers.
    pub(super) seed: u64,
    pub(super) release: Release,
    pub(super) servers: usize,
    /// The faults in the order of [`Fault`], which begins anew after [`Fault::Recover`].
    pub(super) faults: Vec<Hit>,
    pub(super) features: Vec<Feature>,
    /// What the last plan of a named outage must show. A random one may also be refused.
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
    /// Raft writes a snapshot every few entries, and keeps its whole log. Each server has two before the first fault.
    Snapshots,
    /// Raft writes such snapshots, and drops the log before them.
    Compaction,
    /// Autopilot removes no dead server.
    KeepsDead,
    /// Each configuration advertises a further address, which neither Raft nor gossip uses.
    Advertises,
    /// After the outage, each configuration has `bootstrap_expect = 3`, although there are five servers.
    ExpectsThree,
    /// After the outage, each configuration lists the current addresses of all servers.
    RetryJoin,
    /// The operator passes `--config` without being asked for it.
    Config,
    /// The operator passes `--lost` without being asked for it.
    NamesLost,
    /// The operator passes `--map` only when asked for it.
    NoMap,
    /// The operator knows nothing but what the tool prints, and only pastes the commands that it offers.
    Pastes,
    /// The operator passes `--any-order`, if the tool has that flag.
    AnyOrder,
    /// The operator leaves out the files of a stale server until `doctor` refuses.
    Overlooks,
    /// Each machine sees only its own directory, and the facts of all.
    Facts,
    /// Each machine has the node name of its agent as its host name. This needs [`Self::Facts`].
    HostNames,
    /// The operator first runs `recover` with wrong flags, and notices that before starting an agent.
    WrongFlags(FlagMistake),
    /// The operator stops after some machines, and later runs `recover` on all. This needs [`Self::Facts`].
    StopsHalfWay(Resume),
    /// The operator runs `recover` twice, and follows the second output.
    Repeats,
    /// The operator gives each `recover` and each undo twice in a row.
    Stutters,
    /// When the cluster has served and stopped, the operator gives the last `recover` again.
    RepeatsLater,
    /// When the cluster has taken writes and stopped, the operator pastes the undo that `recover` has offered.
    UndoesLater,
    /// After `recover`, all machines boot before the operator can keep a start order. The stalest comes first.
    Boots,
    /// Each lost machine is rebuilt with its address and an empty disk, and boots before the others.
    Rebuilds,
    /// The operator runs `doctor` after `recover`, and starts the agents as that output says.
    AsksAgain,
    /// Of two sides, the operator keeps the one with the servers that have returned, or were restored or cloned.
    KeepsReturned,
    /// After each start of a server, there is time for an election and a write.
    Pauses,
    /// There are such pauses, and within each group the servers with the oldest logs start first.
    StalestFirst,
    /// The servers of each group start at the same moment, and all servers do if the tool leaves that to the operator.
    AtOnce,
    /// All servers are one group, whatever the plan says, as after a reboot.
    IgnoresOrder,
    /// The servers with the newest log have long timeouts, so that a stale one asks for votes first.
    StaleAsksFirst,
    /// The leader is killed while servers catch up on a long log, and is started again. This needs [`Self::AtOnce`].
    LeaderCrashes,
}

/// How an operator takes up a recovery that has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Resume {
    OldFacts,
    NewFacts,
    /// With new facts, after all agents have run in between.
    AfterStart,
}

/// A mistake in the flags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FlagMistake {
    /// The new addresses in `--map` belong to no machine.
    Mistyped,
    /// `--map` has `NEW=OLD`.
    Reversed,
    /// `--map` names only the port of Raft.
    RaftPort,
    /// The last `--map` or `--lost` is left out.
    Omitted,
}

/// The plan that a named outage needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expect {
    /// There is no step and no warning. A start order is right only if the logs are unequal.
    Healthy,
    /// There is no step, but a start order.
    Order,
    /// There are steps, and none of them writes `peers.json`.
    Steps,
    /// A step writes `peers.json`.
    Peers,
    /// The operator has to go back to a snapshot.
    Salvage,
    /// The operator has to choose a side.
    Sides,
    /// No plan of the tool can help. It refuses or leaves a step to the operator, and names the cause with this word.
    Names(&'static str),
    /// Several plans are right, or the right one depends on the moment at which the servers stopped.
    Any,
}

impl Outage {
    pub(super) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    pub(super) fn has_snapshots(&self) -> bool {
        self.has(Feature::Snapshots) || self.has(Feature::Compaction)
    }

    /// Returns whether the operator names moves without being asked for them.
    pub(super) fn knows_moves(&self) -> bool {
        !self.has(Feature::NoMap) && !self.has(Feature::Pastes)
    }

    pub(super) fn flag_mistake(&self) -> Option<FlagMistake> {
        self.features.iter().find_map(|feature| match feature {
            Feature::WrongFlags(mistake) => Some(*mistake),
            _ => None,
        })
    }

    pub(super) fn resume(&self) -> Option<Resume> {
        self.features.iter().find_map(|feature| match feature {
            Feature::StopsHalfWay(resume) => Some(*resume),
            _ => None,
        })
    }

    /// Returns whether the tool is really called with `--any-order`.
    pub(super) fn gets_any_order(&self) -> bool {
        self.has(Feature::AnyOrder) && tool::has_any_order()
    }

    pub(super) fn is_named(&self) -> bool {
        self.expect.is_some()
    }

    /// Returns the faults before the first recovery, and those before the second one.
    pub(super) fn rounds(&self) -> Vec<Round<'_>> {
        self.faults.split(|(fault, _)| *fault == Fault::Recover).map(Round).collect()
    }
}

/// The faults that one recovery has to mend.
#[derive(Clone, Copy, Debug)]
pub(super) struct Round<'a>(pub(super) &'a [Hit]);

impl Round<'_> {
    pub(super) fn has(self, counts: impl Fn(Fault) -> bool) -> bool {
        self.0.iter().any(|(fault, _)| counts(*fault))
    }

    pub(super) fn has_run_exchanged(self) -> bool {
        self.has(Fault::exchanges_addresses) && self.has(|fault| fault == Fault::Restart)
    }

    /// Returns the servers that are hit by a fault of some kind.
    pub(super) fn hit(self, counts: impl Fn(Fault) -> bool) -> Vec<&'static str> {
        let is_hit = |name: &&str| self.0.iter().any(|hit| counts(hit.0) && hit.1.contains(name));
        SERVERS.into_iter().filter(is_hit).collect()
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} x{}", self.release.word(), self.servers)?;
        for (fault, names) in &self.faults {
            write!(f, " {fault:?}({})", names.join(" "))?;
        }
        write!(f, " {:?}", self.features)
    }
}
