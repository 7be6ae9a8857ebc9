//! The small faults of which outages consist.

use std::fs;
use std::time::Duration;

use serde_json::json;
use test_support::raft_db::set_term;
use test_support::{Agent, Pool, Signal, holds_within, http, pause, unused_host, wait_until};

use super::attempt::{self, Mistake};
use super::catch_up::write_long_log;
use super::compaction::let_client_return;
use super::damage::{Harm, Part};
use super::hidden;
use super::operator::Operator;
use super::site::{QUORUM, SLOW, Site, USUAL};
use super::slips;

/// The times for which a cluster runs on after a crash. In the longer one, Consul may remove the dead voters.
const AFTERMATHS: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(20)];
/// Limits the wait for the removal of a server that has left, which never happens without a quorum.
const REMOVAL: Duration = Duration::from_secs(10);
/// The size of a value that Consul accepts, but splits into several entries.
const CHUNKED_BYTES: usize = 512 * 1024 - 2;
/// Limits the attempts to copy a server before a promotion, which may come at any time.
const PROMOTIONS: usize = 4;
/// Limits the attempts to let a certain server win the next term, which a busy machine may spoil.
const ELECTIONS: usize = 4;
/// The term of a server after about 35 minutes of elections at default settings.
const HIGH_TERM: u64 = 300;

/// What each new node name has in front of the old one.
pub(super) const RENAMED: &str = "new-";

/// A fault. Those of an outage happen in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    /// The cluster has had an outage before, whose facts are still in the operator's folder.
    EarlierOutage,
    /// Consul stores a value in chunks.
    BigValue,
    /// The first server joins anew. The second one is restored from a backup in which the first has no vote yet.
    Promote,
    /// The servers are restored from backups that were made while the whole cluster was stopped.
    ColdBackup,
    /// The servers are restored from images of their running machines, each of another age.
    Backup,
    /// The servers are restored from backups of exactly one term ago. The first of them has won the term since.
    TermBackup,
    /// The leader dies with a write that only it has, and the others write on without it.
    Fork,
    /// The client leaves while the server is down. The server compacts its gossip snapshot, and the client returns.
    ClientReturns,
    /// The servers are killed, and the others confirm further writes.
    Stale,
    /// The running servers get a log that takes a while to copy.
    LongLog,
    /// The servers are killed some time before the others.
    Crash,
    /// The servers leave one after another.
    Leave,
    /// The servers leave one after another, and the remaining ones write after each leave.
    LeaveWriting,
    /// The followers are killed, and the leader appends a write that it cannot confirm.
    LeaderAhead,
    /// The load ends, so that the last entry of each log is a confirmed write.
    Quiet,
    /// The servers get new addresses. From here on, all agents are stopped.
    Move,
    /// Each server gets the address of the next one, and the last that of the first.
    Rotate,
    /// Each server gets the address of the next one, and the last a new one.
    Shift,
    /// The servers get new node names.
    Rename,
    /// The servers get the ID of another one.
    CloneId,
    /// The servers get a gossip key that no other one has.
    OtherKey,
    /// The configuration of the server still has the bootstrap mode of its first day.
    Bootstrap,
    /// The servers have a `peers.json` that lists only them.
    LeftoverPeers,
    /// The servers have a `peers.json` in the format of Raft protocol 2, a list of addresses.
    OldPeers,
    /// The servers were cut off for long, and have lost many elections. A patch of their term stands in for these.
    HighTerm,
    Damage(Part, Harm),
    /// The data directories are empty.
    Wipe,
    /// The machines are gone.
    Lose,
    /// Machines that were lost before the last recovery are back, with their old data.
    Return,
    /// The cluster goes on and shortens its logs. The servers are then restored from backups of the time before.
    Outdate,
    /// The directory of the server, which has left, is a copy of that of the only voter.
    Twin,
    /// The servers take writes while all others are stopped.
    WriteApart,
    /// A bit flips in the newer header of `raft.db`.
    FlipHeader,
    /// All servers lose their `raft.db`, and take writes. This server has a later old snapshot than the others.
    DeleteLogs,
    /// The operator first runs each of the servers alone, in vain.
    RunAlone,
    /// The operator first writes a wrong `peers.json` on the servers, and starts them.
    WrongPeers(Mistake),
    /// The operator first tries to start the agents as they are.
    Restart,
    /// The servers get other names and addresses once more, and all agents are started again.
    Redeploy,
    /// The operator runs `recover`, starts one server, and stops it again.
    Interrupt,
    /// The operator runs `recover`, and has to undo that because of the faults that follow. They change no log.
    Abandon,
    /// The operator renews the facts of one server, and runs `recover` there. This needs [`Self::EarlierOutage`].
    OldFolder,
    /// The operator runs `recover`, and undoes it on only some servers. This may also come before the last fault.
    HalfUndo,
    /// The cluster is recovered and serves. The faults after this one are a second outage.
    Recover,
}

