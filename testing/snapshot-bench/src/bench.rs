//! The environment of a benchmark run: programs, a directory on a real disk, and sizes.

use std::ffi::OsStr;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use snapshot_io::Options;
use tempfile::TempDir;

use crate::Outcome;
use crate::subprocess::TIME_LIMIT;

/// Seed of the inputs.
pub(crate) const SEED: u64 = 1;

/// The environment of a run.
#[derive(Debug)]
pub(crate) struct Bench {
    pub(crate) settings: Settings,
    directory: TempDir,
}

#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// The `serfsnap` program.
    pub(crate) serfsnap: PathBuf,
    /// The program of `testing/snapshot-interop/judge`, unless it could not be built.
    pub(crate) judge: Option<PathBuf>,
    /// Another `serfsnap` program, with which the guard is compared.
    pub(crate) peer: Option<PathBuf>,
    /// Whether to use small inputs and one round, only to check that everything runs.
    pub(crate) is_quick: bool,
}

impl Bench {
    pub(crate) fn new(settings: Settings) -> Outcome<Self> {
        // Not in the system's temporary directory, which is often in memory: there a sync takes no time.
        let directory = tempfile::Builder::new().prefix("snapshot-bench-").tempdir_in("target")?;
        Ok(Self { settings, directory })
    }

    pub(crate) const fn rounds(&self) -> usize {
        if self.settings.is_quick { 1 } else { 7 }
    }

    /// Returns the size of an input: `full`, or a thousandth of it in a quick run.
    pub(crate) const fn size(&self, full: u64) -> u64 {
        if self.settings.is_quick { full.div_ceil(1000) } else { full }
    }

    /// Returns the path of a file in the directory of this run.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Writes an input file.
    pub(crate) fn input(&self, name: &str, bytes: &[u8]) -> Outcome<PathBuf> {
        let path = self.path(name);
        fs::write(&path, bytes)?;
        // Otherwise the disk might still write it during a measurement.
        fs::File::open(&path)?.sync_all()?;
        Ok(path)
    }

    /// Writes a snapshot as the recorder does, with seals.
    pub(crate) fn log(&self, name: &str, bytes: &[u8]) -> Outcome<PathBuf> {
        let path = self.input(name, bytes)?;
        let (snapshotter, _) = Options::new().open(&path)?;
        snapshotter.compact().wait(TIME_LIMIT)?;
        snapshotter.close().wait(TIME_LIMIT)?;
        Ok(path)
    }

    /// Returns the command for a measurement of the real Serf library.
    pub(crate) fn serf(&self, work: &str, arguments: &[&dyn AsRef<OsStr>]) -> Outcome<Command> {
        let judge = self.settings.judge.as_ref().ok_or("the real Serf library is missing")?;
        let mut program = Command::new(judge);
        program.args(["measure", work]).args(arguments);
        Ok(program)
    }
}
