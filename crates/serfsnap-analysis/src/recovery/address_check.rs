//! Compares the address at which a plan starts each server with the addresses of its [machine](super::machine).
//!
//! The plan infers its addresses from files, and this is an independent check of that guess. It changes no step, but
//! withdraws a plan with an address that cannot work. With NAT, or before a move, such an address is right all the
//! same, so the operator can confirm it with `--map NODEID=ADDRESS`.

use std::net::{IpAddr, SocketAddr};

use cluster_recovery::{Member, Plan, Question, Refusal, host_of};
use serfsnap_files::address;
use serfsnap_files::lists::address_map::{Map, Moves};
use serfsnap_files::output::escape::listed;
use snapshot_format::Addr;

use super::gather::NamedAgent;
use super::machine::{Machine, is_comparable};
use super::mapping::{Mapping, as_address};
use super::page::joined;

/// The maximum number of a machine's addresses in a sentence. A host of containers can have hundreds.
const MAX_ADDRESSES: usize = 5;
/// The end of each refusal for an address.
pub(super) const WAY_ON: &str = "name the true address of each server with --map, also to confirm one behind NAT; if a \
    configuration is wrong, or a machine has changed since its facts, correct that and run `serfsnap facts` again";

/// The result for the servers of one plan, in the order of the arguments.
pub(super) struct AddressCheck<'a> {
    given: &'a [NamedAgent],
    pub(super) servers: Vec<Checked<'a>>,
}

/// A server, and what is known of its planned address.
pub(super) struct Checked<'a> {
    pub(super) member: &'a Member,
    pub(super) planned: IpAddr,
    /// The OLD of a `--map` that moves only this server: its node id, unless it lacks or shares that.
    pub(super) key: String,
    finding: Finding<'a>,
    /// Whether the operator has named this address for this very server.
    is_confirmed: bool,
}

enum Finding<'a> {
    /// The machine has the address.
    Present,
    /// The machine is unknown, or has yet to make the move that the map names.
    Unknown,
    /// The machine has only these addresses.
    Lacking(&'a [IpAddr]),
    /// The address is on loopback, and the cluster is not.
    Loopback,
}

/// A server whose planned address does not work as things are.
pub struct AddressWarning(String);

impl<'a> AddressCheck<'a> {
    pub(super) fn new(given: &'a [NamedAgent], mapping: &Mapping, plan: &'a Plan) -> Self {
        let members = plan.agents.iter().filter(|member| given[member.agent].facts.is_server);
        let mut members: Vec<_> =
            members.filter_map(|it| Some((it, planned_ip(it, plan)?))).collect();
        members.sort_by_key(|(member, _)| member.agent);
        let is_mixed = members.iter().any(|(_, ip)| !ip.is_loopback());
        let check = |&(member, planned): &(&'a Member, IpAddr)| {
            let finding = if !planned.is_loopback() {
                compare(given, mapping, member, planned)
            } else if is_mixed
                || Machine::has_remote_peer(given, member.agent)
                || has_left_network(member, plan)
            {
                Finding::Loopback
            } else {
                Finding::Present
            };
            let is_unique = |id: &&String| {
                members.iter().filter(|(other, _)| other.id.as_ref() == Some(id)).count() == 1
            };
            let (key, is_confirmed) = if let Some(id) = member.id.as_ref().filter(is_unique) {
                (id.clone(), mapping.apply(&as_address(id)).is_some_and(|it| is_at(&it, planned)))
            } else {
                let known = known_addresses(&given[member.agent], member);
                // A recovery can remove the id or the address that the entry has as its OLD.
                let mut news = mapping.flags.iter().filter_map(|map| map.new_host()?.ip());
                let is_named = news.any(|new| new == planned);
                (host_of(&known[0]).to_owned(), is_named)
            };
            Checked { member, planned, key, finding, is_confirmed }
        };
        Self { given, servers: members.iter().map(check).collect() }
    }

