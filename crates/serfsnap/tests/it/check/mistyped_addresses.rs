//! `check` reports IP addresses that no agent can dial.

use crate::common::{run_with_input, serfsnap};

#[test]
fn one_mistyped_ip_address_needs_attention() {
    for (host, code) in [("10.9.0.255", 0), ("10.9.0.256", 1)] {
        let file = format!("alive: a 10.9.0.1:1\nalive: b {host}:1\nalive: c 10.9.0.3:1\n");
        let output = run_with_input(serfsnap().args(["check", "-"]), file.as_bytes());
        assert_eq!(output.status.code(), Some(code), "{output:?}");
    }
}
