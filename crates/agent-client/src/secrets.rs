//! Keeps tokens, keys and passwords out of messages and off the network.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

/// What messages have in place of a secret.
pub(crate) const HIDDEN: &str = "(hidden)";

/// Returns an address for a message: without its user name and password, and without its query, which may have a token.
///
/// The address may be invalid, so no parser of URLs can find these parts.
///
/// ```
/// assert_eq!(agent_client::without_secrets("https://me:word@web-1:8501"), "https://(hidden)@web-1:8501");
/// ```
#[must_use]
pub fn without_secrets(addr: &str) -> String {
    let is_scheme = |(scheme, _): &(&str, &str)| scheme.chars().all(|it| it.is_ascii_alphabetic());
    let rest = addr.split_once("://").filter(is_scheme).map_or(addr, |(_, rest)| rest);
    let scheme = addr.strip_suffix(rest).unwrap_or_default();
    match rest.rsplit_once('@') {
        // Either the password has a question mark, or the query has an at sign.
        Some((before, _)) if before.contains('?') => format!("{scheme}{HIDDEN}"),
        Some((_, host)) => format!("{scheme}{HIDDEN}@{}", without_query(host)),
        None => format!("{scheme}{}", without_query(rest)),
    }
}

fn without_query(text: &str) -> String {
    text.split_once('?').map_or_else(|| text.to_owned(), |(before, _)| format!("{before}?{HIDDEN}"))
}

/// Returns whether packets to this address stay on this machine. It sends none, and says no if that is unknown.
///
/// The system sends from the destination address only if that is its own. A list of the interfaces would need a netlink
/// socket, which hardened services may not open.
pub(crate) fn is_local(addr: SocketAddr) -> bool {
    let ip = addr.ip().to_canonical();
    let any: IpAddr =
        if addr.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let source = || {
        let socket = UdpSocket::bind((any, 0))?;
        socket.connect(addr)?;
        socket.local_addr()
    };
    ip.is_loopback() || ip.is_unspecified() || source().is_ok_and(|it| it.ip().to_canonical() == ip)
}

#[cfg(test)]
mod tests {
    use super::without_secrets;

    #[test]
    fn an_address_loses_only_its_secrets() {
        let check = |addr, expect| assert_eq!(without_secrets(addr), expect);
        check("https://web-1:8501/consul", "https://web-1:8501/consul");
        check("me:word@web-1:8500", "(hidden)@web-1:8500");
        check("me:a://b@web-1", "(hidden)@web-1");
        check("http://me:w/o#r@d@web-1", "http://(hidden)@web-1");
        check("http://web-1/?token=word", "http://web-1/?(hidden)");
        check("http://me:word@web-1?token=word", "http://(hidden)@web-1?(hidden)");
        check("http://me:wo?rd@web-1", "http://(hidden)");
    }
}
