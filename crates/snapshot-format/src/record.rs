//! The records of a snapshot and their encoding.

use alloc::vec::Vec;
use core::fmt;

use crate::formatting::Escaped;
use crate::{
    Addr, Coordinate, LamportTime, Name, ParseError, Problem, Seal, Text, UnixMillis, Verbatim,
    grammar,
};

/// The version of the format that this crate reads and writes: the number in `#@format: 1`.
pub const FORMAT: u64 = 1;

/// Maximum length of a name that is accepted and written, in bytes.
///
/// Serf limits a member's whole message to about 1.4 KiB. 16 KiB leaves room for all related agents, and lets all lines
/// of one event fit a batch of 64 KiB.
pub const MAX_NAME: usize = 16 * 1024;

/// A record of a snapshot, borrowed from the bytes of its line.
///
/// Every value is valid by construction, so [`encode`](Self::encode) cannot fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case", bound(deserialize = "'de: 'a")))]
#[non_exhaustive]
pub enum Record<'a> {
    /// `alive: NAME ADDR`: the node is a member at this address.
    Alive {
        /// The node.
        name: Name<'a>,
        /// Its address.
        addr: Addr<'a>,
    },
    /// `not-alive: NAME`: the node left or failed, or a failed node was dropped.
    NotAlive {
        /// The node.
        name: Name<'a>,
    },
    /// `clock: N`: the highest Lamport time of a membership message seen.
    Clock(LamportTime),
    /// `event-clock: N`: the highest Lamport time of a user event seen.
    EventClock(LamportTime),
    /// `query-clock: N`: the highest Lamport time of a query seen.
    QueryClock(LamportTime),
    /// `coordinate: JSON`: the owner's position in the network's coordinate space.
    Coordinate(Coordinate),
    /// `leave`: the owner left the cluster on purpose.
    Leave,
    /// `#…`: a comment; the text is what follows the `#`.
    Comment(
        #[cfg_attr(feature = "serde", serde(deserialize_with = "crate::serialization::comment"))]
        Verbatim<'a>,
    ),
    /// `#@format: N`: the format of the file, see [`FORMAT`].
    Format(u64),
    /// `#@cluster: ID`: the cluster that the file belongs to.
    Cluster(Text<'a>),
    /// `#@node: NAME`: the node that owns the file.
    Node(Name<'a>),
    /// `#@failed: NAME ADDR MS`: the node failed; its address is contacted as a last resort.
    Failed {
        /// The node.
        name: Name<'a>,
        /// Its last address.
        addr: Addr<'a>,
        /// When it failed.
        at: UnixMillis,
    },
    /// `#@seal: LEN MS CRC`: the checksum and time of the bytes before it.
    Seal(Seal),
    /// Any other `#@…`, or a known one with an invalid body; the text is what follows the `#@`.
    Extension(
        #[cfg_attr(feature = "serde", serde(deserialize_with = "crate::serialization::extension"))]
        Verbatim<'a>,
    ),
    /// `#@seen: NAME FIRST LAST`: the owner saw the node in these runs, which orders the contacts after a start.
    Seen {
        /// The node.
        name: Name<'a>,
        /// When the owner saw it.
        runs: Runs,
    },
}

/// The first and the last run in which the owner of a file saw a node. Each run has a higher number than the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_structs, reason = "the line has these two numbers")]
pub struct Runs {
    /// The number of the first run.
    pub first: u64,
    /// The number of the last run.
    pub last: u64,
}

/// The starts of all lines that have a meaning.
pub const KEYWORDS: [&[u8]; 8] = [
    b"alive: ",
    b"not-alive: ",
    b"clock: ",
    b"event-clock: ",
    b"query-clock: ",
    b"coordinate: ",
    b"leave",
    b"#@",
];

impl<'a> Record<'a> {
    /// Parses one line, given without its newline.
    ///
    /// # Errors
    /// [`ParseError`] with the problem and its position in the line. A line that starts with `#` always parses.
    /// Bytes with a newline never do, since their record would be encoded as two lines.
    pub fn parse(line: &'a [u8]) -> Result<Self, ParseError> {
        if let Some(at) = memchr::memchr(b'\n', line) {
            return Err(ParseError { problem: Problem::Newline, span: at..at + 1 });
        }
        grammar::line(line)
    }

    /// Appends the line, including its newline.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Alive { name, addr } => {
                line(out, &[b"alive: ", name.as_bytes(), b" ", addr.as_bytes()]);
            }
            Self::NotAlive { name } => line(out, &[b"not-alive: ", name.as_bytes()]),
            Self::Clock(time) => numbered(out, b"clock: ", time.0),
            Self::EventClock(time) => numbered(out, b"event-clock: ", time.0),
            Self::QueryClock(time) => numbered(out, b"query-clock: ", time.0),
            Self::Coordinate(coordinate) => {
                out.extend_from_slice(b"coordinate: ");
                coordinate.encode(out);
                out.push(b'\n');
            }
            Self::Leave => line(out, &[b"leave"]),
            Self::Comment(text) => line(out, &[b"#", text.as_bytes()]),
            Self::Format(version) => numbered(out, b"#@format: ", *version),
            Self::Cluster(id) => line(out, &[b"#@cluster: ", id.as_bytes()]),
            Self::Node(name) => line(out, &[b"#@node: ", name.as_bytes()]),
            Self::Failed { name, addr, at } => {
                let mut digits = [0; 20];
                let at = decimal(at.0, &mut digits);
                line(out, &[b"#@failed: ", name.as_bytes(), b" ", addr.as_bytes(), b" ", at]);
            }
            Self::Seen { name, runs } => {
                let [first, last] = &mut [[0; 20]; 2];
                let (first, last) = (decimal(runs.first, first), decimal(runs.last, last));
                line(out, &[b"#@seen: ", name.as_bytes(), b" ", first, b" ", last]);
            }
            Self::Seal(seal) => seal.encode(out),
            Self::Extension(text) => line(out, &[b"#@", text.as_bytes()]),
        }
    }

    /// Appends an `alive` line for a node from the engine's table.
    ///
    /// The bytes are not checked again: when a million nodes are written, the check would be a third of the work.
    #[doc(hidden)]
    #[inline]
    pub fn encode_alive_unchecked(node: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        out.reserve(b"alive: ".len() + node.len() + 1);
        out.extend_from_slice(b"alive: ");
        out.extend_from_slice(node);
        out.push(b'\n');
        debug_assert!(
            matches!(Record::parse(&out[start..out.len() - 1]), Ok(Record::Alive { .. })),
            "these are not the bytes of a name, a space and an address"
        );
    }
}

