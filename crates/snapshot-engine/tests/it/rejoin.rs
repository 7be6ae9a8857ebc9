//! Simulates clusters that start in any order, and compares our rule for rejoining with Serf's.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::common::decode;
use proptest::bool::weighted;
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, prop_assert_eq, prop_oneof, proptest};
use snapshot_engine::{
    Candidate, Engine, Event, Instant, LogStart, Member, Membership, Mode, Next, Now, Policy,
    Rejoin, State,
};
use snapshot_format::{Addr, Name, Record};
use test_support::Rng;

/// Nodes that start one by one, each with a snapshot that names some others.
struct Cluster {
    contacts: Vec<Vec<usize>>,
    /// The partition of each node that has started.
    island: Vec<Option<usize>>,
    rejoins: Vec<Option<Rejoin>>,
    attempts: usize,
}

fn name(node: usize) -> Vec<u8> {
    format!("n{node}").into_bytes()
}

fn rejoin(contacts: &[usize], seed: u64, now: Instant) -> Rejoin {
    let mut state = State::new(&Policy::default(), seed);
    for &node in contacts {
        let (name, addr) = (name(node), format!("10.0.0.{node}:7946"));
        let (name, addr) = (Name::new(&name).unwrap(), Addr::new(addr.as_bytes()).unwrap());
        state.apply(&Record::Alive { name, addr });
    }
    Rejoin::new(state.rejoin_candidates(None, seed), seed, now)
}

impl Cluster {
    fn new(contacts: Vec<Vec<usize>>) -> Self {
        let count = contacts.len();
        Self { contacts, island: vec![None; count], rejoins: vec![None; count], attempts: 0 }
    }

    /// Merges the partitions of two nodes. All members learn of each other.
    fn meet(&mut self, one: usize, other: usize, now: Instant) {
        let (Some(kept), Some(gone)) = (self.island[one], self.island[other]) else { return };
        for island in self.island.iter_mut().flatten().filter(|island| **island == gone) {
            *island = kept;
        }
        let members: Vec<_> =
            (0..self.island.len()).filter(|&node| self.island[node] == Some(kept)).collect();
        for &node in &members {
            for &member in members.iter().filter(|member| **member != node) {
                if let Some(rejoin) = &mut self.rejoins[node] {
                    rejoin.handle_member(now, &name(member), Membership::Alive);
                }
            }
        }
    }

    fn islands(&self) -> usize {
        self.island.iter().flatten().collect::<BTreeSet<_>>().len()
    }

    /// Starts the nodes by Serf's rule: each tries its contacts in order and stops at the first success. Returns the
    /// number of partitions.
    fn by_serfs_rule(&mut self, order: &[usize]) -> usize {
        for &node in order {
            self.island[node] = Some(node);
            let found = self.contacts[node]
                .iter()
                .find(|contact| self.island[**contact].is_some())
                .copied();
            if let Some(found) = found {
                self.meet(found, node, Instant::default());
            }
        }
        self.islands()
    }

    /// Starts the nodes by our rule, `gap` apart, until all are done or the limit is reached. Returns the number of
    /// partitions.
    fn by_our_rule(&mut self, order: &[usize], gap: Duration, limit: Duration) -> usize {
        let mut started = 0;
        let mut now = Instant::default();
        let next_start = |started: usize| Instant(gap * u32::try_from(started).unwrap());
        loop {
            while started < order.len() && next_start(started) <= now {
                let node = order[started];
                self.island[node] = Some(node);
                self.rejoins[node] = Some(rejoin(&self.contacts[node], node as u64, now));
                started += 1;
            }
            let mut next = (started < order.len()).then(|| next_start(started));
            for node in 0..self.rejoins.len() {
                while let Some(attempt) = self.poll(node, now, &mut next) {
                    self.attempts += 1;
                    let (attempt, target) = attempt;
                    let up = self.island[target].is_some();
                    self.rejoins[node].as_mut().unwrap().handle_result(now, attempt, up);
                    if up {
                        self.meet(target, node, now);
                    }
                }
            }
            match next {
                Some(next) if next.0 <= limit => {
                    now = next.max(Instant(now.0 + Duration::from_nanos(1)));
                }
                _ => return self.islands(),
            }
        }
    }

