//! Delivers events to the application, as lines of JSON on stdout.
//!
//! An event that must not be delivered twice waits until the snapshot keeps it even if the agent is killed, or with
//! `--durability always` even if the power fails. Neither a slow disk nor a slow application blocks the engine: the
//! queue is bounded.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use serde::Serialize;
use snapshot_io::{Cause, Durability, Position, Snapshotter};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::sync::oneshot;
use tracing::{error, warn};

/// Maximum number of lines that wait for an application that does not read. They take about 10 MiB.
const MAX_WAITING: usize = 64 * 1024;
/// Maximum number of lines per write. They share one wait for the disk.
const BATCH: usize = 1024;
/// Maximum time to wait for the disk. After it, an event is delivered although it may be delivered again after a crash.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The queue of lines for the application. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Delivery {
    queue: Sender<Line>,
    counts: Arc<Counts>,
}

/// Counters of problems since the start.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    /// Lines that were dropped because the application did not read.
    pub(crate) dropped: AtomicU64,
    /// Events that were delivered before they were safe on disk.
    pub(crate) at_risk: AtomicU64,
    is_full: AtomicBool,
}

#[derive(Debug)]
struct Line {
    text: Vec<u8>,
    after: Option<Position>,
    /// Notified when the line is written.
    waiting: Option<oneshot::Sender<()>>,
}

impl Delivery {
    /// Starts the task that writes the lines.
    pub(crate) fn start(
        log: Snapshotter,
        durability: Durability,
        out: impl AsyncWrite + Send + Unpin + 'static,
    ) -> Self {
        let (queue, lines) = mpsc::channel(MAX_WAITING);
        let counts = Arc::new(Counts::default());
        let writer =
            Writer { log, durability, counts: Arc::clone(&counts), out: Some(out), at_risk: false };
        tokio::spawn(writer.run(lines));
        Self { queue, counts }
    }

    /// Queues a line. It is written in order, once the snapshot has everything up to `after`.
    pub(crate) fn send(&self, line: &impl Serialize, after: Option<Position>) {
        let Ok(mut text) = serde_json::to_vec(line) else { return };
        text.push(b'\n');
        let is_full = self.queue.try_send(Line { text, after, waiting: None }).is_err();
        if is_full {
            self.counts.dropped.fetch_add(1, Ordering::Relaxed);
        }
        if is_full && !self.counts.is_full.swap(is_full, Ordering::Relaxed) {
            error!(
                "events are dropped: the application does not read stdout, and {MAX_WAITING} lines are waiting"
            );
        }
    }

    /// Waits until all queued lines are written, at most for [`TIMEOUT`]. Returns at once if the queue is full.
    pub(crate) async fn drain(&self) {
        let (waiting, written) = oneshot::channel();
        let last = Line { text: Vec::new(), after: None, waiting: Some(waiting) };
        if self.queue.try_send(last).is_ok() {
            let _ = tokio::time::timeout(TIMEOUT, written).await;
        }
    }

    pub(crate) fn counts(&self) -> &Counts {
        &self.counts
    }
}

struct Writer<W> {
    log: Snapshotter,
    durability: Durability,
    counts: Arc<Counts>,
    /// `None` after the application has closed it.
    out: Option<W>,
    /// Whether the last wait for the disk failed.
    at_risk: bool,
}

impl<W: AsyncWrite + Unpin> Writer<W> {
    async fn run(mut self, mut lines: Receiver<Line>) {
        let mut batch: Vec<Line> = Vec::new();
        while lines.recv_many(&mut batch, BATCH).await > 0 {
            // An event that the snapshot has dropped is delivered all the same. The others still wait for the disk.
            let positions = || batch.iter().filter_map(|line| line.after);
            let dropped = positions().filter(|position| position.dropped().is_some()).count();
            self.counts.at_risk.fetch_add(dropped as u64, Ordering::Relaxed);
            let last = positions().filter(|position| position.dropped().is_none()).max();
            if let Some(last) = last
                && !self.is_kept(last).await
            {
                let events = positions().count() - dropped;
                self.counts.at_risk.fetch_add(events as u64, Ordering::Relaxed);
            }
            let text: Vec<u8> = batch.iter().flat_map(|line| &line.text).copied().collect();
            self.write(&text).await;
            for waiting in batch.drain(..).filter_map(|line| line.waiting) {
                let _ = waiting.send(());
            }
            self.counts.is_full.store(false, Ordering::Relaxed);
        }
    }

