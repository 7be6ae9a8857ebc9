//! An undo that can lose confirmed writes needs the flag from its offer, and any other one needs none.

use std::fs;

use serde_json::{Value, json};
use test_support::{contained, paths_in};

use super::low_term::Site;
use crate::common::{check_in, copy_directory, corpus};

const MOVE: &str = "--map 10.0.1.0/24=10.0.2.0/24";
const NEWEST: &str = "| 1-30@2 | 2";
const STALE: &str = "| 1-20@2 | 2";
/// A server that has begun again after entry 60, and has written 30 entries since.
const WRITTEN: &str = "51-60 | 61-90@2 | 2";

/// Checks that an undo is refused with these words and changes nothing, and returns the arguments that it offers.
#[track_caller]
fn offer(site: &Site, undo: &str, pieces: &[&str]) -> String {
    let before = site.files();
    let text = check_in(site.root(), undo, 2, pieces);
    assert_eq!(check_in(site.root(), &undo.replace(" --yes", ""), 2, &[]), text);
    let row: Value =
        serde_json::from_str(&check_in(site.root(), &format!("{undo} --json"), 2, &[])).unwrap();
    let [.., condition, command] = text.lines().collect::<Vec<_>>()[..] else { panic!("{text}") };
    let offers = json!([{ "conditions": [condition], "command": command.trim(), "refusal": null }]);
    contained(&json!({ "done": false, "refusal": "<text>", "offers": offers }), &row).unwrap();
    assert!(site.files() == before, "a refusal has changed files");
    command.strip_prefix("  serfsnap ").unwrap().to_owned()
}

#[test]
fn every_plan_that_keeps_the_logs_asks_after_writes() {
    let cases: [(&[&str], _, _, _); 5] = [
        (&[NEWEST], "--lost s2,s3", "1-30@2 31-95@3", "entries 31 to 95"),
        (&[NEWEST; 3], MOVE, "1-30@2 31-95@3", "entries 31 to 95"),
        (&[STALE, NEWEST, NEWEST], "--any-order", "1-30@2 31-95@3", "entries 31 to 95"),
        (&[WRITTEN; 3], "", "61-90@2 91-95@3", "entries 91 to 95"),
        (&["2-60 | | missing"; 3], "--back-to 60", "61-95@3", "entries 61 to 95"),
    ];
    for (servers, flags, entries, writes) in cases {
        let site = Site::new(servers);
        let own = || -> Vec<_> {
            site.files().into_iter().filter(|it| it.0.starts_with(site.raft(0))).collect()
        };
        let before = own();
        site.recover(flags);
        site.boot(0, entries, 3);
        let agreed = offer(&site, &site.undo_line(0, 1), &["this server has run", writes]);
        check_in(site.root(), &agreed.replace(" --yes", ""), 1, &["gives up the writes"]);
        check_in(site.root(), &agreed, 0, &["Undone", "Undo it on all servers"]);
        assert!(own() == before, "{flags}");

        // The same command again has nothing left to give up.
        site.boot(0, entries, 4);
        let ran = site.files();
        check_in(site.root(), &agreed, 0, &["Nothing to undo"]);
        assert!(site.files() == ran, "{flags}");
    }
}

#[test]
fn a_consent_covers_neither_later_writes_nor_another_recovery() {
    let site = Site::new(&[NEWEST]);
    site.recover("--lost s2,s3");
    site.boot(0, "1-30@2 31-40@3", 3);
    let early = offer(&site, &site.undo_line(0, 1), &["entries 31 to 40"]);
    site.boot(0, "1-30@2 31-41@3", 3);
    let late = offer(&site, &early, &["entries 31 to 41", "an earlier state"]);
    check_in(site.root(), &late, 0, &["Undone"]);

    site.recover("--lost s2,s3");
    site.boot(0, "1-30@2 31-41@3", 3);
    let flag = late.split(' ').find(|word| word.starts_with("--give-up-writes=")).unwrap();
    offer(&site, &format!("{} {flag}", site.undo_line(0, 2)), &["another recovery"]);
    site.run(&format!("recover --yes {flag}"), 2, &["--give-up-writes"]);
}

