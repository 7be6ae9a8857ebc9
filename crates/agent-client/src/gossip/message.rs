//! The messages of an exchange: a byte for the kind, then maps of `MessagePack` with the names of Go's fields.

use std::collections::{BTreeMap, HashSet};
use std::fmt;

use crc::{CRC_32_ISO_HDLC, Crc};
use serde::de::{self, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Serialize};

use crate::gossip::Cause;

/// The first byte of a ping.
const PING: u8 = 0;
/// The first byte of the answer to a ping.
pub(crate) const ACK: u8 = 2;
/// The first byte of a list of members. The request has the same format as the answer.
pub(crate) const LIST: u8 = 6;
/// The first byte of a compressed message.
pub(crate) const COMPRESSED: u8 = 9;
/// The first byte of an encrypted message.
pub(crate) const ENCRYPTED: u8 = 10;
/// The first byte of a message with a checksum.
pub(crate) const CHECKSUM: u8 = 12;
/// The first byte of an error that the agent reports.
pub(crate) const ERROR: u8 = 13;
/// The byte before a label.
const LABEL: u8 = 244;
/// The first byte of Serf's metadata if tags follow.
const TAGS: u8 = 255;

/// The first byte of what Serf adds to a list.
const SERF_STATE: u8 = 2;

/// Agents do not nest their messages any deeper.
const MAX_DEPTH: usize = 8;

/// Number of members in an answer. It limits the memory for members that are much shorter than usual.
const MAX_MEMBERS: usize = 100_000;

/// The checksum of zlib.
const CRC: Crc<u32> = Crc::<u32>::new(&CRC_32_ISO_HDLC);

pub(crate) const SHORT: Cause = Cause::Malformed("it is cut short or damaged");

/// The start of a list.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Header {
    /// Number of nodes that follow.
    nodes: usize,
    /// Length of what Serf adds after the nodes.
    user_state_len: usize,
    /// Whether the sender is about to join.
    join: bool,
}

/// A ping, which only the node with this name answers.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Ping<'a> {
    seq_no: u32,
    node: &'a str,
}

/// A list of members.
pub(crate) struct List<'a, N> {
    /// Decodes one [`Node`] at a time.
    pub(crate) nodes: N,
    /// Names of the nodes that left on purpose or were removed, according to Serf.
    pub(crate) left: HashSet<&'a [u8]>,
    /// Names of all nodes that Serf knows, in any state.
    pub(crate) known: HashSet<&'a [u8]>,
    /// Serf's Lamport clock for joins and leaves.
    pub(crate) clock: Option<u64>,
}

/// A member in a list. Go writes an empty list of bytes as nil.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Node<'a> {
    pub(crate) name: &'a [u8],
    pub(crate) addr: &'a [u8],
    pub(crate) port: u16,
    #[serde(borrow)]
    pub(crate) meta: Option<&'a [u8]>,
    pub(crate) incarnation: u32,
    pub(crate) state: u8,
    #[serde(borrow)]
    pub(crate) vsn: Option<&'a [u8]>,
}

/// What Serf adds to a list. Its events and their clocks are not needed here.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SerfState<'a> {
    l_time: Option<u64>,
    #[serde(borrow)]
    left_members: Option<Names<'a>>,
    /// The Lamport time of the last join or leave of each node.
    #[serde(borrow)]
    status_l_times: Option<Names<'a>>,
}

/// At most [`MAX_MEMBERS`] names: a list, or the keys of a map.
#[derive(Default)]
struct Names<'a>(HashSet<&'a [u8]>);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Compressed<'a> {
    /// 0 is LZW. There are no others.
    algo: u8,
    buf: &'a [u8],
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ReportedError<'a> {
    error: &'a [u8],
}

/// Returns whether an answer can begin with this byte.
pub(crate) fn is_known(kind: u8) -> bool {
    matches!(kind, ACK | LIST | COMPRESSED | ENCRYPTED | CHECKSUM | ERROR)
}

/// Returns an empty list that joins no cluster. An agent answers it with its own list.
pub(crate) fn request() -> Vec<u8> {
    let mut message = vec![LIST];
    let header = Header { nodes: 0, user_state_len: 0, join: false };
    // Writing to memory does not fail.
    let _ = rmp_serde::encode::write_named(&mut message, &header);
    message
}

