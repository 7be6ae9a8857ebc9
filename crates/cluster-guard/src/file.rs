//! The record in a snapshot, which every tool for snapshots can read and edit.
//!
//! A snapshot has the names, the addresses and the time of failures. The rest of a node is in a comment:
//!
//! ```text
//! # member: NAME ADDRESS STATUS ROLE MS ID
//! ```
//!
//! - The last five spaces separate the fields, because names can contain spaces.
//! - STATUS is that of the node, ROLE is `server` or `client`, and MS is when it was last alive.
//! - ID is `-` if the node has none.
//! - There is a comment for each node, and for the agent itself, whose status says whether it left on purpose.
//! - If a node has several comments, the last one counts.
//! - A [`Document`] has room for about 80,000 of them, and keeps further nodes without their ids.
//!
//! The comment `# life: FILES_MS ADDRESS_MS` says since when the machine has had its files and its address. Without it,
//! both are 0. The comment `# ahead: MS` says when the agent had entries of Raft that the leader lacked.
//! The comment `# index-unknown: MS` says when the two logs could not be compared.
//!
//! Tools keep comments when they edit a file. Older versions of them report unknown lines as damage, but not comments.
//!
//! | to | use |
//! |---|---|
//! | read or write a small record in one call | [`Record::read_from`], [`Record::write_to`] |
//! | read a file that may be large or damaged | [`Reader`] |
//! | write a large record, and then append its changes | [`Record::lines`], [`Saved`] |
//! | keep the files of two pools apart | [`with_pool`], [`Contents::other_pool`] |

use alloc::borrow::ToOwned;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use snapshot_engine::Document;
use snapshot_format::{Addr, MAX_NAME, Name, Record as Line, UnixMillis};

pub use self::pool::with_pool;
pub use self::reader::{Condition, Contents, Reader};
pub use self::saved::Saved;
use crate::{Node, Record, Status};

mod life;
mod pool;
mod reader;
mod saved;

/// What the comments begin with, after the `#`.
const KEYWORD: &[u8] = b" member: ";

const STATUSES: [(Status, &str); 5] = [
    (Status::Member, "member"),
    (Status::Failed, "failed"),
    (Status::Left, "left"),
    (Status::Removed, "removed"),
    (Status::Gone, "gone"),
];

impl Record {
    /// Reads the record from a snapshot that [`write_to`](Self::write_to) has written, or that an agent has.
    ///
    /// `own` is the node to which the file belongs. `now` is when its alive nodes were last seen if no comment says it.
    #[must_use]
    pub fn read_from(own: Option<&[u8]>, document: &Document, now: UnixMillis) -> Self {
        let nodes = document.comments().filter_map(parse);
        let mut record = Self::from_snapshot(own, document.state(true), nodes, now);
        for comment in document.comments() {
            record.life = life::parse(record.life, comment).unwrap_or(record.life);
        }
        record
    }

    /// Writes the record into a snapshot, and keeps its clocks and its other comments.
    ///
    /// Nodes with names that a snapshot cannot contain are left out.
    #[must_use]
    pub fn write_to(&self, mut document: Document) -> Document {
        let state = document.state(true);
        let names =
            state.alive().map(|(name, _)| name).chain(state.failed().map(|(name, ..)| name));
        let forgotten = names.filter(|name| self.node(name.as_bytes()).is_none());
        let forgotten: Vec<_> = forgotten.map(|name| name.as_bytes().to_vec()).collect();
        for name in forgotten.iter().filter_map(|name| Name::new(name).ok()) {
            document.apply(&Line::NotAlive { name });
        }
        let mut comments: Vec<Vec<u8>> = life::encode(self.life).collect();
        for node in self.nodes() {
            let addr = node.addr.to_string();
            let (Ok(name), Ok(addr)) = (Name::new(&node.name), Addr::new(addr.as_bytes())) else {
                continue;
            };
            if node.status == Status::Member {
                document.apply(&Line::Alive { name, addr });
            } else {
                document.apply(&Line::NotAlive { name });
            }
            if has_failed(node) {
                document.apply(&Line::Failed { name, addr, at: node.last_seen });
            }
            comments.push(encode(node));
        }
        let is_other =
            |text: &&[u8]| parse(text).is_none() && life::parse(self.life, text).is_none();
        let others: Vec<_> = document.comments().filter(is_other).map(<[u8]>::to_vec).collect();
        document.with_comments(others.iter().chain(&comments))
    }

    /// Returns the lines of the nodes for a new file, each with its newline, without a copy of the record in memory.
    ///
    /// All comments come first, as in a [`Document`]. So a [`Reader`] knows how many lines must follow.
    pub fn lines(&self) -> impl Iterator<Item = Vec<u8>> {
        let nodes = || self.nodes().filter(|node| is_writable(&node.name));
        let life = life::encode(self.life).map(|text| [b"#", &*text, b"\n"].concat());
        let comments = life.chain(nodes().map(comment_line));
        comments.chain(nodes().filter(|node| node.status.is_kept()).map(node_line))
    }
}

/// Returns whether a snapshot can contain this name.
fn is_writable(name: &[u8]) -> bool {
    (1..=MAX_NAME).contains(&name.len()) && Name::new(name).is_ok()
}

/// Returns whether a snapshot has this node as failed.
fn has_failed(node: &Node) -> bool {
    node.status.is_kept() && node.status != Status::Member
}

fn comment_line(node: &Node) -> Vec<u8> {
    [b"#", &*encode(node), b"\n"].concat()
}

/// Returns the line `alive` or `#@failed` of a node that is to be found again.
fn node_line(node: &Node) -> Vec<u8> {
    let addr = node.addr.to_string();
    let (name, addr) = (Name::known(&node.name), Addr::known(addr.as_bytes()));
    encoded(&if has_failed(node) {
        Line::Failed { name, addr, at: node.last_seen }
    } else {
        Line::Alive { name, addr }
    })
}

fn encoded(line: &Line<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    line.encode(&mut bytes);
    bytes
}

fn encode(node: &Node) -> Vec<u8> {
    let word = STATUSES.iter().find(|(status, _)| *status == node.status).map_or("", |of| of.1);
    let role = if node.is_server { "server" } else { "client" };
    // The id is a tag, so the node has chosen it. It must not end its field or its line.
    let is_field = |id: &&str| id.len() <= MAX_NAME && !id.contains([' ', '\n']);
    let id = node.id.as_deref().filter(is_field).unwrap_or("-");
    let rest = format!(" {} {word} {role} {} {id}", node.addr, node.last_seen.0);
    [KEYWORD, &node.name, rest.as_bytes()].concat()
}

fn parse(comment: &[u8]) -> Option<Node> {
    let mut fields = comment.strip_prefix(KEYWORD)?.rsplitn(6, |byte| *byte == b' ');
    let mut text = || core::str::from_utf8(fields.next()?).ok();
    let (id, last_seen, role, word, addr) = (text()?, text()?, text()?, text()?, text()?);
    let name = fields.next().filter(|name| !name.is_empty())?;
    Some(Node {
        name: name.to_vec(),
        addr: addr.parse().ok()?,
        id: Some(id.to_owned()).filter(|id: &String| id != "-"),
        is_server: match role {
            "server" => true,
            "client" => false,
            _ => return None,
        },
        status: STATUSES.iter().find(|(_, status)| *status == word)?.0,
        last_seen: UnixMillis(last_seen.parse().ok()?),
    })
}
