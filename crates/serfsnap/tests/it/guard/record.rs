//! Tests what `guard` does with the file that it finds: a record of its own pool or of another, a ruined one, or none.

use std::fs;
use std::path::PathBuf;
use std::process::Output;

use tempfile::TempDir;
use test_support::in_parallel;

use crate::common::{assert_code, contents, inspect, nodes, run_in, stderr};
use crate::guard::joins::agent_with_missing_node;

/// The snapshot of the agent, with a node that it does not list.
const SNAPSHOT: &str = "alive: s1 10.0.0.1:8301\nalive: seeded 127.0.63.9:1\nclock: 4\n";

/// A directory with the snapshot of the agent `s1` of a LAN pool.
struct Place(TempDir);

impl Place {
    fn with(record: &[u8], has_lock: bool) -> Self {
        let place = Self(tempfile::tempdir().unwrap());
        fs::write(place.path("snapshot"), SNAPSHOT).unwrap();
        fs::write(place.path("record"), record).unwrap();
        if has_lock {
            fs::write(place.path("record.lock"), "").unwrap();
        }
        place
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).unwrap()
    }

    fn text(&self) -> String {
        String::from_utf8(self.read("record")).unwrap()
    }

    fn guard(&self, options: &[&str]) -> Output {
        let snapshot = self.path("snapshot");
        let options = [&["--seed-from", snapshot.to_str().unwrap()], options].concat();
        // The guard refuses a node with this id, and so ends at once.
        agent_with_missing_node("99999999").guard(&self.path("record"), &options)
    }

    fn run(&self, line: &str) -> Output {
        run_in(&self.0, line)
    }

    /// Asserts that a command fails with this message, and changes no file.
    #[track_caller]
    fn assert_refuses(&self, command: impl Fn(&Self) -> Output, expect: &str) {
        let before = contents(self.0.path());
        let output = command(self);
        assert!(stderr(&output).contains(expect), "{}", stderr(&output));
        assert_code(&output, 2);
        assert!(contents(self.0.path()) == before);
    }
}

/// Returns a file that a released guard has written.
fn released(pool: &str) -> Vec<u8> {
    let inputs = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/inputs");
    fs::read(inputs.join(format!("guard-{pool}.snapshot"))).unwrap()
}

/// Returns bytes without any pattern.
fn garbage(len: u64) -> Vec<u8> {
    (1..=len).map(|at| (at * at).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes()[0]).collect()
}

fn position(file: &[u8], text: &str) -> usize {
    file.windows(text.len()).position(|window| window == text.as_bytes()).unwrap()
}

#[test]
fn a_ruined_record_is_kept_and_the_guard_begins_with_the_agents_snapshot() {
    let whole = released("consul");
    let first_node = position(&whole, "#@failed");
    let cases = [
        (vec![], true),
        (vec![0; 4096], false),
        (garbage(4096), true),
        (whole[..5].to_vec(), false),
        (whole[..30].to_vec(), false),
        (whole[..position(&whole, "# member: s2") + 20].to_vec(), false),
        (whole[..position(&whole, "alive: s2")].to_vec(), false),
        ([&whole[..first_node], &[0; 100]].concat(), false),
        ([&vec![0; first_node], &whole[first_node..]].concat(), true),
    ];
    let check = |(ruined, has_lock): (Vec<u8>, bool)| {
        let place = Place::with(&ruined, has_lock);
        fs::write(place.path("record.ruined"), "earlier").unwrap();
        let printed = stderr(&place.guard(&[]));
        assert_eq!(printed.matches("ruined; begins a new record").count(), 1, "{printed}");
        assert!(printed.contains("record.ruined.1\n"), "{printed}");
        assert_eq!(
            [place.read("record.ruined"), place.read("record.ruined.1")],
            [b"earlier".to_vec(), ruined]
        );
        assert!(place.text().contains("\n# member: seeded "), "{}", place.text());
    };
    // The cases run together, because each guard waits for seconds.
    in_parallel(cases.clone(), cases.len(), check);
}

#[test]
fn only_a_guard_that_writes_sets_a_ruined_record_aside_and_only_once() {
    let place = Place::with(&[0; 512], true);
    let before = contents(place.0.path());
    assert!(stderr(&place.guard(&["--dry-run"])).contains("ruined"));
    assert!(contents(place.0.path()) == before);
    place.assert_refuses(|place| place.run("guard --state record --forget s2"), "is ruined");

    // This guard ends before it has recorded a node.
    fs::remove_file(place.path("snapshot")).unwrap();
    assert_code(&place.guard(&[]), 2);
    fs::write(place.path("snapshot"), SNAPSHOT).unwrap();
    let printed = stderr(&place.guard(&[]));
    assert!(!printed.contains("ruined") && place.text().contains("seeded"), "{printed}");
    assert_eq!(place.read("record.ruined"), [0; 512]);
}

#[test]
fn a_file_that_may_never_have_been_a_record_is_refused() {
    let zeros = vec![0; 512];
    for (file, has_lock, expect) in [
        (b"buy milk\n".to_vec(), true, "not a snapshot"),
        (garbage(4096), false, "not a snapshot"),
        (SNAPSHOT.into(), true, "no guard has written"),
        ([&zeros, SNAPSHOT.as_bytes()].concat(), true, "no guard has written"),
        ([&b"alive: s1 10.0.0.1:8301\n"[..], &zeros].concat(), true, "no guard has written"),
    ] {
        Place::with(&file, has_lock).assert_refuses(|place| place.guard(&[]), expect);
    }
}

#[test]
fn the_record_of_another_pool_is_refused_even_if_it_is_ruined() {
    let wan = released("consul-wan");
    for file in [&wan[..], &wan[..position(&wan, "alive: ") + 3]] {
        let place = Place::with(file, true);
        place.assert_refuses(|place| place.guard(&[]), "the record of the pool consul-wan");
    }
    let place = Place::with(&released("consul"), true);
    let wan = |place: &Place| place.guard(&["--wan"]);
    place.assert_refuses(wan, "the pool consul, not of consul-wan");
    place.guard(&[]);
    assert!(place.text().contains("\n# guarded pool: consul\n"));
    // Now the name counts, also after a tool and `--forget` have rewritten the file.
    fs::write(place.path("record"), place.text().replace("pool: consul", "pool: nomad")).unwrap();
    assert_code(&place.run("repair --yes record"), 0);
    assert_code(&place.run("guard --state record --forget c3"), 0);
    place.assert_refuses(|place| place.guard(&[]), "the pool nomad, not of consul");
}

#[test]
fn a_released_record_opens_whole_and_keeps_the_edits_of_others() {
    let place = Place::with(&[&released("consul")[..], b"# by hand\nclock: 7\n"].concat(), false);
    assert_code(&place.run("prune --yes record --name c4"), 0);
    let printed = stderr(&place.guard(&[]));
    let text = place.text();
    assert!(!printed.contains("damaged") && !text.contains("seeded"), "{printed}");
    for line in ["# by hand", "clock: 7", "# member: c3 127.0.63.9:3 failed client"] {
        assert!(text.contains(&format!("\n{line}")), "{text}");
    }
    assert!(text.contains(" 33333333\n") && !text.contains(" c4 "), "{text}");
    let inspected = inspect(&place.path("record"), &[]).unwrap();
    assert_eq!([nodes(&inspected, "alive").len(), nodes(&inspected, "failed").len()], [1, 2]);
}
