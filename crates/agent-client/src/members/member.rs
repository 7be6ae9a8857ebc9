//! A member of a list, and the list.

use std::fmt;
use std::net::SocketAddr;

/// The tags that identify a member, its pool and its part of the pool.
///
/// Lists have ten thousands of members with a dozen tags each, so the others are not kept.
const TAGS: [&str; 7] = ["ap", "dc", "id", "port", "region", "role", "segment"];

/// The values of a server of Consul, with its id of 36 bytes, usually fit into this.
const USUAL_TAG_BYTES: usize = 56;

/// The members that an agent knew at one time.
#[derive(Debug, Default)]
pub struct List {
    /// The members, in the order of the agent.
    pub members: Vec<Member>,
    /// The agent that wrote the list, as far as the format shows it.
    pub product: Option<Product>,
}

/// One member of a list.
///
/// Programs that read other formats can create it, so it has only public fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The name, which can be any bytes.
    pub name: Vec<u8>,
    /// `host:port` for gossip, with brackets around an IPv6 address.
    pub addr: Option<Vec<u8>>,
    /// Whether the agent considers it alive.
    pub status: Status,
    /// Some of its tags.
    pub tags: Tags,
}

/// The state of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// It answers.
    Alive,
    /// It still answers, and is about to leave.
    Leaving,
    /// It left on purpose, or an operator removed it.
    Left,
    /// It does not answer.
    Failed,
    /// Any other state, as written.
    Other(String),
}

/// Some tags of a member, under the names that Consul and Nomad use.
///
/// These are `id`, `role`, `dc`, `region`, `segment`, `ap` for the admin partition, and `port` for the RPC of a server.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Tags {
    /// All values in the order of `TAGS`, so that a member needs one allocation for them.
    values: String,
    lengths: [u32; TAGS.len()],
}

/// A program with agents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Product {
    /// Consul, by `HashiCorp`.
    Consul,
    /// Nomad, by `HashiCorp`.
    Nomad,
    /// Serf, or an agent that prints lists as Serf does.
    Serf,
}

impl Member {
    /// Returns the address, or `None` if it is missing or has a host name.
    #[must_use]
    pub fn socket_addr(&self) -> Option<SocketAddr> {
        str::from_utf8(self.addr.as_ref()?).ok()?.parse().ok()
    }
}

impl Status {
    /// Parses the words of Serf, Consul and Nomad.
    #[must_use]
    pub fn parse(word: &str) -> Self {
        match &*word.to_ascii_lowercase() {
            "alive" => Self::Alive,
            "leaving" => Self::Leaving,
            "left" => Self::Left,
            "failed" => Self::Failed,
            _ => Self::Other(word.to_owned()),
        }
    }

    /// Returns whether the member can be reached.
    #[must_use]
    pub const fn is_reachable(&self) -> bool {
        matches!(self, Self::Alive | Self::Leaving)
    }
}

impl Tags {
    /// Adds a tag if it is one of those that are kept. The first value counts, and an empty one does not.
    pub fn add(&mut self, tag: &str, value: &str) {
        if let Some(index) = Self::index(tag) {
            self.add_at(index, value);
        }
    }

    /// Returns the value of a tag, which is never empty.
    #[must_use]
    pub fn get(&self, tag: &str) -> Option<&str> {
        let index = Self::index(tag)?;
        self.values.get(self.start(index)..self.start(index + 1)).filter(|value| !value.is_empty())
    }

    /// Returns the number of a tag that is kept.
    pub(super) fn index(tag: &str) -> Option<usize> {
        TAGS.iter().position(|name| *name == tag)
    }

    pub(super) fn add_at(&mut self, index: usize, value: &str) {
        if let (0, Ok(length @ 1..)) = (self.lengths[index], u32::try_from(value.len())) {
            self.values
                .reserve_exact(USUAL_TAG_BYTES.saturating_sub(self.values.len()).max(value.len()));
            self.values.insert_str(self.start(index), value);
            self.lengths[index] = length;
        }
    }

    fn start(&self, index: usize) -> usize {
        self.lengths[..index].iter().map(|length| *length as usize).sum()
    }
}

impl fmt::Debug for Tags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(TAGS.iter().filter_map(|tag| Some((tag, self.get(tag)?)))).finish()
    }
}
