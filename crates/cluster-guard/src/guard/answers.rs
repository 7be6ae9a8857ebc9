//! What the answer of a node means for it.

use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use snapshot_engine::Instant;

use super::target::{FIRST_WAIT, Outcome, Purpose, Target};
use super::targets::Key;
use super::{Guard, search};
use crate::raft::{Join, OwnFiles, Report};
use crate::refusal::Reason;
use crate::rules::{self, Sides, Trust};
use crate::{Member, Members, Node, Notice, Pool, State, Status};

/// How old the answer of a node may be when the agent joins it. The node may have joined another cluster since.
pub(super) const ANSWER_IS_FRESH: Duration = Duration::from_secs(2);

/// The answer of a node that may be joined.
#[derive(Clone, Debug)]
pub(super) struct Verified {
    pub(super) key: Key,
    pub(super) there: Members,
    /// What the servers said just before, if they were asked.
    pub(super) reports: Option<Reports>,
    pub(super) at: Instant,
}

/// What servers have said about Raft.
#[derive(Clone, Debug, Default)]
pub(super) struct Reports {
    pub(super) views: Vec<Report>,
    /// The gossip address of each, and how far its log has come.
    pub(super) indexes: Vec<(SocketAddr, u64)>,
}

/// The new servers of a cluster that may be joined. They do not show that the agent has moved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Welcome {
    pub(super) servers: Vec<Member>,
    pub(super) trust: Trust,
}

/// What the rules say about an answer.
pub(super) enum Judgement {
    Join(Welcome),
    /// The reports of these servers are needed first.
    AskServers(Vec<SocketAddr>),
    Refuse(Reason),
}

impl Verified {
    /// Returns the name of the node that has answered.
    pub(super) fn name(&self) -> &[u8] {
        self.key.name_in(&self.there)
    }
}

impl Key {
    /// Returns the name of the target. A configured address need not be one that a member advertises; then a server there
    /// stands for it.
    pub(super) fn name_in<'a>(&'a self, there: &'a Members) -> &'a [u8] {
        match self {
            Self::Node(name) => name,
            Self::Seed(addr) => {
                let itself = there.alive().find(|member| member.addr == *addr);
                itself.or_else(|| there.servers().next()).map_or(&[], |member| &member.name)
            }
        }
    }
}

impl Guard {
    /// Handles the answer of a target, or its silence.
    pub(super) fn handle_target(
        &mut self,
        now: Instant,
        key: Key,
        there: Option<Members>,
        reports: Option<Reports>,
    ) {
        let is_member = matches!(&key, Key::Node(name) if self.is_member(name));
        let Some(target) = self.targets.get_mut(&key) else { return };
        target.was_asked = true;
        let Some(there) = there else {
            (target.outcome, target.runs_since) = (Outcome::Silent(now), None);
            if target.purpose == Purpose::Confirm && !is_member {
                target.begin(Purpose::Find, FIRST_WAIT);
            }
            self.set_blocked(&key, false);
            return self.retry(now, &key);
        };
        let answer = Verified { key, there, reports, at: now };
        match answer.key {
            Key::Node(_) => self.handle_node(now, answer),
            Key::Seed(_) => self.handle_seed(now, answer),
        }
    }

    /// Returns whether the members there include the agent as it is now.
    pub(super) fn is_listed_in(&self, there: &Members) -> bool {
        self.list().and_then(|list| list.own()).is_some_and(|own| {
            let us = there.named(&own.name);
            us.is_some_and(|us| {
                us.state == State::Alive && (us.addr, &us.id) == (own.addr, &own.id)
            })
        })
    }

    /// Applies all rules to an answer. Returns `None` if its target is no longer looked for.
    pub(super) fn judge(&mut self, now: Instant, answer: &Verified) -> Option<Judgement> {
        let Verified { key, there, reports, .. } = answer;
        let (_, list) = self.list.as_ref()?;
        let (pool, record) = (self.settings.pool, &self.record);
        let (doubted, files, watch) = (&self.doubted, self.files, &self.watch);
        let sides = Sides { pool, list, record, there, doubted, files, watch };
        let trust = match key {
            Key::Node(name) => self.check_node(sides, record.node(name)?, self.targets.get(key)?),
            Key::Seed(addr) if self.wants_seeds() => self.check_seed(sides, *addr),
            Key::Seed(_) => return None,
        };
        let trust = match trust {
            Ok(trust) => trust,
            Err(reason) => return Some(Judgement::Refuse(reason)),
        };
        let is_new = |server: &&Member| server.is_server && trust != Trust::Known;
        let welcome =
            Welcome { servers: sides.strangers().filter(is_new).cloned().collect(), trust };
        if pool == Pool::Serf {
            return Some(Judgement::Join(welcome));
        }
        let mut join = Join::new(record, &list.members, there);
        join.has_replacements = trust != Trust::Known;
        join.log_on_record = sides.log_on_record();
        join.asked = there.named(answer.name());
        join.has_new_address = sides.has_new_address();
        if self.files.is_some() {
            join.files =
                if sides.has_met_with_these_files() { OwnFiles::Same } else { OwnFiles::New };
        }
        let is_needed = |node: &&Node| match key {
            // A server of another cluster is no half of ours.
            Key::Node(_) => !self.doubted.contains(&node.name),
            // Another question would only take as long again.
            Key::Seed(_) => {
                trust == Trust::Known
                    || !self.split.is_empty()
                    || !self.is_silent(now, node)
                    || join.may_have_gone_with(node, true, false)
            }
        };
        join.elsewhere = join.elsewhere.iter().copied().filter(is_needed).collect();
        let Some(Reports { views, indexes }) = reports else {
            // Only now is it certain that the servers there are ours, and may be contacted.
            let servers = join.servers_to_ask();
            return Some(if servers.is_empty() {
                Judgement::Join(welcome)
            } else {
                Judgement::AskServers(servers)
            });
        };
        self.split.retain(|old| stands_in(old, there, views));
        let reports = [&views[..], &self.split].concat();
        join.indexes = indexes;
        let reason = join.check(pool, &reports);
        // The log of the leader will soon be longer, and the evidence gone.
        if reason != join.log_on_record && join.meets_leader(&reports) {
            self.is_changed |= match reason {
                Some(Reason::Ahead) => self.record.note_ahead(),
                Some(Reason::IndexUnknown) => self.record.note_index_unknown(),
                _ => false,
            };
        }
        if matches!(reason, Some(Reason::TwoLeaders { .. } | Reason::TwoQuorums { .. })) {
            self.split = reports;
        }
        Some(reason.map_or(Judgement::Join(welcome), Judgement::Refuse))
    }

