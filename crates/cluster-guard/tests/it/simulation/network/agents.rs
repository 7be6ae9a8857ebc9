//! What agents of Consul do by themselves: they dial, elect leaders, and add and remove Raft peers.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use cluster_guard::{Record, State};
use rand::RngExt;

use super::{Event, Network};

/// How often the agents act.
const TICK: Duration = Duration::from_secs(1);
/// On average, the ticks between two attempts to reconnect or of `retry_join`, and between two looks of autopilot.
const TICKS_APART: u32 = 15;

/// What survives a restart.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    pub(crate) record: Record,
    pub(crate) snapshot: Snapshot,
    pub(crate) log: Option<Log>,
    /// When an operator last removed `serf` or `raft`, or wrote a `peers.json`.
    pub(crate) changed: Duration,
}

/// The snapshot of an agent.
#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshot {
    /// The other members that were alive when the agent ended.
    pub(crate) alive: Vec<SocketAddr>,
    pub(crate) names_others: bool,
    pub(crate) has_leave: bool,
}

/// A Raft log.
#[derive(Clone, Debug)]
pub(crate) struct Log {
    /// When it was begun, as by a `peers.json`. Logs with different origins have different data.
    origin: Duration,
    pub(super) length: u64,
    pub(crate) peers: BTreeSet<SocketAddr>,
}

impl Network {
    /// Makes these servers a Raft group, as `bootstrap_expect` or a `peers.json` does.
    pub(crate) fn write_peers(&mut self, servers: &[usize]) {
        let peers = servers.iter().map(|server| self.hosts[*server].addr).collect();
        let log = Log { origin: self.now, length: 0, peers };
        for server in servers {
            let disk = &mut self.hosts[*server].disk;
            (disk.log, disk.changed) = (Some(log.clone()), self.now);
        }
    }

    /// Returns whether most peers of a server without a leader are no peers of the leader of its cluster.
    pub(crate) fn has_electable_rival(&self, home: usize) -> bool {
        let peers = |has_leader: bool| {
            let hosts = self
                .hosts
                .iter()
                .filter(move |host| host.home == home && host.leader.is_some() == has_leader);
            hosts.filter_map(|host| Some(&host.disk.log.as_ref()?.peers))
        };
        peers(false)
            .any(|rival| peers(true).any(|led| 2 * rival.difference(led).count() > rival.len()))
    }

    /// Returns whether a server without a leader is no peer of the servers of an island, and none of these lists it.
    pub(crate) fn has_forgotten_server(&self, home: usize) -> bool {
        let servers = self.all(|host| host.home == home && host.is_server);
        let lacks = |other: usize, server: usize| {
            let (log, addr) = (&self.hosts[other].disk.log, self.hosts[server].addr);
            log.as_ref().is_some_and(|log| !log.peers.contains(&addr))
        };
        let lists = |other: usize, server: usize| {
            self.gossip(other).is_some_and(|list| list.named(&self.hosts[server].name).is_some())
        };
        let mut leaderless = servers.iter().filter(|server| self.hosts[**server].leader.is_none());
        leaderless.any(|&server| {
            self.islands(home).values().any(|island| {
                let others = || servers.iter().filter(|other| island.contains(other));
                others().any(|other| lacks(*other, server))
                    && !others().any(|other| lists(*other, server))
            })
        })
    }

    /// Removes the directory `serf` of a stopped agent.
    pub(crate) fn remove_serf(&mut self, host: usize) {
        let disk = &mut self.hosts[host].disk;
        (disk.snapshot, disk.changed) = (Snapshot::default(), self.now);
    }

    /// Lets an agent that has just started dial the nodes of its snapshot, and then those of `retry_join`.
    pub(super) fn rejoin(&mut self, host: usize) {
        let snapshot = self.hosts[host].disk.snapshot.clone();
        if !snapshot.has_leave || self.hosts[host].rejoins_after_leave {
            self.dial(host, &snapshot.alive);
        }
        self.hosts[host].is_retrying = !self.hosts[host].is_server;
    }

    /// Writes the snapshot of an agent that is about to end.
    pub(super) fn write_snapshot(&mut self, host: usize) {
        let (Some(list), own) = (self.list(host), self.hosts[host].addr) else { return };
        self.hosts[host].disk.snapshot.alive =
            list.alive().map(|member| member.addr).filter(|addr| *addr != own).collect();
    }

