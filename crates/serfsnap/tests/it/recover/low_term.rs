//! Servers whose terms have begun again, and other snapshots that Raft would not take for its newest.

mod histories;
mod live;
mod site;

use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;
use std::process::Output;

use test_support::{command, manual, names_in, paths_in, skip, write_file};

use self::site::{MOVE, Site};
use crate::common::{assert_code, contents, stderr, stdout};

/// A server that has begun again after entry 60, and has written 30 entries since.
const WRITTEN: &str = "51-40 51-60 | 61-90@2 | 2";
/// A server that has kept its log.
const INTACT: &str = "51-40 51-60 | 55-65@51 | 51";
/// A server that has started without its log, and has no new entry.
const WAITING: &str = "51-40 51-60 | | 3";
/// A leader of term 2 that was sent a snapshot.
const DEPOSED: &str = "3-60 | 1-70@2 | 3";
const ALONE: &str = "--lost s2,s3";
const ALL: &str = "s1.global, s2.global and s3.global";
const SECTION: &str = "\"Stopped servers\" in docs/DELETED.md";

/// Returns the numbers that a refusal has for the way out.
pub(crate) fn numbers(refusal: &str) -> Option<&str> {
    refusal.split('`').find(|part| part.starts_with("entry="))
}

/// Returns the part of a refusal that names the servers for the way out.
pub(crate) fn named(refusal: &str) -> &str {
    refusal.split_once(", follow ").and_then(|(before, _)| before.rsplit_once(" on ")).unwrap().1
}

/// Takes the way out in a folder `raft`, as the manual has it.
#[track_caller]
pub(crate) fn lower_terms(raft: &Path, numbers: &str) {
    let output = paste(&raft.join("snapshots"), numbers);
    assert_code(&output, 0);
    assert_eq!((stdout(&output).as_str(), stderr(&output).as_str()), ("Done\n", ""));
}

/// Pastes some lines and then the block. Its `sync` would wait for the files of all other tests.
fn paste(folder: &Path, first: &str) -> Output {
    let script = format!("sync() {{ :; }}\n{first}\n{}", manual::block("lower-terms"));
    command("sh").args(["-c", &script]).current_dir(folder).output().unwrap()
}

/// Checks the refusal, takes the way out, and checks the snapshots and the last entry of each server after `recover`.
#[track_caller]
fn check(servers: &[&str], flags: &str, expect: [&str; 2], after: &str) {
    let site = Site::new(servers);
    let refusal = site.refusal(flags);
    assert!(refusal.contains(SECTION), "{refusal}");
    assert_eq!([named(&refusal), numbers(&refusal).unwrap()], expect, "{refusal}");
    site.take_way_out(&refusal);
    site.recover(flags);
    assert_eq!(site.summary(), after);
}

/// Checks that `doctor` has a plan, and no word of terms that have begun again.
#[track_caller]
fn check_plan(servers: &[&str], flags: &str) {
    let plan = Site::new(servers).doctor(flags);
    assert!(plan["refusal"].is_null() && !plan.to_string().contains("deleted raft.db"), "{plan}");
}

#[test]
fn the_way_out_keeps_the_new_entries() {
    let (one, numbers, kept) = ("s1.global", "entry=60 term=2", "1-40 1-60 to 2-90");
    let all = [kept; 3].join(", ");
    for flags in ["", MOVE, "--any-order"] {
        check(&[WRITTEN; 3], flags, [ALL, numbers], &all);
    }
    check(&[WRITTEN], ALONE, [one, numbers], kept);
    // Elections have raised the current term.
    check(&["51-40 51-60 | 61-90@2 | 100"], ALONE, [one, numbers], kept);
    // A much older log was put back.
    check(
        &["51-40 51-60 | 1-20@2 61-90@3 | 3"],
        ALONE,
        [one, "entry=60 term=3"],
        "1-40 1-60 to 3-90",
    );
    // No server has a new entry yet.
    let waiting = ["1-40 1-60 to 1-60"; 3].join(", ");
    check(&[WAITING; 3], "", [ALL, "entry=60 term=1"], &waiting);
}

