//! Reads the lines of a growing file, each as soon as its trust is known.

use std::io;

use serfsnap_analysis::state::tracker::{Step, Tracker};
use serfsnap_files::failure::Failure;
use serfsnap_files::limits::{MIB, SKIPPED_BYTES};
use serfsnap_files::snapshot::rules::Rules;
use serfsnap_files::snapshot::size;
use snapshot_engine::State;
use snapshot_format::{Decoder, Line, Lines, Trust, UnixMillis};

use crate::commands::follow::source::Source;
use crate::commands::follow::wait::Wait;

/// In this module, only the output returns bare I/O errors.
type Written = io::Result<()>;

/// The state up to now, and the bytes that are not decoded yet.
pub(crate) struct Tail {
    tracker: Tracker,
    decoder: Decoder,
    /// Number of lines and bytes before the first byte of the decoder.
    lines: u64,
    bytes: u64,
    /// Whether the file has seals, so that complete lines wait for theirs.
    sealed: bool,
    /// Whether the last read returned nothing.
    quiet: bool,
}

impl Tail {
    pub(crate) fn new(rules: Rules, source: &Source) -> Self {
        let (tracker, decoder) = (Tracker::new(rules, source.file()), Decoder::new());
        Self { tracker, decoder, lines: 0, bytes: 0, sealed: false, quiet: false }
    }

    pub(crate) const fn state(&self) -> &State {
        self.tracker.state()
    }

    /// Returns whether complete lines wait for a seal.
    pub(crate) fn holds_lines(&self) -> bool {
        held(&self.decoder).is_some()
    }

    /// Reads to the current end, or until a signal arrives; returns whether a pipe has ended.
    ///
    /// In a file without seals, complete lines are passed on at once. In a file with seals, the seal of new lines is
    /// probably being written, so they are passed on only after a read that returned nothing.
    pub(crate) fn read(
        &mut self,
        source: &mut Source,
        wait: &Wait,
        mut each: impl FnMut(&Step<'_>, Option<UnixMillis>) -> Written,
    ) -> Result<bool, Failure> {
        let mut some = false;
        loop {
            let read = source.read(self.decoder.space())?;
            if read == 0 {
                break;
            }
            some = true;
            self.decoder.filled(read);
            while let Some(block) = self.decoder.next_block() {
                let trust = block.trust;
                self.sealed |= matches!(trust, Trust::Sealed(_));
                let (lines, bytes, tracker) = (self.lines, self.bytes, &mut self.tracker);
                for line in block.lines {
                    track(tracker, &moved(&line, lines, bytes), trust, &mut each)
                        .map_err(Failure::output)?;
                }
            }
            size::limit().check_state(self.state()).map_err(|error| source.failure(error))?;
            if !source.is_file()
                && let Some(line) = self.decoder.torn()
                && line.len > SKIPPED_BYTES as u64
            {
                let (number, mib) = (line.number + self.lines, SKIPPED_BYTES / MIB);
                return Err(source.failure(format!(
                    "line {number} has more than {mib} MiB; check that this is a snapshot"
                )));
            }
            // Reading more from a pipe could block.
            if !source.is_file() || wait.is_over() {
                break;
            }
        }
        let ended = !some && !source.is_file();
        self.quiet = !some;
        if self.quiet || !self.sealed {
            self.release_held(each).map_err(Failure::output)?;
        }
        Ok(ended)
    }

    /// Passes on complete lines without waiting for their seal.
    pub(crate) fn release_held(
        &mut self,
        mut each: impl FnMut(&Step<'_>, Option<UnixMillis>) -> Written,
    ) -> Written {
        let Some((held, whole)) = held(&self.decoder) else { return Ok(()) };
        let (number, offset) = (held.number + self.lines - 1, held.offset + self.bytes);
        let (whole, mut rest) = held.bytes.split_at(whole);
        let mut count = 0;
        for line in Lines::new(whole) {
            count += 1;
            track(&mut self.tracker, &moved(&line, number, offset), Trust::Unsealed, &mut each)?;
        }
        let mut decoder = Decoder::new();
        while !rest.is_empty() {
            let space = decoder.space();
            let len = space.len().min(rest.len());
            space[..len].copy_from_slice(&rest[..len]);
            decoder.filled(len);
            // The rest is the beginning of one line, so it contains no block.
            while decoder.next_block().is_some() {}
            rest = &rest[len..];
        }
        self.lines = number + count;
        self.bytes = offset + whole.len() as u64;
        self.decoder = decoder;
        Ok(())
    }
}

/// Returns the bytes in the decoder and the length of their complete lines, if there are any.
fn held(decoder: &Decoder) -> Option<(Line<'_>, usize)> {
    // Of a line that is too long, the decoder keeps only the first bytes, which have no newline.
    let held = decoder.torn()?;
    let whole = memchr::memrchr(b'\n', held.bytes)?;
    Some((held, whole + 1))
}

/// Returns the line with its position in the whole file.
fn moved<'a>(line: &Line<'a>, lines: u64, bytes: u64) -> Line<'a> {
    Line { number: line.number + lines, offset: line.offset + bytes, ..*line }
}

fn track(
    tracker: &mut Tracker,
    line: &Line<'_>,
    trust: Trust,
    each: &mut impl FnMut(&Step<'_>, Option<UnixMillis>) -> Written,
) -> Written {
    let at = match trust {
        Trust::Sealed(seal) => Some(seal.at),
        Trust::Unsealed | Trust::Damaged(_) => None,
    };
    each(&tracker.line(line, trust), at)
}
