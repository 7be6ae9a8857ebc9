//! Reads a Raft directory as hashicorp/raft does when a server starts.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use crc::{CRC_64_XZ, Crc, Table};
use serde::Deserialize;

use super::bolt::Bolt;
use super::entry::Servers;
use super::files::{Content, Disk, FileKind, Files, beginning};
use super::key_search::KeySearch;
use super::summary::{Summary, SummedLog};
use super::wal::{Segment, Wal};
use super::window::{Fault, Window, damaged, unknown};
use super::{ballot, raft_db};
use crate::{Ballot, Configuration, Log, Position, Raft, RaftDetails, Snapshot, Store, WalFaults};

/// The number of snapshots that Consul and Nomad keep, and try to load.
const RETAINED_SNAPSHOTS: usize = 2;
/// The size of the largest `meta.json` that is read. A server needs about 150 bytes in it.
const MAX_META_BYTES: usize = 128 << 10;
/// The number of files in a folder that are looked at. A server has a few; the limit bounds the memory.
const MAX_FILES: usize = 1 << 16;
/// The number of bytes of `state.bin` that are read at once.
const CHUNK_BYTES: u64 = 128 << 10;

static CRC_64: Crc<u64, Table<16>> = Crc::<u64, Table<16>>::new(&CRC_64_XZ);

/// The reason why a Raft directory gives no [`Log`]. No file was changed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RaftError {
    /// The server would not start, or has lost entries.
    #[error("{} is damaged: {cause}", path.display())]
    Damaged {
        /// The damaged file.
        path: PathBuf,
        /// What is wrong with it.
        cause: String,
    },
    /// The files may be intact, but this crate does not know how the server reads them.
    #[error("{} has an unknown layout: {cause}", path.display())]
    UnknownLayout {
        /// The file or folder.
        path: PathBuf,
        /// What is unknown about it.
        cause: String,
    },
    /// The system refused to read a file, so nothing is known about its content.
    #[error("cannot read {}: {error}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The error of the system.
        error: io::Error,
    },
}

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
    let mut details = RaftDetails::default();
    let mut read = || {
        details.store = store(files, &raft_dir)?;
        details.ballot = ballot(files, &raft_dir, details.store)?;
        let mut snapshots = Snapshots::read(files, &raft_dir)?;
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
        details.wal = faults;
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
    Ok((raft, details))
}

/// Returns the format of the log by the names of the files. Consul prefers `raft.db` if it has both.
fn store(files: &dyn Files, raft_dir: &Path) -> Result<Option<Store>, RaftError> {
    if open(files, &raft_dir.join("raft.db"))?.is_some() {
        return Ok(Some(Store::Bolt));
    }
    let is_of_wal = |path: &PathBuf| path.ends_with("wal-meta.db") || has_extension(path, &["wal"]);
    Ok(list(files, &raft_dir.join("wal"))?.iter().any(is_of_wal).then_some(Store::Wal))
}

