//! Passes the writer's reports to a thread that calls the host, so that a listener which blocks cannot stop the writes.
//!
//! That thread runs only while there are reports, and nothing waits for it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::thread;

// Not the types of the model checker: this thread shares no lock with the snapshot but that of the queue.
use parking_lot::Mutex;
use snapshot_engine::Health;

use crate::NotDurable;
use crate::report::callbacks::Callbacks;
use crate::report::reporter::{HealthReporter, Listeners};

/// Maximum number of reports that wait for a listener. A failure and its repair take about four. The oldest are dropped
/// first, so the host always learns the present health.
const MAX_WAITING: usize = 64;

/// The writer's end of the queue.
#[derive(Debug)]
pub(crate) struct ReportQueue {
    /// The health and the message of the last report. Retries that fail in the same way must not fill the queue.
    last: (Health, Option<String>),
    /// `None` if nothing listens.
    delivery: Option<Arc<Delivery>>,
}

#[derive(Debug)]
struct Delivery {
    queue: Mutex<Queue>,
    reporter: Mutex<HealthReporter>,
    callbacks: Arc<Callbacks>,
}

#[derive(Debug, Default)]
struct Queue {
    reports: VecDeque<(Health, Option<NotDurable>)>,
    has_thread: bool,
}

impl ReportQueue {
    /// Starts with the health at opening, which the host can read itself.
    pub(crate) fn new(health: Health, listeners: Listeners, callbacks: Arc<Callbacks>) -> Self {
        let delivery = (!listeners.is_empty()).then(|| {
            let reporter = Mutex::new(HealthReporter::new(health, listeners));
            Arc::new(Delivery { queue: Mutex::default(), reporter, callbacks })
        });
        Self { last: (health, None), delivery }
    }

    /// Adds a report if the health has changed or the failure is new. Runs no code of the host.
    pub(crate) fn push(&mut self, health: Health, failure: Option<&NotDurable>) {
        let Some(delivery) = &self.delivery else { return };
        let message = failure.map(ToString::to_string);
        if health == self.last.0 && (message.is_none() || message == self.last.1) {
            return;
        }
        self.last = (health, message);
        let mut queue = delivery.queue.lock();
        if queue.reports.len() == MAX_WAITING {
            queue.reports.pop_front();
        }
        queue.reports.push_back((health, failure.cloned()));
        if !queue.has_thread {
            let delivery = Arc::clone(delivery);
            let thread = thread::Builder::new().name("snapshot-report".into());
            // If no thread can start, the reports wait for the next one.
            queue.has_thread = thread.spawn(move || delivery.run()).is_ok();
        }
    }
}

impl Delivery {
    fn run(&self) {
        while let Some((health, failure)) = self.next() {
            self.reporter.lock().report(health, failure.as_ref(), &self.callbacks);
        }
    }

    /// Takes the oldest report. If there is none, the thread must end.
    fn next(&self) -> Option<(Health, Option<NotDurable>)> {
        let mut queue = self.queue.lock();
        queue.has_thread = !queue.reports.is_empty();
        queue.reports.pop_front()
    }
}
