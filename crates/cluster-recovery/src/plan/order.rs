//! Finds a start order in which no stale log can win an election.
//!
//! A leader overwrites every entry that it lacks, so the newest log survives only if a server with that log is the
//! first leader. Raft refuses its vote to a log that is older than its own, with one exception: it repeats its last vote
//! for the same term and address, before it compares the logs. A restored server can ask for that vote again.
//! The argument assumes nothing about time, so servers may start in any order within their group, with any pauses.
//!
//! 1. Before the election, only the first group runs. No stale log in it may get a majority from that group.
//! 2. The others start once a write has succeeded. A majority then has an entry of a new term, and refuses every stale
//!    log. No stale log may get a majority from the servers that can still be behind.
//!
//! For example, s1 and s2 were restored from backups, and s3 has newer writes. Started together, s1 and s2 would elect
//! one of them. So s3 and s1 start first: s1 needs the vote of s3, which it does not get. When s2 starts, both others
//! are ahead of it. But if s3 has last voted for s1, in a term that s1 has forgotten, s3 must start with s2.

use super::draft::{Agent, Draft, Group, listed};
use super::{Question, Refusal};
use crate::details::Ballot;
use crate::log::{Log, Server};

/// The maximum number of logs that are tried in the first group, in all combinations. Clusters have at most seven
/// voters; older logs start later.
const MAX_CANDIDATES: usize = 10;

/// When the servers with a log start. Those in neither group start after the election, with their logs.
pub(super) struct Order {
    /// The servers that hold the election.
    pub(super) first: Group,
    /// The stale logs that could win even after the election, and so must move away.
    pub(super) aside: Group,
}

/// The servers that may answer a candidate.
#[derive(Clone, Copy)]
struct Voters<'a> {
    /// The servers that run, and whose logs may still be as they are now.
    behind: &'a Group,
    /// The servers that have lost their logs.
    aside: &'a Group,
    /// Whether servers without a log run, including machines that replace the voters which were not given.
    has_empty_ones: bool,
    /// The servers that run, and so may repeat a stored vote.
    running: &'a Group,
    /// The voters of the first leader. A majority of them has confirmed a write, and left the term of that vote.
    writers: &'a Group,
    /// The number of votes that this write needs.
    majority: usize,
}

/// Returns the best safe order in which `can_lead` holds for the first group, if there is one.
///
/// The best order sets the fewest logs aside. Among those it is "all at once", or else the newest logs with as few
/// others as possible. It is an error if only stored votes prevent an order: no log is given up for them unasked.
pub(super) fn find(
    draft: &Draft<'_>,
    can_lead: impl Fn(&Group) -> bool,
) -> Result<Option<Order>, Refusal> {
    let (fresh, mut logs) = (draft.fresh(), draft.logs());
    let all = with_logs(draft);
    // No order is better than "all at once" with every log, so the usual cluster needs no search.
    let at_once = |counts_votes| beginning_with(draft, &all, counts_votes);
    if can_lead(&all)
        && at_once(false).is_some()
        && let Some(order) = at_once(true)
    {
        return Ok(Some(order));
    }
    logs.sort_by_key(|(_, log)| std::cmp::Reverse(log.last));
    logs.truncate(MAX_CANDIDATES);
    let newest: Vec<_> = logs.iter().map(|(at, _)| *at).collect();
    let groups = std::iter::once(all.clone()).chain(subsets(&newest).skip(1));
    let groups: Vec<_> = groups.filter(can_lead).collect();
    let orders = |counts_votes: bool| {
        groups.iter().filter_map(move |first| beginning_with(draft, first, counts_votes))
    };
    let rank = |Order { first, aside }: &Order| {
        (aside.len(), *first != all, !first.is_superset(&fresh), first.len())
    };
    let Some(by_logs) = orders(false).min_by_key(rank) else { return Ok(None) };
    let safe = orders(true).filter(|order| order.aside.is_subset(&by_logs.aside));
    safe.min_by_key(rank).map(Some).ok_or_else(|| refusal(draft))
}

