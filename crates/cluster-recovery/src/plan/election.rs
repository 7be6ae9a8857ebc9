//! Decides whether the servers can elect a lasting leader, and otherwise who the new voters are.

use std::collections::{BTreeMap, BTreeSet};

use super::draft::{Draft, listed};
use super::lost::{self, Lost};
use super::{Kind, Missing};
use crate::facts::{PeersFile, Product, host_of};
use crate::log::{Log, Server};

/// Returns the servers for a `peers.json`, or `None` if an election can be won without one.
///
/// Only the newest logs are listed, because two stale ones would outvote a good one.
pub(super) fn decide(draft: &mut Draft<'_>, lost: &Lost) -> Result<Option<Vec<Server>>, String> {
    let Some(newest) = draft.newest() else { return Ok(None) };
    let (fresh, stale): (Vec<_>, Vec<_>) =
        draft.logs().into_iter().partition(|(_, log)| log.last == newest.last);
    let voters = fresh.iter().flat_map(|(_, log)| log.voters());
    let voters: BTreeMap<_, _> = voters.map(|voter| (&voter.id, voter)).collect();
    let absent = voters.values().filter(|voter| present(draft, voter).is_none());
    draft.plan.missing = absent.map(|voter| missing(draft, voter)).collect();
    let missing = draft.plan.missing.clone();
    let unnamed = unnamed(draft, lost);
    // A `peers.json` changes the voters without a log entry, so Raft never carries it to the others.
    let is_half_applied = fresh.iter().any(|(_, log)| log.servers() != newest.servers());
    if !is_half_applied && draft.logs().iter().any(|(at, log)| can_lead(draft, *at, log)) {
        if draft.product == Product::Nomad
            && voters.len() == 1
            && voters.values().any(|only| has_moved(draft, only))
        {
            let text = "Raft has the old address of the only server; it needs a peers.json before more servers can join";
            draft.plan.warnings.push(text.into());
        }
        if !unnamed.is_empty() {
            let text =
                format!("the Raft data of {}; the others are a majority", described(&unnamed));
            draft.plan.not_checked.push(text);
        }
        return Ok(None);
    }
    if !unnamed.is_empty() {
        draft.plan.unconfirmed_losses =
            unnamed.iter().map(|voter| lost::word(draft, voter)).collect();
        draft.plan.unconfirmed_losses.sort_unstable();
        return Err(format!(
            "a leader needs the Raft data of {}; add the directories, or the output of `serfsnap facts` on those \
             machines, or name with --lost what is gone for good",
            described(&unnamed)
        ));
    }
    let peers = peers(draft, &fresh)?;
    if !fresh.iter().all(|(at, _)| super::files::has_peers(draft.agents[*at].facts, &peers)) {
        let text = why(draft, newest, is_half_applied);
        draft.cause(Kind::NoQuorum, text);
    }
    if !missing.is_empty() {
        draft.plan.warnings.push(format!(
            "writes after entry {} are lost if only {} had them; no file here can show that",
            newest.last.index,
            described(&missing)
        ));
        let text =
            "a lost server may return only without its raft folder, or it can erase newer writes";
        draft.plan.warnings.push(text.into());
    }
    for (at, log) in stale {
        let text = format!(
            "the log of {} ends at entry {} of term {}, before the newest, so it must be fetched again",
            draft.title(at),
            log.last.index,
            log.last.term
        );
        draft.cause(Kind::RaftData, text);
        draft.discard_log(at);
    }
    Ok(Some(peers))
}

/// Returns whether two servers can both be elected, by groups without a common server.
pub(super) fn are_rivals(draft: &Draft<'_>, one: usize, other: usize) -> bool {
    let group = |at: usize, rival: usize| {
        let log = draft.agents[at].log?;
        let mut votes = votes(draft, at, log, |_, _| true);
        votes.remove(&rival);
        (votes.len() >= majority(log)).then_some((votes, majority(log)))
    };
    let groups = group(one, other).zip(group(other, one));
    groups.is_some_and(|((ours, needs), (theirs, needed))| {
        ours.union(&theirs).count() >= needs + needed
    })
}

/// Returns whether a server can win an election, and keeps a majority afterwards.
///
/// A leader removes each server that has moved, itself included, and adds it again later.
fn can_lead(draft: &Draft<'_>, at: usize, log: &Log) -> bool {
    // Nomad's only voter cannot remove itself, and then adds no other server.
    let has_peers = draft.agents.iter().filter(|agent| agent.facts.is_server).count() > 1
        || log.ever_known().any(|server| !draft.agents[at].has_id(&server.id));
    let is_alone = log.voters().count() == 1 && !has_peers;
    // Consul finds a voter by its id through gossip. Nomad dials the address in the log.
    let is_reached =
        |voter: &Server| draft.product == Product::Consul || is_alone || !has_moved(draft, voter);
    // Newer versions of Raft give no vote to a candidate that they do not know.
    let is_known =
        |log: &Log| log.servers().iter().any(|server| draft.agents[at].has_id(&server.id));
    let votes = votes(draft, at, log, |voter, log| is_reached(voter) && is_known(log));
    let count =
        |is_meant: &dyn Fn(&Server) -> bool| log.voters().filter(|voter| is_meant(voter)).count();
    let (absent, moved) =
        (count(&|voter| present(draft, voter).is_none()), count(&|voter| has_moved(draft, voter)));
    let staying = count(&|_| true) - absent - moved;
    votes.len() >= majority(log) && staying.max(1) > absent
}

