//! A mock Consul cluster, and what each of its agents answers.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr};

/// The first nodes are the servers.
pub(super) const SERVERS: usize = 3;
pub(super) const RPC_PORT: u16 = 8300;
pub(super) const GOSSIP_PORT: u16 = 8301;
pub(super) const HTTP_PORT: u16 = 8500;
const FIRST_IP: Ipv4Addr = Ipv4Addr::new(127, 10, 0, 1);
/// The number of settings in Consul's answer about itself, which a guard must parse each time.
const SETTINGS: usize = 250;

/// Agents that are numbered from 0, each with a loopback address of its own.
pub(super) struct Cluster {
    nodes: Vec<Node>,
    /// The island of each server, if the servers have restarted and know no client.
    pub(super) islands: Option<[usize; SERVERS]>,
    member_time: u64,
}

struct Node {
    has_failed: bool,
    /// Its entry in a list, without the status. The mock must not take the processor from the guard.
    json: String,
}

impl Cluster {
    pub(super) fn new(members: usize) -> Self {
        let nodes = (0..members).map(|number| Node { has_failed: false, json: json(number) });
        Self { nodes: nodes.collect(), islands: None, member_time: 1 }
    }

    pub(super) fn set_failed(&mut self, number: usize, has_failed: bool) {
        self.nodes[number].has_failed = has_failed;
        // Only a join advances the clock.
        self.member_time += u64::from(!has_failed);
    }

    pub(super) fn is_running(&self, agent: usize) -> bool {
        let is_alive = self.nodes.get(agent).is_some_and(|node| !node.has_failed);
        is_alive && (agent < SERVERS || self.islands.is_none())
    }

    pub(super) fn are_servers_together(&self) -> bool {
        self.islands.is_none_or(|islands| islands == [islands[0]; SERVERS])
    }

    /// Returns the body of the answer to a request, or `None` if the path is unknown.
    pub(super) fn http(&mut self, agent: usize, path: &str) -> Option<String> {
        if let Some(addr) = path.strip_prefix("/v1/agent/join/") {
            let other = number(addr.split([':', '%']).next()?.parse().ok()?)?;
            let islands = self.islands.as_mut()?;
            let (from, to) = (*islands.get(other)?, *islands.get(agent)?);
            *islands = islands.map(|island| if island == from { to } else { island });
            self.member_time += 1;
            return Some(String::new());
        }
        match path.split('?').next()? {
            "/v1/agent/self" => Some(self.itself(agent)),
            "/v1/agent/members" => Some(self.members(agent)),
            "/v1/status/leader" => Some(format!("{:?}", self.leader())),
            "/v1/status/peers" => Some(format!("{:?}", peers())),
            _ => None,
        }
    }

    /// Returns the answer of a gossip port to a push/pull, in `MessagePack`.
    pub(super) fn gossip(&self, agent: usize) -> Vec<u8> {
        let alive = || self.known(agent).filter(|(_, node)| !node.has_failed);
        let count = u32::try_from(alive().count()).unwrap_or(u32::MAX).to_be_bytes();
        let mut answer =
            [b"\x06\x83\xa5Nodes\xce", &count[..], b"\xa4Join\xc2\xacUserStateLen\0"].concat();
        for (number, _) in alive() {
            let tags = tags(number);
            let pairs = tags.iter().flat_map(|(name, value)| [text(name), text(value)]).flatten();
            let start = [&b"\xff\xde"[..], &short(tags.len())].concat();
            let meta: Vec<u8> = start.into_iter().chain(pairs).collect();
            let fields: [&[u8]; 9] = [
                b"\x86\xa4Addr\xa4",
                &ip(number).octets(),
                b"\xa4Port\xcd",
                &GOSSIP_PORT.to_be_bytes(),
                b"\xabIncarnation\x01\xa5State\0\xa4Name",
                &text(&name(number)),
                b"\xa4Meta\xda",
                &short(meta.len()),
                &meta,
            ];
            answer.extend(fields.concat());
        }
        answer
    }

    /// Returns the answer of an RPC port to a question for the leader, or else for the peers.
    pub(super) fn rpc(&self, asks_leader: bool) -> Vec<u8> {
        let peers =
            [b"\xdc".to_vec(), short(SERVERS).to_vec(), peers().map(|peer| text(&peer)).concat()];
        let body = if asks_leader { text(&self.leader()) } else { peers.concat() };
        [b"\x81\xa5Error\xa0".to_vec(), body].concat()
    }

    fn known(&self, agent: usize) -> impl Iterator<Item = (usize, &Node)> {
        let is_known = move |number| {
            self.islands.is_none_or(|islands| islands.get(number) == islands.get(agent))
        };
        self.nodes.iter().enumerate().filter(move |(number, _)| is_known(*number))
    }

    fn leader(&self) -> String {
        if self.are_servers_together() { format!("{}:{RPC_PORT}", ip(0)) } else { String::new() }
    }

