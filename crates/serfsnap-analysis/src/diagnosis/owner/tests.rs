use std::ffi::OsStr;
use std::path::PathBuf;

use super::*;
use crate::diagnosis::owner::members::Member;

const UNKNOWN: &str = "";

impl Members for Vec<Member<'_>> {
    fn all(&self) -> impl Iterator<Item = Member<'_>> {
        self.iter().copied()
    }

    fn addr_of(&self, name: &[u8]) -> Option<&[u8]> {
        self.iter().find(|(member, _)| *member == name).map(|(_, addr)| *addr)
    }
}

/// Compares the owner of a file. Nodes are written as `NAME@ADDRESS`, and `log` is the owner that the log shows.
#[track_caller]
fn check(file: &str, nodes: &str, log: &str, expect: (&str, By)) {
    let members: Vec<_> = nodes
        .split_whitespace()
        .map(|node| node.split_once('@').unwrap_or((node, "10.0.0.9:7946")))
        .map(|(name, addr)| (name.as_bytes(), addr.as_bytes()))
        .collect();
    let itself = || LogOwner {
        name: log.into(),
        addr: b"10.0.0.8:1".to_vec(),
        newcomer: None,
        is_guess: false,
    };
    let log = || (!log.is_empty()).then(itself);
    let argument = FileArgument::new(OsStr::new(file));
    let owner =
        Owner::new(&Clues { argument, shared: &Shared::default(), named: None }, &members, log);
    assert_eq!((&*String::from_utf8_lossy(&owner.name), owner.by), expect, "{file} with {nodes}");
}

#[test]
fn the_command_line_has_priority() {
    check("web-2=web-1.snap", "web-1 web-2", "web-1", ("web-2", By::Argument));
    check("new=web-1.snap", "web-1 web-2", "web-1", ("new", By::Argument));
    check("srv1=remote.snapshot", "srv1.dc1 srv2.dc1", UNKNOWN, ("srv1.dc1", By::Argument));
}

#[test]
fn a_component_of_the_path_names_the_owner() {
    check("/backup/web-1/serf/local.snapshot", "web-1 web-2", UNKNOWN, ("web-1", By::Path));
    check("/backup/web-1/web-2.snap", "web-1 web-2", UNKNOWN, ("web-2", By::Path));
    check("web-2.snap", "web-1 web-2", "web-1", ("web-2", By::Path));
}

#[test]
fn letter_case_and_suffixes_are_ignored() {
    check("srv1", "SRV1 SRV2", UNKNOWN, ("SRV1", By::Path));
    check("srv1/serf/remote.snapshot", "srv1.dc1 srv2.dc1", UNKNOWN, ("srv1.dc1", By::Path));
    check(
        "srv1/server/serf/snapshot",
        "srv1.global srv2.global",
        UNKNOWN,
        ("srv1.global", By::Path),
    );
    check("srv1.corp.example/serf/local.snapshot", "srv1 srv2", UNKNOWN, ("srv1", By::Path));
    check(
        "srv1.corp.example/serf/remote.snapshot",
        "srv1.dc1 srv2.dc1",
        UNKNOWN,
        ("srv1.dc1", By::Path),
    );
    // Two datacenters have a server with this name, so only the log can decide.
    check("srv1/serf/remote.snapshot", "srv1.dc1 srv1.dc2", "srv1.dc2", ("srv1.dc2", By::Path));
    check("srv1/serf/remote.snapshot", "srv1.dc1 srv1.dc2", UNKNOWN, ("remote", By::FileName));
}

#[test]
fn an_address_in_the_path_names_the_owner() {
    let nodes = "web-1@10.0.0.1:8301 web-2@10.0.0.2:8301 web-3@[fd00::3]:8301";
    check("/fetched/10.0.0.2/serf/local.snapshot", nodes, UNKNOWN, ("web-2", By::Address));
    check("10.0.0.1_8301.snapshot", nodes, UNKNOWN, ("web-1", By::Address));
    check("fd00::3/local.snapshot", nodes, UNKNOWN, ("web-3", By::Address));
    check("10.0.0.12/local.snapshot", nodes, UNKNOWN, ("local", By::FileName));
}

#[test]
fn the_log_decides_if_the_path_names_no_node() {
    check("dir/snapshot", "a b", "b", ("b", By::Log));
    check("/var/lib/consul/serf/local.snapshot", "consul web-1", "web-1", ("web-1", By::Log));
}

#[test]
fn a_part_of_a_component_is_the_last_resort() {
    check("60-q1-sequential.snap", "q1 q2 q3", UNKNOWN, ("q1", By::PartOfPath));
    check("web-1-and-web-2.snap", "web-1 web-2", UNKNOWN, ("web-1-and-web-2", By::FileName));
    check("backup-web-1.1.old", "web-1 web-10 web", UNKNOWN, ("backup-web-1.1", By::FileName));
    check("backup-web-1.1.old", "web-1 web-10", UNKNOWN, ("web-1", By::PartOfPath));
    check("web-11.snap", "web-1 b", UNKNOWN, ("web-11", By::FileName));
    check("dir/snapshot", "a", UNKNOWN, ("a", By::Only));
    check("dir/snapshot", "a b", UNKNOWN, ("snapshot", By::FileName));
    check("dir/snapshot", "", UNKNOWN, ("snapshot", By::FileName));
}

#[test]
fn components_of_all_paths_are_ignored() {
    let paths = ["/srv1/a/local.snapshot", "/srv1/b/local.snapshot"].map(PathBuf::from);
    let shared = Shared::new(paths.iter().map(PathBuf::as_path));
    let owner = |argument| {
        let all = vec![(&b"srv1"[..], &b"10.0.0.1:1"[..]), (b"a", b"10.0.0.1:1")];
        Owner::new(&Clues { argument, shared: &shared, named: None }, &all, || None)
    };
    assert_eq!(owner(FileArgument::new(paths[0].as_os_str())).name, b"a");
    let alone = Shared::new([&*paths[0]].into_iter());
    let clues =
        Clues { argument: FileArgument::new(paths[0].as_os_str()), shared: &alone, named: None };
    let all = vec![(&b"srv1"[..], &b"10.0.0.1:1"[..]), (b"x", b"10.0.0.2:1")];
    assert_eq!(Owner::new(&clues, &all, || None).name, b"srv1", "a single path shares nothing");
}

#[test]
fn a_renamed_agent_keeps_its_address() {
    let argument = FileArgument::new(OsStr::new("c9=local.snapshot"));
    let clues = Clues { argument, shared: &Shared::default(), named: None };
    let all = vec![(&b"c1"[..], &b"10.0.0.1:1"[..]), (b"x", b"10.0.0.2:1")];
    let itself = || {
        Some(LogOwner {
            name: b"c1".to_vec(),
            addr: b"10.0.0.1:1".to_vec(),
            newcomer: None,
            is_guess: false,
        })
    };
    assert_eq!(Owner::new(&clues, &all, itself).own_addr(), Some(&b"10.0.0.1:1"[..]));
}
