//! Reads FILE to its end in one pass.

use std::io::{self, Read};

use snapshot_engine::{Mode, Replay, Report, State};
use snapshot_format::{Block, Decoder};

use crate::failure::Failure;
use crate::read::input::Input;
use crate::read::last_line;
use crate::read::rules::{Reader, Rules};
use crate::read::self_records::{LogOwner, SelfRecords};
use crate::seed::random_seed;

/// What an agent recovers from a file by one set of rules.
pub(crate) struct Reading {
    pub(crate) state: State,
    pub(crate) report: Report,
    /// The state for an agent with `rejoin_after_leave`, if it differs.
    pub(crate) rejoining: Option<State>,
    /// Whether a line removes a node after the owner's last leave, so that older lines may still have it.
    pub(crate) strikes_out: bool,
    /// The last line, if it has no newline but is complete.
    pub(crate) last_line: Option<Vec<u8>>,
    /// The owner that the log of a pipe shows; a file can be read again for it.
    pub(crate) itself: Option<LogOwner>,
}

impl Reading {
    /// Reads FILE to its end.
    pub(crate) fn new(input: &mut Input, rules: Rules) -> Result<Self, Failure> {
        let mut reader = ReadingReader::new(rules, input);
        let decoder = for_each_block(input, |block| {
            reader.block(block);
            Ok(())
        })?;
        Ok(reader.finish(&decoder))
    }

    /// Reads FILE by the rules and by those of the other mode.
    ///
    /// It takes only one pass, because a pipe cannot be read again, and a live file can change in between.
    pub(crate) fn with_other_mode(
        input: &mut Input,
        rules: Rules,
    ) -> Result<(Self, State), Failure> {
        let other = match rules.reader.mode() {
            Mode::Hardened => Mode::Serf,
            Mode::Serf => Mode::Hardened,
        };
        let mut reader = ReadingReader::new(rules, input);
        let mut other = Replay::new(other, &rules.policy(), random_seed());
        // An agent cannot read UTF-16, so it must not see the converted text.
        let is_unreadable = input.is_utf16();
        let decoder = for_each_block(input, |block| {
            if !is_unreadable {
                other.block(block.clone());
            }
            reader.block(block);
            Ok(())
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
    rejoins: bool,
    /// A copy from before the first `leave`, which skips every leave.
    rejoining: Option<Replay>,
    strikes_out: bool,
    itself: Option<SelfRecords>,
}

impl ReadingReader {
    fn new(rules: Rules, input: &Input) -> Self {
        let replay = Replay::new(rules.reader.mode(), &rules.policy(), random_seed());
        let itself = (!input.is_regular()).then(SelfRecords::new);
        Self { replay, rejoins: rules.rejoins(), rejoining: None, strikes_out: false, itself }
    }

    fn block(&mut self, block: Block<'_>) {
        if let Some(itself) = &mut self.itself {
            itself.lines(block.lines.clone());
        }
        // Replaying a whole block is faster than line by line, and nearly no block has a `leave`.
        let bytes = block.lines.remainder();
        // A search for the whole word `leave` would stop at every `alive`, which has its `v` at the same place.
        // The other patterns find a `leave` with typing mistakes.
        if ![b"\nl", b"\nL", b"\n ", b"\n\t"].iter().any(|begin| may_have(bytes, *begin)) {
            self.strikes_out |= may_have(bytes, b"\nnot-alive: ");
            if let Some(rejoining) = &mut self.rejoining {
                rejoining.block(block.clone());
            }
            self.replay.block(block);
            return;
        }
        let Block { trust, lines } = block;
        for line in lines {
            // Spaces and letter case do not matter: without a seal they are typing mistakes, and under a seal such a
            // line is not a record.
            let leaves = line.bytes.trim_ascii().eq_ignore_ascii_case(b"leave");
            if leaves && !self.rejoins && self.rejoining.is_none() {
                self.rejoining = Some(self.replay.clone());
            }
            self.strikes_out =
                !leaves && (self.strikes_out || line.bytes.starts_with(b"not-alive: "));
            self.replay.line(&line, trust);
            if let Some(rejoining) = &mut self.rejoining
                && !leaves
            {
                rejoining.line(&line, trust);
            }
        }
    }

    fn finish(self, decoder: &Decoder) -> Reading {
        let (state, report) = self.replay.finish(decoder.torn());
        let rejoining = self.rejoining.map(|replay| replay.finish(decoder.torn()).0);
        let itself = self.itself.and_then(SelfRecords::finish);
        let known = rejoining.as_ref().unwrap_or(&state);
        let torn = decoder.torn();
        let last_line = torn.and_then(|torn| last_line::whole(torn.bytes, known, &report));
        Reading { state, report, rejoining, strikes_out: self.strikes_out, last_line, itself }
    }
}

/// Returns whether a line may begin with the bytes that follow the newline in `begin`.
fn may_have(bytes: &[u8], begin: &[u8]) -> bool {
    bytes.starts_with(&begin[1..]) || memchr::memmem::find(bytes, begin).is_some()
}

/// Calls `each` with every block, and returns the decoder, which knows the torn end.
///
/// Unlike `snapshot_io::read_blocks`, it stops if `each` fails, as with a closed pipe.
pub(crate) fn for_each_block(
    input: &mut Input,
    mut each: impl FnMut(Block<'_>) -> io::Result<()>,
) -> Result<Decoder, Failure> {
    let mut decoder = Decoder::new();
    loop {
        let read = match input.read(decoder.space()) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            read => read.map_err(|error| input.failure(&error))?,
        };
        decoder.filled(read);
        while let Some(block) = decoder.next_block() {
            each(block)?;
        }
        if read == 0 {
            return Ok(decoder);
        }
    }
}
