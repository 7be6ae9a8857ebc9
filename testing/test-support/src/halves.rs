//! Two networks with a virtual cable between them, which can be cut.

use std::net::Ipv4Addr;
use std::rc::Rc;

use crate::namespace::Namespace;
use crate::skip::require;

/// The number of addresses in each network.
const HOSTS: u8 = 5;

/// Two networks that reach only each other.
#[derive(Debug)]
pub struct Halves {
    /// The namespace of each side.
    pub networks: [Rc<Namespace>; 2],
}

impl Halves {
    /// Creates both networks.
    ///
    /// # Errors
    /// What this machine lacks. Any other error is a panic.
    pub fn new() -> Result<Self, String> {
        let networks = [Namespace::with_network()?, Namespace::with_network()?];
        require(&["tc"])?;
        let other = networks[1].id().to_string();
        let ends = ["cable", "type", "veth", "peer", "name", "cable", "netns", &other];
        networks[0].add_device(&ends)?;
        for (side, network) in networks.iter().enumerate() {
            for host in 1..=HOSTS {
                let addr = format!("{}/16", Self::addr(side, host));
                network.run("ip", &["addr", "add", &addr, "dev", "cable"]).unwrap();
            }
            network.run("ip", &["link", "set", "cable", "up"]).unwrap();
        }
        Ok(Self { networks: networks.map(Rc::new) })
    }

    /// Returns an address of a network. Hosts count from 1.
    pub fn addr(side: usize, host: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, u8::try_from(side).unwrap(), host)
    }

    /// Drops all packets silently, like a network that is cut elsewhere.
    ///
    /// # Errors
    /// The error message of `tc`.
    pub fn cut(&self) -> Result<(), String> {
        // A queue without space.
        self.each(&["qdisc", "add", "dev", "cable", "root", "pfifo", "limit", "0"])
    }

    /// Lets all packets pass again.
    ///
    /// # Errors
    /// The error message of `tc`.
    pub fn heal(&self) -> Result<(), String> {
        self.each(&["qdisc", "del", "dev", "cable", "root"])
    }

    fn each(&self, arguments: &[&str]) -> Result<(), String> {
        self.networks.iter().try_for_each(|network| network.run("tc", arguments))
    }
}
