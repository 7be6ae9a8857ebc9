//! Loopback addresses, so that each agent can use the standard ports.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::Mutex;

/// A process reserves a /24 network by listening at this port of its last address.
const RESERVATION_PORT: u16 = 7945;
/// Tests with fixed addresses stay below this one.
const FIRST: Ipv4Addr = Ipv4Addr::new(127, 128, 0, 0);
/// The number of /24 networks from [`FIRST`] on.
const NETWORKS: u32 = 1 << 15;

/// Returns a loopback address that no other call returns while this process lives, also in other processes.
pub fn unused_host() -> Ipv4Addr {
    static RESERVED: Mutex<(Vec<TcpListener>, Vec<Ipv4Addr>)> = Mutex::new((vec![], vec![]));
    let (listeners, hosts) = &mut *RESERVED.lock().unwrap();
    if hosts.is_empty() {
        // Each process begins elsewhere, so that it does not meet the last packets of an earlier one.
        let numbers = (0..NETWORKS).map(|step| std::process::id().wrapping_add(step) % NETWORKS);
        let reserved = numbers.map(|number| FIRST.to_bits() + (number << 8)).find_map(|network| {
            let last = Ipv4Addr::from_bits(network + 254);
            Some((network, TcpListener::bind((last, RESERVATION_PORT)).ok()?))
        });
        let (network, listener) = reserved.expect("all of 127.0.0.0/8 is loopback");
        listeners.push(listener);
        hosts.extend((1..254).rev().map(|host| Ipv4Addr::from_bits(network + host)));
    }
    hosts.pop().unwrap()
}
