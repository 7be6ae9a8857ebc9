//! Replay: reads the records of a file into a state.
//!
//! There are two readers, which share [`State::apply`] and the fast path for common lines. One reads exactly as Serf
//! does. The other is the default in `hardened`: it trusts less of a damaged file and recovers more of it.
//!
//! | module | subject |
//! |---|---|
//! | `hardened` | the default reader |
//! | `ports` | addresses without a port |
//! | `report` | what was found besides the state |
//! | `sealed_clocks` | the values below which no clock falls |

use snapshot_format::{
    Block, CommonLine, KEYWORDS, Line, LineEnd, LineSorter, Lines, ParseError, Problem, Record,
    Trust, intended,
};

use crate::nodes::{Change, Queue};
use crate::{Clocks, Finding, FindingKind, Policy, State};

mod hardened;
mod ports;
mod report;
mod sealed_clocks;

pub(crate) use hardened::{BYTE_ORDER_MARK, has_nul_run};
use hardened::{hidden_node, is_lost};
use ports::Ports;
pub use report::{FoundIdentity, MAX_FINDINGS, Report, Verdict};
use sealed_clocks::SealedClocks;

/// The rules by which a replay reads a file: those of Serf's library, or those of this crate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[expect(clippy::exhaustive_enums, reason = "there is Serf's reading and ours")]
pub enum Mode {
    /// Reads exactly what the Serf library recovers.
    Serf,
    /// Reads by the rules of this crate, which recover the same state as Serf's from nearly every undamaged file.
    /// Section 3 of `docs/FORMAT.md` lists all differences.
    Hardened,
}

/// Reads a file into a [`State`] and a [`Report`].
///
/// ```
/// use std::io::Read;
/// use snapshot_engine::{Mode, Policy, Replay, Verdict};
/// use snapshot_format::Decoder;
///
/// let mut file = &b"alive: web-1 10.0.0.1:7946\nclock: 7\n"[..];
/// let mut replay = Replay::new(Mode::Hardened, &Policy::default(), 7);
/// let mut decoder = Decoder::new();
/// loop {
///     let len = file.read(decoder.space())?;
///     decoder.filled(len);
///     while let Some(block) = decoder.next_block() {
///         replay.block(block);
///     }
///     if len == 0 {
///         break;
///     }
/// }
/// let (state, report) = replay.finish(decoder.torn());
/// assert_eq!((state.len(), report.verdict()), (1, Verdict::Clean));
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Clone)]
pub struct Replay {
    pub(crate) mode: Mode,
    pub(crate) policy: Policy,
    pub(crate) state: State,
    pub(crate) report: Report,
    /// The offset after the last seal, whether it is valid or not.
    run_start: u64,
    sorter: LineSorter,
    line_end: LineEnd,
    ports: Ports,
    sealed_clocks: SealedClocks,
}

impl Replay {
    /// Creates a replay for the start of a file.
    ///
    /// It uses `rejoin_after_leave`, `max_clock`, `max_failed` and `identity` of the policy. For the seed see
    /// [`State::new`].
    #[must_use]
    pub fn new(mode: Mode, policy: &Policy, seed: u64) -> Self {
        // The limit of failed nodes applies at the end: a file may have more in between, written at different times.
        let state = State::with_room(usize::MAX, seed);
        Self {
            mode,
            policy: policy.clone(),
            state,
            report: Report::default(),
            run_start: 0,
            sorter: LineSorter::default(),
            line_end: LineEnd::default(),
            ports: Ports::default(),
            sealed_clocks: SealedClocks::default(),
        }
    }

    /// Reads the lines of a block, in order.
    pub fn block(&mut self, block: Block<'_>) {
        self.watch_block(block, &mut |_, _| {});
    }

