//! Decodes the entries of a Raft log, and the configurations in them.

use serde::Deserialize;

use crate::{Position, Server};

/// The depth of MessagePack that a configuration may have, which bounds the stack. It needs three levels.
const MAX_DEPTH: usize = 8;
/// The type of an entry that the product applies to its data.
const COMMAND: u64 = 0;
/// The beginning of the extensions of a checkpoint, with which raft-wal's verifier compares the logs of servers.
const CHECKPOINT: [u8; 8] = 0xAFD1_F9D6_0392_A503_u64.to_le_bytes();
/// The seconds from the year 1, with which the times of Go begin, to 1970.
const UNIX_EPOCH_SECONDS: u64 = 62_135_596_800;
/// The Unix time of the year 10000. An entry has no checksum, and a later time can only be damage.
const MAX_UNIX_SECONDS: u64 = 253_402_300_800;

/// An entry of the log.
pub(super) struct Entry<'a> {
    pub(super) at: Position,
    pub(super) kind: u64,
    pub(super) data: &'a [u8],
    extensions: &'a [u8],
    /// The encoded time. Few entries need it, so it is decoded on demand.
    appended_at: &'a [u8],
}

impl<'a> Entry<'a> {
    /// Decodes an entry of `raft.db`.
    ///
    /// rmp-serde would check the data for UTF-8, because the agents store it as a string.
    #[expect(clippy::inline_always, reason = "the entry then stays in registers")]
    #[inline(always)]
    pub(super) fn from_msgpack(bytes: &'a [u8]) -> Option<Self> {
        match Self::from_usual_fields(bytes) {
            None => Self::from_any_fields(bytes),
            usual => usual,
        }
    }

    /// Decodes the fields that today's agents write, in their order. That takes half the time.
    #[expect(clippy::inline_always, reason = "the entry then stays in registers")]
    #[inline(always)]
    fn from_usual_fields(mut bytes: &'a [u8]) -> Option<Self> {
        let appended_at = field(&mut bytes, b"\x86\xAAAppendedAt")?.bytes()?;
        let data = field(&mut bytes, b"\xA4Data")?.bytes()?;
        let extensions = field(&mut bytes, b"\xAAExtensions")?.bytes()?;
        let index = field(&mut bytes, b"\xA5Index")?.number()?;
        let term = field(&mut bytes, b"\xA4Term")?.number()?;
        let kind = field(&mut bytes, b"\xA4Type")?.number()?;
        Some(Self { at: Position { term, index }, kind, data, extensions, appended_at })
    }

    #[inline(never)]
    fn from_any_fields(mut bytes: &'a [u8]) -> Option<Self> {
        let fields = bytes.split_off_first()?.checked_sub(0x80).filter(|&count| count < 16)?;
        let (mut index, mut term, mut kind, mut data) = (None, None, None, None);
        let (mut extensions, mut appended_at) = (&[][..], &[][..]);
        for _ in 0..fields {
            match (scalar(&mut bytes)?, scalar(&mut bytes)?) {
                (Scalar::Bytes(b"Index"), Scalar::Number(value)) => index = Some(value),
                (Scalar::Bytes(b"Term"), Scalar::Number(value)) => term = Some(value),
                (Scalar::Bytes(b"Type"), Scalar::Number(value)) => kind = Some(value),
                (Scalar::Bytes(b"Data"), Scalar::Bytes(value)) => data = Some(value),
                (Scalar::Bytes(b"Extensions"), Scalar::Bytes(value)) => extensions = value,
                (Scalar::Bytes(b"AppendedAt"), Scalar::Bytes(value)) => appended_at = value,
                _ => {}
            }
        }
        let at = Position { term: term?, index: index? };
        Some(Self { at, kind: kind?, data: data?, extensions, appended_at })
    }

    /// Returns the CRC-32C of the data, with a start value that depends on the index, the term and the type.
    pub(super) fn sum(&self) -> u32 {
        let mix = |state: u64, field: u64| {
            (state.rotate_left(32) ^ field).wrapping_mul(0x9E37_79B9_7F4A_7C15)
        };
        let start = [self.at.index, self.at.term, self.kind].into_iter().fold(0, mix) >> 32;
        // Each server writes the first entry itself when it bootstraps, with the servers in its own order.
        crc32c::crc32c_append(start as u32, if self.at.index == 1 { &[] } else { self.data })
    }

    /// Decodes an entry of a write-ahead log.
    pub(super) fn from_varints(mut bytes: &'a [u8]) -> Option<Self> {
        let mut next = || varint(&mut bytes);
        let (index, term, kind, len) = (next()?, next()?, next()?, next()?);
        let data = take(&mut bytes, len)?;
        let extensions = varint(&mut bytes).and_then(|len| take(&mut bytes, len))?;
        Some(Self { at: Position { term, index }, kind, data, extensions, appended_at: bytes })
    }