#[test]
fn a_folder_from_a_backup_asks_again_and_keeps_the_files_of_the_first_undo() {
    let (site, backup) = (Site::new(&[NEWEST]), Site::new(&[]));
    site.recover("--lost s2,s3");
    let folders = site.root().join("s1/serfsnap-recover");
    copy_directory(&folders, backup.root());
    let log = || fs::read(site.raft(0).join("raft.db")).unwrap();
    site.boot(0, "1-30@2 31-40@3", 3);
    let (first, agreed) = (log(), offer(&site, &site.undo_line(0, 1), &["entries 31 to 40"]));
    check_in(site.root(), &agreed, 0, &["Undone"]);

    site.boot(0, "1-30@2 31-50@4", 4);
    let second = log();
    copy_directory(&backup.root().join("serfsnap-recover"), &site.root().join("s1"));
    let agreed = offer(&site, &agreed, &["entries 31 to 50", "an earlier state"]);
    check_in(site.root(), &agreed, 0, &["Undone"]);
    let kept: Vec<_> = site.files().into_iter().map(|(_, bytes)| bytes).collect();
    assert!(kept.contains(&first) && kept.contains(&second), "an undo has deleted a log");
}

#[test]
fn an_undo_stops_at_the_recovery_after_which_the_server_has_run() {
    let site = Site::new(&[NEWEST]);
    site.recover("--lost s2,s3");
    site.boot(0, "1-30@2 31-40@3", 3);
    let ran = site.agent_files();
    site.recover("--lost s2,s3");
    check_in(site.root(), &site.undo_line(0, 2), 0, &["Undone"]);
    offer(&site, &site.undo_line(0, 1), &["entries 31 to 40"]);
    assert!(site.agent_files() == ran);
}

#[test]
fn a_stale_log_returns_only_after_the_servers_that_could_elect_it() {
    const BETTER: &str = "| 1-25@2 | 2";
    const DAMAGED: &str = "2-10 | | missing";
    // The servers, and for each one those that its undo names.
    let cases: [([&str; 3], [&[usize]; 3]); 4] = [
        ([NEWEST, DAMAGED, STALE], [&[], &[], &[1, 2]]),
        ([NEWEST, BETTER, STALE], [&[], &[1], &[1, 2]]),
        ([NEWEST, STALE, STALE], [&[], &[1], &[1]]),
        ([NEWEST, NEWEST, STALE], [&[], &[], &[]]),
    ];
    for (servers, firsts) in cases {
        let [apart, together] = [(); 2].map(|()| Site::new(&servers));
        let before = apart.summary();
        apart.recover_by_facts("--any-order");
        let done =
            together.run("recover --yes --assume-stopped --any-order", 0, &["reverse order"]);
        for (at, first) in firsts.into_iter().enumerate().rev() {
            if !first.is_empty() {
                let text = check_in(together.root(), &together.undo_line(at, 1), 2, &[]);
                assert_eq!(named_first(&text), first, "{text}");
            }
        }
        for command in
            done.lines().filter_map(|line| line.strip_prefix("  serfsnap recover --yes --undo"))
        {
            check_in(
                together.root(),
                &format!("recover --yes --assume-stopped --undo{command}"),
                0,
                &["Undone"],
            );
        }
        for (at, first) in firsts.into_iter().enumerate() {
            apart.on(at, || {
                let mut undo = apart.undo_line(at, 1);
                if !first.is_empty() {
                    let text = check_in(apart.root(), &undo, 2, &[]);
                    assert!(
                        named_first(&text) == first && !text.contains("If no server"),
                        "{text}"
                    );
                    undo = offer(&apart, &undo, &["Only after the undo", "writes after entry 2"]);
                }
                check_in(apart.root(), &undo, 0, &["Undone"]);
            });
        }
        assert_eq!([apart.summary(), together.summary()], [before.clone(), before]);
    }
}

/// Returns the numbers of the servers that a refused undo wants first.
fn named_first(text: &str) -> Vec<usize> {
    let places = text.split_once("first undo it on ").expect(text).1.lines().next().unwrap();
    places.split(", then on ").map(|place| place[place.len() - 1..].parse().unwrap()).collect()
}