    pub(super) fn tick(&mut self) {
        self.after(TICK, Event::Tick);
        self.elect();
        if !self.agents_dial() {
            return;
        }
        for host in self.all(|host| host.group.is_some()) {
            if self.random.random_ratio(1, TICKS_APART) {
                self.reconnect(host);
                let is_due =
                    self.hosts[host].is_retrying && self.hosts[host].blocked_until <= self.now;
                if is_due && self.dial(host, &self.seeds(host)) {
                    self.hosts[host].is_retrying = false;
                }
            }
        }
    }

    /// Dials the address of a failed member, which another host may have now. Members that have long been gone are forgotten.
    fn reconnect(&mut self, host: usize) {
        let (now, timeout) = (self.now, self.reconnect_timeout);
        let view = self.groups.get_mut(&self.hosts[host].group.unwrap()).unwrap();
        view.retain(|_, entry| entry.down_since.is_none_or(|since| now < since + timeout));
        let list = self.list(host).unwrap();
        let failed: Vec<_> = list.iter().filter(|member| member.state == State::Failed).collect();
        // As in Serf, all members together dial each failed one about once in the interval.
        let chosen = self.random.random_range(0..list.alive().count().max(failed.len()));
        if let Some(member) = failed.get(chosen) {
            self.dial(host, &[member.addr]);
        }
    }

    /// Joins the first of these addresses that answers, without any check.
    fn dial(&mut self, host: usize, addrs: &[SocketAddr]) -> bool {
        let other = addrs.iter().find_map(|addr| self.at(*addr, self.hosts[host].zone));
        other.inspect(|other| self.join(*other, host)).is_some()
    }

    /// Makes each server a leader that most of its peers would vote for. Raft needs no gossip.
    fn elect(&mut self) {
        self.hosts.iter_mut().for_each(|host| host.leader = None);
        let mut servers = self.all(|host| host.group.is_some() && host.disk.log.is_some());
        servers.sort_by_key(|server| {
            std::cmp::Reverse(self.hosts[*server].disk.log.as_ref().map(|log| log.length))
        });
        for candidate in servers {
            let (log, zone) =
                (self.hosts[candidate].disk.log.clone().unwrap(), self.hosts[candidate].zone);
            let would_vote = |voter: &usize| {
                // Operators keep the Raft ports of their clusters apart.
                let (voter, home) = (&self.hosts[*voter], self.hosts[candidate].home);
                let fits = |own: &Log| own.origin == log.origin && own.length <= log.length;
                voter.is_server
                    && voter.home == home
                    && voter.leader.is_none()
                    && voter.disk.log.as_ref().is_none_or(fits)
            };
            let voters: Vec<_> = log
                .peers
                .iter()
                .filter_map(|addr| self.at(*addr, zone))
                .filter(would_vote)
                .collect();
            if voters.contains(&candidate) && 2 * voters.len() > log.peers.len() {
                self.lead(candidate, log, voters);
            }
        }
    }

    /// Changes at most one peer, as Raft does, and copies the log to the followers.
    ///
    /// A server that gossip shows is added. Autopilot removes one that it does not show, if those are a minority.
    fn lead(&mut self, leader: usize, mut log: Log, mut followers: Vec<usize>) {
        let (group, list) = (self.hosts[leader].group, self.list(leader).unwrap());
        let servers = self.all(|host| host.is_server && host.group == group);
        let new = servers.iter().find(|server| !log.peers.contains(&self.hosts[**server].addr));
        let is_dead = |peer: &SocketAddr| list.alive().all(|member| member.addr != *peer);
        let dead: Vec<_> = log.peers.iter().copied().filter(is_dead).collect();
        if let Some(new) = new {
            log.peers.insert(self.hosts[*new].addr);
        } else if let Some(peer) = dead.first()
            && self.has_autopilot
            && 2 * dead.len() < log.peers.len()
            && self.random.random_ratio(1, TICKS_APART)
        {
            log.peers.remove(peer);
            let view = self.groups.get_mut(&group.unwrap()).unwrap();
            for entry in view.values_mut().filter(|entry| entry.member.addr == *peer) {
                if entry.down_since.is_some() && entry.member.state == State::Alive {
                    (entry.member.state, entry.is_forced) = (State::Left, true);
                }
            }
        }
        followers
            .extend(servers.iter().filter(|server| log.peers.contains(&self.hosts[**server].addr)));
        log.length += 1;
        for follower in followers {
            let host = &mut self.hosts[follower];
            (host.disk.log, host.leader) = (Some(log.clone()), Some(leader));
        }
    }
}
