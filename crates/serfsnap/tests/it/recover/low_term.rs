//! Servers whose terms have begun again, and other snapshots that Raft would not take for its newest.

mod histories;
mod live;
mod site;

use std::fs;
use std::os::unix::fs::{MetadataExt, chown, symlink};

use test_support::{names_in, paths_in, skip, write_file};

pub(super) use self::site::{MOVE, Site};
use crate::common::offers::offered;

/// A server that has begun again after entry 60, and has written 30 entries since.
const WRITTEN: &str = "51-40 51-60 | 61-90@2 | 2";
/// A server that has kept its log.
const INTACT: &str = "51-40 51-60 | 55-65@51 | 51";
/// A server that has started without its log, and has no new entry.
const WAITING: &str = "51-40 51-60 | | 3";
/// A leader of term 2 that was sent a snapshot.
const DEPOSED: &str = "3-60 | 1-70@2 | 3";
const ALONE: &str = "--lost s2,s3";
/// A server that has a later old snapshot than that on which its new entries rest.
const HIDING: &str = "51-60 51-80 | 61-90@2 | 2";
const KEPT: &str = "1-60 to 2-90";

/// Checks the snapshots and the last entry of each server after `recover`, and that an undo brings back every file.
#[track_caller]
fn check(servers: &[&str], flags: &str, after: &str) {
    let site = Site::new(servers);
    let before = site.agent_files();
    site.recover(flags);
    assert_eq!(site.summary(), after, "{servers:?} {flags}");
    site.undo();
    assert!(site.agent_files() == before, "{servers:?} {flags} cannot be undone");
}

/// Checks that only consent sets a snapshot aside, which ends at the last of these `entries`. Then as [`check`].
#[track_caller]
fn check_consent(servers: &[&str], flags: &str, entries: [u64; 2], after: &str) {
    let (site, [first, last]) = (Site::new(servers), entries);
    for slip in [String::new(), format!("--give-up-snapshot {last}0")] {
        let refusal = site.refusal(&format!("{flags} {slip}"));
        assert!(refusal.contains(&format!("-{last}-")), "{refusal}");
    }
    let offers = &site.doctor(flags)["offers"];
    let [keep, back] = [0, 1].map(|at| offers[at].to_string());
    assert!(keep.contains(&format!("give up the writes of entries {first} to {last}")), "{keep}");
    assert!(keep.contains(&format!("--give-up-snapshot={last}")), "{keep}");
    assert!(
        back.contains(&format!("--back-to={last}")) && back.contains("lose all later"),
        "{back}"
    );
    check(servers, &format!("{flags} --give-up-snapshot {last}"), after);
}

/// Checks that `doctor` has a plan, and no word of terms that have begun again.
#[track_caller]
fn check_plan(servers: &[&str], flags: &str) {
    let plan = Site::new(servers).doctor(flags);
    assert!(plan["refusal"].is_null() && !plan.to_string().contains("deleted raft.db"), "{plan}");
}

#[test]
fn a_lowered_term_keeps_the_new_entries() {
    for flags in ["", MOVE, "--any-order"] {
        check(&[WRITTEN; 3], flags, &[KEPT; 3].join(", "));
    }
    check(&[WRITTEN], ALONE, KEPT);
    // Elections have raised the current term.
    check(&["51-40 51-60 | 61-90@2 | 100"], ALONE, KEPT);
    // A much older log was put back.
    check(&["51-40 51-60 | 1-20@2 61-90@3 | 3"], ALONE, "1-60 to 3-90");
    // No server has a new entry yet.
    check(&[WAITING; 3], "", &["1-60 to 1-60"; 3].join(", "));
    check(&[WAITING, WAITING, "51-40 | | missing"], "", "1-60 to 1-60, 1-60 to 1-60, none");
    check(&[WRITTEN, WRITTEN, WAITING], "", &format!("{KEPT}, {KEPT}, 1-60 to 1-60"));
    // A failed backup has shortened the third log.
    check(&[WRITTEN, WRITTEN, "51-40 51-60 | 86-90@2 | 2"], "", &format!("{KEPT}, {KEPT}, none"));
}

