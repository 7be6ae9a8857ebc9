//! A simulated network of agents, each with a guard. Everything follows from a seed.
//!
//! With [`Rule::Complete`], the [agents] dial others as those of Consul do. With the other rules, every connection is
//! the work of a guard or an operator.

mod agents;
mod answers;
pub(crate) mod failed_calls;
mod guards;
pub(crate) mod operations;
pub(crate) mod operator;
pub(crate) mod trouble;
pub(crate) mod wrong_joins;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use cluster_guard::{Guard, Member, Members, Notice, Pool, Question, Settings, State};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use snapshot_engine::{Instant, Now, UnixMillis};

use self::agents::Disk;
use self::answers::Answers;
use self::failed_calls::Trials;
use self::operations::Operation;
use self::wrong_joins::{Seen, WrongJoin};

/// How long agents take to notice that another has failed.
const DETECTION: Duration = Duration::from_secs(5);

/// How the guards decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// As in the product: beside Consul, with the Raft rule and the files of the agent.
    Careful,
    /// As in the product, beside agents that dial by themselves and have these configured addresses.
    Complete(Seeds),
    /// They get the answer that they hope for instead of the real one, as if names and addresses proved something.
    Trusting,
    /// There are no guards.
    Absent,
}

/// What the configuration of a client names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seeds {
    None,
    /// A DNS name, with the addresses that the servers of a cluster have now.
    Name,
    /// The same with `--trust-seeds`.
    TrustedName,
    /// The addresses that the first three servers of its cluster had at the start.
    Addresses,
}

/// A machine with an agent and a guard.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Host {
    pub(crate) name: Vec<u8>,
    pub(crate) id: String,
    pub(crate) addr: SocketAddr,
    pub(crate) is_server: bool,
    /// The cluster that it belongs to according to the operators.
    pub(crate) home: usize,
    /// Whether it never belonged to another cluster, and is no copy.
    pub(crate) is_native: bool,
    pub(crate) copy_of: Option<usize>,
    /// What took it out of the cluster of its record last, and when.
    taken_out: Option<(Operation, Duration)>,
    /// The cluster after which the DNS name in its `retry_join` is named.
    dns_name: usize,
    /// Whether `retry_join` has not succeeded since its start, and until when a firewall stops it.
    is_retrying: bool,
    blocked_until: Duration,
    rejoins_after_leave: bool,
    /// The leader that it follows.
    leader: Option<usize>,
    /// The agents that it is connected with, while its agent runs.
    pub(crate) group: Option<usize>,
    /// When its agent was started last. It lists no member that had gone down before.
    started: Duration,
    /// Whether it was replaced, and never starts again.
    pub(crate) is_retired: bool,
    /// Hosts reach only others in the same zone.
    pub(crate) zone: u8,
    guard: Option<Guard>,
    /// Counts the lives of the guard: calls of an earlier life get no result.
    life: u64,
    /// When the guard is polled next without a result.
    wake: Option<Duration>,
    disk: Disk,
    /// Whether the guard knows of the leave in the snapshot.
    knows_leave: bool,
    /// When the guard was last shown each host.
    seen: BTreeMap<usize, Seen>,
    /// When the guard of a server was last shown no other server.
    was_only_server: Duration,
    pub(crate) notices: Vec<Notice>,
    /// Who ran with the agent at an address when it answered last, and with our own agent when it was listed last.
    answers: BTreeMap<SocketAddr, BTreeSet<usize>>,
}

/// What a group knows of a host.
#[derive(Clone, Debug)]
struct Entry {
    member: Member,
    down_since: Option<Duration>,
    /// Whether it has left by force.
    is_forced: bool,
}

#[derive(Debug)]
enum Event {
    Wake {
        host: usize,
        life: u64,
    },
    Listed {
        host: usize,
        life: u64,
    },
    Asked {
        host: usize,
        life: u64,
        question: Question,
        addr: SocketAddr,
    },
    Answered {
        host: usize,
        life: u64,
        question: Question,
        answers: Answers,
    },
    Joined {
        host: usize,
        life: u64,
        addr: SocketAddr,
    },
    Start {
        host: usize,
    },
    Move {
        host: usize,
        home: usize,
    },
    Tick,
    /// The end of the partition with this number.
    Heal(u8),
}

/// Numbers of calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Calls {
    pub(crate) lists: usize,
    pub(crate) questions: usize,
    pub(crate) joins: usize,
}

