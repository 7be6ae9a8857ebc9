//! Peers that the agent of a snapshot can contact, and the join lists with them.

use crate::common::operators::{FILES, check, check_text, serfsnap};
use crate::common::{command_in, run_with_input, stdout};

#[test]
fn a_join_list_omits_the_agent_itself() {
    let (code, text) = serfsnap("export --to retry-join snapshots/boot-0.snapshot");
    assert_eq!(code, 0);
    assert!(text.contains("127.0.79.2:7946") && !text.contains("127.0.79.1:7946"), "{text}");
    check_text(
        "export --to retry-join snapshots/k8s-client.snapshot",
        0,
        &["owner unknown", "stops trying"],
    );
}

#[test]
fn addresses_with_a_carriage_return_are_unreachable() {
    let file = "snapshots/crlf-no-clock.snapshot";
    let facts = "/files/0/peers/total = 0\n/files/0/peers/unreachable = 2";
    check(&format!("check --as serf SRV3={file}"), 1, facts);
    check_text(
        &format!("check --as serf {file}"),
        1,
        &["Windows line ends", &format!("serfsnap repair {file}")],
    );
}

#[test]
fn zeros_at_the_end_are_damage_and_blank_lines_are_not() {
    check("check snapshots/nul-tail.snapshot", 1, r#"/files/0/verdict = "damaged""#);
    check("check --as consul snapshots/nul-tail.snapshot", 1, r#"/files/0/verdict = "damaged""#);
    for reader in ["ours", "consul"] {
        let arguments = format!("check --as {reader} snapshots/trailing-blank-lines.snapshot");
        check(&arguments, 0, "/files/0/verdict = \"clean\"\n/files/0/reasons = []");
    }
}

#[test]
fn a_missing_port_is_filled_in_as_the_agent_does() {
    let file = "web-2=snapshots/address-without-port.snapshot";
    let (_, text) = serfsnap(&format!("export --as consul --to retry-join {file}"));
    assert!(text.contains("\"10.0.0.1:8301\""), "{text}");
}

#[test]
fn two_names_at_one_address_are_a_fault() {
    let facts = "/files/0/exit_code = 1\n/files/0/alive = 3";
    let file = "snapshots/same-address-two-names.snapshot";
    check(&format!("check {file}"), 1, facts);
    let fix = format!("serfsnap prune --name=Abc-0 {file}");
    check_text(&format!("check {file}"), 1, &["Abc-0 and abc-0 are both at 10.0.1.50:8301", &fix]);
    check(&format!("inspect {file}"), 0, r#"/troubles/0/kind = "same-address""#);
}

#[test]
fn a_node_whose_address_was_reused_is_not_revived() {
    let why = "web-aaa is not revived: web-bbb has its address 10.0.1.50:8301 now";
    check_text("revive snapshots/ip-reused-revive.snapshot", 0, &["nothing to revive", why]);
}

/// Runs the tool with a member list as its standard input.
fn with_members(arguments: &str, list: &str) -> (i32, String) {
    let output = run_with_input(&mut command_in(FILES, arguments), list.as_bytes());
    (output.status.code().unwrap(), stdout(&output))
}

#[test]
fn a_list_of_another_pool_is_recognised() {
    let lan = "srv1 10.20.0.11:8301 alive\nsrv2 10.20.0.12:8301 alive\n";
    let remote = "check --members - fleet/consul-data-dirs/srv1/serf/remote.snapshot";
    let (code, text) = with_members(remote, lan);
    assert!(code == 2 && text.contains("`consul members -wan`"), "{code} {text}");
    let local = "check --members - fleet/consul-data-dirs/srv1/serf/local.snapshot";
    assert_eq!(with_members(local, lan).0, 0);
}

#[test]
fn a_member_list_shows_reused_addresses() {
    let now = "c9 127.0.81.36:8301 alive\ns1 127.0.81.33:8301 alive\ns2 127.0.81.34:8301 alive\n";
    let file = "consul/renamed-c1-to-c9.local.snapshot";
    let (code, text) = with_members(&format!("check --members - {file}"), now);
    assert_eq!(code, 1);
    assert!(text.contains("now belongs to c9") && text.contains("prune --name=c1"), "{text}");
}
