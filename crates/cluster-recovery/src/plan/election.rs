//! Decides how the newest log becomes that of a lasting leader: by a start order, or else by a `peers.json`.
//!
//! [`order`] answers "can a stale log win?" and assumes the worst. This module answers "will the newest log win?", and
//! counts only the votes that are certain.
//!
//! A start order is enough if the list of voters has no [`obstacle`], and a fresh server [`can_lead`] in a safe order.
//! The examples have three voters, s1, s2 and s3, unless they name more.

use std::collections::BTreeSet;

use super::draft::{Agent, Draft, Group, listed};
use super::lost::{self, Lost};
use super::order::{self, Order};
use super::{Kind, Question, Refusal, addresses, files, lists, restored};
use crate::facts::{PeersFile, Product};
use crate::log::{Log, Position, Server};

/// The number of servers that Raft must list before a leader corrects its own address.
const MIN_SERVERS_TO_MOVE: usize = 3;
/// Continues each cause that rests on how Consul 1.8 corrects an address. Newer versions were only read.
const NEWER_CONSUL: &str =
    "; newer versions change the address in place, so for them the peers.json is only a precaution";

/// Gives each server its turn, and returns the servers for a `peers.json` if no start order is enough.
///
/// The file is the last resort, because it commits unconfirmed entries, empties the log and drops voters.
pub(super) fn decide(
    draft: &mut Draft<'_>,
    lost: &Lost,
    newest: &Log,
) -> Result<Option<Vec<Server>>, Refusal> {
    // The leader would never correct such a list, because it is in no entry.
    for at in draft.stale() {
        if lists::wrong_id(&draft.agents[at]).is_some() {
            set_aside(draft, at, "has the wrong ids of a peers.json");
        }
    }
    let (obstacle, fresh) = (obstacle(draft, newest), draft.fresh());
    let has_leader = |first: &Group| fresh.iter().any(|at| can_lead(draft, *at, first));
    let order = if obstacle.is_none() { order::find(draft, has_leader)? } else { None };
    let old_address = order.as_ref().and_then(|_| old_address(draft, newest));
    if let Some(order) = order.filter(|_| old_address.is_none()) {
        let winner = order::stale_winner(draft);
        // A voter that was not given has no turn in the plan, but could vote for the stale log.
        let mut voters = draft.logs().into_iter().flat_map(|(_, log)| log.voters());
        draft.plan.missing_start_later = winner.is_some()
            && !voters.all(|voter| draft.agents.iter().any(|agent| agent.has_id(&voter.id)));
        follow(draft, &order);
        restored::explain(draft, lost, newest, winner);
        return Ok(None);
    }
    // The file drops the missing voters, so they may not be a guess.
    lost::require_named(draft, lost)?;
    let reason = obstacle.map(|text| (Kind::NoQuorum, text)).or(old_address);
    let reasons = reason.map_or_else(|| lacking_votes(draft, newest), |reason| vec![reason]);
    let peers = peers_file(draft, reasons)?;
    lost::warn_of_losses(draft, newest);
    let order = order::after_peers_file(draft)?;
    follow(draft, &order);
    for at in draft.stale() {
        let text =
            format!("{} has a stale log, so it must join after the election", draft.title(at));
        draft.cause(Kind::RaftData, text);
    }
    Ok(Some(peers))
}

/// Returns whether two servers can both be elected, by groups without a common server.
///
/// Raft changes one voter at a time, so that the majorities of one history overlap. Separate majorities are a trace of
/// a `peers.json` that only one side has applied. For example, s1 has made itself the only voter, and s2 and s3 still
/// list all three: s1 elects itself, and s2 is elected by s2 and s3.
///
/// A server that would vote for both can do so for only one of them. So each needs its own majority, and together they
/// need as many different supporters as the sum of the two majorities.
pub(super) fn are_rivals(draft: &Draft<'_>, one: usize, other: usize) -> bool {
    let (Some(our_log), Some(their_log)) = (draft.agents[one].log, draft.agents[other].log) else {
        return false;
    };
    let mut ours = votes(draft, one, our_log, |_, _| true);
    let mut theirs = votes(draft, other, their_log, |_, _| true);
    // Each candidate needs its own vote.
    ours.remove(&other);
    theirs.remove(&one);
    ours.len() >= our_log.majority()
        && theirs.len() >= their_log.majority()
        && ours.union(&theirs).count() >= our_log.majority() + their_log.majority()
}