/// Nodes that a guard has joined although they do not belong together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Merge {
    /// Two clusters, each with a server that never belonged to the other.
    Clusters,
    /// Two clusters, of which one had only clients and servers of the other.
    WithoutServers,
    /// A copy of a disk, and its original.
    Copy,
}

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Network {
    pub(crate) now: Duration,
    pub(crate) hosts: Vec<Host>,
    pub(crate) calls: Calls,
    /// The merges, and whether each was a race: the members had changed since the guard asked for them.
    pub(crate) merges: Vec<(Merge, bool)>,
    /// The first join of a guard between hosts with different homes.
    pub(crate) wrong_join: Option<WrongJoin>,
    /// Whether hosts with different homes have been connected, by whatever means.
    pub(crate) is_mixed: bool,
    /// How many servers have begun to move away from each of the first two clusters.
    moved_servers: [usize; 2],
    /// The DNS names that lead to another cluster than the one after which they are named.
    names: BTreeMap<usize, usize>,
    /// How long agents keep a member that has gone away.
    reconnect_timeout: Duration,
    /// Whether leaders remove dead servers.
    pub(crate) has_autopilot: bool,
    /// Whether the guards are told that the files never change.
    pub(crate) hides_files: bool,
    /// Whether agents keep their dead members through a restart, so that no guard can notice a recovery.
    pub(crate) hides_restarts: bool,
    pub(crate) random: SmallRng,
    groups: BTreeMap<usize, BTreeMap<usize, Entry>>,
    next_group: usize,
    events: BTreeMap<(Duration, u64), Event>,
    next_event: u64,
    settings: Settings,
    rule: Rule,
    /// Whether the nodes of all clusters have the same names.
    has_common_names: bool,
    /// Whether clients cannot read what servers say about Raft, as with `auto_encrypt`.
    pub(crate) hides_raft: bool,
    /// If it is set, each refusal is tried again with failed calls.
    pub(crate) trials: Option<Trials>,
}

impl Network {
    pub(crate) fn new(seed: u64, settings: Settings, rule: Rule) -> Self {
        let mut network = Self {
            now: Duration::ZERO,
            hosts: Vec::new(),
            calls: Calls::default(),
            merges: Vec::new(),
            wrong_join: None,
            is_mixed: false,
            moved_servers: [0; 2],
            names: BTreeMap::new(),
            reconnect_timeout: Duration::from_secs(if seed % 5 < 2 { 100 } else { 72 * 3600 }),
            has_autopilot: true,
            hides_files: false,
            hides_restarts: false,
            random: SmallRng::seed_from_u64(seed),
            groups: BTreeMap::new(),
            next_group: 0,
            events: BTreeMap::new(),
            next_event: 0,
            settings,
            rule,
            has_common_names: seed.is_multiple_of(2),
            hides_raft: false,
            trials: None,
        };
        if network.is_consul() {
            network.tick();
        }
        network
    }

    /// Returns whether the servers have Raft, and the guards know of it.
    fn is_consul(&self) -> bool {
        self.settings.pool == Pool::Consul && self.rule != Rule::Trusting
    }

    const fn agents_dial(&self) -> bool {
        matches!(self.rule, Rule::Complete(_))
    }

    /// Adds a host, which is not started.
    pub(crate) fn add(&mut self, home: usize, is_server: bool) -> usize {
        let number = self.hosts.iter().filter(|host| host.home == home).count();
        let cluster = if self.has_common_names { String::new() } else { format!("-{home}") };
        let index = self.hosts.len();
        let host = Host {
            name: format!("{}{number}{cluster}", if is_server { "s" } else { "c" }).into_bytes(),
            id: format!("id-{index}"),
            addr: address(index),
            is_server,
            home,
            is_native: true,
            copy_of: None,
            taken_out: None,
            dns_name: home,
            is_retrying: false,
            blocked_until: Duration::ZERO,
            rejoins_after_leave: self.agents_dial() && self.random.random(),
            leader: None,
            group: None,
            started: Duration::ZERO,
            is_retired: false,
            zone: 0,
            guard: None,
            life: 0,
            wake: None,
            disk: Disk::default(),
            knows_leave: false,
            seen: BTreeMap::new(),
            was_only_server: Duration::ZERO,
            notices: Vec::new(),
            answers: BTreeMap::new(),
        };
        self.hosts.push(host);
        index
    }

    /// Adds a host with the disk of another, at a new address.
    pub(crate) fn add_copy(&mut self, of: usize) -> usize {
        let copy = self.add(self.hosts[of].home, self.hosts[of].is_server);
        let original = &self.hosts[of];
        let (name, id, disk) = (original.name.clone(), original.id.clone(), original.disk.clone());
        let host = &mut self.hosts[copy];
        (host.name, host.id, host.disk) = (name, id, disk);
        (host.is_native, host.copy_of) = (false, Some(of));
        copy
    }

