//! The port of an address that was typed without one.

use snapshot_engine::{FindingKind, Identity, Mode, Name};
use snapshot_model::Rules;

use crate::common::{decode_with, model_of, policy, sealed};

/// `typed` comes first, so its port can only be known later.
const NODES: &str = "alive: typed 10.0.0.9\nalive: own 10.0.0.1:1000\nalive: other 10.0.0.2:2000\n\
                     alive: b 10.0.0.3:8301\nalive: c 10.0.0.4:8301\n";

/// Checks the port of `typed`, if the host has this name. `None` means that the node is skipped.
#[track_caller]
fn check(header: &[u8], nodes: &str, host: Option<&str>, expect: Option<u16>) {
    let file = [header, nodes.as_bytes()].concat();
    let identity = host.map(|name| Identity::of_node(name).unwrap()).unwrap_or_default();
    let (state, report) = decode_with(&file, Mode::Hardened, &policy(|it| it.identity = identity));
    let addr = state.addr_of(Name::new(b"typed").unwrap()).map(|addr| addr.to_string());
    assert_eq!(addr, expect.map(|port| format!("10.0.0.9:{port}")));
    let kind = if expect.is_some() { FindingKind::Interpreted } else { FindingKind::MissingPort };
    let finding = report.findings.iter().find(|it| it.excerpt.starts_with(b"alive: typed"));
    assert_eq!(finding.unwrap().kind, kind);
    if host.is_none() {
        assert_eq!(model_of(&state), snapshot_model::replay(&file, &Rules::hardened(false)));
    }
}

#[test]
fn it_is_that_of_the_owner_or_else_the_only_one() {
    let named = |name: &str| sealed(format!("#@format: 1\n#@node: {name}\n").as_bytes());
    check(&named("own"), NODES, None, Some(1000));
    check(b"", NODES, Some("own"), Some(1000));
    check(&named("own"), NODES, Some("other"), Some(2000));
    check(&named("own"), NODES, Some("renamed"), Some(1000));
    check(b"", &format!("{NODES}not-alive: own\nnot-alive: other\n"), None, Some(8301));
    check(&named("own"), "alive: typed 10.0.0.9\n", None, Some(7946));
    for leave in ["leave\n", "Leave\r\nleave\n"] {
        let after_leave = format!("{NODES}{leave}alive: typed 10.0.0.9\n");
        check(&named("own"), &after_leave, None, Some(1000));
        check(b"", &after_leave, None, Some(7946));
    }
}

#[test]
fn with_several_ports_and_no_owner_the_node_is_skipped() {
    let named = |name: &str| sealed(format!("#@format: 1\n#@node: {name}\n").as_bytes());
    for header in [&b""[..], b"#@node: own\n", &named("missing"), &named("typed")] {
        check(header, NODES, None, None);
    }
}
