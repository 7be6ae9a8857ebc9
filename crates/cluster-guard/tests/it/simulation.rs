//! Lets guards work in a simulated network with crashes, splits, moves and copies.

mod network;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_guard::{Encryption, Notice, Pool, Settings};
use network::failed_calls::{Call, Trials};
use network::operations::Operation;
use network::operator::repair;
use network::trouble::Trouble;
use network::wrong_joins::{Deception, WrongJoin};
use network::{Calls, Merge, Network, Rule, Seeds};
use rand::RngExt;
use rand::seq::IndexedRandom;
use test_support::{number, rounds};

const CONSUL: Settings =
    Settings { pool: Pool::Consul, encryption: Encryption::Off, trust_names: false };

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Two clusters, each whole and known to its guards.
fn clusters(seed: u64, settings: Settings, rule: Rule) -> Network {
    form(Network::new(seed, settings, rule), 5, 2)
}

/// Two clusters of Consul whose guards have all rules. For every third seed, clients cannot read the Raft peers.
fn consul_clusters(seed: u64, seeds: Seeds, servers: usize, clients: usize) -> Network {
    let mut network = Network::new(seed, CONSUL, Rule::Complete(seeds));
    network.hides_raft = seed.is_multiple_of(3);
    form(network, servers, clients)
}

fn form(mut network: Network, servers: usize, clients: usize) -> Network {
    for home in 0..2 {
        for index in 0..servers + clients {
            let host = network.add(home, index < servers);
            network.start(host);
            let first = network.running(home)[0];
            network.join(first, host);
        }
        network.write_peers(&network.running(home)[..servers]);
    }
    network.run(seconds(10));
    network
}

fn is_whole(network: &Network) -> bool {
    (0..2).all(|home| network.islands(home).len() <= 1)
}

/// Returns the seeds to run. `SIMULATION_RUNS` sets their number, and `SIMULATION_SEED` chooses one.
fn seeds(in_gate: u16) -> std::ops::Range<u64> {
    let runs = 0..number("SIMULATION_RUNS").unwrap_or(rounds(in_gate));
    number::<u64>("SIMULATION_SEED").map_or(runs, |seed| seed..seed + 1)
}

/// Returns the seeds to run, and one that is known to show a rare result.
fn seeds_and(in_gate: u16, rare: u64) -> BTreeSet<u64> {
    let rare = number::<u64>("SIMULATION_SEED").is_none().then_some(rare);
    seeds(in_gate).chain(rare).collect()
}

#[test]
fn clusters_end_whole_after_crashes_and_splits() {
    for seed in seeds(15) {
        let mut network = clusters(seed, CONSUL, Rule::Careful);
        network.has_autopilot = false;
        Trouble::Crashes.make(&mut network);
        network.run(seconds(60));
        assert_eq!(network.merges, [], "seed {seed}");
        assert!(is_whole(&network), "seed {seed}");
        let mut network = clusters(seed, CONSUL, Rule::Absent);
        Trouble::Crashes.make(&mut network);
        assert!(!is_whole(&network), "seed {seed}: a run that needs no guards shows nothing");
    }
}

/// Guards see peers but no logs. So after several removals and returns, an old configuration can look electable.
/// Servers that have all restarted since a removal look as if they had applied a `peers.json`.
#[test]
fn servers_that_autopilot_removed_return_unless_they_look_split_or_left_out() {
    let mut apart = Vec::new();
    for seed in seeds(15) {
        let mut network = clusters(seed, CONSUL, Rule::Careful);
        Trouble::Crashes.make(&mut network);
        network.run(seconds(60));
        assert_eq!(network.merges, [], "seed {seed}");
        for home in (0..2).filter(|home| network.islands(*home).len() > 1) {
            let is_unclear =
                network.has_electable_rival(home) || network.has_forgotten_server(home);
            assert!(is_unclear, "seed {seed}");
            apart.push(seed);
        }
    }
    println!("not healed: {apart:?}");
}

/// Makes every kind of trouble, and returns the kind of the first merge.
fn merge(seed: u64, settings: Settings, rule: Rule) -> Option<(Merge, bool)> {
    let mut network = clusters(seed, settings, rule);
    Trouble::Everything.make(&mut network);
    network.merges.first().copied()
}

