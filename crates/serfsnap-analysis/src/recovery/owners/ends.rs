//! Corrects the owner of a snapshot by its two ends: a peer may be in its first line, and a new name in its last.

use std::borrow::Cow;
use std::collections::HashMap;

use cluster_recovery::{Facts, Log, Node, host_of};

use super::super::long_lists::ListTable;
use super::super::view::Moved;
use crate::fleet::{Ending, Evidence, weigh};

/// Corrects the owners, and returns warnings.
pub(super) fn by_order(
    all: &mut [Cow<'_, Facts>],
    lists: &ListTable,
    moved: Moved<'_>,
) -> Vec<String> {
    [follow_raft(all, moved), rename(all, lists, moved)].concat()
}

/// Corrects the owner of each server that has recorded a peer before itself, and returns warnings.
///
/// Servers that have exchanged their addresses and begun new snapshots leave the same lines. So Raft's address decides
/// only if the configuration confirms it, or if neither the map nor another snapshot shows such a move.
fn follow_raft(all: &mut [Cow<'_, Facts>], moved: Moved<'_>) -> Vec<String> {
    let owners: Vec<_> = all.iter().filter_map(|facts| facts.gossip.owner.clone()).collect();
    let mut warnings = Vec::new();
    for facts in all {
        let (Some(first), Some(own)) = (&facts.gossip.owner, &facts.details.gossip.owner_by_raft)
        else {
            continue;
        };
        let config = facts.config.as_ref();
        let in_wan = facts.wan_gossip.owner.as_ref().map(|wan| wan.address.clone());
        let places = [moved(&own.address), config.and_then(|it| it.gossip_address.clone()), in_wan];
        let has_moved = owners.contains(own)
            || places.iter().flatten().any(|place| host_of(place) == host_of(&first.address));
        if config.and_then(|it| it.name.as_ref()).map_or(!has_moved, |name| *name == own.name) {
            warnings.push(format!(
                "the gossip snapshot of {} begins with {}; the plan follows Raft, which has its node id at {}",
                own.name,
                first.name,
                host_of(&own.address)
            ));
            let own = own.clone();
            let facts = facts.to_mut();
            (facts.gossip.owner, facts.details.gossip.newcomer) = (Some(own), None);
        }
    }
    warnings
}

/// Corrects the owner of each agent that has last run under a new name at a new address, and returns warnings.
///
/// A container that is recreated on its volume finds no peer, so its snapshot ends with its own record. Those of s1
/// and s2 then end with task1 and task2, which no other snapshot has. If only one ends like this, the node can also be
/// a peer whose join the others have not flushed. Then the configuration or the map must confirm the change.
fn rename(all: &mut [Cow<'_, Facts>], lists: &ListTable, moved: Moved<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    let evidence = evidence(all, lists);
    for (facts, evidence) in all.iter_mut().zip(evidence) {
        let (Some(old), Some(new)) = (&facts.gossip.owner, &facts.details.gossip.newcomer) else {
            continue;
        };
        let is_configured = facts.config.as_ref().is_some_and(|config| {
            config.name.as_ref() == Some(&new.name)
                || config.gossip_address.as_ref() == Some(&new.address)
        });
        let is_confirmed = is_configured || moved(&old.address).as_ref() == Some(&new.address);
        let (old, Node { name, address }) = (&old.name, new);
        match evidence {
            Evidence::Peer => {}
            Evidence::Doubtful if is_other_server(facts, new) => {}
            // A client that is given alone shares no node with another file, and any name of it reaches the servers.
            Evidence::Doubtful if !is_confirmed && !facts.is_server => {}
            Evidence::Doubtful if !is_confirmed => {
                warnings.push(format!(
                    "{old} may have started again as {name} at {address}, which no other snapshot has; if so, add --map \
                     or --config"
                ));
                let name = name.clone();
                facts.to_mut().details.gossip.doubtful_name = Some(name);
            }
            Evidence::Doubtful | Evidence::Itself => {
                warnings.push(format!(
                    "{old} seems to have started again as {name} at {address}; the plan is for that name and address"
                ));
                let new = new.clone();
                facts.to_mut().gossip.owner = Some(new);
            }
        }
    }
    warnings
}

/// Returns whether Raft has another server at the host of a node, and the snapshot no other name for it.
///
/// The snapshot of a server that is given alone often ends with the join of a peer.
fn is_other_server(facts: &Facts, node: &Node) -> bool {
    let mut servers = facts.log().into_iter().flat_map(Log::ever_known);
    servers.any(|server| {
        Some(&server.id) != facts.id.as_ref() && host_of(&server.address) == host_of(&node.address)
    }) && facts.gossip.alive.iter().all(|other| other == node || other.address != node.address)
}

/// Judges the node with which each snapshot ends, as `fleet` does.
fn evidence(all: &[Cow<'_, Facts>], lists: &ListTable) -> Vec<Evidence> {
    fn name(node: &Node) -> &[u8] {
        node.name.as_bytes()
    }
    let endings: Vec<_> = all
        .iter()
        .map(|facts| Ending {
            owner: facts.gossip.owner.as_ref().map_or(&[], name),
            newcomer: facts.details.gossip.newcomer.as_ref().map(name),
        })
        .collect();
    let mut files: HashMap<_, u32> =
        endings.iter().filter_map(|ending| Some((ending.newcomer?, 0))).collect();
    if !files.is_empty() {
        for node in all.iter().flat_map(|facts| lists.alive(facts)) {
            files.entry(name(node)).and_modify(|count| *count += 1);
        }
    }
    let files = |name: &[u8]| files.get(name).copied().unwrap_or_default();
    weigh(&endings, files, |at| lists.alive(&all[at]).map(name))
}
