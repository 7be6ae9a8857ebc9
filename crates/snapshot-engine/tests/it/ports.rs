//! The port of an address that was typed without one.

use snapshot_engine::{Identity, Mode, Name};
use snapshot_model::Rules;

use crate::common::{decode_with, model_of, policy, sealed};

/// `typed` comes first, so its port can only be known later.
const NODES: &str = "alive: typed 10.0.0.9\nalive: own 10.0.0.1:1000\nalive: other 10.0.0.2:2000\n\
                     alive: b 10.0.0.3:8301\nalive: c 10.0.0.4:8301\n";

/// Checks the port of `typed`, if the host has this name.
#[track_caller]
fn check(header: &[u8], nodes: &str, host: Option<&str>, expect: u16) {
    let file = [header, nodes.as_bytes()].concat();
    let identity = host.map(|name| Identity::of_node(name).unwrap()).unwrap_or_default();
    let (state, _) = decode_with(&file, Mode::Hardened, &policy(|it| it.identity = identity));
    let addr = state.addr_of(Name::new(b"typed").unwrap()).unwrap();
    assert_eq!(addr.to_string(), format!("10.0.0.9:{expect}"));
    if host.is_none() {
        assert_eq!(model_of(&state), snapshot_model::replay(&file, &Rules::hardened(false)));
    }
}

#[test]
fn it_is_that_of_the_owner_or_else_the_most_frequent_one() {
    let named = |name: &str| sealed(format!("#@format: 1\n#@node: {name}\n").as_bytes());
    check(&named("own"), NODES, None, 1000);
    check(b"", NODES, Some("own"), 1000);
    check(&named("own"), NODES, Some("other"), 2000);
    check(&named("own"), NODES, Some("renamed"), 1000);
    check(b"", NODES, None, 8301);
    check(b"#@node: own\n", NODES, None, 8301);
    check(&named("missing"), NODES, None, 8301);
    check(&named("typed"), NODES, None, 8301);
    check(&named("own"), "alive: typed 10.0.0.9\n", None, 7946);
    for leave in ["leave\n", "Leave\r\nleave\n"] {
        let after_leave = format!("{NODES}{leave}alive: typed 10.0.0.9\n");
        check(&named("own"), &after_leave, None, 1000);
        check(b"", &after_leave, None, 7946);
    }
}