    /// Returns the check of a plan that it has withdrawn, and `None` for any other plan.
    pub(super) fn of_refusal(
        given: &'a [NamedAgent],
        mapping: &Mapping,
        plan: &'a Plan,
    ) -> Option<Self> {
        matches!(plan.question(), Some(Question::UnusableAddresses(_)))
            .then(|| Self::new(given, mapping, plan))
    }

    /// Returns why the plan must not be carried out, if an address cannot work and is not confirmed.
    ///
    /// `open` are the servers whose addresses the operator must fill in.
    pub(super) fn refusal(&self, open: &[&Checked<'_>]) -> Refusal {
        let open = open.iter().map(|it| (it.member.agent, it.key.clone())).collect();
        Refusal::new(format!("{}; {WAY_ON}", self.faults().join(", and ")))
            .asking(Question::UnusableAddresses(open))
    }

    /// Returns a sentence for each server for which the plan is refused.
    pub(super) fn faults(&self) -> Vec<String> {
        self.refused().filter_map(|it| self.fault(it)).collect()
    }

    /// Returns a warning for each address that cannot work as things are, whether it is confirmed or not.
    pub(super) fn warnings(&self) -> Vec<AddressWarning> {
        self.servers.iter().filter_map(|it| self.fault(it)).map(AddressWarning).collect()
    }

    /// Returns the line of "Not checked" for the servers whose machines were not seen to have their addresses.
    pub(super) fn limit(&self) -> Option<String> {
        let open = self.servers.iter().filter(|it| !matches!(it.finding, Finding::Present));
        let titles: Vec<_> = open.map(|it| it.member.title.as_str()).collect();
        (!titles.is_empty())
            .then(|| format!("whether the machine of {} has the planned address", joined(&titles)))
    }

    /// Returns whether each server has an address, and its machine was seen to have it. Every machine has loopback.
    pub(super) fn all_fit(&self) -> bool {
        let fits =
            |it: &&Checked<'_>| matches!(it.finding, Finding::Present) && !it.planned.is_loopback();
        let servers = self.given.iter().filter(|given| given.facts.is_server).count();
        servers > 0 && self.servers.iter().filter(fits).count() == servers
    }

    /// Returns the servers for which the plan is refused.
    pub(super) fn refused(&self) -> impl Iterator<Item = &Checked<'a>> {
        self.servers.iter().filter(|server| server.is_refused())
    }

    /// Returns whether an entry of the map puts a server at its planned address.
    pub(super) fn is_placed_by(&self, server: &Checked<'_>, map: &Map) -> bool {
        let mut known = known_addresses(&self.given[server.member.agent], server.member);
        known.extend(server.member.id.as_deref().map(as_address));
        let has_name = matches!(map, Map::Node(name, ..) if *name == server.member.title);
        server.member.is_mapped && (has_name || leads_to(map, &known, server.planned))
    }

    /// Returns the address at which a server will start if its machine stays as it is, unless several are possible.
    pub(super) fn present_address(&self, server: &Checked<'_>) -> Option<IpAddr> {
        let at = server.member.agent;
        let own = Machine::own_addresses(self.given, at)?;
        let config = self.given[at].facts.config.as_ref();
        let configured = config.and_then(|config| ip_of(config.gossip_address.as_ref()?));
        // An address that other machines have too, as that of Docker's bridge, leads to none of them.
        let is_possible = |ip: &&IpAddr| {
            ip.is_ipv4() == server.planned.is_ipv4()
                && (own.len() == 1 || Machine::of_others(self.given, at).all(|it| !it.contains(ip)))
        };
        let mut possible = own.iter().filter(is_possible);
        let only = possible.next().filter(|_| possible.next().is_none());
        configured.filter(|ip| own.contains(ip)).or(only.copied())
    }

    fn fault(&self, server: &Checked<'_>) -> Option<String> {
        let Checked { member, planned, .. } = server;
        let fault = match server.finding {
            Finding::Present | Finding::Unknown => return None,
            Finding::Loopback => "no other machine can reach that address".to_owned(),
            Finding::Lacking(present) => {
                let mut nearest = present.to_vec();
                nearest.sort_by_key(|ip| bits(*ip) ^ bits(*planned));
                let nearest = listed(nearest.iter().take(MAX_ADDRESSES), present.len());
                let is_here = self.given[member.agent].directory.is_some();
                format!("{}its machine has {nearest}", if is_here { "" } else { "by its facts, " })
            }
        };
        Some(format!("{} would start at {planned}, but {fault}", member.title))
    }
}

