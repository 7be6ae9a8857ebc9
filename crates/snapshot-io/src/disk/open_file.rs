//! An open file of a snapshot, and how to notice that another program has changed it.

use std::io;
use std::path::Path;
use std::time::SystemTime;

use snapshot_format::Trust;

use crate::storage::{Access, Comparison, Reader, Storage, StorageFile};
use crate::tools::offline::read_blocks;

#[derive(Debug)]
pub(crate) struct OpenFile {
    pub(crate) file: Box<dyn StorageFile>,
    left: Left,
    recognition: Recognition,
}

/// How a file is recognised at its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Recognition {
    ByInode,
    /// We have just put the file there, so the next comparison shows whether its inode number can be trusted.
    JustRenamed,
    /// The file system reports different inode numbers for the same file. Another file shows by its length, at the
    /// latest with our next write.
    ByLength,
}

/// How we left a file after our last write.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Left {
    len: u64,
    /// The time of the last write, or `None` if it is unknown.
    modified: Option<SystemTime>,
}

impl OpenFile {
    /// Wraps a file of `len` bytes.
    pub(crate) fn new(file: Box<dyn StorageFile>, len: u64) -> Self {
        let modified = modified(&*file);
        Self::resume(file, Left { len, modified })
    }

    /// Writes as much as one call accepts and returns the rest.
    pub(crate) fn write<'a>(&mut self, bytes: &'a [u8]) -> io::Result<&'a [u8]> {
        let written = self.file.write(bytes)?;
        // If this fails, only an edit within this clock tick goes unnoticed.
        let _ = self.file.backdate();
        self.left = Left { len: self.left.len + written as u64, modified: modified(&*self.file) };
        Ok(bytes.get(written..).unwrap_or_default())
    }

    /// Returns whether `path` has this file as we left it.
    ///
    /// Another time of the last write proves nothing, since `touch` changes it, and some systems set it late. The seals
    /// then show whether the contents have changed, which is expensive but rare.
    pub(crate) fn is_unchanged(&mut self, storage: &dyn Storage, path: &Path) -> io::Result<bool> {
        if !self.is_at(storage, path)? {
            return Ok(false);
        }
        let modified = modified(&*self.file);
        if modified == self.left.modified {
            return Ok(true);
        }
        let is_sealed = is_sealed(storage.open(path, Access::Read)?)?;
        if is_sealed {
            self.left.modified = modified;
        }
        Ok(is_sealed)
    }

    /// Returns whether `path` has this file, with the length that we left.
    pub(crate) fn is_at(&mut self, storage: &dyn Storage, path: &Path) -> io::Result<bool> {
        let comparison = self.file.compare(path, self.left.len)?;
        if comparison != Comparison::Replaced || self.recognition == Recognition::ByInode {
            if self.recognition == Recognition::JustRenamed {
                self.require_inode();
            }
            return Ok(comparison == Comparison::Same);
        }
        // What cannot be opened as a regular file is not our log.
        let len = storage.open(path, Access::Read).and_then(|there| there.size());
        let is_there = len.is_ok_and(|len| len == self.left.len);
        self.recognition = if is_there { Recognition::ByLength } else { Recognition::ByInode };
        Ok(is_there)
    }

    /// Records that we have renamed this file to the path of the log.
    pub(crate) const fn renamed(&mut self) {
        self.recognition = Recognition::JustRenamed;
    }

    /// From now on, recognises the file only by its inode number.
    pub(crate) const fn require_inode(&mut self) {
        self.recognition = Recognition::ByInode;
    }

    pub(crate) fn compares_lengths(&self) -> bool {
        self.recognition == Recognition::ByLength
    }

    /// Closes the file and returns how we left it.
    pub(crate) fn close(self) -> Left {
        self.left
    }

    /// Opens a file again. If another program has changed it meanwhile, the next check notices that.
    pub(crate) fn reopen(storage: &dyn Storage, path: &Path, left: Left) -> io::Result<Self> {
        Ok(Self::resume(storage.open(path, Access::Append)?, left))
    }

    /// Wraps a file that was opened again.
    pub(crate) fn resume(file: Box<dyn StorageFile>, left: Left) -> Self {
        Self { file, left, recognition: Recognition::ByInode }
    }
}

fn modified(file: &dyn StorageFile) -> Option<SystemTime> {
    file.modified().ok().flatten()
}

/// Returns whether valid seals cover the whole file, as in every log that we write to.
fn is_sealed(file: Box<dyn StorageFile>) -> io::Result<bool> {
    let mut is_sealed = true;
    let decoder = read_blocks(Reader(file), |block| {
        is_sealed &= matches!(block.trust, Trust::Sealed(_));
    })?;
    Ok(is_sealed && decoder.torn().is_none())
}
