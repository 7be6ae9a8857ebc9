//! Reads the binary snapshot of the `serf` crate, version 0.5.
//!
//! The file is a sequence of records without header, checksums or separators.
//! This is the layout for the usual types of the crate: text as names, and resolved addresses, over TCP or QUIC.
//! Integers are little-endian, except ports.
//!
//! ```text
//! record    = tag, one byte, and its content
//!   0 alive        length in bytes (u32) and a node
//!   1 not alive    length in bytes (u32) and a node, which has failed or left
//!   2 clock        u64, the highest Lamport time of the members
//!   3 event clock  u64, the highest Lamport time of user events
//!   4 query clock  u64, the highest Lamport time of queries
//!   5 coordinate   nothing; the crate never writes this record
//!   6 leave        nothing; the owner left on purpose
//!   7 comment      nothing
//! node      = fields in any order, each at most once: 0x11 and a name, 0x12 and an address, others are skipped
//! field     = one byte, wire type << 3 | number; then, by its wire type:
//!   0 one byte   1 a varint   2 length (varint) and its bytes   3 four bytes   4 eight bytes
//! address   = 0, an IPv4 address and a port, 7 bytes; or 1, an IPv6 address and a port, 19 bytes;
//!             address and port in network byte order
//! ```
//!
//! Only the end of a record shows where the next one begins.
//! So everything after an unreadable record is unreadable, too.
//! The crate itself does not start from such a file.

use std::fmt;
use std::io::{self, Read};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

/// The maximum length of a node in bytes; a longer one is damage. Names that are gossiped over UDP have a few hundred.
pub(crate) const MAX_NODE: usize = 64 * 1024;
/// The bytes before a node: the tag and the length.
const NODE_HEAD: usize = 5;
/// The size of the buffer. It holds the longest record and has room for more bytes.
const SPACE: usize = 2 * MAX_NODE;
/// The maximum number of interrupted reads in a row, so that a broken source cannot cause an endless loop.
const MAX_INTERRUPTIONS: usize = 100;

/// One record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Record<'a> {
    Alive(Node<'a>),
    NotAlive(Node<'a>),
    Clock(u64),
    EventClock(u64),
    QueryClock(u64),
    Coordinate,
    Leave,
    Comment,
}

/// A member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Node<'a> {
    /// Text, unless the agent uses another type for names.
    pub name: &'a [u8],
    pub addr: SocketAddr,
}

/// Why some bytes do not begin with a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The bytes end within the record.
    Short,
    Fault(Fault),
}

/// What is wrong with a record. Displayed as a noun, to complete "at byte 0 is …".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Tag(u8),
    LongNode(u32),
    EmptyNode,
    /// With the first byte of the field.
    WireType(u8),
    Overrun,
    Varint,
    Twice(u8),
    NoName,
    NoAddress,
    /// With the length of the address and its first byte.
    Address(usize, u8),
}

/// How a file ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// After a whole record.
    Whole,
    /// Within a record of this tag.
    Torn(u8),
    /// After an unreadable record.
    Damaged(Fault),
}

/// Where reading a file ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End {
    /// The end of the last whole record.
    pub offset: u64,
    /// The number of bytes from there to the end of the file.
    pub rest: u64,
    pub ending: Ending,
}

