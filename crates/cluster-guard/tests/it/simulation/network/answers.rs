//! What gossip ports, Raft and the configuration tell a guard.

use std::net::SocketAddr;
use std::time::Duration;

use cluster_guard::raft::{Report, View};
use cluster_guard::{Guard, Member, Members, Question, State};
use snapshot_engine::Instant;

use super::{Entry, Host, Network, Rule, Seeds, address};

/// How long the answer of a gossip port has more than the name of a member that went away.
const TOMBSTONE: Duration = Duration::from_secs(30);

/// The results of the calls for one question.
#[derive(Clone, Debug)]
pub(super) struct Answers {
    pub(super) reports: Vec<Report>,
    pub(super) indexes: Vec<(SocketAddr, u64)>,
    pub(super) there: Option<Members>,
}

impl Answers {
    pub(super) fn pass_to(self, guard: &mut Guard, now: Instant, question: Question) {
        guard.handle_reports(question, self.reports);
        for (server, index) in self.indexes {
            guard.handle_index(question, server, index);
        }
        guard.handle_answer(now, question, self.there);
    }
}

impl Network {
    /// Returns the answer of the gossip port of a host.
    pub(super) fn gossip(&self, host: usize) -> Option<Members> {
        let view = &self.groups[&self.hosts[host].group?];
        let fade = |member: &Member| {
            let entry = view
                .values()
                .find(|entry| (&entry.member.name, &entry.member.id) == (&member.name, &member.id));
            match entry.filter(|_| self.is_consul() && member.state != State::Alive) {
                Some(Entry { down_since: Some(since), .. }) if *since + TOMBSTONE <= self.now => {
                    Member { id: None, ..member.clone() }
                }
                Some(Entry { is_forced: true, .. }) => {
                    Member { state: State::Failed, ..member.clone() }
                }
                _ => member.clone(),
            }
        };
        // The snapshot keeps the clock, which the first join raises.
        let clock = 1 + u64::from(self.hosts[host].disk.snapshot.names_others);
        Some(self.list(host)?.iter().map(fade).collect::<Members>().with_clock(Some(clock)))
    }

    /// Returns what the server at an address tells the guard of a host.
    pub(super) fn report(&self, host: usize, addr: SocketAddr) -> Option<Report> {
        let index =
            self.at(addr, self.hosts[host].zone).filter(|index| self.hosts[*index].is_server)?;
        let server = &self.hosts[index];
        let raft_addr = |addr: &SocketAddr| SocketAddr::new(addr.ip(), 8300).to_string();
        let view = View {
            own: raft_addr(&addr),
            leader: server.leader.map(|leader| raft_addr(&self.hosts[leader].addr)),
            peers: server.disk.log.iter().flat_map(|log| &log.peers).map(raft_addr).collect(),
        };
        let is_hidden = self.hides_raft && !self.hosts[host].is_server;
        let view = if is_hidden { Err("no certificate".to_owned()) } else { Ok(view) };
        Some(Report { server: self.member(index), view })
    }

    /// Returns the address with the length of the log there. Only the guard of a server asks for it.
    pub(super) fn index(&self, host: usize, addr: SocketAddr) -> Option<(SocketAddr, u64)> {
        let server = self.at(addr, self.hosts[host].zone).filter(|_| self.hosts[host].is_server)?;
        Some((addr, self.hosts[server].disk.log.as_ref().map_or(0, |log| log.length)))
    }

    /// Returns the addresses in the configuration of a host.
    pub(super) fn seeds(&self, host: usize) -> Vec<SocketAddr> {
        let name = self.hosts[host].dns_name;
        let home = *self.names.get(&name).unwrap_or(&name);
        match self.rule {
            Rule::Complete(Seeds::Name | Seeds::TrustedName) => {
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
        self.all(|host: &Host| host.home == home && host.is_server && !host.is_retired)
    }
}
