//! The flags that end a refusal of the [check of the addresses](super::address_check).

use std::net::IpAddr;

use serfsnap_files::lists::address_map::Map;

use super::address_check::{AddressCheck, Checked};
use super::offers::Flags;
use super::page::listed;

/// Returns each case in which the operator can be, as its condition and its flags.
///
/// If the true addresses are unknown, there is none. A confirmation is usually wrong, and must not be the only command
/// that the operator can paste.
pub(super) fn answers(
    check: &AddressCheck<'_>,
    flags: &Flags,
) -> Vec<(String, Result<Flags, String>)> {
    let (kept, open) = reopen(check, flags);
    let present = |server: &&Checked<'_>| {
        if server.is_refused() { check.present_address(server) } else { Some(server.planned) }
    };
    let Some(present) = open.iter().map(present).collect::<Option<Vec<_>>>() else {
        return Vec::new();
    };
    let places: Vec<_> = open.into_iter().zip(present).collect();
    let as_they_are =
        answer("If they start at the addresses that their machines have", &places, kept);
    let planned: Vec<_> = check.refused().map(|server| (server, server.planned)).collect();
    let as_planned = (!check.refused().any(Checked::is_on_loopback)).then(|| {
        let case = "If they are behind NAT, or their machines get these addresses before the start";
        answer(case, &planned, Ok(flags.clone()))
    });
    [as_they_are].into_iter().chain(as_planned).collect()
}

/// Returns the flags without the entries that have led to a refused address, and the servers that then need a move.
///
/// A mistyped map of networks is wrong for the clients, too, so a move for each server must not just override it.
pub(super) fn reopen<'a>(
    check: &'a AddressCheck<'a>,
    flags: &Flags,
) -> (Result<Flags, String>, Vec<&'a Checked<'a>>) {
    let is_wrong = |map: &&Map| check.refused().any(|server| check.is_placed_by(server, map));
    let wrong: Vec<_> = flags.mapping.flags.iter().filter(is_wrong).collect();
    let is_open = |server: &&Checked<'_>| {
        server.is_refused() || wrong.iter().any(|map| check.is_placed_by(server, map))
    };
    (flags.clone().without(&wrong), check.servers.iter().filter(is_open).collect())
}

fn answer(
    case: &str,
    places: &[(&Checked<'_>, IpAddr)],
    flags: Result<Flags, String>,
) -> (String, Result<Flags, String>) {
    let named: Vec<_> =
        places.iter().map(|(it, ip)| format!("{} at {ip}", it.member.title)).collect();
    let moves: Vec<_> = places.iter().map(|(it, ip)| (it.key.clone(), ip.to_string())).collect();
    let condition = format!("{case}: {}", listed(named.iter().map(String::as_str)));
    (condition, flags.and_then(|flags| flags.with_moves(&moves)))
}
