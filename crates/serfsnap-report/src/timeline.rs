//! Reads a file and collects how its state changed from line to line.

use std::collections::HashMap;

use serfsnap_analysis::diagnosis::fault::{self, Fault};
use serfsnap_analysis::diagnosis::misread;
use serfsnap_analysis::diagnosis::owner::Shared;
use serfsnap_analysis::diagnosis::startup::Startup;
use serfsnap_files::failure::Failure;
use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::snapshot::blocks::for_each_block;
use serfsnap_files::snapshot::clock::Clock;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::reading::Reading;
use serfsnap_files::snapshot::rules::Rules;
use snapshot_engine::{FindingKind, Mode, Replay, Report, State};
use snapshot_format::{Block, Line, Record, Trust};

use crate::samples::{Histogram, Point, Samples};

/// The state of a file, and how it changed.
pub(crate) struct Timeline {
    pub state: State,
    pub report: Report,
    pub startup: Startup,
    pub faults: Vec<Fault>,
    pub(crate) points: Vec<Point>,
    pub bytes: Bytes,
    /// All nodes that the file has ever named.
    pub nodes: HashMap<Box<[u8]>, NodeHistory>,
}

/// The history of a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeHistory {
    /// Number of times that it became alive, and that it failed or left.
    pub joins: u32,
    pub(crate) losses: u32,
    is_alive: bool,
    /// The last line about it, and the time of its seal.
    pub line: u64,
    pub at_ms: Option<u64>,
    /// Offset and length of its last `alive` line and its last `#@failed` line.
    alive_at: (u64, u64),
    failed_at: (u64, u64),
}

/// The bytes of each kind, by their position in the file.
pub(crate) struct Bytes {
    /// Lines that the current state comes from.
    pub live: Histogram,
    /// Seals, identity and other comments.
    pub(crate) frame: Histogram,
    /// All bytes of the file.
    pub all: Histogram,
    /// Bytes with a finding.
    pub damaged: Histogram,
}

impl Timeline {
    /// Reads a file to its end.
    pub(crate) fn read(argument: FileArgument<'_>, rules: Rules) -> Result<Self, Failure> {
        let mut input = Input::open(argument.path(), rules.reader)?;
        let mut reader = Reader::new(rules);
        let mut serf = Replay::new(Mode::Serf, &rules.policy(), random_seed());
        // An agent cannot read UTF-16, so it must not see the converted text.
        let compares = rules.reader.mode() == Mode::Hardened && !input.is_utf16();
        let decoder = for_each_block(&mut input, |block| {
            if compares {
                serf.block(block.clone());
            }
            reader.block(block);
            Ok(())
        })?;
        let torn = decoder.torn();
        if let Some(torn) = &torn {
            reader.bytes.all.add(torn.offset, torn.len);
        }
        let (state, report) = reader.replay.finish(torn);
        let rejoining = reader.rejoining.map(|replay| replay.finish(torn).0);
        // An approximation: `revive` also finds nodes that were alive before the owner left.
        let has_removed_nodes = reader.nodes.values().any(|history| history.losses > 0);
        let reading = Reading {
            state,
            report,
            rejoining,
            has_removed_nodes,
            last_line: None,
            itself: None,
            without_port: None,
        };
        let shared = Shared::default();
        let misread =
            misread::compare(&input, argument, &shared, rules, &reading, &serf.finish(torn).0);
        let startup = Startup::new(argument, &shared, rules, &reading).with_misread(misread);
        let faults = fault::of_file(argument, rules, &reading, &startup);
        let Reading { state, report, .. } = reading;
        let mut bytes = reader.bytes;
        add_live(&mut bytes, &state, &reader.nodes, &reader.last);
        let (points, nodes) = (reader.samples.finish(), reader.nodes);
        Ok(Self { state, report, startup, faults, points, bytes, nodes })
    }
}

struct Reader {
    replay: Replay,
    /// The state for an agent that rejoins after a leave; it differs from the first leave on.
    rejoining: Option<Replay>,
    rejoin_after_leave: bool,
    samples: Samples,
    bytes: Bytes,
    nodes: HashMap<Box<[u8]>, NodeHistory>,
    /// Offset and length of the last line of each clock, and of the last coordinate.
    last: [(u64, u64); 4],
}

