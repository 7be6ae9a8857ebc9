//! Checks the explorer itself: it must detect each wrong protocol between the snapshot and its disk.

use std::io;
use std::path::Path;
use std::sync::Arc;

use snapshot_io::sim::SimStorage;
use snapshot_io::tools::Comparison;
use snapshot_io::{Access, Storage, StorageFile};

use crate::common::hooks::{File, Hooked, Hooks};
use crate::explorer::budget::Budget;
use crate::explorer::explore::{Figures, explore};
use crate::explorer::proof;
use crate::explorer::run::{NEXT, PATH, StorageWrapper};
use crate::explorer::workloads::Workload;
use crate::explorer::workloads::life::{APPEND, FIRST_CREATION, REWRITE};
use crate::explorer::workloads::offline::{self, EDIT};
use crate::explorer::workloads::others::{FOREIGN, LEFTOVER, SERFS_ORPHAN};
use crate::explorer::workloads::syncs::{DROPPED, REVERTED};
use crate::explorer::workloads::trouble::FAILED_WRITES;

/// A mistake in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mistake {
    NoFileSync,
    NoDirectorySync,
    DirectorySyncBeforeRename,
    UnlinkBeforeRename,
    RenameBeforeSync,
    SyncRetriedOnTheSameFile,
    SyncErrorHidden,
    DirectorySyncErrorHidden,
    WritesKeptInMemory,
    ShortWriteHidden,
    WriteErrorHidden,
    ForeignWriterUnseen,
    LeftoverAppendedTo,
    SecondSyncSkipped,
    NewFileNotRemoved,
}

/// A storage that makes one mistake.
#[derive(Clone, Debug)]
struct Wrong {
    disk: SimStorage,
    mistake: Mistake,
}

#[derive(Debug)]
struct WrongFile {
    file: File,
    mistake: Mistake,
    is_new: bool,
    is_synced: bool,
    kept: Vec<u8>,
}

impl Hooks for Wrong {
    fn disk(&self) -> &dyn Storage {
        &self.disk
    }

    fn wrap(&self, file: File, is_new: bool) -> File {
        let (mistake, is_synced, kept) = (self.mistake, false, Vec::new());
        Box::new(WrongFile { file, mistake, is_new, is_synced, kept })
    }

    fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<File> {
        let reuses = self.mistake == Mistake::LeftoverAppendedTo;
        match self.disk.create(path, like, mode) {
            Err(error) if reuses && error.kind() == io::ErrorKind::AlreadyExists => {
                Ok(self.wrap(self.disk.open(path, Access::Append)?, false))
            }
            file => file.map(|file| self.wrap(file, true)),
        }
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        match self.mistake {
            Mistake::DirectorySyncBeforeRename => self.disk.sync_dir(Path::new("/"))?,
            Mistake::UnlinkBeforeRename => drop(self.disk.remove(to)),
            _ => {}
        }
        self.disk.rename(from, to)?;
        if self.mistake == Mistake::RenameBeforeSync {
            self.disk.open(to, Access::Append)?.sync()?;
        }
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let keeps =
            matches!(self.mistake, Mistake::LeftoverAppendedTo | Mistake::NewFileNotRemoved);
        if keeps && path == Path::new(NEXT) {
            return Ok(());
        }
        self.disk.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        match self.mistake {
            Mistake::NoDirectorySync | Mistake::DirectorySyncBeforeRename => Ok(()),
            Mistake::DirectorySyncErrorHidden => {
                let _ = self.disk.sync_dir(dir);
                Ok(())
            }
            _ => self.disk.sync_dir(dir),
        }
    }
}

impl StorageFile for WrongFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.mistake {
            Mistake::WritesKeptInMemory => {
                self.kept.extend(bytes);
                Ok(bytes.len())
            }
            Mistake::ShortWriteHidden => self.file.write(bytes).map(|_| bytes.len()),
            Mistake::WriteErrorHidden => {
                let _ = self.file.write(bytes);
                Ok(bytes.len())
            }
            _ => self.file.write(bytes),
        }
    }

    fn sync(&mut self) -> io::Result<()> {
        if !self.kept.is_empty() {
            self.file.write(&std::mem::take(&mut self.kept))?;
        }
        let is_first = !std::mem::replace(&mut self.is_synced, true);
        match self.mistake {
            Mistake::NoFileSync => Ok(()),
            Mistake::SecondSyncSkipped if !is_first => Ok(()),
            // Renames the file before its contents are durable.
            Mistake::RenameBeforeSync
                if self.is_new
                    && matches!(
                        self.file.compare(Path::new(PATH), 0)?,
                        Comparison::Missing | Comparison::Replaced
                    ) =>
            {
                Ok(())
            }
            Mistake::SyncRetriedOnTheSameFile => self.file.sync().or_else(|_| self.file.sync()),
            Mistake::SyncErrorHidden => {
                let _ = self.file.sync();
                Ok(())
            }
            _ => self.file.sync(),
        }
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size().map(|size| size + self.kept.len() as u64)
    }

    fn compare(&self, at: &Path, len: u64) -> io::Result<Comparison> {
        match self.mistake {
            Mistake::ForeignWriterUnseen => Ok(Comparison::Same),
            _ => self.file.compare(at, len - self.kept.len() as u64),
        }
    }
}

/// Returns the failure of the workload that must detect the mistake.
fn caught(mistake: Mistake, by: &Workload) -> String {
    let wrapper: StorageWrapper = Arc::new(move |disk| Arc::new(Hooked(Wrong { disk, mistake })));
    // A few disks per crash nearly always suffice. If not, more are tried.
    let found = [Budget::QUICK, Budget::LONGER]
        .iter()
        .find_map(|budget| explore(by, &wrapper, budget, &mut Figures::default()).err());
    let violation = found.unwrap_or_else(|| panic!("{mistake:?} was not seen"));
    format!("explorer:{}", violation.state.workload)
}

#[test]
fn each_wrong_protocol_is_caught() {
    let table: [(Mistake, &[&Workload]); 15] = [
        (Mistake::NoFileSync, &[&FIRST_CREATION, &APPEND, &REWRITE, &EDIT]),
        (Mistake::NoDirectorySync, &[&FIRST_CREATION, &REWRITE, &SERFS_ORPHAN, &EDIT]),
        // The first file survives this mistake, because `open` adopts it under its temporary name.
        (Mistake::DirectorySyncBeforeRename, &[&REWRITE]),
        (Mistake::UnlinkBeforeRename, &[&REWRITE]),
        (Mistake::RenameBeforeSync, &[&REWRITE]),
        (Mistake::SyncRetriedOnTheSameFile, &[&DROPPED, &REVERTED]),
        (Mistake::SyncErrorHidden, &[&DROPPED, &REVERTED]),
        (Mistake::DirectorySyncErrorHidden, &[&DROPPED]),
        (Mistake::WritesKeptInMemory, &[&APPEND]),
        (Mistake::ShortWriteHidden, &[&FAILED_WRITES]),
        (Mistake::WriteErrorHidden, &[&FAILED_WRITES]),
        (Mistake::ForeignWriterUnseen, &[&FOREIGN]),
        (Mistake::LeftoverAppendedTo, &[&LEFTOVER]),
        (Mistake::SecondSyncSkipped, &[&offline::DEFERRED]),
        (Mistake::NewFileNotRemoved, &[&offline::FAILED_CALLS]),
    ];
    for (mistake, workloads) in table {
        let by: Vec<_> = workloads.iter().map(|workload| caught(mistake, workload)).collect();
        proof(&format!("mutant name={mistake:?} caught_by={}", by.join(",")));
    }
}
