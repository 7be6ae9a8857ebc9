//! A file that grows while it is read.

use std::fs::{File, Metadata};
use std::io;
use std::os::windows::fs::FileExt;
use std::path::{Path, PathBuf};

use super::files::Identity;

/// A file that is open only while it is read. Otherwise its owner could not replace it.
pub struct Growing {
    path: PathBuf,
    pub id: Identity,
}

impl Growing {
    #[expect(clippy::needless_pass_by_value, reason = "other systems keep the file open")]
    pub fn new(file: File, _metadata: &Metadata, path: &Path) -> io::Result<Self> {
        Ok(Self { id: Identity::of(&file)?, path: path.to_owned() })
    }

    /// Reads bytes at this position. Returns 0 if the path no longer leads to this file.
    pub fn read_at(&self, space: &mut [u8], position: u64) -> io::Result<usize> {
        let file = match File::open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
            file => file?,
        };
        if Identity::of(&file)? == self.id { file.seek_read(space, position) } else { Ok(0) }
    }

    pub fn try_clone(&self) -> io::Result<Self> {
        Ok(Self { path: self.path.clone(), id: self.id })
    }
}
