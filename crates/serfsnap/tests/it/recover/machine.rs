//! Faults of a machine with which an agent exits, although the content of its directory is intact.

use std::fs::{self, File};
use std::path::Path;

use serde_json::json;
use test_support::{Cluster, Release, quoted, wait_until, write_file};

use crate::common::kernel::{Case, Mount, run};
use crate::common::{check_in, copy_directory, corpus, run_in};

const RELEASES: [Release; 3] = [Release::Consul, Release::Nomad, Release::CurrentNomad];
const SERVES: &str = "will serve: just start";

#[test]
fn a_server_on_a_read_only_file_system_would_exit() {
    Case("doctor-read-only").in_namespace(&["umount"], |case| {
        for release in RELEASES {
            let Some(disk) = case.or_skip(Mount::new(&["-t", "tmpfs", "tmpfs"])) else { return };
            let Some(mut cluster) = lone_server(release, &disk) else { continue };
            let (root, doctor) = (cluster.root().to_owned(), doctor(&disk));
            let remount = |how| run("mount", &["-o", how, disk.at.to_str().unwrap()]).unwrap();
            remount("remount,ro");
            check_in(&root, &doctor, 1, &["on a read-only file system, and would exit"]);
            let unconfigured = format!("doctor {}/s1", quoted(&disk.at));
            check_in(&root, &unconfigured, 0, &["read-only file system; unless that is a copy"]);
            let copied = format!("facts {}/s1", quoted(&disk.at));
            write_file(root.join("mounted.json"), run_in(&root, &copied).stdout);
            write_file(
                root.join("own.json"),
                run_in(&root, &doctor.replacen("doctor", "facts", 1)).stdout,
            );
            check_in(&root, "doctor own.json", 1, &["and would exit"]);
            assert_exits(&mut cluster, "read-only file system");

            remount("remount,rw");
            check_in(&root, "doctor mounted.json", 0, &[SERVES]);
            check_in(&root, "doctor own.json", 2, &["no longer match"]);
            assert_serves(&mut cluster, &doctor);
        }
    });
}

#[test]
fn a_log_with_a_huge_hole_must_be_cut() {
    Case("doctor-hole").in_namespace(&["umount"], |case| {
        for release in RELEASES {
            let Some(disk) = case.or_skip(Mount::new(&["-t", "tmpfs", "tmpfs"])) else { return };
            let Some(mut cluster) = lone_server(release, &disk) else { continue };
            let (root, doctor, raft) =
                (cluster.root().to_owned(), doctor(&disk), cluster["s1"].raft_dir());
            let grow = |size_bytes| {
                File::options()
                    .write(true)
                    .open(raft.join("raft.db"))
                    .unwrap()
                    .set_len(size_bytes)
                    .unwrap();
            };
            grow(8 << 30);
            check_in(&root, &doctor, 0, &["has 8 GiB, although its last page ends", "truncate -s"]);
            grow(512 << 40);
            let text = check_in(&root, &doctor, 2, &["the agent cannot map it, and would exit"]);
            assert_exits(&mut cluster, "mmap too large");

            let command = text.split('`').find(|part| part.contains("truncate")).unwrap();
            let cut =
                || run("sh", &["-c", &format!("cd \"$0\" && {command}"), raft.to_str().unwrap()]);
            cut().unwrap();
            assert_serves(&mut cluster, &doctor);
            assert!(cut().is_err(), "the command cuts a log that has new writes");
        }
    });
}