    /// Handles the answer of a missing or joined node.
    fn handle_node(&mut self, now: Instant, mut answer: Verified) {
        self.learn_name(&mut answer);
        let lists_agent = self.is_listed_in(&answer.there);
        let (key, name) = (&answer.key, answer.name().to_vec());
        let is_member = self.is_member(&name);
        let Some(target) = self.targets.get_mut(key) else { return };
        match (target.purpose, lists_agent) {
            (Purpose::Confirm, true) if is_member => return self.targets.remove(key),
            (Purpose::Confirm, true) => {
                target.purpose = Purpose::Watch;
                return self.retry(now, key);
            }
            (Purpose::Watch, true) => {
                // The first time, the agent may just not have learned of it yet.
                target.report(Notice::ListIsCut { name }, &mut self.notices);
                target.outcome = Outcome::Fit;
                return self.retry(now, key);
            }
            (Purpose::Watch, false) => target.purpose = Purpose::Find,
            (Purpose::Confirm, false) => {
                target.report(Notice::OneSided { name }, &mut self.notices);
                if self.run.once {
                    return;
                }
            }
            (Purpose::Find, _) => {}
        }
        self.join_if_fresh(now, answer);
    }

    /// Records the name of a server that has answered with its id and its address. It was renamed, or had a stand-in.
    fn learn_name(&mut self, answer: &mut Verified) {
        let (old, has_ids) = (answer.name().to_vec(), self.settings.pool != Pool::Serf);
        let Some(node) = self.record.node(&old).filter(|node| has_ids && node.id.is_some()) else {
            return;
        };
        let is_it = |server: &&Member| (server.addr, &server.id) == (node.addr, &node.id);
        let Some(Member { name, .. }) = answer.there.servers().find(is_it) else { return };
        let mut target = Target::new(search::lane(self.settings.pool, node));
        if *name != old && self.record.rename(&old, name) {
            self.is_changed = true;
            self.missing.remove(&old);
            self.blocked.remove(&old);
            self.missing.insert(name.clone());
            if self.doubted.remove(&old) {
                self.doubted.insert(name.clone());
            }
            self.targets.remove(&answer.key);
            answer.key = Key::Node(name.clone());
            target.was_asked = true;
            self.targets.insert(answer.key.clone(), target);
        }
    }

    fn check_node(&self, sides: Sides<'_>, node: &Node, target: &Target) -> Result<Trust, Reason> {
        rules::check_before_asking(self.settings, node).map_or(Ok(()), Err)?;
        let trust = sides.check_node(node, self.settings.pool != Pool::Serf)?;
        if node.status == Status::Member && target.purpose != Purpose::Confirm {
            return Err(Reason::AlreadyMember);
        }
        Ok(trust)
    }

    fn check_seed(&self, sides: Sides<'_>, addr: SocketAddr) -> Result<Trust, Reason> {
        let trust = sides.check_seed(addr, self.seeds.are_trusted)?;
        let is_elsewhere = |node: &&Node| {
            self.targets.node(&node.name).is_some_and(|target| target.outcome == Outcome::Elsewhere)
                && !sides.runs_there(node)
        };
        let elsewhere = self.record.servers().find(is_elsewhere);
        elsewhere.map_or(Ok(trust), |node| {
            Err(Reason::KnownServerElsewhere { server: node.name.clone() })
        })
    }

    fn is_member(&self, name: &[u8]) -> bool {
        self.record.node(name).is_some_and(|node| node.status == Status::Member)
    }

    /// Returns whether a node was silent just now.
    fn is_silent(&self, now: Instant, node: &Node) -> bool {
        let outcome = self.targets.node(&node.name).map(|target| target.outcome);
        matches!(outcome, Some(Outcome::Silent(at)) if now <= at + ANSWER_IS_FRESH)
    }
}

/// Returns whether a report that has shown a split is still the latest view of its server. An error replaces none.
fn stands_in(old: &Report, there: &Members, views: &[Report]) -> bool {
    let replaces = |new: &Report| {
        new.server.addr == old.server.addr && (new.view.is_ok() || new.server.id != old.server.id)
    };
    old.view.is_ok() && there.named_alive(&old.server.name).is_none() && !views.iter().any(replaces)
}
