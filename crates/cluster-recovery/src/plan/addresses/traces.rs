//! Reads the addresses that the files of an agent have for it.

use super::super::draft::Draft;
use super::super::{Refusal, copies, lists};
use crate::facts::{PeersFile, at_host_of, host_of};

/// What the files of an agent say about its addresses.
pub(super) struct Traces {
    /// The RPC address that Raft has for it.
    pub(super) listed: Option<String>,
    /// Where it last ran, or where an earlier plan has put it.
    pub(super) recorded: Place,
    pub(super) configured: Place,
}

/// The addresses of an agent, as far as they are known.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Place {
    pub(super) rpc: Option<String>,
    pub(super) gossip: Option<String>,
}

impl Traces {
    /// Reads the traces of an agent, and gives it the name that they have unless it has one.
    pub(super) fn of(draft: &mut Draft<'_>, at: usize) -> Result<Self, Refusal> {
        let listed =
            draft.in_raft(at).map(|listed| lists::with_rpc_port(draft, at, listed)).transpose()?;
        let recorded = recorded(draft, at, listed.as_deref(), planned(draft, at));
        let configured = draft.agents[at].config().map_or_else(Place::default, |config| Place {
            rpc: config.rpc_address.clone(),
            gossip: config.gossip_address.clone(),
        });
        Ok(Self { listed, recorded, configured })
    }

    pub(super) fn listed_host(&self) -> Option<&str> {
        self.listed.as_deref().map(host_of)
    }
}

impl Place {
    pub(super) fn addresses(&self) -> impl Iterator<Item = &String> {
        self.rpc.iter().chain(&self.gossip)
    }

    pub(super) fn host(&self) -> Option<&str> {
        self.gossip.as_deref().or(self.rpc.as_deref()).map(host_of)
    }

    /// Returns the pairs of addresses that both know, and that differ.
    pub(super) fn differences<'a>(
        &'a self,
        other: &'a Self,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        let pairs = [(&self.rpc, &other.rpc), (&self.gossip, &other.gossip)];
        let known =
            pairs.into_iter().filter_map(|(ours, theirs)| ours.as_deref().zip(theirs.as_deref()));
        known.filter(|(ours, theirs)| ours != theirs)
    }
}

/// Returns the RPC address that an earlier plan has given a server, if the server has not started since.
pub(super) fn planned<'a>(draft: &Draft<'a>, at: usize) -> Option<&'a str> {
    let agent = &draft.agents[at];
    let Some(PeersFile::Planned(servers)) = &agent.facts.peers_file else { return None };
    servers.iter().find(|server| agent.has_id(&server.id)).map(|own| own.address.as_str())
}

/// Returns the addresses in an agent's files, and gives it the name that they have unless it has one.
fn recorded(draft: &mut Draft<'_>, at: usize, old: Option<&str>, planned: Option<&str>) -> Place {
    let owner = draft.agents[at].facts.gossip.owner.as_ref();
    // A compacted snapshot does not show its owner, but Raft does.
    let own =
        owner.filter(|_| !copies::is_unused(draft, at)).or_else(|| draft.node_of(old?, Some(at)));
    let agent = &mut draft.agents[at];
    agent.name = agent.name.take().or_else(|| own.map(|own| own.name.clone()));
    let gossip = own.map(|own| at_host_of(&own.address, planned.unwrap_or(&own.address)));
    let inferred = old.map(|old| at_host_of(old, gossip.as_deref().unwrap_or(old)));
    Place { rpc: planned.map(str::to_owned).or(inferred), gossip }
}
