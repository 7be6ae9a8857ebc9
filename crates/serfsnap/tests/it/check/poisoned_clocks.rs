//! The fix that `check` suggests for a poisoned clock works, however many findings a file has.

use std::fs;

use snapshot_engine::MAX_FINDINGS;

use crate::common::{assert_code, inspect, run_with_input, serfsnap, stdout, temporary};

const HEALTHY: &str = "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nevent-clock: 7\n";
const POISON: &str = "event-clock: 18446744073709551615\n";
const SET_CLOCK: &str = "set-clock --event-clock 7";

#[track_caller]
fn check(lines: &str, fix: &str) {
    let (directory, path) = temporary("a");
    fs::write(&path, format!("{HEALTHY}{lines}")).unwrap();
    let run =
        |line: &str| run_with_input(serfsnap().args(line.split(' ')).current_dir(&directory), b"");
    for command in ["check a", "inspect a", "fleet a"] {
        let text = stdout(&run(command));
        assert!(text.contains("event-clock 18446744073709551615 is poisoned"), "{text}");
        assert!(text.contains(&format!("serfsnap {fix} a")), "{text}");
    }
    assert_code(&run(&format!("{SET_CLOCK} a")), if fix == SET_CLOCK { 1 } else { 2 });
    assert_code(&run(&format!("{fix} a --yes")), 0);
    assert_code(&run("check a"), 0);
    assert_eq!(inspect(&path, &["--as", "serf"]).unwrap()["event_clock"], 7);
}

#[test]
fn set_clock_takes_any_number_of_poisoned_lines() {
    for lines in [1, MAX_FINDINGS, MAX_FINDINGS + 1, 10_000] {
        check(&POISON.repeat(lines), SET_CLOCK);
    }
    check(&("query-clock: 9999999999999999999\n".repeat(MAX_FINDINGS) + POISON), SET_CLOCK);
}

#[test]
fn findings_after_the_listed_ones_count() {
    check(&("odd\n".repeat(MAX_FINDINGS) + POISON), "repair");
    check(&(POISON.repeat(MAX_FINDINGS) + "odd\n"), "repair");
    check(&(POISON.repeat(MAX_FINDINGS) + "\0\0\0\0\0\0\0\0"), "repair");
}

#[test]
fn check_and_repair_keep_times_up_to_2_to_the_63() {
    let (_directory, path) = temporary("hybrid.snap");
    let (time, most) = (1_800_000_000_000_000_000_u64, 1_u64 << 63);
    let lines = "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\n";
    let lines = format!("{lines}event-clock: {time}\nquery-clock: {most}\n");
    let run = |words: &[&str]| serfsnap().args(words).arg(&path).output().unwrap();
    fs::write(&path, &lines).unwrap();
    assert_code(&run(&["check"]), 0);
    fs::write(&path, format!("{lines}event-clock: {}\n", most + 1)).unwrap();
    assert_code(&run(&["check"]), 1);
    assert_code(&run(&["repair", "--yes", "--assume-stopped"]), 0);
    let found = inspect(&path, &[]).unwrap();
    assert_eq!([&found["event_clock"], &found["query_clock"]], [time, most]);
}

#[test]
fn an_agent_that_counts_its_events_reaches_no_time_above_2_to_the_48() {
    let (_directory, path) = temporary("a");
    let run = |line: &str| serfsnap().args(line.split(' ')).arg(&path).output().unwrap();
    for agent in ["consul", "nomad"] {
        for (time, code) in [(1_u64 << 48, 0), ((1 << 48) + 1, 1), (1 << 62, 1)] {
            fs::write(&path, format!("{HEALTHY}event-clock: {time}\n")).unwrap();
            let output = run(&format!("check --as {agent}"));
            assert_code(&output, code);
            assert_eq!(stdout(&output).contains("set-clock --event-clock N"), code == 1);
        }
        assert_code(&run(&format!("{SET_CLOCK} --yes --assume-stopped")), 0);
        assert_code(&run(&format!("check --as {agent}")), 0);
    }
}
