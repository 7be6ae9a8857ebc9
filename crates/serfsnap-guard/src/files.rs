//! What the data directory of the agent shows: a leave, a lost snapshot, and the work of an operator.
//!
//! The list of the agent shows a leave for less than a second, and at a reboot the guard has ended before. The snapshot
//! shows it in every case, so a restart and a reboot have the same result.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use cluster_guard::Files;
use serfsnap_files::failure::Failure;
use serfsnap_files::layout;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::time::{modified, unix_millis};
use snapshot_format::{Record, UnixMillis};

use super::agent_info::AgentInfo;
use super::health::Finding;

/// Longer lines are not records, and are read in pieces.
const MAX_LINE_BYTES: u64 = 4096;

const ADVICE: &str = "run the guard as the user of the agent; if it has the data directory at another path, give --seed-from";

/// What the files of the agent show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Found {
    pub(crate) files: Files,
    /// How often the agent has started since its last leave, or `None` if no leave is in force. See [`Lines`].
    pub(crate) starts_since_leave: Option<usize>,
}

/// Reads the files of an agent that has this snapshot.
pub(crate) fn read(snapshot: &Path, info: &AgentInfo) -> Result<Found, Failure> {
    let failed = |path: &Path, error: io::Error| {
        Failure::new(error).context(format!(
            "{} cannot be read, so a leave of the agent may be missed, and some joins are refused",
            shown_path(path)
        ))
    };
    let lines = open_snapshot(snapshot).and_then(|file| scan(BufReader::new(file), &info.name));
    // A running agent always has a snapshot, so a missing one is on a volume that the guard lacks.
    let Lines { has_past, starts_since_leave } = lines.map_err(|error| failed(snapshot, error))?;
    if !has_past {
        return Ok(Found { files: Files::SnapshotLost, starts_since_leave });
    }
    // A compaction replaces the snapshot, but not its directory. Some file systems do not record when that was made.
    let made = snapshot.parent().and_then(|serf| fs::metadata(serf).ok()?.created().ok());
    let mut since = made.and_then(unix_millis).unwrap_or(UnixMillis(0));
    if let Some(raft_dir) = raft_dir(info) {
        // An agent changes this directory itself only when it begins a log, or removes a `peers.json` that it applied.
        let metadata = fs::metadata(&raft_dir).map_err(|error| failed(&raft_dir, error))?;
        since = since.max(modified(&metadata).unwrap_or(UnixMillis(u64::MAX)));
        since = since.max(restored_at(&raft_dir, &metadata).unwrap_or(UnixMillis(0)));
    }
    Ok(Found { files: Files::Kept { since }, starts_since_leave })
}

/// Returns when a directory may have been put in place, if it is a copy that has kept the original's modification time.
///
/// A backup can be moved into place long after it was made, which changes only a directory above it.
fn restored_at(directory: &Path, metadata: &fs::Metadata) -> Option<UnixMillis> {
    /// The directories up to the one that has the data directory of Nomad.
    const LEVELS: usize = 3;
    let created = unix_millis(metadata.created().ok()?)?;
    let above = directory.ancestors().skip(1).take(LEVELS);
    let changed = above.filter_map(|path| modified(&fs::metadata(path).ok()?));
    (modified(metadata)? < created).then(|| changed.fold(created, UnixMillis::max))
}

/// Returns the index of the newest snapshot of Raft, or 0 without one. Each is a folder `TERM-INDEX-TIME`.
pub(crate) fn raft_snapshot_index(info: &AgentInfo) -> Result<u64, Failure> {
    let raft = raft_dir(info).ok_or_else(|| Failure::new("the agent reports no data directory"))?;
    let path = raft.join("snapshots");
    let names = fs::read_dir(&path).and_then(|all| all.map(|it| Ok(it?.file_name())).collect());
    let names: Vec<OsString> =
        names.map_err(|error: io::Error| Failure::at(&path, error).advice(ADVICE))?;
    let index = |name: &OsString| {
        let numbers = name.to_str()?.split('-').map(|number| number.parse().ok());
        numbers.collect::<Option<Vec<u64>>>()?.get(1).copied()
    };
    Ok(names.iter().filter_map(index).max().unwrap_or(0))
}

