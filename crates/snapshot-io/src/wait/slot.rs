//! The place where a request waits for its result, in a blocked thread or as a future.

use std::mem;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::sync::{Mutex, Notify};

/// The result of one request, shared by the caller and the thread that serves it.
#[derive(Debug)]
pub(crate) struct Slot<T> {
    state: Mutex<State<T>>,
    /// Notified when the request has ended. Requests that end together can share it.
    notify: Arc<Notify>,
}

#[derive(Debug)]
enum State<T> {
    Waiting(Option<Waker>),
    Ended(T),
}

impl<T: Clone> Slot<T> {
    pub(crate) fn waiting(notify: Arc<Notify>) -> Arc<Self> {
        Arc::new(Self { state: Mutex::new(State::Waiting(None)), notify })
    }

    pub(crate) fn ended(result: T) -> Arc<Self> {
        Arc::new(Self { state: Mutex::new(State::Ended(result)), notify: Arc::default() })
    }

    /// Ends requests and wakes their threads. Returns the wakers of their tasks, which run code of the host.
    pub(crate) fn end_all(results: impl IntoIterator<Item = (Arc<Self>, T)>) -> Vec<Waker> {
        let mut wakers = Vec::new();
        let mut notifies: Vec<Arc<Notify>> = Vec::new();
        for (slot, result) in results {
            let before = mem::replace(&mut *slot.state.lock(), State::Ended(result));
            // Requests that share a `Notify` are consecutive.
            if notifies.last().is_none_or(|last| !Arc::ptr_eq(last, &slot.notify)) {
                notifies.push(Arc::clone(&slot.notify));
            }
            if let State::Waiting(Some(waker)) = before {
                wakers.push(waker);
            }
        }
        for notify in notifies {
            notify.notify_all();
        }
        wakers
    }
}

/// The caller's end of a [`Slot`].
///
/// The destructor of a waker is code of the host, which may use the snapshot. So no waker is dropped under a lock, and none
/// stays in the slot of a dropped request, because such slots are removed under a lock.
#[derive(Debug)]
pub(crate) struct Request<T> {
    slot: Arc<Slot<T>>,
    /// Whether the slot may have a waker.
    is_polled: bool,
}

impl<T: Clone> Request<T> {
    pub(crate) const fn new(slot: Arc<Slot<T>>) -> Self {
        Self { slot, is_polled: false }
    }

    /// Waits for the result. Returns `None` if the time limit is reached first.
    pub(crate) fn wait(&self, limit: Duration) -> Option<T> {
        self.slot.notify.wait(limit, || match &*self.slot.state.lock() {
            State::Ended(result) => Some(result.clone()),
            State::Waiting(_) => None,
        })
    }

    pub(crate) fn poll(&mut self, context: &Context<'_>) -> Poll<T> {
        // Only the task that polled last is woken.
        let mut spare = Some(context.waker().clone());
        let poll = match &mut *self.slot.state.lock() {
            State::Ended(result) => Poll::Ready(result.clone()),
            State::Waiting(waker) => {
                mem::swap(waker, &mut spare);
                Poll::Pending
            }
        };
        self.is_polled = poll.is_pending();
        poll
    }
}

impl<T> Drop for Request<T> {
    fn drop(&mut self) {
        if !self.is_polled {
            return;
        }
        let waker = match &mut *self.slot.state.lock() {
            State::Waiting(waker) => waker.take(),
            State::Ended(_) => None,
        };
        drop(waker);
    }
}
