//! What shows that the members there and the agent are one cluster now.
//!
//! Names, addresses and gossip keys are reused, so only ids count. But a machine takes its id along to another cluster,
//! so one id shows only where that machine is now. Each function says which slip of an operator it excludes.
//! The examples have a cluster of s1, s2, s3 and the client c7, and another one with the server x1.

use alloc::collections::BTreeSet;
use core::net::SocketAddr;

use snapshot_format::UnixMillis;

use super::identity::{anchors, recorded};
use super::{Sides, Trust};
use crate::{Files, Member, Node, Pool, Reason, State, Status};

impl<'a> Sides<'a> {
    /// Checks the answer of a configured address, which has an alive server.
    ///
    /// The address says where to ask, and is no evidence: a DNS name may have been switched to the next cluster while
    /// ours still runs. So it only stands in for the known server that [`is_vouched`](Self::is_vouched) needs.
    pub(crate) fn check_seed(self, addr: SocketAddr, is_trusted: bool) -> Result<Trust, Reason> {
        self.check_area()?;
        self.check_conflicts()?;
        let area = self.list.own().map_or("", |own| &own.area);
        let status =
            |server: &Member| recorded(self.pool, self.record, server).map(|node| node.status);
        let is_new = |server: &Member| status(server).is_none();
        // The old address of a known server says nothing about the cluster to which it may have moved.
        let names_new_server = self.there.servers().all(is_new)
            || self.there.servers().any(|server| server.addr == addr && is_new(server));
        let gone = self.there.servers().find(|server| status(server) == Some(Status::Gone));
        let trust = match (gone, self.strangers().next()) {
            _ if self.is_vouched(area) => Trust::Vouched,
            (Some(gone), _) => return Err(Reason::Stranger { member: gone.name.clone() }),
            _ if names_new_server && is_trusted => return Ok(Trust::Configured),
            _ if names_new_server && self.has_our_ids(area) => Trust::Configured,
            (_, Some(new)) => return Err(Reason::Unproven { member: new.name.clone() }),
            _ if self.there.servers().all(is_new) => return Err(Reason::IdUnknown),
            _ => Trust::Known,
        };
        self.check_files().map(|()| trust)
    }

    /// Returns whether a known server of an area runs there, and the answer shows that it has not moved alone.
    ///
    /// If s3 has moved to x1, a known server runs there, but the ids of s1 and s2 are missing. If nodes of ours have
    /// once met x1 by mistake, it may list their ids as dead, but none of our servers runs there.
    pub(super) fn is_vouched(self, area: &str) -> bool {
        self.expected_servers(area).any(|node| self.runs_there(node)) && self.has_our_ids(area)
    }

    /// Returns whether the cluster there may be ours or its other half, so that its nodes must not be given up.
    ///
    /// It may if it has most of our clients, or shows what became of most servers. Neither is enough for a join,
    /// because clients move in groups, and another cluster can have the same names. A wrong "yes" costs only questions.
    pub(super) fn resembles_ours(self, area: &str) -> bool {
        let clients = || self.record.nodes().filter(|node| !node.is_server && node.is_expected());
        let remembers_agent = self.there.named(&self.list.name).is_some_and(|own| own.id.is_none());
        let is_explained = |node: &Node| {
            self.there.named(&node.name).is_some_and(|member| match member.state {
                State::Alive => member.is_server && member.addr == node.addr,
                State::Left => member.id.is_none() && remembers_agent,
                State::Leaving | State::Failed => false,
            }) || self.has_id_of(node)
        };
        let servers = || self.expected_servers(area);
        let has_clients =
            is_majority(count(clients().filter(|node| self.has_id_of(node))), count(clients()));
        let has_servers = (remembers_agent || count(servers()) > 1) && servers().all(is_explained)
            || is_majority(count(servers().filter(|node| self.has_id_of(node))), count(servers()));
        servers().any(|node| self.runs_there(node)) && (has_clients || has_servers)
    }

    /// Checks that a lone client with new files is still expected there. An operator may have moved it.
    ///
    /// To move c7, one removes its snapshot and changes its `retry_join`. Until x1 answers, c7 is alone, and a join of
    /// s1 would connect the clusters. If s1 lists c7 as alive or failed, s1 dials it anyway, so the join adds no harm.
    /// Likewise, a removed server with a `peers.json` is a cluster of its own, and must not fetch the cut-off clients.
    pub(super) fn check_files(self) -> Result<(), Reason> {
        let is_lone_client = self.pool == Pool::Consul && !self.list.members.has_servers();
        // Members dial a failed one by themselves, but only at its old address.
        let is_own = |entry: &&Member| {
            entry.id.is_none() || self.list.own().is_some_and(|own| own.id == entry.id)
        };
        let entry = self.there.named(&self.list.name).filter(is_own);
        let is_expected = self.there.has_servers()
            && entry.is_some_and(|own| matches!(own.state, State::Alive | State::Failed))
            && self.last_met().is_some_and(|met| met >= self.record.life.address_since);
        let is_dismissed_server = self.pool == Pool::Consul
            && self.list.own().is_some_and(|own| own.is_server)
            && !self.there.has_servers()
            && entry.is_some_and(|own| own.state == State::Left);
        let is_in_doubt = (is_lone_client && !is_expected) || is_dismissed_server;
        if is_in_doubt && !self.has_met_with_these_files() {
            return Err(Reason::NewFiles);
        }
        // A recovery may have left it out, which only another server could rule out.
        let is_alone = self.list.members.servers().count() == 1;
        let has_colleague = self.record.servers().any(|node| {
            node.name != self.list.name && (node.status.is_kept() || node.status == Status::Left)
        });
        if is_dismissed_server && is_alone && has_colleague {
            return Err(Reason::NoWitness);
        }
        Ok(())
    }

