//! Finds the addresses at which a map cannot be applied twice.
//!
//! With A=B and B=A, or with A=B and B=C, a node at B may still have to move, or may have arrived from A. No file shows
//! which, so such a *chain* moves no node. An entry for the node's name or id does, because it is the same in every run.

use std::collections::HashSet;

use ipnet::IpNet;
use prefix_trie::joint::JointPrefixSet;
use snapshot_format::Addr;

use super::{Map, Moves};
use crate::address::{self, Host};

/// The maximum number of nodes whose moves an offered command lists, which keeps it well below the limits of shells.
pub const MAX_OFFERED_NODES: usize = 200;

/// The new addresses of a map that are old ones, too.
#[derive(Clone, Debug, Default)]
pub struct Chains {
    addresses: HashSet<(Host, u16)>,
    hosts: HashSet<Host>,
    nets: Option<JointPrefixSet<IpNet>>,
    /// Whether the map is read as by [`Moves::apply_with_host`].
    is_with_host: bool,
}

impl Chains {
    /// Finds the chains of [`Moves::apply`].
    pub fn of(moves: &Moves) -> Self {
        Self::new(moves, false)
    }

    /// Finds the chains of [`Moves::apply_with_host`].
    pub fn with_host(moves: &Moves) -> Self {
        Self::new(moves, true)
    }

    fn new(moves: &Moves, is_with_host: bool) -> Self {
        let is_old = |host: &&Host| {
            moves.hosts.contains_key(host)
                || moves.hosts_of_ports.contains_key(host)
                || host.ip().is_some_and(|ip| moves.nets.get_lpm(&ip.into()).is_some())
        };
        let addresses = moves.addresses.iter();
        let addresses =
            addresses.filter(|(old, new)| old != new && !is_node_id(&old.0) && is_old(&&new.0));
        let along = addresses.clone().filter(|_| is_with_host).map(|(old, new)| (&old.0, &new.0));
        let hosts = moves.hosts.iter().chain(along);
        let hosts = hosts.filter(|(old, new)| old != new && !is_node_id(old)).map(|(_, new)| new);
        Self {
            hosts: hosts.filter(is_old).cloned().collect(),
            addresses: addresses.map(|(_, new)| new.clone()).collect(),
            nets: overlapping_nets(moves),
            is_with_host,
        }
    }

    /// Returns whether the map has no chain.
    pub fn is_empty(&self) -> bool {
        self.addresses.is_empty() && self.hosts.is_empty() && self.nets.is_none()
    }

    /// Returns whether the map moves a node from this address, and also to it, or on from the next one.
    pub fn contain(&self, moves: &Moves, addr: Addr<'_>) -> bool {
        if self.is_empty() {
            return false;
        }
        let Some(old) = address::split(addr).filter(|old| !is_node_id(&old.0)) else {
            return false;
        };
        let Some(new) = self.next(moves, &old) else { return false };
        let in_net = self.nets.as_ref().zip(old.0.ip());
        self.next(moves, &new).is_some()
            || self.hosts.contains(&old.0)
            || self.addresses.contains(&old)
            || in_net.is_some_and(|(nets, ip)| nets.is_covered(&ip.into()))
    }

    /// Returns whether an entry is part of a chain from its first address to its last.
    pub fn contain_entry(&self, moves: &Moves, map: &Map) -> bool {
        let ends = match map {
            Map::Address(old, _) => [old.clone(), old.clone()],
            Map::Host(old, _) => [1, u16::MAX].map(|port| (old.clone(), port)),
            Map::Net(old, _) => [old.network(), old.broadcast()].map(|ip| (Host::Ip(ip, None), 1)),
            Map::Node(..) => return false,
        };
        ends.iter().all(|(host, port)| {
            Addr::new(format!("{host}:{port}").as_bytes()).is_ok_and(|at| self.contain(moves, at))
        })
    }

    /// Returns the address to which the map moves one, if that differs.
    fn next(&self, moves: &Moves, old: &(Host, u16)) -> Option<(Host, u16)> {
        let text = format!("{}:{}", old.0, old.1);
        let addr = Addr::new(text.as_bytes()).ok()?;
        let new = if self.is_with_host { moves.apply_with_host(addr) } else { moves.apply(addr) }?;
        address::split(Addr::new(new.as_bytes()).ok()?).filter(|new| new != old)
    }
}