/// Returns the term and the vote, unless damage hides them. The reader of the log reports that.
fn ballot(
    files: &dyn Files,
    raft_dir: &Path,
    store: Option<Store>,
) -> Result<Option<Ballot>, RaftError> {
    let Some(store) = store else { return Ok(None) };
    let path = raft_dir.join(if store == Store::Bolt { "raft.db" } else { "wal/wal-meta.db" });
    let Some(file) = open(files, &path)? else { return Ok(None) };
    let bolt = Window::new(&*file).and_then(Bolt::open);
    match bolt.and_then(|mut bolt| ballot::read(&mut bolt, store)) {
        Err(Fault::Damaged(_) | Fault::Unknown(_)) => Ok(None),
        read => read.map(Some).map_err(at(&path)),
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
    let summed = match (log(files, raft_dir, snapshots.usable, search, faults), snapshots.obstacle)
    {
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

/// Reads the log that continues the first of these snapshots.
fn log(
    files: &dyn Files,
    raft_dir: &Path,
    snapshots: Vec<Configuration>,
    search: Option<&KeySearch>,
    faults: &mut WalFaults,
) -> Result<Option<SummedLog>, RaftError> {
    let (bolt_path, wal_dir) = (raft_dir.join("raft.db"), raft_dir.join("wal"));
    let has_snapshot = !snapshots.is_empty();
    let mut summary = Summary::new(snapshots);
    summary.search = search;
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
            Some(file) => Window::new(&*file)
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
    Ok(Some(wal.current_term))
}

/// The snapshots of a server.
///
/// The server ignores a folder whose `meta.json` it cannot parse. Of the others it tries the two newest, by term and
/// then by index, and exits if it can load neither.
#[derive(Default)]
struct Snapshots {
    /// The newest intact snapshot.
    intact: Option<Snapshot>,
    /// That snapshot, and then the older one if the server would try it, too.
    usable: Vec<Configuration>,
    /// The end of the snapshot with the most entries, if Raft sorts it after the intact one because of its term.
    outranked: Option<Position>,
    /// The damaged snapshots whose entries the log must have.
    damaged: Vec<Damage>,
    /// The reason why the server would not start, or would load wrong data.
    obstacle: Option<RaftError>,
    /// The damaged folders that Raft sorts before the intact snapshot. They must move away even if the server starts,
    /// because a leader always sends the first one to a server that is behind.
    in_the_way: Vec<String>,
    /// The first snapshot with an unknown layout, which prevents any judgement.
    unknown: Option<RaftError>,
}

/// A damaged snapshot.
struct Damage {
    /// Its last entry.
    end: Position,
    path: PathBuf,
    cause: String,
}

/// The name of the folder of a snapshot, `TERM-INDEX-MILLISECONDS`.
struct Name {
    end: Position,
    time_ms: Option<u64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Meta {
    #[serde(default)]
    version: u64,
    /// The name of the folder in which the server looks for the files.
    #[serde(rename = "ID")]
    id: Option<String>,
    term: u64,
    index: u64,
    #[serde(default)]
    configuration: Servers,
    #[serde(default)]
    configuration_index: u64,
    #[serde(rename = "CRC")]
    crc: Option<String>,
}

impl Snapshots {
    fn read(files: &dyn Files, raft_dir: &Path) -> Result<Self, RaftError> {
        let mut snapshots = Self::default();
        let listed = snapshots.list(files, &raft_dir.join("snapshots"))?;
        let all: BTreeSet<_> = listed.iter().collect();
        let mut listed = listed.iter();
        let (mut refused, mut is_misled) = (Vec::new(), false);
        let first_refused = snapshots.damaged.len();
        for dir in listed.by_ref() {
            // For a copy under another name, the server opens the original.
            let home = Meta::read(files, dir)?.id.map(|id| dir.with_file_name(id));
            let home = home.as_ref().filter(|home| all.contains(home)).unwrap_or(dir);
            let meta = Meta::read(files, home)?;
            let in_meta = |cause| at(&home.join("meta.json"))(damaged(cause));
            if meta.id.as_ref().is_some_and(|id| !home.ends_with(id)) {
                snapshots
                    .add_failure(meta.end(), in_meta("its ID is not the name of its folder"))?;
            } else if let Some(end) = meta.other_end_in_name(home) {
                // The server cannot notice this damage, and would go on from the wrong entry.
                is_misled = true;
                snapshots.add_failure(end, in_meta("its term or index is not that in its ID"))?;
            } else if let Err(error) = meta.check_state(files, &home.join("state.bin")) {
                snapshots.add_failure(meta.end(), error)?;
            } else {
                snapshots.intact = Some(meta.into_snapshot(home));
                break;
            }
            refused.push(dir);
        }
        if is_misled || snapshots.intact.is_none() || refused.len() >= RETAINED_SNAPSHOTS {
            snapshots.obstacle = snapshots.damaged.get(first_refused).map(Damage::error);
        }
        snapshots.in_the_way = refused.iter().map(|dir| folder_name(dir)).collect();
        if let Some(Snapshot { at, servers, .. }) = snapshots.intact.clone() {
            snapshots.usable.push(Configuration { at, servers });
            // The names count, because no checksum covers `meta.json`.
            let ends = listed.clone().filter_map(|dir| Some(Name::of(dir)?.end));
            let outranked = ends.filter(|end| end.term < at.term && end.index > at.index);
            snapshots.outranked = outranked.max_by_key(|end| end.index);
            // Once those in the way have moved, the intact snapshot is the first.
            for dir in listed.take(RETAINED_SNAPSHOTS - 1) {
                let meta = Meta::read(files, dir)?;
                let at = meta.end();
                snapshots.usable.push(Configuration { at, servers: meta.configuration.sorted() });
            }
        }
        Ok(snapshots)
    }

    /// Returns the folders whose `meta.json` can be parsed, the newest first.
    ///
    /// The metadata is read again when it is needed, so that the memory does not grow with that of all folders.
    fn list(&mut self, files: &dyn Files, folder: &Path) -> Result<Vec<PathBuf>, RaftError> {
        let mut listed = Vec::new();
        for dir in list(files, folder)? {
            if has_extension(&dir, &["tmp"]) || matches!(files.kind(&dir), Ok(FileKind::File)) {
                continue;
            }
            match Meta::read(files, &dir) {
                Ok(meta) => listed.push((meta.end(), dir)),
                Err(error) => {
                    self.add_failure(
                        Name::of(&dir).map(|name| name.end).unwrap_or_default(),
                        error,
                    )?;
                }
            }
        }
        listed.sort();
        Ok(listed.into_iter().rev().map(|(_, dir)| dir).collect())
    }

    /// Notes why a snapshot cannot be used, so that the search for an intact one can go on.
    fn add_failure(&mut self, end: Position, error: RaftError) -> Result<(), RaftError> {
        match error {
            RaftError::Damaged { path, cause } => self.damaged.push(Damage { end, path, cause }),
            RaftError::UnknownLayout { .. } => self.unknown = self.unknown.take().or(Some(error)),
            RaftError::Io { .. } => return Err(error),
        }
        Ok(())
    }
}

impl Damage {
    fn error(&self) -> RaftError {
        RaftError::Damaged { path: self.path.clone(), cause: self.cause.clone() }
    }
}

impl Name {
    fn of(dir: &Path) -> Option<Self> {
        let mut numbers = dir.file_name()?.to_str()?.split('-').map(|part| part.parse().ok());
        let end = Position { term: numbers.next()??, index: numbers.next()?? };
        Some(Self { end, time_ms: numbers.next().flatten() })
    }
}

impl Meta {
    fn read(files: &dyn Files, dir: &Path) -> Result<Self, RaftError> {
        let path = &dir.join("meta.json");
        let file = open(files, path)?.ok_or_else(|| at(path)(damaged("it is missing")))?;
        let bytes = beginning(&*file, MAX_META_BYTES).map_err(Fault::Io).map_err(at(path))?;
        let fault = match serde_json::from_slice::<Self>(&bytes) {
            Ok(meta) if meta.version == 1 => return Ok(meta),
            Ok(meta) => unknown(format!("the snapshot has version {}", meta.version)),
            Err(_) => damaged("it is not the metadata of a snapshot"),
        };
        Err(at(path)(fault))
    }

    fn end(&self) -> Position {
        Position { term: self.term, index: self.index }
    }

    /// Returns the last entry according to the name, if the fields differ from it. No checksum covers `meta.json`.
    fn other_end_in_name(&self, dir: &Path) -> Option<Position> {
        Name::of(dir).map(|name| name.end).filter(|&end| self.id.is_some() && end != self.end())
    }

    fn into_snapshot(self, dir: &Path) -> Snapshot {
        Snapshot {
            folder: folder_name(dir),
            at: self.end(),
            time: Name::of(dir).and_then(|name| name.time_ms).map(|time_ms| time_ms / 1000),
            servers_index: self.configuration_index,
            servers: self.configuration.sorted(),
        }
    }

    fn check_state(&self, files: &dyn Files, path: &Path) -> Result<(), RaftError> {
        let check = |file: Option<Box<dyn Content>>| {
            let mut file = Window::new(file.as_deref().ok_or_else(|| damaged("it is missing"))?)?;
            let (mut sum, mut from) = (CRC_64.digest(), 0);
            while from < file.file_bytes() {
                sum.update(file.bytes(from, CHUNK_BYTES.min(file.file_bytes() - from))?);
                from += CHUNK_BYTES;
            }
            if self.crc != Some(BASE64_STANDARD.encode(sum.finalize().to_be_bytes())) {
                return Err(damaged("it is cut or changed: its checksum is not that in meta.json"));
            }
            Ok(())
        };
        check(open(files, path)?).map_err(at(path))
    }
}

/// Returns the folder of a snapshot as facts name it.
fn folder_name(dir: &Path) -> String {
    format!("raft/snapshots/{}", dir.file_name().unwrap_or_default().to_string_lossy())
}

/// Returns whether a file or folder could be a log in a format that this crate does not know.
fn may_be_store(files: &dyn Files, path: &Path) -> bool {
    let is_known =
        path.ends_with("snapshots") || path.ends_with("wal") || path.ends_with("lost+found");
    !is_known
        && (matches!(files.kind(path), Ok(FileKind::Folder))
            || has_extension(path, &["db", "mdb", "wal", "log", "sst"]))
}

fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    path.extension().is_some_and(|own| extensions.iter().any(|extension| own == *extension))
}

/// Opens a regular file, if it exists. Opening a named pipe would block.
fn open(files: &dyn Files, path: &Path) -> Result<Option<Box<dyn Content>>, RaftError> {
    match files.kind(path) {
        Ok(FileKind::File) => files.open(path).map(Some).map_err(Fault::Io),
        Ok(_) => Err(unknown("it is not a regular file")),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error.into()),
    }
    .map_err(at(path))
}

/// Returns the sorted content of a folder, which is empty if it does not exist.
fn list(files: &dyn Files, folder: &Path) -> Result<Vec<PathBuf>, RaftError> {
    let paths = || {
        let mut paths = match files.list(folder, MAX_FILES + 1) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            paths => paths?,
        };
        if paths.len() > MAX_FILES {
            return Err(unknown(format!("it has more than {MAX_FILES} files")));
        }
        paths.sort();
        Ok(paths)
    };
    paths().map_err(at(folder))
}

/// Returns a function that adds the path to a fault.
fn at(path: &Path) -> impl Fn(Fault) -> RaftError {
    move |fault| match (path.to_owned(), fault) {
        (path, Fault::Damaged(cause)) => RaftError::Damaged { path, cause },
        (path, Fault::Unknown(cause)) => RaftError::UnknownLayout { path, cause },
        (path, Fault::Io(error)) => RaftError::Io { path, error },
    }
}
