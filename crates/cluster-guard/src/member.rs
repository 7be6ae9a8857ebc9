//! The members of a cluster, as an agent lists them.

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
    /// The datacenter, with the segment and the partition if there are any, such as `dc1`. Members of one LAN pool have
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
///
/// The answer of a gossip port has only the names of members that went away more than half a minute ago. Pass them on
/// without an id, as [`Left`](State::Left) or [`Failed`](State::Failed): they show that servers were replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Ordered by name, each name once.
    all: Vec<Member>,
    /// The positions of the servers that are alive, so that the rules need not search thousands of clients for them.
    servers: Vec<usize>,
    /// The Lamport clock of the agent that has answered.
    clock: Option<u64>,
}

impl Members {
    /// Adds Serf's Lamport clock for joins and leaves, which the answer of a gossip port has.
    ///
    /// It shows that a lone client has lost its snapshot, as one does that is moved to another cluster.
    #[must_use]
    pub fn with_clock(self, clock: Option<u64>) -> Self {
        Self { clock, ..self }
    }

    /// Returns whether the agent is known to have met no node since its snapshot was begun. Serf's clock begins at 1.
    pub(crate) fn is_blank(&self) -> bool {
        self.clock.is_some_and(|clock| clock <= 1)
    }

    /// Returns the member with this name.
    #[must_use]
    pub fn named(&self, name: &[u8]) -> Option<&Member> {
        self.all.get(self.all.binary_search_by(|member| member.name.as_slice().cmp(name)).ok()?)
    }

    /// Returns all members, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = &Member> {
        self.all.iter()
    }

    /// Returns the members that are alive, ordered by name.
    pub fn alive(&self) -> impl Iterator<Item = &Member> {
        self.iter().filter(|member| member.state == State::Alive)
    }

    /// Returns the servers that are alive, ordered by name.
    pub(crate) fn servers(&self) -> impl Iterator<Item = &Member> {
        self.servers.iter().filter_map(|position| self.all.get(*position))
    }

    pub(crate) const fn has_servers(&self) -> bool {
        !self.servers.is_empty()
    }

    pub(crate) fn named_alive(&self, name: &[u8]) -> Option<&Member> {
        self.named(name).filter(|member| member.state == State::Alive)
    }
}

impl FromIterator<Member> for Members {
    fn from_iter<I: IntoIterator<Item = Member>>(members: I) -> Self {
        let mut all: Vec<_> = members.into_iter().collect();
        // Of several members with one name, the last one counts.
        all.reverse();
        all.sort_by(|one, other| one.name.cmp(&other.name));
        all.dedup_by(|one, other| one.name == other.name);
        all.shrink_to_fit();
        let is_server = |member: &Member| member.is_server && member.state == State::Alive;
        let servers = all.iter().enumerate().filter(|(_, member)| is_server(member));
        let servers = servers.map(|(position, _)| position).collect();
        Self { all, servers, clock: None }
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