/// Checks that the guard can see these files, without reading them.
pub(crate) fn check(info: &AgentInfo) -> Finding {
    let Some(snapshot) = &info.snapshot else {
        return Finding::Failed(
            "the agent reports no data directory, so the guard cannot see a leave: set `data_dir`"
                .to_owned(),
        );
    };
    let failed = |what: &str, path: &Path, error: io::Error| {
        Finding::Failed(format!("{what}: {}: {error}; {ADVICE}", shown_path(path)))
    };
    if let Err(error) = open_snapshot(snapshot) {
        let what = "the guard cannot read the agent's snapshot, so it misses a leave and refuses some joins";
        return failed(what, snapshot, error);
    }
    let Some(raft) = raft_dir(info) else {
        return Finding::Ok("the guard can read the agent's snapshot".to_owned());
    };
    if let Err(error) =
        fs::metadata(&raft).and_then(|_| raft.with_file_name(layout::RAFT_LOG).try_exists())
    {
        let what =
            "the guard cannot see whether Raft's data was replaced, so it refuses some joins";
        return failed(what, &raft, error);
    }
    Finding::Ok("the guard can read the agent's snapshot, and see Raft's files".to_owned())
}

/// Returns the directory with Raft's data. Only a server has one.
fn raft_dir(info: &AgentInfo) -> Option<PathBuf> {
    info.data_dir.as_ref().filter(|_| info.is_server).map(|directory| directory.join(layout::RAFT))
}

fn open_snapshot(path: &Path) -> io::Result<File> {
    // Opening a pipe would wait for a writer.
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    File::open(path)
}

/// What the lines of a snapshot show about its agent.
#[derive(Debug, Default, PartialEq, Eq)]
struct Lines {
    /// Whether the agent has ever left or known another node. If not, it is new or has lost its old snapshot.
    has_past: bool,
    /// How often the agent has started since its last leave; it records itself as alive at each start.
    ///
    /// This is `None` if it has never left, or if another node is alive after the leave, so that it has joined again.
    /// For example, the lines `leave` and `alive: c1` are one start of c1, and a further `alive: s1` ends the leave.
    starts_since_leave: Option<usize>,
}

/// Reads the snapshot of the agent with the name `own`.
fn scan(mut snapshot: impl BufRead, own: &[u8]) -> io::Result<Lines> {
    let (mut found, mut line) = (Lines::default(), Vec::new());
    while snapshot.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line)? > 0 {
        match line.strip_suffix(b"\n").map(Record::parse) {
            Some(Ok(Record::Leave)) => {
                found = Lines { has_past: true, starts_since_leave: Some(0) }
            }
            Some(Ok(Record::Alive { name, .. })) if name.is(own) => {
                found.starts_since_leave = found.starts_since_leave.map(|starts| starts + 1);
            }
            Some(Ok(Record::Alive { .. })) => {
                found = Lines { has_past: true, starts_since_leave: None }
            }
            Some(Ok(Record::NotAlive { name })) => found.has_past |= !name.is(own),
            _ => {}
        }
        line.clear();
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::{Lines, scan};

    #[test]
    fn a_leave_counts_until_the_agent_has_company() {
        let check = |lines: &[&str], (has_past, starts_since_leave)| {
            let expect = Lines { has_past, starts_since_leave };
            assert_eq!(scan(lines.concat().as_bytes(), b"c1").unwrap(), expect, "{lines:?}");
        };
        let (own, other) = ("alive: c1 10.0.0.9:8301\n", "alive: s1 10.0.0.1:8301\n");
        check(&[own, other], (true, None));
        check(&[own, other, "leave"], (true, None));
        check(&[own, other, "leave\n", "clock: 7\n"], (true, Some(0)));
        check(&[own, other, "leave\n", own], (true, Some(1)));
        check(&["leave\n", own, own], (true, Some(2)));
        check(&["leave\n", own, other, "not-alive: s1\n"], (true, None));
        // Only a compaction leaves a failure without the join before it.
        check(&[own, "not-alive: s1\n"], (true, None));
        check(&[own, "clock: 7\n", own], (false, None));
    }
}