/// Returns the seeds with a merge, by its kind.
fn merges(settings: Settings, rule: Rule) -> BTreeMap<(Merge, bool), Vec<u64>> {
    let mut merges = BTreeMap::<_, Vec<_>>::new();
    for seed in seeds(15) {
        if let Some(merge) = merge(seed, settings, rule) {
            merges.entry(merge).or_default().push(seed);
        }
    }
    merges
}

#[test]
fn clusters_merge_only_in_the_documented_cases() {
    let careful = merges(CONSUL, Rule::Careful);
    assert!(!careful.contains_key(&(Merge::Clusters, false)));
    assert!(!careful.contains_key(&(Merge::Copy, false)));
    println!("merges: {careful:?}");
    let mut trusting = (0..15).filter_map(|seed| merge(seed, CONSUL, Rule::Trusting));
    assert!(trusting.any(|merge| merge == (Merge::Clusters, false)), "there was no danger");
}

/// The second server finds the first one in the new cluster, and must not take that for its old cluster.
#[test]
fn two_servers_that_move_one_after_the_other_do_not_connect_the_clusters() {
    for seed in seeds(5) {
        let mut network = clusters(seed, CONSUL, Rule::Careful);
        for host in 0..2 {
            network.leave(host);
            network.move_later(host, 1, seconds(10));
            network.run(seconds(60));
        }
        assert_eq!(network.merges, [], "seed {seed}");
        assert!(is_whole(&network), "seed {seed}");
    }
}

#[test]
fn a_client_returns_after_its_servers_were_replaced() {
    const CLIENT: usize = 3;
    for seed in seeds(6) {
        for (replaced, seeds) in
            [(1, Seeds::None), (2, Seeds::TrustedName), (3, Seeds::TrustedName)]
        {
            let mut network = consul_clusters(seed, seeds, 3, 1);
            network.kill(CLIENT);
            for server in 0..replaced {
                network.replace(server);
                network.run(seconds(40));
            }
            // The second time, the record must not hold the old servers against the new ones.
            for _ in 0..2 {
                network.kill(CLIENT);
                network.run(seconds(5));
                network.start(CLIENT);
                network.run(seconds(5));
                let notices = &network.hosts[CLIENT].notices;
                assert!(is_whole(&network), "seed {seed}, {replaced} replaced: {notices:?}");
                network.run(seconds(10));
            }
            assert_eq!(network.merges, [], "seed {seed}");
            // If the guard of a server is faster, the client has no evidence, and begins a new record.
            let notices = &network.hosts[CLIENT].notices;
            let is_join = |notice: &&Notice| {
                matches!(notice, Notice::Joined { .. } | Notice::JoinedSeed { .. })
            };
            let mut after_own_join = notices.iter().skip_while(|notice| !is_join(notice));
            assert!(
                !after_own_join.any(|notice| *notice == Notice::Moved),
                "seed {seed}: {notices:?}"
            );
        }
    }
}

/// The configuration of the client still has the address of the server that moved.
#[test]
fn a_client_does_not_follow_a_server_to_another_cluster() {
    const CLIENT: usize = 3;
    for (seed, are_others_down) in seeds(6).flat_map(|seed| [(seed, false), (seed, true)]) {
        let mut network = consul_clusters(seed, Seeds::Addresses, 3, 1);
        let down = if are_others_down { vec![0, 1] } else { Vec::new() };
        for host in down.iter().chain(&[2, CLIENT]) {
            network.kill(*host);
        }
        network.move_later(2, 1, seconds(1));
        network.run(seconds(10));
        network.start(CLIENT);
        network.run(seconds(60));
        for host in down {
            network.start(host);
        }
        network.run(seconds(40));
        assert_eq!(network.merges, [], "seed {seed}");
        assert!(is_whole(&network), "seed {seed}");
    }
}

