//! Opening a snapshot: lock it, read it, decide what to do, and make durable what was created or adopted.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use snapshot_engine::{Engine, Identity, LogStart, Now, Outcome, Policy, Report, State};
use snapshot_format::UnixMillis;

use crate::disk::{Disk, NEXT, beside, lock_path};
use crate::error::failed;
use crate::open::aside::{KeptFiles, UNKNOWN_TEXT, exists};
use crate::open::contents::Contents;
use crate::open::options::{OnForeignCluster, Options};
use crate::open::orphan::{Orphan, is_finished_rewrite};
use crate::storage::{Access, Storage, StorageFile};
use crate::{KeptFor, OpenError, Recovery, TooLarge, time};

pub(crate) mod aside;
mod contents;
pub(crate) mod options;
pub(crate) mod orphan;
mod owner;
pub(crate) mod recovery;
pub(crate) mod size_limit;

/// A snapshot that is open but has no writer thread yet.
#[derive(Debug)]
pub(crate) struct Opened {
    /// It is large, and would be copied into each frame of `open`, which overflows the small stacks of the model checker.
    pub(crate) engine: Box<Engine>,
    pub(crate) disk: Disk,
    pub(crate) recovery: Recovery,
}

/// Opens the snapshot at `path` without starting a thread. `wall` is the time for a new file.
pub(crate) fn open(options: &Options, path: &Path, wall: UnixMillis) -> Result<Opened, OpenError> {
    let storage = &options.storage;
    let path = resolve(storage, path)?;
    let lock_file = lock_path(&path);
    let is_new = matches!(exists(storage, &lock_file), Ok(false));
    let mut lock = lock(storage, &path, &path, options.file_mode)?;
    // A path that is refused must not keep a new lock file. It is removed while it is locked: until then, no other
    // process can lock it, and afterwards its name no longer leads to it.
    let discard_lock = || {
        if is_new {
            let _ = storage.remove(&lock_file);
        }
    };
    let recovery = Recovery { path, ..Recovery::default() };
    match read_locked(options, recovery, &mut lock) {
        Ok(Found::Log(opened)) => Ok(opened),
        Ok(Found::Nothing(opened)) => create(opened, wall, discard_lock),
        Err(error) => {
            if lock.is_some() {
                discard_lock();
            }
            Err(error)
        }
    }
}

/// What is at the path of a snapshot.
#[derive(Debug)]
enum Found {
    /// A file that can be continued or rewritten.
    Log(Opened),
    /// No file. It must be created.
    Nothing(Opened),
}

/// Reads the snapshot, and decides what to do with it. Takes the lock only if the snapshot can be used.
fn read_locked(
    options: &Options,
    mut recovery: Recovery,
    lock: &mut Option<Box<dyn StorageFile>>,
) -> Result<Found, OpenError> {
    let (storage, path) = (&options.storage, recovery.path.clone());
    let policy = &options.policy;
    let has_leftover = has_leftover(storage, &path)?;
    let Some((contents, is_foreign)) = read_or_adopt(options, &path, &mut recovery)? else {
        let disk = Disk::new(Arc::clone(storage), path, options.file_mode, None, lock.take());
        return Ok(Found::Nothing(Opened { engine: empty_engine(policy), disk, recovery }));
    };
    let Contents { mut state, report, last_seal, has_unknown_text } = contents;
    let mut start = LogStart::from(&report);
    let other = LogStart::Unsealed { bytes: report.bytes };
    let mut identity = owner::completed(&policy.identity, &report.identity);
    if is_foreign {
        // No record of ours may follow the name of another cluster, whatever happens to the file.
        start = other;
        if options.on_foreign_cluster == OnForeignCluster::SetAside {
            recovery.kept_aside = Some(keep_one_more(options, &path, ".foreign")?);
            recovery.kept_for = Some(KeptFor::ForeignCluster);
            (state, identity) = (State::new(policy, time::seed()), policy.identity.clone());
        }
    } else if report.identity.format.is_some_and(|format| format > snapshot_format::FORMAT) {
        recovery.kept_aside = Some(keep_one_more(options, &path, ".newer")?);
        recovery.kept_for = Some(KeptFor::NewerFormat);
    }
    let mut lacks_copy = false;
    if has_unknown_text && recovery.kept_aside.is_none() {
        let kept = KeptFiles::find(storage, &path, UNKNOWN_TEXT)?;
        (recovery.kept_aside, recovery.kept_for) =
            (Some(kept.next_name()), Some(KeptFor::UnknownText));
        // The agent needs its peers even on a full disk. Each rewrite tries again first, and reports the error.
        lacks_copy = kept.add(options.file_mode).is_err();
    }
    // If the file has more nodes than the state, dropped nodes would come back once others have gone. An orphan may not
    // be at the path yet.
    if report.failed_dropped > 0 || recovery.adopted_orphan {
        start = other;
    }
    if has_leftover && lock.is_some() && !recovery.adopted_orphan {
        // A later start would adopt this outdated file if the operator deleted the snapshot.
        let _ = storage.remove(&beside(&path, NEXT));
    }
    let log = match start {
        LogStart::Sealed { bytes } => {
            let file = open_if_writable(storage, &path).map_err(failed("write", &path))?;
            file.map(|file| (file, bytes))
        }
        _ => None,
    };
    let is_unwritable = matches!(start, LogStart::Sealed { .. }) && log.is_none();
    recovery.clocks = state.clocks();
    recovery.coordinate = state.coordinate();
    recovery.alive = state.len();
    let disk = Disk::new(Arc::clone(storage), path, options.file_mode, log, lock.take());
    let disk = disk.after(last_seal).lacking_copy(lacks_copy);
    let mut engine = start_engine(policy, identity, state, start, &report);
    if is_unwritable {
        engine.handle_unwritable();
    } else if matches!(start, LogStart::Sealed { .. }) {
        // The first write needs a sync before it. If that comes at once, it is rarely in the way of an event.
        engine.request_sync();
    }
    recovery.report = report;
    Ok(Found::Log(Opened { engine, disk, recovery }))
}