    fn poll(
        &mut self,
        node: usize,
        now: Instant,
        next: &mut Option<Instant>,
    ) -> Option<(snapshot_engine::Attempt, usize)> {
        match self.rejoins[node].as_mut()?.poll(now) {
            Next::Try { attempt, name, .. } => {
                let target = std::str::from_utf8(&name[1..]).unwrap().parse().unwrap();
                Some((attempt, target))
            }
            Next::Wait(at) => {
                *next = (*next).into_iter().chain(at).min();
                None
            }
            Next::Done => None,
        }
    }
}

fn shuffled(count: usize, random: &mut Rng) -> Vec<usize> {
    let mut order: Vec<_> = (0..count).collect();
    for last in (1..count).rev() {
        order.swap(last, random.index(last + 1));
    }
    order
}

/// Returns the number of weakly connected components.
fn weak_parts(contacts: &[Vec<usize>]) -> usize {
    let mut part: Vec<_> = (0..contacts.len()).collect();
    for (from, to) in
        contacts.iter().enumerate().flat_map(|(from, to)| to.iter().map(move |to| (from, *to)))
    {
        let (kept, gone) = (part[from], part[to]);
        part.iter_mut().filter(|part| **part == gone).for_each(|part| *part = kept);
    }
    part.iter().collect::<BTreeSet<_>>().len()
}

const HOUR: Duration = Duration::from_secs(3600);

#[test]
fn every_weakly_connected_graph_becomes_one_cluster_in_any_order() {
    let mut random = Rng::new(7);
    let (mut graphs, mut orders, mut serf, mut ours, mut fewest, mut attempts) = (0, 0, 0, 0, 0, 0);
    for _ in 0..400 {
        let count = 2 + random.index(11);
        let mut contacts = vec![Vec::new(); count];
        for _ in 0..random.index(2 * count) {
            let (from, to) = (random.index(count), random.index(count));
            if from != to && !contacts[from].contains(&to) {
                contacts[from].push(to);
            }
        }
        let parts = weak_parts(&contacts);
        graphs += 1;
        for gap in [
            Duration::ZERO,
            Duration::from_millis(700),
            Duration::from_secs(20),
            Duration::from_secs(400),
        ] {
            let order = shuffled(count, &mut random);
            orders += 1;
            let mut cluster = Cluster::new(contacts.clone());
            let islands = cluster.by_our_rule(&order, gap, 3 * HOUR);
            assert_eq!(
                islands, parts,
                "{contacts:?} started in the order {order:?}, {gap:?} apart"
            );
            attempts += cluster.attempts;
            ours += islands;
            fewest += parts;
            serf += Cluster::new(contacts.clone()).by_serfs_rule(&order);
        }
    }
    println!(
        "{graphs} graphs, {orders} start orders: {serf} islands by Serf's rule, {ours} by ours, {fewest} the fewest possible; {attempts} attempts"
    );
    assert!(
        serf > fewest + orders / 4,
        "a simulation in which Serf's rule does well shows nothing"
    );
}

