//! Decides how the newest log becomes that of a lasting leader: by a start order, or else by a `peers.json`.
//!
//! [`order`] answers "can a stale log win?" and assumes the worst. This module answers "will the newest log win?", and
//! counts only the votes that are certain.

use std::collections::{BTreeMap, BTreeSet};

use super::draft::{Draft, listed};
use super::lost::{self, Lost};
use super::order::{self, Group, Order};
use super::{Kind, addresses, files};
use crate::facts::{PeersFile, Product};
use crate::log::{Log, Server};

/// Gives each server its turn, and returns the servers for a `peers.json` if no start order is enough.
///
/// The file is the last resort, because it commits unconfirmed entries, empties the log and drops voters.
pub(super) fn decide(draft: &mut Draft<'_>, lost: &Lost) -> Result<Option<Vec<Server>>, String> {
    let Some(newest) = draft.newest() else { return Ok(None) };
    let fresh = draft.fresh();
    let voters = fresh.iter().filter_map(|at| draft.agents[*at].log).flat_map(Log::voters);
    let voters: BTreeMap<_, _> = voters.map(|voter| (&voter.id, voter)).collect();
    let absent = voters.values().filter(|voter| draft.holder(voter).is_none());
    draft.plan.missing = absent.map(|voter| lost::missing(draft, voter)).collect();
    let obstacle = obstacle(draft, newest);
    let has_leader = |first: &Group| fresh.iter().any(|at| can_lead(draft, *at, first));
    if let Some(order) = obstacle.is_none().then(|| order::find(draft, has_leader)).flatten() {
        lost::note_unseen(draft, lost);
        explain_order(draft, newest);
        follow(draft, &order);
        return Ok(None);
    }
    lost::require_named(draft, lost)?;
    let peers = peers(draft, &fresh)?;
    if !fresh.iter().all(|at| files::has_peers(draft.agents[*at].facts, &peers)) {
        for text in obstacle.map_or_else(|| lacking_votes(draft, newest), |text| vec![text]) {
            draft.cause(Kind::NoQuorum, text);
        }
    }
    refuse_chunks(draft, &fresh)?;
    lost::warn_of_losses(draft, newest);
    let order = order::after_peers_file(draft);
    follow(draft, &order);
    for at in draft.stale() {
        let text =
            format!("{} has a stale log, so it must join after the election", draft.title(at));
        draft.cause(Kind::RaftData, text);
    }
    Ok(Some(peers))
}

/// Returns whether two servers can both be elected, by groups without a common server.
pub(super) fn are_rivals(draft: &Draft<'_>, one: usize, other: usize) -> bool {
    let group = |at: usize, rival: usize| {
        let log = draft.agents[at].log?;
        let mut votes = votes(draft, at, log, |_, _| true);
        votes.remove(&rival);
        (votes.len() >= log.majority()).then_some((votes, log.majority()))
    };
    let groups = group(one, other).zip(group(other, one));
    groups.is_some_and(|((ours, needs), (theirs, needed))| {
        ours.union(&theirs).count() >= needs + needed
    })
}

/// Describes a fault of the newest list of voters that no start order can make up for.
fn obstacle(draft: &Draft<'_>, newest: &Log) -> Option<String> {
    let fresh = || draft.fresh().into_iter().map(|at| &draft.agents[at]);
    // A `peers.json` changes the voters without a log entry, so Raft never carries it to the others.
    if fresh().filter_map(|agent| agent.log).any(|log| log.servers() != newest.servers()) {
        return Some("equal logs have different voters, because a peers.json was applied on only some servers".into());
    }
    // The log of a voter that a salvage has left out was lost, so its vote would prove nothing.
    let is_salvaged = fresh().all(|agent| {
        let is_planned = matches!(agent.facts.peers_file, Some(PeersFile::Planned(_)));
        agent.is_salvaged() || is_planned && agent.log.is_some_and(|log| log.terms.is_empty())
    });
    if is_salvaged && !draft.plan.missing.is_empty() {
        return Some("some voters of the newest snapshot do not have it".into());
    }
    // Such a server counts twice, so two leaders of one term could each have a "majority".
    newest.voters().find_map(|voter| {
        let mut others = newest.voters().filter(|other| other.id != voter.id);
        let at = others.find_map(|other| {
            draft.holder(other).filter(|at| draft.agents[*at].is_at(&voter.address))
        })?;
        Some(format!(
            "{} is now at {}, where Raft dials another voter, so its vote would count twice",
            draft.title(at),
            voter.address
        ))
    })
}

