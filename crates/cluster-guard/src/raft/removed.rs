//! Servers that are no longer Raft peers, and the nodes that may have gone with them.

use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;

use super::{Join, Report, Reports, View, has};
use crate::{Member, Members, Node, Pool, Reason, Status};

/// How much later than one node another may be noticed as failed, although both failed together.
const DETECTION_SKEW_MS: u64 = 120_000;

/// Whether the agent has the files with which it last saw the members there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OwnFiles {
    Same,
    New,
    /// The host does not report them.
    Unknown,
}

impl Join<'_> {
    /// Returns why a server on either side must not be brought to servers that no longer have it as a peer.
    pub(super) fn check_removed(&self, reports: &Reports<'_>) -> Option<Reason> {
        let no_peer = |server: &Member| Reason::NoPeer { server: server.name.clone() };
        let theirs = self.removed(reports, self.there, self.here);
        let all_removed = self.only_removed_there().into_iter().flat_map(|_| self.there.servers());
        if let Some(theirs) = all_removed.chain(theirs).find(|it| !self.vouches_for(reports, it)) {
            return Some(no_peer(theirs));
        }
        let ours = self.removed(reports, self.here, self.there);
        let own = self.own();
        if let Some(own) = own.filter(|own| ours.contains(own)) {
            let has_log =
                |server: &Member| reports.view(server).is_ok_and(|view| !view.peers.is_empty());
            let of_log = [self.log_on_record.clone(), self.compare_logs(reports, own)];
            if has_log(own) && of_log.contains(&Some(Reason::Ahead)) {
                return Some(Reason::Ahead);
            }
            let is_asked_colleague = self.asked.is_some_and(|it| is_colleague(it, own));
            if has_log(own) && is_asked_colleague && !self.is_remembered(own) {
                return Some(Reason::LeftOut);
            }
            if !has_log(own) || self.files != OwnFiles::Same {
                return Some(Reason::CannotReturn);
            }
            // Only a leader could know that a server without data is still a peer.
            let empty = self.there.servers().find(|server| !has_log(server));
            let of_log = of_log.into_iter().flatten().next();
            // The join would take the other removed servers of this side along.
            let forgotten = ours.iter().copied().find(|server| !self.is_remembered(server));
            let no_witness = (!is_asked_colleague).then_some(Reason::NoWitness);
            return of_log.or(no_witness).or(empty.or(forgotten).map(no_peer));
        }
        let has_leader =
            own.is_some_and(|own| reports.view(own).is_ok_and(|view| view.leader.is_some()));
        let new_files =
            (self.is_only_server_with_new_files() && !has_leader).then_some(Reason::NewFiles);
        ours.first().copied().map(no_peer).or(new_files)
    }

    /// Returns whether a removed server was last a member when the agent had the files that it has now.
    ///
    /// The agent has forgotten that server, as after an outage of all servers, so the server's own guard has no
    /// evidence. A `peers.json` on this side would have changed the agent's files. One on the other side leaves an empty
    /// log, whose index is 0, or other peers.
    fn vouches_for(&self, reports: &Reports<'_>, server: &Member) -> bool {
        let Some(own) = self.own().filter(|own| own.is_server && is_colleague(server, own)) else {
            return false;
        };
        let (Ok(ours), Ok(theirs)) = (reports.view(own), reports.view(server)) else {
            return false;
        };
        let is_same = self.record.node(&server.name).is_some_and(|node| {
            node.status.is_kept() && (node.addr, &node.id) == (server.addr, &server.id)
        });
        let is_behind =
            self.index(server).is_some_and(|last| last > 0 && Some(last) <= self.index(own));
        (is_same && self.here.named(&server.name).is_none())
            && (self.files == OwnFiles::Same && ours.leader.is_some())
            && (theirs.leader.is_none() && theirs.peers.contains(&ours.own) && is_behind)
    }

    fn index(&self, server: &Member) -> Option<u64> {
        self.indexes.iter().find(|(addr, _)| *addr == server.addr).map(|(_, index)| *index)
    }

    /// Refuses a server without a leader if it may have been removed: a colleague is silent, and no other has a leader.
    ///
    /// A client or another region would connect it with them when they return. Raft takes no servers from the WAN pool.
    pub(super) fn check_unconfirmed(&self, pool: Pool, reports: &Reports<'_>) -> Option<Reason> {
        let own = self.own().filter(|own| own.is_server && pool != Pool::ConsulWan)?;
        let is_silent = |node: &&Node| {
            (pool == Pool::Consul || node.is_in(&own.area)) && reports.running(node).is_none()
        };
        let is_led = |server: &Member| reports.view(server).is_ok_and(|view| view.leader.is_some());
        let is_unconfirmed = self.elsewhere.iter().any(is_silent)
            && !self.there.servers().any(|server| is_colleague(server, own))
            && !self.colleagues(reports, own).into_iter().chain([own]).any(is_led);
        is_unconfirmed.then_some(Reason::NoWitness)
    }

    /// Refuses a client without a server the join of a few servers that the others have outlived, if none can be asked.
    ///
    /// The client may have missed their removal, or a recovery without them. Without a leader, they are of no use to it.
    pub(super) fn check_outlived(&self, reports: &Reports<'_>) -> Option<Reason> {
        let first = self.there.servers().next().filter(|_| !self.here.has_servers())?;
        let seen = |server: &Member| Some(self.record.node(&server.name)?.last_seen.0);
        let last_seen = self.there.servers().try_fold(0, |last, it| Some(seen(it)?.max(last)))?;
        let others = || self.elsewhere.iter().filter(|node| node.is_expected());
        let is_led = |server: &Member| reports.view(server).is_ok_and(|view| view.leader.is_some());
        let is_outlived = others()
            .any(|node| node.last_seen.0 > last_seen.saturating_add(DETECTION_SKEW_MS))
            && others().all(|node| reports.running(node).is_none())
            && self.there.servers().count() <= others().count()
            && !self.there.servers().any(is_led);
        is_outlived.then(|| Reason::Outlived { server: first.name.clone() })
    }

    /// Returns whether the log of the agent is compared with that of a leader. A follower may only lag behind.
    pub(crate) fn meets_leader(&self, reports: &[Report]) -> bool {
        let reports = Reports(reports);
        let mut others = self.own().into_iter().flat_map(|own| self.colleagues(&reports, own));
        others.any(|server| reports.is_leader(server))
    }

    /// Refuses the removed agent unless the log of another server is known to reach its last applied entry.
    ///
    /// Applied entries are committed, so each later leader of the same history has them.
    fn compare_logs(&self, reports: &Reports<'_>, own: &Member) -> Option<Reason> {
        let others = self.colleagues(reports, own);
        let index = |server: &Member| self.index(server);
        let lacks_leader = others.iter().any(|it| reports.is_leader(it) && index(it).is_none());
        match (index(own), others.into_iter().filter_map(index).max()) {
            (Some(applied), Some(last)) if applied <= last => None,
            (Some(_), Some(_)) if !lacks_leader => Some(Reason::Ahead),
            _ => Some(Reason::IndexUnknown),
        }
    }

    /// Returns the other servers of the agent's datacenter there, or else those that run on neither side.
    ///
    /// A client or another datacenter would connect the agent with the latter.
    fn colleagues<'r>(&'r self, reports: &'r Reports<'_>, own: &Member) -> Vec<&'r Member> {
        let is_colleague = |server: &&Member| is_colleague(server, own);
        let there: Vec<_> = self.there.servers().filter(is_colleague).collect();
        let elsewhere = self.elsewhere.iter().filter_map(|node| reports.running(node));
        if there.is_empty() { elsewhere.filter(is_colleague).collect() } else { there }
    }

    /// Returns whether the answers alone do not show that the servers of a join are still peers.
    pub(super) fn is_in_doubt(&self) -> bool {
        self.only_removed_there().is_some() || self.is_only_server_with_new_files()
    }

    /// Returns why a server that is on neither side keeps a side without servers from joining the other.
    ///
    /// If it is no peer of the running ones, it may be a cluster of its own, and dial those nodes when it returns.
    pub(super) fn check_absent(
        &self,
        pool: Pool,
        reports: &Reports<'_>,
        absent: &Node,
    ) -> Option<Reason> {
        let is_colleague = |server: &&Member| match pool {
            Pool::Consul => true,
            Pool::Nomad => absent.is_in(&server.area),
            // Raft takes no servers from the WAN pool.
            Pool::ConsulWan | Pool::Serf => false,
        };
        let [here, there] = [self.here, self.there]
            .map(|side| side.servers().filter(is_colleague).collect::<Vec<_>>());
        let runs = reports.running(absent).is_some();
        let is_explained = self.has_replacements
            || absent.status == Status::Removed
            || self.is_dead_there(absent)
            || runs;
        if here.is_empty() == there.is_empty()
            || (is_explained && !self.may_have_gone_with(absent, here.is_empty(), runs))
        {
            return None;
        }
        // The record has no Raft port.
        let is_absent = |peer: &String| {
            peer.parse().is_ok_and(|peer: SocketAddr| peer.ip() == absent.addr.ip())
        };
        let server = absent.name.clone();
        here.iter().chain(&there).find_map(|running| match reports.view(running) {
            Ok(view) if view.peers.iter().any(is_absent) => None,
            Ok(_) if is_explained => Some(Reason::MayHaveGone { server: server.clone() }),
            Ok(_) => Some(Reason::RaftUnknown {
                server: server.clone(),
                why: "it is down, and not a peer of the running servers; start it, or let the guard forget it".into(),
            }),
            Err(reason) => Some(reason),
        })
    }

    /// Returns whether the side without servers may have been with this server after the others had lost it.
    ///
    /// An agent that is cut off notices the failures one by one, so their order proves nothing. It does count against a
    /// server that still `runs` outside the cluster.
    pub(crate) fn may_have_gone_with(&self, server: &Node, is_our_side: bool, runs: bool) -> bool {
        let seen = |member: &Member| Some(self.record.node(&member.name)?.last_seen.0);
        if is_our_side {
            let skew = if runs { 0 } else { DETECTION_SKEW_MS };
            let apart_since = self.there.servers().filter_map(seen).max();
            apart_since.is_some_and(|at| at.saturating_add(skew) < server.last_seen.0)
        } else {
            let apart_since = server.last_seen.0.saturating_add(DETECTION_SKEW_MS);
            self.there.alive().any(|member| seen(member).is_none_or(|at| at < apart_since))
        }
    }

    /// Returns whether the agent has new files, and no other server of the join could confirm it as a peer.
    fn is_only_server_with_new_files(&self) -> bool {
        let is_own = |server: &Member| self.record.own() == Some(&server.name);
        self.files == OwnFiles::New
            && self.here.has_servers()
            && self.here.servers().chain(self.there.servers()).all(is_own)
    }

    /// Returns a server there if the record has the removal of all of them.
    fn only_removed_there(&self) -> Option<&Member> {
        let is_removed = |server: &Member| {
            self.record.node(&server.name).is_some_and(|node| node.status == Status::Removed)
        };
        self.there.servers().next().filter(|_| self.there.servers().all(is_removed))
    }

    /// Returns the servers of `side` that follow no leader, and that `other` or a server on neither side lacks as a peer.
    ///
    /// A server on neither side may have outdated peers unless it follows a leader. It still counts if `other` has no
    /// server to ask, because it may only be in an election.
    fn removed<'m>(
        &self,
        reports: &Reports<'_>,
        side: &'m Members,
        other: &Members,
    ) -> Vec<&'m Member> {
        let is_removed = |server: &&Member| {
            let Ok(view) = reports.view(server) else { return false };
            let views = |witness: &Member| {
                reports.view(witness).ok().filter(|_| witness.area == server.area)
            };
            let elsewhere = self.elsewhere.iter().filter_map(|node| reports.running(node));
            let has_witness = other.servers().any(|it| it.area == server.area);
            let elsewhere = elsewhere
                .filter_map(views)
                .filter(|view| view.leader.is_some() || !has_witness && !view.peers.is_empty());
            let mut witnesses = other.servers().filter_map(views).chain(elsewhere);
            // Raft lets a left-out server win an election while the others have no leader, although they lack it.
            let has_usurped = |other: &View| {
                view.leader.as_ref() == Some(&view.own)
                    && view.peers.contains(&other.own)
                    && (other.leader.is_none() && !other.peers.is_empty())
            };
            witnesses.any(|other| {
                !other.peers.contains(&view.own) && (view.leader.is_none() || has_usurped(other))
            })
        };
        side.servers().filter(|server| !has(other, server)).filter(is_removed).collect()
    }

    /// Returns whether the servers there list a server as dead. They have then removed it, or dial it by themselves.
    fn is_dead_there(&self, node: &Node) -> bool {
        self.there.has_servers() && self.is_listed_there(&node.name, node.id.as_deref())
    }

    /// Returns whether the answer has a removed server, which is not alive there, as failed or left.
    fn is_remembered(&self, server: &Member) -> bool {
        self.is_listed_there(&server.name, server.id.as_deref())
    }

    /// Returns whether the answer has a node, in any state. Of one that went away long ago, it has only the name.
    fn is_listed_there(&self, name: &[u8], id: Option<&str>) -> bool {
        self.there.named(name).is_some_and(|entry| entry.id.is_none() || entry.id.as_deref() == id)
    }
}

/// Returns whether a member is another server of the datacenter or region of `own`.
fn is_colleague(member: &Member, own: &Member) -> bool {
    member.is_server && member.area == own.area && member.addr != own.addr
}
