//! Sources of text.

use std::io::{self, Read};
use std::time::Duration;

/// A source whose bytes can arrive slowly.
pub trait Source {
    /// Waits for bytes and reads them; returns `Quiet` after `patience`, if it is given.
    fn read(&mut self, space: &mut [u8], patience: Option<Duration>) -> io::Result<Arrived>;
}

/// The result of waiting for bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrived {
    /// This number of bytes, perhaps 0; more can follow.
    Bytes(usize),
    /// Nothing arrived in time.
    Quiet,
    End,
    /// A signal has ended the input, perhaps in the middle of a line.
    Interrupted,
}

/// A file or standard input that is read to its end without a time limit.
pub(crate) struct Whole<R>(pub(crate) R);

impl<R: Read> Source for Whole<R> {
    fn read(&mut self, space: &mut [u8], _patience: Option<Duration>) -> io::Result<Arrived> {
        match self.0.read(space) {
            Ok(0) => Ok(Arrived::End),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok(Arrived::Bytes(0)),
            read => read.map(Arrived::Bytes),
        }
    }
}