impl Reader {
    fn new(rules: Rules) -> Self {
        let bytes = Bytes {
            live: Histogram::new(),
            frame: Histogram::new(),
            all: Histogram::new(),
            damaged: Histogram::new(),
        };
        Self {
            replay: Replay::new(rules.reader.mode(), &rules.policy(), random_seed()),
            rejoining: None,
            rejoin_after_leave: rules.rejoins(),
            samples: Samples::new(),
            bytes,
            nodes: HashMap::new(),
            last: [(0, 0); 4],
        }
    }

    fn block(&mut self, block: Block<'_>) {
        let at_ms = match block.trust {
            Trust::Sealed(seal) => Some(seal.at.0),
            _ => None,
        };
        for line in block.lines {
            let leaves = matches!(line.bytes, b"leave" | b"leave\r");
            if leaves && !self.rejoin_after_leave && self.rejoining.is_none() {
                self.rejoining = Some(self.replay.clone());
            }
            if let Some(rejoining) = self.rejoining.as_mut().filter(|_| !leaves) {
                rejoining.line(&line, block.trust);
            }
            let finding = self.replay.line(&line, block.trust);
            let span = (line.offset, line.len + 1);
            self.bytes.all.add(span.0, span.1);
            if let Some(finding) = finding {
                // The finding of an invalid seal covers all lines under that seal.
                let len =
                    if finding.kind == FindingKind::LineTooLong { line.len } else { finding.len };
                self.bytes.damaged.add(finding.offset, len + 1);
            }
            self.note(&line, span, at_ms);
            self.sample(&line, at_ms);
        }
    }

    fn note(&mut self, line: &Line<'_>, span: (u64, u64), at_ms: Option<u64>) {
        match line.record() {
            Ok(Record::Alive { name, .. }) => {
                self.update_history(name.as_bytes(), line, at_ms, |history| {
                    history.joins += u32::from(!history.is_alive);
                    history.is_alive = true;
                    history.alive_at = span;
                });
            }
            Ok(Record::NotAlive { name }) => {
                self.update_history(name.as_bytes(), line, at_ms, |history| {
                    history.losses += u32::from(history.is_alive);
                    history.is_alive = false;
                });
            }
            Ok(Record::Failed { name, .. }) => {
                self.update_history(name.as_bytes(), line, at_ms, |history| {
                    history.failed_at = span;
                });
            }
            Ok(Record::Clock(_)) => self.last[0] = span,
            Ok(Record::EventClock(_)) => self.last[1] = span,
            Ok(Record::QueryClock(_)) => self.last[2] = span,
            Ok(Record::Coordinate(_)) => self.last[3] = span,
            Ok(_) if line.bytes.starts_with(b"#") => self.bytes.frame.add(span.0, span.1),
            _ => {}
        }
    }

    /// Updates the history of the node in this line.
    fn update_history(
        &mut self,
        name: &[u8],
        line: &Line<'_>,
        at_ms: Option<u64>,
        note: impl FnOnce(&mut NodeHistory),
    ) {
        let take = |history: &mut NodeHistory| {
            (history.line, history.at_ms) = (line.number, at_ms);
            note(history);
        };
        // Most nodes are already in the map, so this lookup avoids copying their names.
        if let Some(history) = self.nodes.get_mut(name) {
            return take(history);
        }
        let mut history = NodeHistory::default();
        take(&mut history);
        self.nodes.insert(name.into(), history);
    }

    fn sample(&mut self, line: &Line<'_>, at_ms: Option<u64>) {
        let state = self.replay.state();
        let (alive, failed) = (state.len() as u64, state.failed_len() as u64);
        let clocks = Clock::ALL.map(|clock| clock.time(state.clocks()).0);
        self.samples.add(Point {
            line: line.number,
            at_ms,
            alive,
            min_alive: alive,
            failed,
            clocks,
        });
    }
}

/// Marks the lines that the current state comes from as live.
fn add_live(
    bytes: &mut Bytes,
    state: &State,
    nodes: &HashMap<Box<[u8]>, NodeHistory>,
    last: &[(u64, u64); 4],
) {
    let alive = state.alive().filter_map(|(name, _)| Some(nodes.get(name.as_bytes())?.alive_at));
    let failed =
        state.failed().filter_map(|(name, ..)| Some(nodes.get(name.as_bytes())?.failed_at));
    for (offset, len) in alive.chain(failed).chain(last.iter().copied()) {
        bytes.live.add(offset, len);
    }
    let end = bytes.all.bars.len() as u64 * bytes.all.step;
    for histogram in [&mut bytes.live, &mut bytes.frame, &mut bytes.damaged] {
        histogram.extend_to(end);
    }
}
