//! Reads the file of a guard in one pass, and finds out whether it can be used.

use alloc::string::ToString;
use alloc::vec::Vec;

use snapshot_engine::{Document, DocumentReader, Mode, Policy, Replay, Report, State, Verdict};
use snapshot_format::{Addr, Block, Line, Name, Record as Parsed, Trust, UnixMillis};

use super::{KEYWORD, has_failed, life, parse, pool};
use crate::record::Life;
use crate::{Node, Record, Status};

/// Reads a file block by block. Unlike a [`Document`], it keeps the ids of any number of nodes.
#[derive(Debug)]
pub struct Reader {
    replay: Replay,
    /// Gets the comments that are not about nodes.
    head: DocumentReader,
    /// The comments about nodes, in the order of the file.
    nodes: Vec<Node>,
    life: Life,
    signs: Signs,
    failure: Failure,
    /// The positions in `nodes` of those whose line `#@failed` was lost in a crash.
    torn_failures: Vec<usize>,
}

/// What a file contains.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Contents {
    /// The nodes that could be read.
    pub record: Record,
    /// What a rewrite keeps besides the nodes: the name of the pool, other comments, and clocks.
    pub head: Document,
    /// Whether the record can be used.
    pub condition: Condition,
    /// The damage that was found.
    pub report: Report,
}

/// What the contents of a file show about its origin and its use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Condition {
    /// A guard has written it. Single lines may be damaged, and the last change may be lost.
    Usable,
    /// A guard has written it before it knew any node.
    Empty,
    /// A guard has written it, but it is cut short or none of its nodes is left.
    Ruined,
    /// It has no comment of a guard, and lines that only agents write.
    Foreign,
    /// It has no comment of a guard, and only nodes that a seal follows.
    Bare,
    /// It has no line about a node, and no clock.
    Blank,
}

/// What decides the condition of a file.
#[derive(Debug, Default)]
struct Signs {
    has_own_comments: bool,
    /// How many nodes must have a line, as the comments before the first such line say.
    announced: usize,
    /// The number of lines `alive` and `#@failed`.
    node_lines: usize,
    /// How many of them precede a seal, valid or not. `None` before the first seal.
    node_lines_at_seal: Option<usize>,
    /// Whether there is a clock, a coordinate or a `leave`, which agents write and guards do not.
    has_agent_lines: bool,
}

/// How much was read of the three unsealed lines that record a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    Nothing,
    Comment,
    NotAlive,
}

