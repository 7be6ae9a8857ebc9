//! The default reader. It trusts less of a damaged file than Serf does, and recovers more of it.
//!
//! Section 3 of `docs/FORMAT.md` specifies it.

use snapshot_format::{
    Addr, CommonLine, FORMAT, LamportTime, Line, MAX_NAME, Name, ParseError, Problem, Record,
    SealFault, Trust, intended, may_be_mistyped, salvage,
};

use super::kind_of;
use crate::{FindingKind, Mode, Replay};

pub(crate) const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

impl Replay {
    /// Reads a line. Returns what is wrong with it, if anything.
    pub(crate) fn hardened<'a>(
        &mut self,
        whole: &Line<'a>,
        mut parsed: Result<Record<'a>, ParseError>,
        trust: Trust,
    ) -> Option<FindingKind> {
        let mut bytes = whole.bytes;
        let mut oddity = None;
        let unsealed = !matches!(trust, Trust::Sealed(_));
        if whole.number == 1 && parsed.is_err() && bytes.starts_with(BYTE_ORDER_MARK) {
            bytes = &bytes[BYTE_ORDER_MARK.len()..];
            parsed = Line { bytes, ..*whole }.record();
            oddity = Some(FindingKind::ByteOrderMark);
        }
        if unsealed && let Ok(Record::NotAlive { name }) = parsed {
            return self.remove(name).or(oddity);
        }
        if unsealed && ends_in_carriage_return(bytes, &parsed) {
            bytes = &bytes[..bytes.len() - 1];
            parsed = Record::parse(bytes);
            oddity = Some(FindingKind::CarriageReturn);
        }
        if oddity.is_some() && matches!(parsed, Ok(Record::Leave)) {
            self.count_leave(whole);
        }
        if unsealed && let Some(kind) = self.interpret(whole, bytes, &parsed, trust) {
            return Some(kind);
        }
        // Only an invalid line or an `alive` line may hide another record. Of a line that is too long, only the first
        // bytes are here, so a record that seems to end with them may go on.
        let may_hide = match &parsed {
            Err(error) => error.problem != Problem::TooLong,
            Ok(record) => matches!(record, Record::Alive { .. }),
        };
        if unsealed
            && may_hide
            && let Some(kind) = self.salvage(bytes)
        {
            return Some(kind);
        }
        match parsed {
            Ok(record) => self.believe(&record, trust).or(oddity),
            Err(error) if error.problem == Problem::Unrecognized && is_lost(bytes) => {
                Some(FindingKind::NulRun)
            }
            Err(error) => Some(kind_of(&error)),
        }
    }

    /// Returns whether a record can be applied without further checks: a node with a valid name and address, a
    /// departure, or a clock within its limit. Serf checks nothing.
    pub(crate) fn is_usual(&self, record: &Record<'_>, trust: Trust) -> bool {
        let is_serf = self.mode == Mode::Serf;
        match record {
            Record::Alive { .. } | Record::NotAlive { .. } if is_serf => true,
            Record::Alive { name, addr } => CommonLine::is_node(*name, *addr),
            Record::NotAlive { name } => CommonLine::is_removed(*name),
            Record::Clock(time) | Record::EventClock(time) | Record::QueryClock(time) => {
                self.believes(*time, trust)
            }
            _ => false,
        }
    }

    /// Returns whether a clock with this value is accepted.
    #[inline]
    pub(crate) fn believes(&self, time: LamportTime, trust: Trust) -> bool {
        self.mode == Mode::Serf
            || (time <= self.policy.max_clock && !matches!(trust, Trust::Damaged(_)))
    }

    /// Reads an unsealed `not-alive`, which is valid with any name.
    fn remove(&mut self, written: Name<'_>) -> Option<FindingKind> {
        let Some(name) = self.line_end.removed(written, |name| self.knows(name)) else {
            // Serf writes such a line if a node whose name has this white space fails, and is then removed.
            let trimmed = Name::unchecked(written.as_bytes().trim_ascii());
            return self.knows(trimmed).then_some(FindingKind::PaddedName);
        };
        self.state.apply(&Record::NotAlive { name });
        match &written.as_bytes()[name.as_bytes().len()..] {
            b"" => None,
            b"\r" => Some(FindingKind::CarriageReturn),
            _ => Some(FindingKind::Interpreted),
        }
    }

    /// Corrects a line with a typing mistake, if it is invalid as it is.
    fn interpret(
        &mut self,
        whole: &Line<'_>,
        bytes: &[u8],
        parsed: &Result<Record<'_>, ParseError>,
        trust: Trust,
    ) -> Option<FindingKind> {
        if !may_be_mistyped(parsed) {
            return None;
        }
        let meant = intended(bytes)?;
        let record = Record::parse(&meant).ok()?;
        match record {
            Record::Alive { name, addr } => {
                if let Some(kind) = self.salvage(&meant) {
                    return Some(kind);
                }
                self.report.left = false;
                if !addr.is_dialable() {
                    return Some(self.without_port(whole, name, addr));
                }
            }
            Record::NotAlive { name } if !self.knows(name) => {
                // The newline before the next record may be damaged.
                if let Some(kind) = self.salvage(bytes) {
                    return Some(kind);
                }
            }
            Record::Leave => self.count_leave(whole),
            _ => {}
        }
        self.believe(&record, trust).or(Some(FindingKind::Interpreted))
    }

    fn knows(&self, name: Name<'_>) -> bool {
        self.state.addr_of(name).is_some() || self.state.failed.contains(name)
    }

    /// Recovers a node from inside a damaged line. It never replaces a known node, since a hostile member may have
    /// chosen its name to look like a record.
    fn salvage(&mut self, bytes: &[u8]) -> Option<FindingKind> {
        let record = hidden_node(bytes)?;
        let Record::Alive { name, .. } = record else { return None };
        if self.state.addr_of(name).is_some() {
            return Some(FindingKind::Glued);
        }
        self.state.apply(&record);
        Some(FindingKind::Salvaged)
    }

    /// Applies a valid record if its values can be trusted.
    fn believe(&mut self, record: &Record<'_>, trust: Trust) -> Option<FindingKind> {
        let refused = match *record {
            Record::Alive { name, addr } | Record::Failed { name, addr, .. } => {
                check_node(name, addr)
            }
            Record::Clock(time) | Record::EventClock(time) | Record::QueryClock(time) => {
                let damaged =
                    matches!(trust, Trust::Damaged(_)).then_some(FindingKind::ClockInDamage);
                damaged.or((time > self.policy.max_clock).then_some(FindingKind::ClockTooHigh))
            }
            Record::Leave if self.policy.rejoin_after_leave => {
                self.sealed_clocks.leave(&mut self.state.clocks);
                return None;
            }
            Record::Leave => {
                self.sealed_clocks.leave(&mut self.state.clocks);
                self.keep_own_port();
                None
            }
            Record::Seal(_) => match trust {
                Trust::Damaged(SealFault::Length) => Some(FindingKind::SealLength),
                Trust::Damaged(SealFault::Checksum) => Some(FindingKind::SealMismatch),
                Trust::Sealed(_) | Trust::Unsealed => None,
            },
            // Under a valid seal it is a line of a later version. Elsewhere it may be one of ours, but damaged.
            Record::Extension(_) if !matches!(trust, Trust::Sealed(_)) => {
                Some(FindingKind::UnknownExtension)
            }
            // A crash may cut off the seal of an intact line, and nothing is lost without it.
            Record::Seen { .. } if !matches!(trust, Trust::Sealed(_)) => return None,
            Record::Format(_) | Record::Cluster(_) | Record::Node(_)
                if matches!(trust, Trust::Sealed(_)) =>
            {
                self.check_identity(record)
            }
            _ => None,
        };
        if refused.is_none() {
            self.state.apply(record);
            self.sealed_clocks.handle(record);
        } else if refused == Some(FindingKind::ClockTooHigh) {
            self.report.count_poisoned(record);
        }
        refused
    }

    fn check_identity(&self, record: &Record<'_>) -> Option<FindingKind> {
        let (cluster, node) = (self.policy.identity.cluster(), self.policy.identity.node());
        match *record {
            Record::Format(format) if format > FORMAT => Some(FindingKind::NewerFormat),
            Record::Cluster(id)
                if !id.as_bytes().is_empty() && cluster.is_some_and(|own| own != id) =>
            {
                Some(FindingKind::ForeignCluster)
            }
            Record::Node(name)
                if !name.as_bytes().is_empty() && node.is_some_and(|own| own != name) =>
            {
                Some(FindingKind::OtherNode)
            }
            _ => None,
        }
    }
}

