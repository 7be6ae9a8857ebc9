//! Delivers events to the application, as lines of JSON on stdout.
//!
//! An event that must not be delivered twice waits until the snapshot keeps it even if the agent is killed, or with
//! `--durability always` even if the power fails. Neither a slow disk nor a slow application blocks the engine: the
//! queue is bounded.

use std::io;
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
    /// Lines that were dropped because the application did not read, or stdout was on a full disk.
    pub(crate) dropped: AtomicU64,
    /// Events that were delivered before they were safe on disk.
    pub(crate) at_risk: AtomicU64,
    is_full: AtomicBool,
}

#[derive(Debug)]
struct Line {
    text: Vec<u8>,
    after: Option<Position>,
    /// Notified when the line is written, and dropped if the line is.
    waiting: Option<Waiting>,
}

/// A caller that waits until a line is written, and the number that it then gets.
pub(crate) type Waiting = (oneshot::Sender<u64>, u64);

impl Delivery {
    /// Starts the task that writes the lines.
    pub(crate) fn start(
        log: Snapshotter,
        durability: Durability,
        out: impl AsyncWrite + Send + Unpin + 'static,
    ) -> Self {
        let (queue, lines) = mpsc::channel(MAX_WAITING);
        let counts = Arc::new(Counts::default());
        let writer = Writer {
            log,
            durability,
            counts: Arc::clone(&counts),
            out,
            has_failed: false,
            at_risk: None,
        };
        tokio::spawn(writer.run(lines));
        Self { queue, counts }
    }

    /// Queues a line. It is written in order, once the snapshot has everything up to `after`.
    pub(crate) fn send(&self, line: &impl Serialize, after: Option<Position>) {
        self.send_for(None, line, after);
    }

    /// Does what [`send`](Self::send) does, for a caller that may wait.
    pub(crate) fn send_for(
        &self,
        waiting: Option<Waiting>,
        line: &impl Serialize,
        after: Option<Position>,
    ) {
        let Ok(mut text) = serde_json::to_vec(line) else { return };
        text.push(b'\n');
        let is_full = self.queue.try_send(Line { text, after, waiting }).is_err();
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
        let last = Line { text: Vec::new(), after: None, waiting: Some((waiting, 0)) };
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
    out: W,
    /// Whether the last write has failed. It may have left a part of a line.
    has_failed: bool,
    /// The position of the last wait for the disk, if that has failed.
    at_risk: Option<Position>,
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
            if self.write(&text).await {
                for (waiting, number) in batch.drain(..).filter_map(|line| line.waiting) {
                    let _ = waiting.send(number);
                }
            }
            self.counts.dropped.fetch_add(batch.drain(..).len() as u64, Ordering::Relaxed);
            self.counts.is_full.store(false, Ordering::Relaxed);
        }
    }

    /// Waits until the snapshot has everything up to `position`. While the disk is broken or hangs, only the first call waits.
    async fn is_kept(&mut self, position: Position) -> bool {
        // There is no file, which was already reported.
        if self.log.health().stale == Some(Cause::Disabled) {
            return true;
        }
        let progress = self.log.progress();
        let is_always = self.durability == Durability::Always;
        if self.at_risk > Some(if is_always { progress.durable } else { progress.written }) {
            return false;
        }
        let kept = if is_always { self.log.durable(position) } else { self.log.written(position) };
        let is_kept = matches!(tokio::time::timeout(TIMEOUT, kept).await, Ok(Ok(())));
        if !is_kept && self.at_risk.is_none() {
            warn!(
                health = %self.log.health(),
                "the snapshot is too slow: events may be delivered again after a crash"
            );
        }
        self.at_risk = (!is_kept).then_some(position);
        is_kept
    }

    /// Returns `false` if the application lacks these lines. If it has closed stdout, it wants none.
    async fn write(&mut self, text: &[u8]) -> bool {
        let end_of_part: &[u8] = if self.has_failed { b"\n" } else { b"" };
        let written = async {
            self.out.write_all(end_of_part).await?;
            self.out.write_all(text).await?;
            self.out.flush().await
        };
        let written = written.await;
        if let (Err(error), false) = (&written, self.has_failed) {
            warn!(%error, "cannot write to stdout: the agent continues, and drops events until it can");
        }
        self.has_failed = written.is_err();
        written.err().is_none_or(|error| error.kind() == io::ErrorKind::BrokenPipe)
    }
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};
    use std::pin::Pin;
    use std::sync::{Barrier, Mutex};
    use std::task::{Context, Poll};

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

        let start = Instant::now();
        delivery.send(&3, Some(log.record(Event::User(LamportTime(3)))));
        assert_eq!(lines.next_line().await.unwrap().as_deref(), Some("3"));
        assert_eq!(start.elapsed(), Duration::ZERO, "the disk still hangs");
        barrier.wait();
    }

    /// A file with room for this many bytes. Clones share it.
    #[derive(Clone, Default)]
    struct Small(Arc<Mutex<(Vec<u8>, usize)>>);

    impl AsyncWrite for Small {
        fn poll_write(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            let (file, room) = &mut *self.0.lock().unwrap();
            let len = bytes.len().min(*room - file.len());
            file.extend(&bytes[..len]);
            Poll::Ready(if len == 0 { Err(io::ErrorKind::StorageFull.into()) } else { Ok(len) })
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    #[tokio::test]
    async fn delivery_continues_when_stdout_has_space_again() {
        let out = Small::default();
        let delivery = Delivery::start(Snapshotter::in_memory(), Durability::Os, out.clone());
        for (line, room, is_written) in [(1111, 2, false), (2222, 2, false), (3333, 99, true)] {
            out.0.lock().unwrap().1 = room;
            let (waiting, written) = oneshot::channel();
            delivery.send_for(Some((waiting, 0)), &line, None);
            assert_eq!(written.await.is_ok(), is_written);
        }
        assert_eq!(out.0.lock().unwrap().0, b"11\n3333\n");
        assert_eq!(delivery.counts().dropped.load(Ordering::Relaxed), 2);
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
