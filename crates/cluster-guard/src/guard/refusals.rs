//! What follows when a node breaks a rule.

use core::time::Duration;

use snapshot_engine::Instant;

use super::Guard;
use super::rate::Role;
use super::target::Outcome;
use super::targets::Key;
use crate::refusal::{Reason, Refusal};
use crate::{Members, Notice, Status};

/// How long a member may be known with two addresses. Agents need this time to notice that a node has moved.
const CONFLICT_SETTLES: Duration = Duration::from_secs(120);
/// Maximum number of reasons that are remembered as reported. With more, a reason may be reported for a second node.
const SHARED_REASONS: usize = 32;

impl Guard {
    /// Reports why a node is not joined, and asks it again unless it is in another cluster.
    pub(super) fn refuse(&mut self, now: Instant, key: &Key, reason: Reason, there: &Members) {
        let Some(target) = self.targets.get_mut(key) else { return };
        target.was_asked = true;
        target.outcome = match reason {
            Reason::OtherArea { .. } | Reason::Stranger { .. } => Outcome::Elsewhere,
            Reason::KeyMissing | Reason::NamesOnly | Reason::IdUnknown => Outcome::Barred,
            _ => Outcome::Refused,
        };
        let outcome = target.outcome;
        let is_copy = matches!(reason, Reason::Conflict { .. })
            && *target.conflict_since.get_or_insert(now) + CONFLICT_SETTLES <= now;
        // When its twin falls silent, the files of the agent must not pass for those of the original.
        if is_copy
            && matches!(&reason, Reason::Conflict { member, .. } if self.record.own() == Some(member))
        {
            self.is_changed |= self.record.note_twin();
        }
        let is_final = match reason {
            // Without its servers, it would have nothing left to ask.
            _ if self.rate.role == Role::Stranded || self.run.dry_run => false,
            Reason::Stranger { .. } => self.has_half_of_servers(),
            _ => true,
        };
        // Another node at the address means that the missing one is down, as silence does.
        let is_there = !matches!(reason, Reason::NotThere | Reason::AlreadyMember);
        self.set_blocked(key, is_there && outcome != Outcome::Barred);
        self.report_refusal(key, reason, there);
        if matches!(key, Key::Node(_)) && (outcome == Outcome::Elsewhere || is_copy && is_final) {
            self.set_apart(there, is_final);
        }
        if outcome != Outcome::Barred {
            self.retry(now, key);
        }
    }

    /// Notes whether a missing node runs and is refused.
    pub(super) fn set_blocked(&mut self, key: &Key, is_blocked: bool) {
        let Key::Node(name) = key else { return };
        if is_blocked && self.missing.contains(name) {
            self.blocked.insert(name.clone());
        } else {
            self.blocked.remove(name);
        }
    }

    fn report_refusal(&mut self, key: &Key, reason: Reason, there: &Members) {
        // Several nodes of one cluster are refused for the same reason. The report about one of them stands for the
        // others only while that node still has the reason.
        let targets = &self.targets;
        self.shared_reasons.retain(|(other, old)| {
            (other != key || *old == reason)
                && targets.get(other).is_some_and(|target| target.is_refused_for(old))
        });
        if reason == Reason::AlreadyMember
            || self.shared_reasons.iter().any(|(_, old)| *old == reason)
        {
            return;
        }
        let (Some(addr), Some(target)) = (self.addr(key), self.targets.get_mut(key)) else {
            return;
        };
        // A client without a server needs none of the others, and may find thousands of them after an outage.
        let is_shared = reason.is_shared()
            || self.rate.role == Role::Stranded
                && matches!(reason, Reason::Blank | Reason::Unwatched);
        if is_shared && self.shared_reasons.len() < SHARED_REASONS {
            self.shared_reasons.push((key.clone(), reason.clone()));
        }
        let refusal = Refusal::new(self.settings.pool, key.name_in(there), addr, reason);
        target.report(Notice::Refused(refusal), &mut self.notices);
    }

    /// Gives up or doubts all missing nodes that are alive in another cluster.
    ///
    /// Nodes that are given up need no question and no notice. Doubted ones are asked again, because more of our servers
    /// may turn up there and vouch for that cluster.
    fn set_apart(&mut self, there: &Members, is_final: bool) {
        for member in there.alive() {
            let is_missing = self.record.node(&member.name).is_some_and(|node| {
                (node.addr, &node.id) == (member.addr, &member.id)
                    && matches!(node.status, Status::Failed | Status::Removed)
            });
            if is_missing && is_final {
                self.forget(&member.name);
            } else if is_missing && !self.doubted.contains(&member.name) {
                self.doubted.insert(member.name.clone());
            }
        }
    }

    /// Returns whether so many servers are members that most of them cannot be anywhere else. That holds in Serf, where
    /// nothing vouches.
    fn has_half_of_servers(&self) -> bool {
        let count = |status| self.record.servers().filter(|node| node.status == status).count();
        self.rate.role == Role::Peer || count(Status::Member) >= count(Status::Failed)
    }
}