/// Lets operations overlap in two clusters until hosts with different homes meet. Returns the network at that time.
fn operate(mut network: Network, count: usize, operations: &[Operation]) -> Network {
    for _ in 0..count {
        let (home, operation) =
            (network.random.random_range(0..2), operations.choose(&mut network.random));
        operation.unwrap().begin(&mut network, home);
        let wait = network.up_to(60);
        network.run(wait);
        if network.is_mixed {
            return network;
        }
    }
    network.run(seconds(150));
    network
}

/// Returns the wrong join after one operation on a quiet cluster.
fn wrong_join_after(operation: Operation, network: Network) -> Option<WrongJoin> {
    operate(network, 1, &[operation]).wrong_join
}

#[test]
fn no_single_operation_causes_a_wrong_join() {
    let mut wrong = BTreeSet::new();
    for seed in seeds(4) {
        for operation in Operation::ALL {
            wrong.extend(wrong_join_after(operation, consul_clusters(seed, Seeds::Name, 3, 2)));
        }
    }
    assert_eq!(wrong, BTreeSet::new());
}

#[test]
fn guards_without_the_evidence_make_wrong_joins() {
    let trusting = |seed| consul_clusters(seed, Seeds::TrustedName, 3, 2);
    let blind = |seed| {
        let mut network = consul_clusters(seed, Seeds::Name, 3, 2);
        (network.hides_files, network.hides_restarts) = (true, true);
        network
    };
    let is_found = |operation, prepare: fn(u64) -> Network| {
        let mut wrong = (0..4).filter_map(|seed| wrong_join_after(operation, prepare(seed)));
        wrong.any(|join| join.deception.is_none())
    };
    assert!(is_found(Operation::NameSwitch, trusting));
    assert!(is_found(Operation::StaleHalf, blind));
    assert!(is_found(Operation::LeftOut, blind));
    assert!(is_found(Operation::Move, blind));
}

#[test]
fn every_wrong_join_is_one_that_the_manual_lists() {
    let (mut wrong, mut by_agents, mut joins) = (BTreeMap::<_, Vec<_>>::new(), 0, 0);
    let (mut unmixed, mut apart) = (0, 0);
    for seed in seeds_and(12, 3) {
        let servers = if seed % 4 < 2 { 3 } else { 5 };
        let network = operate(consul_clusters(seed, Seeds::Name, servers, 3), 10, &Operation::ALL);
        joins += network.calls.joins;
        unmixed += usize::from(!network.is_mixed);
        apart += usize::from(!network.is_mixed && !is_whole(&network));
        match network.wrong_join {
            Some(join) => wrong.entry(join).or_default().push(seed),
            None => by_agents += usize::from(network.is_mixed),
        }
    }
    println!(
        "guards made {joins} joins; agents mixed the clusters by themselves in {by_agents} runs"
    );
    println!("{unmixed} runs keep the clusters apart, and {apart} of them end with one in parts");
    for (join, seeds) in &wrong {
        println!(
            "{:4} {join:?}, as with the seeds {:?}",
            seeds.len(),
            &seeds[..seeds.len().min(4)]
        );
    }
    assert!(wrong.keys().all(|join| join.deception.is_some_and(Deception::is_in_manual)));
    let count: usize = wrong.values().map(Vec::len).sum();
    assert!(count <= (seeds(12).count() / 300).max(1), "more than 10 wrong joins in 3,000 runs");
    let is_repeat = number::<u64>("SIMULATION_SEED").is_some();
    assert!(is_repeat || !wrong.is_empty(), "no wrong join was judged; run seeds that have one");
    assert!(joins > 0, "the guards did nothing");
}

/// In the first history, a server that has split off meets a client that is cut off. In the second, the DNS name of a
/// moved client leads back to its former cluster. In the third, a left-out server meets clients without a server.
#[test]
fn a_node_is_not_joined_with_members_that_it_has_left() {
    for (seed, servers) in [(1818, 5), (437, 3), (2732, 3)] {
        let network = operate(consul_clusters(seed, Seeds::Name, servers, 3), 10, &Operation::ALL);
        assert_eq!(network.wrong_join, None, "seed {seed}");
    }
}

