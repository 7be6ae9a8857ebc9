//! Which nodes the guard looks for, and when it asks each.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use rand::RngExt;
use snapshot_engine::Instant;

use super::answers::Reports;
use super::rate::{BURST, Budget, Rate, Role};
use super::target::{FIRST_WAIT, LAST_WAIT, Outcome, Purpose, Target};
use super::targets::{Key, Lane};
use super::{Agent, Asked, Guard, LastList, Next, Question};
use crate::{Member, Members, Node, Notice, Pool, Status, rules};

/// Maximum number of questions in progress in each lane: enough that a dead host costs no time, few enough for any
/// network.
const QUESTIONS_AT_ONCE: usize = 4;
/// Maximum number of configured addresses that are asked at once. The old addresses of five servers must not hide the new.
const SEEDS_AT_ONCE: usize = 8;
/// How long a client without a server waits before its first question. It serves nothing until it has one.
const FIRST_WAIT_WHEN_STRANDED: Duration = Duration::from_millis(250);

impl Guard {
    /// Looks for every missing node, and no longer for those that are found or left.
    pub(super) fn update_targets(&mut self, now: Instant, rate: Rate) {
        let earlier = core::mem::replace(&mut self.rate, rate);
        self.update_missing();
        self.update_missing_areas();
        if rate.role != Role::Stranded {
            self.reset_seeds();
        }
        if self.record.has_left() {
            self.targets.retain_nodes(|_, _| false);
            self.blocked.clear();
            let rejoins = self.config.rejoin_after_leave;
            return self.report_state(if rejoins {
                Notice::AgentLeftUntilRestart
            } else {
                Notice::AgentLeft
            });
        }
        let (record, missing) = (&self.record, &self.missing);
        self.targets.retain_nodes(|name, target| {
            let is_kept = || record.node(name).is_some_and(|node| node.status.is_kept());
            missing.contains(name) || (target.purpose == Purpose::Confirm && is_kept())
        });
        self.report_state(match self.missing.len() {
            0 => Notice::Whole,
            count => Notice::Missing { count },
        });
        if rate.is_more_urgent_than(earlier) {
            self.restart_search(now);
        }
        let mut new = Vec::new();
        for node in self.missing.iter().filter_map(|name| self.record.node(name)) {
            let lane = lane(self.settings.pool, node);
            let is_barred = || rules::check_before_asking(self.settings, node).is_some();
            match self.targets.node_mut(&node.name) {
                Some(target) if target.outcome != Outcome::Barred || is_barred() => {
                    target.lane = lane;
                }
                _ => new.push((Key::Node(node.name.clone()), lane)),
            }
        }
        let was_idle = self.targets.first_due(Lane::Others).is_none();
        for (key, lane) in new {
            self.targets.insert(key.clone(), Target::new(lane));
            self.begin_search(now, &key, lane);
        }
        if was_idle && self.targets.first_due(Lane::Others).is_some() {
            self.stagger(now);
        }
    }

    /// Finds the nodes that the guard looks for.
    pub(super) fn update_missing(&mut self) {
        let wants_clients = self.rate.role != Role::Client;
        let is_wanted = |node: &Node| {
            matches!(node.status, Status::Failed | Status::Removed)
                && (node.is_server || wants_clients)
        };
        let record = &self.record;
        self.missing.retain(|name| record.node(name).is_some_and(is_wanted));
        for node in record.kept().filter(|node| is_wanted(node)) {
            if !self.missing.contains(&node.name) {
                self.missing.insert(node.name.clone());
            }
        }
        self.doubted.retain(|name| self.missing.contains(name));
        self.blocked.retain(|name| self.missing.contains(name));
    }

    /// Reports each datacenter or region that is newly missing. An agent that has left needs none.
    fn update_missing_areas(&mut self) {
        let (Some((_, list)), record) = (&self.list, &self.record) else { return };
        let areas = if record.has_left() { BTreeSet::new() } else { record.missing_areas(list) };
        for area in areas.iter().filter(|area| !self.missing_areas.contains(**area)) {
            let failed = record.servers().filter(|node| node.status == Status::Failed);
            let there = failed.filter(|node| record.other_area(node, list) == Some(area));
            let servers = there.map(|node| node.name.clone()).collect();
            self.notices.push_back(Notice::AreaMissing { area: area.to_vec(), servers });
        }
        self.missing_areas = areas.into_iter().map(<[u8]>::to_vec).collect();
    }

