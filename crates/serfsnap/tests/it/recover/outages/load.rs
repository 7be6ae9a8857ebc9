//! Threads that write through all servers, and remember the writes that were confirmed.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use test_support::{Agent, pause};

/// The prefix of all keys that are written during an outage.
pub(super) const PREFIX: &str = "load/";
/// Limits the writes of a thread, so that a forgotten load ends by itself.
const MOST_WRITES: usize = 3000;
/// The time between two writes of a thread, which leaves the processor to the other clusters.
const INTERVAL: Duration = Duration::from_millis(120);

/// The writers of a cluster, one for each server. They stop when this is dropped.
#[derive(Debug, Default)]
pub(super) struct Load {
    shared: Arc<Shared>,
    writers: Vec<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct Shared {
    ends: AtomicBool,
    hurries: AtomicBool,
    attempts: AtomicUsize,
    confirmed: Mutex<Vec<String>>,
}

impl Load {
    /// Starts to write through this server.
    pub(super) fn start(&mut self, server: &Agent) {
        let (shared, server) = (Arc::clone(&self.shared), server.remote());
        self.writers.push(thread::spawn(move || {
            for _ in (0..MOST_WRITES).take_while(|_| !shared.ends.load(Ordering::Relaxed)) {
                shared.write(&server);
                if !shared.hurries.load(Ordering::Relaxed) {
                    pause(INTERVAL);
                }
            }
        }));
    }

    /// Writes a new key on this thread, and returns whether the write was confirmed.
    pub(super) fn write(&self, server: &Agent) -> bool {
        self.shared.write(server)
    }

    /// Calls a function while the writers make no pauses, so that it meets writes in flight.
    pub(super) fn at_full_speed(&self, call: impl FnOnce()) {
        self.shared.hurries.store(true, Ordering::Relaxed);
        pause(INTERVAL + INTERVAL / 2);
        call();
        self.shared.hurries.store(false, Ordering::Relaxed);
    }

    /// Waits until all writers have ended.
    pub(super) fn stop(&mut self) {
        self.shared.ends.store(true, Ordering::Relaxed);
        self.writers.drain(..).for_each(|writer| writer.join().unwrap());
        self.shared.ends.store(false, Ordering::Relaxed);
    }

    /// Forgets the confirmed keys from this place on, because a fault has undone them.
    pub(super) fn forget_from(&self, place: usize) {
        self.shared.confirmed.lock().unwrap().truncate(place);
    }

    /// Returns the confirmed keys, in the order of their confirmation.
    pub(super) fn confirmed(&self) -> Vec<String> {
        self.shared.confirmed.lock().unwrap().clone()
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    fn write(&self, server: &Agent) -> bool {
        let key = format!("{PREFIX}{}", self.attempts.fetch_add(1, Ordering::Relaxed));
        let is_confirmed = server.put(&key, "load");
        self.confirmed.lock().unwrap().extend(is_confirmed.then_some(key));
        is_confirmed
    }
}
