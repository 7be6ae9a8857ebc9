//! The join of a node whose answer passes the rules.

use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use snapshot_engine::Instant;

use super::answers::{ANSWER_IS_FRESH, Judgement};
use super::target::{FIRST_CONFIRMATION, Outcome, Purpose, Target};
use super::targets::{Key, Lane};
use super::{Agent, Guard, LastList, Verified, Welcome};
use crate::rules::Trust;
use crate::{Member, Notice};

/// How old the list may be at a join. Another guard may have joined the same node in the meantime.
const LIST_IS_FRESH: Duration = Duration::from_millis(300);
/// How long the agent gets after a join to learn of the members there, so that they are not joined one by one.
const LIST_AFTER_JOIN: Duration = Duration::from_secs(1);

/// A join that is about to start, or in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Attempt {
    pub(super) key: Key,
    name: Vec<u8>,
    pub(super) addr: SocketAddr,
    pub(super) welcome: Welcome,
}

impl Attempt {
    /// Returns the join of a node that is a member already.
    pub(super) fn of_member(Member { name, addr, .. }: Member) -> Self {
        let welcome = Welcome { servers: Vec::new(), trust: Trust::Known };
        Self { key: Key::Node(name.clone()), name, addr, welcome }
    }
}

impl Guard {
    /// Handles the result of a join. A success does not make the node a member; the next list does.
    pub fn handle_join(&mut self, now: Instant, success: bool) {
        let Agent::Joining(attempt) = core::mem::replace(&mut self.agent, Agent::Idle) else {
            return;
        };
        let Attempt { key, name, addr, welcome } = attempt;
        self.lists.last = LastList::Awaited;
        self.lists.due = now + self.cut(LIST_AFTER_JOIN);
        if success {
            self.leaving.note_join();
        }
        let Some(target) = self.targets.get_mut(&key) else { return };
        if !success {
            target.report(Notice::JoinFailed { name, addr }, &mut self.notices);
            return self.retry(now, &key);
        }
        if target.purpose == Purpose::Confirm {
            // Joined again: the next confirmation comes after a longer time.
            let due = now + target.back_off();
            target.was_asked = false;
            return self.targets.schedule(&key, due);
        }
        if let Key::Seed(_) = key {
            target.purpose = Purpose::Watch;
            self.notices.push_back(Notice::JoinedSeed { name: name.clone(), addr });
            self.targets.insert(Key::Node(name.clone()), Target::new(Lane::Servers));
        } else {
            if welcome.trust == Trust::Vouched && !welcome.servers.is_empty() {
                let servers = welcome.servers.into_iter().map(|server| server.name).collect();
                self.notices.push_back(Notice::Vouched { servers });
            }
            self.notices.push_back(Notice::Joined { name: name.clone(), addr });
        }
        let key = Key::Node(name);
        if let Some(target) = self.targets.get_mut(&key) {
            target.begin(Purpose::Confirm, 2 * FIRST_CONFIRMATION);
        }
        self.targets.schedule(&key, now + FIRST_CONFIRMATION);
    }

    /// Joins a node if all rules hold with a list and an answer that are both recent. Otherwise, gets a new one.
    pub(super) fn join_if_fresh(&mut self, now: Instant, answer: Verified) {
        let key = &answer.key;
        let welcome = match self.judge(now, &answer) {
            None => return,
            Some(Judgement::Refuse(reason)) => return self.refuse(now, key, reason, &answer.there),
            Some(Judgement::AskServers(servers)) => {
                if let Some(target) = self.targets.get_mut(key) {
                    target.servers_to_ask = servers;
                }
                return self.ask_again(key, now);
            }
            Some(Judgement::Join(welcome)) => welcome,
        };
        self.set_blocked(key, false);
        let (name, is_joining) = (answer.name().to_vec(), self.is_joining());
        let (Some(addr), Some((listed_at, _))) = (self.addr(key), &self.list) else { return };
        let is_list_old = self.agent == Agent::Listing
            || self.lists.last != LastList::Complete
            || *listed_at + LIST_IS_FRESH < now;
        let Some(target) = self.targets.get_mut(key) else { return };
        target.outcome = Outcome::Fit;
        if self.run.dry_run {
            let notice = match key {
                Key::Node(_) => Notice::WouldJoin { name, addr },
                Key::Seed(_) => Notice::WouldJoinSeed { addr },
            };
            target.report(notice, &mut self.notices);
            self.retry(now, key);
        } else if is_joining {
            // The join in progress may include it.
            self.ask_again(key, now + LIST_AFTER_JOIN);
        } else if answer.at + ANSWER_IS_FRESH < now {
            self.ask_again(key, now);
        } else if is_list_old {
            self.lists.due = now;
            self.verified = Some(answer);
        } else {
            self.agent = Agent::Ready(Attempt { key: answer.key, name, addr, welcome });
        }
    }

    /// Returns whether a node is about to be joined. Then no other is asked, because its answer may soon be different.
    pub(super) const fn is_joining(&self) -> bool {
        self.verified.is_some() || matches!(self.agent, Agent::Ready(_) | Agent::Joining(_))
    }

    pub(super) fn addr(&self, key: &Key) -> Option<SocketAddr> {
        match key {
            Key::Node(name) => self.record.node(name).map(|node| node.addr),
            Key::Seed(addr) => Some(*addr),
        }
    }
}
