//! Recognises the nodes that `force-leave -prune` took from the list of a Consul or Nomad agent.
//!
//! Such a node just disappears. So does one that must still be found, in two ways:
//!
//! | cause | same connection to the agent | Lamport clock of joins and leaves |
//! |---|---|---|
//! | an operator pruned it | yes | advanced |
//! | the agent restarted | no | any |
//! | the agent gave it up after `reconnect_timeout` | yes | the same, unless another node joined or left |

use std::collections::BTreeSet;

use agent_client::members::Member;

use super::api::Api;

/// Lists the members through one kept connection, and compares each list with the last one.
pub(super) struct Watch {
    api: Api,
    last: Option<Listed>,
}

/// The names in a list, and the state before it was requested.
struct Listed {
    names: BTreeSet<Vec<u8>>,
    connections: u64,
    member_time: Option<u64>,
}

impl Watch {
    /// `api` must keep its connection, and be used for nothing else.
    pub(super) const fn new(api: Api) -> Self {
        Self { api, last: None }
    }

    /// Returns the members, and passes on the names of those that were pruned since the last call.
    pub(super) fn members(&mut self, pruned: impl FnMut(Vec<u8>)) -> Result<Vec<Member>, String> {
        let member_time = self.api.member_time()?;
        let connections = self.api.connections();
        let members = self.api.members()?;
        let names: BTreeSet<_> = members.iter().map(|member| member.name.clone()).collect();
        if let Some(last) = &self.last
            && !last.names.is_subset(&names)
            && self.api.member_time()? > last.member_time
            && self.api.connections() == last.connections
        {
            last.names.difference(&names).cloned().for_each(pruned);
        }
        self.last = Some(Listed { names, connections, member_time });
        Ok(members)
    }
}
