//! Compares `--map` with the journals of earlier recoveries, so that no move is carried out twice or corrected in part.

use std::collections::BTreeSet;

use cluster_recovery::{Action, Facts, Gossip, Member, Node, Plan, host_of};

use super::arrivals::without_suffix;
use super::gather::NamedAgent;
use super::journal::Journal;
use super::long_lists::LongLists;
use super::mapping::Mapping;
use super::undo_record::undo_command;

/// Returns the first reason to stop.
pub(super) fn check(
    given: &[NamedAgent],
    lists: &LongLists,
    mapping: &Mapping,
    plan: &Plan,
) -> Result<(), String> {
    let arrivals: BTreeSet<_> = given.iter().filter_map(|given| arrival(given, mapping)).collect();
    for (agent, given) in given.iter().enumerate() {
        let journal = given.journal.as_ref().or(given.past.as_ref());
        let Some(journal) = journal.filter(|_| mapping.is_given()) else { continue };
        let Some(member) = plan.agents.iter().find(|member| member.agent == agent) else {
            continue;
        };
        if journal.has_left(&given.facts) {
            let applied = journal.applied_map.as_ref().filter(|applied| mapping.is(applied));
            // The plan keeps the servers where this map has put them, but the map may differ for other nodes.
            let is_kept = |node: &Node| {
                applied.is_some_and(|applied| {
                    let mut servers = applied.addresses.values();
                    servers.any(|server| host_of(server) == host_of(&node.address))
                        || arrivals.contains(node)
                })
            };
            check_correction(agent, journal, is_kept, lists, mapping, plan)?;
        } else if given.past.is_some() {
            check_repetition(member, &given.facts, journal, lists, mapping)?;
        }
    }
    Ok(())
}

/// Returns an agent at the address that the map makes of its own last one, which other snapshots may have missed.
fn arrival(given: &NamedAgent, mapping: &Mapping) -> Option<Node> {
    let journal = given.journal.as_ref().or(given.past.as_ref());
    let left = journal.filter(|journal| journal.has_left(&given.facts));
    let own = left.map_or(&given.facts, |journal| &journal.before).gossip.owner.as_ref()?;
    let address = mapping.apply_to(own).unwrap_or_else(|| own.address.clone());
    Some(Node { name: own.name.clone(), address })
}

/// Refuses a plan that would leave an address from an earlier run, which this map moves elsewhere.
fn check_correction(
    agent: usize,
    journal: &Journal,
    is_kept: impl Fn(&Node) -> bool,
    lists: &LongLists,
    mapping: &Mapping,
    plan: &Plan,
) -> Result<(), String> {
    let Some(after) = &journal.after else { return Ok(()) };
    let (before, after) = (lists.unpacked(&journal.before), lists.unpacked(after));
    let edits = plan.steps.iter().filter(|step| step.agent == agent);
    let is_removed = |name: &String| {
        edits.clone().any(|step| matches!(&step.action, Action::EditSnapshot { remove, .. } if remove.contains(name)))
    };
    let written = edits.clone().flat_map(|step| match &step.action {
        Action::EditSnapshot { owner, set, .. } => set.iter().chain(owner).collect(),
        _ => Vec::new(),
    });
    let mut written: Vec<&Node> = written.collect();
    written.sort_unstable();
    let places =
        plan.agents.iter().filter_map(|it| Some((it.title.as_str(), host_of(planned(it)?))));
    let places: BTreeSet<_> = places.collect();
    // If the map confirms where an agent has been put, its old address may have an entry for another one.
    let is_confirmed = |node: &Node| {
        let names = [node.name.as_str(), without_suffix(&node.name)];
        is_kept(node)
            || names.into_iter().any(|name| places.contains(&(name, host_of(&node.address))))
    };
    for (old, wrong) in changes(&before, &after).filter(|(_, now)| !is_confirmed(now)) {
        let Some(address) = mapping.apply_to(old) else { continue };
        let right = Node { name: wrong.name.clone(), address };
        if right != *wrong && written.binary_search(&&right).is_err() && !is_removed(&wrong.name) {
            return Err(format!(
                "an earlier recovery has put {} at {}, but this map puts it at {}; {}",
                wrong.name,
                wrong.address,
                right.address,
                undo_first(journal)
            ));
        }
    }
    Ok(())
}

/// Refuses a map that has been carried out, if it would move a server once more.
///
/// Until a leader corrects Raft, the entry for its address there can be meant for another server, which last ran at it.
fn check_repetition(
    member: &Member,
    facts: &Facts,
    journal: &Journal,
    lists: &LongLists,
    mapping: &Mapping,
) -> Result<(), String> {
    let (Some(old), Some(own)) = (&journal.before.gossip.owner, &facts.gossip.owner) else {
        return Ok(());
    };
    // Another map can share an entry with the earlier one, but then some node is not where it would have put it.
    let is_as_mapped = |(old, now): (&Node, &Node)| {
        mapping.apply_to(old).as_ref().unwrap_or(&old.address) == &now.address
    };
    let (before, facts) = (lists.unpacked(&journal.before), lists.unpacked(facts));
    let applied = journal.applied_map.as_ref().filter(|applied| mapping.is(applied));
    let has_arrived = match applied.and_then(|applied| applied.addresses.get(member.id.as_ref()?)) {
        Some(address) => host_of(address) == host_of(&own.address),
        None => old != own && pairs(&before.gossip, &facts.gossip).all(is_as_mapped),
    };
    match planned(member).and_then(|next| other_host(next, &facts, own)).filter(|_| has_arrived) {
        Some(next) => Err(format!(
            "an earlier recovery has moved {} to {} by this map, which would now move it on to {next}; leave out --map, \
             or, if it has moved again, name only the new moves, and each new host as --map NODEID=ADDRESS",
            own.name, own.address
        )),
        None => Ok(()),
    }
}

fn undo_first(journal: &Journal) -> String {
    format!(
        "undo that recovery on every machine first, here with `{}`",
        undo_command(&journal.folder)
    )
}

/// Returns the address to which the plan moves an agent by the map.
pub(super) fn planned(member: &Member) -> Option<&String> {
    member.address.as_ref().filter(|_| member.is_mapped)
}

/// Returns the host of an agent's next address, unless that is the host of `own`, or its configuration confirms it.
fn other_host<'a>(next: &'a str, facts: &Facts, own: &Node) -> Option<&'a str> {
    let configured = facts.config.as_ref().and_then(|config| config.gossip_address.as_deref());
    Some(host_of(next))
        .filter(|next| *next != host_of(&own.address) && Some(*next) != configured.map(host_of))
}

/// Returns the nodes that a recovery has given another host, each before and after it.
fn changes<'a>(before: &'a Facts, after: &'a Facts) -> impl Iterator<Item = (&'a Node, &'a Node)> {
    let pools = [(&before.gossip, &after.gossip), (&before.wan_gossip, &after.wan_gossip)];
    let nodes = pools.into_iter().flat_map(|(before, after)| pairs(before, after));
    nodes
        .filter(|(old, new)| old.name == new.name && host_of(&old.address) != host_of(&new.address))
}

/// Returns the owner and each node that both snapshots have, as it is in each.
fn pairs<'a>(before: &'a Gossip, after: &'a Gossip) -> impl Iterator<Item = (&'a Node, &'a Node)> {
    let others = before.alive.iter().filter_map(|old| {
        let at = after.alive.binary_search_by(|new| new.name.cmp(&old.name)).ok()?;
        Some((old, &after.alive[at]))
    });
    others.chain(before.owner.iter().zip(&after.owner))
}
