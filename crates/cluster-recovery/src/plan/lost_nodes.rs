//! Recognises lost servers in gossip snapshots.
//!
//! A server that is named as lost may still run, as in a drill with a backup. An agent that contacts it at its start
//! connects two groups of Raft, so a plan removes it.

use std::collections::BTreeSet;

use super::draft::{Agent, Draft};
use super::lost::{self, Lost};
use crate::facts::{Product, host_of};
use crate::log::{Log, Server};

/// The names that lost servers have in the snapshots.
#[derive(Default)]
pub(super) struct LostNodes {
    pub(super) lan: BTreeSet<String>,
    pub(super) wan: BTreeSet<String>,
}

impl LostNodes {
    /// Finds the lost servers whose directories were not given, by their names, or at their hosts with the usual ports.
    pub(super) fn of(draft: &Draft<'_>, lost: &Lost) -> Self {
        let members = draft.newest().map_or(&[][..], Log::servers);
        // The snapshots then have the successor.
        let is_replaced = |server: &Server| {
            members.iter().any(|new| new.address == server.address && !lost.ids.contains(&new.id))
        };
        let mut gone = draft.ever_known();
        gone.retain(|server| {
            lost.ids.contains(&server.id) && !lost::has_agent(draft, server) && !is_replaced(server)
        });
        let mut nodes = Self::default();
        if gone.is_empty() {
            return nodes;
        }
        let names: BTreeSet<_> = gone.iter().filter_map(|it| lost::name_of(draft, it)).collect();
        let at_port = |port: &str| -> BTreeSet<_> {
            gone.iter().map(|server| format!("{}:{port}", host_of(&server.address))).collect()
        };
        let (local, remote) = (at_port(draft.product.gossip_port()), at_port(Product::WAN_PORT));
        let given: BTreeSet<_> = draft.agents.iter().map(Agent::title).collect();
        let is_lost = |name: &str, is_there: bool| {
            (is_there || names.contains(name)) && !given.contains(name)
        };
        for facts in draft.agents.iter().map(|agent| agent.facts) {
            let lan = facts.gossip.alive.iter();
            let lan = lan.filter(|node| is_lost(&node.name, local.contains(&node.address)));
            nodes.lan.extend(lan.map(|node| node.name.clone()));
            let wan = facts.wan_gossip.alive.iter().filter(|node| {
                is_lost(draft.without_datacenter(&node.name), remote.contains(&node.address))
            });
            nodes.wan.extend(wan.map(|node| node.name.clone()));
        }
        nodes
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lan.is_empty() && self.wan.is_empty()
    }
}
