//! Test cases with agents of Serf, and the states of their snapshots.

use std::net::{SocketAddrV4, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tempfile::TempDir;
pub(crate) use test_support::serf::{Addresses, Agent};
use test_support::{Namespace, holds_within, print_logs_on_failure, serf, test_name};

use crate::common::kernel::CHILD;
use crate::common::{inspect, nodes, wait_until};

/// A test case with its directory, which prints its result under the name of the test.
#[derive(Debug)]
pub(crate) struct Case {
    name: String,
    started: Instant,
    checks: AtomicU64,
    pub(crate) dir: TempDir,
}

impl Case {
    /// Returns `None` and prints the reason if agents cannot run here.
    pub(crate) fn begin() -> Option<Self> {
        if !serf::can_run() {
            return None;
        }
        let dir = tempfile::tempdir().unwrap();
        Some(Self { name: test_name(), started: Instant::now(), checks: AtomicU64::new(0), dir })
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    #[track_caller]
    pub(crate) fn check(&self, what: &str, holds: bool) {
        self.checks.fetch_add(1, Ordering::Relaxed);
        assert!(holds, "{}: {what}", self.name);
    }

    /// Waits until a condition is true.
    #[track_caller]
    pub(crate) fn wait(&self, what: &str, holds: impl FnMut() -> bool) {
        self.checks.fetch_add(1, Ordering::Relaxed);
        wait_until(&format!("{}: {what}", self.name), holds);
    }

    pub(crate) fn proof(&self, figures: &str) {
        let (checks, ms) =
            (self.checks.load(Ordering::Relaxed), self.started.elapsed().as_millis());
        println!("proof: live case={} checks={checks} ms={ms}{figures}", self.name);
    }

    /// Starts agents n1 to n3, and waits until all know each other.
    #[track_caller]
    pub(crate) fn cluster(&self) -> [Agent; 3] {
        let first = self.start("n1", &self.path("n1.snap"), None);
        let second = self.start("n2", &self.path("n2.snap"), Some(&first));
        let third = self.start("n3", &self.path("n3.snap"), Some(&first));
        let agents = [first, second, third];
        self.wait_for_all_members(&agents);
        agents
    }

    #[track_caller]
    pub(crate) fn wait_for_all_members(&self, agents: &[Agent; 3]) {
        for agent in agents {
            self.wait("each agent knows all three", || agent.knows(&["n1", "n2", "n3"]));
        }
    }

    /// Starts an agent at an unused address.
    #[track_caller]
    pub(crate) fn start(&self, name: &str, snapshot: &Path, join: Option<&Agent>) -> Agent {
        self.start_at(name, snapshot, Addresses::unused(), join)
    }

    /// Starts an agent at its old address. It joins only the nodes of its snapshot.
    #[track_caller]
    pub(crate) fn restart(&self, name: &str, snapshot: &Path, addresses: Addresses) -> Agent {
        self.start_at(name, snapshot, addresses, None)
    }

    #[track_caller]
    pub(crate) fn start_at(
        &self,
        name: &str,
        snapshot: &Path,
        addresses: Addresses,
        join: Option<&Agent>,
    ) -> Agent {
        let join = join.map(|join| format!("-join={}", join.addresses.bind));
        self.launch(&[], name, snapshot, addresses, join.as_slice())
    }

    /// Starts an agent in a network of its own.
    #[track_caller]
    pub(crate) fn start_in(
        &self,
        network: &Namespace,
        name: &str,
        bind: SocketAddrV4,
        flags: &[String],
    ) -> Agent {
        let (snapshot, addresses) =
            (self.path(&format!("{name}.snap")), Addresses::with_bind(bind));
        self.launch(&network.prefix(), name, &snapshot, addresses, flags)
    }

    /// Starts an agent with further flags.
    pub(crate) fn launch(
        &self,
        prefix: &[String],
        name: &str,
        snapshot: &Path,
        addresses: Addresses,
        flags: &[String],
    ) -> Agent {
        static STARTED: AtomicU64 = AtomicU64::new(0);
        let log = self.path(&format!("{}.log", STARTED.fetch_add(1, Ordering::Relaxed)));
        Agent::start(prefix, name, snapshot, addresses, flags, &log)
    }
}

impl Drop for Case {
    fn drop(&mut self) {
        print_logs_on_failure(self.dir.path());
    }
}

/// The state of a snapshot: the nodes that are alive and the three clocks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SnapshotState {
    pub(crate) alive: Vec<String>,
    pub(crate) clocks: [u64; 3],
    pub(crate) left: bool,
}

impl SnapshotState {
    /// Reads a snapshot by the rules of Serf. A missing file has an empty state.
    pub(crate) fn of(path: &Path) -> Self {
        let Some(object) = inspect(path, &["--as", "serf"]) else { return Self::default() };
        let clock = |key: &str| object[key].as_u64().unwrap();
        Self {
            alive: nodes(&object, "alive"),
            clocks: ["clock", "event_clock", "query_clock"].map(clock),
            left: object["left"].as_bool().unwrap(),
        }
    }

    /// Returns whether the nodes are the same and the clocks at least as recent.
    pub(crate) fn is_at_least(&self, other: &Self) -> bool {
        let recent = self.clocks.iter().zip(other.clocks).all(|(ours, theirs)| *ours >= theirs);
        recent && self.alive == other.alive && self.left == other.left
    }
}

/// Waits until no other run of these tests uses the fixed addresses, and reserves them.
pub(crate) fn reserve_network() {
    /// A run keeps the addresses until all its tests have ended.
    const LONGEST_RUN: Duration = Duration::from_secs(1800);
    static NETWORK: OnceLock<TcpListener> = OnceLock::new();
    if std::env::var_os(CHILD).is_some() {
        return;
    }
    NETWORK.get_or_init(|| {
        let mut listener = None;
        let is_free = holds_within(LONGEST_RUN, || {
            listener = TcpListener::bind("127.0.65.254:7946").ok();
            listener.is_some()
        });
        assert!(is_free, "another run of these tests uses the fixed addresses");
        listener.unwrap()
    });
}
