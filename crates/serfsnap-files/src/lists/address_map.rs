//! Old and new addresses.

mod alignment;
mod chains;
mod columns;
mod heading;
mod map_file;
mod title;

use std::collections::{BTreeSet, HashMap};
use std::ffi::OsStr;
use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use ipnet::IpNet;
use prefix_trie::joint::JointPrefixMap;
use snapshot_format::Addr;

pub use self::chains::{Chains, MAX_OFFERED_NODES};
use crate::address::{self, Host};
use crate::failure::Failure;
use crate::lists::list::List;
use crate::output::escape::{shown, shown_start};

/// What people and programs write for an address that they do not have.
const PLACEHOLDERS: &str = "tbd tba tbc todo fixme changeme pending unknown unassigned undefined missing none null nil \
    na nan empty true false yes no same unchanged keep skip dhcp gone removed deleted retired decommissioned \
    not see stays";
/// The maximum length of an address: a host name of 253 bytes, its root dot and a port.
const MAX_ADDRESS_BYTES: usize = 260;

/// What an OLD begins with if it is the name of a node. No host has this character.
pub const NODE_MARK: char = '@';

pub(super) const WANTED: &str = "expected OLD=NEW, such as 10.0.0.1=10.9.0.1";

/// A single `OLD=NEW`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Map {
    Address((Host, u16), (Host, u16)),
    Host(Host, Host),
    Net(IpNet, IpNet),
    /// The name of a node, its new host, and its new port if that is given.
    Node(String, Host, Option<u16>),
}

/// All entries, without contradictions.
#[derive(Clone, Debug, Default)]
pub struct Moves {
    addresses: HashMap<(Host, u16), (Host, u16)>,
    /// For each host in `addresses`, the host to which its ports go; `None` if they go to several.
    hosts_of_ports: HashMap<Host, Option<Host>>,
    hosts: HashMap<Host, Host>,
    nets: JointPrefixMap<IpNet, IpNet>,
    nodes: HashMap<String, (Host, Option<u16>)>,
}

/// One side of an entry.
enum Side {
    Address(Host, u16),
    Host(Host),
    Net(IpNet),
}

/// The OLD of an entry, as text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Old(String);

impl Old {
    pub fn is_network(&self) -> bool {
        self.0.contains('/') && !self.is_node()
    }

    pub fn is_node(&self) -> bool {
        self.0.starts_with(NODE_MARK)
    }

    fn of_node(name: &str) -> Self {
        Self(format!("{NODE_MARK}{}", shown(name.as_bytes())))
    }
}

impl fmt::Display for Old {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for Map {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // The name of a node may have any character.
        let sides =
            if text.starts_with(NODE_MARK) { text.rsplit_once('=') } else { text.split_once('=') };
        let (old, new) = sides.ok_or(WANTED)?;
        Self::new(old, new)
    }
}

impl Map {
    pub fn new(old: &str, new: &str) -> Result<Self, String> {
        if let Some(name) = old.strip_prefix(NODE_MARK) {
            return match Side::new_place(new)? {
                Side::Address(host, port) => Ok(Self::Node(name.to_owned(), host, Some(port))),
                Side::Host(host) => Ok(Self::Node(name.to_owned(), host, None)),
                Side::Net(_) => Err("OLD is a node, so NEW must be host:port or a host".to_owned()),
            };
        }
        match (old.parse()?, Side::new_place(new)?) {
            (Side::Address(old, from), Side::Address(new, to)) => {
                Ok(Self::Address((old, from), (new, to)))
            }
            (Side::Host(old), Side::Host(new)) => Ok(Self::Host(old, new)),
            (Side::Net(old), Side::Net(new)) => {
                let families = [old, new].map(|net| matches!(net, IpNet::V4(_)));
                if families[0] != families[1] || old.prefix_len() != new.prefix_len() {
                    return Err(format!(
                        "{old} and {new} do not match: both networks must be IPv4 or IPv6, with the same prefix length"
                    ));
                }
                Ok(Self::Net(old, new))
            }
            (old, new) => Err(format!(
                "OLD is {} and NEW is {}; both must be host:port, host, or a network",
                old.what(),
                new.what()
            )),
        }
    }