impl Checked<'_> {
    pub(super) const fn is_refused(&self) -> bool {
        !self.is_confirmed && matches!(self.finding, Finding::Lacking(_) | Finding::Loopback)
    }

    pub(super) const fn is_on_loopback(&self) -> bool {
        matches!(self.finding, Finding::Loopback)
    }
}

impl AddressWarning {
    const ADVICE: &str = "that is right only with NAT, or if the machine gets that address before the start; \
        otherwise name the true address with --map";

    /// Returns this warning alone, as one sentence.
    pub fn sentence(&self) -> String {
        format!("{}; {}", self.0, Self::ADVICE)
    }

    /// Returns the findings, and after them the advice.
    pub fn lines(all: &[Self]) -> Vec<String> {
        let advice = all.first().map(|_| Self::ADVICE.to_owned());
        all.iter().map(|warning| warning.0.clone()).chain(advice).collect()
    }
}

/// Returns the IP address at which a plan starts a server.
///
/// One that has lost its log and its id has no address in Raft, but the plan gives the others its gossip address.
/// That of a copy may be the address of its original.
fn planned_ip(member: &Member, plan: &Plan) -> Option<IpAddr> {
    let is_original = |other: &Member| other.agent != member.agent && other.title == member.title;
    let own = || member.gossip_address.as_ref().filter(|_| !plan.agents.iter().any(is_original));
    ip_of(member.address.as_ref().or_else(own)?)
}

/// Looks for a planned address, which is not on loopback, on the machine of a server.
fn compare<'a>(
    given: &'a [NamedAgent],
    mapping: &Mapping,
    member: &Member,
    planned: IpAddr,
) -> Finding<'a> {
    let present = Machine::own_addresses(given, member.agent).filter(|_| is_comparable(&planned));
    let Some(present) = present else { return Finding::Unknown };
    // An entry of the map can have the old port of Raft or of the gossip.
    let known = known_addresses(&given[member.agent], member);
    let ports: Vec<_> = known.iter().filter_map(|text| address::port(text.as_bytes())).collect();
    let will_move_there = |ip: &IpAddr| {
        let moved = |port: &u16| mapping.apply(&SocketAddr::new(*ip, *port).to_string());
        ports.iter().filter_map(moved).any(|new| is_at(&new, planned))
    };
    if present.contains(&planned) {
        Finding::Present
    } else if present.iter().any(will_move_there) {
        Finding::Unknown
    } else {
        Finding::Lacking(present)
    }
}

/// Returns whether a server is on loopback only by its own last run, while Raft has the cluster on a network.
fn has_left_network(member: &Member, plan: &Plan) -> bool {
    let mut in_raft = member.raft_address.iter().chain(plan.missing.iter().map(|it| &it.address));
    !member.is_mapped && in_raft.any(|address| ip_of(address).is_some_and(|ip| !ip.is_loopback()))
}

/// Returns the addresses of a server's last run, of Raft and of the plan, in this order.
fn known_addresses(agent: &NamedAgent, member: &Member) -> Vec<String> {
    let last = agent.facts.gossip.owner.iter().map(|owner| &owner.address);
    last.chain(&member.raft_address)
        .chain(&member.address)
        .chain(&member.gossip_address)
        .cloned()
        .collect()
}

/// Returns whether an entry of the map, taken alone, moves one of these addresses to an IP address.
fn leads_to(map: &Map, addresses: &[String], ip: IpAddr) -> bool {
    Moves::new(vec![map.clone()]).is_ok_and(|moves| {
        let olds = addresses.iter().filter_map(|old| Addr::new(old.as_bytes()).ok());
        olds.filter_map(|old| moves.apply_with_host(old)).any(|new| is_at(&new, ip))
    })
}

fn is_at(address: &str, ip: IpAddr) -> bool {
    ip_of(address) == Some(ip)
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
