//! What shows that guards have seen another cluster, and have kept away from it.

use std::fs;
use std::time::Duration;

use test_support::{Pool, TIMEOUT, holds_within, wait_until};

use super::alerts::samples;
use super::{METRICS, Site};

impl Site {
    /// Records that no guard of one side may join an agent of the other from now on.
    pub(in crate::guard::outages) fn separate(&mut self, one: &[&str], other: &[&str]) {
        for (ours, theirs) in [(one, other), (other, one)] {
            for stranger in theirs {
                self.estrange_from(stranger, ours);
            }
        }
    }

    /// Checks that the guards have kept `c1` from these servers, and joins it by hand. Guards may then join them, too.
    #[track_caller]
    pub(in crate::guard::outages) fn join_refused_client(&mut self, servers: &[&str]) {
        assert_eq!(self.wrong_joins(), 0, "a guard has joined the client");
        assert_eq!(self.cluster["c1"].members(Pool::Lan).len(), 1, "the client is not alone");
        for name in servers.iter().chain(&["c1"]) {
            let own = self.cluster[*name].gossip_addr().to_string();
            self.strangers.retain(|(addr, _)| *addr != own);
        }
        self.join(servers[0], "c1");
    }

    /// Waits until a guard has printed and counted its refusal of one of these strangers.
    #[track_caller]
    pub(in crate::guard::outages) fn wait_for_refusal(&self, guard: &str, strangers: &[&str]) {
        let addrs: Vec<_> =
            strangers.iter().map(|name| self.cluster[name].gossip_addr().to_string()).collect();
        let stranger = self.strangers.iter().find(|(addr, _)| *addr == addrs[0]);
        let before = stranger.expect("the agent is a stranger").1[guard];
        self.wait_for_line(guard, before, |line| {
            let refuses = |addr| line.contains(&format!(" at {addr} is not joined: "));
            addrs.iter().any(refuses)
        });
        self.wait_for_metric(guard, "refused_total", |count| count > 0);
    }

    /// Waits for a line of a guard after this number of bytes. Fails as soon as any guard has joined a stranger.
    #[track_caller]
    pub(in crate::guard::outages) fn wait_for_line(
        &self,
        guard: &str,
        before: usize,
        fits: impl Fn(&str) -> bool,
    ) {
        // A client may have to see all servers fail, and to ask each of them.
        let is_printed = holds_within(2 * TIMEOUT, || {
            assert_eq!(self.wrong_joins(), 0, "a guard has joined another cluster");
            self.guard_log(guard)[before..].lines().any(&fits)
        });
        assert!(is_printed, "the guard of {guard} does not print the expected line");
    }

    /// Waits until a metric of a guard, named without its prefix, fulfils the condition.
    #[track_caller]
    pub(in crate::guard::outages) fn wait_for_metric(
        &self,
        guard: &str,
        name: &str,
        fits: impl Fn(u64) -> bool,
    ) {
        let series = format!("serfsnap_guard_{name}");
        wait_until(&format!("the guard of {guard} has the expected {name}"), || {
            let text = fs::read_to_string(self.cluster[guard].dir.join(METRICS));
            let text = text.unwrap_or_default();
            samples(&text).any(|(name, value)| name == series && fits(value.parse().unwrap()))
        });
    }

    /// Checks that each side, which begins with a server, has only its own members and serves only its own data.
    ///
    /// Returns the result of a scenario that the guards must not heal.
    #[track_caller]
    pub(in crate::guard::outages) fn assert_apart(&self, sides: [&[&str]; 2]) -> Option<Duration> {
        let key = |side: &[&str]| format!("side/{}", side[0]);
        for side in sides {
            wait_until("the side accepts a write", || self.cluster[side[0]].put(&key(side), ""));
        }
        for side in sides {
            let agents: Vec<_> = side.iter().map(|name| &self.cluster[name]).collect();
            let names: Vec<_> = agents.iter().map(|agent| agent.node_name.as_str()).collect();
            for agent in &agents {
                agent.wait_alive(Pool::Lan, &names);
                wait_until(&format!("{} reads only the key of its side", agent.node_name), || {
                    agent.own_keys("side/") == Some(vec![key(side)])
                });
            }
            let servers: Vec<_> = agents.into_iter().filter(|agent| agent.is_server()).collect();
            test_support::assert_serves(&servers);
        }
        None
    }
}
