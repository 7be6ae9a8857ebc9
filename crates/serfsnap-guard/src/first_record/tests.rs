//! Tests which nodes a first record has. The agent is `s1`, and the host of each address is the number after `@`.

use std::fmt::Write;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use cluster_guard::{Member, Node, Pool, Record, State, Status};
use snapshot_format::UnixMillis;

use super::agent_knowledge::{AgentKnowledge, Server};
use super::history::History;
use super::{choice, completed};

const SEEN: UnixMillis = UnixMillis(1);

/// The sources of a case, each a list of words.
#[derive(Clone, Copy)]
struct Case {
    pool: Pool,
    /// `NAME@HOST` for `alive`, `-NAME` for `not-alive`, and `leave`.
    snapshot: &'static str,
    /// `NAME=ID@HOST`, all alive. Names with `s` are those of servers.
    listed: &'static str,
    /// `ID@HOST`.
    current: &'static str,
    former: &'static str,
    /// `NAME=ID@HOST`.
    catalog: &'static str,
    is_healthy: bool,
}

const ALONE: Case = Case {
    pool: Pool::Consul,
    snapshot: "s1@1 s2@2 s3@3",
    listed: "s1=A@1",
    current: "A@1 B@2 C@3",
    former: "",
    catalog: "",
    is_healthy: false,
};
const HEALTHY: Case = Case { listed: "s1=A@1 s2=B@2 s3=C@3", is_healthy: true, ..ALONE };

fn ip(host: &str) -> IpAddr {
    Ipv4Addr::new(10, 0, 0, host.parse().unwrap()).into()
}

/// Returns the name, the id and the address in each word.
fn words(text: &str) -> impl Iterator<Item = (Vec<u8>, String, IpAddr)> {
    text.split_whitespace().map(|word| {
        let (node, host) = word.split_once('@').unwrap();
        let (name, id) = node.split_once('=').unwrap_or(("", node));
        (name.into(), id.to_owned(), ip(host))
    })
}

impl Case {
    fn sources(self) -> (History, AgentKnowledge) {
        let line = |word: &str| match (word.split_once('@'), word.strip_prefix('-')) {
            (Some((name, host)), _) => format!("alive: {name} {}:8301\n", ip(host)),
            (_, Some(name)) => format!("not-alive: {name}\n"),
            _ => format!("{word}\n"),
        };
        let text: String = self.snapshot.split_whitespace().map(line).collect();
        let member = |(name, id, ip): (Vec<u8>, _, _)| Member {
            is_server: name.starts_with(b"s"),
            name,
            addr: SocketAddr::new(ip, 8301),
            id: Some(id),
            area: String::new(),
            state: State::Alive,
        };
        let servers = |text| {
            words(text).map(|(_, id, ip)| Server { id, addr: SocketAddr::new(ip, 8300) }).collect()
        };
        let own: &[u8] = if self.pool == Pool::Nomad { b"s1.eu" } else { b"s1" };
        let knowledge = AgentKnowledge {
            listed: words(self.listed).map(member).collect(),
            is_healthy: self.is_healthy,
            current: servers(self.current),
            former: servers(self.former),
            catalog: words(self.catalog).map(|(name, id, ip)| (name, (id, ip))).collect(),
            ..AgentKnowledge::none(self.pool, own)
        };
        (History::read(text.as_bytes(), own).unwrap(), knowledge)
    }

    fn record(self) -> Record {
        let (history, knowledge) = self.sources();
        Record::new(Some(&knowledge.own), choice::nodes(&history, &knowledge, SEEN, false).0)
    }
}

