//! The members of a cluster, as an agent lists them.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;

/// A member in the list of an agent: of the guarded one, or of one that was asked.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the host creates it from the answer of an agent")]
pub struct Member {
    /// The name, which can be any bytes.
    pub name: Vec<u8>,
    /// The address for gossip.
    pub addr: SocketAddr,
    /// The tag `id` of Consul and Nomad. Serf has none.
    pub id: Option<String>,
    /// Whether it is a server of Consul or Nomad. Serf has none.
    pub is_server: bool,
    /// The datacentre, with the segment and the partition if there are any, such as `dc1`. Members of one LAN pool have
    /// the same text. In Nomad it is the region, and in Serf it is empty.
    pub area: String,
    /// What the agent believes about it.
    pub state: State,
}

/// What an agent believes about a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "the states of Serf")]
pub enum State {
    /// It answers, or is suspected and not yet declared dead.
    Alive,
    /// It is about to leave on purpose.
    Leaving,
    /// It left on purpose. In the list of the guarded agent, it may also have been removed by force.
    Left,
    /// It failed. In the answer of a gossip port: it is dead, which includes nodes that were removed by force. Agents
    /// with memberlist before 0.1.6 also call nodes dead that left on purpose; report theirs as [`Left`](Self::Left).
    Failed,
}

/// A list of members, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members(BTreeMap<Vec<u8>, Member>);

impl Members {
    /// Returns the member with this name.
    #[must_use]
    pub fn named(&self, name: &[u8]) -> Option<&Member> {
        self.0.get(name)
    }

    /// Returns all members, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = &Member> {
        self.0.values()
    }

    /// Returns the members that are alive, ordered by name.
    pub fn alive(&self) -> impl Iterator<Item = &Member> {
        self.iter().filter(|member| member.state == State::Alive)
    }

    pub(crate) fn named_alive(&self, name: &[u8]) -> Option<&Member> {
        self.named(name).filter(|member| member.state == State::Alive)
    }
}

impl FromIterator<Member> for Members {
    fn from_iter<I: IntoIterator<Item = Member>>(members: I) -> Self {
        Self(members.into_iter().map(|member| (member.name.clone(), member)).collect())
    }
}

/// The members that the guarded agent lists, and which of them it is itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the host creates it from the answer of its agent")]
pub struct OwnList {
    /// The name of the agent. It can change only when the agent restarts.
    pub name: Vec<u8>,
    /// The members, including the agent.
    pub members: Members,
}

impl OwnList {
    /// Returns the agent itself. It is missing if the list is cut by missing rights.
    #[must_use]
    pub fn own(&self) -> Option<&Member> {
        self.members.named(&self.name)
    }

    /// Returns whether another member is alive.
    #[must_use]
    pub fn has_company(&self) -> bool {
        self.members.alive().any(|member| member.name != self.name)
    }
}