#[test]
fn a_server_with_only_old_data_does_not_win() {
    let check = |third, flags, after| {
        let after = format!("1-40 1-60 to 2-90, 1-40 1-60 to 2-90, {after}");
        check(&[WRITTEN, WRITTEN, third], flags, [ALL, "entry=60 term=2"], &after);
    };
    check(WAITING, "", "1-40 1-60 to 1-60");
    check("51-60 51-80 | | 3", "", "1-60 to 1-60");
    check("51-60 51-80 | 61-90@2 | 2", "", "1-60 to 2-90");
    // With a current term above the old ones, these look like the log of a deposed leader.
    check("51-60 51-80 | 61-90@2 | 100", "", "1-60 to 2-90");
    check("51-40 51-80 | 61-90@2 | 100", "", "none");
    check("51-60 51-80 | 61-75@2 | 2", "", "1-60 to 2-75");
    check("51-60 51-80 | | missing", "", "none");
    // A failed backup has shortened this log.
    check("51-40 51-60 | 86-90@2 | 2", "", "none");
}

#[test]
fn a_snapshot_that_the_server_needs_stays() {
    let check = |server, numbers, after| check(&[server], ALONE, ["s1.global", numbers], after);
    // An old snapshot hides a new one, whichever has the later time.
    for server in ["51-40-1 2-90-2 | 86-95@2 | 2", "51-40-2 2-90-1 | 86-95@2 | 100"] {
        check(server, "entry=40 term=2", "1-40 2-90 to 2-95");
    }
    check("51-40 2-90 | 41-95@2 | 2", "entry=40 term=2", "1-40 2-90 to 2-95");
    check("51-40 2-90 | | 2", "entry=40 term=2", "1-40 2-90 to 2-90");
    // Old snapshots were copied into a new cluster.
    check("51-40 51-60 | 1-90@2 | 2", "entry=60 term=2", "1-40 1-60 to 2-90");
    check("51-60 2-30 | 31-90@2 | 2", "entry=60 term=2", "1-30 1-60 to 2-90");
    let copied = ["51-40 51-60 | 1-90@2 | 2", "51-70 51-80 | 75-90@2 | 2"];
    assert_eq!(numbers(&Site::new(&copied).refusal("")), Some("entry=80 term=2"));
}

#[test]
fn a_later_old_snapshot_is_not_kept_beside_a_hidden_new_one() {
    // A backup has shortened every log. That of the third server now begins inside its later old snapshot.
    let (hidden, later) = ("51-55 2-82 | 78-102@2 | 2", "51-55 51-86 | 78-102@2 | 2");
    let (expect, kept) = ("entry=55 term=2", "1-55 2-82 to 2-102");
    check(&[hidden, hidden, later], "", [ALL, expect], &format!("{kept}, {kept}, none"));
    assert_eq!(numbers(&Site::new(&[later, hidden, later]).refusal("")), Some(expect));
}

#[test]
fn a_server_that_was_left_out_of_the_way_out_gets_the_same_entry() {
    for new_term in [1, 2] {
        let done = format!("1-40 1-60 | 61-90@{new_term} | {new_term}");
        let refusal = Site::new(&[&done, &done, "51-60 51-80 | | 3"]).refusal("");
        assert_eq!([named(&refusal), numbers(&refusal).unwrap()], ["s3.global", "entry=60 term=1"]);
    }
}

#[test]
fn sides_that_differ_need_a_choice() {
    // The third server may have gone so far that no entries are left to compare.
    for third in [INTACT, "51-40 51-60 | 55-60@51 | 51", "51-150 51-200 | 195-210@51 | 51"] {
        let site = Site::new(&[WRITTEN, WRITTEN, third]);
        let text = site.run("doctor", 2, &["the sides differ", "add --lost", SECTION]);
        assert!(!text.contains("entry=") && !text.contains("no safe plan"), "{text}");
        let offers = crate::common::offers::offered(&text);
        let lost: Vec<_> = offers.iter().map(|offer| offer[..offer.len() - 3].join(" ")).collect();
        assert_eq!(lost, ["--lost=s3.global", "--lost=s1.global --lost=s2.global"]);

        let refusal = site.refusal("--lost s3");
        assert_eq!(named(&refusal), "s1.global and s2.global");
        site.take_way_out(&refusal);
        assert!(site.refusal("").contains("contradict each other"));
        site.recover("--lost s3");
        assert_eq!(site.summary(), "1-40 1-60 to 2-90, 1-40 1-60 to 2-90, none");

        let site = Site::new(&[WRITTEN, WRITTEN, third]);
        site.recover("--lost s1,s2");
        assert!(site.summary().starts_with("none, none, 51-"), "{}", site.summary());
    }
    // These two could elect each other before the third passes its term on.
    let equal = Site::new(&[WAITING, WAITING, "51-40 51-60 | 55-60@51 | 51"]);
    assert!(equal.refusal("").contains("the sides differ"));
}

