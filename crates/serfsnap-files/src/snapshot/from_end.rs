//! Reads the lines of a file from its end, because the last record of a node is usually near it.

use std::io::{self, Read, Seek, SeekFrom};
use std::ops::ControlFlow;

use snapshot_format::MAX_LINE;

/// The number of bytes that are read at once. The allocator reuses memory of this size.
const PIECE: usize = 64 * 1024;

/// Calls `each` with every line that ends with a newline, the last one first, until it breaks.
///
/// Skips lines of more than [`MAX_LINE`] bytes, which are not records.
pub fn lines(
    file: &mut (impl Read + Seek),
    each: impl FnMut(&[u8]) -> ControlFlow<()>,
) -> io::Result<()> {
    in_pieces(file, PIECE, each)
}

fn in_pieces(
    file: &mut (impl Read + Seek),
    piece: usize,
    mut each: impl FnMut(&[u8]) -> ControlFlow<()>,
) -> io::Result<()> {
    let mut start = file.seek(SeekFrom::End(0))?;
    // The end of a line that begins before `start`.
    let mut rest = Vec::new();
    // False for the bytes after the last newline, and for a line that is too long.
    let mut is_line = false;
    while start > 0 {
        let mut bytes = vec![0; usize::try_from(start).unwrap_or(piece).min(piece)];
        start -= bytes.len() as u64;
        file.seek(SeekFrom::Start(start))?;
        file.read_exact(&mut bytes)?;
        bytes.append(&mut rest);
        while let Some(newline) = memchr::memrchr(b'\n', &bytes) {
            let line = &bytes[newline + 1..];
            if is_line && line.len() <= MAX_LINE && each(line).is_break() {
                return Ok(());
            }
            is_line = true;
            bytes.truncate(newline);
        }
        is_line &= bytes.len() <= MAX_LINE;
        rest = if is_line { bytes } else { Vec::new() };
    }
    if is_line {
        let _ = each(&rest);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;

    #[track_caller]
    fn check(file: &[u8], expect: &[&[u8]]) {
        for piece in 1..=file.len() + 1 {
            let mut found = Vec::new();
            let each = |line: &[u8]| {
                found.push(line.to_vec());
                ControlFlow::Continue(())
            };
            in_pieces(&mut Cursor::new(file), piece, each).unwrap();
            assert_eq!(found, expect, "in pieces of {piece}");
        }
    }

    #[test]
    fn the_last_line_comes_first() {
        check(b"", &[]);
        check(b"torn", &[]);
        check(b"\n", &[b""]);
        check(b"a\nbcd\n\nef\n", &[b"ef", b"", b"bcd", b"a"]);
        check(b"a\nbcd\ntorn", &[b"bcd", b"a"]);
    }

    #[test]
    fn only_a_line_that_is_too_long_is_skipped() {
        let long = |len| [b"a\n", &*vec![b'x'; len], b"\nb\n"].concat();
        let count = |len| {
            let mut found = 0;
            let each = |_: &[u8]| {
                found += 1;
                ControlFlow::Continue(())
            };
            lines(&mut Cursor::new(long(len)), each).unwrap();
            found
        };
        assert_eq!([MAX_LINE, MAX_LINE + 1, 3 * MAX_LINE].map(count), [3, 2, 2]);
    }

    #[test]
    fn reading_ends_when_it_is_told_to() {
        let mut file = Cursor::new(b"a\nb\nc\n");
        let mut last = Vec::new();
        let each = |line: &[u8]| {
            last = line.to_vec();
            if line == b"b" { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        lines(&mut file, each).unwrap();
        assert_eq!(last, b"b");
    }
}