/// Describes a fault of the newest list of voters that no start order can make up for.
pub(super) fn obstacle(draft: &Draft<'_>, newest: &Log) -> Option<String> {
    lists::fault(draft, newest)
        .or_else(|| differing_voters(draft, newest))
        .or_else(|| voters_without_snapshot(draft))
        .or_else(|| double_vote(draft, newest))
}

/// Describes fresh logs that disagree about the voters.
///
/// A `peers.json` changes the voters without a log entry, so Raft never carries it to the others. For example, all logs
/// end at the same entry, and only s1 has applied a file that lists s1 and s2. Then s2 goes on counting majorities of
/// three, whichever server leads.
fn differing_voters(draft: &Draft<'_>, newest: &Log) -> Option<String> {
    let mut logs = draft.fresh_agents().filter_map(|agent| agent.log);
    logs.any(|log| log.servers() != newest.servers()).then(|| {
        "equal logs have different voters, because a peers.json was applied on only some servers"
            .into()
    })
}

/// Describes a return to a snapshot that some of its voters do not have.
///
/// A vote protects confirmed writes only if the voter still has its log. For example, all logs are damaged, and only s1
/// and s2 have the newest snapshot. Then s3 starts empty and would vote for any log, so it must not remain a voter.
fn voters_without_snapshot(draft: &Draft<'_>) -> Option<String> {
    let is_salvage = draft.fresh_agents().all(starts_from_snapshot);
    (is_salvage && !draft.plan.missing.is_empty())
        .then(|| "some voters of the newest snapshot do not have it".into())
}

/// Returns whether a server gets an empty log beside its snapshot, or has got one from an earlier plan.
///
/// The second case lets a repeated `recover` keep the `peers.json` that the first one wrote.
fn starts_from_snapshot(agent: &Agent<'_>) -> bool {
    let has_planned_peers = matches!(agent.facts.peers_file, Some(PeersFile::Planned(_)));
    let has_empty_log = agent.log.is_some_and(|log| log.terms.is_empty());
    agent.is_salvaged() || (has_planned_peers && has_empty_log)
}

/// Describes a voter that is now at the address that Raft has for another voter.
///
/// The answer to a request for a vote does not say which server gave it. For example, s1 has moved to the old address
/// of s2. It asks that address for the vote of s2, answers itself, and so has two of three votes alone. Meanwhile s2
/// and s3 can elect a second leader of the same term.
fn double_vote(draft: &Draft<'_>, newest: &Log) -> Option<String> {
    for dialled in newest.voters() {
        let others = newest.voters().filter(|other| other.id != dialled.id);
        let mut holders = others.filter_map(|other| draft.holder(other));
        if let Some(at) = holders.find(|at| draft.agents[*at].is_at(&dialled.address)) {
            return Some(format!(
                "{} is now at {}, where Raft dials another voter, so its vote would count twice",
                draft.title(at),
                dialled.address
            ));
        }
    }
    None
}

/// Describes a moved voter that could become the leader, and would then keep its old address in Raft for ever.
///
/// A leader corrects its own address by removing itself, which it does only if Raft lists three servers. A server at
/// that old address does not count, because Raft cannot add it. Such a cluster takes writes, but `list-peers` shows no
/// leader. So if the `peers.json` that mends this is not safe, this function only warns.
pub(super) fn old_address(draft: &mut Draft<'_>, newest: &Log) -> Option<(Kind, String)> {
    let fresh = draft.fresh();
    let may_lead = |voter: &&Server| draft.holder(voter).is_some_and(|at| fresh.contains(&at));
    let moved = newest.voters().filter(may_lead).filter(|voter| has_moved(draft, voter));
    let moved: Vec<_> = moved.collect();
    let can_be_listed = |agent: &&Agent<'_>| {
        agent.facts.is_server && moved.iter().all(|voter| !agent.is_at(&voter.address))
    };
    if moved.is_empty() || draft.agents.iter().filter(can_be_listed).count() >= MIN_SERVERS_TO_MOVE
    {
        return None;
    }
    let text = format!(
        "Raft has the old address of {}, and with fewer than three servers a leader of {} never corrects its own: \
         `list-peers` then shows no leader, and no other server can use that address",
        draft.titles(
            |agent| agent.log.is_some() && moved.iter().any(|voter| agent.has_id(&voter.id))
        ),
        draft.product.choose("Consul 1.8", "Nomad")
    );
    if large_value(draft).is_none() && order::after_peers_file(draft).is_ok() {
        return Some((Kind::RaftData, text + draft.product.choose(NEWER_CONSUL, "")));
    }
    draft.plan.warnings.push(format!(
        "{text}; a peers.json would mend that, but is not safe with these logs, so start the servers, run `consul \
         snapshot save -stale FILE` on each, stop them, and ask again"
    ));
    None
}

