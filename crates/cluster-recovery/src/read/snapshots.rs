//! Reads the folder `raft/snapshots` as hashicorp/raft does.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use crc::{CRC_64_XZ, Crc, Table};
use serde::Deserialize;

use super::entry::Servers;
use super::files::{Content, FileKind, Files, size_within, whole};
use super::raft_files::{RaftError, at, has_extension, list, open};
use super::window::{Fault, Window, damaged, unknown};
use crate::{Configuration, Position, Snapshot};

/// The number of snapshots that Consul and Nomad keep, and try to load.
const RETAINED_SNAPSHOTS: usize = 2;
/// The size of the largest `meta.json` that is read. A server needs about 150 bytes in it.
const MAX_META_BYTES: u64 = 128 << 10;
/// The size of the largest `state.bin` that is read. A server holds all of it in memory, and its checksum takes minutes.
pub(super) const MAX_STATE_BYTES: u64 = 64 << 30;
/// The number of bytes of `state.bin` that are read at once.
const CHUNK_BYTES: u64 = 128 << 10;

static CRC_64: Crc<u64, Table<16>> = Crc::<u64, Table<16>>::new(&CRC_64_XZ);

/// The snapshots of a server.
///
/// The server ignores a folder whose `meta.json` it cannot parse. Of the others it tries the two newest, by term and
/// then by index, and exits if it can load neither.
#[derive(Default)]
pub(super) struct Snapshots {
    /// The newest intact snapshot.
    pub(super) intact: Option<Snapshot>,
    /// That snapshot, and then the older one if the server would try it, too.
    pub(super) usable: Vec<Configuration>,
    /// The end of the snapshot with the most entries, if Raft sorts it after the intact one because of its term.
    pub(super) outranked: Option<Position>,
    /// The folders that the server lists, the newest first, each with its last entry.
    listed: Vec<(Position, PathBuf)>,
    /// The links to folders, which the server does not list, each with the last entry in its name.
    pub(super) links: Vec<(Position, PathBuf)>,
    /// The damaged snapshots whose entries the log must have.
    pub(super) damaged: Vec<Damage>,
    /// The reason why the server would not start, or would load wrong data.
    pub(super) obstacle: Option<RaftError>,
    /// The damaged folders that Raft sorts before the intact snapshot. They must move away even if the server starts,
    /// because a leader always sends the first one to a server that is behind.
    pub(super) in_the_way: Vec<String>,
    /// The first snapshot with an unknown layout, which prevents any judgement.
    pub(super) unknown: Option<RaftError>,
}

/// A damaged snapshot.
pub(super) struct Damage {
    /// Its last entry.
    pub(super) end: Position,
    pub(super) path: PathBuf,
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
    pub(super) fn read(files: &dyn Files, raft_dir: &Path) -> Result<Self, RaftError> {
        Self::of(files, list(files, &raft_dir.join("snapshots"))?)
    }

    /// Returns [`listed`](Self::listed) alone, without the cost of a checksum.
    pub(super) fn ends(
        files: &dyn Files,
        raft_dir: &Path,
    ) -> Result<Vec<(Position, PathBuf)>, RaftError> {
        let mut snapshots = Self::default();
        snapshots.list(files, list(files, &raft_dir.join("snapshots"))?)?;
        Ok(snapshots.listed)
    }

    /// Reads these folders as if the server had no others.
    pub(super) fn of(files: &dyn Files, folders: Vec<PathBuf>) -> Result<Self, RaftError> {
        let mut snapshots = Self::default();
        snapshots.list(files, folders)?;
        let listed: Vec<_> = snapshots.listed.iter().map(|(_, dir)| dir.clone()).collect();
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

    /// Lists the folders whose `meta.json` can be parsed.
    ///
    /// The metadata is read again when it is needed, so that the memory does not grow with that of all folders.
    fn list(&mut self, files: &dyn Files, folders: Vec<PathBuf>) -> Result<(), RaftError> {
        for dir in folders {
            if has_extension(&dir, &["tmp"]) || matches!(files.kind(&dir), Ok(FileKind::File)) {
                continue;
            }
            let named_end = Name::of(&dir).map(|name| name.end).unwrap_or_default();
            if files.is_link(&dir) {
                self.links.push((named_end, dir));
                continue;
            }
            match Meta::read(files, &dir) {
                Ok(meta) => self.listed.push((meta.end(), dir)),
                Err(error) => self.add_failure(named_end, error)?,
            }
        }
        self.listed.sort_by(|one, other| other.cmp(one));
        Ok(())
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
    pub(super) fn error(&self) -> RaftError {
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
        let bytes = whole(&*file, MAX_META_BYTES).map_err(Fault::Io).map_err(at(path))?;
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
            time: time_ms(dir).map(|time_ms| time_ms / 1000),
            servers_index: self.configuration_index,
            servers: self.configuration.sorted(),
        }
    }

    fn check_state(&self, files: &dyn Files, path: &Path) -> Result<(), RaftError> {
        let check = |file: Option<Box<dyn Content>>| {
            let file = file.as_deref().ok_or_else(|| damaged("it is missing"))?;
            size_within(file, MAX_STATE_BYTES)?;
            let mut file = Window::new(file)?;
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

/// Returns the Unix time, in milliseconds, in the name of a snapshot's folder.
pub(super) fn time_ms(dir: &Path) -> Option<u64> {
    Name::of(dir)?.time_ms
}

/// Returns the folder of a snapshot as facts name it.
pub(super) fn folder_name(dir: &Path) -> String {
    format!("raft/snapshots/{}", dir.file_name().unwrap_or_default().to_string_lossy())
}
