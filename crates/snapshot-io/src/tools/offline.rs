//! Reading whole files from any source, for tools.

use std::io::{self, Read};

use snapshot_engine::{Document, DocumentReader, Mode, Replay, Report, State};
use snapshot_format::{Block, Decoder};

use crate::tools::FromUtf16;

/// Maximum number of consecutive interruptions. Signals never arrive this often, and a source that is always
/// interrupted must not block its reader forever.
pub(crate) const MAX_INTERRUPTIONS: usize = 100;

/// Reads a snapshot from any source to its end. Apart from the state, this takes constant memory.
///
/// UTF-16 is converted as in [`read_blocks`], except in [`Mode::Serf`]: Serf does not convert it.
///
/// # Errors
/// The error of the source. A read error never counts as the end of the file.
pub fn replay(from: impl Read, mut replay: Replay) -> io::Result<(State, Report)> {
    let decoder = read_in_mode(from, replay.mode(), |block| replay.block(block))?;
    Ok(replay.finish(decoder.torn()))
}

/// Reads a snapshot with both settings of `rejoin_after_leave`.
///
/// # Errors
/// As [`replay`].
pub fn read_document(
    from: impl Read,
    mut reader: DocumentReader,
) -> io::Result<(Document, Report)> {
    let decoder = read_in_mode(from, reader.mode(), |block| reader.block(block))?;
    Ok(reader.finish(decoder.torn()))
}

/// Calls `each` for every block of a source. The returned decoder has the torn end.
///
/// UTF-16 with a byte-order mark is converted to UTF-8, see [`FromUtf16`].
///
/// # Errors
/// As [`replay`].
pub fn read_blocks(from: impl Read, each: impl FnMut(Block<'_>)) -> io::Result<Decoder> {
    read_in_mode(from, Mode::Hardened, each)
}

/// Does what [`read_blocks`] does, but stops at the first error of `each`.
///
/// # Errors
/// As [`replay`], and that of `each`.
pub fn try_read_blocks(
    from: impl Read,
    each: impl FnMut(Block<'_>) -> io::Result<()>,
) -> io::Result<Decoder> {
    decode(FromUtf16::new(from), each)
}

fn read_in_mode(
    from: impl Read,
    mode: Mode,
    mut each: impl FnMut(Block<'_>),
) -> io::Result<Decoder> {
    let from = match mode {
        Mode::Hardened => FromUtf16::new(from),
        Mode::Serf => FromUtf16::unconverted(from),
    };
    decode(from, |block| {
        each(block);
        Ok(())
    })
}

fn decode(
    mut from: impl Read,
    mut each: impl FnMut(Block<'_>) -> io::Result<()>,
) -> io::Result<Decoder> {
    let mut decoder = Decoder::new();
    let mut interruptions = 0;
    loop {
        let read = match from.read(decoder.space()) {
            Err(error)
                if error.kind() == io::ErrorKind::Interrupted
                    && interruptions < MAX_INTERRUPTIONS =>
            {
                interruptions += 1;
                continue;
            }
            read => read?,
        };
        interruptions = 0;
        decoder.filled(read);
        while let Some(block) = decoder.next_block() {
            each(block)?;
        }
        if read == 0 {
            return Ok(decoder);
        }
    }
}
