//! Servers that find each other but elect no leader.

use test_support::Pool;

use crate::common::{assert_code, serfsnap};
use crate::docs::runbook::scenario::{Machine, Scenario};

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn nomad_servers_without_a_leader() {
    let Some(mut scenario) = Scenario::with_nomad(33, &SERVERS) else { return };
    scenario.start_nomad(&SERVERS);
    scenario.flush_nomad(&SERVERS);

    // All servers move, and only their snapshots are corrected.
    for (host, last) in scenario.hosts.iter_mut().zip(49..) {
        host.stop();
        host.addr = format!("127.0.67.{last}");
        let mut readdress = serfsnap();
        readdress.args(["readdress", "--yes", "--map", "127.0.67.32/28=127.0.67.48/28"]);
        assert_code(&readdress.arg(host.snapshot(Pool::Lan)).output().unwrap(), 0);
    }
    scenario.hosts.iter_mut().for_each(Machine::start);
    scenario.hosts.iter().for_each(|host| host.wait_alive(Pool::Lan, &SERVERS));
    scenario.run_blocks(4);
    scenario.assert_serves(&SERVERS);

    // Two servers are lost, and return later.
    scenario.flush_nomad(&SERVERS);
    scenario.hosts.iter_mut().for_each(|host| host.kill());
    scenario.run_blocks(1);
    scenario.assert_serves(&["s1"]);
    scenario.run_blocks(1);
    scenario.assert_serves(&SERVERS);
    scenario.finish();
}
