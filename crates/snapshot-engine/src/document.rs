//! A complete file in memory, for tools that change one offline.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use snapshot_format::{Addr, Block, LamportTime, Line, Name, Record, Trust, UnixMillis};

use crate::engine::{batches, clocks, header, marker};
use crate::replay::BYTE_ORDER_MARK;
use crate::{Identity, Mode, Policy, Replay, Report, State, Verdict};

/// Maximum length of a comment that is kept, in bytes. It has to fit a batch.
const MAX_COMMENT: usize = 60 * 1024;
/// Maximum length of all kept comments, in bytes.
const MAX_COMMENTS: usize = 8 * 1024 * 1024;

/// The contents of a file, under both settings of `rejoin_after_leave`.
///
/// A tool does not know the setting of the agent, so the file that it writes must read as before under either one.
/// It first has what only an agent that rejoins after a leave reads, then `leave`, and then what both read.
///
/// There is one exception: a node that was salvaged from damage after a `leave`, and had another address before it.
/// Both settings then read the address from the undamaged line.
#[derive(Clone)]
pub struct Document {
    rejoining: State,
    leaving: State,
    left: bool,
    comments: Comments,
    identity: Identity,
}

/// Reads a [`Document`] block by block, as [`Replay`] reads a [`State`].
#[derive(Clone)]
pub struct DocumentReader {
    rejoining: Replay,
    leaving: Replay,
    comments: Comments,
}

/// The comments of a file, limited in number and length.
#[derive(Clone, Debug, Default)]
struct Comments {
    /// Lines without their newline.
    lines: Vec<Box<[u8]>>,
    bytes: usize,
    dropped: u64,
}

impl Comments {
    fn add(&mut self, line: &[u8]) {
        if line.len() > MAX_COMMENT || self.bytes + line.len() > MAX_COMMENTS {
            self.dropped += 1;
            return;
        }
        self.bytes += line.len();
        self.lines.push(line.into());
    }
}

impl DocumentReader {
    /// Creates a reader for the start of a file. It ignores the policy's own `rejoin_after_leave`.
    #[must_use]
    pub fn new(mode: Mode, policy: &Policy, seed: u64) -> Self {
        let with = |rejoin_after_leave| {
            Replay::new(mode, &Policy { rejoin_after_leave, ..policy.clone() }, seed)
        };
        let (rejoining, leaving) = (with(true), with(false));
        Self { rejoining, leaving, comments: Comments::default() }
    }

    /// Returns the rules by which it reads.
    #[must_use]
    pub const fn mode(&self) -> Mode {
        self.leaving.mode
    }

    /// Reads the lines of a block, in order.
    pub fn block(&mut self, block: Block<'_>) {
        self.rejoining.block(block.clone());
        self.leaving.block(block.clone());
        for line in block.lines {
            self.look_for_comment(line);
        }
    }

    /// Reads a single line, for tools that need the state after each one. Blocks are faster.
    pub fn line(&mut self, line: Line<'_>, trust: Trust) {
        self.rejoining.line(&line, trust);
        self.leaving.line(&line, trust);
        self.look_for_comment(line);
    }

    /// Returns the state so far under this setting.
    #[must_use]
    pub const fn state(&self, rejoin_after_leave: bool) -> &State {
        if rejoin_after_leave { self.rejoining.state() } else { self.leaving.state() }
    }

    /// Returns the port that the lines so far show for addresses without one: that of the owner, or else the only one.
    ///
    /// It reads as an agent that rejoins after a leave, which knows the most nodes.
    #[must_use]
    pub fn port_so_far(&self) -> Option<String> {
        self.rejoining.shown_port().map(String::from)
    }

    /// Returns [`Replay::node_with_unknown_port`] for an agent that rejoins after a leave.
    #[must_use]
    pub fn node_with_unknown_port(&self) -> Option<(Name<'_>, Addr<'_>)> {
        self.rejoining.node_with_unknown_port()
    }

