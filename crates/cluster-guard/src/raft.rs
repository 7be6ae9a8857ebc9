//! The rule that prevents a join from connecting two Raft groups.
//!
//! Servers keep their ids when an operator splits a cluster with `peers.json`, so the other [rules](crate::rules) take
//! both halves for one cluster. After a join, one leader adds the servers of the other. Raft compares only the index and
//! the term of log entries, so the servers then keep different data at equal indexes, and nothing reports it.
//!
//! Two servers of one datacenter or region are *split* in these cases:
//!
//! 1. They follow different leaders.
//! 2. They have no peer in common.
//! 3. Each could be elected, and one of them without any peer of the other.
//!
//! A server that autopilot removed also has other peers than the rest. But it cannot be elected, because a majority of
//! its peers has stored the removal. So a peer counts as a vote unless it lacks a peer of the candidate, or has the
//! peers of the rival. A silent peer counts, because it may return at any time.
//!
//! Such a server is not split, but it may have been reused, or have writes that the others have given up. The running
//! servers cannot know that, so its own guard brings it back. That guard refuses if its server has applied more
//! entries than the leader has: the server would skip the leader's entries up to that index, and never have their data.
//! It also refuses if it lacks the [indexes](crate::Guard::handle_index) to compare the logs.
//!
//! The leader's log grows, so a short log does not prove that the server has no such writes. A `peers.json` or a
//! restored backup needs a restart, at which an agent forgets its dead members. So the server returns only through
//! another server of its datacenter that still lists it as failed or left. If none does, the guard of such a server
//! joins it, provided that its own files are those with which it last saw the removed one.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;

pub(crate) use self::removed::OwnFiles;
use crate::{Member, Members, Node, Pool, Reason, Record};

mod copies;
mod removed;

/// What a running server says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the host creates it from the answers of a server")]
pub struct Report {
    /// The server, as it lists itself.
    pub server: Member,
    /// Its view of its Raft group, or why that could not be read.
    pub view: Result<View, String>,
}

/// A Raft group as one server knows it. Servers are named by their Raft addresses, such as `10.0.0.1:8300`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the host creates it from the answers of a server")]
pub struct View {
    /// The server itself.
    pub own: String,
    /// The leader that it follows, which may be itself.
    pub leader: Option<String>,
    /// The servers in its latest configuration. A server without Raft data has none.
    pub peers: BTreeSet<String>,
}

/// Returns the gossip addresses of the servers whose reports [`check`] needs.
///
/// A datacenter needs none if all its servers are together already, as when only a client is missing.
#[must_use]
pub fn servers_to_ask(record: &Record, here: &Members, there: &Members) -> Vec<SocketAddr> {
    Join::new(record, here, there).servers_to_ask()
}

/// Returns why the members `here` must not join those `there`, or `None` if they may.
///
/// - No server here may be split from one there. Missing evidence is a refusal.
/// - A running server of the record that is on neither side must be split from both sides or from none. Otherwise its
///   guard could join one side at the same moment. This keeps a lone client from becoming a bridge between two halves.
/// - A server without a leader must be a peer of the servers that it would meet, and of each one that follows a leader.
///   If the guarded agent is none, this function refuses; a [`Guard`](crate::Guard) goes on if its
///   [files](crate::Guard::handle_files) are the same, and if the server that it has asked still lists it.
/// - If the guarded agent is a server without a leader, it joins clients and other regions only if its missing servers
///   show that it is still a peer: all of them answer, or one follows a leader.
/// - A client without a server joins no minority without a leader that went missing long before the silent others.
/// - A server on neither side that is no longer a peer may be the other half. A side without servers joins only if
///   that server runs, was removed or is listed there as dead, and if the record shows that they have not gone together.
#[must_use]
pub fn check(
    pool: Pool,
    record: &Record,
    here: &Members,
    there: &Members,
    reports: &[Report],
) -> Option<Reason> {
    Join::new(record, here, there).check(pool, reports)
}

