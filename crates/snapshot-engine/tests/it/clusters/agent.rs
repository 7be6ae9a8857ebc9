//! An agent that uses the engine, its file and the rejoin as EMBEDDING.md says.

use std::collections::BTreeMap;
use std::time::Duration;

use snapshot_engine::{Attempt, Event, Identity, Instant, Next, Rejoin, UnixMillis};

use super::promises::Promises;
use super::{Node, Settings};
use crate::common::driver::{Driver, START, member};
use crate::common::policy;

/// The time after which a contact without an answer fails.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A running agent. Its times count from the beginning of the history.
pub(super) struct Agent {
    driver: Driver,
    rejoin: Rejoin,
    started: Duration,
    /// Its other members, each with the time of their last answer.
    pub(super) members: BTreeMap<Node, Duration>,
    /// The contacts that get no answer, each with its end.
    contacts: Vec<(Attempt, Duration)>,
    max_contacts: usize,
    promises: Promises,
}

/// What is left of a stopped agent.
#[derive(Default)]
pub(super) struct Remains {
    file: Option<Vec<u8>>,
    promises: Promises,
}

impl Agent {
    pub(super) fn start(own: Node, settings: &Settings, remains: Remains, now: Duration) -> Self {
        let policy = policy(|policy| {
            policy.identity = Identity::of_node(name(own)).unwrap();
            policy.failed_retention = settings.retention;
            policy.max_failed = settings.max_failed;
        });
        let Remains { file, mut promises } = remains;
        let driver =
            file.map_or_else(|| Driver::missing(&policy), |file| Driver::open(&policy, &file));
        let mut driver = driver.without_ledger();
        driver.now.wall = UnixMillis(START.0 + now.as_secs() * 1000);
        let mut rejoin = driver.engine.rejoin(driver.now, driver.now.wall.0 + own as u64);
        for seed in 0..settings.seeds {
            rejoin.add_seed(address(seed).as_bytes());
        }
        promises.start(settings, now);
        let (members, contacts, max_contacts) = (BTreeMap::new(), Vec::new(), settings.contacts);
        let mut agent =
            Self { driver, rejoin, started: now, members, contacts, max_contacts, promises };
        if settings.reports_own_join {
            agent.record(own, true);
        }
        agent
    }

    /// Kills the agent after its next write. The tests of snapshot-io cover the loss of unwritten events.
    pub(super) fn stop(mut self) -> Remains {
        self.driver.advance(self.driver.engine.policy().flush_interval);
        Remains { file: self.driver.disk.at_path().map(Vec::from), promises: self.promises }
    }

    /// Sets the clocks, makes the file operations that are due, and ends the contacts whose time is over.
    pub(super) fn advance_to(&mut self, now: Duration) {
        self.driver.wait_until(Instant(now.saturating_sub(self.started)));
        self.driver.run();
        self.promises.advance_to(now);
        for (attempt, _) in self.contacts.extract_if(.., |(_, end)| *end <= now) {
            self.rejoin.handle_result(self.driver.now.instant, attempt, false);
        }
    }

    /// Begins the contacts that are due, up to the first one that is answered. Returns its node.
    pub(super) fn dial(&mut self, answers: impl Fn(Node) -> bool) -> Option<Node> {
        let now = self.driver.now.instant;
        while self.contacts.len() < self.max_contacts
            && let Next::Try { attempt, addr, .. } = self.rejoin.poll(now)
        {
            let node = node_at(addr);
            if answers(node) {
                self.rejoin.handle_result(now, attempt, true);
                return Some(node);
            }
            self.contacts.push((attempt, self.started + now.0 + TIMEOUT));
        }
        None
    }

    /// Handles an answer of a node in the gossip, which makes it a member.
    pub(super) fn hear(&mut self, node: Node, now: Duration) {
        if self.members.insert(node, now).is_none() {
            self.record(node, true);
            self.promises.join(node);
        }
    }

    /// Handles that a member has failed.
    pub(super) fn lose(&mut self, node: Node) {
        self.members.remove(&node);
        self.record(node, false);
        self.promises.fail(node);
        if self.members.is_empty() {
            self.rejoin.handle_alone(self.driver.now.instant);
            self.promises.alone();
        }
    }

    pub(super) const fn promises(&self) -> &Promises {
        &self.promises
    }

    fn record(&mut self, node: Node, is_alive: bool) {
        let (name, addr) = (name(node), address(node));
        let member = member(&name, &addr);
        let event = if is_alive { Event::MemberJoin(member) } else { Event::MemberFailed(member) };
        self.rejoin.handle_event(self.driver.now.instant, &event);
        self.driver.record(event);
    }
}

fn name(node: Node) -> String {
    format!("node-{node}")
}

fn address(node: Node) -> String {
    format!("10.0.0.{node}:7946")
}

fn node_at(addr: &[u8]) -> Node {
    str::from_utf8(addr).unwrap().split(['.', ':']).nth(3).unwrap().parse().unwrap()
}
