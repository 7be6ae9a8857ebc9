//! Situations in which a plausible verdict is wrong, with the right one.

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::common::operators::{FILES, check, check_text, serfsnap};
use crate::common::{check_in, copy_directory};

/// A copy of a stored fleet that a test may change.
struct Copy(TempDir);

impl Copy {
    fn of(fleet: &str) -> Self {
        let files = Path::new(FILES).join("fleet");
        let copy = Self(tempfile::tempdir().unwrap());
        copy_directory(&files.join(fleet), &copy.path("all"));
        copy
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    /// Runs the tool beside the copy, which is called `all`, and checks the exit code and pieces of the output.
    #[track_caller]
    fn check(&self, arguments: &str, exit_code: i32, pieces: &[&str]) -> String {
        check_in(&self.0, arguments, exit_code, pieces)
    }
}

const SRV2: &str = "all/srv2/serf/local.snapshot";
/// The beginning of a compressed file.
const GZIP: &[u8] = b"\x1f\x8b\x08\0\0\0\0\0\0\x03";

#[test]
fn an_overwritten_snapshot_in_a_data_directory_is_named() {
    for content in [&b"some other text\n"[..], b"{\"level\":\"error\"}\n", b"\x7fELF\x02", GZIP] {
        let copy = Copy::of("consul-data-dirs");
        fs::write(copy.path(SRV2), content).unwrap();
        copy.check("fleet all", 2, &[SRV2]);
        copy.check("fleet --as serf --retrying all", 2, &[SRV2]);
    }
}

#[test]
fn a_compressed_snapshot_is_a_backup_only_beside_the_original() {
    let copy = Copy::of("consul-data-dirs");
    let packed = format!("{SRV2}.gz");
    fs::write(copy.path(&packed), GZIP).unwrap();
    fs::write(copy.path("all/backup.snap"), GZIP).unwrap();
    copy.check("fleet all", 0, &["6 files"]);
    fs::remove_file(copy.path(SRV2)).unwrap();
    copy.check("fleet all", 2, &[&packed]);
}

#[test]
fn symbolic_links_to_data_directories_are_followed() {
    use std::os::unix::fs::symlink;

    let copy = Copy::of("consul-data-dirs");
    fs::rename(copy.path("all/srv2"), copy.path("volume")).unwrap();
    symlink("../volume", copy.path("all/srv2")).unwrap();
    // Neither a second name nor a loop adds a file.
    symlink("srv1", copy.path("all/current")).unwrap();
    symlink("../all", copy.path("volume/back")).unwrap();
    let text = copy.check("fleet --format json all", 0, &["\"files\":6", SRV2]);
    assert!(!text.contains("all/current"), "{text}");
    fs::remove_dir_all(copy.path("volume")).unwrap();
    copy.check("fleet all", 2, &["all/srv2: this symbolic link cannot be followed"]);
}

#[test]
fn the_headline_says_what_was_not_compared() {
    let headline = |arguments: &str| serfsnap(arguments).1.lines().next().unwrap().to_owned();
    let s3 = "fleet fleet/real-consul/s3";
    assert!(headline(s3).starts_with("Gossip is partly checked, 2 nodes have no file"));
    assert!(headline(&format!("{s3}/serf/local.snapshot")).contains("former peers have no file"));
    assert!(headline("fleet fleet/nomad-data-dirs missing").contains("1 file left out"));
    assert!(headline("fleet fleet/nomad-data-dirs").starts_with("Gossip is connected ("));
    assert!(headline("fleet fleet/single-server").starts_with("Gossip is connected ("));
}

#[test]
fn doctor_is_named_if_raft_data_lies_beside_the_file() {
    for (fleet, raft, file) in [
        ("consul-data-dirs", "raft", "serf/local.snapshot"),
        ("nomad-data-dirs", "server/raft", "server/serf/snapshot"),
    ] {
        let copy = Copy::of(fleet);
        let check = format!("check all/srv1/{file}");
        assert!(!copy.check("fleet all", 0, &["gossip only"]).contains("doctor"));
        assert!(!copy.check(&check, 0, &[]).contains("Raft"));
        for server in ["srv1", "srv3"] {
            fs::create_dir(copy.path(&format!("all/{server}/{raft}"))).unwrap();
        }
        // Windows needs quotes for its own separator.
        let text = copy.check("fleet all", 0, &["gossip only"]).replace('"', "");
        assert!(text.contains("`serfsnap doctor all/srv1 all/srv3`"), "{text}");
        copy.check("fleet --json all", 0, &["\"doctor\":\"serfsnap doctor "]);
        let text = copy.check(&check, 0, &["; Raft is not checked"]);
        assert_eq!(text.lines().count(), 1, "monitoring reads one line per file");
        copy.check(&format!("{check} --json"), 0, &["\"doctor\":\"serfsnap doctor all/srv1\""]);
    }
}

const NEW_NAMES: &str = r#"
    /pools/0/owners/0/node = "0c66beef0006"
    /pools/0/owners/1/node = "51e4beef0004"
    /pools/0/owners/2/node = "a905beef0005"
    /pools/1/owners/1/node = "51e4beef0004.dc1"
    /nodes_without_file = 0
"#;

#[test]
fn containers_in_a_new_network_are_islands_under_their_new_names() {
    let fleet = "fleet fleet/renamed-new-network";
    check(fleet, 1, NEW_NAMES);
    let facts = r#"
        /verdict = "split"
        /pools/0/islands = [["0c66beef0006"], ["51e4beef0004"], ["a905beef0005"]]
        /pools/0/owners/1/addr = "127.0.9.21:8301"
        /findings/0/kind = "renamed"
    "#;
    check(fleet, 1, facts);
}

#[test]
fn a_node_that_joined_last_is_not_the_owner() {
    let check = |joined: [&str; 3]| {
        let copy = Copy::of("renamed-new-network");
        for (number, joined) in (1..).zip(joined) {
            let path = copy.path(&format!("all/vol{number}/serf/local.snapshot"));
            let log = fs::read_to_string(&path).unwrap();
            let (before, _) = log.rsplit_once("alive: ").unwrap();
            fs::write(&path, format!("{before}{joined}")).unwrap();
            fs::remove_file(path.with_file_name("remote.snapshot")).unwrap();
        }
        copy.check("fleet --json all", 0, &["\"order\":[\"3fa1c0de0001\",", "\"findings\":[]"]);
    };
    let (c1, c2) = ("alive: c1 127.0.9.31:8301\n", "alive: c2 127.0.9.32:8301\n");
    check([c1, c1, c1]);
    check([c1, "", ""]);
    check([c1, c1, c2]);
    check([&format!("{c1}clock: 4\n"), &format!("{c2}clock: 4\n"), ""]);
}

#[test]
fn only_the_old_names_of_renamed_containers_are_pruned() {
    for fleet in ["renamed-same-addresses", "renamed-rotated"] {
        check(&format!("fleet fleet/{fleet}"), 1, NEW_NAMES);
        let copy = Copy::of(fleet);
        let text = copy.check("fleet all", 1, &[]).replace('"', "");
        let commands = text.lines().filter(|line| line.starts_with("  serfsnap prune"));
        for command in commands.flat_map(|line| line.split(" && ")) {
            assert!(command.contains("c0de") && !command.contains("beef"), "{command}");
            copy.check(
                &format!("{} --yes", command.trim().strip_prefix("serfsnap ").unwrap()),
                0,
                &[],
            );
        }
        // An edit sorts the file, so its log no longer shows the owner.
        let owners = [("51e4beef0004", 1), ("a905beef0005", 2), ("0c66beef0006", 3)];
        let files =
            owners.map(|(name, volume)| format!("{name}=all/vol{volume}/serf/local.snapshot"));
        copy.check(
            &format!("fleet {}", files.join(" ")),
            0,
            &["Gossip is connected (3 files, 3 nodes)"],
        );
    }
}

#[test]
fn the_join_list_of_a_renamed_container_lacks_its_new_address() {
    let (_, text) =
        serfsnap("export --to retry-join fleet/renamed-rotated/vol1/serf/local.snapshot");
    assert!(text.contains("127.0.9.1:8301") && text.contains("127.0.9.3:8301"), "{text}");
    assert!(!text.contains("127.0.9.2"), "{text}");
}

#[test]
fn a_single_server_has_its_last_name() {
    let file = "fleet/renamed-single/data/serf/local.snapshot";
    let facts =
        "/files/0/owner/name = \"bb22bb22bb22\"\n/files/0/peers/own_address = [\"aa11aa11aa11\"]";
    check(&format!("check {file}"), 1, facts);
    check("fleet fleet/renamed-single", 1, "/owners/0/node = \"bb22bb22bb22\"");

    let copy = Copy::of("renamed-single");
    let file = "all/data/serf/local.snapshot";
    let starts =
        (0..500).map(|number| format!("alive: name{number:03} 127.0.9.2:8301\n").repeat(2));
    let log: String = starts.collect();
    fs::write(copy.path(file), &log).unwrap();
    for command in [format!("check {file}"), "fleet all".to_owned()] {
        let text = copy.check(&command, 1, &["498 other names have the address of name499"]);
        assert!(text.len() < 1500 && !text.contains("--name=name499"), "{text}");
    }
    // After a compaction, the log does not show the owner.
    let compacted: Vec<_> = log.split_inclusive('\n').step_by(2).collect();
    let compacted = compacted.concat() + "clock: 1\nevent-clock: 1\nquery-clock: 0\n";
    fs::write(copy.path(file), compacted).unwrap();
    copy.check(&format!("check {file}"), 1, &["name003 and 496 more are all at"]);
}

#[test]
fn the_order_assumes_that_agents_which_left_rejoin_as_advised() {
    let facts = r#"
        /verdict = "split"
        /order = ["s3", "s2", "s1"]
        /pools/1/order = ["s3.dc1", "s2.dc1", "s1.dc1"]
        /joins = []
    "#;
    check("fleet --as consul fleet/all-left", 1, facts);
    let (_, text) = serfsnap("fleet --as consul fleet/all-left");
    assert!(text.contains("s1 left on purpose: start it with rejoin_after_leave"), "{text}");
    assert!(!text.contains("s3 left on purpose"), "s3 has no peer to rejoin: {text}");
    let applied = "/verdict = \"order\"\n/order = [\"s3\", \"s2\", \"s1\"]";
    check("fleet --as consul --rejoin-after-leave fleet/all-left", 1, applied);
}

#[test]
fn a_cluster_of_one_has_a_way_out() {
    let file = "fleet/single-server/data/serf/local.snapshot";
    check_text(&format!("check {file}"), 1, &["the log never had a peer", "--min-peers 0"]);
    check_text(&format!("check --min-peers 0 {file}"), 0, &[]);
    for deserted in ["real-consul", "all-left"] {
        let (_, text) = serfsnap(&format!("check fleet/{deserted}/s3/serf/local.snapshot"));
        assert!(text.contains("isolated") && !text.contains("--min-peers"), "{text}");
    }
}

#[test]
fn a_wrong_advertise_address_comes_first_and_gets_no_join() {
    let fleet = "fleet fleet/one-address";
    check(fleet, 1, "/troubles/0/kind = \"advertise-address\"\n/hints = []\n/joins = []");
    let (_, text) = serfsnap(fleet);
    let first = text.lines().nth(1).unwrap();
    assert!(first.starts_with("Act: the advertise address is wrong"), "{text}");
    assert!(["join", "revive", "prune"].iter().all(|advice| !text.contains(advice)), "{text}");
}

#[test]
fn a_nomad_server_that_left_contacts_no_peers_by_default() {
    let file = "snapshots/nomad-left.snapshot";
    check(&format!("check --as nomad {file}"), 1, "/files/0/candidates = 0");
    check_text(&format!("inspect --as nomad {file}"), 0, &["contacts no peers"]);
    check(&format!("check --as nomad --rejoin-after-leave {file}"), 0, "/files/0/candidates = 2");
}

#[test]
fn members_of_other_segments_are_ignored() {
    let copy = Copy::of("single-server");
    let rows = (1..=9).map(|n| format!("b{n} 10.0.2.{n}:8304 alive client 1.8.7 2 dc1 beta\n"));
    let list = "Node Address Status Type Build Protocol DC Segment\n\
        s1 10.0.0.1:8301 alive server 1.8.7 2 dc1 <all>\n\
        s2 10.0.0.2:8301 alive server 1.8.7 2 dc1 <all>\n\
        c1 10.0.0.3:8301 alive client 1.8.7 2 dc1 <default>\n\
        a1 10.0.1.1:8303 alive client 1.8.7 2 dc1 alpha\n\
        a2 10.0.1.2:8303 alive client 1.8.7 2 dc1 alpha\n";
    fs::write(copy.path("list"), list.to_owned() + &rows.collect::<String>()).unwrap();
    let check = |nodes: &str, exit_code, known: u64, held: u64| {
        fs::write(copy.path("file"), format!("alive: {}\n", nodes.replace(", ", "\nalive: ")))
            .unwrap();
        let counts = format!("\"known\":{known},\"held\":{held},");
        copy.check("check --json --members list file", exit_code, &[&counts]);
    };
    check("s1 10.0.0.1:8301, s2 10.0.0.2:8301, c1 10.0.0.3:8301", 0, 3, 3);
    check("s1 10.0.0.1:8301", 1, 3, 1);
    let servers = "s1 10.0.0.1:8303, s2 10.0.0.2:8303";
    check(&format!("a1 10.0.1.1:8303, a2 10.0.1.2:8303, {servers}"), 0, 2, 2);
    check(&format!("{servers}, a1 10.0.1.1:8303, a2 10.0.1.2:8303"), 0, 2, 2);
    check("b1 10.0.2.1:8304, b2 10.0.2.2:8304", 1, 11, 2);
}
