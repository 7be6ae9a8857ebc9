//! Replaces a file of any content with the calls that replace a snapshot. Only `serfsnap` uses this.

use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::Arc;

use snapshot_engine::{Effect, LogFile};

use super::Disk;
use crate::storage::Storage;

/// The size of the write buffer, which is that of a batch of the log.
const BUFFER_BYTES: usize = 64 * 1024;

/// Why a file was not durably replaced.
#[derive(Debug)]
#[non_exhaustive]
pub struct NotReplaced {
    /// The error of the operating system, or of the caller's function.
    pub error: io::Error,
    /// Whether only the sync of the directory has failed, so that the path has the new file.
    pub is_renamed: bool,
}

/// Lets `body` write a new file at `next`, and durably renames that to the resolved `path`.
///
/// The file gets the owner and rights of `model`, or `mode` if that is missing.
///
/// # Errors
/// [`NotReplaced`]. The path then has the complete old file or the complete new one, and `next` is removed.
pub fn replace_file(
    storage: impl Storage + 'static,
    path: &Path,
    next: &Path,
    model: &Path,
    mode: u32,
    body: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<(), NotReplaced> {
    let disk = Disk::new(Arc::new(storage), path.to_owned(), mode, None, None);
    let mut disk = disk.next_at(next.to_owned()).like(model.to_owned());
    let replaced = disk.replace_by(|disk| {
        let mut out = BufWriter::with_capacity(BUFFER_BYTES, NewFile(disk));
        body(&mut out).and_then(|()| out.flush())
    });
    replaced.map_err(|error| NotReplaced { error, is_renamed: disk.log.is_some() })
}

struct NewFile<'a>(&'a mut Disk);

impl Write for NewFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // An effect owns its bytes, so a long slice is not copied at once.
        let piece = &bytes[..bytes.len().min(BUFFER_BYTES)];
        self.0.call(&Effect::Write(LogFile::Next, piece.to_vec())).map(|()| piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
