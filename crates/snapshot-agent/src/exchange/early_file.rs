//! The [early events](super::early) that no other agent has yet, and the file `PATH.early`, in which they survive a
//! restart.
//!
//! Each event is a line of JSON. The file exists only while events wait.

use std::collections::{HashSet, VecDeque};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use tracing::{error, warn};

use crate::snapshot::sync_entry;

/// Maximum number of events that wait. They take about 4 MiB, and half of the load that a cluster accepts.
const MAX: usize = 4096;
/// Maximum time that an event waits. It covers a long outage, but a node that returns after weeks sends no old orders.
const MAX_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// Number of lines at which the file is written anew, without the dropped events.
const MAX_LINES: usize = 2 * MAX;
/// Maximum number of bytes that are read: enough for all lines, even if JSON escapes each byte of their events.
const MAX_BYTES: u64 = 64 << 20;
/// A smaller change of the system's date hardly matters for [`MAX_AGE`].
const MIN_STEP_S: u64 = 60;
/// Minimum time between two log lines about dropped events. A lone agent may drop one for each new event.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The events that wait for the cluster, oldest first. Without a snapshot, they are only in memory.
#[derive(Debug)]
pub(crate) struct EarlyFile {
    path: Option<PathBuf>,
    entries: VecDeque<Entry>,
    /// Number of lines in the file, including those of dropped events.
    lines: usize,
    dropped: u64,
    warned: Option<Instant>,
    /// The Unix time at the start, or at the last change of the system's date. Ages count from it, so such a change drops no
    /// event.
    opened: (Duration, Instant),
}

/// An event that waits. Version 0.7.0 wrote its name and its payload as an array, which serde reads, too.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Entry {
    pub(super) name: String,
    /// It ends with the ID of the event, so it is unique.
    pub(super) payload: Vec<u8>,
    /// The Unix time at which the agent has accepted the event.
    #[serde(default)]
    accepted_s: Option<u64>,
    /// The Lamport time with which another agent may have got the event.
    #[serde(default)]
    pub(super) ltime: Option<u64>,
}

/// The numbers of early events that no other agent has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Unsent {
    pub(super) waiting: usize,
    /// Events that were given up since the start.
    pub(super) dropped: u64,
}

impl EarlyFile {
    /// Creates an empty list without a file. `date` is the current time.
    pub(crate) fn in_memory(date: SystemTime) -> Self {
        let (entries, opened) = (VecDeque::new(), (unix_time(date), Instant::now()));
        Self { path: None, entries, lines: 0, dropped: 0, warned: None, opened }
    }

