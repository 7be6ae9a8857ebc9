//! Lists the addresses that the agents can dial after the steps, and at which no given agent will run.
//!
//! A copy has the keys and the ids of its original, so the original takes it for its own servers. For example, a backup
//! of s1 is recovered on another host, and still knows one client. It finds s2 and s3 through that client, becomes their
//! leader, and erases their newer writes. No file shows that a directory is a copy, so the operator gets the list.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};

use serde::Serialize;

use super::draft::{Agent, Draft};
use super::lost::is_name;
use crate::facts::{Facts, Node, PeersFile, host_of};
use crate::log::Log;

/// An address that a given agent can dial, and that is not one of a given agent.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[non_exhaustive]
pub struct Outside {
    /// Where the agent has it.
    pub source: Source,
    /// The host and the port, or an entry of the configuration.
    pub address: String,
    /// The node name, if a gossip snapshot has the address.
    pub name: Option<String>,
}

/// Where an agent has an address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Source {
    /// In the snapshot of Consul's LAN, or in that of Nomad.
    #[default]
    Gossip,
    /// In the snapshot of Consul's WAN.
    Wan,
    /// In Raft's list of servers. Consul, too, dials the old address of a server until gossip shows the new one.
    Raft,
    /// In `retry_join` or a similar setting.
    Configuration,
}

/// Returns each address once for each source, sorted. `after` has the facts after the steps, by number.
pub(super) fn list(draft: &Draft<'_>, after: &[Cow<'_, Facts>]) -> Vec<Outside> {
    let places = draft.agents.iter().flat_map(|agent| agent.rpc.iter().chain(&agent.gossip));
    let mut inside: HashSet<_> = places.collect();
    // Only the snapshots have the ports of the WAN. An entry at another host may be that of the original.
    let in_wan =
        after.iter().flat_map(|facts| facts.wan_gossip.alive.iter().chain(&facts.wan_gossip.owner));
    let is_given = |node: &&Node| {
        let is_there = |agent: &Agent<'_>| {
            agent.gossip.as_deref().map(host_of) == Some(host_of(&node.address))
        };
        draft.agents.iter().any(|agent| is_there(agent) && is_name(agent.title(), &node.name))
    };
    inside.extend(in_wan.filter(is_given).map(|node| &node.address));
    let mut found = BTreeMap::new();
    for agent in &draft.agents {
        for (source, address, name) in dialled(draft, agent, &after[agent.number]) {
            if !inside.contains(address) {
                found.entry((source, address)).or_insert(name);
            }
        }
    }
    let outside = |((source, address), name): ((Source, &String), Option<&String>)| Outside {
        source,
        address: address.clone(),
        name: name.cloned(),
    };
    found.into_iter().map(outside).collect()
}

/// Returns each address that an agent can dial, with its source and its name. Gossip skips the agent's own name.
fn dialled<'a>(
    draft: &Draft<'_>,
    agent: &Agent<'_>,
    facts: &'a Facts,
) -> Vec<(Source, &'a String, Option<&'a String>)> {
    let lan = facts.gossip.alive.iter().filter(|node| node.name != agent.title());
    let mut all: Vec<_> =
        lan.map(|node| (Source::Gossip, &node.address, Some(&node.name))).collect();
    if facts.is_server {
        let wan = facts.wan_gossip.alive.iter();
        let wan = wan.filter(|node| draft.without_datacenter(&node.name) != agent.title());
        all.extend(wan.map(|node| (Source::Wan, &node.address, Some(&node.name))));
        let servers = match &facts.peers_file {
            Some(PeersFile::Planned(servers) | PeersFile::Servers(servers)) => servers,
            _ => facts.log().map_or(&[][..], Log::servers),
        };
        let others = servers.iter().filter(|server| !agent.has_id(&server.id));
        all.extend(others.map(|server| (Source::Raft, &server.address, None)));
    }
    if let Some(config) = &facts.config {
        let seeds = config.retry_join.iter().chain(&config.details.other_seeds);
        all.extend(seeds.map(|seed| (Source::Configuration, seed, None)));
    }
    all
}
