//! The addresses at which a lone client asks for its servers: the agent's `retry_join`, and `--seed`.

use std::net::{IpAddr, SocketAddr};

use serfsnap_files::address;
use serfsnap_files::failure::Failure;
use serfsnap_files::gossip::resolve;
use serfsnap_files::layout::LAN_PORT;

use super::connection::ANSWER_TIMEOUT;

/// Checks the value of `--seed`.
pub fn parse_seed(entry: &str) -> Result<String, String> {
    split(entry).map(|_| entry.to_owned())
}

/// Returns the addresses that an entry has now.
pub(crate) fn addresses(entry: &str) -> Result<Vec<SocketAddr>, Failure> {
    let (host, port) = split(entry).map_err(Failure::new)?;
    resolve(host, port, ANSWER_TIMEOUT)
        .map_err(|error| Failure::new(error).context(format!("{host} cannot be resolved")))
}

/// Splits an entry into its host and port. An error does not repeat the entry, which may have the secret of a cloud.
pub(crate) fn split(entry: &str) -> Result<(&str, u16), String> {
    if entry.contains("provider=") || entry.contains("{{") {
        return Err("only the agent can evaluate cloud auto-join and templates".to_owned());
    }
    let bytes = entry.as_bytes();
    let host = address::host(bytes).unwrap_or_default();
    let port =
        if address::split_port(bytes).1.is_some() { address::port(bytes) } else { Some(LAN_PORT) };
    let is_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    let is_host = host.parse::<IpAddr>().is_ok() || (!host.is_empty() && host.chars().all(is_name));
    let port = port.filter(|port| is_host && *port != 0);
    port.map(|port| (host, port)).ok_or_else(|| "expected HOST or HOST:PORT".to_owned())
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn entries_have_a_host_and_may_have_a_port() {
        let check = |entry, expect| assert_eq!(split(entry).ok(), expect, "{entry}");
        check("consul.example", Some(("consul.example", 8301)));
        check("10.0.0.1:9301", Some(("10.0.0.1", 9301)));
        check("fd00::1", Some(("fd00::1", 8301)));
        check("[fd00::1]", Some(("fd00::1", 8301)));
        check("[fd00::1]:9301", Some(("fd00::1", 9301)));
        for entry in ["", ":1", "a:b", "a:0", "http://a", "a b", "provider=aws x=y", "{{ X }}"] {
            check(entry, None);
        }
    }
}