    /// Reads the events that earlier runs could not send. The caller must have the snapshot open, and so its lock.
    ///
    /// The file is beside `resolved`, the target of the path `given`. Version 0.7.0 put it beside a link, so the events
    /// of such a file are moved.
    pub(crate) fn open(given: &Path, resolved: &Path, date: SystemTime) -> Result<Self, String> {
        let failed = |verb: &str, path: &Path, error: io::Error| {
            let path = path.display();
            format!(
                "cannot {verb} {path}: {error}; mend that, or remove the file to give up its events"
            )
        };
        let (path, beside_link) = (with_suffix(resolved, ".early"), with_suffix(given, ".early"));
        let mut entries = read(&path).map_err(|error| failed("read", &path, error))?;
        let is_moved = given.is_symlink() && beside_link.exists();
        if is_moved {
            entries
                .extend(read(&beside_link).map_err(|error| failed("read", &beside_link, error))?);
            // After a crash during the move, both files have the events.
            let mut known = HashSet::new();
            entries.retain(|entry| known.insert(entry.payload.clone()));
        }
        let mut file =
            Self { path: Some(path), lines: entries.len(), entries, ..Self::in_memory(date) };
        let now_s = file.now_s();
        for entry in &mut file.entries {
            entry.accepted_s.get_or_insert(now_s);
        }
        file.expire();
        if is_moved {
            let moved = file.rewrite().and_then(|()| remove(&beside_link));
            moved.map_err(|error| failed("move the events of", &beside_link, error))?;
        } else if file.lines > 0 {
            file.save();
        }
        Ok(file)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    pub(super) fn unsent(&self) -> Unsent {
        Unsent { waiting: self.entries.len(), dropped: self.dropped }
    }

    /// Adds an event, and waits until it is durable. If too many events wait, the oldest one is dropped.
    pub(super) fn push(&mut self, name: &str, payload: &[u8]) -> io::Result<()> {
        self.expire();
        if self.lines >= MAX_LINES {
            self.rewrite()?;
        }
        let (name, payload) = (name.to_owned(), payload.to_vec());
        let entry = Entry { name, payload, accepted_s: Some(self.now_s()), ltime: None };
        if let Some(path) = &self.path {
            write(path, File::options().append(true), [&entry])?;
            if self.lines == 0 {
                sync_entry(path)?;
            }
            self.lines += 1;
        }
        self.entries.push_back(entry);
        if self.entries.len() > MAX {
            self.entries.pop_front();
            self.count_dropped(1);
        }
        Ok(())
    }

    /// Stores the events with new dates if the system's date was set, so that the next run finds their true ages.
    pub(super) fn follow_date(&mut self, date: SystemTime) {
        let (date, before_s) = (unix_time(date), self.now_s());
        if date.as_secs().abs_diff(before_s) < MIN_STEP_S {
            return;
        }
        self.opened = (date, Instant::now());
        for accepted_s in self.entries.iter_mut().filter_map(|entry| entry.accepted_s.as_mut()) {
            *accepted_s = date.as_secs().saturating_sub(before_s.saturating_sub(*accepted_s));
        }
        if !self.entries.is_empty() {
            self.save();
        }
    }

    /// Drops the events that have waited for too long.
    pub(super) fn expire(&mut self) {
        let (oldest_s, before) =
            (self.now_s().saturating_sub(MAX_AGE.as_secs()), self.entries.len());
        self.entries.retain(|entry| entry.accepted_s.is_none_or(|accepted| accepted >= oldest_s));
        if self.entries.len() < before {
            self.count_dropped(before - self.entries.len());
            if self.entries.is_empty() {
                self.save();
            }
        }
    }

    /// Gives a Lamport time to the first `count` events that have none, and stores these times. They ascend from
    /// `clock`, or from the last time of an earlier event.
    pub(super) fn set_times(&mut self, clock: u64, count: usize) {
        let last = self.entries.iter().filter_map(|entry| entry.ltime).max();
        let mut next = last.map_or(clock, |last| clock.max(last.saturating_add(1)));
        let mut is_changed = false;
        for entry in self.entries.iter_mut().filter(|entry| entry.ltime.is_none()).take(count) {
            (entry.ltime, next, is_changed) = (Some(next), next.saturating_add(1), true);
        }
        if is_changed {
            self.save();
        }
    }

    /// Removes the events with these payloads, because another agent has them.
    pub(super) fn remove_sent(&mut self, payloads: &HashSet<&[u8]>) {
        self.entries.retain(|entry| !payloads.contains(&entry.payload[..]));
        self.save();
    }

    /// Gives up all events, and logs this reason.
    pub(crate) fn discard(&mut self, reason: &str) {
        let count = std::mem::take(&mut self.entries).len();
        if count > 0 {
            warn!(count, "events that waited for the cluster are never sent, because {reason}");
            self.save();
        }
    }

    fn count_dropped(&mut self, count: usize) {
        self.dropped += count as u64;
        if self.warned.is_none_or(|warned| warned.elapsed() >= WARNING_INTERVAL) {
            self.warned = Some(Instant::now());
            warn!(
                dropped = self.dropped,
                "the oldest events that waited for the cluster are never sent, because at most {MAX} wait, each for {} hours; start a node of --join or of the snapshot",
                MAX_AGE.as_secs() / 3600
            );
        }
    }

    /// Writes the file anew, and only logs an error: a broken disk must not keep the events from the cluster.
    fn save(&mut self) {
        if let Err(error) = self.rewrite() {
            error!(path = ?self.path, %error, "cannot update the file, so the next start may send its events again");
        }
    }

    fn rewrite(&mut self) -> io::Result<()> {
        let Some(path) = &self.path else { return Ok(()) };
        let new = with_suffix(path, ".new");
        // A crash may have left this file.
        remove(&new)?;
        if self.entries.is_empty() {
            remove(path)?;
        } else {
            write(&new, File::options().write(true).create_new(true), &self.entries)?;
            fs::rename(&new, path)?;
            sync_entry(path)?;
        }
        self.lines = self.entries.len();
        Ok(())
    }

    fn now_s(&self) -> u64 {
        (self.opened.0 + self.opened.1.elapsed()).as_secs()
    }
}

/// Returns the events of a file, apart from those that were dropped for their number. A missing file has none.
fn read(path: &Path) -> io::Result<VecDeque<Entry>> {
    let mut bytes = Vec::new();
    match File::open(path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes)) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    // A torn line is an event that was never confirmed.
    let lines = bytes.split(|byte| *byte == b'\n');
    let mut entries: VecDeque<_> =
        lines.filter_map(|line| serde_json::from_slice(line).ok()).collect();
    entries.drain(..entries.len().saturating_sub(MAX));
    Ok(entries)
}