/// The two sides of a join, and the servers that are on neither.
pub(crate) struct Join<'a> {
    record: &'a Record,
    here: &'a Members,
    there: &'a Members,
    /// The missing servers that are on neither side.
    pub(crate) elsewhere: Vec<&'a Node>,
    /// Whether the servers there have replaced those that are silent.
    pub(crate) has_replacements: bool,
    pub(crate) files: OwnFiles,
    /// How far the log of each server has come, see [`Guard::handle_index`](crate::Guard::handle_index).
    pub(crate) indexes: &'a [(SocketAddr, u64)],
    /// What the record has against the log of the agent, since that last saw the servers there.
    pub(crate) log_on_record: Option<Reason>,
    /// The member whose list is `there`. Each agent has its own list of dead members.
    pub(crate) asked: Option<&'a Member>,
    /// Whether the agent had another address when it last saw the members there.
    pub(crate) has_new_address: bool,
}

impl<'a> Join<'a> {
    pub(crate) fn new(record: &'a Record, here: &'a Members, there: &'a Members) -> Self {
        let is_listed = |node: &Node| {
            [here, there].iter().any(|side| {
                side.named_alive(&node.name).is_some()
                    || node.id.is_some() && side.servers().any(|server| server.id == node.id)
            })
        };
        let is_missing = |node: &&Node| {
            node.status.is_kept() && record.own() != Some(&node.name) && !is_listed(node)
        };
        let elsewhere = record.servers().filter(is_missing).collect();
        Self {
            record,
            here,
            there,
            elsewhere,
            has_replacements: false,
            files: OwnFiles::Unknown,
            indexes: &[],
            log_on_record: None,
            asked: None,
            has_new_address: false,
        }
    }

    /// Returns the addresses of the servers whose reports are needed, see [`servers_to_ask`].
    pub(crate) fn servers_to_ask(&self) -> Vec<SocketAddr> {
        let Self { here, there, .. } = self;
        if !here.has_servers() && !there.has_servers() {
            return Vec::new();
        }
        let mut addrs: BTreeSet<_> = self.elsewhere.iter().map(|node| node.addr).collect();
        if addrs.is_empty() && !self.is_in_doubt() && !self.may_be_copy() {
            addrs
                .extend(new_pairs(here, there).flat_map(|(ours, theirs)| [ours.addr, theirs.addr]));
        } else {
            addrs.extend(here.servers().chain(there.servers()).map(|server| server.addr));
        }
        addrs.into_iter().collect()
    }

    /// Returns why the sides must not be joined, see [`check`].
    pub(crate) fn check(&self, pool: Pool, reports: &[Report]) -> Option<Reason> {
        let Self { here, there, .. } = *self;
        let reports = Reports(reports);
        let between_sides =
            new_pairs(here, there).find_map(|(ours, theirs)| reports.compare(ours, theirs));
        let against_third = |node: &&Node| {
            let third = reports.running(node)?;
            let against = |side: &Members| {
                let mut same_area = side.servers().filter(|server| server.area == third.area);
                same_area.find_map(|server| reports.compare(server, third))
            };
            match (against(here), against(there)) {
                (Some(reason @ Reason::RaftUnknown { .. }), _)
                | (_, Some(reason @ Reason::RaftUnknown { .. })) => Some(reason),
                (ours, theirs) => ours.xor(theirs),
            }
        };
        let absent = |node: &&Node| self.check_absent(pool, &reports, node);
        between_sides
            .or_else(|| self.elsewhere.iter().find_map(against_third))
            .or_else(|| self.check_removed(&reports))
            .or_else(|| self.check_address(&reports))
            .or_else(|| self.elsewhere.iter().find_map(absent))
            .or_else(|| self.check_unconfirmed(pool, &reports))
            .or_else(|| self.check_outlived(&reports))
    }

