//! Reads FILE to its end in one pass.

use std::io;

use snapshot_engine::{Mode, Replay, Report, State};
use snapshot_format::{Block, Decoder, Line};

use crate::failure::Failure;
use crate::hash_seed::random_seed;
use crate::snapshot::blocks::read_ahead;
use crate::snapshot::input::Input;
use crate::snapshot::last_line;
use crate::snapshot::rules::{Reader, Rules};
use crate::snapshot::self_records::{self, LogOwner};
use crate::snapshot::size;

/// What an agent recovers from a file by one set of rules.
pub struct Reading {
    pub state: State,
    pub report: Report,
    /// The state for an agent with `rejoin_after_leave`, if it differs.
    pub rejoining: Option<State>,
    /// Whether a line removes a node after the owner's last leave, so that older lines may still have it.
    pub has_removed_nodes: bool,
    /// The last line, if it has no newline but is complete.
    pub last_line: Option<Vec<u8>>,
    /// The owner that the log of a pipe shows; a file can be read again for it.
    pub itself: Option<LogOwner>,
    /// The name and the host of a node without a port, if the file does not show that port.
    pub without_port: Option<(Vec<u8>, Vec<u8>)>,
}

impl Reading {
    /// Reads FILE to its end.
    pub fn new(input: &mut Input, rules: Rules) -> Result<Self, Failure> {
        let mut reader = ReadingReader::new(rules, input);
        let decoder = read_ahead(input, &mut |block| reader.block(block))?;
        Ok(reader.finish(&decoder))
    }

    /// Reads FILE by the rules and by those of the other mode.
    ///
    /// It takes only one pass, because a pipe cannot be read again, and a live file can change in between.
    pub fn with_other_mode(input: &mut Input, rules: Rules) -> Result<(Self, State), Failure> {
        let other = match rules.reader.mode() {
            Mode::Hardened => Mode::Serf,
            Mode::Serf => Mode::Hardened,
        };
        let mut reader = ReadingReader::new(rules, input);
        let mut other = Replay::new(other, &rules.policy(), random_seed());
        // An agent cannot read UTF-16, so it must not see the converted text.
        let is_unreadable = input.is_utf16();
        let decoder = read_ahead(input, &mut |block| {
            if !is_unreadable {
                other.block(block.clone());
            }
            size::limit().check_state(other.state())?;
            reader.block(block)
        })?;
        let (mut other, _) = other.finish(decoder.torn());
        if input.is_raw_utf16() && input.is_regular() {
            // The hardened reader needs the converted text.
            let mut rules = rules;
            rules.reader = Reader::Ours;
            other = Self::new(&mut Input::open(&input.path, Reader::Ours)?, rules)?.state;
        }
        Ok((reader.finish(&decoder), other))
    }
}

struct ReadingReader {
    replay: Replay,
    rejoin_after_leave: bool,
    /// A copy from before the first `leave`, which skips every leave.
    rejoining: Option<Replay>,
    has_removed_nodes: bool,
    /// The first lines of a pipe.
    head: Option<Vec<u8>>,
}

impl ReadingReader {
    fn new(rules: Rules, input: &Input) -> Self {
        let replay = Replay::new(rules.reader.mode(), &rules.policy(), random_seed());
        let head = (!input.is_regular()).then(Vec::new);
        Self {
            replay,
            rejoin_after_leave: rules.rejoins(),
            rejoining: None,
            has_removed_nodes: false,
            head,
        }
    }

    /// Fails if the file has too many nodes.
    fn block(&mut self, block: Block<'_>) -> io::Result<()> {
        self.replay_block(block);
        let mut replays = self.rejoining.iter().chain([&self.replay]);
        replays.try_for_each(|replay| size::limit().check_state(replay.state()))
    }

    fn replay_block(&mut self, block: Block<'_>) {
        if let Some(head) = &mut self.head {
            self_records::keep(head, block.lines.clone());
        }
        // Line numbers, or 0: the leave at which the copy was made, and the last leave.
        let (mut copied_at, mut left_at) = (0, 0);
        self.replay.watch_block(block.clone(), &mut |replay, line| {
            if leaves(line) {
                left_at = line.number;
                if !self.rejoin_after_leave && self.rejoining.is_none() {
                    (self.rejoining, copied_at) = (Some(replay.clone()), line.number);
                }
            }
        });
        let after = |number| block.lines.clone().filter(move |line| line.number > number);
        self.has_removed_nodes = (self.has_removed_nodes && left_at == 0)
            || after(left_at).any(|line| line.bytes.starts_with(b"not-alive: "));
        let Some(rejoining) = &mut self.rejoining else { return };
        if left_at == 0 {
            return rejoining.block(block);
        }
        for line in after(copied_at).filter(|line| !leaves(line)) {
            rejoining.line(&line, block.trust);
        }
    }

    fn finish(self, decoder: &Decoder) -> Reading {
        let without_port = self.rejoining.as_ref().unwrap_or(&self.replay).node_with_unknown_port();
        let without_port =
            without_port.map(|(name, host)| (name.as_bytes().into(), host.as_bytes().into()));
        let (state, report) = self.replay.finish(decoder.torn());
        let rejoining = self.rejoining.map(|replay| replay.finish(decoder.torn()).0);
        let itself = self.head.and_then(|head| LogOwner::of_head(&head));
        let known = rejoining.as_ref().unwrap_or(&state);
        let torn = decoder.torn();
        let last_line = torn.and_then(|torn| last_line::whole(torn.bytes, known, &report));
        Reading {
            state,
            report,
            rejoining,
            has_removed_nodes: self.has_removed_nodes,
            last_line,
            itself,
            without_port,
        }
    }
}

/// Returns whether a line is a `leave`.
///
/// Spaces and letter case do not matter: without a seal they are typing mistakes, and under a seal such a line is not a
/// record.
fn leaves(line: &Line<'_>) -> bool {
    line.bytes.trim_ascii().eq_ignore_ascii_case(b"leave")
}
