//! A file that grows while it is read.

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::files::Identity;

/// An open file. Its owner can rename, replace and remove it meanwhile.
pub struct Growing {
    file: File,
    pub id: Identity,
}

impl Growing {
    pub fn new(file: File, metadata: &Metadata, _path: &Path) -> io::Result<Self> {
        Ok(Self { id: Identity::of(metadata), file })
    }

    /// Reads bytes at this position.
    pub fn read_at(&self, space: &mut [u8], position: u64) -> io::Result<usize> {
        self.file.read_at(space, position)
    }

    pub fn try_clone(&self) -> io::Result<Self> {
        Ok(Self { file: self.file.try_clone()?, id: self.id })
    }
}
