//! Compares the address at which a plan starts each server with the IP addresses of its machine and of its peers.
//!
//! The plan infers its addresses from files, and this is an independent check of that guess. So the machine's addresses
//! are no part of `Facts`: no plan can read them, and a new address makes neither facts nor a journal stale.
//!
//! A difference is only a warning, because with NAT a server advertises an address that its machine lacks.

use std::net::{IpAddr, SocketAddr};

use cluster_recovery::{Member, Plan, host_of};
use serfsnap_files::address;
use serfsnap_files::output::escape::listed;

use super::case::BLANK;
use super::gather::NamedAgent;
use super::mapping::Mapping;

/// The maximum number of a machine's addresses in a warning. A host of containers can have hundreds.
const MAX_ADDRESSES: usize = 5;

/// A doubt about the address at which a plan starts one server.
pub struct AddressWarning {
    finding: String,
    /// What to do. Servers with the same kind of finding have the same advice.
    advice: String,
    /// The option that corrects the address.
    map: String,
}

impl AddressWarning {
    /// Returns this warning alone, as one sentence.
    pub fn sentence(&self) -> String {
        Self::lines(std::slice::from_ref(self)).join("; ")
    }

    /// Returns the findings, and after those of one kind their advice.
    pub fn lines(all: &[Self]) -> Vec<String> {
        let mut lines = Vec::new();
        for kind in all.chunk_by(|one, other| one.advice == other.advice) {
            let maps: Vec<_> = kind.iter().map(|it| it.map.as_str()).collect();
            lines.extend(kind.iter().map(|it| it.finding.clone()));
            lines.push(format!("{}, as in `{}`", kind[0].advice, maps.join(" ")));
        }
        lines
    }

    fn new(member: &Member, planned: IpAddr, fault: &str, advice: &str) -> Option<Self> {
        let old = member.id.as_deref().or(member.address.as_deref().map(host_of))?;
        Some(Self {
            finding: format!("{} is assumed to start at {planned}, but {fault}", member.title),
            advice: format!("{advice}name the true address of each server"),
            map: format!("--map {old}={BLANK}"),
        })
    }
}

/// Returns the comparable addresses of this machine. It asks only the kernel, and sends nothing.
///
/// Returns `None` if the system refuses, as a sandbox may. That must not stop a recovery, so the check is left out.
pub(super) fn addresses() -> Option<Vec<IpAddr>> {
    let interfaces = if_addrs::get_if_addrs().ok()?;
    let mut all: Vec<_> =
        interfaces.iter().map(if_addrs::Interface::ip).filter(is_comparable).collect();
    all.sort_unstable();
    all.dedup();
    Some(all)
}

/// Returns a warning for each server whose machine lacks its planned address, and then for each that is on loopback
/// while another is not. Both kinds are in the order of the arguments.
///
/// A refused plan gets them, too, because it can offer a `recover --yes` for the same addresses.
pub(super) fn warnings(
    given: &[NamedAgent],
    mapping: &Mapping,
    plan: &Plan,
) -> Vec<AddressWarning> {
    let servers = plan.agents.iter().filter(|member| given[member.agent].facts.is_server);
    let mut servers: Vec<_> =
        servers.filter_map(|it| Some((it, ip_of(it.address.as_ref()?)?))).collect();
    servers.sort_by_key(|(member, _)| member.agent);
    let lacking = servers.iter().filter_map(|(it, ip)| warning(&given[it.agent], mapping, it, *ip));
    let is_mixed = servers.iter().any(|(_, ip)| !ip.is_loopback());
    let on_loopback = servers.iter().filter(|(_, ip)| is_mixed && ip.is_loopback());
    let fault = "no other machine can reach that address";
    let advice = "correct the address in the configuration, and ";
    lacking
        .chain(on_loopback.filter_map(|(it, ip)| AddressWarning::new(it, *ip, fault, advice)))
        .collect()
}

fn warning(
    agent: &NamedAgent,
    mapping: &Mapping,
    member: &Member,
    planned: IpAddr,
) -> Option<AddressWarning> {
    // The network of a machine without addresses is not up yet.
    let present = agent.machine_addresses.as_ref().filter(|all| !all.is_empty())?;
    // An entry of the map can have the old port of Raft or of the gossip.
    let gossip = agent.facts.gossip.owner.iter().map(|owner| &owner.address);
    let known = member.address.iter().chain(&member.raft_address).chain(gossip);
    let ports: Vec<_> = known.filter_map(|text| address::port(text.as_bytes())).collect();
    let will_move_there = |ip: &IpAddr| {
        let moved = |port: &u16| ip_of(&mapping.apply(&SocketAddr::new(*ip, *port).to_string())?);
        ports.iter().any(|port| moved(port) == Some(planned))
    };
    if !is_comparable(&planned) || present.contains(&planned) || present.iter().any(will_move_there)
    {
        return None;
    }
    let mut nearest = present.clone();
    nearest.sort_by_key(|ip| bits(*ip) ^ bits(planned));
    let nearest = listed(nearest.iter().take(MAX_ADDRESSES), present.len());
    let source = if agent.directory.is_some() { "" } else { "by its facts, " };
    let correct = if mapping.is_given() { "correct the map, or " } else { "" };
    let advice = format!(
        "that is expected with NAT, or if a machine gets its address before the start; otherwise {correct}"
    );
    AddressWarning::new(member, planned, &format!("{source}its machine has {nearest}"), &advice)
}

/// Returns whether an address is neither on loopback nor link-local. Machines have those without any network.
fn is_comparable(ip: &IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => !ip.is_loopback() && !ip.is_link_local(),
        IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local(),
    }
}

/// Returns the IP address of `host:port`, unless the host is a name.
fn ip_of(text: &str) -> Option<IpAddr> {
    Some(address::ip(text.as_bytes())?.to_canonical())
}

/// Returns an address as a number. The longer the common prefix of two addresses, the smaller is their XOR.
fn bits(ip: IpAddr) -> u128 {
    match ip {
        IpAddr::V4(ip) => ip.to_ipv6_mapped().into(),
        IpAddr::V6(ip) => ip.into(),
    }
}