impl Fault {
    pub(super) fn needs_running_agents(self) -> bool {
        self < Self::Move
    }

    pub(super) fn removes_directory(self) -> bool {
        matches!(self, Self::Wipe | Self::Lose)
    }

    pub(super) fn may_destroy_log(self) -> bool {
        self.removes_directory() || matches!(self, Self::Damage(part, _) if part.may_be_of_raft())
    }

    pub(super) fn restores_backup(self) -> bool {
        use Fault::{Backup, ColdBackup, Outdate, Promote, TermBackup};
        matches!(self, Promote | ColdBackup | Backup | TermBackup | Outdate)
    }

    /// Returns whether the servers are one of two sides that can both have confirmed writes.
    pub(super) fn makes_side(self) -> bool {
        matches!(self, Self::Return | Self::Outdate | Self::Twin)
    }

    /// Returns whether the operator knows that files were restored, copied, rolled back, wiped or damaged.
    pub(super) fn tampers(self) -> bool {
        self.restores_backup()
            || matches!(self, Self::CloneId | Self::Damage(..) | Self::Wipe | Self::Return)
            || matches!(self, Self::Twin | Self::FlipHeader | Self::DeleteLogs)
    }

    /// Returns whether agents run with the earlier faults, before the tool is asked.
    pub(super) fn runs_agents(self) -> bool {
        matches!(self, Self::RunAlone | Self::WrongPeers(_) | Self::Restart | Self::Redeploy)
            || matches!(self, Self::Outdate | Self::WriteApart | Self::DeleteLogs)
            || matches!(self, Self::OldFolder | Self::HalfUndo)
    }

    pub(super) fn runs_tool(self) -> bool {
        matches!(self, Self::Interrupt | Self::Abandon | Self::OldFolder | Self::HalfUndo)
    }

    pub(super) fn moves(self) -> bool {
        self == Self::Move || self.exchanges_addresses()
    }

    pub(super) fn exchanges_addresses(self) -> bool {
        matches!(self, Self::Rotate | Self::Shift)
    }

    pub(super) fn may_change_voters(self) -> bool {
        self.needs_running_agents() || self.runs_agents() || self.runs_tool()
    }

