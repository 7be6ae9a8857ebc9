//! When the agent lists its members, and what a list changes.

use alloc::vec::Vec;
use core::time::Duration;

use snapshot_engine::{Instant, Now};

use super::leaving::Leaving;
use super::rate::{Budget, Rate, Role};
use super::targets::Targets;
use super::{Agent, Asked, Guard};
use crate::rules::Trust;
use crate::rules::lone_clients::Gap;
use crate::rules::moves::{self, Move};
use crate::{Files, Node, Notice, OwnList, Record};

/// How often the agent lists its members when there is nothing to find.
pub(super) const LIST_SLOWLY: Duration = Duration::from_secs(5);
/// How often it does so while new nodes are missing. Up to half of it is cut at random.
const LIST_OFTEN: Duration = Duration::from_secs(2);
/// How long checks may stand in for a whole list. A check may only count the members, and so miss an exchange.
const CHECKS_LAST: Duration = Duration::from_secs(55);
/// The time between whole lists of a cluster that changes all the time, for each member. Reading a member takes about a
/// thousandth of it.
const GAP_PER_MEMBER: Duration = Duration::from_millis(6);
/// How many lists may follow the first one without that gap, so that a single change is seen at once.
const LISTS_AHEAD: u32 = 2;

/// The schedule of the lists.
#[derive(Clone, Debug)]
pub(super) struct Lists {
    /// When the agent is asked next.
    pub(super) due: Instant,
    pub(super) last: LastList,
    /// Until when missing nodes may return soon.
    pub(super) hurry_until: Instant,
    /// Whether the next request must be for a whole list.
    pub(super) wants_whole: bool,
    /// Whether the request in progress must be for a whole list.
    is_whole: bool,
    /// Whether a check has shown a change, and the list was put off.
    pub(super) is_behind: bool,
    gap: Duration,
    budget: Budget,
}

/// What came when the agent was asked for its list last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LastList {
    /// Nothing since the start or the last join.
    Awaited,
    Complete,
    /// Nothing, or a list without the agent itself. It can join nobody, so no other node is asked.
    Incomplete,
}

impl Lists {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            due: now,
            last: LastList::Awaited,
            hurry_until: now,
            wants_whole: true,
            is_whole: true,
            is_behind: false,
            gap: Duration::ZERO,
            budget: Budget::default(),
        }
    }

    /// Returns whether the cluster is so small that a whole list costs little.
    pub(super) fn is_cheap(&self) -> bool {
        self.gap <= LIST_OFTEN
    }
}

impl Guard {
    /// Returns whether the last [`Next::List`](super::Next::List) needs the members themselves.
    ///
    /// If not, the host may find out in a cheaper way whether they have changed, and pass that to
    /// [`handle_check`](Self::handle_check).
    #[must_use]
    pub const fn needs_whole_list(&self) -> bool {
        self.lists.is_whole
    }

    /// Handles whether the members have changed since the last list. Pass `true` if the agent did not answer.
    ///
    /// A whole list follows a change at once, unless the cluster is large and changes all the time.
    pub fn handle_check(&mut self, now: Instant, has_changed: bool) {
        if self.agent == Agent::Listing {
            self.agent = Agent::Idle;
        }
        self.lists.is_behind |= has_changed;
        let is_urgent = self.is_searching(now) || self.rate.role == Role::Stranded;
        let lists = &mut self.lists;
        if lists.is_behind && is_urgent {
            lists.wants_whole = true;
        } else if lists.is_behind && lists.budget.allows_at(lists.gap * LISTS_AHEAD) <= now {
            lists.budget.spend(now, lists.gap);
            lists.wants_whole = true;
        }
        let is_needed = lists.wants_whole || lists.is_whole || self.verified.is_some();
        self.lists.due = if is_needed { now } else { self.next_list(now) };
    }

