//! Networks, such as `10.0.0.0/8`.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use ipnet::Ipv6Net;
use prefix_trie::PrefixSet;
use snapshot_format::Addr;

/// A network, such as `10.0.0.0/8` or `fd00::/8`; an address alone is a network of one.
///
/// IPv4 networks are stored as IPv4-mapped IPv6.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cidr(Ipv6Net);

/// A set of networks. The time of a search does not depend on their number.
#[derive(Debug)]
pub(super) struct Networks(PrefixSet<Ipv6Net>);

impl FromStr for Cidr {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        /// All IPv4 addresses share the first 96 bits.
        const SHARED_BY_IPV4: u8 = 96;
        let wrong = || "expected a network, such as 10.0.0.0/8 or fd00::/8".to_owned();
        let (addr, bits) = text.split_once('/').unwrap_or((text, ""));
        let addr: IpAddr = addr.parse().map_err(|_| wrong())?;
        let (longest, shared) = if addr.is_ipv4() { (32, SHARED_BY_IPV4) } else { (128, 0) };
        let bits: u32 =
            if text.contains('/') { bits.parse().map_err(|_| wrong())? } else { longest };
        let too_long = || format!("at most /{longest}");
        let len = u8::try_from(bits).ok().filter(|_| bits <= longest).ok_or_else(too_long)?;
        let net = Ipv6Net::new(mapped(addr), shared + len).map_err(|_| too_long())?;
        if net != net.trunc() {
            return Err(format!("{addr} has bits after the first {bits}; a network has none"));
        }
        Ok(Self(net))
    }
}

impl Networks {
    pub(super) fn new(networks: &[Cidr]) -> Self {
        Self(networks.iter().map(|Cidr(net)| *net).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the address, `IP:port`, is in one of the networks. A host name is in none.
    pub(super) fn contains(&self, addr: Addr<'_>) -> bool {
        let text = str::from_utf8(addr.as_bytes()).unwrap_or_default();
        // Removes the zone of a link-local address.
        let plain = text.split_once('%').and_then(|(host, rest)| {
            rest.split_once(']').map(|(_, port)| format!("{host}]{port}"))
        });
        let addr: Result<SocketAddr, _> = plain.as_deref().unwrap_or(text).parse();
        addr.is_ok_and(|addr| self.0.is_covered(&mapped(addr.ip()).into()))
    }
}

fn mapped(addr: IpAddr) -> Ipv6Addr {
    match addr {
        IpAddr::V4(addr) => addr.to_ipv6_mapped(),
        IpAddr::V6(addr) => addr,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_inside_and_outside() {
        let check = |cidr: &str, addr: &str, expect: bool| {
            let cidr: Cidr = cidr.parse().unwrap();
            let found = Networks::new(&[cidr]).contains(Addr::new(addr.as_bytes()).unwrap());
            assert_eq!(found, expect, "{cidr:?} {addr}");
        };
        check("10.0.0.0/8", "10.255.0.1:1", true);
        check("10.0.0.0/8", "11.0.0.1:1", false);
        check("10.0.0.1", "10.0.0.1:7946", true);
        check("10.0.0.1", "10.0.0.2:7946", false);
        check("0.0.0.0/0", "1.2.3.4:5", true);
        check("0.0.0.0/0", "[fd00::1]:5", false);
        check("::/0", "[fd00::1]:5", true);
        check("fd00::/8", "[fdff::1%eth0]:5", true);
        check("fd00::/8", "[fe80::1%eth0]:5", false);
        check("10.0.0.0/8", "[::ffff:10.0.0.1]:5", true);
        check("::/0", "web-1:5", false);
        check("::/0", "web%1]x", false);
    }

    #[test]
    fn invalid_networks_are_refused() {
        for text in ["", "10", "10.0.0.0/33", "10.0.0.0/", "10.0.0.1/8", "fd00::/129", "x/8", "/8"]
        {
            assert!(text.parse::<Cidr>().is_err(), "{text}");
        }
    }

    #[test]
    fn an_address_is_found_in_any_of_many_networks() {
        let cidrs: Vec<Cidr> = ["10.0.0.0/24", "10.0.0.7", "fd00::/8", "10.1.0.0/16"]
            .map(|text| text.parse().unwrap())
            .to_vec();
        let networks = Networks::new(&cidrs);
        let found = |addr: &str| networks.contains(Addr::new(addr.as_bytes()).unwrap());
        for addr in ["10.0.0.7:1", "10.0.0.8:1", "10.1.255.0:1", "[fd07::1]:1"] {
            assert!(found(addr), "{addr}");
        }
        for addr in ["10.0.1.7:1", "10.2.0.0:1", "[fe00::1]:1"] {
            assert!(!found(addr), "{addr}");
        }
    }
}
