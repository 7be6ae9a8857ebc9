//! Servers that were killed, left or were removed, and must serve again.

use std::fs;

use serde_json::json;
use test_support::{Pool, TIMEOUT, holds_within};

use crate::docs::instructions::remove_foreign_peers;
use crate::docs::runbook::scenario::{Machine, Scenario, wait_until_unchanged};

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];

/// The steps share one cluster, in the order of their code blocks on the page.
#[test]
fn nomad_servers_flush_retry_and_leave() {
    let Some(mut scenario) = Scenario::with_nomad(1, &SERVERS) else { return };
    scenario.start_nomad(&SERVERS);

    // A repeated join flushes every file.
    wait_until_unchanged(
        &scenario.hosts.iter().map(|host| host.snapshot(Pool::Lan)).collect::<Vec<_>>(),
    );
    scenario.run_blocks(1);
    scenario.hosts.iter_mut().for_each(|host| host.kill());

    // The exported list stops a server that has the older setting.
    let older = json!({ "server": { "retry_join": [scenario.host("s3").addr] } });
    scenario.host("s1").configure(&older);
    scenario.run_blocks(1);
    scenario.host("s1").spawn();
    scenario.host("s1").wait_for_exit();
    scenario.run_blocks(1);

    // Without that setting, the list leads it to a server that starts later and knows no peers.
    let retry = json!({ "retry_join": null, "server_join": { "retry_interval": "1s" } });
    scenario.host("s1").configure(&json!({ "server": retry }));
    fs::remove_file(scenario.host("s2").snapshot(Pool::Lan)).unwrap();
    scenario.host("s1").start();
    scenario.host("s2").start();
    scenario.host("s2").wait_alive(Pool::Lan, &["s1", "s2"]);
    scenario.host("s3").start();
    scenario.assert_serves(&SERVERS);

    // A server that has left stays alone.
    scenario.host("s3").leave();
    scenario.run_blocks(1);
    assert_eq!(scenario.host("s3").alive(Pool::Lan), ["s3"]);
    scenario.run_blocks(1);
    scenario.assert_serves(&SERVERS);

    // With the setting it returns by itself.
    scenario.host("s3").leave();
    scenario.host("s3").configure(&json!({ "server": { "rejoin_after_leave": true } }));
    scenario.host("s3").start();
    scenario.assert_serves(&SERVERS);
    scenario.finish();
}

#[test]
fn a_nomad_server_that_autopilot_removed() {
    const OTHERS: [&str; 2] = ["s2", "s3"];
    let Some(mut scenario) = Scenario::with_nomad(11, &SERVERS) else { return };
    scenario.start_nomad(&SERVERS);
    scenario.flush_nomad(&SERVERS);
    scenario.host("s1").kill();
    // Nomad's gossip has no settings, and takes about 40 seconds to notice a failure.
    let is_removed = holds_within(3 * TIMEOUT, || {
        let has_left = ("s1".to_owned(), "left");
        scenario.servers(&OTHERS).iter().any(|server| server.members(Pool::Lan).contains(&has_left))
    });
    assert!(is_removed, "autopilot has not removed s1");
    // The joins also pass on the removal, which gossip may miss for a minute.
    scenario.flush_until(&OTHERS, |text| text.matches("not-alive: s1.global\n").count() == 2);
    for name in OTHERS {
        scenario.host(name).kill();
    }
    scenario.run_blocks(1);
    scenario.assert_serves(&SERVERS);
    scenario.finish();
}

#[test]
fn a_foreign_nomad_server_is_separated() {
    const OURS: [&str; 2] = ["s1", "s2"];
    const ALL: [&str; 3] = ["s1", "s2", "x1"];
    let Some(mut scenario) = Scenario::with_nomad(21, &ALL) else { return };
    let key = test_support::gossip_key();
    for host in &mut scenario.hosts {
        host.configure(&json!({ "server": { "encrypt": key } }));
    }
    // It joins later, so that it is not the leader.
    scenario.start_nomad(&OURS);
    scenario.host("x1").start();
    scenario.hosts[2].wait_join(&scenario.hosts[0]);
    scenario.assert_serves(&ALL);
    scenario.run_blocks(1);
    remove_foreign_peers(scenario.servers(&OURS)[0], &scenario.servers(&["x1"]));
    scenario.run_blocks(1);
    scenario.assert_serves(&OURS);
    scenario.run_blocks(1);
    scenario.assert_serves(&OURS);
    scenario.assert_serves(&["x1"]);
    scenario.run_blocks(1);
    scenario.finish();
}