    /// Starts the agent of a host, which is alone at first, and its guard.
    pub(crate) fn start(&mut self, host: usize) {
        if self.hosts[host].group.is_some() || self.hosts[host].is_retired {
            return;
        }
        let group = self.next_group;
        self.next_group += 1;
        let entry = Entry { member: self.member(host), down_since: None, is_forced: false };
        self.groups.insert(group, [(host, entry)].into());
        (self.hosts[host].group, self.hosts[host].started) = (Some(group), self.now);
        self.start_guard(host);
        if self.agents_dial() {
            self.rejoin(host);
        }
    }

    /// Kills the agent of a host, and in half of the cases its guard, too.
    pub(crate) fn kill(&mut self, host: usize) {
        if self.random.random() {
            self.stop_guard(host);
        }
        self.write_snapshot(host);
        let Some(group) = self.hosts[host].group.take() else { return };
        let view = self.groups.get_mut(&group).unwrap();
        view.get_mut(&host).unwrap().down_since = Some(self.now);
        if self.members(group).is_empty() {
            self.groups.remove(&group);
        }
    }

    /// Lets the agent of a host leave on purpose and ends it.
    pub(crate) fn leave(&mut self, host: usize) {
        if let Some(group) = self.hosts[host].group {
            let view = self.groups.get_mut(&group).unwrap();
            view.get_mut(&host).unwrap().member.state = State::Left;
        }
        self.hosts[host].disk.snapshot.has_leave = true;
        // The guard of Consul finds the leave in the snapshot.
        let is_told = !self.is_consul();
        if let Some(guard) = self.hosts[host].guard.as_mut().filter(|_| is_told) {
            guard.handle_leave(Instant(self.now));
        }
        self.write_file(host);
        self.kill(host);
    }

    /// Replaces a running server with a new one, and removes it by force. Returns the new one.
    pub(crate) fn replace(&mut self, host: usize) -> usize {
        let new = self.add(self.hosts[host].home, true);
        self.hosts[new].zone = self.hosts[host].zone;
        self.start(new);
        self.join(host, new);
        if let Some(view) = self.hosts[host].group.and_then(|group| self.groups.get_mut(&group)) {
            view.get_mut(&host).unwrap().member.state = State::Left;
        }
        self.kill(host);
        self.hosts[host].is_retired = true;
        new
    }

    pub(crate) fn start_later(&mut self, host: usize, wait: Duration) {
        self.after(wait, Event::Start { host });
    }

    /// Moves a host that is down to another cluster, with its address, and its disk without `raft`.
    pub(crate) fn move_later(&mut self, host: usize, home: usize, wait: Duration) {
        self.after(wait, Event::Move { host, home });
    }

    /// Joins two agents like an operator.
    pub(crate) fn join(&mut self, one: usize, other: usize) {
        let (Some(kept), Some(gone)) = (self.hosts[one].group, self.hosts[other].group) else {
            return;
        };
        if kept == gone {
            return;
        }
        self.is_mixed |= self.hosts[one].home != self.hosts[other].home;
        for host in self.all(|host| host.group == Some(kept) || host.group == Some(gone)) {
            let host = &mut self.hosts[host];
            host.group = Some(kept);
            (host.disk.snapshot.names_others, host.disk.snapshot.has_leave) = (true, false);
        }
        let theirs = self.groups.remove(&gone).unwrap();
        let view = self.groups.get_mut(&kept).unwrap();
        for (host, entry) in theirs {
            let is_newer =
                |old: &Entry| old.down_since.is_some() && old.down_since < entry.down_since;
            if entry.down_since.is_none() || view.get(&host).is_none_or(is_newer) {
                view.insert(host, entry);
            }
        }
    }

    /// Splits or connects the network: each group falls apart into its zones.
    pub(crate) fn set_zones(&mut self, zone: impl Fn(usize) -> u8) {
        for host in 0..self.hosts.len() {
            self.hosts[host].zone = zone(host);
        }
        for group in self.groups.keys().copied().collect::<Vec<_>>() {
            let members = self.members(group);
            let zones: BTreeSet<_> = members.iter().map(|host| self.hosts[*host].zone).collect();
            let before = self.groups[&group].clone();
            for zone in zones {
                let mut view = before.clone();
                for host in members.iter().filter(|host| self.hosts[**host].zone != zone) {
                    view.get_mut(host).unwrap().down_since = Some(self.now);
                }
                let new = self.next_group;
                self.next_group += 1;
                self.groups.insert(new, view);
                for host in &members {
                    let host = &mut self.hosts[*host];
                    if host.zone == zone {
                        host.group = Some(new);
                    }
                }
            }
            self.groups.remove(&group);
        }
    }