/// Writes events to a file that only its owner can read, and waits until they are durable.
fn write<'a>(
    path: &Path,
    options: &mut fs::OpenOptions,
    entries: impl IntoIterator<Item = &'a Entry>,
) -> io::Result<()> {
    let mut lines = Vec::new();
    for entry in entries {
        // The newline comes first, because the last line may be torn.
        lines.push(b'\n');
        serde_json::to_writer(&mut lines, entry)?;
    }
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(options, 0o600);
    let mut file = options.create(true).open(path)?;
    file.write_all(&lines)?;
    file.sync_data()
}

/// Removes a file if it exists, and waits until that is durable.
fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| sync_entry(path)),
    }
}

fn unix_time(date: SystemTime) -> Duration {
    date.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

#[cfg(test)]
mod tests {
    use test_support::temporary;

    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    /// Opens the file at this number of hours after some date.
    fn open(snapshot: &Path, hours: u32) -> EarlyFile {
        EarlyFile::open(snapshot, snapshot, SystemTime::UNIX_EPOCH + HOUR * (1000 + hours)).unwrap()
    }

    fn names(file: &EarlyFile) -> Vec<&str> {
        file.entries().map(|entry| entry.name.as_str()).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn events_expire_in_a_run_and_across_restarts() {
        let (_dir, snapshot) = temporary("a");
        let path = with_suffix(&snapshot, ".early");
        fs::write(&path, "\n[\"undated\",[1]]").unwrap();
        open(&snapshot, 0);
        let mut file = open(&snapshot, 20);
        file.push("second", b"2").unwrap();
        assert_eq!(names(&file), ["undated", "second"]);
        tokio::time::advance(HOUR * 5).await;
        file.push("third", b"3").unwrap();
        assert_eq!(file.unsent(), Unsent { waiting: 2, dropped: 1 });
        assert_eq!(names(&open(&snapshot, 25)), ["second", "third"]);
        assert_eq!(names(&open(&snapshot, 45)), ["third"]);
        assert_eq!(open(&snapshot, 50).unsent(), Unsent { waiting: 0, dropped: 1 });
        assert!(!path.exists());
    }

    #[tokio::test(start_paused = true)]
    async fn events_keep_their_ages_if_the_date_is_corrected() {
        for (wrong, right) in [(0, 100), (100, 0)] {
            let (_dir, snapshot) = temporary("a");
            let mut file = open(&snapshot, wrong);
            file.push("before", b"1").unwrap();
            tokio::time::advance(HOUR * 10).await;
            file.follow_date(SystemTime::UNIX_EPOCH + HOUR * (1000 + right));
            file.push("after", b"2").unwrap();
            assert_eq!(names(&open(&snapshot, right + 13)), ["before", "after"]);
            assert_eq!(names(&open(&snapshot, right + 15)), ["after"]);
        }
    }

    #[test]
    fn the_file_has_a_limited_length_and_dropped_events_stay_dropped() {
        let (_dir, snapshot) = temporary("a");
        let path = with_suffix(&snapshot, ".early");
        let lines = || fs::read_to_string(&path).unwrap().matches('\n').count();
        fs::write(&path, "\n[\"old\",[]]".repeat(MAX)).unwrap();
        let mut file = open(&snapshot, 0);
        file.push("first", b"1").unwrap();
        assert_eq!(lines(), MAX + 1);
        // This saves thousands of syncs.
        file.lines = MAX_LINES;
        file.push("second", b"2").unwrap();
        assert_eq!(lines(), MAX + 1);
        assert_eq!(names(&file)[MAX - 3..], ["old", "first", "second"]);
        assert_eq!(names(&open(&snapshot, 0)), names(&file));
    }

    #[cfg(unix)]
    #[test]
    fn an_interrupted_move_from_a_link_repeats_no_event() {
        let (dir, link) = temporary("link");
        let target = dir.path().join("target");
        std::os::unix::fs::symlink(&target, &link).unwrap();
        for snapshot in [&link, &target] {
            fs::write(with_suffix(snapshot, ".early"), "\n[\"once\",[1]]").unwrap();
        }
        let file = EarlyFile::open(&link, &target, SystemTime::UNIX_EPOCH).unwrap();
        assert_eq!(names(&file), ["once"]);
        assert!(!with_suffix(&link, ".early").exists());
    }
}
