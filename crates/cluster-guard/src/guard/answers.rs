//! What the answer of a node means for it.

use alloc::vec::Vec;
use core::time::Duration;

use snapshot_engine::Instant;

use super::target::{FIRST_WAIT, Purpose};
use super::{Agent, Guard, LIST_AFTER_JOIN, Verified};
use crate::raft::{self, Report};
use crate::refusal::{Reason, Refusal};
use crate::{Members, Node, Notice, State, Status, rules};

/// How old the list may be at a join. Another guard may have joined the same node in the meantime.
const LIST_IS_FRESH: Duration = Duration::from_millis(300);
/// How old the answer of a node may be when the agent joins it. The node may have joined another cluster since.
const ANSWER_IS_FRESH: Duration = Duration::from_secs(2);
/// How long a member may be known with two addresses. Agents need this time to notice that a node has moved.
const CONFLICT_SETTLES: Duration = Duration::from_secs(120);

impl Guard {
    /// Handles the answer of a missing or joined node.
    pub(super) fn handle_node(
        &mut self,
        now: Instant,
        name: Vec<u8>,
        there: Option<Members>,
        reports: Option<Vec<Report>>,
    ) {
        let (Some(node), Some((_, list))) = (self.record.node(&name).cloned(), &self.list) else {
            return;
        };
        let Some(target) = self.targets.get_mut(&name) else { return };
        target.was_asked = true;
        let Some(there) = there else {
            if target.purpose == Purpose::Confirm && node.status != Status::Member {
                target.begin(Purpose::Find, now, FIRST_WAIT);
                target.was_asked = true;
            }
            return self.retry(now, &name);
        };
        let lists_agent = list.own().is_some_and(|own| {
            let us = there.named(&own.name);
            us.is_some_and(|us| {
                us.state == State::Alive && (us.addr, &us.id) == (own.addr, &own.id)
            })
        });
        match (target.purpose, lists_agent) {
            (Purpose::Confirm, true) if node.status == Status::Member => {
                self.targets.remove(&name);
                return;
            }
            (Purpose::Confirm, true) => {
                target.purpose = Purpose::Watch;
                return self.retry(now, &name);
            }
            (Purpose::Watch, true) => {
                // The first time, the agent may just not have learned of it yet.
                target.report(Notice::ListIsCut { name: name.clone() }, &mut self.notices);
                return self.retry(now, &name);
            }
            (Purpose::Watch, false) => target.purpose = Purpose::Find,
            (Purpose::Confirm, false) => {
                target.report(Notice::OneSided { name: name.clone() }, &mut self.notices);
                if self.run.once {
                    return;
                }
            }
            (Purpose::Find, _) => {}
        }
        self.join_if_fresh(now, Verified { name, there, reports, at: now });
    }

    /// Joins a node if all rules hold with a list and an answer that are both recent. Otherwise, gets a new one.
    pub(super) fn join_if_fresh(&mut self, now: Instant, verified: Verified) {
        let Verified { name, there, reports, at } = &verified;
        let (Some(node), Some((listed_at, list))) = (self.record.node(name), &self.list) else {
            return;
        };
        let is_joining = self.is_joining();
        let Some(target) = self.targets.get_mut(name) else { return };
        let is_repeated = target.purpose == Purpose::Confirm;
        let reason = rules::check_cluster(self.settings, list, &self.record, node, there);
        let is_member = node.status == Status::Member && !is_repeated;
        let mut reason = reason.or(is_member.then_some(Reason::AlreadyMember));
        if reason.is_none() && self.has_raft_rule {
            if let Some(reports) = reports {
                self.split.retain(|old| {
                    there.named_alive(&old.server.name).is_none()
                        && reports.iter().all(|new| new.server.addr != old.server.addr)
                });
                let reports = [&reports[..], &self.split].concat();
                reason =
                    raft::check(self.settings.pool, &self.record, &list.members, there, &reports);
                if matches!(reason, Some(Reason::TwoLeaders { .. } | Reason::TwoQuorums { .. })) {
                    self.split = reports;
                }
            } else {
                // Only now is it certain that the servers there are ours, and may be contacted.
                target.servers_to_ask = raft::servers_to_ask(&self.record, &list.members, there);
                if !target.servers_to_ask.is_empty() {
                    (target.was_asked, target.due) = (false, Some(now));
                    return;
                }
            }
        }
        if let Some(reason) = reason {
            let (node, there) = (node.clone(), there.clone());
            self.refuse(now, &node, reason, &there);
        } else if self.run.dry_run {
            target.report(
                Notice::WouldJoin { name: name.clone(), addr: node.addr },
                &mut self.notices,
            );
            self.retry(now, name);
        } else if is_joining || *at + ANSWER_IS_FRESH < now {
            // Ask it again after the join in progress, which may include it.
            target.was_asked = false;
            let wait = if is_joining { LIST_AFTER_JOIN } else { Duration::ZERO };
            target.due = Some(now + wait);
        } else if self.agent == Agent::Listing || *listed_at + LIST_IS_FRESH < now {
            self.list_at = now;
            self.verified = Some(verified);
        } else {
            self.agent = Agent::Ready(name.clone());
        }
    }

    /// Reports why a node is not joined, and asks it again unless it is in another cluster.
    pub(super) fn refuse(&mut self, now: Instant, node: &Node, reason: Reason, there: &Members) {
        // Several nodes of one cluster are refused for the same reason.
        let is_reported = reason == Reason::AlreadyMember
            || reason.is_shared() && self.targets.values().any(|other| other.has_reported(&reason));
        let Some(target) = self.targets.get_mut(&node.name) else { return };
        target.was_asked = true;
        let is_elsewhere = match reason {
            Reason::OtherArea { .. } | Reason::Stranger { .. } => true,
            Reason::Conflict { .. } => {
                *target.conflict_since.get_or_insert(now) + CONFLICT_SETTLES <= now
            }
            _ => false,
        };
        if !is_reported {
            let refusal = Refusal::new(self.settings.pool, node, reason);
            target.report(Notice::Refused(refusal), &mut self.notices);
        }
        if is_elsewhere && !self.run.dry_run {
            self.give_up(there);
        }
        self.retry(now, &node.name);
    }

    /// Gives up all missing nodes that are alive in another cluster, so that they need no question and no notice.
    fn give_up(&mut self, there: &Members) {
        for member in there.alive() {
            let is_missing = self.record.node(&member.name).is_some_and(|node| {
                (node.addr, &node.id) == (member.addr, &member.id)
                    && matches!(node.status, Status::Failed | Status::Removed)
            });
            if is_missing {
                self.record.forget(&member.name);
                self.targets.remove(&member.name);
                self.is_changed = true;
            }
        }
    }
}
