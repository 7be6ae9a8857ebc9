//! What operators do to clusters whose agents act by themselves. Each host that is taken out gets another home.

use std::time::Duration;

use cluster_guard::{Record, State};
use rand::RngExt;

use super::trouble::restart;
use super::{Host, Network};

/// The longest time between the leave of a client and its move.
pub(super) const LEAVE_BEFORE_MOVE: Duration = Duration::from_secs(20);

/// Something that happens to one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Operation {
    /// A host crashes or leaves, and starts again.
    Restart,
    /// All hosts crash, and some lose their snapshots.
    PowerCut,
    /// The network splits for a while.
    Partition,
    /// A new server replaces an old one, and a host of another cluster may get the old address.
    Replacement,
    /// The DNS name leads to another cluster, and a client is cut off for a minute.
    NameSwitch,
    /// A removed server keeps its id, and becomes the first one of a new cluster.
    Reuse,
    /// A removed server becomes a cluster of its own with a client. Both go down, and the client returns first.
    SplitOff,
    /// The other servers apply a `peers.json`, and the one that it left out is started to read its data.
    StaleHalf,
    /// A client gets the `retry_join` of another cluster, which answers late.
    Move,
    /// Copies of all servers become a new cluster, while a client of the originals is cut off.
    Staging,
    /// A copy of one disk starts.
    Clone,
    /// The other servers apply a `peers.json`. When their log is the longer one, the server that it left out boots with
    /// all its files, before its network.
    LeftOut,
    /// A disk snapshot of a server that is down boots at another address, before its network.
    DiskCopy,
}

impl Operation {
    pub(crate) const ALL: [Self; 13] = [
        Self::Restart,
        Self::PowerCut,
        Self::Partition,
        Self::Replacement,
        Self::NameSwitch,
        Self::Reuse,
        Self::SplitOff,
        Self::StaleHalf,
        Self::Move,
        Self::Staging,
        Self::Clone,
        Self::LeftOut,
        Self::DiskCopy,
    ];

    /// Begins the operation. What it leaves for later overlaps with the next ones.
    pub(crate) fn begin(self, network: &mut Network, home: usize) {
        let running = network.running(home);
        let (servers, clients): (Vec<_>, Vec<_>) =
            running.iter().partition(|host| network.hosts[**host].is_server);
        let (server, client) = (network.pick(&servers), network.pick(&clients));
        let (Some(server), Some(client), Some(any)) = (server, client, network.pick(&running))
        else {
            return;
        };
        match self {
            Self::Restart => {
                if network.random.random() {
                    network.leave(any);
                }
                restart(network, &[any]);
            }
            Self::PowerCut => {
                restart(network, &running);
                for host in running {
                    if network.random.random_ratio(1, 3) {
                        network.remove_serf(host);
                    }
                }
            }
            Self::Partition => {
                let bits: u64 = network.random.random();
                let wait = network.up_to(150);
                let apart: Vec<_> =
                    running.into_iter().filter(|host| bits >> (host % 64) & 1 == 1).collect();
                network.cut_off(&apart, wait);
            }
            Self::Replacement => replace(network, server, 1 - home),
            Self::NameSwitch => {
                network.names.insert(home, 1 - home);
                network.lose_servers(client);
                // Any client that starts meanwhile follows the name by itself.
                network.run(Duration::from_secs(70));
                network.names.remove(&home);
            }
            Self::Reuse => reuse(network, server),
            Self::SplitOff => split_off(network, server, client),
            Self::StaleHalf => stale_half(network, server, &servers),
            Self::Move => move_client(network, client, 1 - home),
            Self::Staging => staging(network, &servers, client),
            Self::Clone => {
                let copy = copy(network, any, self);
                network.hosts[copy].disk.log.take_if(|_| network.random.random());
                network.start(copy);
            }
            Self::LeftOut => left_out(network, server, &servers),
            Self::DiskCopy => disk_copy(network, server),
        }
    }
}

fn replace(network: &mut Network, server: usize, other_home: usize) {
    network.replace(server);
    let others = network.running(other_home);
    if let Some(other) = network.pick(&others)
        && wait_for_removal(network, server)
    {
        let is_server = network.random.random();
        let heir = network.add(other_home, is_server);
        network.hosts[heir].addr = network.hosts[server].addr;
        network.start(heir);
        network.join(other, heir);
    }
}

fn reuse(network: &mut Network, server: usize) {
    if !take_out(network, server) {
        return;
    }
    let home = network.new_home(&[server], Operation::Reuse);
    network.remove_serf(server);
    network.hosts[server].disk.log = None;
    if network.random.random() {
        network.stop_guard(server);
        network.hosts[server].disk.record = Record::default();
    }
    network.start(server);
    network.run(Duration::from_secs(35));
    let group = [server, network.add(home, true), network.add(home, true)];
    network.write_peers(&group);
    for new in group {
        network.start(new);
        network.join(server, new);
    }
}

fn split_off(network: &mut Network, server: usize, client: usize) {
    network.kill(client);
    if !take_out(network, server) {
        return network.start(client);
    }
    network.force_leave(client);
    network.new_home(&[server, client], Operation::SplitOff);
    network.write_peers(&[server]);
    for host in [server, client] {
        network.remove_serf(host);
        network.start(host);
    }
    network.join(server, client);
    network.run(Duration::from_secs(10));
    network.kill(server);
    restart(network, &[client]);
    network.start_later(server, Duration::from_secs(90));
}

fn stale_half(network: &mut Network, stale: usize, servers: &[usize]) {
    if !recover_without(network, stale, servers, Operation::StaleHalf) {
        return;
    }
    network.run(Duration::from_secs(35));
    // Without this step, the agent itself would return.
    if network.random.random_ratio(9, 10) {
        network.remove_serf(stale);
    }
    network.start(stale);
}

