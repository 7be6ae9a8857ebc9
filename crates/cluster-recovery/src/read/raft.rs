//! Reads a Raft directory as hashicorp/raft does when a server starts.

use std::path::{Path, PathBuf};

use super::bolt::Bolt;
use super::files::{Disk, FileKind, Files, size_within};
use super::key_search::KeySearch;
pub use super::raft_files::RaftError;
use super::raft_files::{at, has_extension, list, open};
use super::snapshots::{Snapshots, folder_name, time_ms};
use super::summary::{Summary, SummedLog};
use super::wal::{MAX_SEGMENT_BYTES, Segment, Wal};
use super::window::{Fault, Window, damaged, unknown};
use super::{ballot, raft_db};
use crate::{
    Ballot, Configuration, Entries, Log, LostHeader, Position, Raft, RaftDetails, Reading, Restart,
    Snapshot, Store, WalFaults,
};

/// The number of snapshots with each of which a log is read, if its terms have begun again. Raft keeps two.
const MAX_READINGS: usize = 8;
const TOO_MANY: &str = "raft/snapshots: the terms have begun again, and it has more than 8 snapshots; move those that you \
    have copied there out of the data directory";

/// Returns a summary of the log and the snapshots in `raft_dir`, or `None` if it has neither.
///
/// It takes no lock, and needs about 15 MB and the size of a few entries.
///
/// # Errors
///
/// Fails if a file is damaged, has an unknown layout, or cannot be read.
pub fn raft(raft_dir: &Path) -> Result<Option<Log>, RaftError> {
    match Snapshots::read(&Disk, raft_dir)? {
        Snapshots { obstacle: Some(obstacle), unknown: None, .. } => Err(obstacle),
        snapshots => {
            let summed = complete_log(&Disk, raft_dir, snapshots, None, &mut WalFaults::default())?;
            Ok(summed.map(|summed| summed.log))
        }
    }
}

/// Returns the facts of the folder `raft` in `base`. Only an error of the system is an error.
///
/// Unlike [`raft`], it gives the log that the server has once the `damaged_snapshots` have moved away.
pub(super) fn facts(
    files: &dyn Files,
    base: &Path,
    search: Option<&KeySearch>,
) -> Result<(Raft, RaftDetails), RaftError> {
    let raft_dir = base.join("raft");
    let folders = || Snapshots::read(files, &raft_dir);
    let (raft, details, entries) = reading(files, base, &folders, search)?;
    let is_damaged = matches!(raft, Raft::Damaged(_));
    let Some(loaded) = details.snapshot.as_ref().filter(|_| !matches!(raft, Raft::Unknown(_)))
    else {
        return Ok((raft, details));
    };
    let contradict = |entries: &Option<Entries>, end: &Position| {
        entries.as_ref().is_some_and(|entries| entries.contradict(*end))
    };
    let listed = Snapshots::ends(files, &raft_dir)?;
    let is_low =
        |entries| details.has_low_term || listed.iter().any(|(end, _)| contradict(entries, end));
    if is_damaged || is_low(&entries) {
        let entries = stored_entries(files, &raft_dir, loaded)?;
        if is_low(&entries) {
            return Ok(match restart(files, base, entries, listed)? {
                Some(restart) => (raft, RaftDetails { restart: Some(restart), ..details }),
                None => (Raft::Unknown(TOO_MANY.to_owned()), details),
            });
        }
    }
    Ok((raft, details))
}

/// Returns the entries of a log after its last gap, whichever snapshots there are.
fn stored_entries(
    files: &dyn Files,
    raft_dir: &Path,
    loaded: &Snapshot,
) -> Result<Option<Entries>, RaftError> {
    let servers = Configuration { at: Position::default(), servers: loaded.servers.clone() };
    let mut summary = Summary::new(vec![servers]);
    summary.allows_gaps = true;
    match log(files, raft_dir, summary, &mut WalFaults::default()) {
        Err(error @ RaftError::Io { .. }) => Err(error),
        summed => Ok(summed.ok().flatten().and_then(|summed| summed.entries)),
    }
}

