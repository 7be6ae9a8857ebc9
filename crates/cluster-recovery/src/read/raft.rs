//! Reads a Raft directory as hashicorp/raft does when a server starts.

use std::io;
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use crc::{CRC_64_XZ, Crc, Table};
use serde::Deserialize;

use super::entry::Servers;
use super::files::{Content, Disk, FileKind, Files, beginning};
use super::raft_db;
use super::summary::Summary;
use super::wal::{Segment, Wal};
use super::window::{Fault, Window, damaged, unknown};
use crate::{Configuration, Log, Position, Raft, RaftDetails, Store};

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
    raft_in(&Disk, raft_dir)
}

/// Returns the facts of the folder `raft` in `base`. Only an error of the system is an error.
pub(super) fn facts(files: &dyn Files, base: &Path) -> Result<(Raft, RaftDetails), RaftError> {
    // The facts must not depend on how the path was typed.
    let told = |path: &Path, cause: &str| {
        let file = path.strip_prefix(base).unwrap_or(path).to_string_lossy();
        format!("{}: {cause}", file.replace('\\', "/"))
    };
    let raft = match raft_in(files, &base.join("raft")) {
        Ok(log) => log.map_or(Raft::Empty, Raft::Log),
        Err(RaftError::Damaged { path, cause }) => Raft::Damaged(told(&path, &cause)),
        Err(RaftError::UnknownLayout { path, cause }) => Raft::Unknown(told(&path, &cause)),
        Err(error) => return Err(error),
    };
    Ok((raft, RaftDetails::default()))
}

fn raft_in(files: &dyn Files, raft_dir: &Path) -> Result<Option<Log>, RaftError> {
    let (bolt_path, wal_dir) = (raft_dir.join("raft.db"), raft_dir.join("wal"));
    let Snapshots { usable, skipped } = Snapshots::read(files, &raft_dir.join("snapshots"))?;
    let has_snapshot = !usable.is_empty();
    let mut summary = Summary::new(usable);
    let bolt = open(files, &bolt_path)?;
    // Consul ignores `wal` if `raft.db` exists, but the newer entries may be in either.
    if bolt.is_some() && list(files, &wal_dir)?.iter().any(|path| has_extension(path, &["wal"])) {
        let mut other = Summary::new(Vec::new());
        match wal(files, &wal_dir, &mut other) {
            Ok(_) if !other.has_entries() => {}
            Err(error @ RaftError::Io { .. }) => return Err(error),
            _ => return Err(at(raft_dir)(unknown("it has both raft.db and a log in wal"))),
        }
    }
    let log = if let Some(file) = bolt {
        Window::new(&*file).and_then(|file| raft_db::read(file, summary)).map_err(at(&bolt_path))?
    } else if let Some(term) = wal(files, &wal_dir, &mut summary)? {
        summary.finish(Store::Wal, term).map_err(at(&wal_dir))?
    } else if let Some(path) = list(files, raft_dir)?.iter().find(|path| may_be_store(files, path))
    {
        return Err(at(path)(unknown("it may be a log, and there is neither raft.db nor wal")));
    } else if has_snapshot {
        return Err(at(&bolt_path)(damaged("it is missing, but there are snapshots")));
    } else {
        None
    };
    match skipped {
        Some((index, error)) if log.as_ref().is_none_or(|log| log.last.index < index) => Err(error),
        _ => Ok(log),
    }
}

/// Reads the content of a `raft.db` without snapshots. It is for fuzzing, and may change.
#[doc(hidden)]
pub fn raft_db_bytes(file: &[u8]) -> Result<Option<Log>, RaftError> {
    let read = || raft_db::read(Window::new(&file)?, Summary::new(Vec::new()));
    read().map_err(at(Path::new("raft.db")))
}

/// Reads a list of segments that all have the same content. It is for fuzzing, and may change.
#[doc(hidden)]
pub fn wal_bytes(list: &[u8], file: &[u8]) -> Result<Option<Log>, RaftError> {
    let read = || {
        let mut summary = Summary::new(Vec::new());
        for segment in Segment::list(list)? {
            segment.read(Window::new(&file)?, &mut summary)?;
        }
        summary.finish(Store::Wal, u64::MAX)
    };
    read().map_err(at(Path::new("wal")))
}