/// Recovers two of three servers without the first one, which has a longer log and boots before its network.
fn leave_out(mut network: Network) -> Network {
    network.run(seconds(60));
    (0..3).for_each(|server| network.kill(server));
    network.write_peers(&[1, 2]);
    network.cut_off(&[0], seconds(10));
    (0..3).for_each(|server| network.start(server));
    network.run(seconds(120));
    assert_eq!(network.islands(0).len(), 2);
    network
}

#[test]
fn no_failed_call_turns_a_refusal_into_a_join() {
    let (mut tried, mut joined) = (BTreeMap::<_, usize>::new(), BTreeMap::<_, BTreeSet<_>>::new());
    for seed in seeds(8) {
        let with_trials = |servers, clients| {
            let mut network = consul_clusters(seed, Seeds::Name, servers, clients);
            network.trials = Some(Trials::default());
            network
        };
        let servers = if seed % 4 < 2 { 3 } else { 5 };
        let operated = operate(with_trials(servers, 3), 10, &Operation::ALL);
        for trials in [operated, leave_out(with_trials(3, 0))].map(|it| it.trials.unwrap()) {
            for (call, count) in trials.tried {
                *tried.entry(call).or_default() += count;
            }
            for call in trials.joined {
                joined.entry(call).or_default().insert(seed);
            }
        }
    }
    println!("failed calls: {tried:?}");
    assert_eq!(joined, BTreeMap::new(), "these failures cause a join, with these seeds");
    assert!(tried.keys().eq(&Call::ALL), "some calls never failed");
}

#[test]
fn plain_serf_merges_only_if_names_are_trusted() {
    let serf = Settings { pool: Pool::Serf, ..CONSUL };
    assert_eq!(merges(serf, Rule::Careful), BTreeMap::new());
    // About one run in ten.
    let trusting = Settings { trust_names: true, ..serf };
    let merged = (0..100).find(|seed| merge(*seed, trusting, Rule::Careful).is_some());
    assert!(merged.is_some(), "there was no danger");
}

#[test]
fn guards_say_what_an_operator_must_do() {
    let (mut clusters_run, mut whole) = (0, 0);
    let mut reasons = BTreeMap::<_, usize>::new();
    for seed in seeds_and(10, 2) {
        let mut network = clusters(seed, CONSUL, Rule::Careful);
        Trouble::Everything.make(&mut network);
        if !network.merges.is_empty() {
            continue;
        }
        for copy in network.all(|host| host.copy_of.is_some()) {
            network.kill(copy);
        }
        network.run(seconds(60));
        for home in 0..2 {
            let advice = repair(&mut network, home);
            clusters_run += 1;
            whole += usize::from(advice.is_empty());
            for reason in advice {
                *reasons.entry(reason).or_default() += 1;
            }
        }
    }
    println!("{whole} of {clusters_run} clusters needed no operator, the others: {reasons:?}");
    assert!(whole > 0 || number::<u64>("SIMULATION_SEED").is_some(), "no cluster healed by itself");
}

#[test]
fn a_total_restart_takes_few_joins_and_then_only_lists() {
    for seed in seeds(10) {
        let mut network = Network::new(seed, CONSUL, Rule::Careful);
        for index in 0..20 {
            let host = network.add(0, index < 3);
            network.start(host);
            network.join(0, host);
        }
        network.write_peers(&[0, 1, 2]);
        network.run(seconds(10));
        (0..20).for_each(|host| network.kill(host));
        (0..20).for_each(|host| network.start(host));
        network.calls = Calls::default();
        let start = network.now;
        while !is_whole(&network) {
            network.run(Duration::from_millis(100));
        }
        let took = network.now.saturating_sub(start);
        // Joins are confirmed after 5 seconds.
        network.run(seconds(15));
        let Calls { joins, questions, .. } = network.calls;
        println!("seed {seed}: {took:?}, {joins} joins, {questions} questions");
        assert!(joins <= 30 && took <= seconds(3), "{joins} joins in {took:?}");
        network.calls = Calls::default();
        network.run(seconds(100));
        // Every five seconds by 20 guards.
        let Calls { lists, questions, joins } = network.calls;
        assert!((380..=400).contains(&lists) && questions + joins == 0, "{:?}", network.calls);
    }
}