    /// Ends the file. `torn` has the bytes after the last newline.
    ///
    /// The report is that of an agent that does not rejoin after a leave, with the findings of the setting that has
    /// more.
    #[must_use]
    pub fn finish(self, torn: Option<Line<'_>>) -> (Document, Report) {
        let (rejoining, rejoining_report) = self.rejoining.finish(torn);
        let (mut leaving, mut report) = self.leaving.finish(torn);
        // Whether a line is damaged may depend on the known nodes, and after a leave there are fewer.
        if rejoining_report.findings_total > report.findings_total {
            report.findings = rejoining_report.findings;
            report.findings_total = rejoining_report.findings_total;
        }
        if report.verdict() == Verdict::Damaged {
            agree(&mut leaving, &rejoining);
        }
        let found = &report.identity;
        // A line contains no newline, so this cannot fail.
        let identity =
            Identity::new(found.cluster.as_deref(), found.node.as_deref()).unwrap_or_default();
        let left = report.left_at.is_some();
        (Document { rejoining, leaving, left, comments: self.comments, identity }, report)
    }

    fn look_for_comment(&mut self, line: Line<'_>) {
        // A byte order mark may precede a comment on the first line.
        let mark = if line.number == 1 { BYTE_ORDER_MARK } else { b"" };
        let bytes = line.bytes.strip_prefix(mark).unwrap_or(line.bytes);
        if bytes.starts_with(b"#")
            && let Ok(Record::Comment(_)) = (Line { bytes, ..line }).record()
        {
            self.comments.add(bytes);
        }
    }
}

impl Document {
    /// Applies a record after all those of the file. Returns whether that changed anything.
    ///
    /// This method checks nothing. Readers skip an invalid node or clock, and the value that the record has replaced is
    /// lost. So check with [`Member::new`](crate::Member::new) and [`Policy::admit`] first.
    ///
    /// A `leave` has no effect: only an agent may leave.
    pub fn apply(&mut self, record: &Record<'_>) -> bool {
        if matches!(record, Record::Leave) {
            return false;
        }
        let rejoining = self.rejoining.apply(record);
        self.leaving.apply(record) || rejoining
    }

    /// Applies a record as if it preceded the last `leave`, for agents that rejoin after a leave. Returns whether that
    /// changed anything. Without a `leave` in the file, this is [`apply`](Self::apply).
    ///
    /// It has no effect on a node or clock that is also recorded after the `leave`, since the later record wins.
    /// A node that failed after the `leave` is an exception: it can become alive for agents that ignore the `leave`.
    pub fn apply_before_leave(&mut self, record: &Record<'_>) -> bool {
        if !self.left {
            return self.apply(record);
        }
        let Self { leaving, .. } = self;
        let is_alive = |name| leaving.addr_of(name).is_some();
        let seen_by_both = match *record {
            Record::Alive { name, .. } => is_alive(name),
            Record::NotAlive { name } | Record::Failed { name, .. } => {
                is_alive(name) || leaving.failed.contains(name)
            }
            Record::Clock(_) => leaving.clocks().clock > LamportTime(0),
            Record::EventClock(_) => leaving.last_event().is_some(),
            Record::QueryClock(_) => leaving.last_query().is_some(),
            _ => true,
        };
        !seen_by_both && self.rejoining.apply(record)
    }

    /// Removes a failed node under both settings, and returns whether there was one. An alive node stays.
    pub fn forget_failed(&mut self, name: Name<'_>) -> bool {
        let rejoining = self.rejoining.failed.remove(name);
        self.leaving.failed.remove(name) || rejoining
    }

    /// Replaces the identity that was read from the file.
    #[must_use]
    pub fn with_identity(self, identity: Identity) -> Self {
        Self { identity, ..self }
    }

    /// Returns whether the file has a `leave`, so that the two settings may read different states.
    #[must_use]
    pub const fn has_left(&self) -> bool {
        self.left
    }

    /// Returns the state under this setting.
    #[must_use]
    pub const fn state(&self, rejoin_after_leave: bool) -> &State {
        if rejoin_after_leave { &self.rejoining } else { &self.leaving }
    }

    /// Returns the comments in their order, without the `#`.
    pub fn comments(&self) -> impl Iterator<Item = &[u8]> {
        self.comments.lines.iter().map(|line| &line[1..])
    }

    /// Replaces all comments of the document. Pass the text of each comment without its leading `#`.
    ///
    /// A comment is dropped if it has a newline or begins with `@`, because it would not be read back as a comment. It
    /// is also dropped if it is longer than 60 KiB, or if the kept comments would exceed 8 MiB with it.
    #[must_use]
    pub fn with_comments<T: AsRef<[u8]>>(self, comments: impl IntoIterator<Item = T>) -> Self {
        let mut kept = Comments::default();
        for comment in comments {
            let line = [b"#", comment.as_ref()].concat();
            if matches!(Record::parse(&line), Ok(Record::Comment(_))) {
                kept.add(&line);
            } else {
                kept.dropped += 1;
            }
        }
        Self { comments: kept, ..self }
    }

