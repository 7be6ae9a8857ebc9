use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs::{self, OpenOptions};
use std::io::Write as _;

use serfsnap_files::snapshot::rules::{Reader, Rules};
use tempfile::TempDir;

use test_support::{Rng, write_file};

use super::hints::{Hint, Revive};
use super::*;

const OURS: Assumptions = reading(Reader::Ours, false);
const WITH_FAILED: Assumptions = Assumptions { with_failed: true, ..OURS };
const RETRYING: Assumptions = Assumptions { retrying: true, ..OURS };

const fn reading(reader: Reader, rejoins: bool) -> Assumptions {
    Assumptions { rules: Rules::new(reader, rejoins), retrying: false, with_failed: false }
}

/// A temporary directory with the files of a fleet.
struct Files {
    directory: TempDir,
}

impl Files {
    fn new(files: &[(&str, &str)]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        for (path, text) in files {
            write_file(directory.path().join(path), text);
        }
        Self { directory }
    }

    fn read(&self, assumptions: Assumptions) -> Comparison {
        let mut fleet = self.fleet(assumptions);
        assert_eq!(fleet.pools.len(), 1);
        fleet.pools.remove(0)
    }

    fn fleet(&self, assumptions: Assumptions) -> Fleet {
        Fleet::read(&[self.directory.path().into()], assumptions).unwrap()
    }
}

fn object(fleet: &Fleet) -> serde_json::Value {
    let mut text = Vec::new();
    json::print(&mut text, fleet).unwrap();
    serde_json::from_slice(&text).unwrap()
}

#[track_caller]
fn check(files: &[(&str, &str)], assumptions: Assumptions, key: &str, expect: &str) {
    let object = object(&Files::new(files).fleet(assumptions));
    let expect: serde_json::Value = serde_json::from_str(expect).unwrap();
    assert_eq!(object[key], expect, "{key} of {object}");
}

const A: (&str, &str) = ("a.snap", "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\n");
const B: (&str, &str) = ("b.snap", "alive: b 10.0.0.2:1\nalive: a 10.0.0.1:1\n");