    /// Stops looking for a node until the agent lists it as alive. Returns whether that is new.
    pub(super) fn forget(&mut self, name: &[u8]) -> bool {
        let is_new = self.record.forget(name);
        if is_new {
            self.is_changed = true;
            self.missing.remove(name);
            self.blocked.remove(name);
            self.targets.remove(&Key::Node(name.to_vec()));
        }
        is_new
    }

    /// Asks all missing nodes again without their back-off, because the earlier results no longer apply.
    pub(super) fn restart_search(&mut self, now: Instant) {
        self.question_budget = Budget::default();
        self.reset_seeds();
        let waiting = self.targets.nodes().filter(|(_, target)| target.purpose == Purpose::Find);
        let waiting: Vec<_> =
            waiting.map(|(name, target)| (Key::Node(name.to_vec()), target.lane)).collect();
        for (key, lane) in waiting {
            if let Some(target) = self.targets.get_mut(&key) {
                target.begin(Purpose::Find, FIRST_WAIT);
                target.outcome = Outcome::Open;
            }
            self.begin_search(now, &key, lane);
        }
        self.stagger(now);
    }

    /// Returns the next question that is due. Nodes that break a rule in any case are not asked.
    pub(super) fn poll_question(&mut self, now: Instant) -> Option<Next> {
        if !self.may_ask() {
            return None;
        }
        let own_addr = self.list()?.own()?.addr;
        if !self.unclear.is_empty() {
            let left = core::mem::take(&mut self.unclear);
            return Some(self.ask(own_addr, Asked::Own(left)));
        }
        if let Some((addr, asked)) = self.poll_announcement(now) {
            return Some(self.ask(addr, asked));
        }
        loop {
            let is_due = |lane: &Lane| self.lane_due(*lane).is_some_and(|due| due <= now);
            let lane = Lane::ALL.into_iter().find(is_due)?;
            let key = self.targets.pop(lane)?;
            let Some(addr) = self.addr_to_ask(now, &key) else { continue };
            let servers = core::mem::take(&mut self.targets.get_mut(&key)?.servers_to_ask);
            // A single round must end soon.
            if lane >= Lane::Answered && !self.run.once {
                let connections = u32::try_from(servers.len() + 1).unwrap_or(u32::MAX);
                self.question_budget.spend(now, self.rate.gap().saturating_mul(connections));
            }
            return Some(
                self.ask(addr, Asked::Target { key, lane, servers, reports: Reports::default() }),
            );
        }
    }

    /// Returns when there may be something to do without a result.
    pub(super) fn next_due(&self) -> Option<Instant> {
        let list = (self.agent == Agent::Idle).then_some(self.lists.due);
        let lanes = Lane::ALL.into_iter().filter(|_| self.may_ask());
        let questions = lanes.filter_map(|lane| self.lane_due(lane));
        let announcement = self.leaving.due.filter(|_| self.may_ask());
        questions.chain(announcement).chain(list).chain(self.seeds_due()).min()
    }

    /// Asks a node again after its back-off, if it is still looked for. A configured address waits for the next round.
    pub(super) fn retry(&mut self, now: Instant, key: &Key) {
        let share = self.share();
        let Some(target) = self.targets.get_mut(key) else { return };
        target.was_asked = true;
        if matches!(key, Key::Node(_)) {
            let share = if target.purpose == Purpose::Confirm { 1 } else { share };
            let wait = target.back_off() * share;
            let due = now + self.cut(wait);
            self.targets.schedule(key, due);
        }
    }

    /// Asks a node that has answered once more.
    pub(super) fn ask_again(&mut self, key: &Key, due: Instant) {
        let Some(target) = self.targets.get_mut(key) else { return };
        target.was_asked = false;
        if target.lane < Lane::Answered {
            // Each join of a client would make the answer of this server useless again.
            self.clients_wait_until = due + FIRST_WAIT;
        }
        self.targets.schedule(key, due);
    }

