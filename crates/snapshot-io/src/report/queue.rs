//! Passes reports to a thread that calls the host, so that a listener or a logger which blocks cannot stop the writes.
//!
//! That thread runs only while there are reports.

use std::collections::{HashMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

// Not the types of the model checker: this thread shares no lock with the snapshot but that of the queue.
use parking_lot::{Condvar, Mutex};
use snapshot_engine::{Dropped, Health, Warning};
use tracing::dispatcher::{self, Dispatch};
use tracing::subscriber::NoSubscriber;

use super::callbacks::Callbacks;
use super::reporter::{Listeners, Reporter};
use super::{Loss, Report, log};
use crate::{NotDurable, Recovery};

/// Maximum number of reports that wait for the host. A failure and its repair take about four. The oldest are dropped
/// first, so the host always learns the present health.
const MAX_WAITING: usize = 64;

/// For this long after the thread has started, `open` and a close wait for it, because the process may end right after
/// them. A logger that works needs far less.
const PATIENCE: Duration = Duration::from_millis(100);

/// The snapshot's end of the queue. None of its methods runs code of the host.
#[derive(Debug)]
pub(crate) struct ReportQueue {
    /// The health and the message of the last report. Retries that fail in the same way must not fill the queue.
    last: (Health, Option<String>),
    /// The number of lost events for each cause; `None` stands for invalid members.
    losses: HashMap<Option<Dropped>, u64>,
    pub(crate) listeners: Listeners,
    pub(crate) delivery: Arc<Delivery>,
}

/// The thread's end of the queue.
#[derive(Debug)]
pub(crate) struct Delivery {
    queue: Mutex<Queue>,
    /// Notified when the thread ends.
    is_idle: Condvar,
    reporter: Mutex<Reporter>,
    callbacks: Arc<Callbacks>,
    /// The subscriber of the thread that has opened the snapshot. Without one, a global one may still be set later.
    subscriber: Option<Dispatch>,
}

#[derive(Debug, Default)]
struct Queue {
    reports: VecDeque<Report>,
    /// When the thread has started, if it runs.
    running_since: Option<Instant>,
}

impl ReportQueue {
    /// Starts with the health at opening, which the host can read itself.
    pub(crate) fn new(path: PathBuf, health: Health, callbacks: Arc<Callbacks>) -> Self {
        let reporter = Mutex::new(Reporter::new(path, health));
        let subscriber =
            dispatcher::get_default(|it| (!it.is::<NoSubscriber>()).then(|| it.clone()));
        let (queue, is_idle) = (Mutex::default(), Condvar::new());
        let delivery = Delivery { queue, is_idle, reporter, callbacks, subscriber };
        Self {
            last: (health, None),
            losses: HashMap::new(),
            listeners: Listeners::default(),
            delivery: Arc::new(delivery),
        }
    }

    /// Adds what `open` has found, unless the file and the health are as usual.
    pub(crate) fn push_opened(&self, recovery: &Recovery) {
        if log::is_notable(recovery, self.last.0) {
            self.delivery.push(Report::Opened(Box::new(recovery.clone()), self.last.0));
        }
    }

    /// Adds a report if the health has changed or the failure is new.
    pub(crate) fn push_health(&mut self, health: Health, failure: Option<&NotDurable>) {
        let message = failure.map(ToString::to_string);
        if health != self.last.0 || (message.is_some() && message != self.last.1) {
            self.last = (health, message);
            self.delivery.push(Report::Health(health, failure.cloned(), self.listeners.clone()));
        }
    }

    /// Notes that the thread may have reported a panic by itself, so that the next health is a change.
    pub(crate) const fn note_panic(&mut self) {
        self.last.0 = self.last.0.with(Warning::CallbackPanicked);
    }

    /// Counts a lost event, and adds a report for the first one with its cause, the tenth, the hundredth, and so on. A
    /// peer can cause any number of them.
    pub(crate) fn push_loss(&mut self, loss: Loss) {
        let cause = if let Loss::Dropped(cause) = loss { Some(cause) } else { None };
        let count = *self.losses.entry(cause).and_modify(|count| *count += 1).or_insert(1);
        if Report::is_due(count) {
            self.delivery.push(Report::Lost(loss, count));
        }
    }
}

impl Delivery {
    pub(crate) fn push(self: &Arc<Self>, report: Report) {
        let mut queue = self.queue.lock();
        if queue.reports.len() == MAX_WAITING {
            queue.reports.pop_front();
        }
        queue.reports.push_back(report);
        if queue.running_since.is_none() {
            let delivery = Arc::clone(self);
            let thread = thread::Builder::new().name("snapshot-report".into());
            // If no thread can start, the reports wait for the next one.
            queue.running_since = thread.spawn(move || delivery.run()).ok().map(|_| Instant::now());
        }
    }

    /// Waits until the host has all reports, unless it blocks. No lock of the snapshot may be held.
    pub(crate) fn wait(&self) {
        let mut queue = self.queue.lock();
        if let Some(since) = queue.running_since {
            self.is_idle.wait_until(&mut queue, since + PATIENCE);
        }
    }

    fn run(&self) {
        let _subscriber = self.subscriber.as_ref().map(dispatcher::set_default);
        while let Some(report) = self.next() {
            self.reporter.lock().report(&report, &self.callbacks);
        }
    }

    /// Takes the oldest report. If there is none, the thread must end.
    fn next(&self) -> Option<Report> {
        let mut queue = self.queue.lock();
        if queue.reports.is_empty() {
            queue.running_since = None;
            self.is_idle.notify_all();
        }
        queue.reports.pop_front()
    }
}
