//! The nodes to contact after a restart, and their order.
#![expect(clippy::format_collect, reason = "a few short lines")]

use std::collections::BTreeSet;

use test_support::Rng;

use crate::common::decode;
use snapshot_engine::{Mode, Name, State, UnixMillis};

fn state(lines: &str) -> State {
    decode(lines.as_bytes(), Mode::Hardened, false).0
}

/// Returns the candidates as `name@addr`, failed ones with their time.
fn names(state: &State, own: Option<&str>, seed: u64) -> Vec<String> {
    let own = own.map(|own| Name::new(own.as_bytes()).unwrap());
    let candidates = state.rejoin_candidates(own, seed);
    let shown = candidates.map(|node| {
        let at = node.failed.map(|UnixMillis(at)| format!(" {at}")).unwrap_or_default();
        format!("{}@{}{at}", node.name, node.addr)
    });
    shown.collect()
}

fn check(lines: &str, own: Option<&str>, expect: &[&str]) {
    for seed in 0..8 {
        assert_eq!(names(&state(lines), own, seed), expect, "{lines:?}");
    }
}

#[test]
fn failed_candidates_come_last_and_newest_first() {
    check("", None, &[]);
    check("alive: a h:1\n", None, &["a@h:1"]);
    check("alive: a h:1\nnot-alive: a\n", None, &[]);
    let failed = "#@failed: x h:1 5\n#@failed: y h:2 9\n#@failed: z h:3 7\n";
    check(failed, None, &["y@h:2 9", "z@h:3 7", "x@h:1 5"]);
    check(&format!("{failed}alive: a h:4\n"), None, &["a@h:4", "y@h:2 9", "z@h:3 7", "x@h:1 5"]);
    check(&format!("{failed}alive: y h:4\n"), None, &["y@h:4", "z@h:3 7", "x@h:1 5"]);
    check(&format!("{failed}leave\n"), None, &[]);
}

#[test]
fn a_node_does_not_contact_itself() {
    let lines = "alive: a h:1\n#@failed: b h:2 5\n";
    check(lines, Some("a"), &["b@h:2 5"]);
    check(lines, Some("b"), &["a@h:1"]);
    check(lines, Some("A"), &["a@h:1", "b@h:2 5"]);
    check(lines, Some(""), &["a@h:1", "b@h:2 5"]);
}

#[test]
fn every_seed_gives_another_order_of_the_same_nodes() {
    let nodes = 20;
    let mut lines: String = (0..30).map(|number| format!("alive: n{number:02} h:1\n")).collect();
    // Some places are unused.
    lines.extend((nodes..30).map(|number| format!("not-alive: n{number:02}\n")));
    lines += "#@failed: f h:1 7\n";
    let state = state(&lines);
    let all: BTreeSet<_> =
        (0..nodes).map(|number| format!("n{number:02}@h:1")).chain(["f@h:1 7".into()]).collect();
    let mut orders = BTreeSet::new();
    let mut first = BTreeSet::new();
    for seed in 0..200 {
        let order = names(&state, None, seed);
        assert_eq!(order, names(&state, None, seed), "a seed gives one order");
        assert_eq!((order.len(), order.last()), (nodes + 1, Some(&"f@h:1 7".to_owned())));
        assert_eq!(order.iter().cloned().collect::<BTreeSet<_>>(), all);
        first.insert(order[0].clone());
        orders.insert(order);
    }
    assert_eq!(orders.len(), 200);
    assert_eq!(first.len(), nodes, "every node comes first for some seed");
}

#[test]
fn the_order_is_uniform() {
    let state = state(&(0..4).map(|number| format!("alive: n{number} h:1\n")).collect::<String>());
    let (mut places, mut dice) = ([[0_u32; 4]; 4], Rng::new(1));
    for _ in 0..4000 {
        for (place, name) in names(&state, None, dice.index(1 << 30) as u64).iter().enumerate() {
            places[place][usize::from(name.as_bytes()[1] - b'0')] += 1;
        }
    }
    // About 1000 each. The seeds are fixed, so this cannot fail by chance.
    assert!(places.iter().flatten().all(|times| (880..1120).contains(times)), "{places:?}");
}
