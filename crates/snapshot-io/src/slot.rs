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

    /// Waits for the result. Returns `None` if the time limit is reached first.
    pub(crate) fn wait(&self, limit: Duration) -> Option<T> {
        self.notify.wait(limit, || match &*self.state.lock() {
            State::Ended(result) => Some(result.clone()),
            State::Waiting(_) => None,
        })
    }

    pub(crate) fn poll(&self, context: &Context<'_>) -> Poll<T> {
        match &mut *self.state.lock() {
            State::Ended(result) => Poll::Ready(result.clone()),
            State::Waiting(waker) => {
                // Only the task that polled last is woken.
                if waker.as_ref().is_none_or(|waker| !waker.will_wake(context.waker())) {
                    *waker = Some(context.waker().clone());
                }
                Poll::Pending
            }
        }
    }
}
