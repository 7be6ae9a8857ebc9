//! What happens to the hosts of a network.

use std::time::Duration;

use rand::RngExt;

use super::Network;

/// Maximum number of servers that move from one cluster of five to the other.
const MOVES: usize = 2;

/// What happens to a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// Agents crash, all at once or one by one, and the network splits.
    Crashes,
    /// Hosts also move to the other cluster, are copied, exchange addresses and leave, and new ones join.
    Everything,
}

impl Trouble {
    /// Makes trouble for some minutes, then connects the network and starts every host. Stops after a merge, because
    /// what follows from it proves nothing.
    pub(crate) fn make(self, network: &mut Network) {
        for _ in 0..20 {
            let home = network.random.random_range(0..2);
            let running = network.running(home);
            if let Some(host) = network.pick(&running) {
                match (self, network.random.random_range(0..10)) {
                    (_, 0 | 1) => restart(network, &[host]),
                    (_, 2) => restart(network, &running),
                    (_, 3) => {
                        let bits: u64 = network.random.random();
                        network.set_zones(|host| u8::from(bits >> (host % 64) & 1 == 1));
                    }
                    (_, 4) => network.set_zones(|_| 0),
                    (Self::Crashes, _) => {}
                    (Self::Everything, kind) => change(network, kind, host),
                }
            }
            let wait = network.up_to(20);
            network.run(wait);
            if !network.merges.is_empty() {
                return;
            }
        }
        network.set_zones(|_| 0);
        network.run(Duration::from_secs(61));
    }
}

/// Kills hosts at once and starts them one by one within a minute.
pub(super) fn restart(network: &mut Network, hosts: &[usize]) {
    for host in hosts {
        network.kill(*host);
        let wait = network.up_to(60);
        network.start_later(*host, wait);
    }
}

/// Changes which hosts there are, or where.
fn change(network: &mut Network, kind: i32, host: usize) {
    let home = network.hosts[host].home;
    match kind {
        5 => {
            // If half of the servers moved, they would be the cluster.
            if network.moved_servers[home] < MOVES {
                network.moved_servers[home] += usize::from(network.hosts[host].is_server);
                network.kill(host);
                let wait = network.up_to(60);
                network.move_later(host, 1 - home, wait);
            }
        }
        6 => {
            let copy = network.add_copy(host);
            network.start(copy);
        }
        7 => {
            let others = network.running(1 - home);
            if let Some(other) = network.pick(&others) {
                restart(network, &[host, other]);
                let addr = network.hosts[host].addr;
                network.hosts[host].addr = network.hosts[other].addr;
                network.hosts[other].addr = addr;
            }
        }
        8 => {
            network.leave(host);
            let wait = network.up_to(60);
            network.start_later(host, wait);
        }
        _ => {
            // A host that meets only one other has never been a member of the cluster.
            let islands = network.islands(home).into_values().filter(|island| island.len() > 1);
            if let Some(member) = network.pick(&islands.flatten().collect::<Vec<_>>()) {
                let is_server = network.random.random();
                let new = network.add(home, is_server);
                network.start(new);
                network.join(member, new);
                // Until its first list, the guard knows nothing.
                network.run(Duration::from_millis(100));
            }
        }
    }
}
