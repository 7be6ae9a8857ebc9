//! Scenarios with Nomad servers.

use std::fs;

use test_support::{Pool, write_old_keys};

use crate::common::wait_until;
use crate::docs::runbook::raft_host::Host;
use crate::docs::runbook::scenario::Scenario;

impl Scenario<Host> {
    /// Starts these servers as one cluster, and waits until all vote and have the old keys.
    #[track_caller]
    pub(crate) fn start_nomad(&mut self, names: &[&str]) {
        for name in names {
            self.host(name).spawn();
        }
        for name in names {
            self.host(name).wait_until_ready();
        }
        let servers = self.servers(names);
        for server in &servers[1..] {
            server.wait_join(servers[0]);
        }
        self.wait_for_all_members(names);
        write_old_keys(&self.servers(names));
    }

    /// Repeats a join until the snapshot of each of these servers fulfils the condition.
    #[track_caller]
    pub(crate) fn flush_until(&self, names: &[&str], holds: impl Fn(&str) -> bool) {
        let servers = self.servers(names);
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
}
