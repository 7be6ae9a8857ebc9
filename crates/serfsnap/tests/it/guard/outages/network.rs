//! Two networks for the agents of a cluster, which keep their loopback addresses.

use std::fs::File;
use std::os::fd::AsFd;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use test_support::{Cluster, Halves};

/// A network for some agents, and one for all others. Neither reaches anything else.
pub(super) struct Network {
    pub(super) halves: Halves,
    /// The agents in the second network.
    apart: &'static [&'static str],
}

impl Network {
    /// Creates the networks, and moves this thread into the first.
    pub(super) fn new(cluster: &Cluster, apart: &'static [&'static str]) -> Result<Self, String> {
        let network = Self { halves: Halves::new()?, apart };
        for (side, namespace) in network.halves.networks.iter().enumerate() {
            // By default, all of 127.0.0.0/8 is local and never leaves the host.
            let mut script = "echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet \
                && ip addr del 127.0.0.1/8 dev lo && ip addr add 127.0.0.1/32 dev lo"
                .to_owned();
            for agent in
                cluster.agents.iter().filter(|agent| network.side_of(&agent.node_name) == side)
            {
                script = format!("{script} && ip addr add {}/9 dev cable scope global", agent.addr);
            }
            namespace.run("sh", &["-c", &script]).unwrap();
        }
        network.enter("s1");
        Ok(network)
    }

    /// Moves this thread, and so the processes that it starts, into the network of an agent.
    pub(super) fn enter(&self, name: &str) {
        let holder = self.halves.networks[self.side_of(name)].id();
        let link = File::open(format!("/proc/{holder}/ns/net")).unwrap();
        move_into_link_name_space(link.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
    }

    /// Sets both ends of the cable `up` or `down`. While they are down, connections fail at once.
    pub(super) fn set_links(&self, state: &str) {
        for namespace in &self.halves.networks {
            namespace.run("ip", &["link", "set", "cable", state]).unwrap();
        }
    }

    fn side_of(&self, name: &str) -> usize {
        usize::from(self.apart.contains(&name))
    }
}