#[test]
fn a_later_old_snapshot_moves_away_only_with_consent() {
    let check = |third, after| {
        check_consent(
            &[WRITTEN, WRITTEN, third],
            "",
            [61, 80],
            &format!("{KEPT}, {KEPT}, {after}"),
        );
    };
    check("51-60 51-80 | | 3", "1-60 to 1-60");
    check(HIDING, KEPT);
    check("51-60 51-80 | 61-75@2 | 2", "1-60 to 2-75");
    check("51-60 51-80 | | missing", "none");
    // With a current term above the old ones, these look like the logs of a deposed leader or of a follower.
    check("51-60 51-80 | 61-90@2 | 100", KEPT);
    check("51-40 51-80 | 61-90@2 | 100", "none");
    check("51-80 | 61-90@2 | 100", "none");
    check("51-60 51-80 | 61-75@2 | 100", "1-60 to 2-75");
    check_consent(&[HIDING], ALONE, [61, 80], KEPT);
    self::check(&[WRITTEN, WRITTEN, HIDING], "--back-to 80", "none, none, 51-80 to 51-80");
    // A backup has shortened every log. That of the third server now begins inside its later old snapshot.
    let (hidden, later) = ("51-55 2-82 | 78-102@2 | 2", "51-55 51-86 | 78-102@2 | 2");
    check_consent(&[hidden, hidden, later], "", [56, 86], "2-82 to 2-102, 2-82 to 2-102, none");
}

#[test]
fn a_later_old_snapshot_is_found_after_elections_have_reached_its_term() {
    for (entries, end) in
        [("61-90@2 91-95@6", "6-95"), ("61-70@2 71-95@6", "6-95"), ("61-90@2 91-95@7", "7-95")]
    {
        let [sound, hiding] =
            ["6-40 6-60", "6-60-1200 6-80-1100"].map(|it| format!("{it} | {entries} | 7"));
        let after = format!("6-40 6-60 to {end}, 6-40 6-60 to {end}, 6-60 to {end}");
        check_consent(&[&sound, &sound, &hiding], "", [61, 80], &after);
    }
}

#[test]
fn new_writes_that_no_log_has_in_full_are_given_up_only_with_consent() {
    let short = "51-40 51-55 | 78-102@2 | 2";
    for (third, end) in [
        ("51-55 51-86 | 78-102@2 | 2", 86),
        ("51-55 51-86 | 78-102@2 | 100", 86),
        ("51-55 51-206 | 78-102@2 | 2", 206),
        ("51-55 51-206 | | 2", 206),
        // By chance, this log begins directly after the later snapshot.
        ("51-55 51-86 | 87-102@2 | 2", 86),
    ] {
        let servers = [short, short, third];
        let refusal = Site::new(&servers).refusal("");
        assert!(
            refusal.contains(&format!("lose all later writes, use --back-to {end}")),
            "{refusal}"
        );
        check(&servers, &format!("--back-to {end}"), &format!("none, none, 51-{end} to 51-{end}"));
    }
}

#[test]
fn a_new_snapshot_stays_in_place_of_an_old_one_that_hides_it() {
    for server in [
        "51-40-1 2-90-2 | 86-95@2 | 2",
        "51-40-2 2-90-1 | 86-95@2 | 100",
        "51-40 2-90 | 41-95@2 | 2",
    ] {
        check(&[server], ALONE, "2-90 to 2-95");
    }
    check(&["51-40 2-90 | | 2"], ALONE, "2-90 to 2-90");
    check(&["51-40 2-90 | | missing"], &format!("{ALONE} --back-to 90"), "2-90 to 2-90");
}

#[test]
fn snapshots_that_were_copied_into_a_new_cluster_need_a_choice() {
    for (server, after) in [
        ("51-40 51-60 | 1-90@2 | 2", " to 2-90"),
        ("51-40 51-60 | 1-90@2 | 100", " to 2-90"),
        ("51-40 51-60 | 1-90@52 | 52", " to 52-90"),
        ("51-40 51-60 | 1-30@2 | 2", " to 2-30"),
        ("51-60 2-30 | 31-90@2 | 2", "2-30 to 2-90"),
        ("51-60 2-80 | 50-90@2 | 2", "2-80 to 2-90"),
    ] {
        check_consent(&[server], ALONE, [1, 60], after);
        check(&[server], &format!("{ALONE} --back-to 60"), "51-60 to 51-60");
    }
    check_consent(&["51-40 51-60 | 1-90@2 | 2"; 3], "", [1, 60], &[" to 2-90"; 3].join(", "));
}

