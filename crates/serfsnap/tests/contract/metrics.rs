//! Checks the names, types and labels of the guard's metrics, on which alert rules depend.

use std::fs;
use std::process::Stdio;

use test_support::http::Server;
use test_support::wait_until;

use crate::common::{KillOnDrop, serfsnap};

/// The released metrics without their prefix, each with its type.
const METRICS: &[(&str, &str)] = &[
    ("able_to_join", "gauge"),
    ("agent_up", "gauge"),
    ("attempts_total", "counter"),
    ("blocked", "gauge"),
    ("has_leader", "gauge"),
    ("isolated", "gauge"),
    ("known", "gauge"),
    ("last_check_timestamp_seconds", "gauge"),
    ("last_success_timestamp_seconds", "gauge"),
    ("members", "gauge"),
    ("missing", "gauge"),
    ("missing_datacenters", "gauge"),
    ("refused_total", "counter"),
    ("servers_alive", "gauge"),
];

#[test]
fn the_guard_writes_the_released_metrics() {
    // A guard writes all metrics while it still waits for its agent.
    let agent = Server::start(|_| (500, String::new()));
    let directory = tempfile::tempdir().unwrap();
    let mut guard = serfsnap();
    guard.args(["guard", "--state", "guard.snapshot", "--metrics", ".", "--nomad"]);
    guard.arg(format!("http://{}", agent.addr)).current_dir(&directory);
    let _guard = KillOnDrop(guard.stderr(Stdio::null()).spawn().unwrap());
    let path = directory.path().join("serfsnap-guard-nomad.prom");
    wait_until("the guard has written its metrics", || path.exists());

    let page = fs::read_to_string(path).unwrap();
    for (name, kind) in METRICS {
        let name = format!("serfsnap_guard_{name}");
        for part in [format!("# TYPE {name} {kind}\n"), format!("\n{name}{{pool=\"nomad\"}} ")] {
            assert!(page.contains(&part), "{part:?} is missing in:\n{page}");
        }
    }
}