    /// Returns whether the machine has had its present files since it last saw each known server there.
    ///
    /// A crash leaves the files as they are. Moving or reusing a machine, or applying a `peers.json`, changes them, and
    /// the record then describes an earlier life.
    pub(crate) fn has_met_with_these_files(self) -> bool {
        let since = match self.files {
            Some(Files::Kept { since }) => since,
            Some(Files::SnapshotLost | Files::Unreadable) => return false,
            None => UnixMillis(0),
        };
        self.last_met().is_some_and(|met| met >= since.max(self.record.life.files_since))
    }

    /// Returns whether the agent has got another address since it last saw each known server there.
    pub(crate) fn has_new_address(self) -> bool {
        self.last_met().is_some_and(|met| met < self.record.life.address_since)
    }

    /// Returns why the log of the agent was refused at a leader, since the agent last saw each known server there.
    pub(crate) fn log_on_record(self) -> Option<Reason> {
        let (met, life) = (self.last_met()?, self.record.life);
        let unknown = (met < life.index_unknown_since).then_some(Reason::IndexUnknown);
        (met < life.ahead_since).then_some(Reason::Ahead).or(unknown)
    }

    /// Returns when the agent last saw all known servers there, or the members if there is no server.
    ///
    /// The oldest time counts, because one of them may have been with the agent in its new life.
    pub(super) fn last_met(self) -> Option<UnixMillis> {
        let known = anchors(self.pool, self.there)
            .filter_map(|member| recorded(self.pool, self.record, member));
        // If all servers there are new, those that they have replaced stand for them.
        let replaced = || self.record.servers().map(|node| node.last_seen).max();
        known.map(|node| node.last_seen).min().or_else(replaced)
    }

    /// Returns whether a server of the record is an alive server there.
    pub(crate) fn runs_there(self, node: &Node) -> bool {
        self.there.servers().any(|server| is_same(server, node))
    }

    /// Returns whether the answer has the ids of most servers of an area, or the id of the agent if that is a client.
    ///
    /// Most servers cannot leave a cluster without ending it. The id of a client shows that it was a member there.
    fn has_our_ids(self, area: &str) -> bool {
        // A server that has moved carries the id of the agent along if the two have met since.
        let others = self.expected_servers(area).filter(|node| node.name != self.list.name);
        let is_given_up = |node: &Node| {
            self.record
                .servers()
                .any(|renamed| renamed.status == Status::Gone && renamed.id == node.id)
        };
        let found = others.filter(|node| self.has_id_of(node) && !is_given_up(node));
        let own = self.record.node(&self.list.name);
        // The cluster from which a client was moved has its id, too, but none of its present servers.
        let is_former = self.there.named(&self.list.name).is_some_and(|it| it.state == State::Left)
            && self.expected_servers(area).next().is_some()
            && !self.expected_servers(area).any(|node| self.has_id_of(node));
        is_majority(count(found), count(self.expected_servers(area)))
            || own.is_some_and(|own| !own.is_server && self.has_id_of(own) && !is_former)
    }

    /// Returns whether the answer has the id of a node, in any state.
    fn has_id_of(self, node: &Node) -> bool {
        self.there.named(&node.name).is_some_and(|member| is_same(member, node))
            || (node.is_server && self.runs_there(node))
    }

    /// Returns the servers of an area. One that left or was removed is free to join any cluster, so it proves nothing.
    fn expected_servers(self, area: &str) -> impl Iterator<Item = &'a Node> {
        self.record.servers().filter(|node| node.is_expected()).filter(move |node| {
            match self.pool {
                Pool::Consul => true,
                Pool::ConsulWan | Pool::Nomad => node.is_in(area),
                Pool::Serf => false,
            }
        })
    }
}

/// Returns whether these are more than half, and more than one node that may have moved.
const fn is_majority(found: usize, all: usize) -> bool {
    found > 1 && 2 * found > all
}

/// Counts each id once, because a renamed server is on record twice while the agent lists its old name.
fn count<'a>(nodes: impl Iterator<Item = &'a Node>) -> usize {
    let key = |node: &'a Node| node.id.as_ref().map_or(&node.name[..], |id| id.as_bytes());
    nodes.map(key).collect::<BTreeSet<_>>().len()
}

fn is_same(member: &Member, node: &Node) -> bool {
    node.id.as_ref().is_some_and(|id| !id.is_empty()) && member.id == node.id
}
