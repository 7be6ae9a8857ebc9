//! Whether the agent is still in the cluster of the record.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::identity::{Identity, anchors, servers_decide, was_member};
use crate::{Member, Node, OwnList, Pool, Record};

/// What the agent has exchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Move {
    /// Its cluster, or its own identity.
    Cluster,
    /// The other datacenters or regions. A join of the old ones would connect them with the new ones.
    Federation,
}

/// Compares a list with the record that it has not updated yet. `welcome` are new servers that the guard has joined.
pub(crate) fn detect(
    pool: Pool,
    list: &OwnList,
    record: &Record,
    welcome: &[Member],
) -> Option<Move> {
    let own = list.own()?;
    if has_other_owner(pool, own, record) {
        return Some(Move::Cluster);
    }
    let is_new = |member: &Member| {
        member.name != list.name
            && !was_member(pool, record, member)
            && !welcome
                .iter()
                .any(|server| (&server.name, &server.id) == (&member.name, &member.id))
    };
    let others = || anchors(pool, &list.members);
    if !others().any(is_new) || !misses_half(pool, own, list, record, |_| true) {
        return None;
    }
    if !matches!(pool, Pool::ConsulWan | Pool::Nomad) {
        return Some(Move::Cluster);
    }
    let (ours, theirs): (Vec<_>, Vec<_>) = others().partition(|member| member.area == own.area);
    // A datacenter that is cut off from the others may still replace a server.
    let has_kept_area = ours.iter().any(|member| member.name != own.name && !is_new(member))
        && !misses_half(pool, own, list, record, |node| node.is_in(&own.area));
    if !has_kept_area && ours.into_iter().any(is_new) {
        return Some(Move::Cluster);
    }
    (!theirs.is_empty() && theirs.into_iter().all(is_new)).then_some(Move::Federation)
}

/// Returns whether at least half of some nodes that identify the cluster of the record are missing.
fn misses_half(
    pool: Pool,
    own: &Member,
    list: &OwnList,
    record: &Record,
    counts: impl Fn(&Node) -> bool,
) -> bool {
    let servers_decide = servers_decide(pool, &list.members);
    let is_anchor = |is_server: bool| is_server || !servers_decide;
    let alive: BTreeSet<_> =
        list.members.alive().filter_map(|member| Identity::of(pool, member)).collect();
    let (mut others, mut missing) = (0_usize, 0_usize);
    for node in record.nodes().filter(|node| node.name != list.name && counts(node)) {
        // Nodes from the snapshot of an agent have no id, and so prove nothing.
        let Some(identity) = Identity::of_node(pool, node) else { continue };
        // The record may have the agent itself under its former name.
        if is_anchor(node.is_server)
            && node.is_expected()
            && Some(identity) != Identity::of(pool, own)
        {
            others += 1;
            missing += usize::from(!alive.contains(&identity));
        }
    }
    let all = others + usize::from(is_anchor(own.is_server));
    others > 0 && 2 * missing >= all
}

/// Returns whether the record was made beside another agent, for example before its disk was copied.
fn has_other_owner(pool: Pool, own: &Member, record: &Record) -> bool {
    let Some(owner) = record.own() else { return false };
    let old_id = record.node(owner).and_then(|owner| owner.id.as_ref());
    match (&own.id, old_id) {
        (Some(id), Some(old)) if pool != Pool::Serf => id != old,
        _ => owner != own.name,
    }
}
