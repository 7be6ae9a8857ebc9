//! Nodes that went while the host was off, with real files and threads.

use std::path::Path;
use std::time::Duration;

use snapshot_io::tools::OsStorage;
use snapshot_io::{Event, Identity, Options, State};
use test_support::wait_until;

use crate::common::gate::Gate;
use crate::common::{ADDR, DEADLINE, alive, read_at};
use crate::{open, place};

/// They need many slices, and more than one write.
const GONE: usize = 3000;

/// Leaves a file in which the owner, a peer and the nodes that will go are alive.
fn first_run(path: &Path) {
    let (log, _) = open(path);
    for name in (0..GONE).map(|n| format!("gone-{n}")).chain(["own".into(), "peer".into()]) {
        log.record_alive(name, ADDR).unwrap();
    }
    log.close().wait(DEADLINE).unwrap();
}

fn with_rule(after: Duration) -> Options {
    Options::new().identity(Identity::of_node("own").unwrap()).fail_missing_after(after)
}

#[test]
fn missing_nodes_fail_without_a_further_event() {
    let (_dir, path) = place();
    first_run(&path);
    // Without its periodic calls, the writer has no other reason to wake up.
    let options = with_rule(Duration::from_millis(50)).check_interval(Duration::ZERO);
    let (log, _) = options.max_failed(10).open(&path).unwrap();
    log.compact().wait(DEADLINE).unwrap();
    log.record_alive("peer", ADDR).unwrap();
    wait_until("the file has the failures", || read_at(&path).alive.len() == 2);
    log.close().wait(DEADLINE).unwrap();
    let file = read_at(&path);
    assert_eq!(alive(&file), ["own", "peer"]);
    assert_eq!(file.failed.len(), 10);
    assert!(file.failed.values().all(|(addr, _)| addr == ADDR.as_bytes()));
}

#[test]
fn no_node_fails_during_a_close() {
    let ((_dir, path), gate) = (place(), Gate::default());
    first_run(&path);
    let (log, _) = with_rule(Duration::ZERO).storage(gate.before(OsStorage)).open(&path).unwrap();
    gate.shut();
    log.record(Event::User(1.into()));
    drop(log.sync());
    gate.wait_for_caller();
    // The nodes are due now, but the writer is busy until the close has begun.
    log.record_alive("peer", ADDR).unwrap();
    let closed = log.clone().close();
    gate.open();
    closed.wait(DEADLINE).unwrap();
    assert_eq!((log.with_state(State::len), read_at(&path).alive.len()), (GONE + 2, GONE + 2));
}
