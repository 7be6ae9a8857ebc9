//! A machine with a Serf agent, which can be started and stopped.

use std::path::{Path, PathBuf};

use test_support::serf::{Addresses, Agent};
use test_support::{Signal, command};

use crate::common::{inspect, nodes, wait_until};
use crate::docs::runbook::scenario::{Machine, Service, home};

pub(super) const SERF: Service = Service {
    name: "serf",
    home: "/var/lib/serf",
    configuration: "/etc/serf",
    retried: &["serf members", "journalctl "],
};

#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) name: String,
    /// Its address, which may change while the agent is down.
    pub(crate) addr: String,
    pub(crate) dir: PathBuf,
    agent: Option<Agent>,
    starts: usize,
}

impl Machine for Host {
    fn name(&self) -> &str {
        &self.name
    }

    fn dir(&self) -> &Path {
        &self.dir
    }

    fn journal(&self) -> PathBuf {
        self.dir.with_extension(format!("log-{}", self.starts))
    }

    fn agent_address(&self) -> (&'static str, String) {
        ("SERF_RPC_ADDR", self.rpc())
    }

    #[track_caller]
    fn start(&mut self) {
        self.start_with(&[]);
    }

    #[track_caller]
    fn end(&mut self, signal: Signal) {
        self.agent.take().expect("the agent is running").end(signal);
    }

    #[track_caller]
    fn stop(&mut self) {
        self.end(Signal::TERM);
    }
}

impl Host {
    pub(crate) fn new(root: &Path, name: &str, addr: String) -> Self {
        let dir = home(root, name);
        Self { name: name.to_owned(), addr, dir, agent: None, starts: 0 }
    }

    pub(crate) fn snapshot(&self) -> PathBuf {
        self.dir.join("snapshot")
    }

    pub(crate) fn rpc(&self) -> String {
        format!("{}:7373", self.addr)
    }

    /// Starts the agent, and waits until it has tried the nodes of its snapshot.
    #[track_caller]
    pub(crate) fn start_with(&mut self, flags: &[String]) {
        assert!(self.agent.is_none(), "{} is already running", self.name);
        let tries = self.snapshot_nodes() > 0;
        self.starts += 1;
        let bind = format!("{}:7946", self.addr).parse().unwrap();
        let addresses = Addresses { bind, rpc: self.rpc().parse().unwrap() };
        let agent =
            Agent::start(&[], &self.name, &self.snapshot(), addresses, flags, &self.journal());
        agent.daemon.wait_for_rejoins(tries.into());
        self.agent = Some(agent);
    }

    /// Adds the records of this number of events to the snapshot, before the first start.
    pub(crate) fn add_event_history(&self, count: u32) {
        let history =
            format!("seq -f 'event-clock: %.0f' {count} >> {}", self.snapshot().display());
        assert!(command("sh").args(["-c", &history]).status().unwrap().success());
    }

    pub(crate) fn log_text(&self) -> String {
        self.agent().daemon.log_text()
    }

    #[track_caller]
    pub(crate) fn wait_for_log(&self, words: &str) {
        self.agent().daemon.wait_for_log(words);
    }

    /// Waits until exactly these members are alive, as the agent sees it.
    #[track_caller]
    pub(crate) fn wait_alive(&self, names: &[&str]) {
        wait_until(&format!("{} knows {names:?}", self.name), || self.agent().knows(names));
    }

    /// Returns the number of nodes that the agent would read from its snapshot.
    pub(crate) fn snapshot_nodes(&self) -> usize {
        let object = inspect(&self.snapshot(), &["--as", "serf"]);
        object.map_or(0, |object| nodes(&object, "alive").len())
    }

    pub(crate) fn serf(&self, arguments: &[&str]) -> String {
        self.agent().serf(arguments[0], &arguments[1..]).unwrap_or_default()
    }

    #[track_caller]
    fn agent(&self) -> &Agent {
        self.agent.as_ref().expect("the agent is running")
    }

    pub(crate) fn is_running(&self) -> bool {
        self.agent.is_some()
    }
}
