//! Runs `fleet` on the snapshots of several agents.

use crate::common::operators::{check, check_text};

#[test]
fn the_lan_and_the_wan_have_separate_verdicts() {
    let whole = r#"
        /verdict = "whole"
        /pools/0/pool = "lan"
        /pools/0/verdict = "whole"
        /pools/1/pool = "wan"
        /pools/1/verdict = "whole"
        /hints = []
        /order = ["srv1", "srv2", "srv3"]
    "#;
    check("fleet fleet/consul-data-dirs", 0, whole);
    let outage = r#"
        /verdict = "order"
        /order = ["s3", "s2", "s1"]
        /joins = []
        /pools/0/verdict = "order"
        /pools/1/verdict = "whole"
    "#;
    check("fleet --as consul fleet/real-consul", 1, outage);
}

#[test]
fn owners_are_known_whatever_the_names_of_the_files() {
    for fleet in ["nomad-data-dirs", "upper-case", "directories-named-by-address"] {
        check(&format!("fleet fleet/{fleet}"), 0, r#"/verdict = "whole""#);
    }
    check("fleet fleet/nomad-data-dirs", 0, r#"/pools/0/pool = "nomad""#);
    check("fleet fleet/directories-named-by-address", 0, r#"/owners/0/named_by = "address""#);
}

#[test]
fn agents_that_all_moved_are_isolated() {
    check("fleet fleet/k8s-all-moved", 1, "/verdict = \"split\"\n/islands_in_order = 3");
}

#[test]
fn clones_of_one_disk_image_are_reported_first() {
    let facts = r#"
        /clones = [["asg-1", "asg-2"]]
        /troubles/0/kind = "clones"
    "#;
    check("fleet fleet/clones-real", 1, facts);
    check_text(
        "fleet fleet/clones-real",
        1,
        &["Act: asg-1 and asg-2 are clones", "rm fleet/clones-real/asg-1"],
    );
}

#[test]
fn agents_of_two_clusters_get_no_join_command() {
    let facts = r#"
        /troubles/0/kind = "foreign-address"
        /troubles/0/fix = "serfsnap prune --name=client-a1 fleet/swapped-ports-real/server-a"
        /hints = []
    "#;
    check("fleet fleet/swapped-ports-real", 1, facts);
    let (_, text) = crate::common::operators::serfsnap("fleet fleet/swapped-ports-real");
    assert!(text.contains("is client-b2 now") && !text.contains("join 127"), "{text}");
}

#[test]
fn a_poisoned_clock_gets_a_command() {
    let facts = r#"
        /verdict = "whole"
        /troubles/0/kind = "poisoned-clock"
        /troubles/0/fix = "serfsnap set-clock --event-clock 700 fleet/poisoned-clock/b1.snapshot"
    "#;
    check("fleet fleet/poisoned-clock", 1, facts);
}

#[test]
fn a_file_whose_owner_is_unknown_is_left_out_and_named() {
    let unknown = "fleet fleet/upper-case snapshots/k8s-client.snapshot";
    check(unknown, 2, "/files = 3\n/verdict = \"whole\"\n/findings/0/kind = \"unknown-owner\"");
    check_text(unknown, 2, &["name it as NODE=snapshots/k8s-client.snapshot"]);
    check_text("fleet snapshots/k8s-client.snapshot", 2, &["NODE=snapshots/k8s-client.snapshot"]);
}
