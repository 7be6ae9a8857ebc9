//! Addresses without a port, as people type them. Serf's agents add their own gossip port.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use snapshot_format::{Addr, MAX_NAME, Name, Record};

use super::hardened::check_node;
use crate::{FindingKind, Replay};

/// Replaces the port until it is known. No other address in the state has it.
const UNKNOWN: &str = "0";
/// Serf's default port, for a file without any port.
const DEFAULT: &str = "7946";

/// What a replay knows of the port for addresses without one.
#[derive(Clone, Debug, Default)]
pub(super) enum MissingPort {
    #[default]
    NotNeeded,
    /// The state has addresses with the port [`UNKNOWN`].
    Needed,
    Chosen(String),
}

impl Replay {
    /// Returns the port that an address without one gets if the file ends here.
    ///
    /// That is the port of the owner, which the policy or else the file names. Otherwise it is the most frequent one, or
    /// 7946. This may look at every node.
    #[must_use]
    pub fn port_so_far(&self) -> String {
        let usual = || {
            let mut ports = BTreeMap::<_, u64>::new();
            for port in self.state.alive().filter_map(|(_, addr)| port(addr)) {
                *ports.entry(port).or_default() += 1;
            }
            ports.into_iter().max_by_key(|(_, count)| *count).map(|(port, _)| port)
        };
        self.own_port().or_else(usual).unwrap_or(DEFAULT).into()
    }

    /// Gives a port to the addresses that lack one, and to all later ones. It calls `choose` only if it needs that port.
    ///
    /// Until then or until [`finish`](Self::finish), such an address has port 0 in the [`state`](Self::state). So call this
    /// after each line if you show its result.
    pub fn add_ports(&mut self, choose: impl FnOnce(&Self) -> String) {
        if !matches!(self.missing_port, MissingPort::Needed) {
            return;
        }
        let added = choose(self);
        let without = self.state.alive().filter(|(_, addr)| port(*addr).is_none());
        let with = without.filter_map(|(name, addr)| {
            let host = addr.as_bytes().strip_suffix(UNKNOWN.as_bytes())?;
            Some((name.as_bytes().to_vec(), [host, added.as_bytes()].concat()))
        });
        for (name, addr) in with.collect::<Vec<_>>() {
            if let (Ok(name), Ok(addr)) = (Name::new(&name), Addr::new(&addr)) {
                self.state.apply(&Record::Alive { name, addr });
            }
        }
        self.missing_port = MissingPort::Chosen(added);
    }

    /// Keeps the port of the owner before a leave removes all nodes. People add peers by hand to just such a file.
    pub(super) fn keep_own_port(&mut self) {
        self.port_before_leave = self.own_port().map(String::from);
    }

    fn own_port(&self) -> Option<&str> {
        let now = self.owners().find_map(|name| port(self.state.addr_of(name)?));
        now.or(self.port_before_leave.as_deref())
    }

    /// Returns the owner's names in the policy and in the file.
    fn owners(&self) -> impl Iterator<Item = Name<'_>> {
        // No valid node has a longer name, and each `leave` would hash all of it.
        let of_file = self.report.identity.node.as_deref().filter(|name| name.len() <= MAX_NAME);
        self.policy.identity.node().into_iter().chain(of_file.and_then(|name| Name::new(name).ok()))
    }

    /// Reads a node with an IP address that has no port.
    pub(crate) fn without_port(&mut self, name: Name<'_>, ip: Addr<'_>) -> FindingKind {
        let chosen =
            if let MissingPort::Chosen(port) = &self.missing_port { port } else { UNKNOWN };
        let with = |port: &str| [ip.as_bytes(), b":", port.as_bytes()].concat();
        let (dialable, addr) = (with(DEFAULT), with(chosen));
        let (Ok(dialable), Ok(addr)) = (Addr::new(&dialable), Addr::new(&addr)) else {
            return FindingKind::InvalidAddress;
        };
        if let Some(kind) = check_node(name, dialable) {
            return kind;
        }
        if chosen == UNKNOWN {
            self.missing_port = MissingPort::Needed;
        }
        self.state.apply(&Record::Alive { name, addr });
        FindingKind::Interpreted
    }
}

/// Returns the text after the last colon, unless that is [`UNKNOWN`].
fn port(addr: Addr<'_>) -> Option<&str> {
    let bytes = addr.as_bytes().rsplit(|&byte| byte == b':').next()?;
    str::from_utf8(bytes).ok().filter(|port| *port != UNKNOWN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Mode, Policy};

    #[test]
    fn a_leave_looks_up_no_more_bytes_than_a_valid_name_has() {
        for (len, expect) in [(MAX_NAME, MAX_NAME), (MAX_NAME + 1, 0)] {
            let mut replay = Replay::new(Mode::Hardened, &Policy::default(), 7);
            replay.report.identity.node = Some(b"x".repeat(len).into());
            assert_eq!(replay.owners().map(|name| name.as_bytes().len()).sum::<usize>(), expect);
        }
    }
}