    /// Decodes only the beginning of an entry of a write-ahead log.
    pub(super) fn position_in_varints(mut bytes: &[u8]) -> Option<Position> {
        let (index, term) = (varint(&mut bytes)?, varint(&mut bytes)?);
        Some(Position { term, index })
    }

    /// Returns whether the entry has only a part of a large value.
    ///
    /// Consul takes each command with extensions for a chunk, unless it is a checkpoint.
    pub(super) fn is_chunk(&self) -> bool {
        self.kind == COMMAND
            && !self.extensions.is_empty()
            && !self.extensions.starts_with(&CHECKPOINT)
    }

    /// Returns the Unix time, in seconds, at which the leader wrote the entry, if it has one.
    pub(super) fn time(&self) -> Option<u64> {
        let bytes = self.appended_at;
        let seconds = match (bytes.len(), bytes) {
            // Go's own format has a version, the seconds, the nanoseconds and the zone.
            (15, [1, rest @ ..]) | (16, [2, rest @ ..]) => {
                big_endian(&rest[..8]).checked_sub(UNIX_EPOCH_SECONDS)?
            }
            // A timestamp of MessagePack has three sizes. It is stored as an extension of type -1, or as a string.
            (5, [0xFF, stamp @ ..]) | (4, stamp) => big_endian(stamp),
            (9, [0xFF, stamp @ ..]) | (8, stamp) => big_endian(stamp) % (1 << 34),
            (13, [0xFF, stamp @ ..]) | (12, stamp) => big_endian(&stamp[4..]),
            _ => return None,
        };
        (1..MAX_UNIX_SECONDS).contains(&seconds).then_some(seconds)
    }
}

/// A configuration as an entry or the metadata of a snapshot stores it.
#[derive(Default, Deserialize)]
pub(super) struct Servers {
    #[serde(rename = "Servers")]
    servers: Option<Vec<StoredServer>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct StoredServer {
    #[serde(rename = "ID")]
    id: String,
    address: String,
    suffrage: u8,
}

impl Servers {
    pub(super) fn from_msgpack(bytes: &[u8]) -> Option<Self> {
        let mut decoder = rmp_serde::Deserializer::from_read_ref(bytes);
        decoder.set_max_depth(MAX_DEPTH);
        Self::deserialize(&mut decoder).ok().filter(|decoded| decoded.servers.is_some())
    }

    pub(super) fn sorted(self) -> Vec<Server> {
        let convert =
            |s: StoredServer| Server { id: s.id, address: s.address, is_voter: s.suffrage == 0 };
        let mut servers: Vec<_> = self.servers.into_iter().flatten().map(convert).collect();
        servers.sort();
        servers
    }
}

enum Scalar<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

impl<'a> Scalar<'a> {
    const fn number(self) -> Option<u64> {
        if let Self::Number(number) = self { Some(number) } else { None }
    }

    const fn bytes(self) -> Option<&'a [u8]> {
        if let Self::Bytes(bytes) = self { Some(bytes) } else { None }
    }
}

/// Reads the value after an encoded name.
#[expect(
    clippy::inline_always,
    reason = "each field has its usual type, which the CPU then predicts"
)]
#[inline(always)]
fn field<'a, const N: usize>(bytes: &mut &'a [u8], name: &[u8; N]) -> Option<Scalar<'a>> {
    *bytes = bytes.split_first_chunk().filter(|(found, _)| *found == name)?.1;
    scalar(bytes)
}

/// Reads a MessagePack value of one of the types that the fields of an entry have.
#[expect(clippy::inline_always, reason = "a log of small entries takes a sixth less time")]
#[inline(always)]
fn scalar<'a>(bytes: &mut &'a [u8]) -> Option<Scalar<'a>> {
    let marker = *bytes.split_off_first()?;
    let mut number = |len: u64| take(bytes, len).map(big_endian);
    let len = match marker {
        0x00..=0x7F => return Some(Scalar::Number(marker.into())),
        0xCC..=0xD3 => return number(1 << (marker & 3)).map(Scalar::Number),
        0xA0..=0xBF => u64::from(marker & 31),
        0xC0 | 0xC2 | 0xC3 => 0,
        0xC4..=0xC6 => number(1 << (marker - 0xC4))?,
        0xD9..=0xDB => number(1 << (marker - 0xD9))?,
        // Extensions, such as a time, begin with their type.
        0xC7..=0xC9 => 1 + number(1 << (marker - 0xC7))?,
        0xD4..=0xD8 => 1 + (1 << (marker - 0xD4)),
        _ => return None,
    };
    take(bytes, len).map(Scalar::Bytes)
}

#[inline]
fn big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, &byte| number << 8 | u64::from(byte))
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first()?;
        number |= u64::from(byte & 0x7F) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

fn take<'a>(bytes: &mut &'a [u8], len: u64) -> Option<&'a [u8]> {
    bytes.split_off(..usize::try_from(len).ok()?)
}
