//! Scenarios with Consul servers and clients.

use std::fs;

use test_support::{Pool, Signal, write_old_keys};

use crate::common::wait_until;
use crate::docs::runbook::raft_host::Host;
use crate::docs::runbook::scenario::{Machine, Scenario};

impl Scenario<Host> {
    /// Starts all agents as one cluster, and waits until all know each other and the servers have the old keys.
    #[track_caller]
    pub(crate) fn start_consul(&mut self) {
        let names: Vec<_> = self.hosts.iter().map(|host| host.name.clone()).collect();
        self.start_consul_of(&names.iter().map(String::as_str).collect::<Vec<_>>());
    }

    #[track_caller]
    pub(crate) fn start_consul_of(&mut self, names: &[&str]) {
        self.start_agents(names);
        self.wait_for_all_members(names);
        write_old_keys(&self.servers(names));
        let mut names = names.to_vec();
        names.sort_unstable();
        // A later leader removes a lost node from the catalog only if it has this check.
        wait_until("the leader checks the health of all", || {
            self.host(names[0]).healthy() == names
        });
    }

    /// Starts these agents; all join the first one.
    #[track_caller]
    pub(crate) fn start_agents(&mut self, names: &[&str]) {
        let first = self.host(names[0]).addr.clone();
        self.host(names[0]).start_joining(None);
        for name in &names[1..] {
            self.host(name).start_joining(Some(&first));
        }
    }

    /// Starts agents in this order, and checks that each stays alone in a pool.
    #[track_caller]
    pub(crate) fn start_alone(&mut self, names: &[&str], pool: Pool) {
        self.start(names);
        for name in names {
            let alive = self.host(name).alive(pool);
            // Names in the WAN pool end with their datacenter.
            let alive: Vec<_> = alive.iter().filter_map(|name| name.split('.').next()).collect();
            assert_eq!(alive, [*name]);
        }
    }

    /// Waits until one of these servers leads their Raft group, and returns its name.
    #[track_caller]
    pub(crate) fn leader(&mut self, names: &[&'static str]) -> &'static str {
        let mut leader = None;
        wait_until("a leader is elected", || {
            leader = names.iter().find(|name| self.host(name).raft().0 == "Leader").copied();
            leader.is_some()
        });
        leader.unwrap()
    }

    /// Makes every agent flush its known nodes to its snapshots.
    #[track_caller]
    pub(crate) fn flush_consul(&self) {
        let running: Vec<_> = self.hosts.iter().filter(|host| host.is_running()).collect();
        let first = running.first().expect("an agent is running");
        let holds = |host: &Host, pool| {
            let printed = fs::read_to_string(host.snapshot(pool)).unwrap_or_default();
            host.alive(pool).iter().all(|name| printed.contains(&format!("alive: {name} ")))
        };
        wait_until("every LAN snapshot is complete", || {
            first.ask("PUT", "/v1/event/fire/flush");
            running.iter().all(|host| holds(host, Pool::Lan))
        });
        let servers: Vec<_> = running.iter().filter(|host| host.is_server()).collect();
        let last = servers.last().expect("a server is running");
        wait_until("every WAN snapshot is complete", || {
            first.ask("PUT", &format!("/v1/agent/join/{}?wan=1", last.addr));
            servers.iter().all(|host| holds(host, Pool::Wan))
        });
    }

    /// Kills the servers one by one; the remaining ones record each failure.
    #[track_caller]
    pub(crate) fn kill_one_by_one(&mut self, names: &[&str]) {
        self.flush_consul();
        for (at, name) in names.iter().enumerate() {
            self.host(name).end(Signal::KILL);
            let left = &names[at + 1..];
            for other in left {
                let other = self.host(other);
                let wan: Vec<_> = left.iter().map(|name| format!("{name}.dc1")).collect();
                other.wait_alive(Pool::Lan, left);
                wait_until("the other servers have failed on the WAN", || {
                    other.alive(Pool::Wan) == wan
                });
                let join = format!("/v1/agent/join/{}?wan=1", other.addr);
                wait_until("the failure is in the snapshots", || {
                    other.ask("PUT", "/v1/event/fire/flush");
                    other.ask("PUT", &join);
                    other.snapshot_nodes(Pool::Lan) == left
                        && other.snapshot_nodes(Pool::Wan) == wan
                });
            }
        }
    }
}
