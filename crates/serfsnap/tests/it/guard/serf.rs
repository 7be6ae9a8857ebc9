//! Serf agents with a guard beside each.

use std::fs;
use std::time::{Duration, Instant};

use crate::common::guard::Guard;
use crate::common::serf::{Addresses, Agent, Case};
use crate::common::wait_until;
use crate::common::workload::Rng;

use test_support::number;

/// What an agent logs if no node of its snapshot answers, so that it begins a cluster of its own.
const ISOLATED: &str = "Failed to re-join any previously known node";

/// The longest time between two failures of an outage.
const LONGEST_PAUSE: Duration = Duration::from_secs(20);

pub(crate) fn guard(case: &Case, name: &str, agent: &Agent, options: &[&str]) -> Guard {
    let directory = case.path(&format!("{name}-guard"));
    fs::create_dir_all(&directory).unwrap();
    Guard::start(&directory, &["--serf", &agent.addresses.rpc.to_string()], options)
}

#[test]
fn guards_need_permission_to_trust_names() {
    let Some(case) = Case::begin() else { return };
    let [first, second, third] = case.cluster();
    let places = [&first, &second, &third].map(|agent| agent.addresses);
    let guards = [("n1", &first), ("n2", &second), ("n3", &third)]
        .map(|(name, agent)| guard(&case, name, agent, &[]));
    for guard in &guards {
        guard.wait_for("no node is missing");
    }
    drop((first, second, third));
    // New snapshots, so each agent begins alone.
    let names = ["n1", "n2", "n3"];
    let agents: Vec<_> = names
        .iter()
        .zip(places)
        .map(|(name, place)| case.start_at(name, &case.path(&format!("{name}.new")), place, None))
        .collect();
    for ((guard, agent), name) in guards.iter().zip(&agents).zip(names) {
        guard.wait_for("; if it belongs to this cluster, run `serf join ");
        assert!(agent.knows(&[name]), "{name} is alone without --trust-names");
    }
    guards.into_iter().for_each(Guard::stop);
    let _guards: Vec<_> = names
        .iter()
        .zip(&agents)
        .map(|(name, agent)| guard(&case, name, agent, &["--trust-names"]))
        .collect();
    for agent in &agents {
        wait_until("all know each other", || agent.knows(&names));
    }
}

#[test]
fn a_pruned_serf_agent_is_not_missing() {
    let Some(case) = Case::begin() else { return };
    let [first, second, third] = case.cluster();
    let guard = guard(&case, "n1", &first, &["--trust-names"]);
    guard.wait_for("no node is missing");
    third.kill();
    guard.wait_for("1 node is missing");
    second.serf("force-leave", &["-prune", "n3"]).unwrap();
    wait_until("no node is missing", || guard.printed().ends_with("no node is missing\n"));
    // This one is still listed as alive.
    second.kill();
    first.serf("force-leave", &["-prune", "n2"]).unwrap();
    guard.wait_for("n2 was removed by an operator");
}

/// All agents are killed, some of them after the others have forgotten the ones before, and start in another order.
///
/// `OUTAGES` and `OUTAGES_SEED` change the number of outages and their course.
#[test]
fn random_outages_leave_one_cluster() {
    let Some(case) = Case::begin() else { return };
    let (outages, seed) = (number("OUTAGES").unwrap_or(1), number("OUTAGES_SEED").unwrap_or(1));
    let mut random = Rng::new(seed);
    let names: Vec<_> = (0..10).map(|number| format!("n{number}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    let snapshot = |name: &str| case.path(&format!("{name}.snap"));
    let mut agents: Vec<Agent> = Vec::new();
    for name in &names {
        agents.push(case.start(name, &snapshot(name), agents.first()));
    }
    let places: Vec<Addresses> = agents.iter().map(|agent| agent.addresses).collect();
    let wait_for_all = |agents: &[Agent], names: &[&str]| {
        for agent in agents {
            wait_until("all know each other", || agent.knows(names));
        }
    };
    wait_for_all(&agents, &names);
    let trust = ["--trust-names"];
    let mut guards: Vec<_> =
        names.iter().zip(&agents).map(|(name, agent)| guard(&case, name, agent, &trust)).collect();
    for guard in &guards {
        guard.wait_for("no node is missing");
    }
    let (mut islands, mut longest) = (0, Duration::ZERO);
    for _ in 0..outages {
        let mut left: Vec<_> = names.iter().copied().zip(agents).collect();
        while !left.is_empty() {
            let (_, agent) = left.swap_remove(random.index(left.len()));
            agent.kill();
            if random.one_in(3) {
                let mut others: Vec<_> = left.iter().map(|(name, _)| *name).collect();
                others.sort_unstable();
                let waits = Instant::now();
                for (_, agent) in &left {
                    // A single agent needs minutes to notice that all others are down.
                    wait_until("the others notice it", || {
                        agent.knows(&others) || waits.elapsed() > LONGEST_PAUSE
                    });
                }
            }
        }
        // A guard may be killed, too. The next one continues with its file.
        for _ in 0..3 {
            let at = random.index(names.len());
            let directory = case.path(&format!("{}-guard", names[at]));
            let addr = places[at].rpc.to_string();
            guards[at] = Guard::start(&directory, &["--serf", &addr], &trust);
        }
        let mut order: Vec<_> = (0..names.len()).collect();
        let mut started = Vec::new();
        while !order.is_empty() {
            let at = order.swap_remove(random.index(order.len()));
            started.push((at, case.restart(names[at], &snapshot(names[at]), places[at])));
        }
        let start = Instant::now();
        started.sort_by_key(|(at, _)| *at);
        agents = started.into_iter().map(|(_, agent)| agent).collect();
        wait_for_all(&agents, &names);
        longest = longest.max(start.elapsed());
        islands += agents.iter().filter(|agent| agent.has_logged(ISOLATED)).count();
    }
    case.proof(&format!(
        " outages={outages} seed={seed} clusters_without_guards={islands} clusters={outages} longest_ms={}",
        longest.as_millis()
    ));
}