/// Returns the new networks, if any of them overlaps with an old address or network.
fn overlapping_nets(moves: &Moves) -> Option<JointPrefixSet<IpNet>> {
    let news = || moves.nets.iter().filter(|(old, new)| old != *new).map(|(_, new)| *new);
    let set: JointPrefixSet<IpNet> = news().collect();
    let hosts = moves.hosts.keys().chain(moves.hosts_of_ports.keys());
    let mut olds = hosts.filter_map(Host::ip).map(IpNet::from).chain(moves.nets.keys());
    let overlaps = olds.any(|old| set.is_covered(&old))
        || news().any(|new| moves.nets.get_lpm(&new).is_some());
    overlaps.then_some(set)
}

/// Returns whether the OLD of an entry has the form of a UUID, and so names a server and not a place.
fn is_node_id(host: &Host) -> bool {
    matches!(host, Host::Name(name) if name.split('-').map(str::len).eq([8, 4, 4, 4, 12]))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn moves(maps: &str) -> Result<Moves, String> {
        Moves::new(maps.split(' ').map(|map| map.parse().unwrap()).collect())
    }

    fn addr(text: &str) -> Addr<'_> {
        Addr::new(text.as_bytes()).unwrap()
    }

    #[track_caller]
    fn check(maps: &str, chained: &str, others: &str) {
        let moves = moves(maps).unwrap();
        for chains in [Chains::of(&moves), Chains::with_host(&moves)] {
            for (all, expect) in [(chained, true), (others, false)] {
                for text in all.split_whitespace() {
                    assert_eq!(chains.contain(&moves, addr(text)), expect, "{text}");
                }
            }
        }
    }

    #[test]
    fn only_an_address_that_can_move_twice_is_in_a_chain() {
        check("a=b b=a c=d", "a:1 b:1", "c:1 d:1");
        check("a=b b=c", "a:1 b:1", "c:1");
        check("a=b b=b", "", "a:1 b:1");
        check("a:1=a:2 a:2=a:3", "a:1 a:2", "a:3");
        check("a:1=a:2", "", "a:1 a:2");
        check("a=b b:1=b:2", "a:1 b:1", "a:2 b:2");
        check("::1=::2 [0::2]=::3", "[::1]:1 [0:0::2]:1", "[::3]:1");
        check("1.0.0.0/8=2.0.0.0/8", "", "1.0.0.7:1 2.0.0.7:1");
        check("1.0.0.0/8=2.0.0.0/8 2.5.0.0/16=3.5.0.0/16", "1.5.0.7:1 2.5.0.7:1", "1.6.0.7:1");
        check("1.0.0.0/8=2.0.0.0/8 1.0.0.7=1.0.0.9", "1.0.0.7:1 1.0.0.9:1", "1.0.0.8:1");
        check("1.0.0.0/8=2.0.0.0/8 1.0.0.7=2.0.0.9", "", "1.0.0.7:1 2.0.0.9:1");
        let id = "7832b7fc-e545-2983-f541-cfd3a9e9e92e";
        check(&format!("{id}=b @web=b b=c"), "", &format!("{id}:1 b:1"));
    }

    fn entry() -> impl Strategy<Value = String> {
        (0..4, 0..8_u8, 0..8_u8, 1..3, 1..3).prop_map(|(form, old, new, from, to)| match form {
            0 => format!("10.0.0.{old}:{from}=10.0.0.{new}:{to}"),
            1 => format!("10.0.0.{old}=10.0.0.{new}"),
            2 => format!("10.0.0.{}/31=10.0.0.{}/31", old & 6, new & 6),
            _ => format!("10.0.0.{}/30=10.0.0.{}/30", old & 4, new & 4),
        })
    }

    proptest! {
        /// A move that is accepted is the last one, and each move after another is noticed.
        #[test]
        fn no_node_moves_twice_outside_a_chain(maps in prop::collection::vec(entry(), 1..5)) {
            let Ok(moves) = moves(&maps.join(" ")) else { return Ok(()) };
            for chains in [Chains::of(&moves), Chains::with_host(&moves)] {
                for (host, port) in (0..8).flat_map(|host| [(host, 1), (host, 2)]) {
                    let text = format!("10.0.0.{host}:{port}");
                    let old = address::split(addr(&text)).unwrap();
                    let Some(new) = chains.next(&moves, &old) else { continue };
                    if chains.next(&moves, &new).is_some() {
                        for text in [text, format!("{}:{}", new.0, new.1)] {
                            prop_assert!(chains.contain(&moves, addr(&text)), "{}", text);
                        }
                    }
                }
            }
        }
    }
}
