//! An agent that uses the engine, its file and the rejoin as EMBEDDING.md says.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use snapshot_engine::{Attempt, Event, Identity, Instant, Next, Rejoin, UnixMillis};

use super::promises::Promises;
use super::{DAY, Node, Place, Settings};
use crate::common::driver::{Driver, START, member};
use crate::common::{policy, without_order};

/// The time after which a contact without an answer fails.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A running agent. Its times count from the beginning of the history.
pub(super) struct Agent {
    driver: Driver,
    rejoin: Rejoin,
    started: Duration,
    /// Its other members, each with its address and the time of its last answer.
    pub(super) members: BTreeMap<Node, (Place, Duration)>,
    /// The contacts that get no answer, each with its end.
    contacts: Vec<(Attempt, Duration)>,
    /// The nodes that the gossip will reap, each with the time of its failure.
    failed: VecDeque<(Duration, Node)>,
    settings: Settings,
    promises: Promises,
}

/// What is left of a stopped agent.
#[derive(Default)]
pub(super) struct Remains {
    file: Option<Vec<u8>>,
    promises: Promises,
}

#[derive(Clone, Copy)]
enum Change {
    Join,
    Failed,
    Reap,
}

impl Agent {
    pub(super) fn start(
        own: Node,
        place: Place,
        settings: &Settings,
        remains: Remains,
        now: Duration,
    ) -> Self {
        let policy = policy(|policy| {
            if settings.has_identity {
                policy.identity = Identity::of_node(name(own)).unwrap();
            }
            policy.failed_retention = settings.retention;
            policy.max_failed = settings.max_failed;
        });
        let Remains { file, mut promises } = remains;
        let driver =
            file.map_or_else(|| Driver::missing(&policy), |file| Driver::open(&policy, &file));
        let mut driver = driver.without_ledger();
        driver.now.wall = UnixMillis(START.0 + now.as_secs() * 1000);
        let (time, seed) = (driver.now, driver.now.wall.0 + own as u64);
        let mut rejoin = if settings.has_order {
            driver.engine.rejoin(time, seed)
        } else {
            without_order(&mut driver.engine).rejoin(time, seed)
        };
        for seed in 0..settings.seeds {
            rejoin.add_seed(address(seed).as_bytes());
        }
        promises.start(settings, now);
        let ((members, contacts, failed), settings) = (Default::default(), *settings);
        let mut agent =
            Self { driver, rejoin, started: now, members, contacts, failed, settings, promises };
        if settings.reports_own_join {
            agent.record(own, place, Change::Join);
        }
        agent
    }

    /// Ends the agent after its next write. The tests of snapshot-io cover the loss of unwritten events.
    pub(super) fn stop(mut self) -> Remains {
        if self.settings.closes {
            self.driver.engine.handle_close();
        }
        self.driver.advance(self.driver.engine.policy().flush_interval);
        Remains { file: self.driver.disk.at_path().map(Vec::from), promises: self.promises }
    }

    /// Sets the clocks, makes the file operations that are due, and ends the contacts and the failed nodes whose time
    /// is over.
    pub(super) fn advance_to(&mut self, now: Duration) {
        self.driver.wait_until(Instant(now.saturating_sub(self.started)));
        self.driver.run();
        self.promises.advance_to(now);
        for (attempt, _) in self.contacts.extract_if(.., |(_, end)| *end <= now) {
            self.rejoin.handle_result(self.driver.now.instant, attempt, false);
        }
        while let Some(&(_, node)) = self.failed.front().filter(|it| it.0 + DAY <= now) {
            self.failed.pop_front();
            self.record(node, node, Change::Reap);
        }
    }

    /// Begins the contacts that are due, up to the first one that is answered. Returns the node that has answered,
    /// which may be another one than expected, or the agent itself.
    pub(super) fn dial(&mut self, answers: impl Fn(Place) -> Option<Node>) -> Option<Node> {
        let now = self.driver.now.instant;
        while self.contacts.len() < self.settings.contacts
            && let Next::Try { attempt, addr, .. } = self.rejoin.poll(now)
        {
            if let Some(node) = answers(place_of(addr)) {
                self.rejoin.handle_result(now, attempt, true);
                return Some(node);
            }
            self.contacts.push((attempt, self.started + now.0 + TIMEOUT));
        }
        None
    }

    /// Handles an answer of a node in the gossip, which makes it a member.
    pub(super) fn hear(&mut self, node: Node, place: Place, now: Duration) {
        if self.members.insert(node, (place, now)).is_none_or(|(last, _)| last != place) {
            self.join(node, place);
        }
    }

    /// Handles the join of another node.
    pub(super) fn join(&mut self, node: Node, place: Place) {
        self.record(node, place, Change::Join);
        self.failed.retain(|it| it.1 != node);
        self.promises.join(node, place);
    }

    /// Handles that a member has failed.
    pub(super) fn lose(&mut self, node: Node) {
        let (place, _) = self.members.remove(&node).unwrap();
        self.record(node, place, Change::Failed);
        if self.settings.reaps {
            self.failed.push_back((self.started + self.driver.now.instant.0, node));
        }
        self.promises.fail(node);
    }

    pub(super) const fn promises(&self) -> &Promises {
        &self.promises
    }

    fn record(&mut self, node: Node, place: Place, change: Change) {
        let (name, addr) = (name(node), address(place));
        let member = member(&name, &addr);
        let event = match change {
            Change::Join => Event::MemberJoin(member),
            Change::Failed => Event::MemberFailed(member),
            Change::Reap => Event::MemberReap(member),
        };
        self.rejoin.handle_event(self.driver.now.instant, &event);
        self.driver.record(event);
    }
}

fn name(node: Node) -> String {
    format!("node-{node}")
}

fn address(place: Place) -> String {
    format!("10.0.0.{place}:7946")
}

fn place_of(addr: &[u8]) -> Place {
    str::from_utf8(addr).unwrap().split(['.', ':']).nth(3).unwrap().parse().unwrap()
}