#[test]
fn a_server_on_which_recover_has_not_run_yet_gets_the_same_base() {
    for new_term in [1, 2] {
        let done = format!("1-60 | 61-90@{new_term} | {new_term}");
        let after = format!("1-60 to {new_term}-90, 1-60 to {new_term}-90, 1-60 to 1-60");
        check_consent(&[&done, &done, "51-60 51-80 | | 3"], "", [61, 80], &after);
        check(&[&done, &done, WAITING], "", &after);
    }
}

#[test]
fn sides_that_differ_need_a_choice() {
    // The third server may have gone so far that no entries are left to compare.
    for third in [INTACT, "51-40 51-60 | 55-60@51 | 51", "51-150 51-200 | 195-210@51 | 51"] {
        let site = Site::new(&[WRITTEN, WRITTEN, third]);
        let text = site.run("doctor", 2, &["the sides differ", "add --lost"]);
        assert!(!text.contains("no safe plan"), "{text}");
        let offers = offered(&text);
        let lost: Vec<_> = offers.iter().map(|offer| offer[..offer.len() - 3].join(" ")).collect();
        assert_eq!(lost, ["--lost=s3.global", "--lost=s1.global --lost=s2.global"]);
        check(&[WRITTEN, WRITTEN, third], "--lost s3", &format!("{KEPT}, {KEPT}, none"));
        site.recover("--lost s1,s2");
        assert!(site.summary().starts_with("none, none, 51-"), "{}", site.summary());
    }
    // These two could elect each other before the third passes its term on.
    let equal = Site::new(&[WAITING, WAITING, "51-40 51-60 | 55-60@51 | 51"]);
    assert!(equal.refusal("").contains("the sides differ"));
}

#[test]
fn a_server_with_two_histories_needs_a_choice() {
    let server = "51-40 2-90 | 41-50@3 | 3";
    check_consent(&[server], ALONE, [41, 90], "1-40 to 3-50");
    check(&[server], &format!("{ALONE} --back-to 90"), "2-90 to 2-90");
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
    assert!(refusal.contains("never confirmed, so the snapshot counts"), "{refusal}");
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
fn facts_of_an_earlier_release_lower_no_term() {
    let refusal = |server: &str| {
        let site = Site::new(&[server]);
        let mut facts: serde_json::Value =
            serde_json::from_str(&site.run("facts", 0, &[])).unwrap();
        let new = ["has_low_term", "before_low_term", "outranked", "has_deposed_tail", "restart"];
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
        assert!(text.contains("`serfsnap facts` again") && !text.contains("Lower"), "{text}");
    }
}

#[test]
fn a_lowered_snapshot_keeps_its_owner_and_its_other_fields() {
    let site = Site::new(&[WRITTEN]);
    let meta = |name: &str| site.raft(0).join(format!("snapshots/{name}-60-1000/meta.json"));
    if !rustix::process::geteuid().is_root() {
        return skip("root");
    }
    chown(meta("51"), Some(4242), Some(4343)).unwrap();
    let owner = |name| fs::metadata(meta(name)).map(|it| (it.uid(), it.gid(), it.mode())).unwrap();
    let text = |name| fs::read_to_string(meta(name)).unwrap();
    let before = (owner("51"), text("51").replace("51-60", "1-60").replace(":51", ":1"));
    site.recover(ALONE);
    assert_eq!((owner("1"), text("1")), before);
}

#[test]
fn a_link_in_place_of_a_needed_snapshot_is_named() {
    let with_link = |server: &str, at: usize| {
        let site = Site::new(&[server]);
        let folder = paths_in(site.raft(0).join("snapshots")).remove(at);
        fs::rename(&folder, site.root().join("volume")).unwrap();
        symlink(site.root().join("volume"), &folder).unwrap();
        (site, folder)
    };
    let (site, link) = with_link("2-40 2-60 | 55-70@2 | 2", 1);
    assert!(site.refusal(ALONE).contains("raft/snapshots/2-60-1000: it is a symbolic link"));
    // The volume is not mounted.
    fs::rename(site.root().join("volume"), site.root().join("folder")).unwrap();
    site.run(&format!("doctor {ALONE}"), 2, &["2-60-1000: it is a symbolic link"]);
    fs::remove_file(&link).unwrap();
    fs::rename(site.root().join("folder"), link).unwrap();
    site.recover(ALONE);
    for (server, at) in [("2-40 2-60 | 55-70@2 | 2", 0), ("2-40 2-60 | 30-70@2 | 2", 1)] {
        let (site, _) = with_link(server, at);
        site.recover(ALONE);
        assert_eq!(names_in(site.raft(0).join("snapshots")).len(), 2);
    }
}
