//! Faults after which the files hide confirmed writes, or have two histories that look like one.

use std::fs;

use serde_json::json;
use test_support::raft_db::set_term;
use test_support::{Signal, wait_until};

use super::remains::{PAGE_BYTES, snapshots};
use super::site::Site;
use crate::common::copy_directory;

/// The number of elections after a backup. The restored servers have fewer, and must later make up for each of them.
const SOME_TERMS: u64 = 5;
/// The number of elections before the logs are deleted. No outage has so many afterwards.
const MANY_TERMS: u64 = 50;
/// The number of entries that a snapshot leaves in the log. It stands in for the 10,240 of the default.
const TRAILING_ENTRIES: usize = 5;

/// Lets the cluster go on and shorten its logs, and then restores these servers to what they have now.
pub(super) fn outdate(site: &mut Site<'_>, names: &[&'static str]) {
    for name in names {
        site.back_up(name);
    }
    start_after_elections(site, SOME_TERMS);
    // The restored servers will write less than that.
    for _ in 0..4 {
        site.write_keys();
    }
    save(site, &site.servers());
    site.write_keys();
    site.stop_all();
    site.restore_backups();
}

/// Replaces the directory of a server that has left by a copy of that of the only voter.
pub(super) fn clone_voter(site: &mut Site<'_>, name: &'static str) {
    let original = site.servers().into_iter().find(|other| *other != name).unwrap();
    fs::remove_dir_all(site.path(name)).unwrap();
    copy_directory(&site.path(original), &site.path(name));
    site.void_ids.insert(site.ids[name].clone());
}

/// Lets these servers take writes while all others are stopped.
pub(super) fn write_apart(site: &mut Site<'_>, names: &[&'static str]) {
    start(site, names);
    site.write_keys();
    site.stop_all();
}

/// Flips a bit in the newer header of these logs, which drops their last write.
pub(super) fn flip_headers(site: &mut Site<'_>, names: &[&'static str]) {
    let before = site.writes_on_disks();
    for name in names {
        let path = site.cluster[name].raft_dir().join("raft.db");
        let mut file = fs::read(&path).unwrap();
        // The 64 bytes of a header follow the 16 of its page, and have the transaction at offset 48.
        let transaction = |at: &usize| u64::from_le_bytes(*file[at + 48..].first_chunk().unwrap());
        let header = [16, PAGE_BYTES + 16].into_iter().max_by_key(transaction).unwrap();
        file[header + site.rng.index(64)] ^= 1 << site.rng.index(8);
        fs::write(path, file).unwrap();
    }
    site.endangered = &before - &site.writes_on_disks();
}

/// Deletes each `raft.db`, and lets the servers take writes. The old snapshot of `ahead` is later than the others.
pub(super) fn delete_logs(site: &mut Site<'_>, ahead: &'static str) {
    let servers = site.servers();
    start_after_elections(site, MANY_TERMS);
    for _ in 0..2 {
        site.write_keys();
        save(site, &servers);
    }
    let in_all_snapshots = site.load.confirmed().len();
    // The later snapshot ends among the new writes, or after them.
    for _ in 0..[2, 2, 4][site.rng.index(3)] {
        site.write_keys();
    }
    save(site, &[ahead]);
    site.end(&servers, Signal::KILL);
    // The cluster goes on from the snapshots of the majority, so the deletion itself loses these writes.
    site.load.forget_from(in_all_snapshots);
    for name in &servers {
        fs::remove_file(site.cluster[name].raft_dir().join("raft.db")).unwrap();
    }
    let others: Vec<_> = servers.iter().copied().filter(|name| *name != ahead).collect();
    start(site, &others);
    site.cluster.leader(&others);
    start(site, &[ahead]);
    site.write_keys();
    // Raft deletes the snapshot of such a backup as its oldest, but still shortens the log.
    let is_shortened = site.rng.one_in(2);
    for name in servers.iter().filter(|_| is_shortened) {
        ask_for_backup(site, name);
    }
    site.write_keys();
    site.stop_all();
    site.note(&format!("a backup has shortened the logs: {is_shortened}"));
    if is_shortened {
        site.endangered = site.load.confirmed().into_iter().skip(in_all_snapshots).collect();
    }
}

/// Starts all servers as if they had held this number of further elections, and lets snapshots shorten their logs.
fn start_after_elections(site: &mut Site<'_>, count: u64) {
    let servers = site.servers();
    let (term, _) = site.remains.values().filter_map(|remains| remains.end).max().unwrap();
    for name in &servers {
        let server = &mut site.cluster[name];
        set_term(&server.raft_dir().join("raft.db"), term + count);
        server.configure_server(&json!({ "raft_trailing_logs": TRAILING_ENTRIES }));
    }
    start(site, &servers);
}

/// Starts servers, and joins them with those that run, which they can miss at their start.
fn start(site: &mut Site<'_>, names: &[&'static str]) {
    site.cluster.start(names);
    let running = site.running_servers();
    for name in &running[1..] {
        site.cluster[name].wait_join(&site.cluster[running[0]]);
    }
}

/// Lets each of these servers write a snapshot.
fn save(site: &Site<'_>, names: &[&'static str]) {
    for name in names {
        let newest = || snapshots(&site.cluster[name].raft_dir()).pop();
        let before = newest();
        wait_until(&format!("{name} has a new snapshot"), || {
            ask_for_backup(site, name);
            newest() != before
        });
    }
}

/// Only the snapshot in the data directory matters, so the answer is dropped.
fn ask_for_backup(site: &Site<'_>, name: &str) {
    let server = &site.cluster[name];
    server.ask("GET", server.product.choose("/v1/snapshot?stale", "/v1/operator/snapshot?stale"));
}
