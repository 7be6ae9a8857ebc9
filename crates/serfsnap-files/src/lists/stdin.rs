//! Reads standard input until it ends or a signal arrives.

use std::io::{self, ErrorKind};
use std::time::Duration;

use crate::lists::source::{Arrived, Source};
use crate::system::ready::Ready;
use crate::system::signals::{Input, Pipe, Signals};

/// The maximum number of bytes that are read after a signal, which is the size of a full pipe.
///
/// Everything that was written before the signal is read.
const MAX_LEFT: usize = 1024 * 1024;

/// Standard input or another pipe, and the signals that end it.
pub struct Stdin {
    input: Pipe,
    signals: Signals,
    /// After a signal, the number of bytes that may still be read.
    left: Option<usize>,
}

impl Stdin {
    /// Reads `input` until it ends or a signal arrives.
    pub const fn new(input: Pipe, signals: Signals) -> Self {
        Self { input, signals, left: None }
    }

    /// Waits until there is something to read. Otherwise returns the reason.
    fn wait(&mut self, patience: Option<Duration>) -> io::Result<Option<Arrived>> {
        if self.left.is_none() {
            let Ready { input, signal } =
                self.signals.wait(Some(Input::Pipe(&self.input)), patience)?;
            if !signal {
                return Ok(if input { None } else { Some(Arrived::Quiet) });
            }
            self.left = Some(MAX_LEFT);
        }
        let is_over = self.left == Some(0) || !self.input.is_ready()?;
        Ok(is_over.then_some(Arrived::Interrupted))
    }
}

impl Source for Stdin {
    fn read(&mut self, space: &mut [u8], patience: Option<Duration>) -> io::Result<Arrived> {
        if let Some(nothing) = self.wait(patience)? {
            return Ok(nothing);
        }
        let read = match self.input.read(space) {
            Err(error)
                if matches!(error.kind(), ErrorKind::Interrupted | ErrorKind::WouldBlock) =>
            {
                return Ok(Arrived::Bytes(0));
            }
            read => read?,
        };
        if let Some(left) = &mut self.left {
            *left = left.saturating_sub(read);
        }
        Ok(if read == 0 { Arrived::End } else { Arrived::Bytes(read) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lists::stream::{Piece, Stream};
    use crate::system::signals::Raise;
    use std::io::{PipeWriter, Write, pipe};
    use std::thread;

    const MAX_LINE: usize = 4 * 1024 * 1024;

    fn stdin() -> (Stream<Stdin>, PipeWriter, Raise) {
        let (reader, writer) = pipe().unwrap();
        let (signals, signal) = Raise::pair();
        let input = Pipe::new(reader, &signals).unwrap();
        (Stream::new(Stdin::new(input, signals), MAX_LINE), writer, signal)
    }

    fn check(stdin: &mut Stream<Stdin>, expect: &[Piece<'_>]) {
        for next in expect {
            assert_eq!(&stdin.line().unwrap(), next);
        }
        assert_eq!(stdin.line().unwrap(), Piece::End);
    }

    #[test]
    fn lines_up_to_the_end() {
        let (mut stdin, mut writer, _signal) = stdin();
        writer.write_all(b"one\n\ntwo\nlast").unwrap();
        drop(writer);
        let lines = [&b"one"[..], b"", b"two", b"last"].map(Piece::Line);
        check(&mut stdin, &lines);
    }

    #[test]
    fn a_line_that_is_too_long_is_not_kept_in_memory() {
        let (mut stdin, mut writer, _signal) = stdin();
        let input = thread::spawn(move || {
            let mib = vec![b'x'; 1024 * 1024];
            for _ in 0..20 {
                writer.write_all(&mib).unwrap();
            }
            writer.write_all(b"\nshort\n").unwrap();
            for _ in 0..4 {
                writer.write_all(&mib).unwrap();
            }
            writer.write_all(b"\n").unwrap();
            for _ in 0..5 {
                writer.write_all(&mib).unwrap();
            }
        });
        assert_eq!(stdin.line().unwrap(), Piece::TooLong);
        assert_eq!(stdin.line().unwrap(), Piece::Line(b"short"));
        let longest = vec![b'x'; MAX_LINE];
        assert_eq!(stdin.line().unwrap(), Piece::Line(&longest), "this one just fits");
        check(&mut stdin, &[Piece::TooLong]);
        input.join().unwrap();
        assert!(stdin.capacity() <= 2 * MAX_LINE);
    }

    #[test]
    fn lines_written_before_a_signal_are_read() {
        let (mut stdin, mut writer, mut signal) = stdin();
        writer.write_all(b"one\ntwo\nunfinis").unwrap();
        signal.raise();
        check(&mut stdin, &[Piece::Line(b"one"), Piece::Line(b"two")]);
        writer.write_all(b"hed\n").unwrap();
    }

    #[test]
    fn a_signal_ends_waiting() {
        let (mut stdin, writer, mut signal) = stdin();
        let waiting = thread::spawn(move || stdin.line().unwrap() == Piece::End);
        signal.raise();
        assert!(waiting.join().unwrap());
        drop(writer);
    }

    #[test]
    fn an_endless_writer_does_not_delay_a_signal() {
        let (mut stdin, mut writer, mut signal) = stdin();
        let endless = thread::spawn(move || while writer.write_all(&[b'\n'; 4096]).is_ok() {});
        signal.raise();
        while stdin.line().unwrap() != Piece::End {}
        drop(stdin);
        // On Windows, the thread that reads the pipe keeps it open until the process ends.
        if cfg!(unix) {
            endless.join().unwrap();
        }
    }

    /// On Windows, a line arrives a moment after it was written.
    #[cfg(unix)]
    #[test]
    fn a_pause_is_reported_only_between_lines() {
        let (mut stdin, mut writer, _signal) = stdin();
        writer.write_all(b"one\ntw").unwrap();
        let patience = Some(Duration::ZERO);
        assert_eq!(stdin.piece(patience).unwrap(), Piece::Line(b"one"));
        let waiting = thread::spawn(move || {
            assert_eq!(stdin.piece(patience).unwrap(), Piece::Line(b"two"));
            assert_eq!(stdin.piece(patience).unwrap(), Piece::Quiet);
        });
        writer.write_all(b"o\n").unwrap();
        waiting.join().unwrap();
    }
}