    pub(super) fn cause(self, site: &mut Site<'_>, names: &[&'static str]) {
        match self {
            Self::BigValue => write_big_value(site),
            Self::Promote => promote(site, names[0], names[1]),
            Self::ColdBackup => {
                while_stopped(site, |site| names.iter().for_each(|it| site.back_up(it)));
            }
            Self::EarlierOutage => slips::collect_earlier(site),
            Self::OldFolder => slips::recover_with_old_folder(site),
            Self::HalfUndo => slips::undo_half_way(site),
            Self::Backup => {
                for name in names {
                    site.back_up(name);
                    site.write_keys();
                }
            }
            Self::TermBackup => back_up_before_election(site, names),
            Self::LongLog => write_long_log(site),
            Self::LeaderAhead => put_leader_ahead(site),
            Self::Fork => fork(site),
            Self::ClientReturns => let_client_return(site, names[0]),
            Self::Stale => {
                site.end(names, Signal::KILL);
                site.write_keys();
            }
            Self::Crash => {
                site.end(names, Signal::KILL);
                pause(AFTERMATHS[usize::from(site.outage.seed % 8 >= 4)]);
            }
            Self::Leave | Self::LeaveWriting => {
                for name in names {
                    leave(site, name, self == Self::LeaveWriting);
                }
            }
            Self::Rotate | Self::Shift => {
                let first = site.cluster[names[0]].addr.clone();
                let mut free = if self == Self::Rotate { first } else { unused_host().to_string() };
                for name in names.iter().rev() {
                    std::mem::swap(&mut site.cluster[name].addr, &mut free);
                }
            }
            Self::Quiet => {
                site.load.stop();
                site.write_keys();
            }
            Self::Outdate => hidden::outdate(site, names),
            Self::Twin => hidden::clone_voter(site, names[0]),
            Self::WriteApart => hidden::write_apart(site, names),
            Self::FlipHeader => hidden::flip_headers(site, names),
            Self::DeleteLogs => hidden::delete_logs(site, names[0]),
            Self::RunAlone => attempt::run_alone(site, names),
            Self::WrongPeers(mistake) => attempt::apply_peers(site, mistake, names),
            Self::Restart => attempt::restart(site),
            Self::Redeploy => {
                let names = site.existing(names);
                let exchanges = names.len() > 1 && site.round.has(Self::exchanges_addresses);
                Self::Rename.cause(site, &names);
                if exchanges { Self::Rotate } else { Self::Move }.cause(site, &names);
                site.configure_retry_join();
                attempt::restart(site);
            }
            Self::Abandon => {
                let mut operator = Operator::new(site);
                operator.consult(site);
                operator.recover(site).unwrap();
            }
            Self::Interrupt => interrupt(site),
            _ => names.iter().for_each(|name| self.change_machine(site, name, names)),
        }
    }

    fn change_machine(self, site: &mut Site<'_>, name: &'static str, all: &[&'static str]) {
        let agent = &site.cluster[name].remote();
        let away = site.path(&format!("lost-{name}"));
        match self {
            Self::Move => site.cluster[name].addr = unused_host().to_string(),
            Self::Rename => site.cluster[name].node_name.insert_str(0, RENAMED),
            Self::Bootstrap => site.set_bootstrap(name, 1),
            Self::HighTerm => set_term(&agent.raft_dir().join("raft.db"), HIGH_TERM),
            Self::CloneId => {
                let source = site.servers().into_iter().find(|other| !all.contains(other));
                let id = site.cluster[source.unwrap()].node_id();
                fs::write(agent.node_id_file(), id).unwrap();
            }
            Self::OtherKey => {
                let keys = json!([site.new_gossip_key()]);
                fs::write(agent.keyring(Pool::Lan), keys.to_string()).unwrap();
            }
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
            Self::Damage(part, harm) => {
                let files = part.files(agent, &mut site.rng);
                assert!(!files.is_empty() || !site.outage.is_named(), "{name} has no {part:?}");
                for file in files {
                    harm.apply(&file, &mut site.rng);
                    site.note(&format!("{harm:?}: {}", file.display()));
                }
            }
            Self::Wipe => {
                fs::remove_dir_all(&agent.dir).unwrap();
                fs::create_dir(&agent.dir).unwrap();
            }
            Self::Lose => {
                fs::rename(&agent.dir, away).unwrap();
                site.machines.retain(|other| *other != name);
            }
            Self::Return => {
                fs::rename(away, &agent.dir).unwrap();
                site.machines.push(name);
            }
            _ => unreachable!("{self:?} changes more than one machine"),
        }
    }
}

/// Stops the running servers for some work, and lets them take writes again.
pub(super) fn while_stopped(site: &mut Site<'_>, work: impl FnOnce(&Site<'_>)) {
    let running = site.running_servers();
    site.end(&running, Signal::INT);
    work(site);
    site.cluster.start(&running);
    // The first to start finds no other, and autopilot would remove it if none dialled it.
    for name in running.iter().skip(1) {
        let (agent, first) = (&site.cluster[name], &site.cluster[running[0]]);
        agent.wait_join(first);
    }
    site.write_keys();
}

fn write_big_value(site: &Site<'_>) {
    let servers: Vec<_> = site.servers().iter().map(|name| &site.cluster[name]).collect();
    let value = "x".repeat(CHUNKED_BYTES);
    wait_until("Consul takes a big value", || {
        matches!(servers[0].request("PUT", "/v1/kv/big", &value), Ok((200, _)))
    });
    wait_until("all servers have the big value", || {
        servers.iter().all(|server| server.ask("GET", "/v1/kv/big?stale&keys").is_some())
    });
}

