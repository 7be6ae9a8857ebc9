//! Recognises the nodes that `force-leave -prune` took from the list of a Consul or Nomad agent.
//!
//! Such a node just disappears. So does one that must still be found, in two ways:
//!
//! | cause | same connection to the agent | Lamport clock of joins and leaves |
//! |---|---|---|
//! | an operator pruned it | yes | advanced |
//! | the agent restarted | no | any |
//! | the agent gave it up after `reconnect_timeout` | yes | the same, unless another node joined or left |

use agent_client::http::Counts;
use agent_client::members::Member;

use super::agent_info::AgentInfo;
use super::api::{Api, Fault};

/// Lists the members through one kept connection, and compares each list with the last one.
pub(crate) struct Watch {
    api: Api,
    last: Option<Listed>,
}

/// What the numbers of an agent show about its list.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    None,
    /// Some members have come or gone, as they always do in a large cluster.
    Usual,
    /// The agent has restarted, has other servers, has lost half of its members, or does not say it.
    Urgent,
}

/// The names in a list, and the state before it was requested.
struct Listed {
    names: Vec<Box<[u8]>>,
    connections: u64,
    counts: Counts,
}

impl Watch {
    /// `api` must keep its connection, and be used for nothing else.
    pub(crate) const fn new(api: Api) -> Self {
        Self { api, last: None }
    }

    pub(crate) fn info(&self) -> Result<AgentInfo, Fault> {
        self.api.info()
    }

    /// Returns whether the last list came through the present connection, so that the agent has not restarted since.
    pub(crate) fn is_connected(&self) -> bool {
        self.last.as_ref().is_some_and(|last| last.connections == self.api.connections())
    }

    /// Compares the numbers that the agent has just given with those of the last list.
    pub(crate) fn change(&self, info: &AgentInfo) -> Change {
        let now = info.gossip.counts;
        let alive = |counts: Counts| {
            let gone = counts.failed?.saturating_add(counts.left.unwrap_or(0));
            Some(counts.members?.saturating_sub(gone))
        };
        let last = self.last.as_ref().filter(|_| self.is_connected()).map(|last| last.counts);
        match (last, last.and_then(alive), alive(now)) {
            (Some(last), Some(_), _) if last == now => Change::None,
            (Some(last), Some(before), Some(alive))
                if last.servers == now.servers && alive > before / 2 =>
            {
                Change::Usual
            }
            _ => Change::Urgent,
        }
    }

    /// Forgets the last list, because the next one cannot be compared with it.
    pub(crate) fn reset(&mut self) {
        self.last = None;
    }

    /// Returns the members and whether ACLs hide some, and passes on the names of those that were pruned since the last
    /// call. `info` is what the agent has just said.
    pub(crate) fn members(
        &mut self,
        info: &AgentInfo,
        pruned: impl FnMut(Vec<u8>),
    ) -> Result<(Vec<Member>, bool), Fault> {
        let (counts, connections) = (info.gossip.counts, self.api.connections());
        let last = self.last.take();
        let (members, said_filtered) = self.api.list()?;
        let mut names: Vec<Box<[u8]>> =
            members.iter().map(|member| (*member.name).into()).collect();
        names.sort_unstable();
        let gone = last.iter().flat_map(|last| &last.names);
        let gone: Vec<_> = gone.filter(|name| names.binary_search(name).is_err()).collect();
        let is_short = |counts: Counts| counts.members > Some(members.len() as u64);
        // The list may have changed since the numbers were given.
        let after = if gone.is_empty() && !is_short(counts) {
            counts
        } else {
            self.api.info()?.gossip.counts
        };
        let is_filtered = said_filtered || (is_short(counts) && is_short(after));
        if let Some(last) = &last
            && !is_filtered
            && after.member_time > last.counts.member_time
            && self.api.connections() == last.connections
        {
            gone.into_iter().map(|name| name.to_vec()).for_each(pruned);
        }
        self.last = Some(Listed { names, connections, counts });
        Ok((members, is_filtered))
    }
}