/// Reads the log with each single snapshot. Returns `None` if these are too many.
fn restart(
    files: &dyn Files,
    base: &Path,
    entries: Option<Entries>,
    listed: Vec<(Position, PathBuf)>,
) -> Result<Option<Restart>, RaftError> {
    if listed.len() > MAX_READINGS {
        return Ok(None);
    }
    let is_whole = entries.as_ref().is_some_and(|entries| entries.first.index == 1);
    let none = is_whole.then(|| (Position::default(), None));
    let mut readings = Vec::new();
    for (end, dir) in listed.into_iter().map(|(end, dir)| (end, Some(dir))).chain(none) {
        let only = || Snapshots::of(files, dir.iter().cloned().collect());
        let (raft, details, _) = reading(files, base, &only, None)?;
        readings.push(Reading {
            folder: dir.as_deref().map(folder_name),
            end,
            time_ms: dir.as_deref().and_then(time_ms),
            log: if let Raft::Log(log) = raft { Some(log) } else { None },
            details,
        });
    }
    Ok(Some(Restart { entries, readings }))
}

/// Returns the facts that the log has with these snapshots, and its entries if it is intact.
fn reading(
    files: &dyn Files,
    base: &Path,
    snapshots: &dyn Fn() -> Result<Snapshots, RaftError>,
    search: Option<&KeySearch>,
) -> Result<(Raft, RaftDetails, Option<Entries>), RaftError> {
    let raft_dir = base.join("raft");
    let (mut details, mut entries) = (RaftDetails::default(), None);
    let mut read = || {
        details.store = store(files, &raft_dir)?;
        (details.ballot, details.lost_header) = ballot(files, &raft_dir, details.store)?;
        let mut snapshots = snapshots()?;
        details.snapshot = snapshots.intact.take();
        details.outranked = snapshots.outranked;
        let terms = details.ballot.as_ref().zip(details.snapshot.as_ref());
        details.has_low_term = details.outranked.is_some()
            || terms.is_some_and(|(ballot, it)| (1..it.at.term).contains(&ballot.term));
        let in_the_way = snapshots.in_the_way.clone();
        // With a damaged log, the server can only go back to the intact snapshot.
        let folders = snapshots.damaged.iter().filter(|damage| damage.end.index > 0);
        details.damaged_snapshots =
            folders.filter_map(|it| it.path.parent().map(folder_name)).collect();
        let mut faults = WalFaults::default();
        let summed = complete_log(files, &raft_dir, snapshots, search, &mut faults);
        // The other faults matter only in a log that can be used.
        (details.wal.before_hole, details.wal.hole) = (faults.before_hole, faults.hole.take());
        let Some(summed) = summed? else {
            return Ok(Raft::Empty);
        };
        details.damaged_snapshots = in_the_way;
        details.has_low_term |= summed.log.has_low_term();
        details.before_low_term = summed.before_low_term;
        details.has_deposed_tail = summed.has_deposed_tail;
        details.term_heads = summed.term_heads;
        details.last_time = summed.last_time;
        details.last_chunk = summed.last_chunk;
        (details.wal, entries) = (faults, summed.entries);
        Ok(Raft::Log(summed.log))
    };
    // The facts must not depend on how the path was typed.
    let told = |path: &Path, cause: &str| {
        let file = path.strip_prefix(base).unwrap_or(path).to_string_lossy();
        format!("{}: {cause}", file.replace('\\', "/"))
    };
    let raft = match read() {
        Ok(raft) => raft,
        Err(RaftError::Damaged { path, cause }) => Raft::Damaged(told(&path, &cause)),
        Err(RaftError::UnknownLayout { path, cause }) => Raft::Unknown(told(&path, &cause)),
        Err(error) => return Err(error),
    };
    Ok((raft, details, entries))
}

/// Returns the format of the log by the names of the files. Consul prefers `raft.db` if it has both.
fn store(files: &dyn Files, raft_dir: &Path) -> Result<Option<Store>, RaftError> {
    if open(files, &raft_dir.join("raft.db"))?.is_some() {
        return Ok(Some(Store::Bolt));
    }
    let is_of_wal = |path: &PathBuf| path.ends_with("wal-meta.db") || has_extension(path, &["wal"]);
    Ok(list(files, &raft_dir.join("wal"))?.iter().any(is_of_wal).then_some(Store::Wal))
}