/// Returns whether a server becomes a lasting leader while only the `first` servers run.
///
/// The other servers start only after a write has succeeded, so the first ones must get that far without them.
pub(super) fn can_lead(draft: &Draft<'_>, candidate: usize, first: &Group) -> bool {
    draft.agents[candidate].log.is_some_and(|log| {
        wins_election(draft, candidate, log, first) && outlasts_removals(draft, log, first)
    })
}

/// Returns whether a candidate with this log is certain of a majority from the `first` servers.
///
/// Besides the rule of [`votes`], a vote is certain only if the voter runs, if the request [reaches](is_reachable) it,
/// and if it knows the candidate as a voter, which newer versions of Raft require. For example, s3 was promoted while
/// s1 was down, and s2 is lost. The log of s1 has s3 as a non-voter, so s3 gets only its own vote.
fn wins_election(draft: &Draft<'_>, candidate: usize, log: &Log, first: &Group) -> bool {
    if first.len() < log.majority() {
        return false;
    }
    let agent = &draft.agents[candidate];
    let votes = votes(draft, candidate, log, |voter, voters_log| {
        let knows_candidate = voters_log.voters().any(|known| agent.has_id(&known.id));
        runs(draft, voter, first) && is_reachable(draft, voter) && knows_candidate
    });
    votes.len() >= log.majority()
}

/// Returns whether the `first` servers keep a majority while the leader removes the voters that have moved.
///
/// Consul 1.8 and Nomad do not change the address of a voter in place. The leader removes the voter, even itself, and
/// adds it again later. At worst all moved voters are out at once, and those that are left have either stayed or do not
/// run. The ones that have stayed must be a majority of them, or no leader is left to add the others again.
///
/// | stayed | moved | do not run | left at worst | lasts |
/// |---|---|---|---|---|
/// | s1, s2 | | s3 | s1, s2, s3 | yes: two of three |
/// | s1 | s2 | s3 | s1, s3 | no: one of two |
/// | | s1, s2, s3 | | any one | yes: one of one |
///
/// The last row is why it is enough that all voters run: Raft never removes its last voter.
fn outlasts_removals(draft: &Draft<'_>, log: &Log, first: &Group) -> bool {
    let running = log.voters().filter(|voter| runs(draft, voter, first));
    let stayed = running.filter(|voter| !has_moved(draft, voter)).count();
    let not_running = log.voters().filter(|voter| !runs(draft, voter, first)).count();
    not_running == 0 || stayed > not_running
}

/// Returns the servers that would vote for a candidate with this log; none if it has no vote itself.
///
/// A candidate asks the voters of its own log, and each refuses if its log is newer. `is_certain` gets a voter and that
/// voter's log, and can rule out more. A server without a log never counts: it would vote for a stale log, too, so it
/// starts after the election.
fn votes(
    draft: &Draft<'_>,
    candidate: usize,
    log: &Log,
    is_certain: impl Fn(&Server, &Log) -> bool,
) -> Group {
    let mut votes = Group::new();
    for voter in log.voters() {
        if let Some(at) = draft.holder(voter)
            && let Some(voters_log) = draft.agents[at].log
            && voters_log.last <= log.last
            && is_certain(voter, voters_log)
        {
            votes.insert(at);
        }
    }
    if votes.contains(&candidate) { votes } else { Group::new() }
}

/// Returns whether a voter is among the `first` servers.
fn runs(draft: &Draft<'_>, voter: &Server, first: &Group) -> bool {
    draft.holder(voter).is_some_and(|at| first.contains(&at))
}

/// Returns whether a request for a vote reaches the voter.
///
/// Consul finds a voter by its id through gossip. Nomad dials the address in the log, so its moved voters cannot vote.
///
/// A candidate does not dial itself, but its own move counts as well. For example, the only voter of Nomad is elected
/// at its new address. It cannot remove itself, so it fails at that for ever and adds no other server.
fn is_reachable(draft: &Draft<'_>, voter: &Server) -> bool {
    draft.product == Product::Consul || !has_moved(draft, voter)
}

/// Returns whether a server will start with a log, at another address than Raft has for it.
fn has_moved(draft: &Draft<'_>, server: &Server) -> bool {
    draft.holder(server).is_some_and(|at| !draft.agents[at].is_at(&server.address))
}

