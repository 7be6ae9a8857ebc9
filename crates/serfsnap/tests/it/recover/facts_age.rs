//! Facts of an earlier outage beside new ones, and machines whose clocks differ.

use std::fs::{self, File};
use std::ops::Range;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::Value;

use super::low_term::{MOVE, Site};
use crate::common::check_in;
use crate::common::offers::offered;

const OLD: &str = "| 1-20@2 | 2";
const NEW: &str = "| 1-20@2 21-30@3 | 3";
const BEHIND: &str = "| 1-20@2 21-25@3 | 3";
const FILES: &str = "s1.json s2.json s3.json";
const RECOVER: &str = "recover --yes --assume-stopped";
const OUTDATED: &str = "the facts in s2.json, s3.json may be outdated";
const RESTORED: &str = "or these servers were restored";
/// The Unix time of the last write on s1, and one of its facts.
const WRITTEN: u64 = 1_000_000_000;
const COLLECTED: u64 = WRITTEN + 60;
const DAY: u64 = 24 * 60 * 60;

/// The times of the facts of s2 and s3: by their own clocks, and that of their files on the machine of s1.
#[derive(Clone, Copy)]
struct Times(u64, u64);

const FRESH: Times = Times(COLLECTED, COLLECTED);
const EARLIER: u64 = WRITTEN - 10;

#[test]
fn no_log_is_given_up_on_facts_from_before_the_last_write_of_another_server() {
    // The second files were copied again, and the third are from machines whose clocks are ahead.
    for times in [Times(EARLIER, EARLIER), Times(EARLIER, COLLECTED), Times(COLLECTED, EARLIER)] {
        for (servers, flags) in [
            ([NEW, OLD, OLD], ""),
            ([NEW, OLD, OLD], "--any-order"),
            ([NEW, BEHIND, BEHIND], "--any-order"),
            ([NEW, BEHIND, BEHIND], MOVE),
            ([NEW, BEHIND, ""], "--lost s3"),
        ] {
            let site = collected(servers, times);
            // Only s1 can see that the files are older than its own last write.
            let machines = if times.0 == EARLIER { 0..3 } else { 0..1 };
            let text = refused(&site, machines, flags, OUTDATED);
            assert!(text.contains("lose any writes after entry 30") && offered(&text).len() == 1);
        }
    }
}

#[test]
fn the_old_facts_of_a_server_that_has_not_run_since_show_in_their_age() {
    let site = collected([NEW, BEHIND, BEHIND], FRESH);
    set_times(&site, "s1", Times(COLLECTED + DAY, COLLECTED + DAY), WRITTEN);
    refused(&site, 0..3, "--any-order", OUTDATED);
}

#[test]
fn servers_that_look_restored_get_their_plan_after_one_question_whatever_their_clocks() {
    for (times, question) in [
        (FRESH, RESTORED),
        (Times(COLLECTED - DAY, COLLECTED), OUTDATED),
        (Times(COLLECTED + DAY, COLLECTED), "may be outdated"),
    ] {
        let site = collected([NEW, OLD, OLD], times);
        let offers = offered(&refused(&site, 0..3, "", question));
        let [offer] = &offers[..] else { panic!("{offers:?}") };
        for at in [1, 2, 0] {
            site.on(at, || {
                check_in(site.root(), &format!("{RECOVER} {}", offer.join(" ")), 0, &["Done"])
            });
        }
        assert_eq!(site.summary(), " to 3-30, none, none");
        site.collect();
        site.on(0, || check_in(site.root(), &format!("doctor {}", offer.join(" ")), 0, &[]));
    }
}

#[test]
fn the_ordinary_outages_get_no_question() {
    for (servers, times, flags) in [
        ([NEW, OLD, OLD], FRESH, "--any-order"),
        ([NEW, NEW, OLD], FRESH, MOVE),
        ([NEW, OLD, ""], FRESH, "--lost s3"),
        // A clock is a second behind.
        ([NEW, BEHIND, BEHIND], Times(WRITTEN - 1, COLLECTED), MOVE),
        // The servers were stopped and read one by one.
        ([NEW, NEW, NEW], Times(EARLIER, EARLIER), MOVE),
    ] {
        let site = collected(servers, times);
        site.on(0, || check_in(site.root(), &format!("{RECOVER} {flags} {FILES}"), 0, &["Done"]));
    }
    // Here `recover` sees that the facts are true.
    let site = collected([NEW, OLD, OLD], Times(EARLIER, EARLIER));
    check_in(site.root(), &format!("{RECOVER} {FILES}"), 0, &["Done"]);
}

#[test]
fn a_plan_that_keeps_every_log_only_names_the_doubt() {
    let site = collected([NEW, BEHIND, BEHIND], Times(EARLIER, EARLIER));
    site.on(0, || {
        check_in(site.root(), &format!("doctor {FILES}"), 1, &["one question", OUTDATED])
    });
}

/// Checks that both commands refuse on these machines with these words, and change nothing. Returns the output.
#[track_caller]
fn refused(site: &Site, machines: Range<usize>, flags: &str, words: &str) -> String {
    let before = site.files();
    let on = |at, command| {
        let line = format!("{command} {flags} {FILES}").replace("  ", " ");
        site.on(at, || check_in(site.root(), &line, 2, &[words, "`serfsnap facts` again"]))
    };
    for at in machines {
        on(at, RECOVER);
    }
    assert!(site.files() == before);
    on(0, "doctor")
}

fn collected(servers: [&str; 3], times: Times) -> Site {
    let site = Site::new(&servers);
    site.collect();
    set_times(&site, "s1", FRESH, WRITTEN);
    for name in ["s2", "s3"] {
        set_times(&site, name, times, times.0.min(times.1) - 60);
    }
    site
}

fn set_times(site: &Site, name: &str, Times(own, of_file): Times, last_write: u64) {
    let path = site.root().join(format!("{name}.json"));
    let mut facts: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    facts["time"] = own.into();
    if site.root().join(name).join("server/raft").exists() {
        *facts.get_mut("last_write").unwrap() = last_write.into();
    }
    fs::write(&path, facts.to_string()).unwrap();
    let file = File::options().write(true).open(path).unwrap();
    file.set_modified(UNIX_EPOCH + Duration::from_secs(of_file)).unwrap();
}