/// Returns the term and the vote, and a lost header of their file, unless damage hides them. The reader of the log reports that.
fn ballot(
    files: &dyn Files,
    raft_dir: &Path,
    store: Option<Store>,
) -> Result<(Option<Ballot>, Option<LostHeader>), RaftError> {
    let Some(store) = store else { return Ok((None, None)) };
    let path = raft_dir.join(if store == Store::Bolt { "raft.db" } else { "wal/wal-meta.db" });
    let Some(file) = open(files, &path)? else { return Ok((None, None)) };
    let read = |mut bolt| {
        Ok((Some(ballot::read(&mut bolt, store)?), raft_db::lost_header(&mut bolt, store)?))
    };
    match Window::new(&*file).and_then(Bolt::open).and_then(read) {
        Err(Fault::Damaged(_) | Fault::Unknown(_)) => Ok((None, None)),
        read => read.map_err(at(&path)),
    }
}

/// Returns the log without the damaged snapshots, if it has all that they had.
///
/// For example, a server keeps 10,000 entries before its newest snapshot. In a young cluster its log so begins at
/// entry 1, and it can do without any snapshot.
fn complete_log(
    files: &dyn Files,
    raft_dir: &Path,
    snapshots: Snapshots,
    search: Option<&KeySearch>,
    faults: &mut WalFaults,
) -> Result<Option<SummedLog>, RaftError> {
    if let Some(error) = snapshots.unknown {
        return Err(error);
    }
    let mut summary = Summary::new(snapshots.usable);
    summary.search = search;
    let summed = log(files, raft_dir, summary, faults);
    let is_needed = |(end, _): &&(Position, PathBuf)| match &summed {
        Ok(Some(summed)) => !reaches(&summed.log, *end),
        Ok(None) | Err(RaftError::Damaged { .. }) => end.index > 0,
        Err(_) => false,
    };
    if let Some((_, link)) = snapshots.links.iter().filter(is_needed).max() {
        return Err(at(link)(unknown(
            "it is a symbolic link, which Raft does not list, and the log lacks its entries; put the folder itself \
             in its place, and ask again",
        )));
    }
    let summed = match (summed, snapshots.obstacle) {
        // The log seems to lack its beginning, but the cause is the snapshot that had it.
        (Err(RaftError::Damaged { .. }) | Ok(None), Some(obstacle)) => return Err(obstacle),
        (summed, _) => summed?,
    };
    // A folder with another name and no metadata has the index 0, and was never a snapshot.
    let is_replaced = |end: Position| {
        end.index == 0 || summed.as_ref().is_some_and(|summed| reaches(&summed.log, end))
    };
    let lost = snapshots.damaged.iter().filter(|damage| !is_replaced(damage.end));
    match lost.max_by_key(|damage| damage.end.index) {
        Some(damage) => Err(damage.error()),
        None => Ok(summed),
    }
}

/// Returns whether a log has the entry with which a snapshot ended.
///
/// The index is not enough: a follower that was sent the snapshot may have kept entries of another leader up to it.
fn reaches(log: &Log, end: Position) -> bool {
    // There is no such term if the entry is within the intact snapshot, or older than all terms that a `Log` keeps.
    let term = log.terms.iter().rfind(|first| first.index <= end.index);
    let is_in_snapshot = log.snapshot.unwrap_or_default().index >= end.index;
    is_in_snapshot
        || (log.last.index >= end.index && term.is_none_or(|first| first.term == end.term))
}

/// Reads the log that continues the first snapshot of the summary.
fn log(
    files: &dyn Files,
    raft_dir: &Path,
    mut summary: Summary<'_>,
    faults: &mut WalFaults,
) -> Result<Option<SummedLog>, RaftError> {
    let (bolt_path, wal_dir) = (raft_dir.join("raft.db"), raft_dir.join("wal"));
    let has_snapshot = summary.snapshot_index() > 0;
    let bolt = open(files, &bolt_path)?;
    // Consul ignores `wal` if `raft.db` exists, but the newer entries may be in either.
    if bolt.is_some() && list(files, &wal_dir)?.iter().any(|path| has_extension(path, &["wal"])) {
        let mut other = Summary::new(Vec::new());
        match wal(files, &wal_dir, &mut other, &mut WalFaults::default()) {
            Ok(_) if !other.has_entries() => {}
            Err(error @ RaftError::Io { .. }) => return Err(error),
            _ => return Err(at(raft_dir)(unknown("it has both raft.db and a log in wal"))),
        }
    }
    if let Some(file) = bolt {
        Window::new(&*file).and_then(|file| raft_db::read(file, summary)).map_err(at(&bolt_path))
    } else if let Some(term) = wal(files, &wal_dir, &mut summary, faults)? {
        summary.finish(Store::Wal, term).map_err(at(&wal_dir))
    } else if let Some(path) = list(files, raft_dir)?.iter().find(|path| may_be_store(files, path))
    {
        Err(at(path)(unknown("it may be a log, and there is neither raft.db nor wal")))
    } else if has_snapshot {
        Err(at(&bolt_path)(damaged("it is missing, but there are snapshots")))
    } else {
        Ok(None)
    }
}

