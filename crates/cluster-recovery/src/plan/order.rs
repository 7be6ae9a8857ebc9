//! Finds a start order in which no stale log can win an election.
//!
//! A leader overwrites every entry that it lacks, so the newest log survives only if a server with that log is the
//! first leader. The argument needs one guarantee of Raft: a server never votes for a log that is older than its own.
//! It assumes nothing about time, so servers may start in any order within their group, with any pauses.
//!
//! 1. Before the election, only the first group runs. No stale log in it may get a majority from that group.
//! 2. The others start once a write has succeeded. A majority then has an entry of a new term, and refuses every stale
//!    log. No stale log may get a majority from the servers that can still be behind.
//!
//! For example, s1 and s2 were restored from backups, and s3 has newer writes. Started together, s1 and s2 would elect
//! one of them. So s3 and s1 start first: s1 needs the vote of s3, which it does not get. When s2 starts, both others
//! are ahead of it.

use std::collections::BTreeSet;

use super::draft::{Agent, Draft};
use crate::log::{Log, Server};

/// The maximum number of logs that are tried in the first group, in all combinations. Clusters have at most seven
/// voters; older logs start later.
const MAX_CANDIDATES: usize = 10;

/// Servers, each by its place in the draft.
pub(super) type Group = BTreeSet<usize>;

/// When the servers with a log start. Those in neither group start after the election, with their logs.
pub(super) struct Order {
    /// The servers that hold the election.
    pub(super) first: Group,
    /// The stale logs that could win even after the election, and so must move away.
    pub(super) aside: Group,
}

/// The servers that may answer a candidate.
struct Voters<'a> {
    /// The servers that run, and whose logs may still be as they are now.
    behind: &'a Group,
    /// The servers that have lost their logs.
    aside: &'a Group,
    /// Whether servers without a log run, including machines that replace the voters which were not given.
    has_empty_ones: bool,
}

/// Returns the best safe order in which `can_lead` holds for the first group, if there is one.
///
/// The best order sets the fewest logs aside. Among those it is "all at once", or else the newest logs with as few
/// others as possible.
pub(super) fn find(draft: &Draft<'_>, can_lead: impl Fn(&Group) -> bool) -> Option<Order> {
    let (fresh, mut logs) = (draft.fresh(), draft.logs());
    let all: Group = logs.iter().map(|(at, _)| *at).collect();
    logs.sort_by_key(|(_, log)| std::cmp::Reverse(log.last));
    logs.truncate(MAX_CANDIDATES);
    let group = |bits: u32| {
        let chosen = logs.iter().enumerate().filter(|(bit, _)| bits >> bit & 1 == 1);
        chosen.map(|(_, (at, _))| *at).collect()
    };
    let groups = std::iter::once(all.clone()).chain((1..1 << logs.len()).map(group));
    let orders = groups.filter(can_lead).filter_map(|first| beginning_with(draft, first));
    orders.min_by_key(|Order { first, aside }| {
        (aside.len(), *first != all, !first.is_superset(&fresh), first.len())
    })
}

/// Returns the order for a `peers.json` that makes the newest logs the only voters.
///
/// A stale server keeps its old list of voters until the leader reaches it, so it can still be elected by other stale
/// or empty servers.
pub(super) fn after_peers_file(draft: &Draft<'_>) -> Order {
    Order { first: draft.fresh(), aside: late_winners(draft, &draft.stale()) }
}

/// Returns the newest stale log that could win if every server started at once, also those without a log.
pub(super) fn stale_winner<'a>(draft: &Draft<'a>) -> Option<&'a Log> {
    let stale = draft.stale();
    let voters = Voters { behind: &stale, aside: &Group::new(), has_empty_ones: true };
    let winners = stale.iter().filter(|at| can_win(draft, **at, &voters));
    winners.filter_map(|at| draft.agents[*at].log).max_by_key(|log| log.last)
}

/// Returns the order with this first group, unless a stale log in the group could win.
fn beginning_with(draft: &Draft<'_>, first: Group) -> Option<Order> {
    let stale = draft.stale();
    let stale_first = &stale & &first;
    let early = Voters { behind: &stale_first, aside: &Group::new(), has_empty_ones: false };
    if stale_first.iter().any(|at| can_win(draft, *at, &early)) {
        return None;
    }
    // A write needs a majority. If the group is just that, each of its voters has the write. In a larger group, any
    // member may still be behind.
    let newest = draft.newest()?;
    let votes = |at: &&usize| newest.voters().any(|voter| draft.agents[**at].has_id(&voter.id));
    let voting: Group = first.iter().filter(votes).copied().collect();
    let behind = if voting.len() == newest.majority() { &stale - &voting } else { stale };
    let aside = late_winners(draft, &behind);
    aside.is_disjoint(&first).then_some(Order { first, aside })
}

/// Returns the logs that could win after the election. Each one that moves away leaves a server that votes for any other.
fn late_winners(draft: &Draft<'_>, behind: &Group) -> Group {
    let mut aside = Group::new();
    loop {
        let voters = Voters { behind, aside: &aside, has_empty_ones: true };
        let Some(&winner) = behind.difference(&aside).find(|at| can_win(draft, **at, &voters))
        else {
            return aside;
        };
        aside.insert(winner);
    }
}

/// Returns whether a server could get a majority of the voters in its own configuration.
///
/// This errs on the side of "yes". A request for a voter reaches the server with its id, if the product finds that
/// through gossip, or else the server that has its address now. The answer does not say who gave it, and a server
/// repeats its vote. So a stale s1 at the old address of s2 asks itself for the vote of s2, and has two of three.
fn can_win(draft: &Draft<'_>, candidate: usize, voters: &Voters<'_>) -> bool {
    let Some(own) = draft.agents[candidate].log else { return false };
    let log_of = |at: usize| draft.agents[at].log.filter(|_| !voters.aside.contains(&at));
    let grants = |at: usize| match log_of(at) {
        Some(log) => voters.behind.contains(&at) && log.last <= own.last,
        None => voters.has_empty_ones && draft.agents[at].facts.is_server,
    };
    let gets_vote = |voter: &&Server| {
        let holder = draft.holder(voter).filter(|at| log_of(*at).is_some());
        let is_vacated = holder.is_none_or(|at| !draft.agents[at].is_at(&voter.address));
        let may_be_there =
            |agent: &Agent<'_>| agent.is_at(&voter.address) || (agent.rpc.is_none() && is_vacated);
        holder.map_or(voters.has_empty_ones, grants)
            || draft.agents.iter().enumerate().any(|(at, agent)| may_be_there(agent) && grants(at))
    };
    own.voters().filter(gets_vote).count() >= own.majority()
}
