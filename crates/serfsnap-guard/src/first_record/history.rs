//! The nodes that a snapshot has ever named.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};

use serfsnap_files::hash_seed::random_seed;
use snapshot_engine::{DocumentReader, Mode, Policy};
use snapshot_format::{Addr, Name, Record, Trust, UnixMillis};

/// The nodes of a snapshot, including those that later lines have removed.
#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) peers: BTreeMap<Vec<u8>, Peer>,
    /// The only name that each IP address has had, or `None` if it has had several.
    names: HashMap<IpAddr, Option<Vec<u8>>>,
    /// Whether the agent has left its cluster on purpose.
    pub(super) has_left: bool,
}

/// The last line about a node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Peer {
    pub(super) addr: SocketAddr,
    pub(super) fate: Fate,
}

/// What a snapshot says about a node in the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Alive,
    /// It failed at this time. Only this project records that.
    Failed(UnixMillis),
    /// It failed or left, and no other node has joined since.
    LostLast,
    /// It failed or left before another node joined.
    LostEarlier,
}

impl History {
    /// Reads the snapshot of the agent with the name `own`. Nodes with a host name as their address are left out.
    pub(super) fn read(from: impl Read, own: &[u8]) -> io::Result<Self> {
        let mut reader = DocumentReader::new(Mode::Hardened, &Policy::default(), random_seed());
        let (mut history, mut lost) = (Self::default(), Vec::new());
        let decoder = snapshot_io::tools::read_blocks(from, |block| {
            let is_intact = !matches!(block.trust, Trust::Damaged(_));
            for line in block.lines.clone().filter(|_| is_intact) {
                match line.record() {
                    Ok(Record::Alive { name, addr }) => {
                        history.add(name, addr, Fate::LostEarlier);
                        // An agent records itself at each start.
                        if name.as_bytes() != own {
                            lost.clear();
                        }
                    }
                    Ok(Record::NotAlive { name }) => lost.push(name.as_bytes().to_vec()),
                    _ => {}
                }
            }
            reader.block(block);
        })?;
        for name in lost {
            history.peers.entry(name).and_modify(|peer| peer.fate = Fate::LostLast);
        }
        let (document, report) = reader.finish(decoder.torn());
        // The nodes from before a leave are still to be found if the agent returns.
        let state = document.state(true);
        state.alive().for_each(|(name, addr)| history.add(name, addr, Fate::Alive));
        state.failed().for_each(|(name, addr, at)| history.add(name, addr, Fate::Failed(at)));
        history.has_left = report.left;
        Ok(history)
    }

    /// Returns the node at this IP address, unless it has moved on or another node has had the address, too.
    pub(super) fn only_node_at(&self, ip: IpAddr) -> Option<(&[u8], SocketAddr)> {
        let name = self.names.get(&ip)?.as_deref()?;
        let addr = self.peers.get(name)?.addr;
        (addr.ip() == ip).then_some((name, addr))
    }

    /// Adds a node that an earlier version of the snapshot has named, unless this one does.
    pub(super) fn remember(&mut self, name: &[u8], addr: SocketAddr) {
        if !self.peers.contains_key(name) {
            self.insert(name, addr, Fate::Alive);
        }
    }

    fn add(&mut self, name: Name<'_>, addr: Addr<'_>, fate: Fate) {
        if let Some(addr) = str::from_utf8(addr.as_bytes()).ok().and_then(|addr| addr.parse().ok())
        {
            self.insert(name.as_bytes(), addr, fate);
        }
    }

    fn insert(&mut self, name: &[u8], addr: SocketAddr, fate: Fate) {
        let only = self.names.entry(addr.ip()).or_insert_with(|| Some(name.to_vec()));
        only.take_if(|only| only != name);
        self.peers.insert(name.to_vec(), Peer { addr, fate });
    }
}

impl Fate {
    /// Returns whether the snapshot still has the node.
    pub(super) const fn is_kept(self) -> bool {
        matches!(self, Self::Alive | Self::Failed(_))
    }
}
