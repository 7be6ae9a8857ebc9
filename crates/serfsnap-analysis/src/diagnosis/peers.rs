//! Finds the peers that an agent would contact at its start.

use std::borrow::Cow;

use serfsnap_files::address::{self, is_mistyped_ip};
use serfsnap_files::snapshot::rules::Reader;
use snapshot_engine::State;
use snapshot_format::{Addr, Name};

use crate::diagnosis::owner::{Node, Owner};
use crate::diagnosis::pool::Pool;
use crate::state::content::sorted;

/// Decides which nodes of a file its agent can contact.
///
/// Serf, Consul and Nomad pass `NAME/ADDRESS` to memberlist.
/// It splits this at the first slash, and adds the agent's own gossip port to an address without a port.
#[derive(Clone, Copy, Debug)]
pub struct Dialling<'a> {
    reader: Reader,
    owner: &'a Owner,
    /// The port for addresses without a port.
    port: u16,
}

/// What an agent does with a node at its start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Dial<'a> {
    /// Contacts it at this address.
    Peer(Cow<'a, [u8]>),
    /// Skips it, because it is the agent itself.
    Itself,
    /// Contacts itself, because the node has the agent's address under another name.
    /// If that succeeds, it tries no other node.
    OwnAddress,
    /// Fails, because the address cannot be dialled.
    Never,
}

/// The maximum number of names at the agent's own address that are listed. A container gets a new one at each start.
pub(crate) const MAX_ALIASES: usize = 20;

/// The nodes that an agent would contact.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peers {
    pub alive: u64,
    /// Only agents that use snapshot-io know failed nodes.
    pub failed: u64,
    /// The first few peers.
    pub first: Vec<Node>,
    /// The number of nodes whose addresses cannot be dialled.
    pub unreachable: u64,
    /// The first node whose address cannot be dialled.
    pub(crate) first_unreachable: Option<Node>,
    /// The first other names at the agent's own address.
    pub(crate) aliases: Vec<Vec<u8>>,
    /// The number of all such names.
    pub(crate) aliases_total: usize,
}

impl Peers {
    pub const fn total(&self) -> u64 {
        self.alive + self.failed
    }
}

impl<'a> Dialling<'a> {
    pub fn new(reader: Reader, owner: &'a Owner, pool: &Pool) -> Self {
        let own = owner.own_addr().and_then(|addr| address::port(addr).filter(|port| *port > 0));
        Self { reader, owner, port: own.unwrap_or_else(|| pool.usual_port()) }
    }

