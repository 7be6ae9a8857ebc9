//! An operator who only pastes the commands that `doctor` offers gets a plan, whichever of them is chosen.

mod world;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::Value;
use test_support::{Rng, in_parallel, is_tried, number, paths_in, rounds};

use self::world::World;
use super::stored_plans::as_current;
use crate::common::offers::{End, NO_PLAN, Place, follow_all, places};
use crate::common::{serfsnap, stderr, stdout};

/// The number of clusters with all rounds. `OFFERS_RUNS` sets another one.
const RUNS: u16 = 600;

/// The steps by hand with which a refusal may end, because the facts allow no safe plan.
const BY_HAND: [&str; 5] = [
    "give the servers their old addresses",
    "begin a new cluster and restore a backup",
    "name its move with --map OLD=NEW, where OLD is its address in Raft",
    "out of the data directory, and ask again",
    "restore the snapshot of entry",
];

fn doctor(folder: &Path, arguments: &[String]) -> (i32, String) {
    let output = serfsnap().arg("doctor").args(arguments).current_dir(folder).output().unwrap();
    (output.status.code().unwrap(), stdout(&output) + &stderr(&output))
}

/// Writes the facts of each machine to a file, and follows all offers from these flags on.
fn follow(facts: &[Value], flags: &[String]) -> Result<Vec<End>, String> {
    let folder = tempfile::tempdir().unwrap();
    let mut arguments = flags.to_vec();
    for facts in facts {
        let file = format!("{}.json", facts["host"].as_str().unwrap());
        fs::write(folder.path().join(&file), facts.to_string()).unwrap();
        arguments.push(file);
    }
    follow_all(&|arguments| doctor(folder.path(), arguments), &arguments)
}

#[test]
fn offers_lead_to_a_plan_after_each_stored_outage() {
    let files = paths_in(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/outages"));
    let files: Vec<_> = files.into_iter().enumerate().filter(|(at, _)| is_tried(*at)).collect();
    let plans = in_parallel(files, 2, |(at, file)| {
        let stored: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        let flags = Vec::from_iter((at % 2 == 1).then(|| "--any-order".to_owned()));
        let facts: Vec<_> = stored["facts"].as_array().unwrap().iter().map(as_current).collect();
        let ends = follow(&facts, &flags);
        let ends = ends.unwrap_or_else(|why| panic!("{}: {why}", file.display()));
        assert!(
            ends.iter().all(|end| !end.output.contains(NO_PLAN)),
            "{}: {ends:#?}",
            file.display()
        );
        ends.iter().filter(|end| end.has_plan).count()
    });
    assert!(plans.iter().sum::<usize>() > plans.len(), "{plans:?}");
}

#[test]
fn a_plan_offers_no_way_that_ends_at_the_same_start_order() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../corpus/released/8c62fcc/facts");
    let with_wal = |name: &str| {
        let facts = fs::read_to_string(folder.join(format!("{name}.json"))).unwrap();
        let facts = facts.replace(r#""bolt""#, r#""wal""#).replace("example", name);
        as_current(&serde_json::from_str(&facts).unwrap())
    };
    let ends = follow(&["s1", "s2"].map(with_wal), &[]).unwrap();
    let [end] = ends.as_slice() else { panic!("{ends:#?}") };
    assert!(end.has_plan && !end.output.contains("--any-order"), "{}", end.output);
}

#[test]
fn offers_lead_to_a_plan_with_the_true_addresses() {
    let runs = number("OFFERS_RUNS").unwrap_or(rounds(RUNS));
    let results = in_parallel(0..runs, 2, |seed| {
        let world = World::draw(&mut Rng::new(seed));
        check(&world).map_err(|why| format!("seed {seed}: {why}\n{world:?}"))
    });
    let (mut seen, mut failures) = (BTreeMap::<_, u64>::new(), Vec::new());
    for result in results {
        match result {
            Ok(outcomes) => outcomes.into_iter().for_each(|it| *seen.entry(it).or_default() += 1),
            Err(why) => failures.push(why),
        }
    }
    println!("{seen:?}");
    assert!(failures.is_empty(), "{} of {runs} fail, first {}", failures.len(), failures[0]);
    for outcome in ["--map", "--lost", "--any-order", "by hand", "a false condition"] {
        assert!(seen.contains_key(outcome), "no run ends with {outcome}: {seen:?}");
    }
}

/// Returns the flags with which the plans were reached, and `by hand` for each other end.
fn check(world: &World) -> Result<Vec<&'static str>, String> {
    let mut outcomes = Vec::new();
    let is_true = |places: &[Place]| places.iter().all(|(name, host)| world.host(name) == *host);
    for end in follow(&world.facts(), &world.flags())? {
        let End { arguments, assumed, has_plan, output } = &end;
        let fault = |what: &str| Err(format!("{what}: {}\n{output}", arguments.join(" ")));
        if *has_plan {
            let is_row = |line: &str, (name, host): &Place| {
                line.starts_with(&format!("  {name} ")) && line.contains(&format!(" {host}:"))
            };
            if !assumed.iter().all(|place| output.lines().any(|line| is_row(line, place))) {
                return fault(&format!("the plan does not keep the conditions {assumed:?}"));
            }
        }
        let is_dead_end = |section: &str| section.contains(NO_PLAN) && is_true(&places(section));
        if !is_true(assumed) || output.contains(NO_PLAN) && !output.split("\n\n").any(is_dead_end) {
            outcomes.push("a false condition");
            continue;
        }
        if !has_plan {
            if !BY_HAND.iter().any(|step| output.contains(step)) || output.contains("leave out --")
            {
                return fault("no step by hand");
            }
            outcomes.push("by hand");
            continue;
        }
        if let Some(wrong) = world.wrong_address(output) {
            return fault(&format!("{wrong} is not the true address"));
        }
        let names_twice =
            |line: &str| (1..=5).any(|number| line.matches(&format!("s{number} at ")).count() > 1);
        if output.lines().any(names_twice) {
            return fault("a line has one server at two addresses");
        }
        let flags = ["--map", "--lost", "--back-to", "--any-order"].into_iter();
        outcomes.extend(flags.filter(|flag| arguments.iter().any(|it| it.starts_with(flag))));
    }
    Ok(outcomes)
}