fn promote(site: &mut Site<'_>, joiner: &'static str, witness: &'static str) {
    let has_role = |site: &Site<'_>, is_voter: bool| {
        let group = site.cluster[witness].ask("GET", "/v1/operator/raft/configuration?stale");
        let servers = &group.unwrap_or_default()["Servers"];
        http::names(servers, "ID", |server| server["Voter"] == is_voter).contains(&site.ids[joiner])
    };
    for _ in 0..PROMOTIONS {
        leave(site, joiner, false);
        site.cluster[joiner].start();
        site.cluster[joiner].wait_join(&site.cluster[witness]);
        wait_until("the server is added", || has_role(site, false) || has_role(site, true));
        site.back_up(witness);
        let is_in_time = has_role(site, false);
        wait_until("the server is promoted", || site.all_vote());
        if is_in_time {
            return;
        }
    }
    panic!("each backup came after the promotion");
}

fn back_up_before_election(site: &mut Site<'_>, names: &[&'static str]) {
    let (servers, winner) = (site.running_servers(), names[0]);
    let others: Vec<_> = servers.iter().copied().filter(|name| *name != winner).collect();
    // Only equal logs let any server win.
    site.load.stop();
    let is_exact = (0..ELECTIONS).any(|_| {
        site.write_keys();
        let (_, term) = site.cluster[winner].raft();
        site.end(&servers, Signal::INT);
        for name in names {
            site.back_up(name);
        }
        site.set_timeouts(&others, SLOW);
        site.cluster.start(&others);
        site.set_timeouts(&others, USUAL);
        site.cluster[winner].start();
        for name in &others {
            site.cluster[name].wait_join(&site.cluster[winner]);
        }
        let leader = site.cluster.leader(&servers);
        leader == winner && site.cluster[winner].raft().1 == term + 1
    });
    site.note(&format!("{winner} has won the term after the backups: {is_exact}"));
    assert!(is_exact || !site.outage.is_named(), "{winner} never wins the next term");
    site.start_load();
    site.write_keys();
}

fn put_leader_ahead(site: &mut Site<'_>) {
    let mut followers = site.running_servers();
    let mut leader = None;
    // A fault before this one may have taken the quorum.
    let _ = holds_within(QUORUM, || {
        leader = followers.iter().copied().find(|name| site.cluster[name].raft().0 == "Leader");
        leader.is_some()
    });
    let Some(leader) = leader else { return };
    followers.retain(|name| *name != leader);
    site.end(&followers, Signal::KILL);
    site.load.write(&site.cluster[leader]);
}

fn fork(site: &mut Site<'_>) {
    let mut others = site.servers();
    let leader = site.cluster.leader(&others);
    others.retain(|name| *name != leader);
    site.end(&others, Signal::KILL);
    site.load.write(&site.cluster[leader]);
    site.end(&[leader], Signal::KILL);
    site.cluster.start(&others);
    let first = &site.cluster[others[0]];
    for other in &others[1..] {
        site.cluster[other].wait_join(first);
    }
    wait_until("the followers accept a write", || site.load.write(first));
}

fn leave(site: &mut Site<'_>, name: &'static str, writes: bool) {
    site.end(&[name], Signal::TERM);
    let Some(&other) = site.running_servers().first() else { return };
    let (other, address) = (&site.cluster[other], site.cluster[name].raft_addr().to_string());
    if holds_within(REMOVAL, || !other.voters().contains(&address)) && writes {
        // A fault before this one may have taken the quorum.
        let _ = holds_within(REMOVAL, || site.load.write(other));
    }
}

fn interrupt(site: &mut Site<'_>) {
    let mut operator = Operator::new(site);
    let plan = operator.consult(site);
    // The second attempt meets the same refusal or failure, and reports it.
    if plan.verdict() != "unknown" && operator.recover(site).is_ok() {
        site.start(plan.group("first")[0]);
        site.stop_all();
    }
}

fn write_peers(agent: &Agent, peers: &serde_json::Value) {
    fs::write(agent.raft_dir().join("peers.json"), peers.to_string()).unwrap();
}