/// Parses one line, as [`Record::parse`] does.
impl<'a> TryFrom<&'a [u8]> for Record<'a> {
    type Error = ParseError;

    fn try_from(line: &'a [u8]) -> Result<Self, ParseError> {
        Self::parse(line)
    }
}

/// Parses one line, as [`Record::parse`] does.
impl<'a> TryFrom<&'a str> for Record<'a> {
    type Error = ParseError;

    fn try_from(line: &'a str) -> Result<Self, ParseError> {
        Self::parse(line.as_bytes())
    }
}

/// Shows the line without its newline, and escapes it as [`Name`] does. Use [`Record::encode`] to write a file.
impl fmt::Display for Record<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut line = Vec::new();
        self.encode(&mut line);
        line.pop();
        fmt::Display::fmt(&Escaped(&line), f)
    }
}

#[inline]
fn line(out: &mut Vec<u8>, parts: &[&[u8]]) {
    out.reserve(parts.iter().map(|part| part.len()).sum::<usize>() + 1);
    for part in parts {
        out.extend_from_slice(part);
    }
    out.push(b'\n');
}

fn numbered(out: &mut Vec<u8>, keyword: &[u8], value: u64) {
    line(out, &[keyword, decimal(value, &mut [0; 20])]);
}

/// Returns the decimal digits of `value`. It avoids `fmt`, because it runs for every recorded clock.
pub(crate) fn decimal(mut value: u64, digits: &mut [u8; 20]) -> &[u8] {
    let mut first = digits.len();
    loop {
        first -= 1;
        // The remainder is less than ten.
        digits[first] = b'0' + (value % 10) as u8;
        value /= 10;
        if value == 0 {
            return &digits[first..];
        }
    }
}
