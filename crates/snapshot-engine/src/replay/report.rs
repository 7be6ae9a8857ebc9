//! The report of a replay: everything about a file except its state.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;

use snapshot_format::{Record, UnixMillis};

use crate::{Clocks, Finding};

/// Maximum number of findings in a report. All of them are counted.
pub const MAX_FINDINGS: usize = 64;

/// Everything that a replay found besides the state. Sizes and offsets are in bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(default))]
#[non_exhaustive]
pub struct Report {
    /// The size of the file.
    pub bytes: u64,
    /// The number of complete lines.
    pub lines: u64,
    /// The number of records of the state: membership, clocks, coordinates and `leave`.
    pub records: u64,
    /// The number of valid seals.
    pub seals: u64,
    /// The offset after the last valid seal.
    pub sealed_until: u64,
    /// The time of the first valid seal.
    pub first_seal: Option<UnixMillis>,
    /// The time of the last valid seal.
    pub last_seal: Option<UnixMillis>,
    /// The first findings, at most [`MAX_FINDINGS`]. They are for people: later ones may be of any kind, so base
    /// decisions on the other fields.
    pub findings: Vec<Finding>,
    /// The number of all findings.
    pub findings_total: u64,
    /// The bytes after the last newline, if there are any.
    pub torn: Option<Range<u64>>,
    /// The line number of the last `leave`.
    pub left_at: Option<u64>,
    /// Whether the owner left and has not come back: no `alive` line follows the last `leave`.
    pub left: bool,
    /// The number of failed nodes that were dropped because the file has more than
    /// [`Policy::max_failed`](crate::Policy::max_failed).
    pub failed_dropped: u64,
    /// The owner that the file names. Only names under a valid seal count.
    pub identity: FoundIdentity,
    /// Whether the file of an unmodified agent ends with zeros, as after a power failure. The agent would append its
    /// next record to them, and lose it.
    pub ends_in_zeros: bool,
    /// The number of all findings of the kind [`ClockTooHigh`](crate::FindingKind::ClockTooHigh).
    pub poisoned_lines: u64,
    /// For each clock, the last time that was ignored because it is too high, or 0.
    pub poisoned_clocks: Clocks,
    pub(crate) has_format_line: bool,
    pub(crate) damaged_seals: u64,
    pub(crate) unrecognized: u64,
    pub(crate) recognized: u64,
    /// The number of findings that are no damage: blank lines, of which Serf warns, and the name of another owner or cluster.
    #[cfg_attr(feature = "serde", serde(rename = "blank"))]
    pub(crate) harmless: u64,
}

/// The owner that a file names.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(default))]
#[non_exhaustive]
pub struct FoundIdentity {
    /// The number of its `#@format` line.
    pub format: Option<u64>,
    /// The text of its `#@cluster` line.
    #[cfg_attr(feature = "serde", serde(with = "crate::serialization::optional_text"))]
    pub cluster: Option<Box<[u8]>>,
    /// The text of its `#@node` line.
    #[cfg_attr(feature = "serde", serde(with = "crate::serialization::optional_text"))]
    pub node: Option<Box<[u8]>>,
}

/// The condition of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[expect(clippy::exhaustive_enums, reason = "the contract of the command line has these three")]
pub enum Verdict {
    /// The file is intact, although it may name another owner or cluster. If it has seals, they cover all of it.
    Clean,
    /// Only the end is incomplete, as in a live file or after a crash.
    Torn,
    /// Anything else is wrong.
    Damaged,
}

impl Verdict {
    /// Returns the word for it in JSON and tables.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Clean => "clean",
            Self::Torn => "torn",
            Self::Damaged => "damaged",
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl Report {
    /// Returns the condition of the file.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let claims_seals = self.seals > 0 || self.has_format_line;
        if self.findings_total > self.harmless || self.ends_in_zeros {
            Verdict::Damaged
        } else if self.torn.is_some() || (claims_seals && !self.is_wholly_sealed()) {
            Verdict::Torn
        } else {
            Verdict::Clean
        }
    }

    /// Returns whether the file has other damage than clocks that are too high.
    #[must_use]
    pub const fn has_damage_besides_poison(&self) -> bool {
        self.findings_total > self.harmless.saturating_add(self.poisoned_lines)
            || self.ends_in_zeros
    }

    /// Counts a clock that is too high.
    pub(crate) const fn count_poisoned(&mut self, record: &Record<'_>) {
        self.poisoned_lines += 1;
        match *record {
            Record::Clock(time) => self.poisoned_clocks.clock = time,
            Record::EventClock(time) => self.poisoned_clocks.event_clock = time,
            Record::QueryClock(time) => self.poisoned_clocks.query_clock = time,
            _ => {}
        }
    }

    /// Returns whether valid seals cover every byte, so that the file may be appended to. An empty file counts.
    #[must_use]
    pub fn is_wholly_sealed(&self) -> bool {
        let newer = self.identity.format.is_some_and(|format| format > snapshot_format::FORMAT);
        self.sealed_until == self.bytes && self.damaged_seals == 0 && !newer
    }

    /// Returns whether the file has a valid seal.
    #[must_use]
    pub const fn is_sealed(&self) -> bool {
        self.seals > 0
    }

    /// Returns whether the file can be a snapshot: it is empty, contains a record, or has only comments, zeros and the
    /// start of a record.
    ///
    /// Any other file, such as a configuration with a few comments, must not be rewritten.
    #[must_use]
    pub const fn is_snapshot(&self) -> bool {
        self.recognized > 0 || self.unrecognized == 0
    }
}
