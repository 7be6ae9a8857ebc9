//! Tells the rejoiners of a snapshot what it records.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use snapshot_engine::{Event, Instant, Membership};

use super::{Rejoiner, Schedule, Shared};
use crate::report::callbacks::Callbacks;
use crate::sync::Mutex;

/// The rejoiners of one snapshot that are in use.
#[derive(Debug)]
pub(crate) struct Rejoiners {
    list: Mutex<List>,
    /// Whether the list has entries. Without any, recording an event takes no second lock.
    has_any: AtomicBool,
}

#[derive(Debug, Default)]
struct List {
    all: Vec<Weak<Shared>>,
    /// Whether the owner has left or the snapshot is closed.
    has_ended: bool,
}

impl Rejoiners {
    pub(crate) fn new() -> Self {
        Self { list: Mutex::new(List::default()), has_any: AtomicBool::new(false) }
    }

    /// Adds the rejoiner that `create` makes from the present state.
    ///
    /// It misses no event of another thread: each is recorded first and reported here afterwards, so it is in that state, or
    /// its report waits for the list.
    pub(super) fn add(&self, create: impl FnOnce() -> Rejoiner) -> Rejoiner {
        let mut list = self.list.lock();
        self.has_any.store(true, Ordering::Relaxed);
        let rejoiner = create();
        if list.has_ended {
            rejoiner.cancel();
        }
        if list.all.len() == list.all.capacity() {
            list.all.retain(|rejoiner| rejoiner.strong_count() > 0);
        }
        list.all.push(Arc::downgrade(&rejoiner.0));
        rejoiner
    }

    /// Reports what recorded events say about the host's membership. A leave ends all rejoiners.
    #[inline]
    pub(crate) fn handle_events(&self, events: &[Event<'_>], callbacks: &Callbacks) {
        if events.iter().any(|event| matches!(event, Event::Leave)) {
            return self.end(callbacks);
        }
        if self.has_any.load(Ordering::Relaxed) && events.iter().any(|it| it.member().is_some()) {
            let handle = |schedule: &mut Schedule, now| {
                for event in events {
                    schedule.rejoin.handle_event(now, event);
                }
            };
            self.change(handle, callbacks);
        }
    }

    /// Reports the state of a node in the host's membership.
    pub(crate) fn member(&self, name: &[u8], membership: Membership, callbacks: &Callbacks) {
        self.change(|it, now| it.rejoin.handle_member(now, name, membership), callbacks);
    }

    /// Cancels all rejoiners, and those that are created later.
    pub(crate) fn end(&self, callbacks: &Callbacks) {
        self.list.lock().has_ended = true;
        self.change(|schedule, _| schedule.cancel(), callbacks);
    }

    fn change(&self, change: impl Fn(&mut Schedule, Instant), callbacks: &Callbacks) {
        let mut wakers = Vec::new();
        let mut list = self.list.lock();
        list.all.retain(|rejoiner| {
            rejoiner.upgrade().map(|rejoiner| wakers.extend(rejoiner.change(&change))).is_some()
        });
        self.has_any.store(!list.all.is_empty(), Ordering::Relaxed);
        drop(list);
        callbacks.wake(wakers);
    }
}