/// The snapshots of real agents that were shut down one by one.
#[test]
fn agents_that_were_shut_down_one_by_one_find_each_other() {
    for (files, count) in [("60", 3), ("61", 2)] {
        let suffix =
            if files == "60" { "sequential-shutdown" } else { "after-restart-three-islands" };
        let contacts: Vec<Vec<usize>> = (1..=count)
            .map(|node| {
                let path = format!(
                    "{}/../../corpus/{files}-q{node}-{suffix}.snap",
                    env!("CARGO_MANIFEST_DIR")
                );
                let (state, _) = decode(&std::fs::read(path).unwrap(), Mode::Serf, false);
                let others =
                    state.alive().map(|(name, _)| name.to_string()).collect::<BTreeSet<_>>();
                (1..=count)
                    .filter(|&other| other != node && others.contains(&format!("q{other}")))
                    .map(|other| other - 1)
                    .collect()
            })
            .collect();
        let order: Vec<_> = (0..count).collect();
        let backwards: Vec<_> = (0..count).rev().collect();
        let worst = [&order, &backwards]
            .into_iter()
            .map(|order| Cluster::new(contacts.clone()).by_serfs_rule(order))
            .max();
        let parts = weak_parts(&contacts);
        println!(
            "files {files}: {contacts:?}, {worst:?} islands by Serf's rule at worst, {parts} by ours"
        );
        assert!(worst.unwrap() > parts || parts == count);
        for order in [order, backwards] {
            assert_eq!(
                Cluster::new(contacts.clone()).by_our_rule(&order, Duration::from_secs(3), HOUR),
                parts
            );
        }
    }
}

fn try_all(rejoin: &mut Rejoin, now: Instant) -> Vec<(snapshot_engine::Attempt, String)> {
    let mut tried = Vec::new();
    while let Next::Try { attempt, name, .. } = rejoin.poll(now) {
        tried.push((attempt, String::from_utf8(name.to_vec()).unwrap()));
    }
    tried
}

#[test]
fn attempts_are_limited_and_back_off() {
    let mut now = Instant::default();
    let mut rejoin = rejoin(&[1, 2, 3, 4, 5, 6], 3, now);
    let first = try_all(&mut rejoin, now);
    assert_eq!(first.len(), 4);
    assert_eq!(rejoin.poll(now), Next::Wait(None), "a result comes first");
    rejoin.handle_result(now, first[0].0, false);
    assert_eq!(try_all(&mut rejoin, now).len(), 1);
    for (attempt, _) in &first[1..] {
        rejoin.handle_result(now, *attempt, false);
    }
    // A node that never answers: the back-off doubles up to 30 s, and up to half of it is cut.
    let mut single = self::rejoin(&[1], 3, now);
    let mut waits = Vec::new();
    for _ in 0..8 {
        let tried = try_all(&mut single, now);
        single.handle_result(now, tried[0].0, false);
        let Next::Wait(Some(at)) = single.poll(now) else { panic!() };
        waits.push(at.0.checked_sub(now.0).unwrap());
        now = at;
    }
    for (wait, most) in waits.iter().zip([1, 2, 4, 8, 16, 30, 30, 30]) {
        let most = Duration::from_secs(most);
        assert!((most / 2..=most).contains(wait), "{waits:?}");
    }
}

#[test]
fn a_peer_slows_the_attempts_and_does_not_end_them() {
    let now = Instant::default();
    let mut rejoin = rejoin(&[1, 2], 3, now).with_owner(b"own");
    let tried = try_all(&mut rejoin, now);
    rejoin.handle_member(now, tried[0].1.as_bytes(), Membership::Alive);
    rejoin.handle_result(now, tried[1].0, false);
    let Next::Wait(Some(at)) = rejoin.poll(now) else { panic!() };
    assert!(at.0 >= Duration::from_secs(15), "once connected, retry slowly: {at:?}");
    assert_eq!(rejoin.remaining(), 1);
    assert_eq!(try_all(&mut rejoin, Instant(Duration::from_secs(31))).len(), 1);
}

#[test]
fn a_node_is_dialled_for_days_unless_it_is_a_member_or_has_left() {
    let now = Instant::default();
    let mut rejoin = rejoin(&[1, 2, 3], 3, now).with_owner(b"own");
    rejoin.handle_member(now, b"n1", Membership::Alive);
    rejoin.handle_member(now, b"n2", Membership::Gone);
    let new = Member::of("new", "new:1").unwrap();
    rejoin.handle_event(now, &Event::MemberJoin(new));
    rejoin.handle_event(now, &Event::MemberFailed(new));
    let tried = tried_within(&mut rejoin, 3 * 24 * 3600, "");
    let last: BTreeSet<_> = tried.iter().rev().take(9).map(String::as_str).collect();
    assert_eq!(last, ["10.0.0.3:7946", "new:1"].into());
    assert!(tried.len() > 3 * 24 * 2 * 120, "{}", tried.len());
}