/// Returns whether the line ends with a carriage return that makes it invalid.
fn ends_in_carriage_return(bytes: &[u8], parsed: &Result<Record<'_>, ParseError>) -> bool {
    bytes.ends_with(b"\r")
        && (matches!(parsed, Ok(Record::Extension(_))) || may_be_mistyped(parsed))
}

/// Returns whether the bytes have more zeros in a row than any name, as a lost disk block leaves them.
pub(crate) fn has_nul_run(bytes: &[u8]) -> bool {
    const NUL_RUN: usize = 8;
    // The first test is fast and decides nearly every line.
    bytes.contains(&0) && bytes.windows(NUL_RUN).any(|window| window == [0; NUL_RUN])
}

/// Returns whether an invalid line is the result of a lost disk block. The end of one may be a single zero.
pub(crate) fn is_lost(line: &[u8]) -> bool {
    has_nul_run(line) || (!line.is_empty() && line.iter().all(|&byte| byte == 0))
}

/// Returns the innermost valid node inside a damaged line.
pub(crate) fn hidden_node(line: &[u8]) -> Option<Record<'_>> {
    // All records have the same address, and each name contains the one before it. So a record has the faults of the
    // one before it, except for an empty name, which only the first can have.
    salvage(line).take(2).map(|(_, record)| record).find(is_valid_node)
}

fn is_valid_node(record: &Record<'_>) -> bool {
    matches!(record, Record::Alive { name, addr } if check_node(*name, *addr).is_none())
}

pub(crate) fn check_node(name: Name<'_>, addr: Addr<'_>) -> Option<FindingKind> {
    if name.as_bytes().is_empty() {
        Some(FindingKind::EmptyName)
    } else if name.as_bytes().len() > MAX_NAME {
        Some(FindingKind::NameTooLong)
    } else if has_nul_run(name.as_bytes()) {
        // A lost block removed the end of one line and the start of another.
        Some(FindingKind::NulRun)
    } else if !addr.is_dialable() {
        Some(FindingKind::InvalidAddress)
    } else {
        None
    }
}
