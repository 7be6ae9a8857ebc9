//! The small faults of which outages consist.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use serde_json::json;
use test_support::{Agent, Pool, Signal, holds_within, pause, unused_host, wait_until};

use super::operator::Operator;
use super::site::Site;

/// The times for which a cluster runs on after a crash. In the longer one, Consul may remove the dead voters.
const AFTERMATHS: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(20)];
/// The time after which an operator stops agents that were started without a fix.
const RESTART: Duration = Duration::from_secs(10);
/// Limits the wait for the removal of a server that has left, which never happens without a quorum.
const REMOVAL: Duration = Duration::from_secs(10);
/// The size of the two headers of `raft.db`, with pages of 4 KiB.
const HEADER_BYTES: usize = 8192;

/// A fault. Those of an outage happen in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    /// The leader dies with a write that only it has, and the others write on without it.
    Fork,
    /// The servers are killed before the others, so their logs are stale.
    Crash,
    /// The servers leave one after another.
    Leave,
    /// The servers leave one after another, and the remaining ones write after each leave.
    LeaveWriting,
    /// The servers get new addresses. From here on, all agents are stopped.
    Move,
    /// The servers get the ID of another one.
    CloneId,
    EmptyId,
    CutId,
    RemoveId,
    /// The servers get a gossip key that no other one has.
    OtherKey,
    EmptyKeyring,
    CutKeyring,
    /// The servers have a `peers.json` that lists only them.
    LeftoverPeers,
    /// The servers have a `peers.json` in the format of Raft protocol 2, a list of addresses.
    OldPeers,
    /// `raft.db` ends after its headers.
    CutLog,
    /// The headers of `raft.db` are zeros.
    ZeroLog,
    /// The data directories are empty.
    Wipe,
    /// The machines are gone for good.
    Lose,
    /// The operator first tries to start the agents as they are.
    Restart,
    /// The operator runs `recover`, starts one server, and stops it again.
    Interrupt,
}

impl Fault {
    pub(super) fn needs_running_agents(self) -> bool {
        self < Self::Move
    }

    pub(super) fn destroys_log(self) -> bool {
        matches!(self, Self::CutLog | Self::ZeroLog | Self::Wipe | Self::Lose)
    }

    pub(super) fn may_change_voters(self) -> bool {
        self.needs_running_agents() || matches!(self, Self::Restart | Self::Interrupt)
    }

    pub(super) fn cause(self, site: &mut Site<'_>, names: &[&'static str]) {
        match self {
            Self::Fork => fork(site),
            Self::Crash => {
                site.end(names, Signal::KILL);
                pause(AFTERMATHS[usize::from(site.outage.seed % 2 == 1)]);
            }
            Self::Leave | Self::LeaveWriting => {
                for name in names {
                    leave(site, name, self == Self::LeaveWriting);
                }
            }
            Self::Restart => {
                site.start_all();
                pause(RESTART);
                site.stop_all();
            }
            Self::Interrupt => interrupt(site),
            _ => names.iter().for_each(|name| self.change_machine(site, name, names)),
        }
    }

    fn change_machine(self, site: &mut Site<'_>, name: &'static str, all: &[&'static str]) {
        let agent = &site.cluster[name].remote();
        let log = agent.raft_dir().join("raft.db");
        match self {
            Self::Move => {
                site.cluster[name].addr = unused_host().to_string();
                site.moves.push(format!("{}={}", agent.addr, site.cluster[name].addr));
            }
            Self::CloneId => {
                let source = site.servers().into_iter().find(|other| !all.contains(other));
                let id = site.cluster[source.unwrap()].node_id();
                fs::write(agent.node_id_file(), id).unwrap();
            }
            Self::EmptyId => cut(&agent.node_id_file(), 0),
            Self::CutId => cut(&agent.node_id_file(), 10),
            Self::RemoveId => fs::remove_file(agent.node_id_file()).unwrap(),
            Self::OtherKey => {
                let keys = json!([site.new_gossip_key()]);
                fs::write(agent.keyring(Pool::Lan), keys.to_string()).unwrap();
            }
            Self::EmptyKeyring => cut(&agent.keyring(Pool::Lan), 0),
            Self::CutKeyring => cut(&agent.keyring(Pool::Lan), 20),
            Self::LeftoverPeers => {
                let peers = all.iter().map(|name| {
                    json!({ "id": site.ids[name], "address": site.cluster[name].raft_addr() })
                });
                write_peers(agent, &peers.collect());
            }
            Self::OldPeers => {
                let servers = site.servers().into_iter();
                let peers = servers.map(|name| json!(site.cluster[name].raft_addr()));
                write_peers(agent, &peers.collect());
            }
            Self::CutLog => cut(&log, HEADER_BYTES),
            Self::ZeroLog => {
                let mut file = File::options().write(true).open(log).unwrap();
                file.write_all(&[0; HEADER_BYTES]).unwrap();
            }
            Self::Wipe => {
                fs::remove_dir_all(&agent.dir).unwrap();
                fs::create_dir(&agent.dir).unwrap();
            }
            Self::Lose => {
                fs::remove_dir_all(&agent.dir).unwrap();
                site.machines.retain(|other| *other != name);
            }
            _ => unreachable!("{self:?} changes more than one machine"),
        }
    }
}

fn fork(site: &mut Site<'_>) {
    let mut others = site.servers();
    let leader = site.cluster.leader(&others);
    others.retain(|name| *name != leader);
    site.end(&others, Signal::KILL);
    site.load.write(&site.cluster[leader], "unconfirmed");
    site.end(&[leader], Signal::KILL);
    site.cluster.start(&others);
    let first = &site.cluster[others[0]];
    for other in &others[1..] {
        wait_until("the followers join", || site.cluster[other].join(first));
    }
    wait_until("the followers accept a write", || site.load.write(first, "after-fork"));
}

fn leave(site: &mut Site<'_>, name: &'static str, writes: bool) {
    site.end(&[name], Signal::TERM);
    let Some(&other) = site.running_servers().first() else { return };
    let (other, address) = (&site.cluster[other], site.cluster[name].raft_addr().to_string());
    if holds_within(REMOVAL, || !other.voters().contains(&address)) && writes {
        // A fault before this one may have taken the quorum.
        let _ = holds_within(REMOVAL, || site.load.write(other, &format!("after-{name}")));
    }
}

fn interrupt(site: &mut Site<'_>) {
    let mut operator = Operator::new(site);
    let plan = operator.consult(site);
    // The second attempt meets the same refusal or failure, and reports it.
    if plan.verdict() != "unknown" && operator.recover(site, &plan).is_ok() {
        site.start(plan.group("first")[0]);
        site.stop_all();
    }
}

fn write_peers(agent: &Agent, peers: &serde_json::Value) {
    fs::write(agent.raft_dir().join("peers.json"), peers.to_string()).unwrap();
}

/// Shortens a file, unless an earlier fault has made it even shorter.
fn cut(file: &Path, bytes: usize) {
    let content = fs::read(file).unwrap();
    fs::write(file, &content[..bytes.min(content.len())]).unwrap();
}