#[test]
fn an_isolated_node_never_gives_up() {
    let mut now = Instant::default();
    let mut rejoin = rejoin(&[1], 3, now);
    while now.0 < 72 * HOUR {
        match rejoin.poll(now) {
            Next::Try { attempt, .. } => rejoin.handle_result(now, attempt, false),
            Next::Wait(at) => now = at.unwrap(),
            Next::Done => panic!("given up at {now:?}"),
        }
    }
}

#[test]
fn a_cancelled_rejoin_stays_done() {
    let now = Instant::default();
    let mut rejoin = rejoin(&[1, 2], 3, now);
    let tried = try_all(&mut rejoin, now);
    rejoin.cancel();
    rejoin.handle_result(now, tried[0].0, false);
    rejoin.handle_member(now, b"n1", Membership::Failed);
    assert_eq!((rejoin.poll_timeout(), rejoin.poll(Instant(HOUR))), (None, Next::Done));
}

#[test]
fn late_results_change_nothing() {
    let now = Instant::default();
    let mut rejoin = rejoin(&[1], 3, now);
    let tried = try_all(&mut rejoin, now);
    rejoin.handle_member(now, b"n1", Membership::Alive);
    rejoin.handle_result(now, tried[0].0, false);
    assert_eq!(rejoin.poll(Instant(HOUR)), Next::Wait(None));
}

/// Runs for `seconds`, in which only the address `up` answers. Returns the addresses that were tried.
fn tried_within(rejoin: &mut Rejoin, seconds: u64, up: &str) -> Vec<String> {
    let (mut now, mut tried) = (Instant::default(), Vec::new());
    loop {
        match rejoin.poll(now) {
            Next::Try { attempt, addr, .. } => {
                let addr = String::from_utf8(addr.to_vec()).unwrap();
                rejoin.handle_result(now, attempt, addr == up);
                tried.push(addr);
            }
            Next::Wait(Some(at)) if at.0 <= Duration::from_secs(seconds) => now = at,
            _ => return tried,
        }
    }
}

#[test]
fn only_another_member_ends_the_fast_retries() {
    let check = |owner: Option<&str>, members: &[&str], expect_fast: bool| {
        for seed in 0..20 {
            let now = Instant::default();
            // The host has taken over the address of n2, so that contact succeeds.
            let mut rejoin = rejoin(&[1, 2], seed, now);
            if let Some(owner) = owner {
                rejoin = rejoin.with_owner(owner.as_bytes());
            }
            for member in members {
                rejoin.handle_member(now, member.as_bytes(), Membership::Alive);
            }
            let tried = tried_within(&mut rejoin, 14, "10.0.0.2:7946");
            let attempts = tried.iter().filter(|addr| *addr == "10.0.0.1:7946").count();
            let expect = if expect_fast { 4..=5 } else { 1..=1 };
            assert!(expect.contains(&attempts), "{owner:?} {members:?}: {attempts}");
        }
    };
    check(Some("own"), &[], true);
    check(Some("own"), &["own"], true);
    check(None, &["own", "own"], true);
    check(Some("own"), &["other"], false);
    check(None, &["own", "other"], false);
}

