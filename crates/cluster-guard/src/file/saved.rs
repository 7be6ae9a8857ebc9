//! The changes of a record since it was saved, as lines to append.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::hash::BuildHasher;
use core::net::{Ipv4Addr, SocketAddr};

use foldhash::quality::FixedState;
use snapshot_engine::Document;
use snapshot_format::{MAX_SEAL_LINE, Name, Record as Line, UnixMillis};

use super::{comment_line, encoded, has_failed, is_writable, node_line};
use crate::record::Life;
use crate::{Node, Record, Status};

/// How many bytes may be appended to a small file. A larger one may double, so that rewrites at most double the bytes
/// that are written.
const MIN_ROOM_BYTES: u64 = 64 * 1024;
/// How many bytes of comments a [`Document`] keeps. Tools and earlier guards would drop the newest ones of a larger file.
const DOCUMENT_COMMENT_BYTES: u64 = 8 * 1024 * 1024;

/// What a file says about each node, as its name and a hash.
#[derive(Clone, Debug)]
pub struct Saved {
    own: Option<Vec<u8>>,
    life: Life,
    /// Ordered by name, as the nodes of a record are.
    nodes: Vec<(Box<[u8]>, Summary)>,
    hasher: FixedState,
    /// How many more bytes may be appended.
    room_bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Summary {
    is_alive: bool,
    hash: u64,
}

impl Saved {
    /// Notes that a file of `file_bytes` was written, with `head` and the [lines](Record::lines) of this record.
    ///
    /// `seed` should be random, so that no node can choose an id with the hash of another.
    #[must_use]
    pub fn new(head: &Document, record: &Record, file_bytes: u64, seed: u64) -> Self {
        let hasher = FixedState::with_seed(seed);
        let others = head.comments().map(|text| "#".len() + text.len());
        let comments = others.chain(writable(record).map(|node| comment_line(node).len()));
        let free = DOCUMENT_COMMENT_BYTES.checked_sub(comments.map(|bytes| bytes as u64).sum());
        Self {
            own: record.own().map(<[u8]>::to_vec),
            life: record.life,
            nodes: writable(record)
                .map(|node| ((*node.name).into(), summary(&hasher, node)))
                .collect(),
            hasher,
            room_bytes: file_bytes.max(MIN_ROOM_BYTES).min(free.unwrap_or(u64::MAX)),
        }
    }

    /// Returns what the file says after the changes, and the lines to append for each changed node.
    ///
    /// Returns `None` if the file must be rewritten, because it has grown enough, or its owner has changed.
    #[must_use]
    pub fn update(mut self, record: &Record) -> Option<(Self, Vec<Vec<u8>>)> {
        if self.own.as_deref() != record.own() || self.life != record.life {
            return None;
        }
        let mut room_bytes = self.room_bytes.checked_sub(MAX_SEAL_LINE as u64)?;
        let mut changes = Vec::new();
        let mut add = |lines: Vec<u8>| {
            room_bytes = room_bytes.checked_sub(lines.len() as u64)?;
            changes.push(lines);
            Some(())
        };
        let mut nodes = Vec::with_capacity(record.nodes().count());
        let mut old = self.nodes.into_iter().peekable();
        for node in record.nodes() {
            while let Some((name, _)) = old.next_if(|(name, _)| **name < *node.name) {
                add(removal(&name))?;
            }
            let new = summary(&self.hasher, node);
            let (name, was) = match old.next_if(|(name, _)| **name == *node.name) {
                Some((name, was)) => (name, Some(was)),
                None if is_writable(&node.name) => ((*node.name).into(), None),
                None => continue,
            };
            if was != Some(new) {
                add(change(node, was.is_some_and(|was| was.is_alive)))?;
            }
            nodes.push((name, new));
        }
        old.try_for_each(|(name, _)| add(removal(&name)))?;
        (self.nodes, self.room_bytes) = (nodes, room_bytes);
        Some((self, changes))
    }
}

fn writable(record: &Record) -> impl Iterator<Item = &Node> {
    record.nodes().filter(|node| is_writable(&node.name))
}

/// Hashes what the file says about a node. The time of a member is left out, because each list changes it.
fn summary(hasher: &FixedState, node: &Node) -> Summary {
    let is_alive = node.status == Status::Member;
    let last_seen = (!is_alive).then_some(node.last_seen.0);
    let hash = hasher.hash_one((node.addr, &node.id, node.is_server, node.status, last_seen));
    Summary { is_alive, hash }
}

/// Returns the lines that give a node its new state, in an order in which a torn tail does not lose the node.
fn change(node: &Node, was_alive: bool) -> Vec<u8> {
    if !node.status.is_kept() {
        [comment_line(node), not_alive(&node.name)].concat()
    } else if has_failed(node) && was_alive {
        // The reader completes this change if only its last line is lost.
        [comment_line(node), not_alive(&node.name), node_line(node)].concat()
    } else {
        [node_line(node), comment_line(node)].concat()
    }
}

/// Returns the lines that take a node out of the record.
///
/// The comment of a node that left counts by itself. So it is superseded by that of a failed node, which does not.
fn removal(name: &[u8]) -> Vec<u8> {
    let unknown = Node {
        name: name.to_vec(),
        addr: SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        id: None,
        is_server: false,
        status: Status::Failed,
        last_seen: UnixMillis(0),
    };
    [not_alive(name), comment_line(&unknown)].concat()
}

fn not_alive(name: &[u8]) -> Vec<u8> {
    encoded(&Line::NotAlive { name: Name::known(name) })
}
