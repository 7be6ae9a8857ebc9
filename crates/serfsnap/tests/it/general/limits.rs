//! Endless input is refused, also if there is little memory.

use std::fs;

use test_support::command;

use crate::common::{program, run_with_input, stderr};

const MEMORY: &str = "not enough memory";

/// Pipes the output of a shell command into the tool, which has this much address space.
#[track_caller]
fn check(limit_mib: u32, source: &str, arguments: &str, expect: &str) {
    if program::lacks("ulimit") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("file"), "alive: a 10.0.0.1:1\n").unwrap();
    let (kib, program) = (limit_mib * 1024, program::command_line());
    // The limit of processor time ends a tool that reads on.
    let script = format!("ulimit -v {kib} && ulimit -t 60 && {source} | {program} {arguments}");
    let output = run_with_input(command("sh").args(["-c", &script]).current_dir(&directory), b"");
    let message = stderr(&output);
    assert_eq!(output.status.code(), Some(2), "{script}: {message}");
    assert!(message.contains(expect) && message.len() < 1024, "{script}: {message}");
}

#[test]
fn endless_lists_are_refused() {
    for option in
        ["prune --keep-names", "readdress --map-file", "readdress --members", "check --members"]
    {
        check(256, "true", &format!("{option} /dev/zero file"), "longer than");
        check(64, "tr '\\0' ' ' < /dev/zero", &format!("{option} - file"), MEMORY);
    }
    let rows = "seq -f '%0100.0f 10.0.0.1:1 alive' inf";
    check(64, rows, "prune --keep-names - file", MEMORY);
    check(64, rows, "readdress --map-file - file", MEMORY);
    check(512, rows, "check --members - file", "the table is longer than 32 MiB");
    check(256, "yes ''", "prune --keep-names - file", "more than 4000000 lines");
}

#[test]
fn endless_events_and_snapshots_are_refused() {
    check(256, "true", "record file < /dev/zero", "line 1 has more than 512 MiB");
    check(
        256,
        "true",
        "record --members /dev/zero file",
        "/dev/zero: line 1 has more than 512 MiB",
    );
    check(96, "true", "follow - < /dev/zero", "line 1 has more than 512 MiB");
    check(96, "true", "inspect /dev/zero", "more than 1024 MiB");
    check(96, "true", "import - < /dev/zero", "more than 1024 MiB");
}

#[test]
fn input_that_fits_into_memory_is_read() {
    if program::lacks("ulimit") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let nodes = "seq -f 'alive: n%.0f 10.0.0.2:1' 300000 > large";
    let program = program::command_line();
    let script = format!("{nodes} && ulimit -v 114688 && {program} diff large large");
    let output = run_with_input(command("sh").args(["-c", &script]).current_dir(&directory), b"");
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
}

#[test]
fn fleet_works_if_no_thread_can_start() {
    let directory = tempfile::tempdir().unwrap();
    let [a, b] = ["alive: a 10.0.0.1:1\n", "alive: b 10.0.0.2:1\n"];
    fs::write(directory.path().join("a"), [a, b].concat()).unwrap();
    fs::write(directory.path().join("b"), [b, a].concat()).unwrap();
    let mut fleet = crate::common::serfsnap();
    // No system has room for such a stack.
    fleet.arg("fleet").arg(directory.path()).env("RUST_MIN_STACK", (1_u64 << 60).to_string());
    let output = fleet.output().unwrap();
    assert_eq!((output.status.code(), stderr(&output)), (Some(0), String::new()));
}

#[test]
fn endless_tokens_keys_and_certificates_are_refused() {
    let (_listener, addr) = test_support::listener();
    let guard = format!("guard --once --state state --consul https://{addr}");
    let (token, pem) =
        ("/dev/zero: it has more than 64 KiB", "/dev/zero: it has more than 4096 KiB");
    check(96, "true", &format!("{guard} --token-file /dev/zero"), token);
    check(96, "export CONSUL_HTTP_TOKEN_FILE=/dev/zero && true", &guard, token);
    check(96, "true", &format!("{guard} --ca-file /dev/zero"), pem);
    check(96, "true", &format!("{guard} --client-cert /dev/zero --client-key /dev/zero"), pem);
    check(96, "export SSL_CERT_FILE=/dev/zero && true", &guard, pem);
    check(96, "yes", &format!("members --keyring - {addr}"), "not a keyring");
}