/// Shows the other nodes as `NAME=ID@HOST`, in parentheses if they are not searched.
fn shown(record: &Record) -> String {
    let show = |node: &Node| {
        let IpAddr::V4(ip) = node.addr.ip() else { panic!("{node:?}") };
        let id = node.id.as_deref().unwrap_or("?");
        let text = format!("{}={id}@{}", node.name.escape_ascii(), ip.octets()[3]);
        assert!(!node.status.is_kept() || node.addr.port() == 8301, "{node:?}");
        if node.status.is_kept() { text } else { format!("({text})") }
    };
    let others = record.nodes().filter(|node| record.own() != Some(&node.name));
    others.map(show).collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn check(case: Case, expect: &str) {
    assert_eq!(shown(&case.record()), expect);
}

#[test]
fn servers_get_their_ids_from_raft() {
    check(ALONE, "s2=B@2 s3=C@3");
    check(Case { snapshot: "s1@1 s2@2 s3@3 -s2 -s3 s1@1", ..ALONE }, "s2=B@2 s3=C@3");
    check(Case { snapshot: "s1@1 s2@2 s3@3 leave s1@1", ..ALONE }, "s2=B@2 s3=C@3");
    check(Case { snapshot: "", ..ALONE }, "B=B@2 C=C@3");
    check(Case { listed: "", ..ALONE }, "s2=B@2 s3=C@3");
    let nomad = Case { pool: Pool::Nomad, listed: "s1.eu=A@1", snapshot: "s2.eu@2", ..ALONE };
    check(nomad, "C.eu=C@3 s2.eu=B@2");
}

#[test]
fn an_address_that_was_reused_gives_no_node_an_id() {
    check(Case { snapshot: "s2@2 s3@3 -s3 c1@3", ..ALONE }, "C=C@3 c1=?@3 s2=B@2");
    check(Case { snapshot: "s2@2 s3@3 s3@4", ..ALONE }, "C=C@3 s2=B@2 s3=?@4");
    check(Case { snapshot: "s2@2 c1@3", catalog: "c1=X@3", ..ALONE }, "C=C@3 c1=X@3 s2=B@2");
    check(
        Case { snapshot: "s2@2 c1@3", listed: "s1=A@1 c1=X@3", ..ALONE },
        "(C=C@3) c1=?@3 s2=B@2",
    );
    check(Case { snapshot: "s2@2 s9@3 -s9 s3@3", catalog: "s3=C@3", ..ALONE }, "s2=B@2 s3=C@3");
    check(Case { former: "X@3", ..ALONE }, "(X=X@3) s2=B@2 s3=C@3");
    check(Case { snapshot: "s2@2 c1@4", catalog: "c1=X@5", ..ALONE }, "C=C@3 c1=?@4 s2=B@2");
    // The agent has a new id.
    check(Case { listed: "s1=N@1", ..ALONE }, "(A=A@1) s2=B@2 s3=C@3");
}

#[test]
fn removed_servers_are_searched_only_while_the_cluster_lacks_them() {
    let snapshot = "s1@1 s2@2 s4@4 s3@3 -s4 -s3";
    let shrunk = Case { snapshot, current: "A@1 B@2", former: "C@3 D@4", ..ALONE };
    check(shrunk, "s2=B@2 s3=C@3 (s4=D@4)");
    check(Case { current: "A@1 B@2 C@3", former: "D@4", ..shrunk }, "s2=B@2 s3=C@3 (s4=D@4)");
    check(Case { is_healthy: true, ..shrunk }, "s2=B@2 (s3=C@3) (s4=D@4)");
    check(
        Case { snapshot: "s2@2 s3@3 s4@4", is_healthy: true, ..shrunk },
        "s2=B@2 s3=C@3 (s4=D@4)",
    );
}

#[test]
fn a_healthy_cluster_misses_no_node_that_left() {
    let whole = "s2=B@2 s3=C@3";
    check(Case { snapshot: "s2@2 s3@3 c1@4 -c1", ..HEALTHY }, whole);
    check(Case { snapshot: "s2@2 s3@3 c1@4", ..HEALTHY }, whole);
    check(Case { snapshot: "c1@4 leave s2@2 s3@3", ..HEALTHY }, whole);
    check(Case { snapshot: "s4@4", former: "D@4", ..HEALTHY }, "s2=B@2 s3=C@3 (s4=D@4)");
    // Raft and the catalog say nothing about other regions.
    let nomad = Case { pool: Pool::Nomad, listed: "s1.eu=A@1", current: "A@1", ..HEALTHY };
    check(Case { snapshot: "s2.eu@2 s3.us@3", ..nomad }, "s3.us=?@3");
}

#[test]
fn older_lines_count_with_the_catalog_or_on_an_island() {
    let snapshot = "s2@2 s3@3 c1@4 c2@5 -c1 -c2";
    check(Case { snapshot, catalog: "c1=X@4", ..ALONE }, "c1=X@4 s2=B@2 s3=C@3");
    let serf = Case { pool: Pool::Serf, current: "", ..ALONE };
    check(Case { snapshot: "s1@1 a@2 -a b@3 c@4 -b -c s1@1", ..serf }, "b=?@3 c=?@4");
    check(Case { snapshot: "s1@1 b@3 c@4 -b", ..serf }, "c=?@4");
}

#[test]
fn a_later_start_learns_ids_but_not_the_servers_of_another_cluster() {
    let later = |record: &Record, case: Case| {
        let (history, knowledge) = case.sources();
        completed(record, &history, &knowledge, SEEN).as_ref().map(shown)
    };
    let mut first = Case { snapshot: "s1@1 s2@2 c1@4", current: "", ..ALONE }.record();
    assert_eq!(shown(&first), "c1=?@4 s2=?@2");
    let known = Case { snapshot: "s2@2 c1@4", catalog: "c1=X@4", former: "D@5", ..ALONE };
    assert_eq!(later(&first, known).unwrap(), "C=C@3 (D=D@5) c1=X@4 s2=B@2");
    first.forget(b"s2");
    assert_eq!(later(&first, ALONE).unwrap(), "c1=?@4 (s2=B@2) s3=C@3");

    let whole = Case { snapshot: "s2@2 s3@3 c1@4", ..ALONE }.record();
    assert_eq!(later(&whole, ALONE), None);
    assert_eq!(later(&whole, Case { current: "A@1 B@2 Y@8 Z@9", ..ALONE }), None);
}

/// A search through all nodes for each node would exceed the time limit of the tests.
#[test]
fn fifty_thousand_nodes_get_their_ids() {
    let (_, mut knowledge) = ALONE.sources();
    let mut text = String::new();
    for number in 0..50_000 {
        let ip = Ipv4Addr::from_bits(0x0b00_0000 + number);
        writeln!(text, "alive: c{number} {ip}:8301").unwrap();
        knowledge.catalog.insert(format!("c{number}").into(), (number.to_string(), ip.into()));
    }
    let history = History::read(text.as_bytes(), b"s1").unwrap();
    let (nodes, _) = choice::nodes(&history, &knowledge, SEEN, false);
    let clients = nodes.iter().filter(|node| !node.is_server && node.status == Status::Member);
    assert_eq!(clients.filter(|node| node.id.is_some()).count(), 50_000);
}