    /// Waits until the snapshot has everything up to `position`. While the disk is broken, only the first call waits.
    async fn is_kept(&mut self, position: Position) -> bool {
        match self.log.health().stale {
            // There is no file, which was already reported.
            Some(Cause::Disabled) => return true,
            Some(_) if self.at_risk => return false,
            _ => {}
        }
        let kept = match self.durability {
            Durability::Always => self.log.durable(position),
            Durability::Interval(_) | Durability::Os => self.log.written(position),
        };
        let is_kept = matches!(tokio::time::timeout(TIMEOUT, kept).await, Ok(Ok(())));
        if !is_kept && !self.at_risk {
            warn!(
                health = %self.log.health(),
                "the snapshot is too slow: events may be delivered again after a crash"
            );
        }
        self.at_risk = !is_kept;
        is_kept
    }

    async fn write(&mut self, text: &[u8]) {
        let Some(out) = &mut self.out else { return };
        let written = match out.write_all(text).await {
            Ok(()) => out.flush().await,
            failed => failed,
        };
        if let Err(error) = written {
            warn!(%error, "stdout is closed: the agent continues without delivering events");
            self.out = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::path::{Path, PathBuf};
    use std::sync::{Barrier, Mutex};

    use super::*;
    use snapshot_io::tools::OsStorage;
    use snapshot_io::{Access, Event, LamportTime, Options, Storage, StorageFile};
    use tokio::io::{AsyncBufReadExt, BufReader, duplex};
    use tokio::time::Instant;

    /// A disk whose first rename waits at a barrier twice.
    #[derive(Debug)]
    struct SlowRename(Mutex<Option<Arc<Barrier>>>);

    type File = Box<dyn StorageFile>;

    impl Storage for SlowRename {
        fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
            if let Some(barrier) = self.0.lock().unwrap().take() {
                barrier.wait();
                barrier.wait();
            }
            OsStorage.rename(from, to)
        }

        fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
            OsStorage.resolve(path)
        }

        fn lock(&self, path: &Path, like: &Path, mode: u32) -> io::Result<Option<File>> {
            OsStorage.lock(path, like, mode)
        }

        fn open(&self, path: &Path, access: Access) -> io::Result<File> {
            OsStorage.open(path, access)
        }

        fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<File> {
            OsStorage.create(path, like, mode)
        }

        fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
            OsStorage.link(from, to)
        }

        fn remove(&self, path: &Path) -> io::Result<()> {
            OsStorage.remove(path)
        }

        fn sync_dir(&self, dir: &Path) -> io::Result<()> {
            OsStorage.sync_dir(dir)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_event_waits_for_the_snapshot_for_a_limited_time() {
        let dir = tempfile::tempdir().unwrap();
        // This file has no seals, so the writer replaces it.
        let path = dir.path().join("snapshot");
        std::fs::write(&path, "clock: 1\n").unwrap();
        let barrier = Arc::new(Barrier::new(2));
        let options = Options::new().storage(SlowRename(Mutex::new(Some(Arc::clone(&barrier)))));
        let (log, _) = options.open(path).unwrap();
        barrier.wait();
        let (out, lines) = duplex(1024);
        let delivery = Delivery::start(log.clone(), Durability::Os, out);
        let mut lines = BufReader::new(lines).lines();
        let start = Instant::now();

        delivery.send(&1, Some(log.progress().written));
        assert_eq!(lines.next_line().await.unwrap().as_deref(), Some("1"));
        assert_eq!(
            (start.elapsed(), delivery.counts().at_risk.load(Ordering::Relaxed)),
            (Duration::ZERO, 0)
        );

        let after = log.record(Event::User(LamportTime(2)));
        delivery.send(&2, Some(after));
        assert_eq!(lines.next_line().await.unwrap().as_deref(), Some("2"));
        assert!(start.elapsed() >= TIMEOUT, "the event did not wait for the disk");
        assert_eq!(delivery.counts().at_risk.load(Ordering::Relaxed), 1);
        barrier.wait();
    }

    #[tokio::test]
    async fn an_application_that_does_not_read_blocks_no_event() {
        let (out, _unread) = duplex(1);
        let delivery = Delivery::start(Snapshotter::in_memory(), Durability::Os, out);
        for line in 0..MAX_WAITING + 10 {
            delivery.send(&line, None);
        }
        assert_eq!(delivery.counts().dropped.load(Ordering::Relaxed), 10);
    }
}