/// Returns the order for a `peers.json` that makes the newest logs the only voters.
///
/// A stale server keeps its old list of voters until the leader reaches it, so it can still be elected by other stale
/// or empty servers.
pub(super) fn after_peers_file(draft: &Draft<'_>) -> Result<Order, Refusal> {
    let (first, stale, none) = (draft.fresh(), draft.stale(), Group::new());
    let by_logs =
        Voters { writers: &first, majority: first.len() / 2 + 1, ..Voters::all(&stale, &none) };
    let aside = late_winners(draft, &by_logs);
    if late_winners(draft, &Voters { running: &with_logs(draft), ..by_logs }) != aside {
        return Err(refusal(draft));
    }
    Ok(Order { first, aside })
}

/// Returns the newest stale log that could win if every server started at once, also those without a log.
pub(super) fn stale_winner<'a>(draft: &Draft<'a>) -> Option<&'a Log> {
    let (stale, all, none) = (draft.stale(), with_logs(draft), Group::new());
    let voters = Voters { running: &all, ..Voters::all(&stale, &none) };
    let winners = stale.iter().filter(|at| can_win(draft, **at, &voters));
    winners.filter_map(|at| draft.agents[*at].log).max_by_key(|log| log.last)
}

/// Returns whether the facts show a vote for a server in a term of which it has never heard.
pub(super) fn has_forgotten_election(draft: &Draft<'_>, candidate: usize) -> bool {
    let candidate = &draft.agents[candidate];
    let has_ballot = |voter: &&Agent<'_>| voter.facts.details.raft.ballot.is_some();
    candidate.rpc.is_some()
        && draft.agents.iter().filter(has_ballot).any(|voter| may_repeat_vote(voter, candidate))
}

impl<'a> Voters<'a> {
    /// Returns voters that all run, and that have no stored votes. `none` is an empty group.
    const fn all(behind: &'a Group, none: &'a Group) -> Self {
        Self {
            behind,
            aside: none,
            has_empty_ones: true,
            running: none,
            writers: none,
            majority: 0,
        }
    }
}

/// Returns the order with this first group, unless a stale log in the group could win.
fn beginning_with(draft: &Draft<'_>, first: &Group, counts_votes: bool) -> Option<Order> {
    let (stale, all, none) = (draft.stale(), with_logs(draft), Group::new());
    let stale_first = &stale & first;
    let running = if counts_votes { first } else { &none };
    let early = Voters { has_empty_ones: false, running, ..Voters::all(&stale_first, &none) };
    if stale_first.iter().any(|at| can_win(draft, *at, &early)) {
        return None;
    }
    // A write needs a majority. If the group is just that, each of its voters has the write. In a larger group, any
    // member may still be behind.
    let newest = draft.newest()?;
    let votes = |at: &&usize| newest.voters().any(|voter| draft.agents[**at].has_id(&voter.id));
    let writers: Group = first.iter().filter(votes).copied().collect();
    let majority = newest.majority();
    let behind = if writers.len() == majority { &stale - &writers } else { stale };
    let running = if counts_votes { &all } else { &none };
    let late = Voters { running, writers: &writers, majority, ..Voters::all(&behind, &none) };
    let aside = late_winners(draft, &late);
    aside.is_disjoint(first).then(|| Order { first: first.clone(), aside })
}

/// Returns the logs that could win after the election. Each one that moves away leaves a server that votes for any other.
fn late_winners(draft: &Draft<'_>, voters: &Voters<'_>) -> Group {
    let mut aside = Group::new();
    loop {
        let voters = Voters { aside: &aside, ..*voters };
        let mut candidates = voters.behind.difference(&aside);
        let Some(&winner) = candidates.find(|at| can_win(draft, **at, &voters)) else {
            return aside;
        };
        aside.insert(winner);
    }
}