    /// Handles the list of the guarded agent, or `None` if the agent did not answer.
    ///
    /// Read the name of the agent again after a failure, because it may have restarted with another one.
    pub fn handle_list(&mut self, now: Now, list: Option<OwnList>) {
        if self.agent == Agent::Listing {
            self.agent = Agent::Idle;
        }
        let verified = self.verified.take();
        let list = match list {
            Some(list) if list.own().is_some() => list,
            list => {
                self.lists.last = LastList::Incomplete;
                self.lists.due = now.instant + self.cut(LIST_OFTEN);
                if list.is_none() {
                    self.record.agent_is_down();
                }
                self.report_state(list.map_or(Notice::AgentSilent, |_| Notice::AgentNotListed));
                // The list that the verified node needs did not come.
                if let Some(verified) = verified {
                    self.retry(now.instant, &verified.key);
                }
                return;
            }
        };
        let was_down = self.lists.last == LastList::Incomplete;
        let is_snapshot_lost = self.files == Some(Files::SnapshotLost) && !list.has_company();
        let gap = Gap { was_stopped: self.list.is_none(), was_down, is_snapshot_lost };
        self.watch.before_update(gap, &list, &self.record);
        self.update_record(now, &list);
        self.watch.after_update(gap, &list, &self.record);
        self.split.retain(|report| list.members.named_alive(&report.server.name).is_none());
        self.alive = list.members.alive().count();
        let size = u32::try_from(list.members.iter().count()).unwrap_or(u32::MAX);
        self.lists.gap = (GAP_PER_MEMBER * size).min(CHECKS_LAST);
        (self.lists.last, self.lists.is_behind) = (LastList::Complete, false);
        let rate = Rate::of(self.settings.pool, &list, self.alive);
        self.list = Some((now.instant, list));
        self.update_targets(now.instant, rate);
        // The agent of a client may have restarted because its network is back.
        if was_down && rate.role == Role::Stranded {
            self.restart_search(now.instant);
        }
        self.report_stale_leaves(now.instant);
        self.plan_announcement(now.instant);
        self.lists.due = self.next_list(now.instant);
        if let Some(verified) = verified {
            self.join_if_fresh(now.instant, verified);
        }
    }

    /// Lists the members at the next poll, because the agent has reported a change. Agents that report nothing are asked
    /// every few seconds anyway.
    pub fn handle_change(&mut self, now: Instant) {
        (self.lists.due, self.lists.wants_whole) = (now, true);
    }

    /// Begins a request to the agent, and decides whether a check is enough.
    pub(super) fn begin_list(&mut self, now: Instant) {
        self.agent = Agent::Listing;
        self.lists.is_whole = core::mem::take(&mut self.lists.wants_whole)
            || self.lists.last != LastList::Complete
            || self.verified.is_some()
            || self.record.is_leaving()
            || self.list.as_ref().is_none_or(|(at, _)| *at + CHECKS_LAST <= now);
    }

    fn update_record(&mut self, now: Now, list: &OwnList) {
        // The snapshot of an agent that has just got company may not show it yet.
        if self.files == Some(Files::SnapshotLost) && !list.has_company() {
            if self.record.has_left() {
                self.set_aside(Notice::NewLife);
            }
            self.is_changed |= self.record.note_new_files(now.wall);
        }
        let has_arrived = |welcome: &mut super::Welcome| {
            welcome
                .servers
                .iter()
                .any(|server| list.members.servers().any(|ours| ours.id == server.id))
        };
        let welcome = self.welcome.take_if(has_arrived);
        let servers = welcome.as_ref().map_or(&[][..], |welcome| &welcome.servers);
        match moves::detect(self.settings.pool, list, &self.record, servers) {
            Some(Move::Cluster) => self.set_aside(Notice::Moved),
            Some(Move::Federation) => self.forget_other_areas(list),
            None => {}
        }
        // The old servers may only be down. When they return, this agent must not connect them with the new ones.
        if welcome.is_some_and(|welcome| welcome.trust == Trust::Configured) {
            self.record.drop_unlisted(list);
            self.is_changed = true;
        }
        let changes = self.record.update_keeping(now, list, &self.blocked);
        self.is_changed |= changes.is_changed;
        self.notices.extend(changes.new_ids.into_iter().map(|name| Notice::NewId { name }));
        self.unclear.extend(changes.unclear);
        self.unclear.extend(core::mem::take(&mut self.unanswered));
    }

    /// Begins an empty record, because the old one is about another cluster or another life of the machine.
    fn set_aside(&mut self, why: Notice) {
        self.record = Record::default();
        self.record.configure(self.settings.pool, self.config);
        self.targets = Targets::default();
        self.unclear.clear();
        self.unanswered.clear();
        self.questions.values_mut().for_each(|asked| *asked = Asked::Nothing);
        self.leaving = Leaving::default();
        self.set_aside = true;
        self.notices.push_back(why);
    }

    /// Forgets the servers of other datacenters or regions that the list does not contain.
    fn forget_other_areas(&mut self, list: &OwnList) {
        let Some(own) = list.own() else { return };
        let is_left_behind = |node: &&Node| {
            node.id.is_some() && !node.is_in(&own.area) && list.members.named(&node.name).is_none()
        };
        let names: Vec<_> =
            self.record.kept().filter(is_left_behind).map(|node| node.name.clone()).collect();
        let count = names.iter().filter(|name| self.forget(name)).count();
        if count > 0 {
            self.notices.push_back(Notice::OtherFederation { count });
        }
    }

    /// Returns whether a node is missing that may return soon.
    fn is_searching(&self, now: Instant) -> bool {
        now < self.lists.hurry_until && !self.missing.is_empty()
    }

    fn next_list(&mut self, now: Instant) -> Instant {
        now + if self.is_searching(now) { self.cut(LIST_OFTEN) } else { LIST_SLOWLY }
    }
}