    /// Returns the new host if it is not an IP address.
    pub(super) fn new_name(&self) -> Option<&str> {
        match self.new_host()? {
            Host::Name(name) => Some(name),
            Host::Ip(..) => None,
        }
    }

    /// Returns the new host, unless the entry is for a network.
    pub const fn new_host(&self) -> Option<&Host> {
        match self {
            Self::Address(_, (host, _)) | Self::Host(_, host) | Self::Node(_, host, _) => {
                Some(host)
            }
            Self::Net(..) => None,
        }
    }

    /// Returns OLD and NEW of the entry that moves a node to `new`. It has a port only if that of `old` differs.
    pub fn for_node(name: &str, old: &str, new: &str) -> (String, String) {
        let (host, port) = address::split_port(new.as_bytes());
        let keeps_port = address::split_port(old.as_bytes()).1 == port;
        (format!("{NODE_MARK}{name}"), if keeps_port { &new[..host.len()] } else { new }.to_owned())
    }

    pub(super) fn refuse_placeholder(&self) -> Result<(), String> {
        let found = self.new_name().filter(|name| is_placeholder(name));
        found.map_or(Ok(()), |name| {
            Err(doubt(&name.to_ascii_uppercase(), "looks like a placeholder"))
        })
    }

    pub fn old(&self) -> Old {
        Old(match self {
            Self::Address((host, port), _) => format!("{host}:{port}"),
            Self::Host(host, _) => host.to_string(),
            Self::Net(net, _) => net.to_string(),
            Self::Node(name, ..) => return Old::of_node(name),
        })
    }
}

impl FromStr for Side {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.len() > MAX_ADDRESS_BYTES {
            return Err(format!("`{}` is too long for an address", shown_start(text.as_bytes())));
        }
        if text.contains('/') {
            return address::network(text).map(Self::Net).map_err(|why| format!("{text:?}: {why}"));
        }
        let bare = text.split_once('%').map_or(text, |(ip, _)| ip);
        let is_host =
            bare.parse::<Ipv6Addr>().is_ok() || text.ends_with(']') || !text.contains(':');
        if is_host {
            return Host::new(text).map(Self::Host);
        }
        // An IPv6 address without brackets is refused, because it is ambiguous where its port begins.
        let addr = Addr::new(text.as_bytes()).ok().and_then(address::split);
        let (host, port) = addr.ok_or_else(|| format!("{text:?} is not an address"))?;
        Ok(Self::Address(host, port))
    }
}

impl Side {
    /// Parses the NEW of an entry. A snapshot may have a wrong address, so only the new one is checked.
    fn new_place(text: &str) -> Result<Self, String> {
        match text.parse()? {
            Self::Address(host, _) | Self::Host(host) if !can_exist(&host) => Err(format!(
                "{text:?} is neither the IP address nor the name of a host; correct or remove the entry"
            )),
            side => Ok(side),
        }
    }

    const fn what(&self) -> &'static str {
        match self {
            Self::Address(..) => "host:port",
            Self::Host(_) => "a host",
            Self::Net(_) => "a network",
        }
    }
}

impl Moves {
    /// Combines the entries; refuses to move one OLD to two addresses.
    pub fn new(maps: Vec<Map>) -> Result<Self, String> {
        Self::default().with(maps)
    }

    /// Adds entries; refuses to move one OLD to two addresses.
    pub fn with(self, maps: Vec<Map>) -> Result<Self, String> {
        let mut moves = self;
        for map in maps {
            let old = map.old();
            let conflict = match map {
                Map::Address(old, new) => {
                    let only = moves.hosts_of_ports.entry(old.0.clone());
                    only.or_insert_with(|| Some(new.0.clone())).take_if(|only| *only != new.0);
                    let before = moves.addresses.insert(old, new.clone());
                    before
                        .filter(|before| *before != new)
                        .map(|before| [before, new].map(|(host, port)| format!("{host}:{port}")))
                }
                Map::Host(old, new) => {
                    let before = moves.hosts.insert(old, new.clone());
                    before
                        .filter(|before| *before != new)
                        .map(|before| [before, new].map(|host| host.to_string()))
                }
                Map::Net(old, new) => {
                    let before = moves.nets.insert(old, new);
                    before
                        .filter(|before| *before != new)
                        .map(|before| [before, new].map(|net| net.to_string()))
                }
                Map::Node(name, host, port) => {
                    let before = moves.nodes.insert(name, (host.clone(), port));
                    let text = |(host, port): (Host, Option<u16>)| {
                        port.map_or_else(|| host.to_string(), |port| format!("{host}:{port}"))
                    };
                    let new = (host, port);
                    before.filter(|before| *before != new).map(|before| [before, new].map(text))
                }
            };
            if let Some([one, other]) = conflict {
                return Err(format!(
                    "{old} cannot move both to {one} and to {other}; keep only one of them"
                ));
            }
        }
        Ok(moves)
    }