    /// Cuts hosts off from all others for a time.
    pub(crate) fn cut_off(&mut self, hosts: &[usize], time: Duration) {
        let zones: Vec<_> = self.hosts.iter().map(|host| host.zone).collect();
        let new = zones.iter().max().unwrap() + 1;
        self.set_zones(|host| if hosts.contains(&host) { new } else { zones[host] });
        self.after(time, Event::Heal(new));
    }

    /// Runs all events of this time.
    pub(crate) fn run(&mut self, time: Duration) {
        let end = self.now + time;
        while let Some(entry) = self.events.first_entry().filter(|entry| entry.key().0 <= end) {
            let ((now, _), event) = entry.remove_entry();
            self.now = now;
            self.handle(event);
        }
        self.now = end;
    }

    /// Returns the running hosts of a cluster by group.
    pub(crate) fn islands(&self, home: usize) -> BTreeMap<usize, Vec<usize>> {
        let mut islands = BTreeMap::<_, Vec<_>>::new();
        for (index, host) in self.hosts.iter().enumerate() {
            if let Some(group) = host.group.filter(|_| host.home == home && host.is_native) {
                islands.entry(group).or_default().push(index);
            }
        }
        islands
    }

    pub(crate) fn running(&self, home: usize) -> Vec<usize> {
        self.all(|host| host.home == home && host.group.is_some())
    }

    pub(crate) fn all(&self, condition: impl Fn(&Host) -> bool) -> Vec<usize> {
        (0..self.hosts.len()).filter(|host| condition(&self.hosts[*host])).collect()
    }

    pub(crate) fn pick(&mut self, hosts: &[usize]) -> Option<usize> {
        (!hosts.is_empty()).then(|| hosts[self.random.random_range(0..hosts.len())])
    }

    pub(crate) fn up_to(&mut self, seconds: u64) -> Duration {
        Duration::from_millis(self.random.random_range(0..=seconds * 1000))
    }

    /// Returns the members that are running, by their index.
    fn members(&self, group: usize) -> BTreeSet<usize> {
        self.all(|host| host.group == Some(group)).into_iter().collect()
    }

    fn member(&self, host: usize) -> Member {
        let host = &self.hosts[host];
        Member {
            name: host.name.clone(),
            addr: host.addr,
            id: Some(host.id.clone()),
            is_server: host.is_server,
            area: "dc1".to_owned(),
            state: State::Alive,
        }
    }

    /// Returns the list of an agent.
    fn list(&self, host: usize) -> Option<Members> {
        let view = &self.groups[&self.hosts[host].group?];
        let state = |entry: &Entry| match entry.down_since {
            Some(since) if since + DETECTION <= self.now && entry.member.state == State::Alive => {
                State::Failed
            }
            _ => entry.member.state,
        };
        let mut members: Vec<_> = view
            .iter()
            .filter(|(_, entry)| self.knows(host, entry))
            .map(|(index, entry)| {
                let member = Member { state: state(entry), ..entry.member.clone() };
                ((*index == host, member.state == State::Alive), member)
            })
            .collect();
        // Of several with one name, the last one counts.
        members.sort_by_key(|(rank, _)| *rank);
        Some(members.into_iter().map(|(_, member)| member).collect())
    }

    /// Returns whether the agent of a host has an entry of its group. Gossip does not spread dead members.
    fn knows(&self, host: usize, entry: &Entry) -> bool {
        let keeps_all = self.hides_restarts || !self.is_consul();
        keeps_all || entry.down_since.is_none_or(|since| self.hosts[host].started < since)
    }

    fn at(&self, addr: SocketAddr, zone: u8) -> Option<usize> {
        self.hosts
            .iter()
            .position(|host| host.group.is_some() && host.addr == addr && host.zone == zone)
    }

    fn after(&mut self, wait: Duration, event: Event) {
        self.next_event += 1;
        self.events.insert((self.now + wait, self.next_event), event);
    }

    fn instant(&self) -> Instant {
        Instant(self.now)
    }

    fn both_clocks(&self) -> Now {
        Now { instant: self.instant(), wall: wall(self.now) }
    }
}

fn wall(time: Duration) -> UnixMillis {
    UnixMillis(1_700_000_000_000 + u64::try_from(time.as_millis()).unwrap())
}

pub(crate) fn address(index: usize) -> SocketAddr {
    let [.., high, low] = u32::try_from(index).unwrap().to_be_bytes();
    SocketAddr::from(([10, 0, high, low], 8301))
}
