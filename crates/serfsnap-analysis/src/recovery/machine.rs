//! The machine on which a server's directory was read: its IP addresses, and whether and when the server runs there.
//!
//! This is no part of `Facts`, so a new address or a copied file makes neither facts nor a journal stale.

use std::net::IpAddr;
use std::ops::Not;
use std::path::Path;

use cluster_recovery::Facts;
use serde::{Deserialize, Serialize};
use serfsnap_files::{archive, layout, tree};

use super::gather::NamedAgent;
use super::interruption::Interrupted;
use super::places::{Configs, Place};

/// The variable that Kubernetes sets in every container.
const KUBERNETES: &str = "KUBERNETES_SERVICE_HOST";

/// What is known of the machine of a server.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Machine {
    /// Its comparable addresses, sorted. `None` if they say nothing about the server, or if the system hides them.
    #[serde(rename = "machine_addresses", skip_serializing_if = "Option::is_none")]
    addresses: Option<Vec<IpAddr>>,
    /// Whether nothing on the machine shows that the agent runs on this directory.
    #[serde(default, skip_serializing_if = "Not::not")]
    may_be_copy: bool,
    /// Whether only `--config` shows that. Stored facts are of one directory, so they need not keep it.
    #[serde(skip)]
    is_by_argument: bool,
    /// The Unix time, in seconds, at which the files of the log were last written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) last_write: Option<u64>,
    /// Set if the facts are from before an interrupted recovery that has changed the directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) interrupted: Option<Interrupted>,
}

impl Machine {
    /// Describes this machine for the directory of a server. It asks only the kernel, and sends nothing.
    pub(super) fn of(directory: &Path, facts: &Facts, configs: &Configs) -> Self {
        let last_write = last_write(directory, facts);
        let place = configs.place(directory);
        // The server's next container will have other addresses than this one.
        let is_container = place == Place::Container || std::env::var_os(KUBERNETES).is_some();
        if is_container || archive::contains(directory) {
            return Self { last_write, ..Self::default() };
        }
        // A sandbox may refuse the call, which must not stop a recovery.
        let addresses = if_addrs::get_if_addrs().ok().map(|interfaces| {
            let all = interfaces.iter().map(if_addrs::Interface::ip);
            let mut all: Vec<_> = all.filter(is_comparable).collect();
            all.sort_unstable();
            all.dedup();
            all
        });
        Self {
            addresses,
            may_be_copy: place == Place::Unknown,
            is_by_argument: place == Place::Argument,
            last_write,
            interrupted: None,
        }
    }

    /// Returns this stored description with the addresses that the machine has `now`.
    ///
    /// The stored facts still decide whether the addresses are compared, so that every machine judges alike.
    pub(super) fn updated(&self, now: Self) -> Self {
        let addresses = self.addresses.clone().map(|stored| now.addresses.unwrap_or(stored));
        let last_write = self.last_write.or(now.last_write);
        Self { addresses, last_write, interrupted: now.interrupted, ..*self }
    }

    /// Returns the addresses of the machine on which the agent `at` will start, if the facts show that machine.
    ///
    /// Copies are gathered in one place. So a server is no copy if it has a machine to itself, and others have theirs.
    pub(super) fn own_addresses(given: &[NamedAgent], at: usize) -> Option<&[IpAddr]> {
        let machine = &given[at].machine;
        let own = machine.known()?;
        let mut others = Self::of_others(given, at).peekable();
        let is_apart = others.peek().is_some() && others.all(|other| !is_same_machine(own, other));
        let is_copy = |other: &NamedAgent| other.machine.may_be_copy && !other.has_facts_file;
        let is_among_copies = machine.is_by_argument && given.iter().any(is_copy);
        (!(machine.may_be_copy || is_among_copies) || is_apart).then_some(own)
    }

    /// Returns whether the facts show that another server is on another machine than the agent `at`.
    pub(super) fn has_remote_peer(given: &[NamedAgent], at: usize) -> bool {
        Self::own_addresses(given, at).is_some_and(|own| {
            let mut all = (0..given.len()).filter_map(|other| Self::own_addresses(given, other));
            all.any(|other| !is_same_machine(own, other))
        })
    }

    /// Returns the addresses that each other server has stored.
    pub(super) fn of_others(given: &[NamedAgent], at: usize) -> impl Iterator<Item = &[IpAddr]> {
        let others = given.iter().enumerate().filter(move |(other, _)| *other != at);
        others.filter_map(|(_, other)| other.machine.known())
    }

    /// Returns the addresses, unless there are none because the network is not up yet.
    fn known(&self) -> Option<&[IpAddr]> {
        self.addresses.as_deref().filter(|all| !all.is_empty())
    }
}

/// Returns when a server has last written to `raft.db` or to a file of `raft/wal`.
fn last_write(directory: &Path, facts: &Facts) -> Option<u64> {
    let [log, wal] = [layout::RAFT_LOG, "raft/wal"];
    let path = |name| Some(directory.join(facts.path(facts.product?, name)));
    let segments = tree::entries(&path(wal)?).unwrap_or_default();
    segments.into_iter().chain(path(log)).filter_map(|file| tree::modified_seconds(&file)).max()
}

/// Returns whether an address is neither on loopback nor link-local. Machines have those without any network.
pub(super) fn is_comparable(ip: &IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => !ip.is_loopback() && !ip.is_link_local(),
        IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local(),
    }
}

/// Returns whether two lists are of one machine, which may have added an interface between them.
///
/// Host names cannot show that, because machines of one image share theirs. Neither can one common address: Docker's
/// bridge has the same on every host.
fn is_same_machine(one: &[IpAddr], other: &[IpAddr]) -> bool {
    let is_within = |part: &[IpAddr], all: &[IpAddr]| part.iter().all(|ip| all.contains(ip));
    is_within(one, other) || is_within(other, one)
}
