//! Writes the messages, the file and the metrics of the guard.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use cluster_guard::{Guard, Notice, Record};

use super::metrics::Metrics;
use super::store::Store;
use crate::failure::Failure;
use crate::output::stdio::complain;

/// What the guard leaves behind.
pub(super) struct Journal {
    store: Store,
    metrics: Metrics,
    /// The number of missing nodes, if the agent has listed its members.
    missing: Option<usize>,
}

impl Journal {
    pub(super) fn new(
        store: Store,
        metrics: Option<&Path>,
        last_answer: Arc<AtomicU64>,
    ) -> Result<Self, Failure> {
        Ok(Self { store, metrics: Metrics::new(metrics, last_answer)?, missing: None })
    }

    pub(super) const fn missing(&self) -> Option<usize> {
        self.missing
    }
}

impl cluster_guard::Journal for Journal {
    fn save(&mut self, record: &Record) {
        self.store.save(record);
    }

    fn set_aside(&mut self) {
        self.store.set_aside();
    }

    fn notice(&mut self, notice: &Notice) {
        self.metrics.count(notice);
        // The host has said why.
        if !matches!(notice, Notice::AgentSilent) {
            complain(notice);
        }
    }

    fn nodes_to_forget(&mut self) -> Vec<Vec<u8>> {
        self.store.read_request()
    }

    fn progress(&mut self, guard: &Guard) {
        self.missing = guard.list().map(|_| guard.missing().count());
        self.store.maintain(guard.record());
        self.metrics.update(guard);
    }
}