/// Creates the engine for the file with this report.
fn start_engine(
    policy: &Policy,
    identity: Identity,
    state: State,
    start: LogStart,
    report: &Report,
) -> Box<Engine> {
    let mut continued = policy.clone();
    continued.identity = identity;
    let mut engine = Box::new(Engine::new(continued, state, start));
    if owner::is_missing(&policy.identity, &report.identity) {
        // An identity has no effect until the file contains it.
        engine.request_identity();
    }
    if policy.rejoin_after_leave && report.left_at.is_some() {
        engine.handle_ignored_leave();
    }
    engine
}

/// Makes the path of a snapshot absolute, and follows its links.
pub(crate) fn resolve(storage: &dyn Storage, path: &Path) -> Result<PathBuf, OpenError> {
    storage.resolve(path).map_err(|error| {
        // The file itself may be missing.
        let lacks_directory = error.kind() == io::ErrorKind::NotFound;
        failed(if lacks_directory { "find the directory of" } else { "find" }, path)(error)
    })
}

/// Returns whether the new file of a rewrite is beside the snapshot. Fails if there can be no file with its name.
fn has_leftover(storage: &dyn Storage, path: &Path) -> Result<bool, OpenError> {
    match storage.open(&beside(path, NEXT), Access::Read) {
        Err(error) if error.kind() == io::ErrorKind::InvalidFilename => {
            Err(OpenError::NameTooLong { path: path.to_owned() })
        }
        opened => Ok(opened.is_ok()),
    }
}

