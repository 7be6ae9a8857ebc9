//! Compares random histories with a model of the rule.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::mem::take;
use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::{Just, ProptestConfig, Strategy, any, prop_oneof};
use proptest::sample::select;
use proptest::test_runner::{RngSeed, TestRunner};
use snapshot_engine::{Event, Identity, Policy, UnixMillis};
use snapshot_model::Model;

use crate::common::driver::{Driver, START, member};
use crate::common::{model_of, policy, rules_of, sealed};

const SECOND: Duration = Duration::from_secs(1);
const NAMES: [&str; 7] = ["own", "a", "b", "c", "d", "e", "f"];

/// The options of one run of the host.
#[derive(Clone, Copy, Debug)]
struct Settings {
    after_seconds: Option<u64>,
    has_identity: bool,
    rejoin_after_leave: bool,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    /// A node joins at one of two addresses.
    Join(&'static str, bool),
    Fail(&'static str),
    Remove(&'static str),
    Reap(&'static str),
    /// All peers fail.
    Isolate,
    Leave,
    /// This many seconds pass, in which the host polls.
    Run(u64),
    /// This many seconds pass, in which the host does not poll.
    Stall(u64),
    /// A rewrite begins, and makes this many calls.
    Rewrite(usize),
}

/// One run: its options, what happens, and whether it ends with a kill.
type Run = (Settings, Vec<Step>, bool);

struct Host {
    settings: Settings,
    driver: Driver,
    nodes: Model,
    rule: Rule,
    /// The nodes that have been alive ever since the start.
    stayed: BTreeSet<Vec<u8>>,
    has_left: bool,
    failed_by_rule: usize,
}

/// The model of the rule.
#[derive(Clone, Default)]
struct Rule {
    missing: Vec<Vec<u8>>,
    joined: BTreeSet<&'static str>,
    seconds_with_peer: u64,
}

impl Rule {
    fn has_peer(&self, settings: Settings) -> bool {
        if settings.has_identity {
            self.joined.iter().any(|name| *name != "own")
        } else {
            self.joined.len() > 1
        }
    }

    fn wait(&mut self, settings: Settings, seconds: u64) {
        self.seconds_with_peer += seconds * u64::from(self.has_peer(settings));
    }

    /// Returns the nodes that fail now.
    fn poll(&mut self, settings: Settings) -> Vec<Vec<u8>> {
        let is_over = settings.after_seconds.is_some_and(|it| self.seconds_with_peer >= it);
        if is_over && self.has_peer(settings) { take(&mut self.missing) } else { Vec::new() }
    }
}

impl Host {
    fn start(settings: Settings, max_failed: usize, file: &[u8], wall: UnixMillis) -> Self {
        let policy = policy(|policy| {
            policy.fail_missing_after = settings.after_seconds.map(Duration::from_secs);
            policy.rejoin_after_leave = settings.rejoin_after_leave;
            policy.max_failed = max_failed;
            if settings.has_identity {
                policy.identity = Identity::of_node("own").unwrap();
            }
        });
        let mut driver = Driver::open(&policy, file).without_ledger();
        driver.now.wall = wall;
        if settings.rejoin_after_leave && file.windows(7).any(|it| it == b"\nleave\n") {
            driver.engine.handle_ignored_leave();
        }
        let nodes = read(file, &policy);
        let others = nodes.alive.keys().filter(|name| !settings.has_identity || *name != b"own");
        let missing = others.cloned().collect();
        let rule = Rule { missing, ..Rule::default() };
        Self {
            settings,
            driver,
            stayed: nodes.alive.keys().cloned().collect(),
            nodes,
            rule,
            has_left: false,
            failed_by_rule: 0,
        }
    }

    fn apply(&mut self, step: Step) {
        match step {
            Step::Join(name, has_moved) => {
                let addr = format!("{name}.example:{}", if has_moved { 2 } else { 1 });
                self.record(name, Event::MemberJoin(member(name, &addr)));
            }
            Step::Fail(name) => self.record(name, Event::MemberFailed(member(name, "other:9"))),
            Step::Remove(name) => self.record(name, Event::MemberLeave(member(name, "other:9"))),
            Step::Reap(name) => self.record(name, Event::MemberReap(member(name, "other:9"))),
            Step::Isolate => {
                for name in self.rule.joined.clone().into_iter().filter(|name| *name != "own") {
                    self.apply(Step::Fail(name));
                }
            }
            Step::Leave => self.leave(),
            Step::Run(seconds) => self.run(seconds),
            Step::Stall(seconds) => {
                self.rule.wait(self.settings, seconds);
                self.driver.wait(Duration::from_secs(seconds));
            }
            Step::Rewrite(calls) => {
                self.run(0);
                self.driver.engine.request_rewrite();
                for _ in 0..calls {
                    self.driver.step();
                }
            }
        }
        assert_eq!(model_of(self.driver.engine.state()), self.nodes, "after {step:?}");
        let members: BTreeSet<_> =
            self.driver.engine.members().map(|it| it.name().to_string()).collect();
        assert!(
            self.has_left || members.iter().eq(&self.rule.joined),
            "{members:?} after {step:?}"
        );
    }

    fn record(&mut self, name: &'static str, event: Event<'_>) {
        self.driver.record(event);
        if self.has_left {
            return;
        }
        let key = name.as_bytes();
        let Rule { missing, joined, .. } = &mut self.rule;
        missing.retain(|other| other != key);
        joined.remove(name);
        joined.extend(matches!(event, Event::MemberJoin(_)).then_some(name));
        match event {
            Event::MemberJoin(member) => {
                self.nodes.failed.remove(key);
                self.nodes.alive.insert(key.into(), member.addr().as_bytes().into());
            }
            Event::MemberReap(_) if !self.nodes.alive.contains_key(key) => {}
            Event::MemberFailed(_) | Event::MemberReap(_) => self.fail(key, self.driver.now.wall.0),
            _ => {
                self.stayed.remove(key);
                self.nodes.alive.remove(key);
                self.nodes.failed.remove(key);
            }
        }
    }

    fn fail(&mut self, name: &[u8], wall: u64) {
        self.stayed.remove(name);
        let Model { alive, failed, .. } = &mut self.nodes;
        let addr = alive.remove(name).unwrap_or(b"other:9".into());
        failed.entry(name.into()).or_insert((addr, wall));
        if failed.len() > self.driver.engine.policy().max_failed {
            let oldest = failed.iter().map(|(name, (_, at))| (*at, name.clone())).min();
            failed.remove(&oldest.unwrap().1);
        }
    }

    fn leave(&mut self) {
        self.driver.record(Event::Leave);
        (self.has_left, self.rule) = (true, Rule::default());
        if !self.settings.rejoin_after_leave {
            (self.nodes, self.stayed) = Default::default();
        }
    }

    /// The model looks at each second, but the engine is polled only when it asks for that.
    fn run(&mut self, seconds: u64) {
        for second in 0..=seconds {
            self.rule.wait(self.settings, second.min(1));
            for name in self.rule.poll(self.settings) {
                self.failed_by_rule += 1;
                self.fail(&name, self.driver.now.wall.0 + second * 1000);
            }
        }
        self.driver.advance(Duration::from_secs(seconds));
    }

    /// Returns the file that the next run finds.
    fn stop(&mut self, is_killed: bool) -> Vec<u8> {
        if !is_killed {
            self.run(0);
            self.driver.assert_settled();
        }
        let file = self.driver.disk.at_path().unwrap().to_vec();
        let found = read(&file, self.driver.engine.policy());
        assert!(is_killed || found == self.nodes, "{found:?} instead of {:?}", self.nodes);
        assert!(self.stayed.iter().all(|name| found.alive.contains_key(name)), "{found:?}");
        file
    }
}

fn read(file: &[u8], policy: &Policy) -> Model {
    snapshot_model::replay(file, &rules_of(policy))
}

fn runs() -> impl Strategy<Value = Vec<Run>> {
    let after = select(&[None, Some(0), Some(3), Some(3), Some(10)]);
    let settings = (after, any::<[bool; 2]>()).prop_map(|(after_seconds, [one, other])| Settings {
        after_seconds,
        has_identity: one,
        rejoin_after_leave: other,
    });
    let step = prop_oneof![
        16 => (select(&NAMES), any::<bool>()).prop_map(|(name, moved)| Step::Join(name, moved)),
        3 => select(&NAMES).prop_map(Step::Fail),
        2 => select(&NAMES).prop_map(Step::Remove),
        1 => select(&NAMES).prop_map(Step::Reap),
        3 => Just(Step::Isolate),
        1 => Just(Step::Leave),
        10 => (0..7_u64).prop_map(Step::Run),
        4 => (1..7_u64).prop_map(Step::Stall),
        4 => (1..14_usize).prop_map(Step::Rewrite),
    ];
    vec((settings, vec(step, 0..20), any::<bool>()), 1..5)
}

#[test]
fn the_engine_fails_the_nodes_that_the_model_fails() {
    let (cases, failed_by_rule) = (test_support::rounds(3000), Cell::new(0));
    let config = ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    let histories = (select(&[0, 2, 10_000, 10_000]), runs());
    let result = TestRunner::new(config).run(&histories, |(max_failed, runs)| {
        let lines = NAMES.map(|name| format!("alive: {name} {name}.example:1\n")).concat();
        let (mut file, mut wall) = (sealed(format!("#@format: 1\n{lines}").as_bytes()), START);
        for (settings, steps, is_killed) in runs {
            let mut host = Host::start(settings, max_failed, &file, wall);
            for step in steps {
                host.apply(step);
            }
            file = host.stop(is_killed);
            host.driver.wait(SECOND);
            wall = host.driver.now.wall;
            failed_by_rule.set(failed_by_rule.get() + host.failed_by_rule);
        }
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("{error}"));
    assert!(failed_by_rule.get() > cases as usize, "only {} nodes", failed_by_rule.get());
}
