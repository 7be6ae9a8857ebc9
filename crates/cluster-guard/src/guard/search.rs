//! Which nodes the guard looks for, and when it asks each.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::net::SocketAddr;

use snapshot_engine::Instant;

use super::target::{FIRST_WAIT, LAST_WAIT, Purpose, Target};
use super::{Agent, Asked, Guard, LastList, Next, Question};
use crate::{Members, Notice, rules};

/// Maximum number of questions in progress: enough that a dead host costs no time, few enough for any network.
const QUESTIONS_AT_ONCE: usize = 4;
/// In a cluster with more members, each guard asks less often, so that a missing node gets no more questions than from
/// this number of guards.
const GUARDS_AT_FULL_RATE: u32 = 32;
/// The longest such delay, as a multiple: in a large cluster with few guards, nodes must still be found soon.
const SLOWEST_RATE: u32 = 10;

impl Guard {
    /// Looks for every missing node, and no longer for those that are found or left.
    pub(super) fn update_targets(&mut self, now: Instant) {
        if self.record.has_left() {
            self.targets.clear();
            self.report_state(Notice::AgentLeft);
            return;
        }
        let missing: BTreeSet<_> = self.missing().map(<[u8]>::to_vec).collect();
        let record = &self.record;
        self.targets.retain(|name, target| {
            let is_kept = record.node(name).is_some_and(|node| node.status.is_kept());
            missing.contains(name) || (target.purpose == Purpose::Confirm && is_kept)
        });
        self.report_state(match missing.len() {
            0 => Notice::Whole,
            count => Notice::Missing { count },
        });
        for name in missing {
            if !self.targets.contains_key(&name) {
                let due = now + self.cut(FIRST_WAIT * self.share());
                self.targets.insert(name, Target::new(due));
            }
        }
    }

    /// Returns the next question that is due. Nodes that break a rule in any case are not asked.
    pub(super) fn poll_question(&mut self, now: Instant) -> Option<Next> {
        if !self.may_ask() {
            return None;
        }
        let own_addr = self.list.as_ref().and_then(|(_, list)| list.own()).map(|own| own.addr)?;
        if !self.unclear.is_empty() {
            let left = core::mem::take(&mut self.unclear);
            return Some(self.ask(own_addr, Asked::Own(left)));
        }
        loop {
            let due = self.targets.iter().filter_map(|(name, target)| Some((target.due?, name)));
            let (_, name) = due.min().filter(|(due, _)| *due <= now)?;
            let name = name.clone();
            let Some(node) = self.record.node(&name).cloned() else {
                self.targets.remove(&name);
                continue;
            };
            let Some((_, list)) = &self.list else { return None };
            let refused = rules::check_before_asking(self.settings, list, &self.record, &node);
            if let Some(reason) = refused {
                self.refuse(now, &node, reason, &Members::default());
                continue;
            }
            let target = self.targets.get_mut(&name)?;
            target.due = None;
            let servers = core::mem::take(&mut target.servers_to_ask);
            return Some(self.ask(node.addr, Asked::Node { name, servers, reports: Vec::new() }));
        }
    }

    /// Returns when there may be something to do without a result.
    pub(super) fn next_due(&self) -> Option<Instant> {
        let list = (self.agent == Agent::Idle).then_some(self.list_at);
        let may_ask = self.may_ask();
        let questions = self.targets.values().filter(|_| may_ask).filter_map(|target| target.due);
        questions.chain(list).min()
    }

    /// Asks a node again after its back-off, if it is still looked for.
    pub(super) fn retry(&mut self, now: Instant, name: &[u8]) {
        let share = self.share();
        let Some(target) = self.targets.get_mut(name) else { return };
        let share = if target.purpose == Purpose::Confirm { 1 } else { share };
        let wait = target.back_off() * share;
        let due = now + self.cut(wait);
        if let Some(target) = self.targets.get_mut(name) {
            target.due = Some(due);
        }
    }

    /// Returns whether a node is missing that may return soon.
    pub(super) fn is_searching(&self) -> bool {
        self.targets
            .values()
            .any(|target| target.purpose == Purpose::Find && target.wait < LAST_WAIT)
    }

    /// Returns whether another question may start. After a join, the next list may answer it.
    fn may_ask(&self) -> bool {
        self.questions.len() < QUESTIONS_AT_ONCE
            && !self.is_joining()
            && self.last_list == LastList::Complete
    }

    fn ask(&mut self, addr: SocketAddr, asked: Asked) -> Next {
        let question = Question(self.next_question);
        self.next_question += 1;
        self.questions.insert(question, asked);
        Next::Ask { question, addr }
    }

    /// Returns the factor by which each guard asks less often, because others ask the same nodes.
    fn share(&self) -> u32 {
        let members = self.list.as_ref().map_or(0, |(_, list)| list.members.alive().count());
        let members = u32::try_from(members).unwrap_or(u32::MAX);
        (members / GUARDS_AT_FULL_RATE).clamp(1, SLOWEST_RATE)
    }
}
