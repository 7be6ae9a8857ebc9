//! Metrics in the text format of Prometheus.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use snapshot_io::MetricsPage;

use crate::shared::Agent;

/// Counts calls and adds up their time.
#[derive(Debug, Default)]
pub(crate) struct Timer {
    count: AtomicU64,
    nanoseconds: AtomicU64,
}

impl Timer {
    pub(crate) fn time<T>(&self, work: impl FnOnce() -> T) -> T {
        let start = Instant::now();
        let done = work();
        let took = u64::try_from(start.elapsed().as_nanos()).unwrap_or(u64::MAX);
        self.count.fetch_add(1, Ordering::Relaxed);
        self.nanoseconds.fetch_add(took, Ordering::Relaxed);
        done
    }
}

/// Returns all metrics of an agent.
pub(crate) async fn render(agent: &Agent) -> String {
    let mut page = Page(MetricsPage::new());
    let (stats, health) = (agent.log.stats(), agent.log.health());
    // Names and units as in Serf, which measures the same two operations, so that its dashboards keep working.
    let recording = Duration::from_nanos(agent.recording.nanoseconds.load(Ordering::Relaxed));
    let recorded = agent.recording.count.load(Ordering::Relaxed);
    page.summary(
        "serf_snapshot_appendLine",
        "Time to record an event, in ms.",
        recording,
        recorded,
    );
    let about = "Time to rewrite the snapshot, in ms.";
    page.summary("serf_snapshot_compact", about, stats.rewriting, stats.rewrites);

    let engine = agent.engine.stats().await;
    let gone = engine.get_failed() + engine.get_left();
    page.gauge("members", "Alive members.", engine.get_members() - gone);
    page.gauge("members_failed", "Failed members.", engine.get_failed());
    page.gauge("clock", "The Lamport clock of membership.", engine.get_member_time());
    page.gauge("event_clock", "The Lamport clock of user events.", engine.get_event_time());
    page.gauge("query_clock", "The Lamport clock of queries.", engine.get_query_time());
    let search = &agent.search;
    let [tried, reached] = [&search.tried, &search.reached].map(|it| it.load(Ordering::Relaxed));
    page.0.rejoiner("serfsnap", &[], &search.rejoiner);
    page.counter("rejoin_tried", "Contacts with nodes of the snapshot.", tried);
    page.counter("rejoin_reached", "Successful contacts with nodes of the snapshot.", reached);

    let is_good = u8::from(health.is_good());
    page.gauge("healthy", "1 if the snapshot has no problem.", is_good);
    let is_stale = u8::from(health.stale.is_some());
    page.gauge("stale", "1 if the snapshot on disk is outdated.", is_stale);
    page.gauge("pending_bytes", "Bytes that wait for the disk.", stats.pending_bytes);
    page.gauge("log_bytes", "Size of the snapshot in bytes.", stats.log_bytes);
    page.counter("records", "Lines recorded.", stats.records);
    page.counter("refused", "Refused clocks above the limit.", stats.refused);
    page.counter("writes", "Batches written.", stats.writes);
    page.counter("syncs", "Successful syncs.", stats.syncs);
    page.counter("failures", "Failed system calls.", stats.failures);
    page.counter("overflows", "Overflows of the write buffer.", stats.overflows);
    page.counter("foreign_writes", "Changes of the file by other programs.", stats.foreign_writes);
    let load = |count: &AtomicU64| count.load(Ordering::Relaxed);
    let counts = agent.delivery.counts();
    page.counter("events_repeated", "Old events that were dropped.", load(&agent.repeated));
    page.counter(
        "events_dropped",
        "Lines dropped because the application did not read, or stdout failed.",
        load(&counts.dropped),
    );
    let about = "Events delivered before they were safe on disk.";
    page.counter("events_at_risk", about, load(&counts.at_risk));
    page.0.to_string()
}

/// Gives names the prefix of this project.
struct Page(MetricsPage);

impl Page {
    fn gauge(&mut self, name: &str, about: &str, value: impl std::fmt::Display) {
        self.0.gauge(&format!("serfsnap_{name}"), about, &[], value);
    }

    fn counter(&mut self, name: &str, about: &str, value: u64) {
        self.0.counter(&format!("serfsnap_{name}_total"), about, &[], value);
    }

    fn summary(&mut self, name: &str, about: &str, sum: Duration, count: u64) {
        self.0.summary(name, about, sum.as_secs_f64() * 1e3, count);
    }
}