/// Adds the entries of a write-ahead log, and returns the current term, or `None` if there is no such log.
fn wal(files: &dyn Files, wal_dir: &Path, summary: &mut Summary) -> Result<Option<u64>, RaftError> {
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
                .and_then(|file| segment.read(file, summary))
                .map_err(at(&path))?,
            None if segment.is_sealed() => return Err(at(&path)(damaged("it is missing"))),
            None => {}
        }
    }
    Ok(Some(wal.current_term))
}

/// The snapshots of a server. It skips a damaged one, which does no harm if the log has its entries.
struct Snapshots {
    /// The snapshot that the server loads, and then the older one.
    usable: Vec<Configuration>,
    /// The last index of the newest damaged snapshot, and its damage.
    skipped: Option<(u64, RaftError)>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Meta {
    #[serde(default)]
    version: u64,
    term: u64,
    index: u64,
    #[serde(default)]
    configuration: Servers,
    #[serde(rename = "CRC")]
    crc: Option<String>,
}

impl Snapshots {
    fn read(files: &dyn Files, folder: &Path) -> Result<Self, RaftError> {
        let mut snapshots = Self { usable: Vec::new(), skipped: None };
        let mut newest = Vec::new();
        for dir in list(files, folder)? {
            if has_extension(&dir, &["tmp"]) || matches!(files.kind(&dir), Ok(FileKind::File)) {
                continue;
            }
            match Meta::read(files, &dir.join("meta.json")) {
                Ok(meta) => newest.push((meta, dir)),
                Err(error) => {
                    // The name is `TERM-INDEX-TIME`.
                    let name = dir.file_name().unwrap_or_default().to_string_lossy();
                    let index = name.split('-').nth(1).and_then(|index| index.parse().ok());
                    snapshots.skip(index.unwrap_or(0), error)?;
                }
            }
            newest.sort_by(|(a, x), (b, y)| (b.term, b.index, y).cmp(&(a.term, a.index, x)));
            newest.truncate(RETAINED_SNAPSHOTS);
        }
        let mut refused = None;
        for (meta, dir) in newest {
            if snapshots.usable.is_empty() {
                match meta.check_state(files, &dir.join("state.bin")) {
                    Ok(()) => {}
                    Err(error @ RaftError::Damaged { .. }) => {
                        refused.get_or_insert((meta.index, error));
                        continue;
                    }
                    Err(error) => return Err(error),
                }
            }
            let at = Position { term: meta.term, index: meta.index };
            snapshots.usable.push(Configuration { at, servers: meta.configuration.sorted() });
        }
        match refused {
            // A server that can load none of the listed snapshots does not start.
            Some((_, error)) if snapshots.usable.is_empty() => return Err(error),
            Some((index, error)) => snapshots.skip(index, error)?,
            None => {}
        }
        Ok(snapshots)
    }

    fn skip(&mut self, index: u64, error: RaftError) -> Result<(), RaftError> {
        if !matches!(error, RaftError::Damaged { .. }) {
            return Err(error);
        }
        if index > self.skipped.as_ref().map_or(0, |(newest, _)| *newest) {
            self.skipped = Some((index, error));
        }
        Ok(())
    }
}

impl Meta {
    fn read(files: &dyn Files, path: &Path) -> Result<Self, RaftError> {
        let file = open(files, path)?.ok_or_else(|| at(path)(damaged("it is missing")))?;
        let bytes = beginning(&*file, MAX_META_BYTES).map_err(Fault::Io).map_err(at(path))?;
        let fault = match serde_json::from_slice::<Self>(&bytes) {
            Ok(meta) if meta.version == 1 => return Ok(meta),
            Ok(meta) => unknown(format!("the snapshot has version {}", meta.version)),
            Err(_) => damaged("it is not the metadata of a snapshot"),
        };
        Err(at(path)(fault))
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