    fn own(&self) -> Option<&'a Member> {
        self.here.named(self.record.own()?)
    }
}

struct Reports<'a>(&'a [Report]);

impl Reports<'_> {
    /// Returns why two servers are split, or may be.
    fn compare(&self, one: &Member, other: &Member) -> Option<Reason> {
        let (first, second) = match (self.view(one), self.view(other)) {
            (Ok(first), Ok(second)) => (first, second),
            (Err(reason), _) | (_, Err(reason)) => return Some(reason),
        };
        let servers = [one.name.clone(), other.name.clone()];
        if let (Some(first), Some(second)) = (&first.leader, &second.leader) {
            let leaders = [first.clone(), second.clone()];
            return (first != second).then_some(Reason::TwoLeaders { servers, leaders });
        }
        if first.peers.is_empty() || second.peers.is_empty() {
            return None;
        }
        let elects_apart = |view: &View, rival: &View| {
            let apart = view.peers.difference(&rival.peers);
            self.can_elect(&one.area, view, rival, apart)
                && (rival.leader.is_some()
                    || self.can_elect(&one.area, rival, view, rival.peers.iter()))
        };
        let is_split = first.peers.is_disjoint(&second.peers)
            || elects_apart(first, second)
            || elects_apart(second, first);
        let peers = [first, second].map(|view| view.peers.iter().cloned().collect());
        is_split.then_some(Reason::TwoQuorums { servers, peers })
    }

    /// Returns whether these voters could give the candidate a majority of its peers.
    fn can_elect<'a>(
        &self,
        area: &str,
        candidate: &View,
        rival: &View,
        voters: impl Iterator<Item = &'a String>,
    ) -> bool {
        let would_vote = |voter: &&String| {
            // Datacenters can use the same private addresses.
            let reports = self.0.iter().filter(|report| report.server.area == area);
            let mut views = reports.filter_map(|report| report.view.as_ref().ok());
            let view = views.find(|view| view.own == **voter);
            view.is_none_or(|view| {
                view.peers.is_empty()
                    || (view.peers.is_superset(&candidate.peers) && view.peers != rival.peers)
            })
        };
        2 * voters.filter(would_vote).count() > candidate.peers.len()
    }

    fn view(&self, server: &Member) -> Result<&View, Reason> {
        let unknown =
            |why: &str| Reason::RaftUnknown { server: server.name.clone(), why: why.into() };
        let report = self.find(server.addr, server.id.as_deref());
        let report = report.ok_or_else(|| unknown("it does not answer at its gossip address"))?;
        report.view.as_ref().map_err(|why| unknown(why))
    }

    fn is_leader(&self, server: &Member) -> bool {
        self.view(server).is_ok_and(|view| view.leader.as_ref() == Some(&view.own))
    }

    /// Returns the server of the record as it has answered. If its id is unknown, its name decides.
    fn running(&self, node: &Node) -> Option<&Member> {
        self.0.iter().map(|report| &report.server).find(|server| {
            server.addr == node.addr
                && if node.id.is_some() { server.id == node.id } else { server.name == node.name }
        })
    }

    fn find(&self, addr: SocketAddr, id: Option<&str>) -> Option<&Report> {
        self.0.iter().find(|report| (report.server.addr, report.server.id.as_deref()) == (addr, id))
    }
}

/// Returns the pairs of servers of one datacenter of which at least one would learn of the other.
fn new_pairs<'a>(
    here: &'a Members,
    there: &'a Members,
) -> impl Iterator<Item = (&'a Member, &'a Member)> {
    let pairs = here.servers().flat_map(|ours| there.servers().map(move |theirs| (ours, theirs)));
    pairs.filter(|(ours, theirs)| {
        ours.area == theirs.area && !(has(here, theirs) && has(there, ours))
    })
}

fn has(side: &Members, server: &Member) -> bool {
    side.named_alive(&server.name).is_some()
}
