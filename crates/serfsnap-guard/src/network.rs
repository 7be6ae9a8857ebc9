//! Notices that the agent has left the guard's network namespace.
//!
//! Docker gives a container a new namespace at each start. A sidecar keeps the old one, without its interfaces, and can
//! never reach the agent again. Only a restart of the sidecar moves it, and that fails while the agent is down. So the
//! guard ends as soon as the agent runs again, and not before.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use serfsnap_files::failure::Failure;
use serfsnap_files::write::appending;

/// The interfaces of this process's namespace, with their counters. Only Linux has this file.
const INTERFACES: &str = "/proc/self/net/dev";

/// What the guard knows of its network namespace.
#[derive(Default)]
pub(crate) struct Network {
    had_interface: AtomicBool,
    is_abandoned: AtomicBool,
}

impl Network {
    /// Remembers whether the namespace has an interface. An agent that has only loopback can never seem to have left.
    pub(crate) fn observe(&self) {
        if !self.had_interface.load(Ordering::Relaxed) && has_interface() == Some(true) {
            self.had_interface.store(true, Ordering::Relaxed);
        }
    }

    /// Finds out whether an agent with this snapshot, which cannot be reached, runs in another namespace.
    pub(crate) fn look_for_agent(&self, snapshot: &Path) {
        // If one of these is unknown, the guard goes on, and has already reported that it cannot reach the agent.
        if self.had_interface.load(Ordering::Relaxed)
            && has_interface() == Some(false)
            && matches!(appending(snapshot), Ok(Some(_)))
        {
            self.is_abandoned.store(true, Ordering::Relaxed);
        }
    }

    /// Fails if the agent was found in another namespace.
    pub(crate) fn require_shared(&self) -> Result<(), Failure> {
        if !self.is_abandoned.load(Ordering::Relaxed) {
            return Ok(());
        }
        let why = "the agent runs, but the guard's network is gone, as after a restart of the agent's container";
        Err(Failure::new(why).advice("start the guard again; a restart policy does that"))
    }
}

fn has_interface() -> Option<bool> {
    fs::read_to_string(INTERFACES).ok().map(|table| lists_used_interface(&table))
}

/// Returns whether an interface other than loopback has carried a packet.
///
/// Some kernels put unused tunnels into every namespace. An interface that is only down keeps its counters.
fn lists_used_interface(table: &str) -> bool {
    table.lines().filter_map(|line| line.split_once(':')).any(|(name, counters)| {
        name.trim() != "lo" && counters.split_whitespace().any(|counter| counter != "0")
    })
}

#[cfg(test)]
mod tests {
    use super::lists_used_interface;

    #[test]
    fn loopback_and_unused_tunnels_are_no_network() {
        let empty = "Inter-|   Receive\n face |bytes packets\n    lo:  980  14\n tunl0:  0  0\n";
        assert!(!lists_used_interface(empty));
        assert!(lists_used_interface(&format!("{empty}  eth0:123456789  0\n")));
    }
}