/// Gives each server with a log its turn in the order, or sets its log aside.
fn follow(draft: &mut Draft<'_>, order: &Order) {
    for (at, _) in draft.logs() {
        if order.aside.contains(&at) {
            set_aside(draft, at, "is unsafe in every start order");
        } else {
            draft.agents[at].waits = !order.first.contains(&at);
        }
    }
}

/// Gives up a stale log, for a reason that continues the sentence about it.
pub(super) fn set_aside(draft: &mut Draft<'_>, at: usize, reason: &str) {
    let Position { term, index } = draft.agents[at].log.map(|log| log.last).unwrap_or_default();
    let title = draft.title(at);
    let text = format!(
        "the log of {title} ends at entry {index} of term {term}, before the newest, and {reason}"
    );
    draft.cause(Kind::RaftData, text);
    draft.discard_log(at);
}

/// Returns the servers of a `peers.json` that makes the fresh ones the only voters, and says why it is needed.
pub(super) fn peers_file(
    draft: &mut Draft<'_>,
    reasons: Vec<(Kind, String)>,
) -> Result<Vec<Server>, Refusal> {
    // The file fixes the addresses, so they may not be a guess.
    addresses::require_confirmed(draft)?;
    let peers = peers(draft)?;
    // If the right file is already there, as after `recover`, the fault is cured and only the start remains.
    if !draft.fresh_agents().all(|agent| files::has_peers(agent.facts, &peers)) {
        for (kind, text) in reasons {
            draft.cause(kind, text);
        }
    }
    let Some(fault) = large_value(draft) else { return Ok(peers) };
    if draft.choices.any_order {
        let why = format!(
            "--any-order needs a peers.json, but {fault}; these servers need a start order"
        );
        return Err(Refusal::new(why).asking(Question::OtherStart));
    }
    Err(Refusal::new(format!(
        "a leader needs a peers.json, but {fault}; give the servers their old addresses, and start an empty server with \
         the node id and the address of each lost voter, without bootstrap_expect, beside only the servers with the \
         newest log; copy their raft folders first, because the empty servers can erase them if the leader stops before \
         they have caught up"
    )))
}

/// Returns the content of the `peers.json`: only the newest logs, because two stale ones would outvote a good one.
fn peers(draft: &Draft<'_>) -> Result<Vec<Server>, Refusal> {
    let mut peers = Vec::new();
    for agent in draft.fresh_agents() {
        let (Some(id), Some(address)) = (agent.id.clone(), agent.rpc.clone()) else {
            let title = agent.title();
            return Err(Refusal::new(format!(
                "no file shows the RPC address of {title}; add --config"
            )));
        };
        peers.push(Server { id, address, is_voter: true });
    }
    peers.sort_unstable();
    Ok(peers)
}

/// Describes an entry at which a `peers.json` would crash Consul.
///
/// It stores a large value, such as one of 512 KiB, as several entries. To apply the file, it replays the entries after
/// its snapshot without joining them, and panics.
fn large_value(draft: &Draft<'_>) -> Option<String> {
    draft.fresh_agents().find_map(|agent| {
        let applied = agent.log.and_then(|log| log.snapshot).map_or(0, |end| end.index);
        let index = agent.facts.details.raft.last_chunk.filter(|index| *index > applied)?;
        Some(format!(
            "entry {index} of {} is a part of a large value, at which Consul would crash when it applies the file",
            agent.title()
        ))
    })
}

/// Lists the reasons why no server with the newest log can lead.
pub(super) fn lacking_votes(draft: &Draft<'_>, newest: &Log) -> Vec<(Kind, String)> {
    let needs = format!("Raft needs {} of {} votes", newest.majority(), newest.voters().count());
    let mut reasons = Vec::new();
    if !draft.plan.missing.is_empty() {
        let lost = lost::described(draft, &draft.plan.missing);
        reasons.push(match newest.voters().count() {
            1 => format!("Raft has lost its only voter, {lost}"),
            _ => format!("{needs}, but it has lost {lost}"),
        });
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
                "Raft has old addresses for {moved}, and a leader of Consul 1.8 removes such servers first{NEWER_CONSUL}"
            ),
        });
    }
    // Without a move, a lost minority does not explain it: the others would be a majority if they all voted.
    let has_lost_minority = 2 * draft.plan.missing.len() < newest.voters().count();
    if reasons.is_empty() || (moved.is_empty() && has_lost_minority) {
        let fresh = listed(draft.fresh_agents().map(Agent::title));
        reasons.push(format!(
            "the newest log is that of {fresh}, but too few of the other servers know it as a voter"
        ));
    }
    reasons.into_iter().map(|text| (Kind::NoQuorum, text)).collect()
}
