//! Addresses without a port, as people type them. Serf's agents add their own gossip port.

use alloc::string::String;
use alloc::vec::Vec;

use snapshot_format::{Addr, Line, MAX_NAME, Name, Record};

use super::hardened::check_node;
use crate::{FindingKind, MAX_FINDINGS, Replay};

/// Replaces the port until it is known. No other address in the state has it.
const UNKNOWN: &str = "0";
/// Serf's default port, for a file without any port.
const DEFAULT: &str = "7946";

/// What a replay knows of the port for addresses without one.
#[derive(Clone, Debug, Default)]
pub(super) struct Ports {
    choice: Choice,
    /// The port that the owner had before the last leave.
    before_leave: Option<String>,
    /// The numbers of the lines that wait for the choice, as far as the report can have their findings.
    lines: Vec<u64>,
}

#[derive(Clone, Debug, Default)]
enum Choice {
    #[default]
    NotNeeded,
    /// The state has addresses with the port [`UNKNOWN`].
    Needed,
    /// The port is chosen, or the file is known to have several.
    Made(Option<String>),
}

impl Replay {
    /// Returns the port that an address without one gets if the file ends here.
    ///
    /// That is the port of the owner, which the policy or else the file names. Otherwise it is the only port of the alive
    /// nodes, or 7946 if they have none. If they have several, this returns `None`, and such a node is skipped.
    /// This may look at every node.
    #[must_use]
    pub fn port_so_far(&self) -> Option<String> {
        let default = || self.alive_ports().next().is_none().then_some(DEFAULT);
        self.shown_port().or_else(default).map(String::from)
    }

    /// Gives a port to the addresses that lack one, and to all later ones. It calls `choose` only if it needs that port.
    /// If `choose` returns `None`, these nodes are skipped, with [`FindingKind::MissingPort`].
    ///
    /// Until then or until [`finish`](Self::finish), such an address has port 0 in the [`state`](Self::state). So call this
    /// after each line if you show its result.
    pub fn add_ports(&mut self, choose: impl FnOnce(&Self) -> Option<String>) {
        if !matches!(self.ports.choice, Choice::Needed) {
            return;
        }
        let added = choose(self);
        let nodes = self.nodes_without_port();
        let nodes: Vec<_> = nodes
            .map(|(name, host)| (name.as_bytes().to_vec(), host.as_bytes().to_vec()))
            .collect();
        for (name, host) in nodes {
            let name = Name::unchecked(&name);
            let addr = added.as_ref().map(|port| with_port(&host, port));
            self.state.apply(&match addr.as_deref().map(Addr::new) {
                Some(Ok(addr)) => Record::Alive { name, addr },
                _ => Record::NotAlive { name },
            });
        }
        if added.is_none() {
            let findings = self.report.findings.iter_mut();
            for finding in findings.filter(|finding| self.ports.lines.contains(&finding.line)) {
                finding.kind = FindingKind::MissingPort;
            }
        }
        self.ports.choice = Choice::Made(added);
    }

    /// Returns the name and the host of an alive node that has no port, if the lines so far do not show its port.
    ///
    /// A tool cannot know which port the agent would add, so it must not write that node.
    #[must_use]
    pub fn node_with_unknown_port(&self) -> Option<(Name<'_>, Addr<'_>)> {
        let is_unknown = matches!(self.ports.choice, Choice::Needed) && self.shown_port().is_none();
        is_unknown.then(|| self.nodes_without_port().min()).flatten()
    }

    /// Returns the port of the owner, or else the only port of the alive nodes.
    pub(crate) fn shown_port(&self) -> Option<&str> {
        self.own_port().or_else(|| {
            let mut ports = self.alive_ports();
            ports.next().filter(|first| ports.all(|port| port == *first))
        })
    }

    /// Keeps the port of the owner before a leave removes all nodes. People add peers by hand to just such a file.
    pub(super) fn keep_own_port(&mut self) {
        self.ports.before_leave = self.own_port().map(String::from);
    }

    fn alive_ports(&self) -> impl Iterator<Item = &str> {
        self.state.alive().filter_map(|(_, addr)| port(addr))
    }

    /// Returns the names and the hosts of the nodes that have the port [`UNKNOWN`].
    fn nodes_without_port(&self) -> impl Iterator<Item = (Name<'_>, Addr<'_>)> {
        self.state.alive().filter_map(|(name, addr)| {
            let host = addr.as_bytes().strip_suffix(UNKNOWN.as_bytes())?.strip_suffix(b":")?;
            Some((name, Addr::unchecked(host)))
        })
    }

    fn own_port(&self) -> Option<&str> {
        let now = self.owners().find_map(|name| port(self.state.addr_of(name)?));
        now.or(self.ports.before_leave.as_deref())
    }

    /// Returns the owner's names in the policy and in the file.
    fn owners(&self) -> impl Iterator<Item = Name<'_>> {
        // No valid node has a longer name, and each `leave` would hash all of it.
        let of_file = self.report.identity.node.as_deref().filter(|name| name.len() <= MAX_NAME);
        self.policy.identity.node().into_iter().chain(of_file.and_then(|name| Name::new(name).ok()))
    }

    /// Reads a node with an IP address that has no port.
    pub(crate) fn without_port(
        &mut self,
        line: &Line<'_>,
        name: Name<'_>,
        ip: Addr<'_>,
    ) -> FindingKind {
        if let Some(kind) = check_node(name, Addr::unchecked(&with_port(ip.as_bytes(), DEFAULT))) {
            return kind;
        }
        let addr = match &self.ports.choice {
            Choice::Made(Some(port)) => with_port(ip.as_bytes(), port),
            // The line replaces the node's earlier address, as it does if the choice comes later.
            Choice::Made(None) => {
                self.state.apply(&Record::NotAlive { name });
                return FindingKind::MissingPort;
            }
            Choice::NotNeeded | Choice::Needed => {
                self.ports.choice = Choice::Needed;
                if self.report.findings.len() < MAX_FINDINGS {
                    self.ports.lines.push(line.number);
                }
                with_port(ip.as_bytes(), UNKNOWN)
            }
        };
        let Ok(addr) = Addr::new(&addr) else { return FindingKind::InvalidAddress };
        self.state.apply(&Record::Alive { name, addr });
        FindingKind::Interpreted
    }
}

fn with_port(host: &[u8], port: &str) -> Vec<u8> {
    [host, b":", port.as_bytes()].concat()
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
