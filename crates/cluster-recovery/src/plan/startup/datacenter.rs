//! Keeps each server in the datacenter or region to which its Raft data belongs.
//!
//! Servers of one datacenter add each other to Raft. So a server that takes its log to another datacenter can become
//! the leader there, and replace the data of that cluster. Only the node names in the gossip snapshots show where a log
//! belongs, so no refusal here advises to move a snapshot away.

use super::super::Refusal;
use super::super::draft::{Agent, Draft, listed};
use super::configuration::basis;
use crate::facts::{Node, Product, Raft, host_of, without_suffix};

/// A server that would take its Raft data to another datacenter.
struct Move<'d> {
    agent: &'d Agent<'d>,
    /// The datacenter in which it would start.
    new: &'d str,
    /// The node name that ends in the datacenter of its data.
    name: &'d str,
}

/// Refuses if the agents would start in different datacenters or regions, or a server in another one than its data.
pub(super) fn check(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    compare_with_data(draft)?;
    compare_with_others(draft)?;
    warn_of_fragments(draft);
    if draft.product == Product::Nomad {
        (0..draft.agents.len()).for_each(|at| restore_region(draft, at));
    }
    Ok(())
}

fn compare_with_data(draft: &Draft<'_>) -> Result<(), Refusal> {
    let moves = draft.agents.iter().enumerate().filter_map(|(at, agent)| {
        let (new, name) = configured(agent, draft.product).zip(stored_name(draft, at))?;
        // A server without Raft data has nothing that could replace the data of another cluster.
        (agent.facts.raft != Raft::Empty && !ends_in(name, new)).then_some(Move {
            agent,
            new,
            name,
        })
    });
    let moves: Vec<_> = moves.collect();
    if moves.is_empty() { Ok(()) } else { Err(Refusal::new(about_moves(&moves, draft.product))) }
}

fn compare_with_others(draft: &Draft<'_>) -> Result<(), Refusal> {
    let known = draft.agents.iter().enumerate().filter_map(|(at, agent)| {
        Some((configured(agent, draft.product).or_else(|| suffix(stored_name(draft, at)?))?, agent))
    });
    let groups = grouped(known, |one, other| may_be_equal(one, other));
    let [(first, own), others @ ..] = groups.as_slice() else { return Ok(()) };
    if others.is_empty() {
        return Ok(());
    }
    let titles = |agents: &[&Agent<'_>]| listed(agents.iter().map(|agent| agent.title()));
    let others = others.iter().map(|(name, agents)| format!("{} in {name}", titles(agents)));
    let word = setting(draft.product);
    Err(Refusal::new(format!(
        "{} would be in the {word} {first}, but {}; correct the configurations, or judge each {word} alone; {}",
        titles(own),
        listed(others),
        basis(groups.iter().flat_map(|(_, agents)| agents).copied())
    )))
}

/// Warns of the servers that need a setting which no file has, if their own configuration was not found.
fn warn_of_fragments(draft: &mut Draft<'_>) {
    let default = draft.product.default_datacenter();
    let unset = draft.agents.iter().enumerate().filter(|(at, agent)| {
        agent.facts.details.config_files.is_fragment
            && !is_set(agent)
            && stored_name(draft, *at).is_some_and(|name| !ends_in(name, default))
    });
    let titles = listed(unset.map(|(_, agent)| agent.title()));
    if !titles.is_empty() {
        let word = setting(draft.product);
        draft.plan.warnings.push(format!(
            "the data of {titles} is not of the {word} {default}, so a flag or a file that was not read must still set \
             `{word}`; --config names such a file"
        ));
    }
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
    let has_default = agent.facts.is_server && !agent.facts.details.config_files.is_fragment;
    agent
        .config()?
        .details
        .datacenter
        .as_deref()
        .or(has_default.then(|| product.default_datacenter()))
}

/// Says where the datacenter of [`configured`] comes from.
fn source(agent: &Agent<'_>) -> &'static str {
    if is_set(agent) { "by its configuration" } else { "by default" }
}

fn is_set(agent: &Agent<'_>) -> bool {
    agent.config().is_some_and(|config| config.details.datacenter.is_some())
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

/// Returns the refusal for servers that would leave the datacenter of their data.
fn about_moves(moves: &[Move<'_>], product: Product) -> String {
    let titles = |moves: &[&Move<'_>]| listed(moves.iter().map(|it| it.agent.title()));
    let alike = grouped(moves.iter().map(|it| ((it.new, source(it.agent)), it)), PartialEq::eq);
    let faults = alike.iter().map(|((new, source), moves)| {
        let each = if moves.len() > 1 { "each of " } else { "" };
        format!(
            "{each}{} would start in the {} {new} {source}, but has its Raft data as {}",
            titles(moves),
            setting(product),
            listed(moves.iter().map(|it| it.name))
        )
    });
    let cures = grouped(moves.iter().map(|it| (old_setting(it.name, product), it)), PartialEq::eq);
    let cures = cures
        .iter()
        .map(|(old, moves)| format!("{old} into the configuration of {}", titles(moves)));
    // A default is only assumed, and so is no reason to give up data.
    let meant: Vec<_> = moves.iter().filter(|it| is_set(it.agent)).collect();
    let give_up = meant.first().map_or_else(String::new, |first| {
        let [raft, id] = ["raft", "node-id"].map(|file| first.agent.facts.path(product, file));
        format!(
            "; or, to give up the data of {}, add each to the other cluster as a returning server: move {raft} and {id} \
             away, remove any `bootstrap` or `bootstrap_expect = 1`, and start it when the servers there serve",
            titles(&meant)
        )
    });
    format!(
        "{}, and can erase the data of a cluster there; {}; otherwise put {}, also if a flag sets it, and ask again \
         with new facts{give_up}",
        faults.collect::<Vec<_>>().join(", and "),
        basis(moves.iter().map(|it| it.agent)),
        listed(cures)
    )
}

/// Returns the setting for the datacenter in which a node name ends.
fn old_setting(name: &str, product: Product) -> String {
    let word = setting(product);
    // Both a node name and a region of Nomad can have dots.
    let is_plain = |old: &&str| {
        (product == Product::Consul || !without_suffix(name).contains('.'))
            && old.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    match suffix(name).filter(is_plain) {
        Some(old) => format!("`{word} = \"{old}\"`"),
        None => format!("the `{word}` in which that name ends"),
    }
}

/// Collects the values of equal keys, in the order of their first appearance.
fn grouped<K, V>(
    pairs: impl Iterator<Item = (K, V)>,
    is_equal: impl Fn(&K, &K) -> bool,
) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(other, _)| is_equal(&key, other)) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

fn ends_in(name: &str, datacenter: &str) -> bool {
    name.strip_suffix(datacenter).is_some_and(|rest| rest.ends_with('.'))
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
