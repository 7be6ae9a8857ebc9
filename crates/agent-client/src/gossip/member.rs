//! A member of a cluster, as an agent knows it.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use crate::gossip::Cause;
use crate::gossip::message::{Node, parse_tags};

/// Length of the metadata of a member. Agents refuse to start with more.
const MAX_META_BYTES: usize = 512;

/// A member of a cluster, as the asked agent knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// The name, which can be any bytes. Servers add their datacenter in Consul's WAN pool, and their region in Nomad.
    pub name: Vec<u8>,
    /// The address at which other members contact it.
    pub addr: IpAddr,
    /// The port for gossip.
    pub port: u16,
    /// Whether the agent considers it alive.
    pub state: State,
    /// Whether it is [`Left`](State::Left) only because it was removed by force after a failure. Agents with memberlist
    /// before 0.1.6 say this of every node that left.
    pub was_removed: bool,
    /// The version of this information. The member increases it to refute a wrong report about itself.
    pub incarnation: u32,
    /// The versions of the gossip protocol that it understands.
    pub gossip_protocol: ProtocolVersions,
    /// The versions of Serf's protocol that it understands.
    pub serf_protocol: ProtocolVersions,
    /// The metadata as it was sent, at most 512 bytes; see [`tags`](Self::tags).
    pub meta: Vec<u8>,
}

impl Member {
    /// Returns a tag, such as `id`, `dc` or `role` of Consul.
    #[must_use]
    pub fn tag(&self, name: &str) -> Option<&[u8]> {
        self.tags().get(name.as_bytes()).copied()
    }

    /// Returns all tags. Serf keeps them in the metadata, and so do Consul and Nomad, which are built on it.
    ///
    /// Agents with version 2 of Serf's protocol send only a `role`. Metadata in another format has no tags.
    #[must_use]
    pub fn tags(&self) -> BTreeMap<&[u8], &[u8]> {
        parse_tags(&self.meta)
    }

    /// `has_left` is what Serf says about it.
    pub(crate) fn new(node: &Node<'_>, has_left: bool) -> Result<Self, Cause> {
        let meta = node.meta.unwrap_or_default();
        if meta.len() > MAX_META_BYTES {
            return Err(Cause::Malformed("a member has more than 512 bytes of metadata"));
        }
        let versions = |from: usize| match node.vsn.and_then(|vsn| vsn.get(from..from + 3)) {
            Some(&[min, max, current]) => ProtocolVersions { min, max, current },
            _ => ProtocolVersions::default(),
        };
        let state =
            State::new(node.state).ok_or(Cause::Malformed("a member has no known state"))?;
        let was_removed = state == State::Dead && has_left;
        Ok(Self {
            name: node.name.to_vec(),
            addr: ip(node.addr).ok_or(Cause::Malformed("a member has no IP address"))?,
            port: node.port,
            state: if was_removed { State::Left } else { state },
            was_removed,
            incarnation: node.incarnation,
            gossip_protocol: versions(0),
            serf_protocol: versions(3),
            meta: meta.to_vec(),
        })
    }
}

/// What an agent believes about a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum State {
    /// It answers.
    Alive,
    /// It did not answer a probe, and is declared dead unless it refutes that soon.
    Suspect,
    /// It failed. Agents stop reporting it after 30 seconds, or after a minute in Consul's WAN pool.
    Dead,
    /// It left on purpose, or an operator removed it. Agents stop reporting it as early as a dead one.
    Left,
}

impl State {
    fn new(number: u8) -> Option<Self> {
        [Self::Alive, Self::Suspect, Self::Dead, Self::Left].get(usize::from(number)).copied()
    }
}

/// Writes the state as one word, such as `alive`.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Alive => "alive",
            Self::Suspect => "suspect",
            Self::Dead => "dead",
            Self::Left => "left",
        })
    }
}

/// The versions of a protocol that a member understands. All are 0 if they are unknown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProtocolVersions {
    /// The oldest version.
    pub min: u8,
    /// The newest version.
    pub max: u8,
    /// The version in use.
    pub current: u8,
}

/// Go writes IPv4 addresses in 4 or 16 bytes.
fn ip(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(|ip| IpAddr::from(ip).to_canonical())).ok()
}