/// Reads the content of a `raft.db` without snapshots. It is for fuzzing, and may change.
#[doc(hidden)]
pub fn raft_db_bytes(file: &[u8]) -> Result<Option<Log>, RaftError> {
    let read = || raft_db::read(Window::new(&file)?, Summary::new(Vec::new()));
    Ok(read().map_err(at(Path::new("raft.db")))?.map(|summed| summed.log))
}

/// Reads a list of segments that all have the same content. It is for fuzzing, and may change.
#[doc(hidden)]
pub fn wal_bytes(list: &[u8], file: &[u8]) -> Result<Option<Log>, RaftError> {
    let read = || {
        let mut summary = Summary::new(Vec::new());
        for segment in Segment::list(list)? {
            segment.read(Window::new(&file)?, &mut summary, &mut WalFaults::default())?;
        }
        summary.finish(Store::Wal, u64::MAX)
    };
    Ok(read().map_err(at(Path::new("wal")))?.map(|summed| summed.log))
}

/// Adds the entries of a write-ahead log, and notes its faults. Returns the current term, or `None` without such a log.
fn wal(
    files: &dyn Files,
    wal_dir: &Path,
    summary: &mut Summary<'_>,
    faults: &mut WalFaults,
) -> Result<Option<u64>, RaftError> {
    let meta_path = wal_dir.join("wal-meta.db");
    let Some(meta) = open(files, &meta_path)? else {
        let paths = list(files, wal_dir)?;
        // The server would delete the segments.
        if paths.iter().any(|path| has_extension(path, &["wal"])) {
            return Err(at(&meta_path)(damaged("it is missing, but there are segments")));
        }
        return match paths.iter().find(|path| !has_extension(path, &["tmp"])) {
            Some(path) => Err(at(path)(unknown("it may be a log, and there is no wal-meta.db"))),
            None => Ok(None),
        };
    };
    let wal = Window::new(&*meta).and_then(Wal::open).map_err(at(&meta_path))?;
    for segment in &wal.segments {
        let path = wal_dir.join(segment.file_name());
        match open(files, &path)? {
            Some(file) => size_within(&*file, MAX_SEGMENT_BYTES)
                .map_err(Fault::Io)
                .and_then(|_| Window::new(&*file))
                .and_then(|file| segment.read(file, summary, faults))
                .map_err(at(&path))?,
            None if segment.has_had_entries() => return Err(at(&path)(damaged("it is missing"))),
            None => faults.missing_tail = Some(segment.file_name()),
        }
    }
    // A server reads its last entry at the start, even if the snapshot has it.
    if let Some((_, last)) = faults.covered_damage.filter(|(_, last)| *last >= summary.last_index())
    {
        let cause = format!("the batch with the last entry, {last}, has a wrong checksum");
        return Err(at(wal_dir)(damaged(cause)));
    }
    faults.ends_before_snapshot = (1..summary.snapshot_index()).contains(&summary.last_index());
    Ok(Some(wal.current_term))
}

/// Returns whether a file or folder could be a log in a format that this crate does not know.
fn may_be_store(files: &dyn Files, path: &Path) -> bool {
    let is_known =
        path.ends_with("snapshots") || path.ends_with("wal") || path.ends_with("lost+found");
    !is_known
        && (matches!(files.kind(path), Ok(FileKind::Folder))
            || has_extension(path, &["db", "mdb", "wal", "log", "sst"]))
}