/// Returns whether a server wins an election among the `first` servers, and keeps a majority afterwards.
///
/// Some versions remove each voter that has moved, the leader included, and add it again later. Meanwhile the voters
/// that have stayed must outnumber those that do not run. If all run, any that remain are a majority.
fn can_lead(draft: &Draft<'_>, at: usize, first: &Group) -> bool {
    let agent = &draft.agents[at];
    let Some(log) = agent.log else { return false };
    let runs = |voter: &Server| draft.holder(voter).is_some_and(|at| first.contains(&at));
    // Consul finds a voter by its id through gossip. Nomad dials the address in the log. Its only voter needs no vote,
    // but cannot remove itself, and so would fail at that for ever and add no other server.
    let is_reached = |voter: &Server| draft.product == Product::Consul || !has_moved(draft, voter);
    // Newer versions of Raft vote only for a candidate that is a voter in their own configuration.
    let is_known = |log: &Log| log.voters().any(|voter| agent.has_id(&voter.id));
    let votes =
        votes(draft, at, log, |voter, log| runs(voter) && is_reached(voter) && is_known(log));
    let absent = log.voters().filter(|voter| !runs(voter)).count();
    let staying = log.voters().filter(|voter| runs(voter) && !has_moved(draft, voter)).count();
    votes.len() >= log.majority() && staying.max(1) > absent
}

/// Returns the servers that would vote for a candidate; none if it has no vote itself.
fn votes(
    draft: &Draft<'_>,
    candidate: usize,
    log: &Log,
    answers: impl Fn(&Server, &Log) -> bool,
) -> Group {
    let agrees = |voter: &Server| {
        let at = draft.holder(voter)?;
        draft.agents[at].log.filter(|own| own.last <= log.last && answers(voter, own)).map(|_| at)
    };
    let votes: Group = log.voters().filter_map(agrees).collect();
    if votes.contains(&candidate) { votes } else { Group::new() }
}

fn has_moved(draft: &Draft<'_>, server: &Server) -> bool {
    draft.holder(server).is_some_and(|at| !draft.agents[at].is_at(&server.address))
}

fn follow(draft: &mut Draft<'_>, order: &Order) {
    for (at, log) in draft.logs() {
        if order.aside.contains(&at) {
            let text = format!(
                "the log of {} ends at entry {} of term {}, before the newest, and is safe in no start order",
                draft.title(at),
                log.last.index,
                log.last.term
            );
            draft.cause(Kind::RaftData, text);
            draft.discard_log(at);
        } else {
            draft.agents[at].waits = !order.first.contains(&at);
        }
    }
}

/// Says why the order matters, if a stale log could win without it.
///
/// A kill often leaves one server ahead, with entries that no client saw confirmed. The files of two restored backups
/// look the same, but there the entries were confirmed. So the plan treats both alike, and tells them apart if it can.
fn explain_order(draft: &mut Draft<'_>, newest: &Log) {
    let Some(winner) = order::stale_winner(draft) else { return };
    let mut voters = draft.logs().into_iter().flat_map(|(_, log)| log.voters());
    let is_given = |voter: &Server| draft.agents.iter().any(|agent| agent.has_id(&voter.id));
    draft.plan.missing_start_later = !voters.all(is_given);
    let fresh = listed(draft.fresh().into_iter().map(|at| draft.title(at)));
    let behind = draft.titles(|agent| agent.log.is_some_and(|log| log.last <= winner.last));
    let Log { last, snapshot, .. } = newest;
    let text = format!(
        "without {fresh}, a leader could be elected that has only the log of {behind}, and lacks entry {} of term {}",
        last.index, last.term
    );
    draft.cause(Kind::RaftData, text);
    // A leader was elected by a majority, each of which stored its term. A snapshot has only confirmed entries.
    let has_heard = |voter: &&Server| {
        let log = draft.holder(voter).and_then(|at| draft.agents[at].log);
        log.is_none_or(|log| log.current_term >= last.term)
    };
    let has_forgotten = newest.voters().filter(has_heard).count() < newest.majority();
    let text = if snapshot.is_some_and(|end| end > winner.last) {
        "the order matters: a snapshot shows that the older logs lack confirmed writes"
    } else if has_forgotten {
        "the order matters: most servers have never heard of the newest term, so they were restored from backups, or \
         their facts are outdated"
    } else if draft.plan.missing.is_empty() {
        "the order matters if a server was restored from a backup; after an ordinary crash, only unconfirmed writes \
         are at stake"
    } else {
        "the order matters: the newest entries may have been confirmed by a voter whose log is not here"
    };
    draft.plan.warnings.push(text.into());
}

