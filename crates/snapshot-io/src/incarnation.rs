//! Incarnation numbers that never repeat: the requests for them, and the thread that serves these.
//!
//! A thread runs only while there are requests. It serves all that wait with one new file, so at most one thread uses
//! the disk and one more waits for it, however slow the disk is.

use std::future::Future;
use std::io;
use std::panic::{self, AssertUnwindSafe};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

use crate::disk::Disk;
use crate::wait::slot::{Request, Slot};
use crate::{Snapshotter, time};

mod error;
mod file;

pub use error::IncarnationError;
use file::IncarnationFile;

type Answer = Result<u64, IncarnationError>;

impl Snapshotter {
    /// Requests an incarnation number that is higher than all earlier ones of this snapshot, in this run or any other.
    /// The request resolves once no crash or power failure can undo the number.
    ///
    /// A SWIM engine needs such a number at each start, so that its messages override what the cluster remembers of
    /// the last run. It is never below the Unix time in seconds, so it also rises on a new disk.
    ///
    /// The number is kept in `PATH.incarnation` beside the snapshot, whatever [`Durability`](crate::Durability) says.
    /// It survives a leave, and a snapshot that is replaced or set aside. If that file is deleted while the snapshot is
    /// open, the next rewrite or the close restores it. If it is lost between two runs, only the wall clock keeps the
    /// numbers rising.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use snapshot_io::Options;
    /// # let dir = tempfile::tempdir()?;
    /// # let path = dir.path().join("serf.snapshot");
    /// let limit = Duration::from_secs(5);
    /// let (log, _) = Options::new().open(&path)?;
    /// let first = log.next_incarnation().wait(limit)?;
    /// // Another node suspects this one in a later incarnation.
    /// let refuting = log.next_incarnation_above(first + 7).wait(limit)?;
    /// drop(log);
    ///
    /// let (log, _) = Options::new().open(&path)?;
    /// assert!(log.next_incarnation().wait(limit)? > refuting);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn next_incarnation(&self) -> NextIncarnation {
        self.next_incarnation_above(0)
    }

    /// Requests an incarnation number as [`next_incarnation`](Self::next_incarnation) does, which is also higher than
    /// `seen`.
    ///
    /// Use it to refute a suspicion, so that the next run begins above the refutation. If the engine raises its number
    /// by itself and cannot wait, reserve a range in advance: no number up to the result is returned again.
    ///
    /// The number never decreases, so check one from the network against the limit of your engine first.
    pub fn next_incarnation_above(&self, seen: u64) -> NextIncarnation {
        let last_second = (time::wall().0 / 1000).saturating_sub(1);
        let counter = self.incarnations().0.as_ref().ok_or(IncarnationError::InMemory);
        let slot = counter.and_then(|counter| counter.request(seen.max(last_second)));
        NextIncarnation(Request::new(slot.unwrap_or_else(|error| Slot::ended(Err(error)))))
    }
}

/// A request for an incarnation number. Wait for it with a time limit, or await it in any runtime.
///
/// Dropping it may cancel the request.
#[derive(Debug)]
#[must_use = "wait for it to get the number"]
pub struct NextIncarnation(Request<Answer>);

impl NextIncarnation {
    /// Waits until the number is durable, at most for `limit`, and returns it.
    ///
    /// # Errors
    /// [`IncarnationError`]. After [`TimedOut`](IncarnationError::TimedOut) you can wait again.
    pub fn wait(&self, limit: Duration) -> Result<u64, IncarnationError> {
        self.0.wait(limit).unwrap_or(Err(IncarnationError::TimedOut))
    }
}

impl Future for NextIncarnation {
    type Output = Result<u64, IncarnationError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.poll(context)
    }
}

/// The incarnation numbers of a snapshot. The default is for a snapshot without a disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct Incarnations(Option<Arc<Counter>>);

impl Incarnations {
    /// Only reads: a host that needs no numbers gets no file.
    pub(crate) fn new(disk: &Disk) -> Self {
        let file = Mutex::new(IncarnationFile::new(disk));
        Self(Some(Arc::new(Counter { queue: Mutex::default(), file })))
    }

    /// Writes the file again if it was deleted or set back. Waits for a request that is being served.
    pub(crate) fn restore(&self) -> io::Result<()> {
        self.0.as_ref().map_or(Ok(()), |counter| counter.file.lock().restore())
    }
}

#[derive(Debug)]
struct Counter {
    /// The requests, each with the number to exceed. If there are any, a thread has been started that will take them.
    queue: Mutex<Vec<(u64, Arc<Slot<Answer>>)>>,
    file: Mutex<IncarnationFile>,
}

impl Counter {
    fn request(self: &Arc<Self>, seen: u64) -> Result<Arc<Slot<Answer>>, IncarnationError> {
        let mut queue = self.queue.lock();
        if queue.is_empty() {
            let counter = Arc::clone(self);
            let thread = thread::Builder::new().name("incarnation".into());
            thread.spawn(move || counter.serve()).map_err(IncarnationError::thread)?;
        }
        // A host that retries while the disk hangs must not fill the memory with the requests that it has dropped.
        if queue.len() == queue.capacity() {
            queue.retain(|(_, slot)| Arc::strong_count(slot) > 1);
        }
        let slot = Slot::waiting(Arc::default());
        queue.push((seen, Arc::clone(&slot)));
        Ok(slot)
    }

    fn serve(&self) {
        let mut file = self.file.lock();
        // Taken only now, so that numbers increase in the order of the requests.
        let (seen, slots): (Vec<_>, Vec<_>) = self.queue.lock().drain(..).unzip();
        // The storage may be code of the host, and its panic must not leave the requests open.
        let answers = panic::catch_unwind(AssertUnwindSafe(|| file.advance(&seen)))
            .unwrap_or_else(|_| Err(IncarnationError::thread(io::Error::other("it has panicked"))))
            .unwrap_or_else(|error| vec![Err(error); slots.len()]);
        drop(file);
        let wakers = Slot::end_all(slots.into_iter().zip(answers));
        // Code of the host runs last: if it panics, every request already has its answer.
        wakers.into_iter().for_each(Waker::wake);
    }
}