#[test]
fn a_server_with_two_histories_needs_a_choice() {
    let site = Site::new(&["51-40 2-90 | 41-50@3 | 3"]);
    let refusal = site.refusal(ALONE);
    assert!(refusal.contains("two histories") && refusal.contains("snapshots/2-90-*"), "{refusal}");
    check(&["51-40 | 41-50@3 | 3"], ALONE, ["s1.global", "entry=40 term=3"], "1-40 to 3-50");
    let back = format!("{ALONE} --back-to 90");
    check(
        &["51-40 2-90 | | missing"],
        &back,
        ["s1.global", "entry=40 term=2"],
        "1-40 2-90 to 2-90",
    );
}

#[test]
fn harmless_histories_get_no_refusal() {
    let missing = "51-40 51-60 | | missing";
    for flags in ["", MOVE, "--any-order"] {
        // The second has just been sent a snapshot, and the third has a much older log.
        for third in [WAITING, "2-20 51-60 | 1-30@2 | 51", "51-60 | 1-20@2 | 2"] {
            check_plan(&[INTACT, INTACT, third], flags);
        }
        for third in [missing, ""] {
            check_plan(&[INTACT, INTACT, third], &format!("{flags} --lost s3"));
        }
    }
    check_plan(&[WAITING, WAITING, INTACT], "");
    check_plan(&[missing; 3], "--back-to 60");
    // A restore, and one or two earlier files `peers.json`.
    for server in ["2-40 3-500 | 1-50@2 501-510@3 | 3", "2-40 | | 2", "2-40 3-50 | 51-55@4 | 4"] {
        check_plan(&[server], ALONE);
    }
    // The terms have risen above the old ones, and the third server lacks only the last entries.
    let risen = "51-40 51-60 | 61-90@2 91-95@52 | 52";
    check_plan(&[risen, risen, WRITTEN], "");
}

#[test]
fn the_entries_of_a_deposed_leader_get_no_peers_file() {
    let others = "3-60 | 55-80@3 | 3";
    let site = Site::new(&[DEPOSED, others, others]);
    assert!(site.refusal("").contains("they were never confirmed, so keep s2.global"));
    site.recover("--lost s1");

    let site = Site::new(&[DEPOSED]);
    let refusal = site.refusal(ALONE);
    assert!(refusal.contains("move server/raft/raft.db out"), "{refusal}");
    fs::remove_file(site.raft(0).join("raft.db")).unwrap();
    site.recover(&format!("{ALONE} --back-to 60"));
    assert_eq!(site.summary(), "3-60 to 3-60");
}

#[test]
fn a_snapshot_from_the_future_gets_no_peers_file() {
    let (future, folder) = ("2-60-9999999999999", "server/raft/snapshots/2-60-9999999999999");
    for (log, flags) in [("| 55-60@2 | 2", ""), ("| | missing", "--back-to 60")] {
        let refusal = Site::new(&[&format!("{future} {log}")]).refusal(&format!("{ALONE} {flags}"));
        assert!(refusal.contains(folder) && refusal.contains("clock"), "{refusal}");
    }
    check_plan(&[&format!("{future} | 55-61@2 | 2")], ALONE);
    check_plan(&[format!("{future} | 55-60@2 | 2").as_str(); 3], "");
}

#[test]
fn a_damaged_newest_snapshot_moves_away() {
    let site = Site::new(&["2-40 2-60 | 30-70@2 | 2"; 3]);
    write_file(paths_in(site.raft(2).join("snapshots"))[1].join("state.bin"), "023456789");
    site.run("doctor", 1, &["s3.global has a damaged snapshot"]);
    site.recover("");
    assert_eq!(site.summary(), "2-40 2-60 to 2-70, 2-40 2-60 to 2-70, 2-40 to 2-70");
}