/// Returns the content of the `peers.json`: only the newest logs, because two stale ones would outvote a good one.
fn peers(draft: &mut Draft<'_>, fresh: &Group) -> Result<Vec<Server>, String> {
    addresses::require_confirmed(draft)?;
    let peer = |at: &usize| {
        let agent = &draft.agents[*at];
        let known = agent.id.clone().zip(agent.rpc.clone());
        known.map(|(id, address)| Server { id, address, is_voter: true }).ok_or_else(|| {
            format!("no file shows the RPC address of {}; add --config", agent.title())
        })
    };
    let mut peers = fresh.iter().map(peer).collect::<Result<Vec<_>, _>>()?;
    peers.sort_unstable();
    Ok(peers)
}

/// Refuses a `peers.json` that would crash Consul.
///
/// It stores a large value, such as one of 512 KiB, as several entries. To apply the file, it replays the entries after
/// its snapshot without joining them, and panics.
fn refuse_chunks(draft: &Draft<'_>, fresh: &Group) -> Result<(), String> {
    for agent in fresh.iter().map(|at| &draft.agents[*at]) {
        let applied = agent.log.and_then(|log| log.snapshot).map_or(0, |end| end.index);
        if let Some(index) = agent.facts.details.raft.last_chunk.filter(|index| *index > applied) {
            return Err(format!(
                "a leader needs a peers.json, but entry {index} of {} is a part of a large value, at which Consul \
                 would crash when it applies the file; give the servers their old addresses, and start an empty \
                 server with the node id and the address of each lost voter, without bootstrap_expect, beside only \
                 the servers with the newest log",
                agent.title()
            ));
        }
    }
    Ok(())
}

/// Lists the reasons why no server with the newest log can lead.
fn lacking_votes(draft: &Draft<'_>, newest: &Log) -> Vec<String> {
    let needs = format!("Raft needs {} of {} votes", newest.majority(), newest.voters().count());
    let mut reasons = Vec::new();
    if !draft.plan.missing.is_empty() {
        reasons.push(format!("{needs}, but it has lost {}", lost::described(&draft.plan.missing)));
    }
    let moved = newest.voters().filter(|voter| has_moved(draft, voter));
    let moved: BTreeSet<_> = moved.filter_map(|voter| draft.holder(voter)).collect();
    if !moved.is_empty() {
        let moved = listed(moved.iter().map(|at| draft.title(*at)));
        reasons.push(match draft.product {
            Product::Nomad if newest.voters().count() == 1 => format!(
                "Raft has the old address of {moved}, its only voter, and Nomad would add no other server"
            ),
            Product::Nomad => {
                format!("{needs}, but it has old addresses for {moved}, and Nomad dials only those")
            }
            Product::Consul => format!(
                "Raft has old addresses for {moved}, and a leader of Consul 1.8 removes such servers first; newer \
                 versions change the address in place, so for them the peers.json is only a precaution"
            ),
        });
    }
    if reasons.is_empty()
        || moved.is_empty() && 2 * draft.plan.missing.len() < newest.voters().count()
    {
        let fresh = listed(draft.fresh().into_iter().map(|at| draft.title(at)));
        reasons.push(format!(
            "the newest log is that of {fresh}, but too few of the other servers know it as a voter"
        ));
    }
    reasons
}
