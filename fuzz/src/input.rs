//! The compact notation of inputs: a few bytes for a long run, and one line for a valid seal.

use snapshot_format::{MAX_BATCH, MAX_LINE, MAX_NAME, Record, Sealer, UnixMillis};

/// The first byte of a run. The byte to repeat follows, then the index of a length in [`RUN_LENGTHS`].
pub const RUN: u8 = 0x1a;

/// The lengths of runs. Each is slightly below a limit, so that a few mutations exceed it.
///
/// The limits are, in order: zeros of a lost block, an excerpt, a host name, the part of a long line that is kept, a
/// coordinate, a name, a block of the write buffer, a batch, the decoder's buffer and a line.
pub const RUN_LENGTHS: [usize; 10] = [
    7,
    100,
    250,
    240,
    4_000,
    MAX_NAME - 4,
    64 * 1024 - 60,
    MAX_BATCH - 60,
    MAX_BATCH + 64 * 1024 - 60,
    MAX_LINE - 20,
];

/// The maximum size of an expanded input: two lines that are too long, and some more lines.
pub const MAX_STRETCHED: usize = 2 * MAX_LINE + MAX_BATCH;

/// A line that [`expand`] replaces by a valid seal, because a fuzzer cannot guess checksums.
pub const SEAL_MARK: &[u8] = b"#@seal";

/// The time in every generated seal.
pub(crate) const SEALED_AT: UnixMillis = UnixMillis(1_763_867_000_000);

/// Expands the runs of an input.
///
/// Invalid runs, and those that would make the result longer than [`MAX_STRETCHED`], are copied unchanged. So is a run of
/// newlines: no limit needs a million empty lines, and their checks would make it a slow input.
#[must_use]
pub fn stretch(input: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(input.len());
    let mut rest = input;
    while let Some((&first, after)) = rest.split_first() {
        let length = |index: &u8| RUN_LENGTHS.get(usize::from(*index));
        if first == RUN
            && let [byte, index, after @ ..] = after
            && *byte != b'\n'
            && let Some(&length) = length(index)
            && out.len() + length + after.len() <= MAX_STRETCHED
        {
            out.resize(out.len() + length, *byte);
            rest = after;
        } else {
            out.push(first);
            rest = after;
        }
    }
    out
}

/// Expands the runs of an input and replaces each [`SEAL_MARK`] by a valid seal.
#[must_use]
pub fn expand(input: &[u8]) -> Vec<u8> {
    let stretched = stretch(input);
    let mut file = Vec::with_capacity(stretched.len());
    let mut run_start = 0;
    for line in stretched.split_inclusive(|&byte| byte == b'\n') {
        let Some(text) = line.strip_suffix(b"\n") else {
            file.extend_from_slice(line);
            break;
        };
        if text == SEAL_MARK {
            let seal = seal_of(&file[run_start..]);
            seal.encode(&mut file);
            run_start = file.len();
        } else {
            file.extend_from_slice(line);
            let seals =
                text.len() <= MAX_LINE && matches!(Record::parse(text), Ok(Record::Seal(_)));
            run_start = if seals { file.len() } else { run_start };
        }
    }
    file
}

fn seal_of(batch: &[u8]) -> Record<'static> {
    let mut sealer = Sealer::new();
    sealer.update(batch);
    Record::Seal(sealer.seal(SEALED_AT))
}

/// Writes a file in which every line is covered by a seal.
#[derive(Default)]
pub(crate) struct Batches {
    file: Vec<u8>,
    sealer: Sealer,
    line: Vec<u8>,
    /// Whether the current batch has any lines.
    open: bool,
}

impl Batches {
    /// Appends a record, and seals the batch first if it is full. A record that is too long for a batch is skipped.
    pub(crate) fn add(&mut self, record: &Record<'_>) {
        self.line.clear();
        record.encode(&mut self.line);
        if !self.sealer.fits(self.line.len()) {
            self.seal();
        }
        if self.sealer.fits(self.line.len()) {
            self.sealer.update(&self.line);
            self.file.extend_from_slice(&self.line);
            self.open = true;
        }
    }

    /// Ends the current batch with a seal, unless it is empty.
    pub(crate) fn seal(&mut self) {
        if std::mem::take(&mut self.open) {
            Record::Seal(self.sealer.seal(SEALED_AT)).encode(&mut self.file);
        }
    }

    pub(crate) fn into_file(mut self) -> Vec<u8> {
        self.seal();
        self.file
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_expanded() {
        assert_eq!(stretch(b"a\x1ax\x00b"), b"axxxxxxxb");
        assert_eq!(stretch(b"a\x1ax\xffb\x1a"), b"a\x1ax\xffb\x1a");
        assert_eq!(stretch(b"\x1a\n\x09"), b"\x1a\n\x09");
        let most = stretch(&[RUN, b'x', 9].repeat(3));
        assert_eq!(most.len(), 2 * (MAX_LINE - 20) + 3);
    }

    #[test]
    fn marks_become_valid_seals() {
        let file = expand(b"clock: 1\n#@seal\n#@seal: 1 1 00000000\nclock: 2\n#@seal\nx");
        let text = String::from_utf8(file).unwrap();
        let lens: Vec<_> = text.lines().filter_map(|line| line.strip_prefix("#@seal: ")).collect();
        assert_eq!(lens.len(), 3);
        assert!(lens[0].starts_with("9 ") && lens[2].starts_with("9 "), "{text}");
        assert!(text.ends_with("\nx"));
    }
}