/// Opens a file for appending. Returns `None` if the disk is read-only or full, which may pass.
///
/// A missing permission is an error, because the path may be that of another user's agent.
fn open_if_writable(
    storage: &dyn Storage,
    path: &Path,
) -> io::Result<Option<Box<dyn StorageFile>>> {
    use io::ErrorKind::{QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    match storage.open(path, Access::Append) {
        Err(error) if matches!(error.kind(), ReadOnlyFilesystem | StorageFull | QuotaExceeded) => {
            Ok(None)
        }
        opened => opened.map(Some),
    }
}

/// Locks a snapshot. Returns `None` if locking is impossible. A new lock file gets the owner and mode of `like`.
pub(crate) fn lock(
    storage: &Arc<dyn Storage>,
    path: &Path,
    like: &Path,
    mode: u32,
) -> Result<Option<Box<dyn StorageFile>>, OpenError> {
    match storage.lock(&lock_path(path), like, mode) {
        Ok(Some(lock)) => Ok(Some(lock)),
        Ok(None) => Err(OpenError::Locked { path: path.to_owned() }),
        // A snapshot without a lock is better for the host than none. The health reports it.
        Err(_) => Ok(None),
    }
}

/// Reads the file at the path, or adopts the orphan that a compaction has left in its place. Also returns whether it may
/// be the file of another cluster.
fn read_or_adopt(
    options: &Options,
    path: &Path,
    recovery: &mut Recovery,
) -> Result<Option<(Contents, bool)>, OpenError> {
    let storage = &options.storage;
    if let Some(found) = read(options, path)? {
        return Ok(Some(found));
    }
    let Some(orphan) = find_orphan(options, path, recovery)? else { return Ok(None) };
    // First, because a file that is refused must keep its name.
    let Some((mut contents, is_foreign)) = read(options, &orphan)? else { return Ok(None) };
    recovery.adopted_orphan = true;
    match open_if_writable(storage, &orphan).map_err(failed("adopt", &orphan))? {
        Some(file) => {
            // It may not be synced: up to 0.8.1, Serf never does that.
            let disk =
                Disk::new(Arc::clone(storage), path.to_owned(), options.file_mode, None, None);
            disk.next_at(orphan.clone()).adopt(file).map_err(failed("adopt", &orphan))?;
        }
        // The first rewrite creates the file at the path. Serf's orphan stays, and ours has no unknown text.
        None => contents.has_unknown_text = false,
    }
    Ok(Some((contents, is_foreign)))
}

/// Returns the path of the complete new file of a compaction, for a snapshot that is missing.
fn find_orphan(
    options: &Options,
    path: &Path,
    recovery: &mut Recovery,
) -> Result<Option<PathBuf>, OpenError> {
    let (ours, of_serf) = (beside(path, NEXT), beside(path, ".compact"));
    let (storage, limit) = (&options.storage, options.size_limit);
    if is_finished_rewrite(storage, &ours, limit).map_err(unread(&ours))? {
        return Ok(Some(ours));
    }
    match Orphan::at(storage, &of_serf, limit).map_err(unread(&of_serf))? {
        Orphan::Complete => return Ok(Some(of_serf)),
        Orphan::Incomplete => recovery.ignored_orphan = Some(of_serf),
        Orphan::Missing => {}
    }
    Ok(None)
}

/// Reads a snapshot unless it must be refused, and returns it with whether it may be that of another cluster. Returns
/// `None` if there is no file.
fn read(options: &Options, path: &Path) -> Result<Option<(Contents, bool)>, OpenError> {
    let file = match options.storage.open(path, Access::Read) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(failed("read", path))?,
    };
    if file.is_mount_point(path) {
        return Err(OpenError::MountPoint { path: path.to_owned() });
    }
    let contents =
        Contents::read(file, &options.policy, options.size_limit).map_err(unread(path))?;
    if !contents.report.is_snapshot() {
        return Err(OpenError::NotASnapshot { path: path.to_owned() });
    }
    match owner::foreign(&options.policy.identity, &contents.report.identity, path) {
        Some(refusal) if options.on_foreign_cluster == OnForeignCluster::Refuse => Err(refusal),
        foreign => Ok(Some((contents, foreign.is_some()))),
    }
}

/// Creates the file by carrying out the first rewrite of the engine. If the disk is full, the writer does that later. Calls
/// `discard_lock` after any other failure.
fn create(
    mut opened: Opened,
    wall: UnixMillis,
    discard_lock: impl FnOnce(),
) -> Result<Opened, OpenError> {
    let now = Now { wall, ..Now::default() };
    let mut error = None;
    while opened.engine.health().stale.is_some() || error.is_some() {
        let Some(effect) = opened.engine.poll_effect(now) else { break };
        let (outcome, failure) = opened.disk.carry_out(&effect);
        opened.engine.handle_outcome(now, effect, outcome);
        if outcome != Outcome::Done {
            error = error.or(failure);
        }
    }
    let Some(error) = error else { return Ok(opened) };
    // Its name may never become durable, and no later sync of the directory could be trusted.
    opened.disk.take_back();
    if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
        opened.engine = empty_engine(opened.engine.policy());
        opened.engine.handle_unwritable();
        return Ok(opened);
    }
    if opened.disk.is_locked() {
        discard_lock();
    }
    Err(failed("create", &opened.recovery.path)(error))
}

fn empty_engine(policy: &Policy) -> Box<Engine> {
    Box::new(Engine::new(policy.clone(), State::new(policy, time::seed()), LogStart::Missing))
}

/// Keeps the file under another name, and removes the oldest file if too many are kept.
fn keep_one_more(options: &Options, path: &Path, suffix: &str) -> Result<PathBuf, OpenError> {
    KeptFiles::find(&options.storage, path, suffix)?.add(options.file_mode)
}

/// Describes an error of reading a file within its limit.
fn unread(path: &Path) -> impl FnOnce(io::Error) -> OpenError {
    move |error| match TooLarge::of(&error) {
        Some(limit) => OpenError::TooLarge { path: path.to_owned(), limit },
        None => failed("read", path)(error),
    }
}
