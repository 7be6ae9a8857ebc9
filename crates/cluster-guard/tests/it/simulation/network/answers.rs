//! What gossip ports, Raft and the configuration tell a guard.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use cluster_guard::raft::{Report, View};
use cluster_guard::{Member, Members, State};

use super::{Host, Network, Rule, Seeds, address};

/// How long the answer of a gossip port has more than the name of a member that went away.
const TOMBSTONE: Duration = Duration::from_secs(30);

impl Network {
    /// Returns the answer of the gossip port of a host.
    pub(super) fn gossip(&self, host: usize) -> Option<Members> {
        let view = &self.groups[&self.hosts[host].group?];
        let is_old = |member: &Member| {
            let entry = view
                .values()
                .find(|entry| (&entry.member.name, &entry.member.id) == (&member.name, &member.id));
            entry
                .and_then(|entry| entry.down_since)
                .is_some_and(|since| since + TOMBSTONE <= self.now)
        };
        let fade = |member: &Member| {
            let is_faded = self.forgets_ids && member.state != State::Alive && is_old(member);
            Member { id: member.id.clone().filter(|_| !is_faded), ..member.clone() }
        };
        Some(self.list(host)?.iter().map(fade).collect())
    }

    /// Returns what the server at an address tells the guard of a host. The servers of a cluster are its peers, and have
    /// a leader where most of them are together.
    pub(super) fn report(&self, host: usize, addr: SocketAddr) -> Option<Report> {
        let index =
            self.at(addr, self.hosts[host].zone).filter(|index| self.hosts[*index].is_server)?;
        let server = &self.hosts[index];
        let peers = self.servers(server.home);
        let raft_addr =
            |index: &usize| SocketAddr::new(self.hosts[*index].addr.ip(), 8300).to_string();
        let together: Vec<_> =
            peers.iter().filter(|peer| self.hosts[**peer].group == server.group).collect();
        let view = View {
            own: raft_addr(&index),
            leader: (2 * together.len() > peers.len()).then(|| raft_addr(together[0])),
            peers: peers.iter().map(raft_addr).collect::<BTreeSet<_>>(),
        };
        let is_hidden = self.hides_raft && !self.hosts[host].is_server;
        let view = if is_hidden { Err("no certificate".to_owned()) } else { Ok(view) };
        Some(Report { server: self.member(index), view })
    }

    /// Returns the addresses in the configuration of a host.
    pub(super) fn seeds(&self, host: usize) -> Vec<SocketAddr> {
        let home = self.hosts[host].home;
        match self.rule {
            Rule::Complete(Seeds::Name) => {
                self.servers(home).iter().map(|server| self.hosts[*server].addr).collect()
            }
            Rule::Complete(Seeds::Addresses) => {
                let first = self.all(|other| other.home == home && other.is_native)[0];
                (first..first + 3).map(address).collect()
            }
            _ => Vec::new(),
        }
    }

    fn servers(&self, home: usize) -> Vec<usize> {
        self.all(|host: &Host| {
            host.home == home && host.is_server && !host.is_retired && host.copy_of.is_none()
        })
    }
}
