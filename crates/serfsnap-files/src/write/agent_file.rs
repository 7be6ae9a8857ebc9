//! Replaces a file that an agent or a guard starts from.

use std::io;
use std::path::{Path, PathBuf};

use cluster_guard::Record;
use snapshot_engine::{Document, Mode, Policy, Replay, Warning};
use snapshot_io::tools::{Exclusive, OsStorage};
use snapshot_io::{OpenError, Options, Recovery, Snapshotter, Storage};

use super::existing::{Existing, Role};
use super::{atomic, holders};
use crate::failure::{self, Failure};
use crate::hash_seed::random_seed;
use crate::output::escape::shown_path;
use crate::output::stdio::print_error;
use crate::snapshot::input::{self, Input};
use crate::snapshot::rules::Reader;
use crate::snapshot::size;

/// A locked file that no running agent uses.
pub struct AgentFile {
    /// The path as it was given.
    path: PathBuf,
    lock: Exclusive,
    assume_stopped: bool,
}

impl AgentFile {
    /// Refuses a path at which no snapshot may be written. It reads only the beginning of the file.
    pub fn check(path: &Path) -> Result<(), Failure> {
        look_at(path).map(drop)
    }

    /// Returns the number of alive nodes, or `None` if there is no file. Refuses a file without records.
    pub fn alive_in(path: &Path) -> Result<Option<usize>, Failure> {
        if !path.try_exists().unwrap_or(true) {
            return Ok(None);
        }
        let mut input = Input::open(path.as_os_str(), Reader::Ours)?;
        input.count_nodes()?;
        let replay = Replay::new(Mode::Hardened, &Policy::default(), random_seed());
        let read = snapshot_io::tools::replay(&mut input, replay);
        let (state, report) = read.map_err(|error| input.failure(error))?;
        if !report.is_snapshot() {
            return Err(failure::no_snapshot(path.as_os_str()));
        }
        Ok(Some(state.len()))
    }

    /// Locks the file of a stopped agent. A missing file will get the owner and the rights of `model`.
    pub fn lock(path: &Path, model: &Path, assume_stopped: bool) -> Result<Self, Failure> {
        Self::check(path)?;
        if !assume_stopped {
            holders::refuse_if_open(path)?;
        }
        let lock = Exclusive::lock_like(path, model);
        let lock = lock.map_err(|error| failure::of_open(path, error))?;
        if !lock.is_locked() {
            warn_unlocked(path);
        }
        Ok(Self { path: path.to_owned(), lock, assume_stopped })
    }

    /// Opens the snapshot of a stopped agent to continue it.
    pub fn continue_log(
        path: &Path,
        options: Options,
        assume_stopped: bool,
    ) -> Result<(Snapshotter, Recovery), Failure> {
        Self::check(path)?;
        // A text file is refused before a lock file is created beside it.
        Self::alive_in(path)?;
        if !assume_stopped {
            holders::refuse_if_open(path)?;
        }
        let options = options.size_limit(size::limit());
        let (log, recovery) = options.open(path).map_err(|error| failure::of_open(path, error))?;
        if log.health().warnings().any(|warning| warning == Warning::Unlocked) {
            warn_unlocked(path);
        }
        Ok((log, recovery))
    }

    /// Replaces or creates the file. Returns the path of the backup, if there was a file.
    pub fn replace(&self, document: &Document) -> Result<Option<PathBuf>, Failure> {
        let path = self.lock.path();
        let backup =
            atomic::with_backup(&self.path, path, || self.lock.replace(document).map(drop))?;
        // An agent that has started since the check writes to the old file, which is now the backup.
        if let Some(backup) = backup.as_ref().filter(|_| !self.assume_stopped)
            && let Ok(Some(holders)) = holders::appending(backup)
        {
            return Err(Failure::at(
                &self.path,
                format!(
                    "replaced, but {holders} opened the old file meanwhile and can undo the change; stop the agent, \
                 and look at the file with `serfsnap inspect`; the old file is {}",
                    shown_path(backup)
                ),
            ));
        }
        Ok(backup)
    }
}

/// The record of a guard: a snapshot that no agent may use.
impl AgentFile {
    /// Locks a record that [`Found::at`](super::Found::at) has accepted. Other programs may be reading it.
    pub fn lock_record(path: &Path) -> Result<Self, Failure> {
        Self::lock(path, path, true)
    }

    /// Tests whether a record can be replaced, with a file beside it that is removed again.
    pub fn try_record(path: &Path) -> io::Result<()> {
        atomic::try_beside(&OsStorage.resolve(path)?)
    }

    /// Replaces the record without a backup, and returns its size in bytes.
    pub fn rewrite_record(&mut self, head: &Document, record: &Record) -> io::Result<u64> {
        self.lock.rewrite(head, record.lines())
    }

    /// Appends changes to the record, and returns false if it must be rewritten instead.
    pub fn append(&mut self, lines: Vec<Vec<u8>>) -> io::Result<bool> {
        self.lock.append(lines)
    }

    /// Returns whether the record must be written again, because it is not as this process left it.
    pub fn is_lost(&mut self) -> bool {
        // Without the lock, another guard may write the file, and the two must not replace it in turns.
        // After an error, the rewrite either repairs the file or reports the cause.
        !self.lock.is_unchanged().unwrap_or(false)
            && (self.lock.is_locked() || !self.lock.path().exists())
    }

    /// Keeps the record under a second name with this suffix.
    pub fn keep_as(&self, suffix: &str) -> Result<PathBuf, OpenError> {
        self.lock.back_up(suffix)
    }

    /// Takes a lost lock again, and warns once if that fails.
    pub fn renew_lock(&mut self) {
        let was_locked = self.lock.is_locked();
        self.lock.renew_lock();
        if was_locked && !self.lock.is_locked() {
            warn_unlocked(&self.path);
        }
    }
}

pub(super) fn look_at(path: &Path) -> Result<Existing, Failure> {
    input::refuse_to_write(path)?;
    let existing = Existing::at(path)?;
    match existing.role() {
        None | Some(Role::Snapshot) => Ok(existing),
        Some(role) => Err(role.refusal(path)),
    }
}

fn warn_unlocked(path: &Path) {
    let path = shown_path(path);
    print_error(&format_args!(
        "{path}: the path cannot be locked, so a second recorder would not be noticed; check whether this user may \
         create and read {path}.lock"
    ));
}