    pub fn is_empty(&self) -> bool {
        self.addresses.is_empty()
            && self.hosts.is_empty()
            && self.nets.is_empty()
            && self.nodes.is_empty()
    }

    /// Returns the first of the new hosts that are not IP addresses.
    pub fn first_new_name(&self) -> Option<String> {
        let hosts = self.addresses.values().map(|(host, _)| host).chain(self.hosts.values());
        let hosts = hosts.chain(self.nodes.values().map(|(host, _)| host));
        hosts.filter(|host| matches!(host, Host::Name(_))).map(Host::to_string).min()
    }

    /// Returns the new address, if the address has moved.
    pub fn apply(&self, addr: Addr<'_>) -> Option<String> {
        self.find(addr).map(|(_, new)| new)
    }

    /// Returns the new address of a node that is at `addr`, if an entry has its name.
    pub fn apply_to_node(&self, name: &[u8], addr: &[u8]) -> Option<String> {
        let (host, port) = self.nodes.get(str::from_utf8(name).ok()?)?;
        Some(format!("{host}:{}", port.or_else(|| address::port(addr))?))
    }

    /// Returns the new address as [`apply`](Self::apply) does, but a host that moves takes all its ports along.
    ///
    /// That does not hold for a host whose ports go to different hosts.
    pub fn apply_with_host(&self, addr: Addr<'_>) -> Option<String> {
        let (host, port) = address::split(addr)?;
        let only = self.hosts_of_ports.get(&host).and_then(Option::as_ref);
        let has_own_entry =
            self.hosts.contains_key(&host) || self.addresses.contains_key(&(host.clone(), port));
        match only.filter(|new| !has_own_entry && **new != host) {
            Some(new) => Some(format!("{new}:{port}")),
            None => self.apply(addr),
        }
    }

    /// Returns the OLD of each entry.
    pub fn olds(&self) -> BTreeSet<Old> {
        let addresses = self.addresses.keys().map(|(host, port)| format!("{host}:{port}"));
        let hosts = self.hosts.keys().map(Host::to_string);
        let nets = self.nets.keys().map(|net| net.to_string());
        let nodes = self.nodes.keys().map(|name| Old::of_node(name));
        addresses.chain(hosts).chain(nets).map(Old).chain(nodes).collect()
    }

    /// Returns the entries for addresses that apply to none of these.
    pub fn unused<'a>(&self, addrs: impl Iterator<Item = Addr<'a>>) -> impl Iterator<Item = Old> {
        let used: BTreeSet<Old> = addrs.filter_map(|addr| Some(self.find(addr)?.0)).collect();
        self.olds().into_iter().filter(move |old| !old.is_node() && !used.contains(old))
    }

    /// Returns the entries for nodes that have none of these names.
    pub fn unused_names<'a>(&self, names: impl Iterator<Item = &'a str>) -> Vec<Old> {
        let mut unused: BTreeSet<_> = self.nodes.keys().map(String::as_str).collect();
        for name in names.take_while(|_| !self.nodes.is_empty()) {
            unused.remove(name);
        }
        unused.into_iter().map(Old::of_node).collect()
    }

    /// Finds the most specific entry for an address, and returns it with the new address.
    pub fn find(&self, addr: Addr<'_>) -> Option<(Old, String)> {
        let (host, port) = address::split(addr)?;
        let key = (host, port);
        if let Some((new, to)) = self.addresses.get(&key) {
            return Some((Old(format!("{}:{port}", key.0)), format!("{new}:{to}")));
        }
        let (host, _) = key;
        if let Some(new) = self.hosts.get(&host) {
            return Some((Old(host.to_string()), format!("{new}:{port}")));
        }
        let Host::Ip(ip, zone) = host else { return None };
        let (old, new) = self.nets.get_lpm(&ip.into())?;
        let moved = Host::Ip(address::carry_over(ip, &old, new)?, zone);
        Some((Old(old.to_string()), format!("{moved}:{port}")))
    }
}

