//! Metrics for the textfile collector of Prometheus.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use cluster_guard::{Guard, Notice, OwnList, Status};

use crate::failure::Failure;
use crate::output::stdio::complain;
use crate::write::{Generated, Output};

/// How often the file is written if nothing but the time has changed.
const INTERVAL: Duration = Duration::from_secs(15);

/// Counts events, and writes the file.
pub(super) struct Metrics {
    file: Option<Output>,
    last_answer: Arc<AtomicU64>,
    refused: u64,
    /// What was written last, and when.
    written: Option<(Instant, String)>,
    has_failed: bool,
}

impl Metrics {
    pub(super) fn new(path: Option<&Path>, last_answer: Arc<AtomicU64>) -> Result<Self, Failure> {
        let file = path.map(|path| Output::new(path, Generated::Metrics)).transpose()?;
        Ok(Self { file, last_answer, refused: 0, written: None, has_failed: false })
    }

    pub(super) fn count(&mut self, notice: &Notice) {
        self.refused += u64::from(matches!(notice, Notice::Refused(_)));
    }

    /// Writes the file if a value has changed, or after a while.
    pub(super) fn update(&mut self, guard: &Guard) {
        let Some(file) = &self.file else { return };
        let list = guard.list();
        let is_isolated = list.is_some_and(|list| !list.has_company());
        let alive = |list: &OwnList| list.members.alive().count();
        let known = guard
            .record()
            .nodes()
            .filter(|node| !matches!(node.status, Status::Left | Status::Gone));
        let metrics = [
            (
                "isolated",
                "gauge",
                "Whether the agent lists no other member.",
                u64::from(is_isolated),
            ),
            (
                "known",
                "gauge",
                "Nodes of the cluster, whether they are members now or not.",
                known.count() as u64,
            ),
            (
                "members",
                "gauge",
                "Members that the agent lists as alive.",
                list.map_or(0, alive) as u64,
            ),
            ("missing", "gauge", "Nodes that the guard looks for.", guard.missing().count() as u64),
            ("attempts_total", "counter", "Joins that the agent was asked for.", guard.joins()),
            (
                "refused_total",
                "counter",
                "Nodes that were not joined because they may belong to another cluster.",
                self.refused,
            ),
        ];
        let mut text = String::new();
        let mut add = |name: &str, kind: &str, help: &str, value: u64| {
            let name = format!("serfsnap_guard_{name}");
            // Writing to a string cannot fail.
            let _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}");
        };
        for (name, kind, help, value) in metrics {
            add(name, kind, help, value);
        }
        let is_due = |(at, last): &(Instant, String)| at.elapsed() > INTERVAL || *last != text;
        if !self.written.as_ref().is_none_or(is_due) {
            return;
        }
        let answered = self.last_answer.load(Ordering::Relaxed);
        let answered = format!(
            "# HELP serfsnap_guard_last_success_timestamp_seconds When the agent listed its members last.\n\
             # TYPE serfsnap_guard_last_success_timestamp_seconds gauge\n\
             serfsnap_guard_last_success_timestamp_seconds {answered}\n"
        );
        let written = file.write(|out| {
            out.write_all(text.as_bytes()).and_then(|()| out.write_all(answered.as_bytes()))
        });
        if let Err(failure) = &written
            && !self.has_failed
        {
            complain(failure);
        }
        self.has_failed = written.is_err();
        self.written = Some((Instant::now(), text));
    }
}
