//! Determines the gossip pool that a file belongs to.
//!
//! A Consul server is in two pools, the LAN of its datacenter and the WAN of all servers, and has a file for each.
//! Nodes of different pools never connect, so peers are only compared within a pool.

use std::fmt;
use std::path::Path;

use serfsnap_files::layout::{self, SnapshotKind};
use serfsnap_files::output::escape::shown_name;
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::rules::Reader;
use snapshot_engine::State;

use super::raft_data::is_of_client;

/// A gossip pool, as far as a file shows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Pool {
    /// Consul agents of one datacenter.
    Lan,
    /// Consul agents of the named datacenter, if there are files from several datacenters.
    Datacenter(String),
    /// Consul agents of one network segment, identified by its gossip port.
    Segment(u16),
    /// Consul servers of all datacenters.
    Wan,
    /// Nomad servers.
    Nomad,
    /// Serf agents, or agents without a known file name or port.
    Serf,
}

impl Pool {
    /// Recognises the pool by the file names of Consul and Nomad: `serf/local.snapshot`, `serf/remote.snapshot` and
    /// `server/serf/snapshot`.
    ///
    /// Copies often have something before `local.snapshot`, so only the end of the name counts.
    pub fn of_path(path: &Path) -> Option<Self> {
        Some(match layout::snapshot_kind(path)? {
            SnapshotKind::Lan => Self::Lan,
            SnapshotKind::Wan => Self::Wan,
            SnapshotKind::Nomad => Self::Nomad,
        })
    }

    /// Recognises the pool by the name of a file, or else by its nodes.
    pub fn of_file(path: &Path, state: &State) -> Option<Self> {
        Self::of_path(path).or_else(|| Self::of_addrs(state.alive().map(|(_, at)| at.as_bytes())))
    }

    /// Recognises the pool by the port of most nodes.
    pub(crate) fn of_addrs<'a>(addrs: impl Iterator<Item = &'a [u8]>) -> Option<Self> {
        const USUAL: [Pool; 3] = [Pool::Lan, Pool::Wan, Pool::Nomad];
        let (mut counts, mut total) = ([0_usize; 3], 0);
        for addr in addrs {
            total += 1;
            let port = port(addr);
            for (count, pool) in counts.iter_mut().zip(&USUAL) {
                *count += usize::from(port == Some(pool.usual_port()));
            }
        }
        let at = counts.iter().position(|count| count * 2 > total)?;
        Some(USUAL[at].clone())
    }

    /// Returns the default gossip port.
    pub(crate) const fn usual_port(&self) -> u16 {
        match self {
            Self::Lan | Self::Datacenter(_) => layout::LAN_PORT,
            Self::Segment(port) => *port,
            Self::Wan => layout::WAN_PORT,
            Self::Nomad => layout::NOMAD_PORT,
            Self::Serf => layout::SERF_PORT,
        }
    }

    /// Uses the pool of the reader's product if the file itself shows none.
    pub(crate) fn or_of(self, reader: Reader) -> Self {
        match (self, reader) {
            (Self::Serf, Reader::Consul) => Self::Lan,
            (Self::Serf, Reader::Nomad) => Self::Nomad,
            (pool, _) => pool,
        }
    }

    /// Returns the command that makes a running agent join the node at an address.
    pub fn join(&self, addr: &[u8]) -> Command {
        let join = match self {
            Self::Lan | Self::Datacenter(_) | Self::Segment(_) => "consul join",
            Self::Wan => "consul join -wan",
            Self::Nomad => "nomad server join",
            Self::Serf => "serf join",
        };
        Command::new(join).address(addr)
    }

    /// Returns the setting with the addresses that an agent keeps trying.
    pub const fn retry_join(&self) -> &'static str {
        if matches!(self, Self::Wan) { "retry_join_wan" } else { "retry_join" }
    }

    /// Returns what to check before a join, if servers find their group of Raft through this pool.
    pub const fn join_condition(&self) -> Option<&'static str> {
        match self {
            Self::Lan | Self::Datacenter(_) | Self::Segment(_) => {
                cluster_guard::Pool::Consul.join_condition()
            }
            Self::Nomad => cluster_guard::Pool::Nomad.join_condition(),
            Self::Wan | Self::Serf => None,
        }
    }

    /// Returns the [condition](Self::join_condition) for the agent of one file. A client brings no Raft data along.
    pub fn join_condition_for(&self, snapshot: &Path) -> Option<&'static str> {
        self.join_condition().filter(|_| !is_of_client(snapshot))
    }

    /// Returns the text in JSON.
    pub fn as_json(&self) -> String {
        match self {
            Self::Lan => "lan".to_owned(),
            Self::Datacenter(name) => format!("lan:{name}"),
            Self::Segment(port) => format!("segment:{port}"),
            Self::Wan => "wan".to_owned(),
            Self::Nomad => "nomad".to_owned(),
            Self::Serf => "serf".to_owned(),
        }
    }
}

impl fmt::Display for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lan => f.write_str("Consul LAN"),
            Self::Datacenter(name) => write!(f, "Consul LAN of {}", shown_name(name.as_bytes())),
            Self::Segment(port) => write!(f, "Consul segment on port {port}"),
            Self::Wan => f.write_str("Consul WAN"),
            Self::Nomad => f.write_str("Nomad servers"),
            Self::Serf => f.write_str("Serf"),
        }
    }
}

/// Returns the port of an address, if it has four digits like all default ports.
fn port(addr: &[u8]) -> Option<u16> {
    let [b':', digits @ ..] = addr.trim_ascii_end().last_chunk::<5>()? else { return None };
    let add =
        |port: u16, digit: &u8| digit.is_ascii_digit().then(|| port * 10 + u16::from(digit - b'0'));
    digits.iter().try_fold(0, add)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pool_is_recognised_by_the_file_name() {
        let check =
            |path: &str, expect| assert_eq!(Pool::of_path(Path::new(path)), expect, "{path}");
        check("/var/lib/consul/serf/local.snapshot", Some(Pool::Lan));
        check("local.snapshot.gz", Some(Pool::Lan));
        check("web-1.remote.snapshot", Some(Pool::Wan));
        check("/var/lib/nomad/server/serf/snapshot", Some(Pool::Nomad));
        check("/var/lib/serf/snapshot", None);
        check("web-1.snap", None);
    }

    #[test]
    fn a_pool_is_recognised_by_the_port_of_most_nodes() {
        let check = |addrs: &[&str], expect| {
            let found = Pool::of_addrs(addrs.iter().map(|addr| addr.as_bytes()));
            assert_eq!(found, expect, "{addrs:?}");
        };
        check(&["10.0.0.1:8301", "10.0.0.2:8301", "10.0.0.3:7946"], Some(Pool::Lan));
        check(&["10.0.0.1:8302"], Some(Pool::Wan));
        check(&["[fd00::1]:4648"], Some(Pool::Nomad));
        check(&["10.0.0.1:8301\r"], Some(Pool::Lan));
        check(&["10.0.0.1:7946"], None);
        check(&["10.0.0.1:18301"], None);
        check(&["10.0.0.1:8301", "10.0.0.1:8302"], None);
        check(&[], None);
    }
}
