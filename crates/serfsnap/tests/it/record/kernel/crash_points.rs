//! A recording that can be interrupted before each call that changes the disk.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;
use snapshot_io::tools::{Comparison, OsStorage};
use snapshot_io::{
    Access, Durability, Event, LamportTime, Member, Options, Policy, Position, Snapshotter,
    Storage, StorageFile,
};
use snapshot_model::Model;

use crate::common::workload::{Rng, Workload};

/// Limit for one operation; only a hang reaches it.
const LIMIT: Duration = Duration::from_secs(60);

/// The result of a recording.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) path: PathBuf,
    pub(crate) workload: Workload,
    pub(crate) acked: usize,
    pub(crate) sent: usize,
    pub(crate) steps: usize,
}

/// An interruption: the number of the step, and the action to run before it.
pub(crate) type Interruption = (usize, Box<dyn Fn() + Send + Sync>);

/// Records a workload, partly while the file is being compacted.
pub(crate) struct Recording {
    /// The lines to record.
    input: Vec<String>,
    steps: AtomicUsize,
    interruption: Option<Interruption>,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    log: Option<Snapshotter>,
    /// The log's position after each line that was sent.
    positions: Vec<Position>,
    acked: usize,
}

/// Opens a snapshot, with steps if there is a recording.
pub(crate) fn open(path: &Path, recording: Option<&Arc<Recording>>) -> Snapshotter {
    try_open(path, recording).unwrap()
}

fn try_open(path: &Path, recording: Option<&Arc<Recording>>) -> Option<Snapshotter> {
    let mut policy = Policy::default();
    policy.durability = Durability::Always;
    let options = Options::from(policy);
    let options = match recording {
        Some(recording) => options.storage(SteppedStorage(Arc::clone(recording))),
        None => options,
    };
    options.open(path).map(|(log, _)| log).ok()
}

impl Recording {
    /// Records a random workload: twice some lines and then a compaction with further lines, then a leave. Finally it
    /// opens the file again and compacts it.
    pub(crate) fn run(path: &Path, interruption: Option<Interruption>, seed: u64) -> Outcome {
        let mut rng = Rng::new(seed);
        let mut workload = Workload::random(&Model::default(), 40, &mut rng);
        workload.leave();
        workload.add_random(4, &mut rng);
        let (steps, progress) = (AtomicUsize::new(0), Mutex::default());
        let recording =
            Arc::new(Self { input: workload.input.clone(), steps, interruption, progress });
        let ended = recording.record_all(path);
        assert!(
            ended.is_some() || recording.interruption.is_some(),
            "the recording failed without an interruption"
        );
        let mut progress = recording.progress.lock().unwrap();
        let log = progress.log.take();
        let (acked, sent) = (progress.acked, progress.positions.len());
        // Dropping the last handle writes again, which needs the mutex.
        drop(progress);
        drop(log);
        let steps = recording.steps.load(Ordering::SeqCst);
        Outcome { path: path.to_owned(), workload, acked, sent, steps }
    }

    /// Returns `None` after the first call that fails.
    fn record_all(self: &Arc<Self>, path: &Path) -> Option<()> {
        const LINES: usize = 4;
        self.set_log(try_open(path, Some(self))?);
        for _ in 0..2 {
            for _ in 0..LINES {
                self.record_and_wait()?;
            }
            self.compact()?;
        }
        while self.progress.lock().unwrap().positions.len() < self.input.len() {
            self.record_and_wait()?;
        }
        self.close()?;
        self.set_log(try_open(path, Some(self))?);
        self.compact()?;
        self.close()
    }

    fn set_log(&self, log: Snapshotter) {
        self.progress.lock().unwrap().log = Some(log);
    }

    /// Records the next line. Returns the log, the new position, and the number of lines so far.
    fn record(&self) -> Option<(Snapshotter, Position, usize)> {
        // Keeps the mutex while recording, so that the lines stay in order.
        let mut progress = self.progress.lock().unwrap();
        let log = progress.log.clone()?;
        let line = self.input.get(progress.positions.len())?;
        let position = record_line(&log, line);
        progress.positions.push(position);
        Some((log, position, progress.positions.len()))
    }

    fn record_and_wait(&self) -> Option<()> {
        let (log, position, sent) = self.record()?;
        // A line after the leave is dropped, and must not change what is stored.
        let is_after_leave = position.dropped() == Some(snapshot_io::Dropped::Left);
        if is_after_leave { log.sync() } else { log.durable(position) }.wait(LIMIT).ok()?;
        self.acknowledge(sent);
        Some(())
    }

