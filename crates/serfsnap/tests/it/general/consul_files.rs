//! Snapshots of a real Consul cluster with three to five servers and two clients.

use crate::common::operators::{check, check_text};

#[test]
fn an_agent_that_left_gets_a_command_to_rejoin() {
    check_text(
        "fleet --as consul consul/maintenance",
        1,
        &["c1 left on purpose: start it with rejoin_after_leave, or run `consul join 127.0.81."],
    );
    let left = "check --as consul consul/maintenance/c1/serf/local.snapshot";
    check_text(left, 1, &["with rejoin_after_leave it contacts 4 peers"]);
    check_text(
        "revive consul/maintenance/c1/serf/local.snapshot",
        0,
        &["nothing to revive; this agent left"],
    );
}

#[test]
fn servers_that_autopilot_removed_are_named_and_can_be_revived() {
    let file = "consul/autopilot/s3/serf/local.snapshot";
    let (_, text) = crate::common::operators::serfsnap(&format!("revive {file}"));
    assert!(text.contains("s5 is not revived: it was removed after it had failed"), "{text}");
    check_text(&format!("revive --with-removed {file}"), 1, &["s5 ", "revived"]);
}

#[test]
fn a_renamed_agent_is_not_its_own_peer() {
    // c1old has the address of c1 itself.
    let why = "c1old is not revived: the agent itself has its address 127.0.81.36:8301";
    check_text("revive c1=consul/renamed-outage-c1.local.snapshot s1 c1old", 1, &[why]);
    let renamed = "c9=consul/renamed-c1-to-c9.local.snapshot";
    check_text(
        &format!("check --as consul {renamed}"),
        1,
        &["may join itself", "serfsnap prune --name=c1 consul/renamed-c1-to-c9.local.snapshot"],
    );
    check(&format!("check --as consul {renamed}"), 1, r#"/files/0/peers/own_address = ["c1"]"#);
}

#[test]
fn a_similar_name_in_the_wan_is_suggested() {
    let remote = "prune --name x1 consul/merged-s1.remote.snapshot";
    check_text(remote, 0, &["no node is called x1", "x1.dc1"]);
}

#[test]
fn a_poisoned_clock_is_lowered_to_the_last_good_time() {
    let file = "consul/poisoned-c1.local.snapshot";
    check_text(
        &format!("check {file}"),
        1,
        &["is poisoned", &format!("serfsnap set-clock --event-clock 14 {file}")],
    );
}