#[test]
fn a_server_asks_after_the_writes_of_its_neighbour() {
    let site = Site::new(&[NEWEST, STALE, STALE]);
    site.recover("--any-order");
    site.boot(0, "1-30@2 31-40@3", 3);
    offer(&site, &site.undo_line(1, 1), &["s1 has run", "entries 31 to 40"]);
    // A later recovery does not hide that run.
    site.recover(&format!("--any-order {MOVE}"));
    check_in(site.root(), &site.undo_line(1, 2), 0, &["Undone"]);
    let agreed = offer(&site, &site.undo_line(1, 1), &["s1 has run"]);
    check_in(site.root(), &agreed, 0, &["Undone"]);
}

#[test]
fn only_an_old_log_that_can_erase_the_writes_of_other_machines_asks_before_a_start() {
    let cases: [(&[&str], _, _); 7] = [
        (&[NEWEST; 3], MOVE, [false; 3]),
        (&[NEWEST, NEWEST, STALE], "--any-order", [false; 3]),
        (&[WRITTEN; 3], "", [false; 3]),
        (&["51-60 | | 3"], "--lost s2,s3", [false; 3]),
        // s1 becomes the only voter, and the old logs of the others are a majority.
        (&[NEWEST, STALE, STALE], "--any-order", [false, true, true]),
        // In these two cases, s3 would get every vote.
        (&[NEWEST, NEWEST, "| 1-20@2 21-25@9 | 9"], "--lost s3", [false, false, true]),
        (&[WRITTEN, WRITTEN, "51-60 | | 3"], "", [false, false, true]),
    ];
    for (servers, flags, asks) in cases {
        let site = Site::new(servers);
        let before = site.summary();
        site.recover_by_facts(flags);
        for (at, asks) in asks.into_iter().enumerate().take(servers.len()) {
            site.on(at, || {
                let mut undo = site.undo_line(at, 1);
                if asks {
                    undo = offer(&site, &undo, &["has started since the recovery"]);
                }
                check_in(site.root(), &undo, 0, &["Undone"]);
            });
        }
        assert_eq!(site.summary(), before);

        // On one machine, the files show that no server has started.
        let site = Site::new(servers);
        site.recover(flags);
        site.undo();
    }
}

#[test]
fn an_emptied_server_that_has_voted_gets_the_log_back_that_doctor_asks_for() {
    // The second plan copies no log.
    for (third, flags) in
        [("| 1-15@2 16-20@4 | 4", "--any-order"), ("| 1-15@2 16-20@3 | 3", "--lost s3")]
    {
        let site = Site::new(&["| 1-15@2 16-30@4 | 4", "| 1-15@2 16-30@4 | 4", third]);
        site.recover(flags);
        site.boot(2, "", 6);
        for at in [0, 1] {
            fs::write(site.raft(at).join("raft.db"), "damaged").unwrap();
        }
        let advice = site.run("doctor", 2, &["To get back the log of s3"]);
        let undo = advice.lines().find_map(|line| line.strip_prefix("  serfsnap ")).unwrap();
        let agreed = offer(&site, &format!("{undo} --assume-stopped"), &["this server has none"]);
        check_in(site.root(), &agreed, 0, &["Undone"]);
        assert_eq!(site.doctor("")["agents"][2]["last"]["index"], 20);
    }
}

#[test]
fn the_folders_of_all_releases_ask_after_writes_and_not_before() {
    let mut count = 0;
    let outages =
        paths_in(corpus("released")).into_iter().filter(|it| it.is_dir()).flat_map(paths_in);
    for original in
        outages.map(|it| it.join("s1")).filter(|it| it.join("serfsnap-recover").exists())
    {
        let copy = || {
            let site = Site::new(&[]);
            copy_directory(&original, site.root());
            site
        };
        let site = copy();
        check_in(site.root(), &site.undo_line(0, 1), 0, &["Undone"]);
        if original.join("server").exists() {
            let site = copy();
            site.boot(0, "1-900@70", 70);
            let said =
                check_in(site.root(), &site.undo_line(0, 1), 2, &["this server has run since"]);
            if let Some(agreed) = said.lines().find_map(|line| line.strip_prefix("  serfsnap ")) {
                check_in(site.root(), agreed, 0, &["Undone"]);
                count += 1;
            }
        }
    }
    assert!(count >= 8, "only {count} folders were undone with consent");
}