#[test]
fn agents_are_found_at_their_current_address() {
    check(&[A, B], OURS, "verdict", r#""whole""#);
    let moved = ("b.snap", "alive: b 10.0.0.2:1\nalive: a 10.0.0.1:1\nalive: b 10.0.0.10:1\n");
    check(&[A, moved], OURS, "verdict", r#""order""#);
    check(&[A, moved], OURS, "order", r#"["a","b"]"#);
    let stale = r#"[{"name":"b","addrs":["10.0.0.2:1","10.0.0.10:1"],"current":"10.0.0.10:1"}]"#;
    check(&[A, moved], OURS, "stale", stale);
    // Only the address matters, not the name.
    let renamed = ("a.snap", "alive: a 10.0.0.1:1\nalive: old-b 10.0.0.10:1\n");
    check(&[renamed, moved], OURS, "verdict", r#""whole""#);
    // An agent ignores its own name at another address, and its own address under another name.
    let own = ("b.snap", "alive: b 10.0.0.2:1\nalive: x 10.0.0.2:1\n");
    check(&[A, own], OURS, "order", r#"["b","a"]"#);
    let own = ("b.snap", "#@failed: b 10.0.0.1:1 5\n");
    check(&[A, own], WITH_FAILED, "order", r#"["b","a"]"#);
}

#[test]
fn the_address_of_an_agent_that_left_comes_from_other_files() {
    let left = ("b.snap", "alive: b 10.0.0.2:1\nalive: a 10.0.0.1:1\nleave\nclock: 9\n");
    check(&[A, left], OURS, "order", r#"["b","a"]"#);
    check(&[A, left], reading(Reader::Nomad, false), "verdict", r#""order""#);
    check(&[A, left], reading(Reader::Nomad, true), "verdict", r#""whole""#);
    let object = object(&Files::new(&[A, left]).fleet(OURS));
    assert_eq!(object["findings"][0]["kind"], "left");
    assert_eq!(object["owners"][1]["addr"], "10.0.0.2:1");
    let empty = ("b/local.snapshot", "clock: 1\n");
    check(&[A, empty], OURS, "order", r#"["b","a"]"#);
}

#[test]
fn failed_nodes_and_retries_count_only_with_their_flags() {
    let failed = ("b.snap", "alive: b 10.0.0.2:1\n#@failed: a 10.0.0.1:1 5\n");
    check(&[A, failed], OURS, "verdict", r#""order""#);
    check(&[A, failed], WITH_FAILED, "verdict", r#""whole""#);
    check(
        &[A, failed],
        Assumptions { with_failed: true, ..reading(Reader::Serf, false) },
        "verdict",
        r#""order""#,
    );
    check(&[A, failed], RETRYING, "verdict", r#""whole""#);
    let alone = ("b.snap", "alive: b 10.0.0.2:1\n");
    let c = ("c.snap", "alive: c 10.0.0.3:1\n");
    check(&[A, alone, c], RETRYING, "verdict", r#""split""#);
    check(&[A, alone, c], RETRYING, "islands", r#"[["a","b"],["c"]]"#);
    check(&[A, alone, c], RETRYING, "islands_in_order", "2");
}

#[test]
fn files_with_the_same_beginning_are_clones() {
    let same = "alive: x 10.0.0.1:1\nclock: 1\nalive: y 10.0.0.2:1\n";
    let first = "alive: x 10.0.0.1:1\n";
    check(&[("1/p", first), ("2/q", first)], OURS, "clones", "[]");
    let comparison =
        Files::new(&[("1/p", same), ("2/q", same), A, ("3/empty.snap", "")]).read(OURS);
    let names = |clones: &Vec<usize>| -> Vec<_> {
        clones.iter().map(|agent| comparison.agents[*agent].node.clone()).collect()
    };
    assert_eq!(comparison.clones.iter().map(names).collect::<Vec<_>>(), [[b"x", b"x"]]);
    let long = |end: &str| format!("{}{end}", "clock: 1\n".repeat(456)).into_bytes();
    let long = ["alive: a 1.1.1.1:1\n", "alive: b 1.1.1.1:1\n"].map(long);
    assert!(long[0].len() > 4096 && long[0][..4096] == long[1][..4096]);
    let long = long.map(|text| String::from_utf8(text).unwrap());
    check(&[("a", &long[0]), ("b", &long[1])], OURS, "clones", r#"[["a","b"]]"#);
}

#[test]
fn the_original_of_a_disk_image_keeps_its_file() {
    let image = format!("alive: a 10.0.0.1:1\n{}", "event-clock: 1\n".repeat(300));
    let clone = format!("{image}alive: b 10.0.0.2:1\n");
    let object = object(&Files::new(&[("a", &image), ("b", &clone)]).fleet(OURS));
    let text = object["troubles"][0]["text"].as_str().unwrap();
    assert!(text.starts_with("b is a clone of a: "), "{text}");
    let fix = object["troubles"][0]["fix"].as_str().unwrap();
    // The path is in quotes if that of the temporary files needs them.
    let path = std::path::Path::new(fix.trim_end_matches(['"', '\'']));
    assert!(path.ends_with("b") && !fix.contains("&&"), "{fix}");
}

#[test]
fn two_files_of_one_node_are_two_agents() {
    let fleet = Files::new(&[("1/a.snap", A.1), ("2/a.snap", A.1), B]).fleet(OURS);
    let object = object(&fleet);
    assert_eq!(object["files"], 3);
    let kinds: Vec<_> = object["findings"].as_array().unwrap().iter().map(|f| &f["kind"]).collect();
    assert_eq!(kinds, ["same-name", "same-address"]);
    assert_eq!(object["islands"].as_array().unwrap().len(), 1, "b reaches both by their address");
}

#[test]
fn a_clock_far_ahead_is_reported() {
    let with = |name: &str, time: u64| format!("alive: {name} 10.0.0.1:1\nevent-clock: {time}\n");
    let files = ["a", "b", "c", "w7"]
        .map(|name| with(name, if name == "w7" { 4_000_000_000_000 } else { 1204 }));
    let names = ["a.snap", "b.snap", "c.snap", "w7.snap"];
    let files: Vec<_> = names.into_iter().zip(files.iter().map(String::as_str)).collect();
    let expect = r#"[{"node":"w7","event_clock":4000000000000,"median":1204}]"#;
    check(&files, OURS, "clock_outliers", expect);
    // A clock that is low or a little ahead is normal.
    let files = ["a", "b", "c", "d"].map(|name| with(name, if name == "d" { 900_000 } else { 7 }));
    let files: Vec<_> = names.into_iter().zip(files.iter().map(String::as_str)).collect();
    check(&files, OURS, "clock_outliers", "[]");
}

/// Returns a random log of joins and failures, and the nodes that are alive at its end.
fn log(own: u64, agents: u64, rng: &mut Rng) -> (String, BTreeSet<u64>) {
    let mut text = format!("alive: n{own} 10.0.0.{own}:1\n");
    let mut alive = BTreeSet::new();
    for _ in 0..rng.below(8) {
        let other = rng.below(agents);
        if other == own {
            continue;
        }
        if rng.below(3) > 0 {
            writeln!(text, "alive: n{other} 10.0.0.{other}:1").unwrap();
            alive.insert(other);
        } else {
            writeln!(text, "not-alive: n{other}").unwrap();
            alive.remove(&other);
        }
    }
    (text, alive)
}

#[test]
fn with_all_hints_an_order_gives_one_cluster() {
    let mut rng = Rng::new(11);
    let (mut by_log, mut ordered) = (0, 0);
    for _ in 0..600 {
        let agents = 2 + rng.below(6);
        let logs: Vec<_> = (0..agents).map(|own| log(own, agents, &mut rng)).collect();
        let names: Vec<_> = (0..agents).map(|own| format!("n{own}.snap")).collect();
        let texts: Vec<_> =
            names.iter().zip(&logs).map(|(name, (text, _))| (&**name, &**text)).collect();
        let files = Files::new(&texts);
        let comparison = files.read(OURS);
        for (agent, (_, alive)) in logs.iter().enumerate() {
            let tried: BTreeSet<u64> =
                comparison.graph.successors(agent).map(|other| other as u64).collect();
            assert_eq!(tried, *alive, "n{agent} of {logs:?}");
        }
        let sinks = comparison.islands_in_order();
        if comparison.islands.len() == 1 {
            assert!(comparison.hints.is_empty());
            continue;
        }
        assert_eq!(comparison.hints.len(), sinks, "one per sink: {logs:?}");
        for hint in &comparison.hints {
            let line = format!("alive: n{0} 10.0.0.{0}:1\n", hint.of);
            let path = &comparison.agents[hint.agent].path;
            if hint.revive.is_some() {
                by_log += 1;
                assert!(fs::read_to_string(path).unwrap().contains(&line));
            }
            let mut file = OpenOptions::new().append(true).open(path).unwrap();
            file.write_all(line.as_bytes()).unwrap();
        }
        let fixed = files.read(OURS);
        assert_eq!(fixed.islands_in_order(), 1, "{:?} of {logs:?}", comparison.hints);
        // A join by hand may follow the start, but edits must suit the order that was printed with them.
        if sinks > 1 && comparison.hints.iter().all(|hint| hint.revive.is_some()) {
            ordered += 1;
            for (step, agent) in comparison.order.iter().enumerate().skip(1) {
                let mut known = fixed.graph.successors(*agent);
                assert!(known.any(|other| comparison.order[..step].contains(&other)), "{logs:?}");
            }
        }
    }
    assert!(by_log > 20, "too few addresses come from the logs: {by_log}");
    assert!(ordered > 0, "no split was fixed by edits alone");
}

#[test]
fn hints_have_the_flag_that_revive_needs() {
    let a = ("a.snap", "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\n");
    let b = |gone: &str| format!("alive: b 10.0.0.2:1\nalive: a 10.0.0.1:1\n{gone}");
    let check = |gone: &str, expect: Option<Revive>| {
        let text = b(gone);
        let comparison = Files::new(&[a, ("b.snap", &text)]).read(OURS);
        let hint = Hint { agent: 1, of: 0, revive: expect, others: Vec::new() };
        assert_eq!(comparison.hints, [hint], "{gone}");
    };
    check("not-alive: a\n", Some(Revive::Named));
    check("not-alive: a\nnot-alive: a\n", Some(Revive::WithRemoved));
    check("not-alive: a\n#@failed: a 10.0.0.1:1 5\n", Some(Revive::Plain));
    check("not-alive: a\nnot-alive: a\n#@failed: a 10.0.0.1:1 5\n", Some(Revive::WithFailed));
    check("alive: a 10.0.0.7:1\nnot-alive: a\n", None);
}

#[test]
fn a_file_that_cannot_be_read_again_is_reported() {
    let a = "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nnot-alive: b\nalive: x 10.0.0.9:1\nalive: y 10.0.0.9:1\n";
    let files = Files::new(&[("a.snap", a), B]);
    let Comparison { pool, mut agents, assumptions, hints, faults, .. } = files.read(OURS);
    assert!(hints[0].revive.is_some() && faults[0].fix.is_some());
    // The same agents and nodes are compared again, after the first file has vanished.
    let interner = NodeInterner::default();
    for (owner, text) in agents.iter_mut().zip(["a 1,x 9,y 9", "a 1,b 2"]) {
        let nodes = text.split(',').map(|node| (&node[..1], format!("10.0.0.{}:1", &node[2..])));
        let nodes: Vec<_> = nodes.collect();
        owner.alive = interner
            .numbers_of(nodes.iter().map(|(name, addr)| (name.as_bytes(), addr.as_bytes())));
    }
    fs::remove_file(&agents[0].path).unwrap();
    let again = Comparison::new(pool, agents, &interner.finish(), assumptions, Vec::new(), None);
    assert_eq!((again.hints[0].revive, &again.faults[0].fix), (None, &None));
    for text in [&again.findings[0].text.to_string(), &again.faults[0].text] {
        assert!(text.contains("a.snap: there is no such file"), "{text}");
    }
}

#[test]
fn parallel_reading_gives_the_same_result_every_time() {
    let names: Vec<_> = (0..200).map(|number| format!("n{number}.snap")).collect();
    let text = |number: u64| {
        format!(
            "alive: n{number} 10.0.0.1:{}\nalive: n{} 10.0.0.1:{}\n",
            number + 1,
            (number + 1) % 200,
            (number + 1) % 200 + 1
        )
    };
    let texts: Vec<_> = (0..200).map(text).collect();
    let files: Vec<_> =
        names.iter().map(|name| &**name).zip(texts.iter().map(|text| &**text)).collect();
    let files = Files::new(&files);
    let first = object(&files.fleet(OURS));
    assert_eq!(first["verdict"], "whole");
    for _ in 0..5 {
        assert_eq!(object(&files.fleet(OURS)), first);
    }
}