#[test]
fn the_facts_have_a_configuration_that_cannot_be_read() {
    Case("doctor-unread").in_namespace(&[], |_| {
        for folder in ["/etc", "/opt"] {
            run("mount", &["-t", "tmpfs", "tmpfs", folder]).unwrap();
        }
        let root = tempfile::tempdir().unwrap();
        let (root, file) = (&root.path().join("all"), "/etc/nomad.d/nomad.hcl");
        copy_directory(&corpus("nomad-servers"), root);
        // This machine lacks the addresses of the servers.
        let [s1, s2] = [1, 2].map(|n| {
            let id = fs::read_to_string(root.join(format!("s{n}/server/node-id"))).unwrap();
            format!("--map {}=10.0.1.1{n}", id.trim())
        });
        let check = |config: &dyn AsRef<[u8]>, code, piece: &str| {
            write_file(file, config);
            let text = check_in(root, &format!("doctor {s1} s1 s2 s3"), code, &[piece]);
            assert_eq!(text.matches(file).count(), 1, "{text}");
            // On another machine, only the facts show it.
            let facts = run_in(root, "facts s1").stdout;
            let facts =
                String::from_utf8(facts).unwrap().replacen(r#""host":""#, r#""host":"other-"#, 1);
            write_file(root.join("s1.json"), facts);
            fs::remove_file(file).unwrap();
            check_in(root, &format!("doctor {s1} s1.json s2 s3"), code, &[piece]);
            text
        };
        let quoted = serde_json::to_string(&root.join("s1")).unwrap();
        let own = format!("data_dir = {quoted}");
        check(&format!("name = s1\n{own}"), 2, "nomad.hcl, line 1: a string needs quotes");
        check(
            &"name = s1\ndata_dir = \"/opt\"",
            2,
            "which configuration files count for s1.global",
        );
        check(
            &format!("data_dir = “{}“", root.display()),
            2,
            "a string needs straight double quotes",
        );
        let utf16: Vec<u8> = own.encode_utf16().flat_map(u16::to_le_bytes).collect();
        check(&utf16, 2, "/etc/nomad.d/nomad.hcl, line 1: the file is in UTF-16");
        // The agent has no such limit.
        check(&format!("{own}\n{}", " ".repeat(1 << 20)), 0, "the file is larger than 1 MiB");

        // A package's directory belongs to its configuration, and the journal of a recovery stays valid.
        write_file(file, "name = s1");
        copy_directory(&root.join("s2"), Path::new("/opt/nomad"));
        check_in(root, &format!("doctor {s2} --lost s1,s3"), 1, &["s2.global would exit"]);
        let recover = format!("recover --yes --assume-stopped {s2} --lost s1,s3");
        check_in(root, &recover, 0, &["s2.global would exit", "Done"]);
        check_in(root, &recover, 0, &["an earlier run has done"]);
    });
}

#[test]
fn an_address_in_retry_join_has_the_port_of_the_agent() {
    for release in RELEASES {
        let Some(mut cluster) = Cluster::of(release, 2, 0) else { continue };
        let port = release.product().choose("serf_lan", "serf");
        cluster.configure(&json!({ "ports": { port: 5301 } }));
        for (own, other) in [("s1", "s2"), ("s2", "s1")] {
            let seeds = json!([cluster[other].addr]);
            cluster[own].configure_retry_join(&seeds);
        }
        cluster.start(&["s1", "s2"]);
        wait_until("both vote", || {
            ["s1", "s2"].iter().all(|name| cluster[name].voters().len() == 2)
        });
        // Without the key of its variables, a server of the older Nomad would need a step.
        let has_key = |name: &&str| {
            let files = fs::read_dir(cluster[name].dir.join("server/keystore"));
            files.is_ok_and(|mut files| {
                files.any(|file| file.unwrap().metadata().unwrap().len() > 0)
            })
        };
        if matches!(release, Release::Nomad) {
            wait_until("both have the key", || ["s1", "s2"].iter().all(has_key));
        }
        cluster.stop(&["s1", "s2"]);
        // Each agent now knows only itself.
        for own in ["s1", "s2"] {
            let (agent, region) = (&cluster[own], release.product().choose("", ".global"));
            let line = format!("alive: {own}{region} {}:5301\n", agent.addr);
            write_file(agent.snapshot(test_support::Pool::Lan), line);
        }
        let text = check_in(cluster.root(), "doctor --config s1/etc --config s2/etc s1 s2", 0, &[]);
        assert!(!text.contains("would not contact"), "{text}");
        check_in(
            cluster.root(),
            "doctor s1 s2",
            1,
            &["would not contact", "they were not resolved"],
        );
        cluster.start(&["s1", "s2"]);
        cluster.wait_alive(&["s1", "s2"]);
    }
}

/// Returns a stopped server that has run with its directory on the disk.
fn lone_server(release: Release, disk: &Mount) -> Option<Cluster> {
    let mut cluster = Cluster::of(release, 1, 0)?;
    let (own, data) = (cluster["s1"].dir.clone(), disk.at.join("s1"));
    // The test writes the configuration and the log at each start, so only the data moves to the disk.
    cluster.configure(&json!({ "data_dir": data }));
    let folder = release.product().choose("raft", "server");
    std::os::unix::fs::symlink(data.join(folder), own.join(folder)).unwrap();
    cluster.form();
    cluster.stop(&["s1"]);
    check_in(cluster.root(), &doctor(disk), 0, &[SERVES]);
    Some(cluster)
}

fn doctor(disk: &Mount) -> String {
    format!("doctor --config s1/etc {}/s1", quoted(&disk.at))
}

#[track_caller]
fn assert_exits(cluster: &mut Cluster, message: &str) {
    cluster["s1"].spawn();
    assert!(!cluster["s1"].becomes_ready());
    let log = fs::read_to_string(cluster["s1"].log()).unwrap();
    assert!(log.contains(message), "{log}");
}

#[track_caller]
fn assert_serves(cluster: &mut Cluster, doctor: &str) {
    let text = check_in(cluster.root(), doctor, 0, &[SERVES]);
    assert!(!text.contains("Warnings"), "{text}");
    cluster.start(&["s1"]);
    cluster.assert_serves(&["s1"]);
    cluster.stop(&["s1"]);
}