/// Returns whether a server could get a majority of the voters in its own configuration.
fn can_win(draft: &Draft<'_>, candidate: usize, voters: &Voters<'_>) -> bool {
    let repeats = |at: &usize| may_repeat_vote(&draft.agents[*at], &draft.agents[candidate]);
    let (writers, others): (Vec<_>, Vec<_>) =
        voters.running.iter().copied().filter(repeats).partition(|at| voters.writers.contains(at));
    let without_write = voters.writers.len().saturating_sub(voters.majority);
    // Too many to try count all together.
    if writers.len() > MAX_CANDIDATES {
        return has_majority(
            draft,
            candidate,
            voters,
            &writers.into_iter().chain(others).collect(),
        );
    }
    subsets(&writers).filter(|late| late.len() <= without_write).any(|mut repeating| {
        repeating.extend(&others);
        has_majority(draft, candidate, voters, &repeating)
    })
}

/// Counts the votes of a candidate for which the `repeating` servers vote whatever its log.
///
/// This errs on the side of "yes". A request for a voter reaches the server with its id, if the product finds that
/// through gossip, or else the server that has its address now. The answer does not say who gave it, and a server
/// repeats its vote. So a stale s1 at the old address of s2 asks itself for the vote of s2, and has two of three.
fn has_majority(
    draft: &Draft<'_>,
    candidate: usize,
    voters: &Voters<'_>,
    repeating: &Group,
) -> bool {
    let Some(own) = draft.agents[candidate].log else { return false };
    let log_of = |at: usize| draft.agents[at].log.filter(|_| !voters.aside.contains(&at));
    let grants = |at: usize| match log_of(at) {
        Some(log) => {
            repeating.contains(&at) || (voters.behind.contains(&at) && log.last <= own.last)
        }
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

/// Returns whether a candidate can reach the term of a voter's last vote, and has the address that got it.
///
/// Each election that it loses raises its term by one. A vote that cannot be read may be for any server.
fn may_repeat_vote(voter: &Agent<'_>, candidate: &Agent<'_>) -> bool {
    let (Some(theirs), Some(own)) = (voter.log.and(voter.facts.log()), candidate.log) else {
        return false;
    };
    let is_for_it = |ballot: &Ballot| {
        let is_at = |address: &String| candidate.rpc.as_ref().is_none_or(|own| own == address);
        ballot.vote_term == theirs.current_term && ballot.vote.as_ref().is_some_and(is_at)
    };
    own.current_term < theirs.current_term
        && voter.facts.details.raft.ballot.as_ref().is_none_or(is_for_it)
}

fn refusal(draft: &Draft<'_>) -> Refusal {
    let stale = listed(draft.stale().into_iter().map(|at| draft.title(at)));
    let has_no_ballot =
        |agent: &Agent<'_>| agent.log.is_some() && agent.facts.details.raft.ballot.is_none();
    let cause = if draft.agents.iter().any(has_no_ballot) {
        "a stored vote cannot be read, and may be"
    } else {
        "a server would repeat its last vote"
    };
    let text = format!(
        "no start order is safe, because {cause} for the older log of {stale}; move the folder raft of {stale} out of \
         the data directory, and ask again"
    );
    Refusal::new(text).asking(Question::OtherStart)
}

fn with_logs(draft: &Draft<'_>) -> Group {
    draft.logs().into_iter().map(|(at, _)| at).collect()
}

/// Returns all groups of at most [`MAX_CANDIDATES`] servers, the empty one first.
fn subsets(servers: &[usize]) -> impl Iterator<Item = Group> {
    (0..1_u32 << servers.len()).map(|bits| {
        let chosen = servers.iter().enumerate().filter(|(bit, _)| bits >> bit & 1 == 1);
        chosen.map(|(_, at)| *at).collect()
    })
}
