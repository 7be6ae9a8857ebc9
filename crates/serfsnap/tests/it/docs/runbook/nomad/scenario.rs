//! Scenarios with Nomad servers.

use std::fs;
use std::net::TcpListener;
use std::sync::OnceLock;

use test_support::{Agent, Pool, Product, assert_serves, write_old_keys};

use crate::common::wait_until;
use crate::docs::runbook::nomad::host::Host;
use crate::docs::runbook::scenario::Scenario;

impl Scenario<Host> {
    /// Returns machines at `127.0.67.first` and on, or `None` if servers cannot run here.
    ///
    /// The servers whose names begin with `s` elect the first leader.
    pub(crate) fn with_nomad(first: u8, names: &[&str]) -> Option<Self> {
        if !Product::Nomad.can_run() {
            return None;
        }
        reserve_network();
        let mut scenario = Self::begin();
        let servers = names.iter().filter(|name| name.starts_with('s')).count();
        for (name, number) in names.iter().zip(1..) {
            let addr = format!("127.0.67.{}", first + number - 1);
            scenario.hosts.push(Host::new(scenario.root(), name, addr, number, servers));
        }
        Some(scenario)
    }

    /// Starts these servers as one cluster, and waits until all vote and have the old keys.
    #[track_caller]
    pub(crate) fn start_nomad(&mut self, names: &[&str]) {
        for name in names {
            self.host(name).spawn();
        }
        for name in names {
            self.host(name).wait_until_ready();
        }
        let servers = self.agents(names);
        for server in &servers[1..] {
            server.wait_join(servers[0]);
        }
        self.wait_for_voters(names);
        write_old_keys(&servers);
    }

    /// Waits until these servers are one cluster that serves, and are its only members and voters.
    #[track_caller]
    pub(crate) fn assert_nomad_serves(&self, names: &[&str]) {
        self.wait_for_voters(names);
        assert_serves(&self.agents(names));
    }

    /// Repeats a join until the snapshot of each of these servers fulfils the condition.
    #[track_caller]
    pub(crate) fn flush_until(&self, names: &[&str], holds: impl Fn(&str) -> bool) {
        let servers = self.agents(names);
        wait_until("the servers have flushed their snapshots", || {
            servers[0].join(servers[1]);
            servers
                .iter()
                .all(|server| holds(&fs::read_to_string(server.snapshot(Pool::Lan)).unwrap()))
        });
    }

    /// Makes each of these servers write all of them to its snapshot.
    #[track_caller]
    pub(crate) fn flush_nomad(&self, names: &[&str]) {
        self.flush_until(names, |text| {
            names.iter().all(|name| text.contains(&format!("alive: {name}.global ")))
        });
    }

    /// Waits until each of these servers lists exactly them as alive.
    #[track_caller]
    pub(crate) fn wait_for_members(&self, names: &[&str]) {
        for server in self.agents(names) {
            server.wait_alive(Pool::Lan, names);
        }
    }

    pub(crate) fn agents(&self, names: &[&str]) -> Vec<&Agent> {
        let agents = self.hosts.iter().map(|host| &**host);
        agents.filter(|agent| names.contains(&agent.node_name.as_str())).collect()
    }

    #[track_caller]
    fn wait_for_voters(&self, names: &[&str]) {
        let servers = self.agents(names);
        let mut voters: Vec<_> =
            servers.iter().map(|server| server.raft_addr().to_string()).collect();
        voters.sort_unstable();
        self.wait_for_members(names);
        for server in servers {
            wait_until("all servers are voters", || server.voters() == voters);
        }
    }
}

/// Waits until no other process uses the fixed addresses of these scenarios, and keeps them until this one ends.
fn reserve_network() {
    static NETWORK: OnceLock<TcpListener> = OnceLock::new();
    NETWORK.get_or_init(|| {
        let mut listener = None;
        wait_until("no other run of these tests uses the fixed addresses", || {
            listener = TcpListener::bind("127.0.67.254:4648").ok();
            listener.is_some()
        });
        listener.unwrap()
    });
}