    /// Replays a block like [`block`](Self::block), and calls `before` with the replay so far and each unusual line.
    ///
    /// Every line is unusual unless it is a valid record of a node or a clock. Some of these can be, too.
    pub fn watch_block(&mut self, block: Block<'_>, before: &mut dyn FnMut(&Self, &Line<'_>)) {
        let Block { trust, mut lines } = block;
        // Changes of members are queued, since many together are faster. The queue is finished before the state is
        // read.
        let mut members = Queue::default();
        let mut from = lines.number();
        loop {
            if self.believes(CommonLine::MAX_TIME, trust) {
                self.usual(&mut lines, &mut members, trust);
            }
            let end = (lines.number(), lines.offset());
            let line = lines.next().map(|line| (line, line.record()));
            if let Some((_, Ok(record))) = &line
                && let Some(change) = self.rare(record, trust)
            {
                self.state.push(&mut members, change);
                continue;
            }
            self.state.alive.finish(&mut members);
            self.count_usual(end.0 - from, end.1);
            let Some((line, parsed)) = line else { return };
            before(self, &line);
            self.parsed_line(&line, parsed, trust);
            from = lines.number();
        }
    }

    /// Reads common lines up to the first other one. Changes of members may stay in the queue.
    fn usual<'a>(&mut self, lines: &mut Lines<'a>, members: &mut Queue<'a>, trust: Trust) {
        let is_ours = self.is_ours(trust);
        let Self { sorter, state, report, sealed_clocks, .. } = self;
        let usual = lines.take_common(sorter, |name, addr| {
            state.push(members, state.alive.to(name, addr));
        });
        report.left &= !usual.has_alive;
        let Clocks { clock, event_clock, query_clock } = &mut state.clocks;
        for (clock, last) in [clock, event_clock, query_clock].into_iter().zip(usual.clocks) {
            *clock = last.unwrap_or(*clock);
        }
        sealed_clocks.handle_times(usual.clocks);
        let [_, event, query] = usual.clocks;
        for record in event.map(Record::EventClock).iter().chain(&query.map(Record::QueryClock)) {
            state.zero_seen.handle(record, is_ours);
        }
    }

    /// Returns whether a clock of 0 is from this project. Serf writes one only in a compaction, which leaves no seal.
    const fn is_ours(&self, trust: Trust) -> bool {
        matches!(trust, Trust::Sealed(_)) || self.report.seals > 0
    }

    /// Returns the change that a valid line makes to a member, if it is not a common line.
    fn rare<'a>(&mut self, record: &Record<'a>, trust: Trust) -> Option<Change<'a>> {
        let change = self.state.member(record).filter(|_| self.is_usual(record, trust))?;
        self.report.left &= !matches!(record, Record::Alive { .. });
        Some(change)
    }

    /// Reads a single line. Returns what is wrong with it, if anything.
    ///
    /// Only the first [`MAX_FINDINGS`] findings are kept in the report; all are counted and returned.
    pub fn line(&mut self, line: &Line<'_>, trust: Trust) -> Option<Finding> {
        self.parsed_line(line, line.record(), trust)
    }

    #[inline]
    fn parsed_line<'a>(
        &mut self,
        line: &Line<'a>,
        parsed: Result<Record<'a>, ParseError>,
        trust: Trust,
    ) -> Option<Finding> {
        if let Ok(record) = &parsed
            && self.is_usual(record, trust)
        {
            self.report.left &= !matches!(record, Record::Alive { .. });
            self.count_usual(1, line.offset + line.len + 1);
            self.state.apply(record);
            self.sealed_clocks.handle(record);
            self.state.zero_seen.handle(record, self.is_ours(trust));
            return None;
        }
        self.take(line, parsed, trust)
    }

    /// Reads a line that may be damaged.
    fn take<'a>(
        &mut self,
        line: &Line<'a>,
        parsed: Result<Record<'a>, ParseError>,
        trust: Trust,
    ) -> Option<Finding> {
        self.report.lines += 1;
        self.report.bytes = line.offset + line.len + 1;
        self.count(line, &parsed, trust);
        self.line_end.advance(line);
        let is_seal = matches!(parsed, Ok(Record::Seal(_)));
        let is_blank = line.bytes.trim_ascii().is_empty() && line.len <= line.bytes.len() as u64;
        let kind = match self.mode {
            // Every reader skips blank lines, and nothing is lost.
            Mode::Hardened if is_blank => None,
            Mode::Serf => self.serf(&parsed),
            Mode::Hardened => self.hardened(line, parsed, trust),
        };
        let mut finding = kind.map(|kind| Finding::new(kind, line));
        if is_seal {
            self.end_of_run(line, trust, finding.as_mut());
        }
        if let Some(finding) = &finding {
            let is_renamed =
                matches!(finding.kind, FindingKind::OtherNode | FindingKind::ForeignCluster);
            self.report.harmless += u64::from(is_blank || is_renamed);
            self.report.findings_total += 1;
            if self.report.findings.len() < MAX_FINDINGS {
                self.report.findings.push(finding.clone());
            }
        }
        finding
    }

    /// Ends the file. `torn` has the bytes after the last newline, which are never read as a record.
    #[must_use]
    pub fn finish(mut self, torn: Option<Line<'_>>) -> (State, Report) {
        if let Some(torn) = torn {
            let end = torn.offset + torn.len;
            self.report.torn = Some(torn.offset..end);
            self.report.bytes = end;
            // The start of a keyword proves nothing: other text may end with the same letters.
            self.report.unrecognized += u64::from(!is_remainder(torn.bytes));
            self.judge_zeros(&torn);
        }
        self.sealed_clocks.raise(&mut self.state.clocks);
        self.add_ports(Self::port_so_far);
        self.report.failed_dropped = self.state.failed.limit(self.policy.max_failed) as u64;
        (self.state, self.report)
    }

    /// Checks for zeros at the end of the file of an unmodified agent. It appends to them, so its next record is lost.
    ///
    /// Our own writer never appends to a torn end, so zeros are harmless in its files.
    fn judge_zeros(&mut self, torn: &Line<'_>) {
        let is_ours = self.report.seals > 0 || self.report.has_format_line;
        let is_agents = self.report.records > 0 && (self.mode == Mode::Serf || !is_ours);
        if !is_agents || !is_lost(torn.bytes) {
            return;
        }
        self.report.ends_in_zeros = true;
        // Serf's library does not report a torn end.
        if self.mode == Mode::Hardened {
            self.report.findings_total += 1;
            if self.report.findings.len() < MAX_FINDINGS {
                self.report.findings.push(Finding::new(FindingKind::NulRun, torn));
            }
        }
    }

    /// Returns the rules by which it reads.
    #[must_use]
    pub const fn mode(&self) -> Mode {
        self.mode
    }

    /// Returns the state so far.
    #[must_use]
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Reads a line as Serf does: it assigns clocks and members, and skips everything else.
    fn serf(&mut self, parsed: &Result<Record<'_>, ParseError>) -> Option<FindingKind> {
        match parsed {
            Ok(Record::Leave) if self.policy.rejoin_after_leave => None,
            // Serf ignores everything after `#`.
            Ok(record) => {
                if !matches!(record, Record::Failed { .. } | Record::Seen { .. }) {
                    self.state.apply(record);
                }
                None
            }
            Err(ParseError { problem: Problem::NotACoordinate, .. }) => None,
            Err(error) => Some(kind_of(error)),
        }
    }

    /// Evaluates a seal, which covers all lines since the previous one.
    fn end_of_run(&mut self, line: &Line<'_>, trust: Trust, finding: Option<&mut Finding>) {
        let end = line.offset + line.len + 1;
        match trust {
            Trust::Sealed(seal) => {
                if self.mode == Mode::Hardened {
                    self.sealed_clocks.seal(&mut self.state.clocks);
                }
                self.report.seals += 1;
                self.report.sealed_until = end;
                self.report.first_seal.get_or_insert(seal.at);
                self.report.last_seal = Some(seal.at);
            }
            Trust::Damaged(_) => {
                self.report.damaged_seals += 1;
                // Everything that the seal should cover is affected.
                if let Some(finding) = finding {
                    finding.offset = self.run_start;
                    finding.len = end - 1 - self.run_start;
                }
            }
            Trust::Unsealed => {}
        }
        self.run_start = end;
    }

    /// Counts valid records of the state that end at this offset.
    fn count_usual(&mut self, count: u64, end: u64) {
        let report = &mut self.report;
        report.lines += count;
        report.bytes = end;
        report.recognized += count;
        report.records += count;
    }

    /// Counts a line for both readers.
    fn count(&mut self, line: &Line<'_>, parsed: &Result<Record<'_>, ParseError>, trust: Trust) {
        let report = &mut self.report;
        let sealed = matches!(trust, Trust::Sealed(_));
        match parsed {
            Ok(Record::Comment(_) | Record::Extension(_) | Record::Seen { .. }) => return,
            Ok(Record::Alive { .. }) => report.left = false,
            Ok(Record::Leave) => self.count_leave(line),
            Ok(Record::Format(format)) => {
                report.has_format_line = true;
                if sealed {
                    report.identity.format = Some(*format);
                }
            }
            Ok(Record::Cluster(id)) if sealed && !id.as_bytes().is_empty() => {
                report.identity.cluster = Some(id.as_bytes().into());
            }
            Ok(Record::Node(name)) if sealed && !name.as_bytes().is_empty() => {
                report.identity.node = Some(name.as_bytes().into());
            }
            Err(error) if matches!(error.problem, Problem::Unrecognized | Problem::TooLong) => {
                let hides = is_marked_record(line)
                    || intended(line.bytes).is_some()
                    || hidden_node(line.bytes).is_some();
                report.recognized += u64::from(hides);
                let lost = is_lost(line.bytes) && is_remainder(line.bytes);
                report.unrecognized += u64::from(!hides && !lost);
                return;
            }
            _ => {}
        }
        self.report.recognized += 1;
        self.report.records += u64::from(matches!(parsed, Ok(record) if is_of_the_state(record)));
    }

    pub(crate) fn count_leave(&mut self, line: &Line<'_>) {
        self.report.left = true;
        self.report.left_at = Some(line.number);
    }
}