    /// Returns the factor by which this guard asks less often, because others ask the same nodes.
    pub(super) fn share(&self) -> u32 {
        if self.run.once { 1 } else { self.rate.share() }
    }

    /// Returns whether this target is being asked.
    pub(super) fn is_asking(&self, wanted: &Key) -> bool {
        self.questions
            .values()
            .any(|asked| matches!(asked, Asked::Target { key, .. } if key == wanted))
    }

    /// Schedules the first question to a node.
    fn begin_search(&mut self, now: Instant, key: &Key, lane: Lane) {
        let longest = FIRST_WAIT * self.share();
        let wait = match (self.rate.role, lane) {
            // Some guard asks soon, although each waits long.
            (Role::Client, _) => longest.mul_f64(self.random.random()),
            (Role::Stranded, Lane::Servers | Lane::Removed) => {
                self.cut(FIRST_WAIT_WHEN_STRANDED * self.share())
            }
            (Role::Server | Role::Stranded, Lane::Others) => FIRST_WAIT + self.cut(longest),
            _ => self.cut(longest),
        };
        if !self.is_asking(key) {
            self.targets.schedule(key, now + wait);
        }
        if lane != Lane::Others || self.lists.is_cheap() {
            self.lists.hurry_until = now + LAST_WAIT;
        }
    }

    /// Delays the first question to a client at random, so that thousands of guards do not ask at once.
    fn stagger(&mut self, now: Instant) {
        let gap = self.rate.gap();
        if gap > BURST && !self.run.once && self.question_budget.allows_at(BURST) <= now {
            self.question_budget.spend(now, gap.mul_f64(self.random.random()));
        }
    }

    /// Returns the address of a target that is due, or `None` if it is not to be asked.
    fn addr_to_ask(&mut self, now: Instant, key: &Key) -> Option<SocketAddr> {
        let name = match key {
            Key::Seed(addr) if self.wants_seeds() => return Some(*addr),
            Key::Seed(_) => {
                self.retry(now, key);
                return None;
            }
            Key::Node(name) => name,
        };
        let Some(node) = self.record.node(name) else {
            self.targets.remove(key);
            return None;
        };
        let is_successor = |member: &Member| member.addr == node.addr && member.name != node.name;
        if self.list().is_some_and(|list| list.members.alive().any(is_successor)) {
            // A member has taken over the address, so the node is not there.
            self.handle_target(now, key.clone(), None, None);
            return None;
        }
        let Some(reason) = rules::check_before_asking(self.settings, node) else {
            return Some(node.addr);
        };
        self.refuse(now, key, reason, &Members::default());
        None
    }

    /// Returns when the next question of a lane may start.
    fn lane_due(&self, lane: Lane) -> Option<Instant> {
        let due = self.targets.first_due(lane)?;
        let (mut running, mut checks_server) = (0, false);
        for asked in self.questions.values() {
            if let Asked::Target { lane: other, servers, .. } = asked {
                running += usize::from(*other == lane);
                checks_server |= *other < Lane::Answered && !servers.is_empty();
            }
        }
        match lane {
            Lane::Seeds => (running < SEEDS_AT_ONCE).then_some(due),
            _ if running >= QUESTIONS_AT_ONCE => None,
            Lane::Others if checks_server => None,
            Lane::Others => {
                Some(due.max(self.clients_wait_until).max(self.question_budget.allows_at(BURST)))
            }
            _ => Some(due),
        }
    }

    /// Returns whether a question may start. After a join, the next list may answer it.
    pub(super) fn may_ask(&self) -> bool {
        !self.is_joining() && self.lists.last == LastList::Complete
    }

    fn ask(&mut self, addr: SocketAddr, asked: Asked) -> Next {
        let question = Question(self.next_question);
        self.next_question += 1;
        self.questions.insert(question, asked);
        Next::Ask { question, addr }
    }
}

pub(super) fn lane(pool: Pool, node: &Node) -> Lane {
    match node.status {
        _ if pool == Pool::Serf || !node.is_server => Lane::Others,
        Status::Removed => Lane::Removed,
        _ => Lane::Servers,
    }
}