/// Calls `each` with the offset, the length and the content of every record, up to the first unreadable one.
///
/// It needs constant memory for any source.
pub fn for_each(
    mut source: impl Read,
    mut each: impl FnMut(u64, usize, Record<'_>),
) -> io::Result<End> {
    let mut buffer = vec![0; SPACE];
    let (mut filled, mut offset) = (0, 0);
    loop {
        let read = read_some(&mut source, &mut buffer[filled..])?;
        filled += read;
        let mut at = 0;
        let stop = loop {
            match first(&buffer[at..filled]) {
                Ok((record, len)) => {
                    each(offset + at as u64, len, record);
                    at += len;
                }
                Err(stop) => break stop,
            }
        };
        if at > 0 {
            buffer.copy_within(at..filled, 0);
        }
        (filled, offset) = (filled - at, offset + at as u64);
        let ending = match stop {
            Stop::Fault(fault) => Ending::Damaged(fault),
            Stop::Short if read > 0 => continue,
            Stop::Short if filled == 0 => Ending::Whole,
            Stop::Short => Ending::Torn(buffer[0]),
        };
        let rest = filled as u64 + drain(&mut source, &mut buffer)?;
        return Ok(End { offset, rest, ending });
    }
}

/// Returns the first record in some bytes, and its length.
pub fn first(bytes: &[u8]) -> Result<(Record<'_>, usize), Stop> {
    let (&tag, rest) = bytes.split_first().ok_or(Stop::Short)?;
    let bare = |record| Ok((record, 1));
    match tag {
        0 => node(rest).map(|(node, len)| (Record::Alive(node), len)),
        1 => node(rest).map(|(node, len)| (Record::NotAlive(node), len)),
        2 => time(rest).map(|(time, len)| (Record::Clock(time), len)),
        3 => time(rest).map(|(time, len)| (Record::EventClock(time), len)),
        4 => time(rest).map(|(time, len)| (Record::QueryClock(time), len)),
        5 => bare(Record::Coordinate),
        6 => bare(Record::Leave),
        7 => bare(Record::Comment),
        tag => Err(Stop::Fault(Fault::Tag(tag))),
    }
}

/// Returns whether these are probably the first bytes of such a file: a node or a plausible clock, and another record.
pub(crate) fn is_likely(head: &[u8]) -> bool {
    const MAX_PLAUSIBLE: u64 = 1 << 48;
    let Ok((record, len)) = first(head) else { return false };
    let is_plausible = match record {
        Record::Alive(_) | Record::NotAlive(_) => true,
        Record::Clock(time) | Record::EventClock(time) | Record::QueryClock(time) => {
            time < MAX_PLAUSIBLE
        }
        Record::Coordinate | Record::Leave | Record::Comment => false,
    };
    is_plausible && !matches!(first(&head[len..]), Err(Stop::Fault(_)))
}

/// Returns the name of the record with this tag.
pub const fn kind(tag: u8) -> &'static str {
    match tag {
        0 => "alive",
        1 => "not-alive",
        2 => "clock",
        3 => "event-clock",
        4 => "query-clock",
        5 => "coordinate",
        6 => "leave",
        7 => "comment",
        _ => "unknown",
    }
}

/// Returns the time after a tag, and the length of the record.
fn time(bytes: &[u8]) -> Result<(u64, usize), Stop> {
    let time = bytes.first_chunk().ok_or(Stop::Short)?;
    Ok((u64::from_le_bytes(*time), 1 + time.len()))
}

/// Returns the node after a tag, and the length of the record.
fn node(bytes: &[u8]) -> Result<(Node<'_>, usize), Stop> {
    let (len, rest) = bytes.split_first_chunk().ok_or(Stop::Short)?;
    let claimed = u32::from_le_bytes(*len);
    // No memory is reserved for it, because a damaged length can have any value.
    let len = usize::try_from(claimed).unwrap_or(usize::MAX);
    if len > MAX_NODE {
        return Err(Stop::Fault(Fault::LongNode(claimed)));
    }
    let body = rest.get(..len).ok_or(Stop::Short)?;
    let node = fields(body).map_err(Stop::Fault)?;
    Ok((node, NODE_HEAD + len))
}

fn fields(mut body: &[u8]) -> Result<Node<'_>, Fault> {
    const NAME: u8 = 0x11;
    const ADDRESS: u8 = 0x12;
    if body.is_empty() {
        return Err(Fault::EmptyNode);
    }
    let (mut name, mut addr) = (None, None);
    while let Some((&begin, rest)) = body.split_first() {
        let (value, rest) = value(begin, rest)?;
        let twice = match begin {
            NAME => name.replace(value).is_some(),
            ADDRESS => addr.replace(address(value)?).is_some(),
            _ => false,
        };
        if twice {
            return Err(Fault::Twice(begin));
        }
        body = rest;
    }
    let name = name.ok_or(Fault::NoName)?;
    Ok(Node { name, addr: addr.ok_or(Fault::NoAddress)? })
}

