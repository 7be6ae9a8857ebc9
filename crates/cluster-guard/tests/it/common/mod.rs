//! Member lists in a short notation.

pub(crate) mod product;

use std::net::SocketAddr;

use cluster_guard::raft::{Report, View};
use cluster_guard::{Encryption, Member, Members, OwnList, Pool, Record, Settings, State};
use snapshot_engine::{Instant, Now, UnixMillis};
use std::time::Duration;

pub(crate) const CONSUL: Settings =
    Settings { pool: Pool::Consul, encryption: Encryption::Off, trust_names: false };

/// Parses members separated by spaces, such as `s1 c2:failed s3#7 s4@9 s5/dc2`.
///
/// `s1` is a server and `c2` a client. Their number is also that of their id and their address, unless `#` gives another
/// id or `@` another address. `/` gives another datacenter, and `:` a state other than alive. `#` alone means no id.
/// `s4.eu` is a server of the WAN pool or of Nomad, with its datacenter or region in its name.
pub(crate) fn members(text: &str) -> Members {
    text.split_whitespace().map(member).collect()
}

/// Like [`members`]; the first member is the guarded agent.
pub(crate) fn own_list(text: &str) -> OwnList {
    let name = text.split_whitespace().next().map(|own| member(own).name).unwrap_or_default();
    OwnList { name, members: members(text) }
}

/// Returns the record after these lists, which came one second apart.
pub(crate) fn record(pool: Pool, lists: &[&str]) -> Record {
    let mut record = Record::default();
    for (seconds, list) in (0..).zip(lists) {
        let list = own_list(list);
        assert!(!cluster_guard::rules::has_moved(pool, &list, &record), "{list:?}");
        record.update(at(seconds), &list);
    }
    record
}

pub(crate) fn at(seconds: u64) -> Now {
    let wall = UnixMillis(1_700_000_000_000 + seconds * 1000);
    Now { instant: Instant(Duration::from_secs(seconds)), wall }
}

pub(crate) fn addr(number: &str) -> SocketAddr {
    format!("10.0.0.{number}:8301").parse().unwrap()
}

/// Parses the reports of servers, such as `s1=123>2 s2= s3=?`.
///
/// Each digit after `=` is a peer, and the one after `>` the leader. `?` is a server that does not tell them.
pub(crate) fn reports(text: &str) -> Vec<Report> {
    let peer = |digit: char| format!("10.0.0.{digit}:8300");
    let report = |text: &str| {
        let (server, view) = text.split_once('=').unwrap();
        let (peers, leader) = view
            .split_once('>')
            .map_or((view, None), |(peers, leader)| (peers, leader.chars().next().map(peer)));
        let view = View {
            own: SocketAddr::new(member(server).addr.ip(), 8300).to_string(),
            leader,
            peers: peers.chars().map(peer).collect(),
        };
        Report {
            server: member(server),
            view: if peers == "?" { Err("no TLS".to_owned()) } else { Ok(view) },
        }
    };
    text.split_whitespace().map(report).collect()
}

fn member(text: &str) -> Member {
    let (text, state) = text.split_once(':').unwrap_or((text, "alive"));
    let (text, area) = text.split_once('/').unwrap_or((text, "dc1"));
    let (text, host) = text.split_once('@').map_or((text, None), |(text, at)| (text, Some(at)));
    let (name, id) = text.split_once('#').map_or((text, None), |(text, id)| (text, Some(id)));
    let (number, area) = name[1..].split_once('.').unwrap_or((&name[1..], area));
    Member {
        name: name.into(),
        addr: addr(host.unwrap_or(number)),
        id: Some(id.unwrap_or(number).to_owned()).filter(|id| !id.is_empty()),
        is_server: name.starts_with('s'),
        area: area.to_owned(),
        state: match state {
            "alive" => State::Alive,
            "leaving" => State::Leaving,
            "left" => State::Left,
            "failed" => State::Failed,
            _ => panic!("unknown state {state}"),
        },
    }
}