    /// Returns what the agent does with a node of its file.
    pub(crate) fn dial<'n>(&self, name: &[u8], addr: &'n [u8]) -> Dial<'n> {
        let is_known = self.owner.is_known();
        if is_known && name == self.owner.name {
            return Dial::Itself;
        }
        let Some(addr) = self.address(name, addr) else { return Dial::Never };
        if is_known && self.owner.own_addr().is_some_and(|own| *own == *addr) {
            return Dial::OwnAddress;
        }
        Dial::Peer(addr)
    }

    /// Returns whether the agent would contact a node.
    pub fn is_peer(&self, name: Name<'_>, addr: Addr<'_>) -> bool {
        matches!(self.dial(name.as_bytes(), addr.as_bytes()), Dial::Peer(_))
    }

    /// Returns the address with its port, if it can be dialled.
    fn address<'n>(&self, name: &[u8], addr: &'n [u8]) -> Option<Cow<'n, [u8]>> {
        if is_mistyped_ip(addr) {
            return None;
        }
        // The hardened reader has already skipped all other nodes.
        if self.reader == Reader::Ours {
            return Some(Cow::Borrowed(addr));
        }
        let is_dialable = |addr: &[u8]| Addr::new(addr).is_ok_and(|addr| addr.is_dialable());
        if name.contains(&b'/') {
            return None;
        }
        if is_dialable(addr) {
            return Some(Cow::Borrowed(addr));
        }
        let (host, None) = address::split_port(addr) else { return None };
        let whole = [host, format!(":{}", self.port).as_bytes()].concat();
        let bracketed = || [b"[", host, format!("]:{}", self.port).as_bytes()].concat();
        [whole, bracketed()].into_iter().find(|addr| is_dialable(addr)).map(Cow::Owned)
    }

    /// Counts the nodes of a state.
    pub fn count(&self, state: &State) -> Peers {
        /// The maximum number of peers that are listed by name.
        const MAX_FIRST: usize = 5;
        let mut peers = Peers::default();
        let alive = state.alive().map(|(name, addr)| (name, addr, false));
        let failed = state.failed().map(|(name, addr, _)| (name, addr, true));
        for (name, addr, failed) in alive.chain(failed) {
            let (name, addr): (&[u8], &[u8]) = (name.as_bytes(), addr.as_bytes());
            match self.dial(name, addr) {
                Dial::Peer(addr) => {
                    *(if failed { &mut peers.failed } else { &mut peers.alive }) += 1;
                    if peers.first.len() < MAX_FIRST {
                        peers.first.push((name.to_vec(), addr.into_owned()));
                    }
                }
                Dial::Itself => {}
                Dial::OwnAddress if failed => {}
                Dial::OwnAddress => {
                    peers.aliases_total += 1;
                    if peers.aliases.len() < MAX_ALIASES {
                        peers.aliases.push(name.to_vec());
                    }
                }
                Dial::Never => {
                    peers.unreachable += 1;
                    peers.first_unreachable.get_or_insert_with(|| (name.to_vec(), addr.to_vec()));
                }
            }
        }
        peers
    }

    /// Returns the nodes that the agent would contact, with complete addresses. Alive nodes come first.
    pub fn peers(self, state: &State) -> impl Iterator<Item = (Name<'_>, Cow<'_, [u8]>)> {
        let alive = sorted(state);
        let failed = state.failed().map(|(name, addr, _)| (name, addr));
        alive.chain(failed).filter_map(move |(name, addr)| {
            match self.dial(name.as_bytes(), addr.as_bytes()) {
                Dial::Peer(addr) => Some((name, addr)),
                _ => None,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::owner::By;

    const SERF: Reader = Reader::Serf;

    fn owner(by: By) -> Owner {
        Owner {
            name: b"a".to_vec(),
            by,
            addr: Some(b"10.0.0.1:7000".to_vec()),
            former: None,
            newcomer: None,
            is_guess: false,
        }
    }

    #[track_caller]
    fn check(reader: Reader, name: &str, addr: &str, expect: &Dial<'_>) {
        let owner = owner(By::Path);
        let dialling = Dialling::new(reader, &owner, &Pool::Serf);
        assert_eq!(dialling.dial(name.as_bytes(), addr.as_bytes()), *expect, "{name} at {addr}");
    }

    fn peer(addr: &str) -> Dial<'_> {
        Dial::Peer(addr.as_bytes().into())
    }

    #[test]
    fn no_agent_contacts_itself() {
        check(SERF, "a", "10.0.0.2:1", &Dial::Itself);
        check(SERF, "old-a", "10.0.0.1:7000", &Dial::OwnAddress);
        check(SERF, "old-a", "10.0.0.1", &Dial::OwnAddress);
        check(SERF, "b", "10.0.0.1:7001", &peer("10.0.0.1:7001"));
        let unknown = owner(By::FileName);
        let dialling = Dialling::new(SERF, &unknown, &Pool::Serf);
        assert_eq!(dialling.dial(b"a", b"10.0.0.1:7000"), peer("10.0.0.1:7000"));
    }

    #[test]
    fn a_missing_port_is_that_of_the_agent_or_the_default() {
        check(SERF, "b", "10.0.0.2", &peer("10.0.0.2:7000"));
        check(SERF, "b", "[fd00::1]", &peer("[fd00::1]:7000"));
        check(SERF, "b", "fd00::1", &peer("[fd00::1]:7000"));
        check(SERF, "b", "web-2.example", &peer("web-2.example:7000"));
        let lost = Owner { addr: None, ..owner(By::Path) };
        let dialling = Dialling::new(SERF, &lost, &Pool::Wan);
        assert_eq!(dialling.dial(b"b", b"10.0.0.2"), peer("10.0.0.2:8302"));
    }

    #[test]
    fn a_node_that_memberlist_cannot_dial_is_not_a_peer() {
        for addr in [
            "10.0.0.2:7946\r",
            "10.0.0.2:0",
            "10.0.0.2:65536",
            "10.0.0.2:",
            "10.0.0.2:x",
            "",
            "a b:1",
        ] {
            check(SERF, "b", addr, &Dial::Never);
        }
        check(SERF, "dc1/rack-2", "10.0.0.2:1", &Dial::Never);
        check(Reader::Ours, "dc1/rack-2", "10.0.0.2:1", &peer("10.0.0.2:1"));
    }

    #[test]
    fn a_node_with_a_mistyped_ip_address_is_not_a_peer() {
        for reader in [SERF, Reader::Ours] {
            for addr in ["10.9.0.256:1", "1000.9.0.1", "10.9.0.1.2:1"] {
                check(reader, "b", addr, &Dial::Never);
            }
            for addr in ["10.9.0.255:8301", "10.9.0.256.example:1", "[2001::1]:1"] {
                check(reader, "b", addr, &peer(addr));
            }
        }
    }
}