/// Splits off the value of a field; `begin` is the first byte of the field.
fn value(begin: u8, bytes: &[u8]) -> Result<(&[u8], &[u8]), Fault> {
    let (len, bytes) = match begin >> 3 {
        0 => (1, bytes),
        1 => (0, varint(bytes)?.1),
        2 => varint(bytes)?,
        3 => (4, bytes),
        4 => (8, bytes),
        _ => return Err(Fault::WireType(begin)),
    };
    let len = usize::try_from(len).unwrap_or(usize::MAX);
    bytes.split_at_checked(len).ok_or(Fault::Overrun)
}

/// Splits off a number with seven bits per byte, the lowest bits first.
fn varint(bytes: &[u8]) -> Result<(u64, &[u8]), Fault> {
    let mut number = 0;
    for (index, &byte) in bytes.iter().enumerate() {
        let bits = u64::from(byte & 0x7f);
        let shift = 7 * index;
        // Only one bit of the tenth byte fits.
        if shift > 63 || bits << shift >> shift != bits {
            return Err(Fault::Varint);
        }
        number |= bits << shift;
        if byte & 0x80 == 0 {
            return Ok((number, &bytes[index + 1..]));
        }
    }
    Err(Fault::Overrun)
}

fn address(bytes: &[u8]) -> Result<SocketAddr, Fault> {
    let fault = Fault::Address(bytes.len(), bytes.first().copied().unwrap_or_default());
    let (&family, rest) = bytes.split_first().ok_or(fault)?;
    let (ip, port) = rest.split_last_chunk().ok_or(fault)?;
    let v4 = || <[u8; 4]>::try_from(ip).map(|ip| Ipv4Addr::from(ip).into());
    let v6 = || <[u8; 16]>::try_from(ip).map(|ip| Ipv6Addr::from(ip).into());
    let ip = match family {
        0 => v4(),
        1 => v6(),
        _ => return Err(fault),
    };
    Ok(SocketAddr::new(ip.map_err(|_| fault)?, u16::from_be_bytes(*port)))
}

fn read_some(source: &mut impl Read, space: &mut [u8]) -> io::Result<usize> {
    for _ in 0..MAX_INTERRUPTIONS {
        match source.read(space) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            read => return read,
        }
    }
    Err(io::ErrorKind::Interrupted.into())
}

/// Reads to the end and returns the number of bytes.
fn drain(source: &mut impl Read, buffer: &mut [u8]) -> io::Result<u64> {
    let mut rest = 0;
    loop {
        match read_some(source, buffer)? {
            0 => return Ok(rest),
            read => rest += read as u64,
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tag(tag) => write!(f, "{tag:#04x}, which is not the tag of a record"),
            Self::LongNode(len) => write!(f, "a node of {len} bytes (maximum {MAX_NODE})"),
            Self::EmptyNode => f.write_str("an empty node, probably zeros from a lost disk block"),
            Self::WireType(begin) => write!(f, "a node with the invalid field {begin:#04x}"),
            Self::Overrun => f.write_str("a node with a field that is longer than the node"),
            Self::Varint => f.write_str("a node with a number of more than 64 bits"),
            Self::Twice(begin) => write!(f, "a node with two fields {begin:#04x}"),
            Self::NoName => f.write_str("a node without a name that is text"),
            Self::NoAddress => f.write_str("a node without an address"),
            Self::Address(len, family) => {
                write!(f, "a node with an invalid address of {len} bytes and family {family}")
            }
        }
    }
}

#[cfg(test)]
mod tests;
