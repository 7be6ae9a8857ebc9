//! Agents that keep trying the peers of their snapshots, which are in `retry_join` of their configuration.

use rustix::process::Signal;
use serde_json::json;
use test_support::{Pool, assert_serves, write_old_keys};

use crate::common::wait_until;
use crate::docs::runbook::scenario::{Machine, Scenario};

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn consul_servers_keep_trying_their_peers() {
    let Some(mut scenario) = Scenario::with_consul(91, &SERVERS) else { return };
    scenario.start_consul();
    scenario.kill_one_by_one(&SERVERS);
    // Without the lists this order makes three clusters.
    scenario.start_alone(&SERVERS, Pool::Lan);
    scenario.end(&SERVERS, Signal::KILL);
    scenario.run_blocks(2);
    scenario.assert_serves(&SERVERS);
    scenario.finish();
}

#[test]
fn consul_datacenters_keep_trying_each_other() {
    let names = ["s1", "x1"];
    let both = ["s1.dc1", "x1.dc2"];
    let Some(mut scenario) = Scenario::with_consul(97, &names) else { return };
    scenario.host("x1").configure(&json!({ "datacenter": "dc2" }));
    scenario.start_agents(&["s1"]);
    scenario.start_agents(&["x1"]);
    for name in names {
        write_old_keys(&scenario.servers(&[name]));
    }
    let addr = scenario.host("x1").addr.clone();
    wait_until("the snapshot of the first server has both", || {
        scenario.host("s1").ask("PUT", &format!("/v1/agent/join/{addr}?wan=1"));
        scenario.host("s1").snapshot_nodes(Pool::Wan) == both
    });
    scenario.host("s1").end(Signal::KILL);
    scenario.host("x1").wait_alive(Pool::Wan, &both[1..]);
    // A server writes its complete snapshot when it is stopped.
    scenario.host("x1").stop();
    assert_eq!(scenario.host("x1").snapshot_nodes(Pool::Wan), both[1..]);
    scenario.start_alone(&names, Pool::Wan);
    scenario.end(&names, Signal::KILL);
    scenario.run_blocks(1);
    for name in names {
        scenario.host(name).wait_alive(Pool::Wan, &both);
        assert_serves(&scenario.servers(&[name]));
    }
    scenario.finish();
}