/// Returns a ping for the node with this name, or for any node if it is empty.
pub(crate) fn ping(node: &str) -> Vec<u8> {
    let mut message = vec![PING];
    // Writing to memory does not fail.
    let _ = rmp_serde::encode::write_named(&mut message, &Ping { seq_no: 1, node });
    message
}

/// Returns the bytes before a request, which are none without a label.
pub(crate) fn label_header(label: &[u8]) -> Vec<u8> {
    match u8::try_from(label.len()) {
        Ok(len @ 1..) => [&[LABEL, len], label].concat(),
        _ => Vec::new(),
    }
}

/// Parses a list after its first byte.
pub(crate) fn parse_list(
    bytes: &[u8],
) -> Result<List<'_, impl Iterator<Item = Result<Node<'_>, Cause>>>, Cause> {
    let header: Header = parse(bytes)?;
    if header.nodes > MAX_MEMBERS {
        return Err(Cause::Malformed("it has more than 100,000 members"));
    }
    // The state of Serf must be complete, too: otherwise a list without its end could pass for a complete one.
    let nodes_end = bytes.len().checked_sub(header.user_state_len).ok_or(SHORT)?;
    let (nodes, state) = bytes.split_at_checked(nodes_end).ok_or(SHORT)?;
    let mut decoder = decoder(nodes);
    Header::deserialize(&mut decoder).map_err(|_| SHORT)?;
    let nodes = (0..header.nodes).map(move |_| Node::deserialize(&mut decoder).map_err(|_| SHORT));
    let state = parse_state(state);
    let [left, known] =
        [state.left_members, state.status_l_times].map(|names| names.unwrap_or_default().0);
    Ok(List { nodes, left, known, clock: state.l_time })
}

/// Returns the state of Serf, which is empty if it is that of another program.
fn parse_state(state: &[u8]) -> SerfState<'_> {
    match state.split_first() {
        Some((&SERF_STATE, state)) => parse(state).unwrap_or_default(),
        _ => SerfState::default(),
    }
}

/// Returns the message after a checksum, which are its first 4 bytes.
pub(crate) fn verify_checksum(bytes: &[u8]) -> Result<&[u8], Cause> {
    let (checksum, message) = bytes.split_first_chunk().ok_or(SHORT)?;
    let matches = CRC.checksum(message) == u32::from_be_bytes(*checksum);
    matches.then_some(message).ok_or(Cause::Malformed("its checksum does not match"))
}

/// Returns the compressed bytes of a message after its first byte.
pub(crate) fn parse_compressed(bytes: &[u8]) -> Result<&[u8], Cause> {
    let Compressed { algo, buf } = parse(bytes)?;
    (algo == 0).then_some(buf).ok_or(Cause::Malformed("it is compressed in an unknown way"))
}

/// Returns the text of an error after its first byte.
pub(crate) fn parse_error(bytes: &[u8]) -> Result<&[u8], Cause> {
    parse(bytes).map(|ReportedError { error }| error)
}

/// Returns the tags in Serf's metadata, or the role that old versions send instead.
pub(crate) fn parse_tags(meta: &[u8]) -> BTreeMap<&[u8], &[u8]> {
    match meta.split_first() {
        None => BTreeMap::new(),
        Some((&TAGS, tags)) => parse(tags).unwrap_or_default(),
        Some(_) => BTreeMap::from([(&b"role"[..], meta)]),
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Names<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NamesVisitor).map(Names)
    }
}

struct NamesVisitor;

impl<'de> Visitor<'de> for NamesVisitor {
    type Value = HashSet<&'de [u8]>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of names")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        collect(|| list.next_element())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        collect(|| Ok(map.next_entry()?.map(|(name, IgnoredAny)| name)))
    }
}

fn collect<'a, E: de::Error>(
    mut next: impl FnMut() -> Result<Option<&'a [u8]>, E>,
) -> Result<HashSet<&'a [u8]>, E> {
    let mut names = HashSet::new();
    while let Some(name) = next()? {
        names.insert(name);
        if names.len() > MAX_MEMBERS {
            return Err(E::custom("too many names"));
        }
    }
    Ok(names)
}

fn parse<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, Cause> {
    T::deserialize(&mut decoder(bytes)).map_err(|_| SHORT)
}

fn decoder(bytes: &[u8]) -> rmp_serde::Deserializer<rmp_serde::decode::ReadRefReader<'_, [u8]>> {
    let mut decoder = rmp_serde::Deserializer::from_read_ref(bytes);
    decoder.set_max_depth(MAX_DEPTH);
    decoder
}