/// Explains why a valid host name is refused, and what to do.
pub(super) fn doubt(name: &str, why: &str) -> String {
    format!(
        "the new address `{name}` {why}; correct or remove the entry, or use --trust-list if it is a host"
    )
}

/// Returns whether a name is a word for a missing address, however it is punctuated, or an abbreviation such as `k.a.`.
fn is_placeholder(name: &str) -> bool {
    let words: Vec<_> = name.split(['.', '-', '_']).collect();
    let joined = words.concat();
    // No top-level domain has a single letter.
    let is_abbreviation =
        name.trim_end_matches('.').rsplit_once('.').is_some_and(|(_, last)| last.len() == 1);
    !name.contains(|c: char| c.is_ascii_digit())
        && (is_abbreviation || PLACEHOLDERS.split(' ').any(|it| it == joined || it == words[0]))
}

/// Returns whether a cell is an IP address, perhaps with a port or the length of a prefix.
fn is_address(cell: &str) -> bool {
    let ip = cell.split(['/', '%']).next().unwrap_or(cell).trim_matches(['[', ']']);
    ip.parse::<IpAddr>().is_ok() || cell.parse::<SocketAddr>().is_ok()
}

/// Returns whether a node can have this address. Mistyped IP addresses have the characters of a host name.
fn can_exist(host: &Host) -> bool {
    let name = match host {
        Host::Ip(ip, _) => return !ip.is_unspecified() && !ip.is_multicast(),
        Host::Name(name) => name.strip_suffix('.').unwrap_or(name),
    };
    let labels: Vec<_> = name.split('.').collect();
    let is_label =
        |label: &&str| label.contains(char::is_alphanumeric) && label.trim_matches('-') == *label;
    let is_number = |label: &&str| {
        label.chars().all(|c| c.is_ascii_digit() || c == '-') || label.chars().all(|c| c == 'x')
    };
    let is_like_ip = labels.last().is_some_and(is_number)
        || (labels.len() == 4 && labels[..3].iter().all(is_number));
    labels.iter().all(is_label) && !is_like_ip
}