/// Returns whether this may be the rest of a record or comment that was cut off, or lost a disk block.
///
/// In a file without other lines it may be one of ours. Among other lines it proves nothing.
fn is_remainder(bytes: &[u8]) -> bool {
    let lost_from = bytes.iter().position(|&byte| byte == 0).filter(|_| is_lost(bytes));
    let head = &bytes[..lost_from.unwrap_or(bytes.len())];
    // Nothing follows `leave`.
    let begins =
        |word: &&[u8]| word.starts_with(head) || (head.starts_with(word) && word != b"leave");
    head.starts_with(b"#") || KEYWORDS.iter().any(begins)
}

/// Returns whether a byte order mark is all that prevents the first line from being a record.
fn is_marked_record(line: &Line<'_>) -> bool {
    let marked = if line.number == 1 { line.bytes.strip_prefix(BYTE_ORDER_MARK) } else { None };
    let trimmed = marked.map(|bytes| bytes.strip_suffix(b"\r").unwrap_or(bytes));
    trimmed.is_some_and(|bytes| match Record::parse(bytes) {
        Ok(record) => !matches!(record, Record::Comment(_)),
        Err(error) => error.problem != Problem::Unrecognized,
    })
}

/// Returns whether this is a record that Serf knows. To Serf, extensions are comments.
const fn is_of_the_state(record: &Record<'_>) -> bool {
    matches!(
        record,
        Record::Alive { .. }
            | Record::NotAlive { .. }
            | Record::Clock(_)
            | Record::EventClock(_)
            | Record::QueryClock(_)
            | Record::Coordinate(_)
            | Record::Leave
    )
}

pub(crate) const fn kind_of(error: &ParseError) -> FindingKind {
    match error.problem {
        Problem::MissingAddress => FindingKind::MissingAddress,
        Problem::NotANumber | Problem::NumberTooLarge => FindingKind::InvalidClock,
        Problem::NotACoordinate => FindingKind::InvalidCoordinate,
        Problem::TooLong => FindingKind::LineTooLong,
        _ => FindingKind::Unrecognized,
    }
}