#[test]
fn a_seed_is_dialled_unless_a_member_has_its_address() {
    let now = Instant::default();
    let mut rejoin = rejoin(&[0], 3, now).with_owner(b"n0");
    for seed in ["own:1", "other:1", "", "own:1"] {
        rejoin.add_seed(seed.as_bytes());
    }
    assert_eq!(rejoin.remaining(), 0, "seeds are not counted");
    let tried = tried_within(&mut rejoin.clone(), 14, "own:1");
    assert_eq!(tried[..2], ["own:1", "other:1"]);
    assert!(tried.iter().filter(|addr| *addr == "other:1").count() >= 4, "{tried:?}");
    let [own, other, third] = [("n0", "own:1"), ("other", "other:1"), ("third", "third:1")]
        .map(|(name, addr)| Member::of(name, addr).unwrap());
    for member in [own, other, third] {
        rejoin.handle_event(now, &Event::MemberJoin(member));
    }
    assert_eq!(rejoin.poll(now), Next::Wait(None));
    for (gone, expect) in [(other, &["other:1"][..]), (third, &["other:1", "own:1"])] {
        rejoin.handle_event(now, &Event::MemberLeave(gone));
        let tried: BTreeSet<_> = tried_within(&mut rejoin.clone(), 1, "").into_iter().collect();
        assert_eq!(Vec::from_iter(tried), expect);
    }
}

#[test]
fn a_newcomer_takes_the_place_of_one_that_has_left() {
    let now = Instant::default();
    let mut rejoin = rejoin(&[], 3, now);
    let mut attempts = Vec::new();
    for name in (0..100).map(name) {
        let member = Member::of(&name, "h:1").unwrap();
        rejoin.handle_event(now, &Event::MemberJoin(member));
        rejoin.handle_event(now, &Event::MemberFailed(member));
        attempts
            .extend(try_all(&mut rejoin, Instant(HOUR)).into_iter().map(|(attempt, _)| attempt));
        rejoin.handle_event(now, &Event::MemberLeave(member));
    }
    assert_eq!(attempts, [attempts[0]; 100]);
}

#[test]
fn many_dead_nodes_do_not_delay_a_seed() {
    let mut rejoin = rejoin(&(1..100).collect::<Vec<_>>(), 3, Instant::default());
    rejoin.add_seed(b"seed:1");
    assert_eq!(tried_within(&mut rejoin, 0, "")[1], "seed:1");
}

/// A target as the host sees it.
#[derive(Default)]
struct Seen {
    /// When it is due at the latest, by the documented back-off; `None` during its attempt.
    due: Option<Instant>,
    /// The number of other attempts that have begun since then.
    passed_by: usize,
}

/// Runs a host with this many threads for an hour, in which no attempt makes a member, and checks the documented bound
/// at each attempt. Returns the longest time between two attempts of a seed.
fn longest_pause_of_a_seed(
    [nodes, seeds, threads]: [usize; 3],
    mut attempt_takes: impl FnMut() -> (Duration, bool),
) -> Duration {
    let mut now = Instant::default();
    let mut rejoin = rejoin(&(0..nodes).collect::<Vec<_>>(), 3, now);
    let mut targets = BTreeMap::new();
    for addr in (0..nodes).map(|node| format!("10.0.0.{node}:7946")) {
        targets.insert(addr, Seen { due: Some(now), passed_by: 0 });
    }
    for addr in (0..seeds).map(|seed| format!("seed-{seed}:1")) {
        rejoin.add_seed(addr.as_bytes());
        targets.insert(addr, Seen { due: Some(now), passed_by: 0 });
    }
    let (mut running, mut last_tried) = (Vec::new(), BTreeMap::new());
    let mut longest = Duration::ZERO;
    while now.0 < HOUR {
        let mut wake_at = None;
        while running.len() < threads {
            let timeout = rejoin.poll_timeout();
            let (attempt, addr) = match rejoin.poll(now) {
                Next::Try { attempt, addr, .. } => (attempt, str::from_utf8(addr).unwrap()),
                Next::Wait(at) => {
                    wake_at = at;
                    break;
                }
                Next::Done => break,
            };
            assert!(timeout.is_some_and(|at| at <= now));
            targets.insert(addr.to_owned(), Seen::default());
            for (waiting, seen) in &mut targets {
                seen.passed_by += usize::from(seen.due.is_some_and(|due| due <= now));
                let limit = if waiting.starts_with("seed") { 6 * seeds } else { 2 * nodes };
                assert!(seen.passed_by < limit, "{waiting} starves at {now:?}");
            }
            let last = last_tried.insert(addr.to_owned(), now).unwrap_or_default();
            if addr.starts_with("seed") {
                longest = longest.max(now.0.saturating_sub(last.0));
            }
            let (takes, answers) = attempt_takes();
            // A seed that answers may be done.
            running.push((
                now + takes,
                attempt,
                addr.to_owned(),
                answers && !addr.contains("seed"),
            ));
        }
        let Some(next) = running.iter().map(|it| it.0).chain(wake_at).min() else { break };
        now = next;
        for (_, attempt, addr, answers) in running.extract_if(.., |it| it.0 <= now) {
            rejoin.handle_result(now, attempt, answers);
            targets.get_mut(&addr).unwrap().due = Some(now + Duration::from_secs(30));
        }
    }
    longest
}

