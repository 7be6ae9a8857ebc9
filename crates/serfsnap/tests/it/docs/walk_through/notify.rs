//! Follows the advice for a unit of Consul with `Type=notify`, and shows what happens without it.

use serde_json::json;
use test_support::{Machine, Product, Release, wait_until};

use super::{Page, Site, address, change_address};
use crate::guard::service::site::{SERVERS, configure_agent};

const PAGE: Page = Page::of(Product::Consul);
/// Start timeouts in seconds: one for a start that must fail, and systemd's default, which a busy machine may need.
const SHORT_SECONDS: u32 = 10;
const DEFAULT_SECONDS: u32 = 90;
/// Consul can miss a SIGTERM while it starts. By default, systemd would kill it only after the deadline of the test.
const STOP_SECONDS: u32 = 10;

#[test]
fn a_lone_survivor_keeps_running_only_with_the_drop_in() {
    let Some(mut site) = site() else { return };
    let (cluster, first) = (&site.clusters[0], &site.machines[0]);
    for at in [1, 2] {
        change_address(&site.machines[at], "del", &address(1, at));
    }
    PAGE.follow(first, "facts");
    PAGE.printed(first, "lost", 0);

    set_unit(first, SHORT_SECONDS);
    first.run("systemctl start --no-block consul");
    cluster.assert_serves(&SERVERS[..1]);
    let leader = property(first, "InvocationID");
    wait_until("systemd restarts the leader", || property(first, "InvocationID") != leader);
    assert_ne!(property(first, "ActiveState"), "active");

    // This is the fix of the runbook. The lost servers stay in `retry_join`.
    set_unit(first, DEFAULT_SECONDS);
    PAGE.expect(first, "drop-in", 0);
    first.run("systemctl restart consul");
    assert_keep_running(&site, 1);

    for at in [1, 2] {
        change_address(&site.machines[at], "add", &address(1, at));
        PAGE.follow(&site.machines[at], "reset");
        PAGE.expect(&site.machines[at], "drop-in", 0);
        site.add_server(cluster, at);
    }
    assert_keep_running(&site, 3);
    site.list_other_servers();

    // After a leave, only `retry_join` leads the survivor to its new peers.
    let first = &site.machines[0];
    first.run("consul leave");
    wait_until("the agent exits", || property(first, "ActiveState") == "inactive");
    PAGE.follow(first, "start");
    assert_keep_running(&site, 3);
}

#[test]
fn a_lone_survivor_keeps_the_drop_in_through_a_boot() {
    let Some(mut site) = site() else { return };
    let first = &site.machines[0];
    PAGE.follow(first, "facts");
    PAGE.printed(first, "lost", 0);
    PAGE.follow(first, "facts");
    let verdict = first.run(&PAGE.commands("lost")[0].replace("recover --yes", "doctor"));
    assert!(verdict.contains("will serve: just start"), "{verdict}");
    PAGE.expect(first, "drop-in", 0);
    PAGE.follow(first, "start");
    assert_keep_running(&site, 1);

    let (first, agent) = (&mut site.machines[0], &mut site.clusters[0].agents[0]);
    agent.configure_retry_join(&json!(null));
    configure_agent(first, agent);
    first.run("systemctl enable consul");
    first.power_off();
    first.boot();
    assert_keep_running(&site, 1);
}

#[test]
fn the_first_of_three_servers_starts_only_with_the_drop_in() {
    let Some(mut site) = site() else { return };
    let first = &site.machines[0];
    set_unit(first, SHORT_SECONDS);
    let error = PAGE.printed(first, "start", 1);
    assert!(error.contains("timeout was exceeded"), "{error}");
    PAGE.follow(first, "stop");

    set_unit(first, DEFAULT_SECONDS);
    for machine in &site.machines {
        PAGE.expect(machine, "drop-in", 0);
    }
    site.start(&site.clusters[0], 0..3);
    assert_keep_running(&site, 3);
    site.list_other_servers();
    site.boot_before_the_network();
    // The drop-in stays, so a unit that requires Consul starts although the server is alone.
    for machine in &site.machines {
        let unit =
            "[Unit]\nRequires=consul.service\nAfter=consul.service\n[Service]\nExecStart=true\n";
        machine.write("/etc/systemd/system/dependent.service", unit);
        machine.run("systemctl daemon-reload; systemctl start dependent");
    }
    site.set_network("up");
    assert_keep_running(&site, 3);
}

/// Returns servers after step 2, whose `retry_join` lists only the other two.
fn site() -> Option<Site> {
    let mut site = Site::stopped_with(&[Release::Consul])?;
    for (at, machine) in site.machines.iter().enumerate() {
        let agent = &mut site.clusters[0].agents[at];
        agent.configure_retry_join(&json!([1, 2].map(|step| address(1, (at + step) % 3))));
        configure_agent(machine, agent);
        set_unit(machine, DEFAULT_SECONDS);
        PAGE.follow(machine, "copy");
    }
    Some(site)
}

fn set_unit(machine: &Machine, timeout_seconds: u32) {
    let unit = format!(
        "[Service]\nType=notify\nRestart=on-failure\nTimeoutStartSec={timeout_seconds}\nTimeoutStopSec={STOP_SECONDS}\n"
    );
    machine.write("/etc/systemd/system/consul.service.d/notify.conf", unit);
    machine.run("systemctl daemon-reload");
    assert_eq!(machine.run("systemctl show -p Type consul"), "Type=notify\n");
}

/// Asserts that the first `count` servers serve, and that their units are active, which ends the start timeout.
#[track_caller]
fn assert_keep_running(site: &Site, count: usize) {
    site.clusters[0].assert_serves(&SERVERS[..count]);
    for machine in &site.machines[..count] {
        assert_eq!(property(machine, "ActiveState"), "active");
    }
}

pub(super) fn property(machine: &Machine, name: &str) -> String {
    machine.run(&format!("systemctl show --value --property {name} consul")).trim().to_owned()
}