impl Reader {
    /// Creates a reader for the start of a file. For the seed see [`State::new`].
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let mut policy = Policy::default();
        // A cluster may have more members, and after an outage all of them have failed.
        policy.max_failed = usize::MAX;
        policy.rejoin_after_leave = true;
        Self {
            replay: Replay::new(Mode::Hardened, &policy, seed),
            head: DocumentReader::new(Mode::Hardened, &policy, seed),
            nodes: Vec::new(),
            life: Life::default(),
            signs: Signs::default(),
            failure: Failure::Nothing,
            torn_failures: Vec::new(),
        }
    }

    /// Reads the lines of a block, in order.
    pub fn block(&mut self, block: Block<'_>) {
        self.replay.block(block.clone());
        for line in block.lines {
            self.line(line, block.trust);
        }
    }

    /// Ends the file. `torn` has the bytes after the last newline.
    #[must_use]
    pub fn finish(mut self, torn: Option<Line<'_>>) -> Contents {
        self.lose_line();
        let (mut state, report) = self.replay.finish(torn);
        for node in self.torn_failures.iter().filter_map(|at| self.nodes.get(*at)) {
            let addr = node.addr.to_string();
            let (name, addr) = (Name::known(&node.name), Addr::known(addr.as_bytes()));
            state.apply(&Parsed::Failed { name, addr, at: node.last_seen });
        }
        let condition = self.signs.condition(&self.nodes, &state, &report);
        let (mut head, _) = self.head.finish(None);
        let is_node =
            |line: &Parsed<'_>| matches!(line, Parsed::Alive { .. } | Parsed::Failed { .. });
        for line in state.records().take_while(|line| !is_node(line)) {
            head.apply(&line);
        }
        // Nothing is appended for a node that stays a member, so it was alive at the last write.
        let written = report.last_seal.unwrap_or(UnixMillis(0));
        let nodes = self.nodes.into_iter().map(|node| match node.status {
            Status::Member => Node { last_seen: node.last_seen.max(written), ..node },
            _ => node,
        });
        let own = report.identity.node.as_deref();
        let mut record = Record::from_snapshot(own, &state, nodes, written);
        record.life = self.life;
        Contents { record, head, condition, report }
    }

    fn line(&mut self, line: Line<'_>, trust: Trust) {
        let is_sealed = matches!(trust, Trust::Sealed(_));
        // The zeros of a lost block can connect the start of one line with the end of another.
        let Some(parsed) = line.record().ok().filter(|_| is_sealed || !line.bytes.contains(&0))
        else {
            return self.lose_line();
        };
        let failure = core::mem::replace(&mut self.failure, Failure::Nothing);
        match parsed {
            Parsed::Comment(text) => {
                let text = text.as_bytes();
                self.signs.has_own_comments |=
                    text.starts_with(KEYWORD) || pool::named(text).is_some();
                if let Some(life) = life::parse(self.life, text) {
                    self.life = life;
                    return;
                }
                let Some(node) = parse(text) else { return self.head.line(line, trust) };
                self.signs.announced +=
                    usize::from(self.signs.node_lines == 0 && node.status.is_kept());
                if !is_sealed && has_failed(&node) {
                    self.failure = Failure::Comment;
                }
                self.nodes.push(node);
            }
            Parsed::NotAlive { name } => {
                let is_last = self.nodes.last().is_some_and(|node| name.is(&node.name));
                if failure == Failure::Comment && is_last {
                    self.failure = Failure::NotAlive;
                }
            }
            Parsed::Alive { .. } | Parsed::Failed { .. } => self.signs.node_lines += 1,
            Parsed::Seal(_) => self.signs.node_lines_at_seal = Some(self.signs.node_lines),
            Parsed::Format(_) | Parsed::Node(_) | Parsed::Cluster(_) => {}
            Parsed::Extension(_) => {
                self.failure = failure;
                self.lose_line();
            }
            _ => self.signs.has_agent_lines = true,
        }
    }

    /// Notes that the next line is lost. Without its line `#@failed`, a node that has just failed would be forgotten.
    fn lose_line(&mut self) {
        if core::mem::replace(&mut self.failure, Failure::Nothing) == Failure::NotAlive {
            self.torn_failures.extend(self.nodes.len().checked_sub(1));
        }
    }
}

impl Signs {
    fn condition(&self, nodes: &[Node], state: &State, report: &Report) -> Condition {
        let has_nodes = !state.is_empty() || state.failed_len() > 0;
        let are_sealed = self.node_lines_at_seal.is_some_and(|lines| lines > 0);
        if !self.has_own_comments {
            return match (self.has_agent_lines, has_nodes) {
                (false, false) => Condition::Blank,
                (false, true) if are_sealed => Condition::Bare,
                _ => Condition::Foreign,
            };
        }
        if report.verdict() == Verdict::Clean {
            let is_empty = nodes.is_empty() && !has_nodes;
            return if is_empty { Condition::Empty } else { Condition::Usable };
        }
        // A tool that removes a node keeps its comment. But the file of a tool has whole lines, and ends with a seal.
        let ends_early = report.torn.is_some() || self.node_lines_at_seal == Some(0);
        let is_cut = self.node_lines < self.announced && ends_early;
        let own = report.identity.node.as_deref();
        let has_owner = nodes.iter().any(|node| Some(&*node.name) == own);
        let is_void = !has_nodes && self.node_lines == 0 && (self.announced > 0 || !has_owner);
        if is_cut || is_void { Condition::Ruined } else { Condition::Usable }
    }
}