    fn compact(&self) -> Option<()> {
        let (log, sent) = self.log()?;
        log.compact().wait(LIMIT).ok()?;
        self.acknowledge(sent);
        Some(())
    }

    fn close(&self) -> Option<()> {
        let (log, sent) = self.log()?;
        self.progress.lock().unwrap().log = None;
        log.close().wait(LIMIT).ok()?;
        self.acknowledge(sent);
        Some(())
    }

    fn log(&self) -> Option<(Snapshotter, usize)> {
        let progress = self.progress.lock().unwrap();
        progress.log.clone().map(|log| (log, progress.positions.len()))
    }

    fn acknowledge(&self, lines: usize) {
        let mut progress = self.progress.lock().unwrap();
        progress.acked = progress.acked.max(lines);
    }

    /// Runs before each call that changes the disk.
    fn step(&self) {
        let step = self.steps.fetch_add(1, Ordering::SeqCst);
        if let Some((_, interrupt)) = self.interruption.as_ref().filter(|(at, _)| *at == step) {
            self.acknowledge_durable();
            interrupt();
        }
    }

    /// Counts every line that the log reports as durable now, even if no thread has waited for it.
    fn acknowledge_durable(&self) {
        let mut progress = self.progress.lock().unwrap();
        let Some(log) = &progress.log else { return };
        let durable = log.progress().durable;
        let lines = progress.positions.iter().take_while(|position| **position <= durable).count();
        progress.acked = progress.acked.max(lines);
    }

    /// Runs before each call of a compaction, and records an event there. Some lines are reserved for the steps after
    /// it.
    fn rewrite_step(&self) {
        const RESERVED: usize = 12;
        if self.progress.lock().unwrap().positions.len() + RESERVED < self.input.len() {
            drop(self.record());
        }
        self.step();
    }
}

/// Records the events of a line in the same way as the tool.
fn record_line(log: &Snapshotter, line: &str) -> Position {
    let line: Value = serde_json::from_str(line).unwrap();
    let time = |key: &str| LamportTime(line[key].as_u64().unwrap());
    let event = line["event"].as_str().unwrap();
    match event {
        "user" => log.record(Event::User(time("ltime"))),
        "query" => log.record(Event::Query(time("ltime"))),
        "clock" => log.record(Event::Clock(time("time"))),
        "leave" => log.record(Event::Leave),
        _ => {
            let mut position = Position::default();
            for member in line["members"].as_array().unwrap() {
                let addr = format!("{}:7946", member["addr"].as_str().unwrap());
                let name = member["name"].as_str().unwrap();
                let member = Member::new(name.as_bytes(), addr.as_bytes()).unwrap();
                position = log.record(match event {
                    "member-join" => Event::MemberJoin(member),
                    "member-update" => Event::MemberUpdate(member),
                    "member-failed" => Event::MemberFailed(member),
                    "member-leave" => Event::MemberLeave(member),
                    _ => Event::MemberReap(member),
                });
            }
            position
        }
    }
}

/// The real file system, with a step before each call that changes it.
struct SteppedStorage(Arc<Recording>);

#[derive(Debug)]
struct SteppedFile {
    file: Box<dyn StorageFile>,
    recording: SteppedStorage,
    /// Whether a compaction created the file.
    is_next: bool,
}

impl std::fmt::Debug for SteppedStorage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Stepped")
    }
}

impl Storage for SteppedStorage {
    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        OsStorage.resolve(path)
    }

    fn lock(
        &self,
        path: &Path,
        like: &Path,
        mode: u32,
    ) -> io::Result<Option<Box<dyn StorageFile>>> {
        self.0.step();
        OsStorage.lock(path, like, mode)
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn StorageFile>> {
        let file = OsStorage.open(path, access)?;
        Ok(Box::new(SteppedFile { file, recording: Self(Arc::clone(&self.0)), is_next: false }))
    }

    fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<Box<dyn StorageFile>> {
        self.0.rewrite_step();
        let file = OsStorage.create(path, like, mode)?;
        Ok(Box::new(SteppedFile { file, recording: Self(Arc::clone(&self.0)), is_next: true }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rewrite_step();
        OsStorage.rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.step();
        OsStorage.link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.step();
        OsStorage.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.rewrite_step();
        OsStorage.sync_dir(dir)
    }
}

impl SteppedFile {
    fn step(&self) {
        if self.is_next {
            self.recording.0.rewrite_step();
        } else {
            self.recording.0.step();
        }
    }
}

impl StorageFile for SteppedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.step();
        self.file.write(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.step();
        self.file.sync()
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size()
    }

    fn compare(&self, at: &Path, len: u64) -> io::Result<Comparison> {
        self.file.compare(at, len)
    }
}
