//! Keeps each server in the datacenter or region to which its Raft data belongs.
//!
//! Servers of one datacenter add each other to Raft. So a server that takes its log to another datacenter can become
//! the leader there, and replace the data of that cluster. Only the node names in the gossip snapshots show where a log
//! belongs, so no refusal here advises to move a snapshot away.

use super::super::Refusal;
use super::super::draft::{Agent, Draft};
use crate::facts::{Node, Product, Raft, host_of, without_suffix};

/// Refuses if the agents would start in different datacenters or regions, or a server in another one than its data.
pub(super) fn check(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    compare(draft)?;
    if draft.product == Product::Nomad {
        (0..draft.agents.len()).for_each(|at| restore_region(draft, at));
    }
    Ok(())
}

fn compare(draft: &Draft<'_>) -> Result<(), Refusal> {
    let (product, word) = (draft.product, setting(draft.product));
    let mut first: Option<(&str, &str)> = None;
    for (at, agent) in draft.agents.iter().enumerate() {
        let (title, configured) = (agent.title(), configured(agent, product));
        let stored = stored_name(draft, at);
        // A server without Raft data has nothing that could replace the data of another cluster.
        if let Some((configured, name)) = configured.zip(stored)
            && agent.facts.raft != Raft::Empty
            && !name.strip_suffix(configured).is_some_and(|rest| rest.ends_with('.'))
        {
            return Err(Refusal::new(about_move(agent, product, configured, name)));
        }
        let Some(own) = configured.or_else(|| suffix(stored?)) else { continue };
        let (other, theirs) = *first.get_or_insert((title, own));
        if !may_be_equal(own, theirs) {
            return Err(Refusal::new(format!(
                "{other} is in the {word} {theirs}, but {title} in {own}; correct the configuration and add --config, \
                 or judge each {word} alone"
            )));
        }
    }
    Ok(())
}

/// Names a Nomad server after the region to which its configuration takes it back from a run in another one.
fn restore_region(draft: &mut Draft<'_>, at: usize) {
    let gossip = &draft.agents[at].facts.gossip;
    let earlier = gossip.owner.as_ref().and_then(|last| before_move(draft, last, &gossip.alive));
    let agent = &mut draft.agents[at];
    if let Some(earlier) = earlier.filter(|_| agent.config().is_some_and(|it| it.name.is_none())) {
        agent.name = Some(earlier.name.clone());
    }
}

/// Returns the datacenter of an agent's configuration, which for a server may be the default.
///
/// A flag may set another one. The files cannot show that, and for a server a wrong guess can erase a cluster.
fn configured<'a>(agent: &Agent<'a>, product: Product) -> Option<&'a str> {
    let default = agent.facts.is_server.then(|| product.choose("dc1", "global"));
    agent.config()?.details.datacenter.as_deref().or(default)
}

/// Returns the name of the agent `at` that ends in the datacenter of its Raft data, if it is a server.
fn stored_name<'a>(draft: &Draft<'a>, at: usize) -> Option<&'a str> {
    let facts = Some(draft.agents[at].facts).filter(|facts| facts.is_server)?;
    let gossip = draft.product.choose(&facts.wan_gossip, &facts.gossip);
    // A compacted snapshot does not show its owner, but Raft has its address.
    let at_own_host = || {
        let own = draft.in_raft(at)?;
        let mut there = gossip.alive.iter().filter(|node| is_at(node, own));
        let first = there.next()?;
        there.all(|other| suffix(&other.name) == suffix(&first.name)).then_some(first)
    };
    let last = gossip.owner.as_ref().or_else(at_own_host)?;
    let node = before_move(draft, last, &gossip.alive).unwrap_or(last);
    suffix(&node.name).map(|_| node.name.as_str())
}

/// Returns the earlier node of a server whose `last` run has already taken it to the datacenter of another cluster.
///
/// For example, the snapshot has x.eu and x.global at one address, and further servers of global that Raft has never had.
fn before_move<'a>(draft: &Draft<'a>, last: &Node, nodes: &'a [Node]) -> Option<&'a Node> {
    let earlier = nodes.iter().find(|node| {
        without_suffix(&node.name) == without_suffix(&last.name)
            && node.address == last.address
            && node.name != last.name
    })?;
    let known = draft.ever_known();
    let in_raft = |node: &&Node| known.iter().any(|server| is_at(node, &server.address));
    let owners = || draft.agents.iter().filter_map(|agent| agent.facts.gossip.owner.as_ref());
    let is_given = |node: &Node| owners().chain([last]).any(|own| is_at(node, &own.address));
    let of = |own: &Node, node: &Node| suffix(&node.name) == suffix(&own.name);
    let (peers, others): (Vec<_>, Vec<_>) =
        nodes.iter().filter(|node| of(last, node)).partition(in_raft);
    // A peer that has only ever been in the last datacenter shows that the earlier run was the mistake.
    let was_there =
        |peer: &&Node| nodes.iter().any(|node| of(earlier, node) && is_at(node, &peer.address));
    (peers.iter().all(was_there) && !others.into_iter().all(is_given)).then_some(earlier)
}

fn is_at(node: &Node, address: &str) -> bool {
    host_of(&node.address) == host_of(address)
}

/// Returns the refusal for a server that would start in the datacenter `new`, and whose data is that of the node `name`.
fn about_move(agent: &Agent<'_>, product: Product, new: &str, name: &str) -> String {
    let word = setting(product);
    let is_set = agent.config().is_some_and(|config| config.details.datacenter.is_some());
    let source = if is_set { "by its configuration" } else { "by default" };
    // Both a node name and a region of Nomad can have dots.
    let is_plain = |old: &&str| {
        (product == Product::Consul || !without_suffix(name).contains('.'))
            && old.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    let restored = match suffix(name).filter(is_plain) {
        Some(old) => format!("`{word} = \"{old}\"`"),
        None => format!("the `{word}` in which that name ends"),
    };
    let [raft, id] = ["raft", "node-id"].map(|file| agent.facts.path(product, file));
    format!(
        "{} would start in the {word} {new} {source}, but has its Raft data as {name}, and can erase the data of a \
         cluster in {new}; put {restored} into its configuration, also if a flag sets it, and ask again; or, to give up \
         its data, add it to {new} as a returning server: move {raft} and {id} away, remove any `bootstrap` or \
         `bootstrap_expect = 1`, and start it when the servers there serve",
        agent.title()
    )
}

const fn setting(product: Product) -> &'static str {
    product.choose("datacenter", "region")
}

fn suffix(name: &str) -> Option<&str> {
    Some(name.rsplit_once('.')?.1)
}

/// Returns whether two names may be equal. A node name shows only the last part of a region with dots.
fn may_be_equal(one: &str, other: &str) -> bool {
    one == other || suffix(one) == Some(other) || suffix(other) == Some(one)
}
