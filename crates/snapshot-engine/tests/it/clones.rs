//! A clone of an engine behaves like the original.

use std::ops::Range;
use std::time::Duration;

use proptest::prelude::*;
use snapshot_engine::{
    Effect, Engine, Event, LogStart, Member, Now, Outcome, Policy, State, UnixMillis,
};

/// What a host does with an engine.
#[derive(Clone, Debug)]
enum Step {
    /// Events of one kind for the nodes with these numbers. A port of more digits moves a node in memory.
    Members(Kind, Range<usize>, u16),
    User(u64),
    Leave,
    /// Ends the call in progress with this result and begins the next one, at most this often.
    Calls(usize, Outcome),
    Wait(Duration),
    Sync,
    Rewrite,
    /// Reads the state, which ends a burst.
    Look,
}

type Kind = for<'a> fn(&Member<'a>) -> Event<'a>;

fn join<'a>(member: &Member<'a>) -> Event<'a> {
    Event::MemberJoin(*member)
}

fn fail<'a>(member: &Member<'a>) -> Event<'a> {
    Event::MemberFailed(*member)
}

fn leave<'a>(member: &Member<'a>) -> Event<'a> {
    Event::MemberLeave(*member)
}

#[derive(Clone)]
struct Host {
    engine: Engine,
    now: Now,
    call: Option<Effect>,
    name_bytes: usize,
}

impl Host {
    /// Takes a step, and returns the calls that were begun.
    fn take(&mut self, step: &Step) -> Vec<Effect> {
        let Self { engine, now, call, name_bytes } = self;
        let mut begun = Vec::new();
        match *step {
            Step::Members(event, ref numbers, port) => {
                let (start, addr) = ("n".repeat(*name_bytes), format!("10.0.0.1:{port}"));
                for number in numbers.clone() {
                    let name = format!("{number}{start}");
                    engine.handle_event(*now, event(&Member::of(&name, &addr).unwrap()));
                }
            }
            Step::User(time) => _ = engine.handle_event(*now, Event::User(time.into())),
            Step::Leave => _ = engine.handle_event(*now, Event::Leave),
            Step::Calls(count, outcome) => {
                for _ in 0..count {
                    if let Some(call) = call.take() {
                        let outcome = if call == Effect::Pause { Outcome::Done } else { outcome };
                        engine.handle_outcome(*now, call, outcome);
                    }
                    *call = engine.poll_effect(*now);
                    begun.extend(call.clone());
                }
            }
            Step::Wait(time) => {
                let wall = UnixMillis(now.wall.0 + time.as_secs() * 1000);
                *now = Now { instant: now.instant + time, wall };
            }
            Step::Sync => _ = engine.request_sync(),
            Step::Rewrite => _ = engine.request_rewrite(),
            Step::Look => _ = engine.state(),
        }
        begun
    }
}

/// Takes the steps on two hosts, of which one is replaced by its clone before each step. Returns the `Debug` of each
/// clone.
fn check(name_bytes: usize, steps: &[Step]) -> Vec<String> {
    let policy = Policy::default();
    let start = || Host {
        engine: Engine::new(policy.clone(), State::new(&policy, 7), LogStart::Missing),
        now: Now::default(),
        call: None,
        name_bytes,
    };
    let (mut original, mut clone, mut shown) = (start(), start(), Vec::new());
    let end = [Step::Rewrite, Step::Calls(1000, Outcome::Done)];
    for (at, step) in steps.iter().chain(&end).enumerate() {
        clone = Host::clone(&clone);
        shown.push(format!("{:?}", clone.engine));
        assert!(clone.take(step) == original.take(step), "other calls in step {at}");
        // None of these ends a burst.
        let seen = |engine: &Engine| (engine.progress(), engine.health(), engine.poll_timeout());
        assert_eq!(seen(&clone.engine), seen(&original.engine), "step {at}");
    }
    assert_eq!(clone.engine.stats(), original.engine.stats());
    assert_eq!(clone.engine.state(), original.engine.state());
    assert!(clone.engine.rejoin_candidates(1).eq(original.engine.rejoin_candidates(1)));
    shown
}

fn step(nodes: usize) -> impl Strategy<Value = Step> {
    let kinds = prop::sample::select(vec![join as Kind, join, fail, leave]);
    let numbers = (0..nodes, prop_oneof![1..20_usize, 1..nodes]);
    let members = (kinds, numbers, prop_oneof![Just(1), Just(65_535)]);
    let failure = prop::sample::select(vec![Outcome::Failed, Outcome::NoSpace]);
    prop_oneof![
        40 => members.prop_map(|(kind, (from, len), port)| Step::Members(kind, from..from + len, port)),
        40 => (1..8_usize).prop_map(|count| Step::Calls(count, Outcome::Done)),
        4 => failure.prop_map(|outcome| Step::Calls(1, outcome)),
        5 => (0..100_u64).prop_map(Step::User),
        8 => prop_oneof![0..10_u64, 0..400_000_u64].prop_map(|seconds| Step::Wait(Duration::from_secs(seconds))),
        5 => Just(Step::Sync),
        8 => Just(Step::Rewrite),
        3 => Just(Step::Look),
        1 => Just(Step::Leave),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn a_clone_behaves_like_the_original_from_any_point(
        name_bytes in prop_oneof![Just(8), Just(400)],
        steps in prop::collection::vec(step(500), 0..50),
    ) {
        check(name_bytes, &steps);
    }
}

/// The nodes take 5 MB, so that they are in several large pages. Most of them go during the scan, which frees chunks and
/// whole pages before and after its position.
#[test]
fn a_clone_continues_a_burst_and_a_rewrite_of_nodes_in_large_pages() {
    const NODES: usize = 5000;
    let mut steps =
        vec![Step::Members(join, 0..NODES, 1), Step::Calls(1000, Outcome::Done), Step::Rewrite];
    for from in (0..NODES).step_by(500) {
        steps.extend([
            Step::Calls(15, Outcome::Done),
            Step::Members(leave, from..from + 490, 1),
            Step::Members(leave, NODES - from - 300..NODES - from, 1),
            Step::Members(join, from..from + 7, 65_535),
        ]);
    }
    steps.extend(std::iter::repeat_n(Step::Calls(2, Outcome::Done), 100));
    let shown = check(1000, &steps);
    let was_cloned =
        |parts: &[&str]| shown.iter().any(|text| parts.iter().all(|part| text.contains(part)));
    assert!(was_cloned(&["has_deferred_events: true", "rewrite: Scanning"]));
    assert!(was_cloned(&["rewrite: Ending", "is_call_in_progress: true"]));
}
