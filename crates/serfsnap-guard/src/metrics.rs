//! Metrics for the textfile collector of Prometheus.

use std::path::{self, Path};
use std::time::{Duration, Instant};

use cluster_guard::Pool;
use serfsnap_files::failure::Failure;
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::write::{Generated, Output};
use snapshot_io::MetricsPage;

/// How often the file is written if nothing but the times has changed.
const INTERVAL: Duration = Duration::from_secs(15);

/// The values, and their file.
pub(crate) struct Metrics {
    pub(crate) values: Values,
    file: Option<Output>,
    /// Whether each series names the pool.
    has_label: bool,
    pool: Pool,
    /// What was written last, and when.
    written: Option<(Instant, Values)>,
    has_failed: bool,
}

/// What the guard knows now. Times are seconds since 1970.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a metric")]
pub(crate) struct Values {
    pub(crate) is_isolated: bool,
    pub(crate) known: usize,
    pub(crate) members: usize,
    pub(crate) missing: usize,
    pub(crate) blocked: usize,
    pub(crate) missing_datacenters: usize,
    pub(crate) attempts: u64,
    pub(crate) refused: u64,
    pub(crate) last_success: u64,
    pub(crate) is_agent_up: bool,
    pub(crate) is_able: bool,
    pub(crate) servers_alive: usize,
    pub(crate) has_leader: bool,
    pub(crate) last_check: u64,
}

impl Metrics {
    /// `path` is a file, or a directory that the guards of several pools can share.
    pub(crate) fn new(path: Option<&Path>, pool: Pool) -> Result<Self, Failure> {
        let name = pool.as_str();
        let is_directory =
            |path: &&Path| path.is_dir() || path.to_string_lossy().ends_with(path::is_separator);
        let inside =
            path.filter(is_directory).map(|path| path.join(format!("serfsnap-guard-{name}.prom")));
        // The series of a named file have no label, as scripts expect. But a WAN guard always has a LAN guard beside it.
        let has_label = inside.is_some() || pool == Pool::ConsulWan;
        let file = inside.as_deref().or(path).map(|path| Output::new(path, Generated::Metrics));
        let (file, values) = (file.transpose()?, Values::default());
        Ok(Self { values, file, has_label, pool, written: None, has_failed: false })
    }

    /// Writes the file if a value has changed, or after a while.
    pub(crate) fn write_if_due(&mut self) {
        let Some(file) = &self.file else { return };
        let timeless = Values { last_success: 0, last_check: 0, ..self.values };
        if self.written.is_some_and(|(at, last)| at.elapsed() < INTERVAL && last == timeless) {
            return;
        }
        let written = file.write(|out| out.write_all(self.text().as_bytes()));
        if let Err(failure) = &written
            && !self.has_failed
        {
            print_error(failure);
        }
        self.has_failed = written.is_err();
        self.written = Some((Instant::now(), timeless));
    }

    fn text(&self) -> String {
        let mut page = MetricsPage::new();
        let labels = self.has_label.then_some(("pool", self.pool.as_str()));
        let mut add = |name: &str, value: u64, help: &str| {
            let add =
                if name.ends_with("_total") { MetricsPage::counter } else { MetricsPage::gauge };
            add(&mut page, &format!("serfsnap_guard_{name}"), help, labels.as_slice(), value);
        };
        let now = self.values;
        add("isolated", now.is_isolated.into(), "Whether the agent lists no other member.");
        add(
            "known",
            now.known as u64,
            "Nodes of the cluster, whether they are members now or not.",
        );
        add("members", now.members as u64, "Members that the agent lists as alive.");
        add("missing", now.missing as u64, "Nodes that the guard looks for.");
        add("blocked", now.blocked as u64, "Missing nodes that run, and that the guard refuses.");
        let areas = "Other datacenters or regions of which no server is a member.";
        add("missing_datacenters", now.missing_datacenters as u64, areas);
        add("attempts_total", now.attempts, "Joins that the agent was asked for.");
        let refused = "Nodes that were not joined because they may belong to another cluster.";
        add("refused_total", now.refused, refused);
        let listed = "When the agent listed its members last.";
        add("last_success_timestamp_seconds", now.last_success, listed);
        add("agent_up", now.is_agent_up.into(), "Whether the API of the agent answers.");
        add("able_to_join", now.is_able.into(), "Whether no item of the self-check fails.");
        add("last_check_timestamp_seconds", now.last_check, "When the last self-check ended.");
        if self.pool != Pool::Serf {
            // What an agent said before it went down is no longer true.
            let servers = if now.is_agent_up { now.servers_alive as u64 } else { 0 };
            add("servers_alive", servers, "Servers that the agent lists as alive.");
            let has_leader = now.has_leader && servers > 0;
            add("has_leader", has_leader.into(), "Whether the servers of the agent have a leader.");
        }
        page.to_string()
    }
}