#[test]
fn facts_of_an_earlier_release_give_no_numbers() {
    let refusal = |server: &str| {
        let site = Site::new(&[server]);
        let mut facts: serde_json::Value =
            serde_json::from_str(&site.run("facts", 0, &[])).unwrap();
        let new = ["has_low_term", "before_low_term", "outranked", "has_deposed_tail"];
        let raft = facts["details"]["raft"].as_object_mut().unwrap();
        raft.retain(|name, _| !new.contains(&name.as_str()));
        facts["details"]["edition"] = 1.into();
        // On its own machine, the cause is the edition, too.
        write_file(site.root().join("own.json"), facts.to_string());
        let own = site.run(&format!("doctor {ALONE} own.json"), 2, &["an older version"]);
        assert!(!own.contains("no longer match"), "{own}");
        facts["host"] = "other".into();
        write_file(site.root().join("old.json"), facts.to_string());
        crate::common::check_in(site.root(), &format!("doctor {ALONE} old.json"), 2, &[])
    };
    for server in [WRITTEN, WAITING, DEPOSED, "51-40 2-90 | 86-95@2 | 2"] {
        let text = refusal(server);
        assert!(text.contains("`serfsnap facts` again") && !text.contains("entry="), "{text}");
    }
}

#[test]
fn the_block_stops_without_its_numbers_or_its_folder() {
    let site = Site::new(&[WRITTEN]);
    let (raft, before) = (site.raft(0), site.files());
    for first in ["", "entry=60", "term=2", "entry= term=2", "entry=N term=N", "entry=0 term=2"] {
        let output = paste(&raft.join("snapshots"), first);
        assert!(!output.status.success() && stdout(&output).is_empty(), "{first}");
    }
    assert!(stderr(&paste(&raft, "entry=60 term=2")).contains("raft/snapshots"));
    assert_eq!(site.files(), before);
}

#[test]
fn the_block_deletes_nothing_and_continues_after_each_interruption() {
    let (server, numbers) = ("51-40 51-60 51-80 2-90 | 61-95@2 | 2", "entry=60 term=2");
    let result = |site: &Site| {
        let folders = paths_in(site.raft(0).join("snapshots"));
        let bytes = |folder: &Path| contents(folder).into_iter().map(|(_, bytes)| bytes).collect();
        let all: Vec<Vec<_>> = folders.iter().map(|folder| bytes(folder)).collect();
        (names_in(site.raft(0).join("snapshots")), all)
    };
    let whole = Site::new(&[server]);
    lower_terms(&whole.raft(0), numbers);
    let expect = result(&whole);
    assert_eq!(expect.0, ["1-40-1000", "1-60-1000", "2-90-1000", "51-80-1000.tmp"]);
    for calls in 0..5 {
        let site = Site::new(&[server]);
        let stop = format!(
            "{numbers} n=0; once() {{ [ $((n += 1)) -le {calls} ] && command \"$@\"; }}
             sed() {{ once sed \"$@\"; }}; mv() {{ once mv \"$@\"; }}"
        );
        assert_eq!(stdout(&paste(&site.raft(0).join("snapshots"), &stop)), "", "{calls}");
        for _ in 0..2 {
            lower_terms(&site.raft(0), numbers);
            assert_eq!(result(&site), expect, "{calls}");
        }
    }
}

#[test]
fn the_block_keeps_the_owner() {
    let site = Site::new(&[WRITTEN]);
    let meta = |name: &str| site.raft(0).join(format!("snapshots/{name}-60-1000/meta.json"));
    if !rustix::process::geteuid().is_root() {
        return skip("root");
    }
    chown(meta("51"), Some(4242), Some(4343)).unwrap();
    let owner = |name| fs::metadata(meta(name)).map(|it| (it.uid(), it.gid(), it.mode())).unwrap();
    let before = owner("51");
    lower_terms(&site.raft(0), "entry=60 term=2");
    assert_eq!(owner("1"), before);
}