/// Combines the entries of `--map` and `--map-file`.
pub fn moves(maps: &[Map], file: Option<&OsStr>, trust_list: bool) -> Result<Moves, Failure> {
    if !trust_list {
        maps.iter().try_for_each(Map::refuse_placeholder).map_err(Failure::new)?;
    }
    let mut maps = maps.to_vec();
    if let Some(path) = file {
        let read = map_file::parse(&List::read_file(path)?, trust_list);
        maps.extend(read.map_err(|why| Failure::at(path, why))?);
    }
    Moves::new(maps).map_err(Failure::new)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::lists::list::List;

    fn moves(maps: &[&str]) -> Result<Moves, String> {
        Moves::new(maps.iter().map(|map| map.parse()).collect::<Result<_, _>>()?)
    }

    fn check(maps: &[&str], cases: &[(&str, Option<&str>)]) {
        let moves = moves(maps).unwrap();
        for (addr, expect) in cases {
            let found = moves.apply(Addr::new(addr.as_bytes()).unwrap());
            assert_eq!(found.as_deref(), *expect, "{addr} by {maps:?}");
        }
    }

    #[test]
    fn the_most_specific_map_wins() {
        check(
            &[
                "10.0.0.0/8=11.0.0.0/8",
                "10.1.0.0/16=12.1.0.0/16",
                "10.1.0.1=13.0.0.1",
                "10.1.0.1:1=14.0.0.1:2",
            ],
            &[
                ("10.2.0.1:7", Some("11.2.0.1:7")),
                ("10.1.0.2:7", Some("12.1.0.2:7")),
                ("10.1.0.1:7", Some("13.0.0.1:7")),
                ("10.1.0.1:1", Some("14.0.0.1:2")),
                ("11.0.0.1:7", None),
                ("web-1:7", None),
            ],
        );
    }

    /// Returns a network of either family with few different prefixes, so that many of them overlap.
    fn net() -> impl Strategy<Value = IpNet> {
        let text = (any::<bool>(), 0_u8..2, 0_u8..4, 0_u8..=16).prop_map(|(v6, a, b, bits)| {
            if v6 { format!("fd{a:02x}:{b}::/{}", bits * 2) } else { format!("{a}.{b}.0.0/{bits}") }
        });
        text.prop_map(|text| text.parse::<IpNet>().unwrap().trunc())
    }

    proptest! {
        /// The naive rule tries each network, the smallest first.
        #[test]
        fn the_smallest_network_wins(
            nets in prop::collection::btree_set(net(), 0..12),
            hosts in prop::collection::vec((any::<bool>(), 0_u8..2, 0_u8..4, any::<u8>()), 1..12),
        ) {
            let maps = nets.iter().map(|net| Map::Net(*net, *net)).collect();
            let moves = Moves::new(maps).unwrap();
            for (v6, a, b, c) in hosts {
                let (ip, addr) = if v6 {
                    (format!("fd{a:02x}:{b}::{c:x}"), format!("[fd{a:02x}:{b}::{c:x}]:1"))
                } else {
                    (format!("{a}.{b}.0.{c}"), format!("{a}.{b}.0.{c}:1"))
                };
                let ip: IpAddr = ip.parse().unwrap();
                let around = nets.iter().filter(|net| net.contains(&ip));
                let naive = around.max_by_key(|net| net.prefix_len());
                let found = moves.find(Addr::new(addr.as_bytes()).unwrap()).map(|(old, _)| old.0);
                prop_assert_eq!(found, naive.map(IpNet::to_string), "{}", addr);
            }
        }
    }

    #[test]
    fn brackets_zones_names_and_ports() {
        check(
            &[
                "fd00::1=fd00::2",
                "[fd00::3]=10.0.0.3",
                "[fd00::4]:1=[fd00::5]:2",
                "web-1=WEB-2",
                "a:1=10.0.0.9:2",
            ],
            &[
                ("[fd00::1]:7", Some("[fd00::2]:7")),
                ("[FD00:0::1]:7", Some("[fd00::2]:7")),
                ("[fd00::3]:7", Some("10.0.0.3:7")),
                ("[fd00::4]:1", Some("[fd00::5]:2")),
                ("[fd00::4]:2", None),
                ("WEB-1:7", Some("web-2:7")),
                ("a:1", Some("10.0.0.9:2")),
            ],
        );
        check(
            &["fe80::/10=fe80::/10", "fe80::1%a=fe80::2%b", "10.0.0.1=10.0.0.2"],
            &[
                ("[fe80::9%eth0]:7", Some("[fe80::9%eth0]:7")),
                ("[fe80::1%a]:7", Some("[fe80::2%b]:7")),
                ("[::ffff:10.0.0.1]:7", Some("10.0.0.2:7")),
            ],
        );
    }

    #[test]
    fn a_host_takes_its_other_ports_along_unless_they_part() {
        let moves = moves(&["a:1=b:1", "a:2=b:5", "c:1=d:1", "c:2=e:2", "c:3=d:3"]).unwrap();
        let new = |addr: &str| moves.apply_with_host(Addr::new(addr.as_bytes()).unwrap());
        assert_eq!(["a:2", "a:9", "c:9"].map(new), [Some("b:5".into()), Some("b:9".into()), None]);
    }

    #[test]
    fn no_node_moves_twice() {
        check(
            &["10.0.0.1=10.0.0.2", "10.0.0.2=10.0.0.1"],
            &[("10.0.0.1:7", Some("10.0.0.2:7")), ("10.0.0.2:7", Some("10.0.0.1:7"))],
        );
    }

    #[test]
    fn contradictions_and_mixtures_are_refused() {
        let check = |maps: &[&str], why: &str| {
            let said = moves(maps).unwrap_err();
            assert!(said.contains(why), "{maps:?}: {said}");
        };
        check(
            &["10.0.0.1=10.0.0.2", "10.0.0.1=10.0.0.3"],
            "10.0.0.1 cannot move both to 10.0.0.2 and to 10.0.0.3",
        );
        check(&["10.0.0.0/8=11.0.0.0/8", "10.0.0.0/8=12.0.0.0/8"], "cannot move both");
        check(&["::ffff:10.0.0.1=10.0.0.2", "10.0.0.1=10.0.0.3"], "cannot move both");
        check(&["a:1=b:1", "A:1=c:1"], "a:1 cannot move both");
        check(&["10.0.0.1:1=10.0.0.2"], "OLD is host:port and NEW is a host");
        check(&["10.0.0.0/8=10.0.0.1"], "OLD is a network and NEW is a host");
        check(&["10.0.0.0/8=11.0.0.0/16"], "with the same prefix length");
        check(&["10.0.0.0/8=fd00::/8"], "must be IPv4 or IPv6");
        check(&["10.0.0.1/8=11.0.0.0/8"], "bits after its prefix");
        check(&["10.0.0.1"], "expected OLD=NEW");
        check(&["10.0.0.1=a b"], "\"a b\" is not a host");
        check(&["10.0.0.1:0=10.0.0.1:1"], "\"10.0.0.1:0\" is not an address");
        assert!(moves(&["10.0.0.1=10.0.0.2", "10.0.0.1=10.0.0.2"]).is_ok(), "the same twice");
    }

    #[test]
    fn a_code_page_is_read_if_the_addresses_are_ascii() {
        let parse = |text: &[u8]| map_file::parse(&List::read(text, "list").unwrap(), true);
        let found = parse(b"Gr\xf6\xdfe;old;new\r\nZ\xfcrich;10.0.0.1;10.9.0.1\r\n");
        assert_eq!(found.unwrap(), ["10.0.0.1=10.9.0.1".parse().unwrap()]);
        for text in [&b"10.0.0.1;z\xfcrich.example"[..], b"z\xfcrich=b", b"10.0.0.1\xa010.9.0.1"] {
            let why = parse(text).unwrap_err();
            assert!(
                why.starts_with("line 1: ") && why.ends_with("save the file as UTF-8"),
                "{why}"
            );
        }
    }

    #[test]
    fn files_from_editors_and_spreadsheets() {
        let parse =
            |text: &str| map_file::parse(&List::read(text.as_bytes(), "list").unwrap(), false);
        let expect = ["10.0.0.1=10.9.0.1", "10.0.0.2=10.9.0.2"].map(|map| map.parse().unwrap());
        for text in [
            "# moved\n\n 10.0.0.1=10.9.0.1\r\n10.0.0.2=10.9.0.2",
            "10.0.0.1 = 10.9.0.1\n10.0.0.2\t=\t10.9.0.2\n",
            "10.0.0.1 -> 10.9.0.1\n10.0.0.2->10.9.0.2\n",
            "10.0.0.1\t10.9.0.1\n10.0.0.2  10.9.0.2\n",
            "10.0.0.1=10.9.0.1 # web-1\n10.0.0.2=10.9.0.2 # web-2\n",
            "old,new\n10.0.0.1,10.9.0.1\n\"10.0.0.2\",\"10.9.0.2\"\n",
            "\u{feff}old;new\r10.0.0.1;10.9.0.1\r10.0.0.2;10.9.0.2\r",
            "sep=;\nnew address;host;old address\n10.9.0.1;web-1;10.0.0.1\n10.9.0.2;web-2;10.0.0.2\n",
            "10.0.0.1,10.9.0.1,moved,\n,,,\n10.0.0.2,10.9.0.2,moved,\n",
        ] {
            assert_eq!(parse(text).unwrap(), expect, "{text:?}");
        }
        assert!(parse("a=b\nx\n").unwrap_err().starts_with("line 2: expected OLD=NEW"));
        assert!(parse("x\n").unwrap_err().starts_with("line 1: expected OLD=NEW"));
        assert!(parse("10.0.0.1,10.9.0.1,10.8.0.1\n").unwrap_err().contains("a third address"));
    }
}