fn left_out(network: &mut Network, stale: usize, servers: &[usize]) {
    if !recover_without(network, stale, servers, Operation::LeftOut) {
        return;
    }
    network.run(Duration::from_secs(35));
    let length = network.hosts[stale].disk.log.as_ref().map_or(0, |log| log.length);
    for server in servers.iter().filter(|server| **server != stale) {
        network.hosts[*server].disk.log.iter_mut().for_each(|log| log.length += length);
    }
    network.start_before_network(stale);
}

/// Stops all servers, and starts the others with a `peers.json`. Does nothing if a server is down already.
fn recover_without(
    network: &mut Network,
    stale: usize,
    servers: &[usize],
    operation: Operation,
) -> bool {
    let kept: Vec<_> = servers.iter().copied().filter(|server| *server != stale).collect();
    let home = network.hosts[stale].home;
    if kept.is_empty() || !network.all(|host| is_down_server(host, home)).is_empty() {
        return false;
    }
    for server in servers {
        network.kill(*server);
    }
    network.force_leave(stale);
    network.write_peers(&kept);
    network.new_home(&[stale], operation);
    for server in kept {
        network.start(server);
    }
    true
}

fn disk_copy(network: &mut Network, server: usize) {
    network.kill(server);
    let copy = network.add_copy(server);
    network.new_home(&[copy], Operation::DiskCopy);
    network.start_before_network(copy);
    network.start_later(server, Duration::from_secs(90));
}

fn move_client(network: &mut Network, client: usize, home: usize) {
    network.leave(client);
    let wait = network.up_to(LEAVE_BEFORE_MOVE.as_secs());
    network.run(wait);
    if network.random.random() {
        network.prune(client);
    }
    network.remove_serf(client);
    network.rename_for(client, home);
    let blocked_until = network.now + network.up_to(30);
    let host = &mut network.hosts[client];
    (host.home, host.dns_name, host.blocked_until) = (home, home, blocked_until);
    host.taken_out = Some((Operation::Move, network.now));
    network.start(client);
}

fn staging(network: &mut Network, servers: &[usize], client: usize) {
    let copies: Vec<_> =
        servers.iter().map(|server| copy(network, *server, Operation::Staging)).collect();
    network.new_home(&copies, Operation::Staging);
    network.write_peers(&copies);
    for copy in &copies {
        network.start(*copy);
        network.join(copies[0], *copy);
    }
    network.lose_servers(client);
    // Only the copies reach it.
    network.cut_off(&[&copies[..], &[client]].concat(), Duration::from_secs(40));
}

/// Adds a stopped copy of a host, whose `retry_join` and snapshot lead nowhere. Most have no `serf` at all.
fn copy(network: &mut Network, of: usize, operation: Operation) -> usize {
    let copy = network.add_copy(of);
    network.new_home(&[copy], operation);
    network.hosts[copy].disk.snapshot.alive = Vec::new();
    if operation == Operation::Staging || network.random.random_ratio(3, 4) {
        network.remove_serf(copy);
    }
    copy
}

/// Stops a server, and returns whether autopilot removes it. If not, it is started again.
fn take_out(network: &mut Network, server: usize) -> bool {
    network.kill(server);
    let is_removed = wait_for_removal(network, server);
    if !is_removed {
        network.start(server);
    }
    is_removed
}

fn wait_for_removal(network: &mut Network, server: usize) -> bool {
    network.run(Duration::from_secs(60));
    let Host { home, addr, .. } = network.hosts[server];
    let leaders = network.all(|host| host.home == home && host.leader.is_some());
    let is_peer =
        |leader: &usize| network.hosts[*leader].disk.log.as_ref().unwrap().peers.contains(&addr);
    !leaders.is_empty() && !leaders.iter().any(is_peer) && network.hosts[server].group.is_none()
}

fn is_down_server(host: &Host, home: usize) -> bool {
    host.home == home && host.is_server && host.group.is_none() && !host.is_retired
}

impl Network {
    /// Makes hosts a cluster of their own, with a DNS name, and returns it.
    fn new_home(&mut self, hosts: &[usize], operation: Operation) -> usize {
        let home = self.hosts.iter().map(|host| host.home).max().unwrap() + 1;
        for host in hosts {
            let host = &mut self.hosts[*host];
            (host.home, host.dns_name, host.taken_out) = (home, home, Some((operation, self.now)));
        }
        home
    }

    /// Starts a host whose agent reaches no node of its snapshot.
    fn start_before_network(&mut self, host: usize) {
        self.cut_off(&[host], Duration::from_secs(10));
        self.start(host);
    }

    /// Cuts a client off from its own cluster for a minute, while it reaches all others.
    fn lose_servers(&mut self, client: usize) {
        let home = self.hosts[client].home;
        let mut apart = self.all(|host| host.home != home);
        apart.push(client);
        self.cut_off(&apart, Duration::from_secs(60));
    }

    /// Lets all agents that list a stopped host as failed list it as left.
    fn force_leave(&mut self, host: usize) {
        for entry in self.groups.values_mut().filter_map(|view| view.get_mut(&host)) {
            (entry.member.state, entry.is_forced) = (State::Left, true);
        }
    }

    /// Takes a stopped host from the lists of all agents. The guards that run notice it.
    fn prune(&mut self, host: usize) {
        let name = self.hosts[host].name.clone();
        for other in self
            .all(|other| other.group.is_some_and(|group| self.groups[&group].contains_key(&host)))
        {
            self.notice_pruned(other, &name);
        }
        self.groups.values_mut().for_each(|view| _ = view.remove(&host));
    }
}
