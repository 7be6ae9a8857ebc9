//! Findings: damaged or unusual lines, and how they were handled.

use alloc::boxed::Box;
use core::fmt;

use snapshot_format::Line;
use snapshot_format::formatting::{Escaped, pad};

/// Maximum length of the excerpt of a line, in bytes.
const MAX_EXCERPT: usize = 120;

/// A line that was not read as it is.
#[derive(Clone, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Finding {
    /// What is wrong with the line.
    pub kind: FindingKind,
    /// The line's number, counted from 1.
    pub line: u64,
    /// The offset of the affected bytes in the file: the line, or everything that a broken seal covers.
    pub offset: u64,
    /// The number of affected bytes, without the last newline.
    pub len: u64,
    /// The first bytes of the line, at most 120.
    #[cfg_attr(feature = "serde", serde(with = "snapshot_format::serialization"))]
    pub excerpt: Box<[u8]>,
}

/// What is wrong with a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[non_exhaustive]
pub enum FindingKind {
    /// The line starts with no known keyword and was skipped. Serf: "Unrecognized snapshot line".
    Unrecognized,
    /// The line has zeros of a lost disk block and was skipped.
    NulRun,
    /// An `alive` line has no address and was skipped. Serf: "Failed to parse address".
    MissingAddress,
    /// The address cannot be dialled, and the line was skipped.
    InvalidAddress,
    /// The node has no name, and the line was skipped.
    EmptyName,
    /// The name is longer than 16 KiB, and the line was skipped.
    NameTooLong,
    /// The clock is not a decimal number of 64 bits and was ignored. Serf: "Failed to convert clock time".
    InvalidClock,
    /// The clock is higher than the highest valid time and was ignored.
    ClockTooHigh,
    /// The coordinate is invalid and was skipped.
    InvalidCoordinate,
    /// The line is longer than 1 MiB and was skipped.
    LineTooLong,
    /// A node was recovered from inside a damaged line.
    Salvaged,
    /// A damaged line contains a record of a node that is already known. Nothing was changed.
    Glued,
    /// The file starts with a byte order mark, which was dropped.
    ByteOrderMark,
    /// The line ends with a carriage return, which was dropped.
    CarriageReturn,
    /// The checksum of a seal is wrong: the bytes before it have changed. Their clocks were ignored.
    SealMismatch,
    /// A seal does not cover everything since the previous one. The clocks in between were ignored.
    SealLength,
    /// A clock in bytes with a wrong checksum was ignored.
    ClockInDamage,
    /// This version does not know the extension, and no valid seal covers it. It was skipped.
    UnknownExtension,
    /// The file has a newer format and was read as far as this version knows it.
    NewerFormat,
    /// The file belongs to another node: the disk was cloned or the host renamed.
    OtherNode,
    /// The file belongs to another cluster.
    ForeignCluster,
    /// The line has a typing mistake and was corrected, see [`intended`](snapshot_format::intended). Serf skips such a
    /// line or misreads it.
    Interpreted,
    /// A `not-alive` line names no node, but would do so without the white space around its name. Nothing was changed,
    /// because Serf writes such lines, too.
    PaddedName,
    /// An address has no port, and the other nodes have several. The node was skipped.
    MissingPort,
}

impl FindingKind {
    /// Returns the word for it in JSON and tables. It never changes.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Unrecognized => "unrecognized",
            Self::NulRun => "nul-run",
            Self::MissingAddress => "missing-address",
            Self::InvalidAddress => "invalid-address",
            Self::EmptyName => "empty-name",
            Self::NameTooLong => "name-too-long",
            Self::InvalidClock => "invalid-clock",
            Self::ClockTooHigh => "clock-too-high",
            Self::InvalidCoordinate => "invalid-coordinate",
            Self::LineTooLong => "line-too-long",
            Self::Salvaged => "salvaged",
            Self::Glued => "glued",
            Self::ByteOrderMark => "byte-order-mark",
            Self::CarriageReturn => "carriage-return",
            Self::SealMismatch => "seal-mismatch",
            Self::SealLength => "seal-length",
            Self::ClockInDamage => "clock-in-damage",
            Self::UnknownExtension => "unknown-extension",
            Self::NewerFormat => "newer-format",
            Self::OtherNode => "other-node",
            Self::ForeignCluster => "foreign-cluster",
            Self::Interpreted => "interpreted",
            Self::PaddedName => "padded-name",
            Self::MissingPort => "missing-port",
        }
    }
}

impl fmt::Display for FindingKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// Shows the number of the line, the kind, and the excerpt with its control characters escaped.
impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { line, kind, excerpt, .. } = self;
        pad(f, format_args!("line {line}: {kind}: `{}`", Escaped(excerpt)))
    }
}

impl Finding {
    pub(crate) fn new(kind: FindingKind, line: &Line<'_>) -> Self {
        let excerpt = &line.bytes[..line.bytes.len().min(MAX_EXCERPT)];
        Self {
            kind,
            line: line.number,
            offset: line.offset,
            len: line.len,
            excerpt: excerpt.into(),
        }
    }
}