#[test]
fn a_seed_among_200_dead_nodes_is_tried_every_minute() {
    for threads in [1, 4] {
        let dead = || (Duration::from_secs(10), false);
        let longest = longest_pause_of_a_seed([200, 1, threads], dead);
        assert!((20..=60).contains(&longest.as_secs()), "{threads} threads: {longest:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_support::rounds(200)))]

    #[test]
    fn seeds_and_nodes_never_starve_each_other(
        nodes in prop_oneof![0..4_usize, 4..60_usize],
        seeds in prop_oneof![0..4_usize, 4..60_usize],
        threads in 1..6_usize,
        attempts in vec((prop_oneof![0..100_u64, 100..40_000_u64], weighted(0.05)), 1..20),
    ) {
        // Without an attempt that takes a while, an hour would have too many.
        let mut attempts = attempts.into_iter().chain([(20_000, false)]).cycle();
        longest_pause_of_a_seed([nodes, seeds, threads], || {
            let (ms, answers) = attempts.next().unwrap();
            (Duration::from_millis(ms), answers)
        });
    }

    #[test]
    fn each_node_that_is_no_member_is_dialled_at_the_address_that_the_snapshot_has(
        candidates in 0..4_usize,
        events in vec((0..6_usize, 0..4_usize, 1..4_u16), 0..24),
    ) {
        let (policy, now) = (Policy::default(), Now::default());
        let mut state = State::new(&policy, 1);
        for node in 0..candidates {
            state.apply(&Record::parse(format!("alive: n{node} old-{node}:1").as_bytes()).unwrap());
        }
        let mut engine = Engine::new(policy, state, LogStart::Disabled);
        let (mut rejoin, mut members) = (engine.rejoin(now, 1), BTreeSet::new());
        for (kind, node, port) in events {
            let (name, addr) = (name(node), format!("new-{node}:{port}"));
            let member = Member::of(&name, &addr).unwrap();
            let kinds: [fn(_) -> _; 5] = [
                Event::MemberJoin,
                Event::MemberUpdate,
                Event::MemberFailed,
                Event::MemberLeave,
                Event::MemberReap,
            ];
            let Some(event) = kinds.get(kind) else {
                // One that is created late must know all that the first one knows.
                rejoin = engine.rejoin(now, 1);
                continue;
            };
            _ = if kind < 2 { members.insert(name.clone()) } else { members.remove(&name) };
            engine.handle_event(now, event(member));
            rejoin.handle_event(now.instant, &event(member));
        }
        let mut dialled = BTreeSet::new();
        while let Next::Try { attempt, name, addr } = rejoin.poll(Instant(HOUR / 60)) {
            dialled.insert((name.to_vec(), addr.to_vec()));
            rejoin.handle_result(Instant(HOUR / 60), attempt, false);
        }
        let owned = |it: Candidate<'_>| (it.name.as_bytes().to_vec(), it.addr.as_bytes().to_vec());
        let missing = engine.rejoin_candidates(1).map(owned).filter(|it| !members.contains(&it.0));
        prop_assert_eq!(dialled, missing.collect());
    }
}