    /// Returns the number of comments that were dropped: one over 60 KiB, or any after 8 MiB of them.
    #[must_use]
    pub const fn dropped_comments(&self) -> u64 {
        self.comments.dropped
    }

    /// Returns the new file in batches, sealed with this time.
    pub fn batches(&self, wall: UnixMillis) -> impl Iterator<Item = Vec<u8>> {
        let comments = self.comments.lines.iter().filter_map(|line| Record::parse(line).ok());
        [header(&self.identity, wall), marker(wall)]
            .into_iter()
            .chain(batches(comments, wall))
            .chain(batches(self.clocks_before_leave(), wall))
            .chain(batches(self.nodes_before_leave(), wall))
            .chain(clocks(&self.leaving, wall))
            .chain(batches(self.nodes_after_leave(), wall))
            .chain([marker(wall)])
    }

    /// Returns the clocks that only an agent that rejoins after a leave reads. Without a `leave` there are none.
    fn clocks_before_leave(&self) -> impl Iterator<Item = Record<'_>> {
        let seen_by_both =
            |record: &Record<'_>| self.leaving.clock_records().any(|other| other == *record);
        self.rejoining.clock_records().filter(move |record| self.left && !seen_by_both(record))
    }

    /// Returns the nodes that only such an agent reads, and the `leave`.
    fn nodes_before_leave(&self) -> impl Iterator<Item = Record<'_>> {
        let failed = self.rejoining.failed().filter(|node| !self.leaving.failed.contains(node.0));
        let alive = sorted(&self.rejoining)
            .filter(|(name, addr)| self.leaving.addr_of(*name) != Some(*addr));
        let seen = self.rejoining.seen_records();
        let records = failed.map(failed_record).chain(alive.map(alive_record)).chain(seen);
        self.left.then(|| records.chain([Record::Leave])).into_iter().flatten()
    }

    /// Returns the nodes that are read under both settings.
    fn nodes_after_leave(&self) -> impl Iterator<Item = Record<'_>> {
        let (failed, alive) = (self.leaving.failed(), sorted(&self.leaving));
        failed.map(failed_record).chain(alive.map(alive_record)).chain(self.leaving.seen_records())
    }
}

impl fmt::Debug for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Document");
        fields.field("identity", &self.identity).field("state", &self.leaving);
        // Without a `leave`, both settings read the same.
        if self.left {
            fields.field("state_if_rejoining", &self.rejoining);
        }
        fields.field("comments", &self.comments.lines.len()).finish_non_exhaustive()
    }
}

impl fmt::Debug for DocumentReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DocumentReader")
            .field("replay", &self.leaving)
            .field("comments", &self.comments.lines.len())
            .finish_non_exhaustive()
    }
}

/// Gives each node that both settings read the address that the rejoining agent reads.
///
/// After the `leave`, the file can have only one address. They differ only if the node was salvaged from damage there:
/// the rejoining agent knows it from before the `leave` and keeps the address of the undamaged line.
fn agree(leaving: &mut State, rejoining: &State) {
    let differing: Vec<(Box<[u8]>, Addr<'_>)> = leaving
        .alive()
        .filter_map(|(name, addr)| Some((name, addr, rejoining.addr_of(name)?)))
        .filter(|(_, addr, other)| addr != other)
        .map(|(name, _, other)| (name.as_bytes().into(), other))
        .collect();
    for (name, addr) in &differing {
        if let Ok(name) = Name::new(name) {
            leaving.apply(&Record::Alive { name, addr: *addr });
        }
    }
}

/// Returns the nodes by name, so that equal states give equal files.
fn sorted(state: &State) -> impl Iterator<Item = (Name<'_>, Addr<'_>)> {
    let mut nodes: Vec<_> = state.alive().collect();
    nodes.sort_unstable();
    nodes.into_iter()
}

fn alive_record<'a>((name, addr): (Name<'a>, Addr<'a>)) -> Record<'a> {
    Record::Alive { name, addr }
}

fn failed_record<'a>((name, addr, at): (Name<'a>, Addr<'a>, UnixMillis)) -> Record<'a> {
    Record::Failed { name, addr, at }
}
