//! The base of each process test: a cluster, and the user events that were sent.

use std::collections::BTreeMap;
use std::env;
use std::net::SocketAddr;
use std::path::Path;
use std::rc::Rc;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use tempfile::TempDir;
use test_support::Namespace;

use crate::agent::send;
use crate::cluster::Cluster;

/// Longer than any late duplicate takes.
const SILENCE: Duration = Duration::from_secs(1);

/// Agents n0, n1 … in their own directory, and the events that they must deliver.
pub(crate) struct Fixture {
    // Declared first, so that the agents end before the directory is removed and the next test starts.
    pub(crate) cluster: Cluster,
    pub(crate) dir: TempDir,
    /// The networks of agents that are not in ours.
    pub(crate) networks: BTreeMap<usize, Rc<Namespace>>,
    _alone: MutexGuard<'static, ()>,
    case: &'static str,
    begun: Instant,
    pub(crate) sent: usize,
}

impl Fixture {
    pub(crate) fn new(case: &'static str, agents: usize) -> Self {
        static ALONE: Mutex<()> = Mutex::new(());
        let alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
        let dir = tempfile::tempdir().unwrap();
        let names: Vec<String> = (0..agents).map(|agent| format!("n{agent}")).collect();
        let program = Path::new(env!("CARGO_BIN_EXE_snapshot-agent"));
        let cluster = Cluster::new(program, dir.path(), &names).unwrap();
        Self {
            cluster,
            dir,
            networks: BTreeMap::new(),
            _alone: alone,
            case,
            begun: Instant::now(),
            sent: 0,
        }
    }

    /// Starts all agents for the first time, with the address of the first one.
    #[track_caller]
    pub(crate) fn found(&mut self) {
        self.cluster.start(0, &[]).unwrap();
        let seed = self.cluster.nodes[0].bind;
        let others: Vec<usize> = (1..self.cluster.nodes.len()).collect();
        self.start_all(&others, &[seed]);
    }

    /// Starts these agents together and waits until all running ones are one cluster. Returns the time that took.
    #[track_caller]
    pub(crate) fn start_all(&mut self, nodes: &[usize], seeds: &[SocketAddr]) -> Duration {
        let started = Instant::now();
        for &node in nodes {
            self.cluster.spawn(node, seeds).unwrap();
        }
        self.wait_whole();
        let took = started.elapsed();
        // Agents in another network cannot be reached over HTTP, and they are never restarted.
        if self.networks.is_empty() {
            self.cluster.wait_for_one_time().unwrap();
        }
        took
    }

    #[track_caller]
    pub(crate) fn wait_whole(&mut self) {
        self.cluster.wait_whole().unwrap();
    }

    /// Sends an event through an agent and returns its payload.
    #[track_caller]
    pub(crate) fn send(&mut self, from: usize) -> String {
        let event = format!("event {}", self.sent);
        let http = self.cluster.nodes[from].http.unwrap();
        let call = || send(http, &event);
        self.networks.get(&from).map_or_else(call, |network| network.inside(call)).unwrap();
        self.sent += 1;
        event
    }

    /// Waits until these agents have delivered these events.
    #[track_caller]
    pub(crate) fn wait_delivered(&mut self, events: &[String], to: &[usize]) {
        let has_all = |cluster: &Cluster, node: usize| {
            events.iter().all(|event| cluster.nodes[node].delivered.contains_key(event))
        };
        let reached = |cluster: &Cluster| to.iter().all(|&node| has_all(cluster, node));
        self.cluster.wait("no user event is missed", reached).unwrap();
    }

    /// Lets each running agent send an event, which must reach all of them.
    #[track_caller]
    pub(crate) fn send_from_all(&mut self) {
        let running = self.cluster.running();
        let events: Vec<String> = running.iter().map(|&node| self.send(node)).collect();
        self.wait_delivered(&events, &running);
    }

    /// Checks that all agents are running as one cluster, that events reach all of them, and that none was delivered
    /// twice.
    #[track_caller]
    pub(crate) fn close(mut self, figures: &str) {
        assert_eq!(self.cluster.running().len(), self.cluster.nodes.len());
        self.wait_whole();
        self.send_from_all();
        self.cluster.wait_for_silence(SILENCE).unwrap();
        self.wait_whole();
        assert_eq!(self.cluster.delivered_again(), 0, "user events came twice");
        let (case, ms, events) = (self.case, self.begun.elapsed().as_millis(), self.sent);
        println!("proof: agents case={case} ms={ms} events={events}{figures} twice=0 lost=0");
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        /// Number of lines of each log that a failed test prints.
        const LINES: usize = 20;
        if !thread::panicking() {
            return;
        }
        for node in &self.cluster.nodes {
            let log = node.end_of_log(LINES).unwrap_or_default();
            println!("{} logged last:", node.name);
            log.lines().for_each(|line| println!("  {line}"));
        }
    }
}

/// Reports that a case cannot run here, because it needs this.
pub(crate) fn skip(case: &str, need: &str) {
    println!("proof: agents case={case} skipped=\"needs {need}\"");
    test_support::skip(need);
}

/// Returns the number in an environment variable, or the default.
pub(crate) fn volume(variable: &str, usual: u64) -> u64 {
    env::var(variable).map_or(usual, |asked| asked.parse().unwrap())
}

/// Returns a random seed.
pub(crate) fn seed() -> u64 {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_micros();
    volume("AGENT_SEED", u64::try_from(now).unwrap())
}
