//! Waiting until something is durable, with a time limit or as a future.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use snapshot_engine::{Dropped, Engine, Position};

use crate::NotDurable;
use crate::report::callbacks::Callbacks;
use crate::sync::Notify;
use crate::wait::slot::{Request, Slot};

pub(crate) mod slot;

type Answer = Result<(), NotDurable>;

/// A request that the writer thread completes. Wait for it with a time limit, or await it in any runtime.
///
/// It fails with [`NotDurable`] at the first attempt that fails after the call, while the writer keeps retrying. A
/// failed rewrite fails only the requests for that rewrite, as long as the log is good. A request for an event that was
/// [dropped](NotDurable::dropped) fails at once, and so does one for the position of another snapshotter.
/// Dropping a request has no effect.
///
/// After two failed rewrites in a row, a request for events waits up to a second for the next attempt.
/// A [`close`](crate::Snapshotter::close) usually outlasts the failure of an attempt that began before it.
#[derive(Debug)]
#[must_use = "wait for it to know that the events are durable"]
pub struct Durable(Request<Answer>);

/// The condition that a request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Until {
    /// Written to the operating system up to this position.
    Written(Position),
    /// Synced up to this position.
    Synced(Position),
    /// Synced up to this position, and this number of comparisons of the path has ended.
    AtPath { synced: Position, checks: u64 },
    /// This number of rewrites is complete.
    Rewritten(u64),
    /// The files are closed. The engine does not know of that.
    Closed,
}

impl Until {
    /// Requests that all accepted events become durable in a file that is at the path of the snapshot.
    pub(crate) fn all_stored(engine: &mut Engine) -> Self {
        Self::AtPath { synced: engine.request_sync(), checks: engine.request_check() }
    }

    pub(crate) fn is_reached(self, engine: &mut Engine) -> bool {
        let progress = engine.progress();
        match self {
            Self::Written(position) => progress.written >= position,
            Self::Synced(position) => progress.durable >= position,
            Self::AtPath { synced, checks } => {
                progress.durable >= synced && engine.checks() >= checks
            }
            Self::Rewritten(count) => engine.stats().rewrites >= count,
            Self::Closed => false,
        }
    }
}

impl NotDurable {
    /// Returns why the event was dropped, if it was. It is not recorded then, and waiting again cannot succeed.
    #[must_use]
    pub fn dropped(&self) -> Option<Dropped> {
        self.source.get_ref()?.downcast_ref().copied()
    }
}

impl Durable {
    /// Waits until the request has ended, at most for `limit`.
    ///
    /// # Errors
    /// [`NotDurable`] if an attempt fails or the time is over, see [`NotDurable::is_timeout`]. After a timeout you can
    /// wait again.
    pub fn wait(&self, limit: Duration) -> Result<(), NotDurable> {
        self.0.wait(limit).unwrap_or_else(|| {
            Err(NotDurable::new(
                io::ErrorKind::TimedOut,
                "the time limit was reached before the disk answered",
            ))
        })
    }

    pub(crate) fn ended(result: Result<(), NotDurable>) -> Self {
        Self(Request::new(Slot::ended(result)))
    }
}

impl Future for Durable {
    type Output = Result<(), NotDurable>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.poll(context)
    }
}

/// The open requests.
#[derive(Debug, Default)]
pub(crate) struct Waiters {
    waiting: Vec<Waiter>,
    /// At this length, requests that the caller dropped are removed.
    sweep_at: usize,
    /// Shared by new requests. Requests made after a sync has ended wait for the next sync, and so get another
    /// `Notify`.
    notify: Arc<Notify>,
}

#[derive(Debug)]
struct Waiter {
    until: Until,
    slot: Arc<Slot<Answer>>,
}

impl Waiters {
    pub(crate) fn add(&mut self, until: Until) -> Durable {
        const FEW: usize = 64;
        if self.waiting.len() >= self.sweep_at.max(FEW) {
            self.waiting.retain(|it| Arc::strong_count(&it.slot) > 1);
            self.sweep_at = self.waiting.len() * 2;
        }
        let slot = Slot::waiting(Arc::clone(&self.notify));
        self.waiting.push(Waiter { until, slot: Arc::clone(&slot) });
        Durable(Request::new(slot))
    }

    /// Removes and returns the requests that are complete, and those that the failed attempt concerns.
    ///
    /// The caller must notify them after releasing its lock: woken threads need that lock next, and wakers run code of
    /// the host.
    #[must_use = "without a notification, its threads wait forever"]
    pub(crate) fn settle(
        &mut self,
        mut is_reached: impl FnMut(Until) -> bool,
        failed: Failed<'_>,
    ) -> Ended {
        let mut ended = Ended::default();
        self.waiting.retain(|Waiter { until, slot }| {
            let result = match failed {
                _ if is_reached(*until) => Ok(()),
                Failed::All(failed) => Err(failed.clone()),
                Failed::Rewrite(failed) if matches!(until, Until::Rewritten(_)) => {
                    Err(failed.clone())
                }
                Failed::Rewrite(_) | Failed::Nothing => return true,
            };
            ended.0.push((Arc::clone(slot), result));
            false
        });
        if !ended.0.is_empty() {
            self.notify = Arc::default();
        }
        ended
    }
}

/// The requests that a failed attempt concerns.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Failed<'a> {
    Nothing,
    /// Only the requests for this rewrite: the log itself is good.
    Rewrite(&'a NotDurable),
    All(&'a NotDurable),
}

/// Requests that have ended. Notify them only while no lock is held.
#[derive(Debug, Default)]
pub(crate) struct Ended(Vec<(Arc<Slot<Answer>>, Answer)>);

impl Ended {
    pub(crate) fn notify(self, callbacks: &Callbacks) {
        callbacks.wake(Slot::end_all(self.0));
    }
}
