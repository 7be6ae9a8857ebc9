//! A guard whose agent has restarted in another network namespace, as beside a container of Docker.

use std::fs::File;
use std::net::UdpSocket;
use std::time::Duration;

use test_support::{Halves, holds_within, skip, wait_for_exit, write_file};

use crate::common::guard::Guard;

/// The time in which a guard asks its agent at least twice.
const TWO_ATTEMPTS: Duration = Duration::from_secs(3);

#[test]
fn a_guard_ends_only_if_its_network_is_gone_and_the_agent_runs() {
    let Ok(halves) = Halves::new().map_err(skip) else { return };
    let (network, directory) = (&halves.networks[0], tempfile::tempdir().unwrap());
    let send = || UdpSocket::bind("0.0.0.0:0")?.send_to(b"", (Halves::addr(1, 1), 9));
    network.inside(send).unwrap();
    let snapshot = directory.path().join("serf/local.snapshot");
    write_file(&snapshot, "");
    let start_agent = || File::options().append(true).open(&snapshot).unwrap();
    let options = ["--seed-from", snapshot.to_str().unwrap()];
    let start = || {
        let agent = ["--consul", "127.0.0.1:8500"];
        let guard = Guard::start_after(&network.prefix(), directory.path(), &agent, &options);
        guard.wait_for("connection refused");
        guard
    };
    let goes_on = |guard: &mut Guard| {
        !holds_within(TWO_ATTEMPTS, || guard.process.0.try_wait().unwrap().is_some())
    };

    let (mut guard, agent) = (start(), start_agent());
    network.run("ip", &["link", "set", "cable", "down"]).unwrap();
    assert!(goes_on(&mut guard), "an agent starts on a machine whose link is down");
    drop(agent);
    network.run("ip", &["link", "delete", "cable"]).unwrap();
    assert!(goes_on(&mut guard), "the agent is down, so a restart of the guard would fail");
    let _agent = start_agent();
    assert_eq!(wait_for_exit(&mut guard.process.0).code(), Some(2));
    guard.wait_for("the guard's network is gone");

    assert!(goes_on(&mut start()), "an agent starts on a machine that has only loopback");
}
