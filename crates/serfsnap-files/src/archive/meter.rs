//! Applies the limits of an archive while a library reads it.

use std::cell::Cell;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};

use crate::limits::{ArchiveLimit, MIB};

/// Counts the bytes that are read, and fails at their limit.
pub(super) struct Meter {
    max_bytes: u64,
    bytes: Cell<u64>,
    /// While a header is read: the value of `bytes` at its start, and its maximum size.
    header: Cell<Option<(u64, u64)>>,
    has_ended: Cell<bool>,
}

/// A reader whose bytes a [`Meter`] counts.
pub(super) struct Counted<'a, R>(R, &'a Meter);

impl Meter {
    pub(super) const fn new(limit: ArchiveLimit) -> Self {
        Self {
            max_bytes: limit.bytes,
            bytes: Cell::new(0),
            header: Cell::new(None),
            has_ended: Cell::new(false),
        }
    }

    pub(super) const fn count<R>(&self, source: R) -> Counted<'_, R> {
        Counted(source, self)
    }

    /// Returns whether a read has reached the end of the data.
    pub(super) fn has_ended(&self) -> bool {
        self.has_ended.get()
    }

    /// Limits the bytes that `read` may take, because the libraries keep names and attributes in memory.
    pub(super) fn read_header<T>(&self, max_bytes: u64, read: impl FnOnce() -> T) -> T {
        self.header.set(Some((self.bytes.get(), max_bytes)));
        let header = read();
        self.header.set(None);
        header
    }

    pub(super) fn add(&self, bytes: u64) -> io::Result<()> {
        self.check_room(bytes)?;
        self.bytes.set(self.bytes.get() + bytes);
        match self.header.get() {
            Some((start, max_bytes)) if self.bytes.get() - start > max_bytes => {
                Err(exceeds(&format!("a header in it has more than {} KiB", max_bytes / 1024)))
            }
            _ => Ok(()),
        }
    }

    /// Fails if this many more bytes would exceed the limit.
    pub(super) fn check_room(&self, bytes: u64) -> io::Result<()> {
        if self.bytes.get().saturating_add(bytes) <= self.max_bytes {
            return Ok(());
        }
        Err(exceeds(&format!("it has more than {} MiB unpacked", self.max_bytes / MIB as u64)))
    }
}

impl<R: Read> Read for Counted<'_, R> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let Self(source, meter) = self;
        let read = source.read(space)?;
        meter.has_ended.set(meter.has_ended.get() || (read == 0 && !space.is_empty()));
        meter.add(read as u64).map(|()| read)
    }
}

impl<R: Seek> Seek for Counted<'_, R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.seek(to)
    }
}

/// Returns the error for an archive that exceeds a limit.
pub(super) fn exceeds(limit: &str) -> io::Error {
    io::Error::new(ErrorKind::FileTooLarge, format!("{limit}; unpack it first"))
}