    fn members(&self, agent: usize) -> String {
        let mut list = String::new();
        for (_, node) in self.known(agent) {
            list.push(if list.is_empty() { '[' } else { ',' });
            list.push_str(&node.json);
            list.push_str(if node.has_failed { "4}" } else { "1}" });
        }
        list + "]"
    }

    fn itself(&self, agent: usize) -> String {
        let members = self.known(agent).count();
        let failed = self.known(agent).filter(|(_, node)| node.has_failed).count();
        let (is_server, ip, time) = (agent < SERVERS, ip(agent), self.member_time);
        let settings = (0..SETTINGS).fold(String::new(), |mut settings, number| {
            // Writing to a string cannot fail.
            let _ = write!(settings, r#""SettingOfTheAgent{number}":"{number}s","#);
            settings
        });
        let voter = |(number, peer)| format!("{{Suffrage:Voter ID:{} Address:{peer}}}", id(number));
        let voters: Vec<_> = peers().into_iter().enumerate().map(voter).collect();
        let role = if is_server {
            let (leader, voters) = (self.leader(), voters.join(" "));
            format!(
                r#""consul":{{"leader_addr":"{leader}"}},"raft":{{"latest_configuration":"[{voters}]"}}"#
            )
        } else {
            format!(r#""consul":{{"known_servers":"{SERVERS}"}}"#)
        };
        format!(
            r#"{{"Config":{{"Datacenter":"dc1","NodeName":"{}","NodeID":"{}","Server":{is_server}}},
            "DebugConfig":{{{settings}"SerfBindAddrLAN":"tcp://{ip}:{GOSSIP_PORT}"}},"Member":{}1}},
            "Stats":{{{role},"serf_lan":{{"encrypted":"false","members":"{members}","failed":"{failed}",
            "left":"0","member_time":"{time}"}}}}}}"#,
            name(agent),
            id(agent),
            self.nodes[agent].json
        )
    }
}

pub(super) fn ip(number: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(
        FIRST_IP.to_bits().saturating_add(u32::try_from(number).unwrap_or(u32::MAX)),
    )
}

/// Returns the number of the agent with this address.
pub(super) fn number(ip: IpAddr) -> Option<usize> {
    let IpAddr::V4(ip) = ip else { return None };
    ip.to_bits().checked_sub(FIRST_IP.to_bits())?.try_into().ok()
}

/// Returns the name of a node, which is as long as a host name of AWS: 47 bytes.
///
/// Servers come last in the alphabet, so the order of names does not favour them.
fn name(number: usize) -> String {
    let network = if number < SERVERS { 200 } else { 100 + number / 10_000 };
    let [subnet, host] = [number / 100, number].map(|part| 100 + part % 100);
    format!("ip-10-{network}-{subnet}-{host}.eu-central-1.compute.internal")
}

fn id(number: usize) -> String {
    format!("5f0e1c2d-7a3b-4c5d-8e9f-{number:012x}")
}

fn peers() -> [String; SERVERS] {
    std::array::from_fn(|number| format!("{}:{RPC_PORT}", ip(number)))
}

fn tags(number: usize) -> Vec<(&'static str, String)> {
    let role = if number < SERVERS { "consul" } else { "node" };
    let tags = [
        ("acls", "0"),
        ("build", "1.8.7:f1b2c3d4"),
        ("dc", "dc1"),
        ("ft_fs", "1"),
        ("id", &id(number)),
        ("port", &RPC_PORT.to_string()),
        ("raft_vsn", "3"),
        ("role", role),
        ("segment", ""),
        ("vsn", "2"),
        ("vsn_max", "3"),
        ("vsn_min", "2"),
    ];
    tags.map(|(name, value)| (name, value.to_owned())).into()
}

/// Returns the entry of a node in a list, up to the value of its status.
fn json(number: usize) -> String {
    let tags = tags(number).into_iter().map(|(name, value)| format!(r#""{name}":"{value}""#));
    format!(
        concat!(
            r#"{{"Name":"{}","Addr":"{}","Port":{},"Tags":{{{}}},"ProtocolMin":1,"ProtocolMax":5,"#,
            r#""ProtocolCur":2,"DelegateMin":2,"DelegateMax":5,"DelegateCur":4,"Status":"#
        ),
        name(number),
        ip(number),
        GOSSIP_PORT,
        tags.collect::<Vec<_>>().join(",")
    )
}

/// Encodes a string in `MessagePack`.
fn text(text: &str) -> Vec<u8> {
    match u8::try_from(text.len()) {
        Ok(len @ ..32) => [&[0xa0 + len], text.as_bytes()].concat(),
        _ => [b"\xda", &short(text.len())[..], text.as_bytes()].concat(),
    }
}

fn short(len: usize) -> [u8; 2] {
    u16::try_from(len).unwrap_or(u16::MAX).to_be_bytes()
}
