//! The gossip address of an agent, as it is typed.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;

use agent_client::members::host_port;
use serfsnap_files::address::host_and_port;
use serfsnap_files::gossip;
use serfsnap_files::layout::{LAN_PORT, NOMAD_PORT, SERF_PORT, WAN_PORT};
use snapshot_format::Addr;

/// A host and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Address {
    /// Both as they were typed.
    pub(super) text: String,
    host: String,
    port: u16,
}

impl Address {
    pub(super) fn is_host_name(&self) -> bool {
        self.host.parse::<IpAddr>().is_err()
    }

    /// Returns the IP addresses of the host.
    pub(super) fn resolve(&self, timeout: Duration) -> io::Result<Vec<SocketAddr>> {
        gossip::resolve(&self.host, self.port, timeout)
    }
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some((host, port)) = Addr::new(text.as_bytes()).ok().and_then(host_and_port) {
            return Ok(Self { text: text.to_owned(), host: host.to_owned(), port });
        }
        let example = host_port(text, LAN_PORT.into());
        let lacks_port = Addr::new(&example).is_ok_and(|addr| addr.is_dialable());
        Err(if lacks_port {
            format!(
                "the port is missing: use {} for Consul, or port {WAN_PORT} for its WAN, {SERF_PORT} for Serf and {NOMAD_PORT} for Nomad",
                String::from_utf8_lossy(&example)
            )
        } else {
            format!("expected HOST:PORT, such as 10.0.0.1:{LAN_PORT} or [::1]:{LAN_PORT}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_as_people_type_them() {
        let check = |text: &str, host: &str, port| {
            let expect = Address { text: text.to_owned(), host: host.to_owned(), port };
            assert_eq!(text.parse(), Ok(expect));
        };
        check("10.0.0.1:8301", "10.0.0.1", 8301);
        check("[::1]:8301", "::1", 8301);
        check("web-1.example:7946", "web-1.example", 7946);
    }

    #[test]
    fn errors_show_an_address_that_works() {
        let check = |text: &str, expect: &str| {
            let error = text.parse::<Address>().unwrap_err();
            assert!(error.contains(expect), "{text}: {error}");
        };
        check("10.0.0.1", "the port is missing: use 10.0.0.1:8301 for Consul");
        check("::1", "use [::1]:8301 for");
        check("[::1]", "use [::1]:8301 for");
        check("web-1", "use web-1:8301 for");
        for text in [
            "",
            ":8301",
            "10.0.0.1:",
            "10.0.0.1:0",
            "10.0.0.1:99999",
            "web-1:serf",
            "http://10.0.0.1:8500",
        ] {
            check(text, "expected HOST:PORT");
        }
    }
}