/// Returns the servers that would vote for a candidate; none if it has no vote itself.
fn votes(
    draft: &Draft<'_>,
    candidate: usize,
    log: &Log,
    answers: impl Fn(&Server, &Log) -> bool,
) -> BTreeSet<usize> {
    let agrees = |voter: &Server| {
        let at = present(draft, voter)?;
        draft.agents[at].log.filter(|own| own.last <= log.last && answers(voter, own)).map(|_| at)
    };
    let votes: BTreeSet<_> = log.voters().filter_map(agrees).collect();
    if votes.contains(&candidate) { votes } else { BTreeSet::new() }
}

fn majority(log: &Log) -> usize {
    log.voters().count() / 2 + 1
}

/// Returns the agent that has the id of a server, and a log.
fn present(draft: &Draft<'_>, server: &Server) -> Option<usize> {
    draft.agents.iter().position(|agent| agent.log.is_some() && agent.has_id(&server.id))
}

fn has_moved(draft: &Draft<'_>, server: &Server) -> bool {
    present(draft, server).is_some_and(|at| draft.agents[at].rpc.as_ref() != Some(&server.address))
}

fn missing(draft: &Draft<'_>, voter: &Server) -> Missing {
    let name = lost::name_of(draft, voter).map(str::to_owned);
    Missing { id: voter.id.clone(), address: voter.address.clone(), name }
}

/// Returns the missing voters that the operator has not named, now or for the `peers.json` of an earlier plan.
fn unnamed(draft: &Draft<'_>, lost: &Lost) -> Vec<Missing> {
    let is_left_out = |id: &String| {
        draft.agents.iter().filter(|agent| agent.log.is_some()).any(|agent| {
            matches!(&agent.facts.peers_file, Some(PeersFile::Planned(peers)) if peers.iter().all(|peer| peer.id != *id))
        })
    };
    let is_unnamed = |voter: &&Missing| !lost.ids.contains(&voter.id) && !is_left_out(&voter.id);
    draft.plan.missing.iter().filter(is_unnamed).cloned().collect()
}

fn peers(draft: &mut Draft<'_>, fresh: &[(usize, &Log)]) -> Result<Vec<Server>, String> {
    // Nomad can advertise RPC and gossip on different hosts, so a new gossip address is no proof of a move.
    let doubtful = draft.logs().into_iter().filter(|(at, _)| draft.agents[*at].is_rpc_inferred);
    let moves = doubtful.filter_map(|(at, _)| {
        let (old, new) = (super::addresses::in_raft(draft, at)?, draft.agents[at].rpc.as_ref()?);
        Some((host_of(old).to_owned(), host_of(new).to_owned()))
    });
    draft.plan.unconfirmed_moves = moves.collect();
    if !draft.plan.unconfirmed_moves.is_empty() {
        return Err("servers gossip at other addresses than Raft has for them, and if they have moved, none can stay \
                    the leader; confirm the moves with --map or --config"
            .into());
    }
    let peer = |(at, _): &(usize, &Log)| {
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

fn why(draft: &Draft<'_>, newest: &Log, is_half_applied: bool) -> String {
    if is_half_applied {
        return "equal logs have different voters, because a peers.json was applied on only some servers".into();
    }
    if let [only] = newest.voters().collect::<Vec<_>>()[..]
        && has_moved(draft, only)
    {
        return format!(
            "the only voter has left {}, and Nomad would add no other server",
            only.address
        );
    }
    let moved = newest.voters().filter(|voter| has_moved(draft, voter));
    let moved: BTreeSet<_> = moved.filter_map(|voter| present(draft, voter)).collect();
    let moved = (!moved.is_empty()).then(|| {
        let rule =
            draft.product.choose("a leader removes such servers first", "Nomad dials only those");
        format!(
            "it has old addresses for {}, and {rule}",
            listed(moved.iter().map(|at| draft.title(*at)))
        )
    });
    let missing = &draft.plan.missing;
    let missing = (!missing.is_empty()).then(|| format!("it has lost {}", described(missing)));
    let reasons: Vec<_> = missing.into_iter().chain(moved).collect();
    let reasons = if reasons.is_empty() { "none gets them".into() } else { reasons.join("; ") };
    format!("Raft needs {} of {} votes, but {reasons}", majority(newest), newest.voters().count())
}

fn described(voters: &[Missing]) -> String {
    let mut names: Vec<_> = voters
        .iter()
        .map(|voter| {
            format!("{} at {}", voter.name.as_deref().unwrap_or("the voter"), voter.address)
        })
        .collect();
    names.sort_unstable();
    listed(names)
}
