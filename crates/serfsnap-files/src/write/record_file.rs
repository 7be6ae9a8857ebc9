//! Tells the record of a guard, also a ruined one, from files that a guard must not touch.
//!
//! | the file | is |
//! |---|---|
//! | has comments of a guard | a record, perhaps ruined |
//! | has only zeros, or only the start of a header | a ruined record |
//! | is empty | a ruined record if a lock file is beside it, otherwise a new one |
//! | is binary, has no line that only agents write, and has a lock file beside it | a ruined record |
//! | has other comments and nothing else | a new record |
//! | is anything else, such as text or a snapshot | refused |
//!
//! A lock file alone proves little, because every tool for snapshots leaves one.

use std::fs::File;
use std::io;
use std::path::Path;

use cluster_guard::file::{Condition, Contents, Reader};
use snapshot_engine::Verdict;

use super::agent_file::look_at;
use super::existing::Existing;
use super::{atomic, holders};
use crate::failure::{self, Failure};
use crate::hash_seed::random_seed;
use crate::snapshot::input::not_open;
use crate::snapshot::serf_crate;
use crate::snapshot::size;

/// How every file of a guard begins.
const HEADER: &[u8] = b"#@format: ";

/// What is at a path that a guard may use.
pub struct Found {
    pub kind: Kind,
    pub contents: Contents,
}

/// How a guard begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// With the nodes of the file.
    Record,
    /// Without nodes, because the file is missing or never had any.
    New,
    /// Without nodes, after the file was set aside.
    Ruined,
}

impl Found {
    /// Reads the file. Refuses one that was never a record, and one that an agent may be using.
    ///
    /// `had_lock` is what [`has_lock`](Self::has_lock) returned before this process took the lock.
    pub fn at(path: &Path, had_lock: bool) -> Result<Self, Failure> {
        let existing = look_at(path)?;
        let read = read(path).map_err(|error| not_open(path, error))?;
        // A running guard can create the file at any moment, so only this one look says whether it is missing.
        let kind =
            read.as_ref().map_or(Some(Kind::New), |contents| kind(&existing, contents, had_lock));
        let contents = read.unwrap_or_else(|| Reader::new(random_seed()).finish(None));
        let why = match kind {
            None if !contents.report.is_snapshot() => {
                return Err(failure::no_snapshot(path.as_os_str()));
            }
            _ if existing.by_place.is_some() => {
                "this is the snapshot of the agent itself, or of another agent or pool"
            }
            None => "no guard has written this snapshot, so it may be that of an agent",
            Some(kind) => return Ok(Self { kind, contents }),
        };
        Err(Failure::at(path, why).advice(
            "name a new file with --state, and this one with --seed-from to begin with its nodes",
        ))
    }

    /// Returns whether one of our programs has ever locked this path. Their lock files are empty, unlike most others.
    pub fn has_lock(path: &Path) -> Result<bool, Failure> {
        let lock = atomic::beside(&look_at(path)?.path, ".lock");
        Ok(lock.metadata().is_ok_and(|lock| lock.is_file() && lock.len() == 0))
    }

    /// Refuses the file if a process keeps it open to append to it, as agents do.
    pub fn refuse_log(&self, path: &Path) -> Result<(), Failure> {
        holders::refuse_log(path, self.kind == Kind::Record || self.contents.report.is_sealed())
    }
}

/// Returns `None` if there is no file.
fn read(path: &Path) -> io::Result<Option<Contents>> {
    let mut file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    size::check(&mut file)?;
    let mut reader = Reader::new(random_seed());
    let decoder = snapshot_io::tools::read_blocks(file, |block| reader.block(block))?;
    Ok(Some(reader.finish(decoder.torn())))
}

/// Returns `None` for a file that may never have been a record.
fn kind(existing: &Existing, contents: &Contents, had_lock: bool) -> Option<Kind> {
    let (head, report) = (&*existing.head, &contents.report);
    let is_blank = contents.condition == Condition::Blank;
    let zeros = head.iter().rev().take_while(|byte| **byte == 0).count();
    let is_stub = HEADER.starts_with(&head[..head.len() - zeros]) && report.is_snapshot();
    match contents.condition {
        Condition::Usable => Some(Kind::Record),
        Condition::Empty => Some(Kind::New),
        Condition::Ruined => Some(Kind::Ruined),
        _ if report.bytes == 0 => Some(if had_lock { Kind::Ruined } else { Kind::New }),
        _ if head.starts_with(HEADER)
            && report.verdict() == Verdict::Clean
            && contents.record.nodes().next().is_none() =>
        {
            Some(Kind::New)
        }
        _ if is_blank && (is_stub || head.starts_with(HEADER)) => Some(Kind::Ruined),
        Condition::Blank | Condition::Bare
            if had_lock && is_binary(head) && !serf_crate::is_likely(head) =>
        {
            Some(Kind::Ruined)
        }
        _ => {
            (is_blank && report.is_snapshot() && existing.by_content.is_none()).then_some(Kind::New)
        }
    }
}

/// Returns whether there is a byte that no text has: a control character, or the 255 of erased flash memory.
fn is_binary(bytes: &[u8]) -> bool {
    const ESCAPE: u8 = 0x1b;
    let is_control = |byte: u8| byte < b' ' && !byte.is_ascii_whitespace() && byte != ESCAPE;
    bytes.iter().any(|byte| is_control(*byte) || *byte == u8::MAX)
}
