//! Gives servers an empty log, and remembers the logs that a recovery has kept.
//!
//! A server with only a term knows no voters, so it cannot stand for election. It also begins no cluster of its own,
//! which it would do without any `raft.db`: three of five servers with `bootstrap_expect = 3` are enough for that.
//!
//! An empty log has forgotten its votes, and must not give a term a second leader. So its term is one above that of each
//! server that keeps its log. In the later terms, those servers can elect a leader among themselves, as every plan
//! requires. So the vote of an empty log makes no leader possible that is impossible without it.
//!
//! Its term is also above those of the logs that move away, unless that needs more than [`MAX_LEAD`] further terms.
//! A leader steps down for each answer with a higher term, but does not adopt that term, and a server without entries
//! never stands and so never passes it on. For example, s3 was cut off, and has reached term 300. With an empty log of
//! that term, it would depose each leader of s1 and s2 for half an hour.

use super::draft::{Agent, Draft, listed};
use super::{Kind, Question, Refusal, lists};
use crate::details::Emptied;
use crate::facts::{Facts, Product};
use crate::log::{Position, Store};

/// The number of further terms by which an empty log may be ahead. Each costs an election, which takes about six
/// seconds by default. In return, the new entries count as newer than those of a log that is put back.
const MAX_LEAD: u64 = 2;
/// The `bootstrap_expect` of a server whose configuration shows none. A flag may set it, and this is the usual value.
const USUAL_BOOTSTRAP_EXPECT: u64 = 3;

/// Returns whether a recovery for any order has emptied a server, which has not caught up since.
pub(super) fn is_for_any_order(facts: &Facts) -> bool {
    facts.details.raft.emptied.as_ref().is_some_and(|emptied| emptied.is_any_order)
}

/// Refuses if the log on which a recovery relied is gone, and a log that it has kept is now the newest.
///
/// This comes before every other way out, because a snapshot or a new cluster would give up what these logs have.
/// If the kept logs are no newer than those that are left, an undo would bring nothing back, so this only warns.
pub(super) fn require_newest(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let best = draft.agents.iter().filter_map(|agent| agent.stored).map(|log| log.last).max();
    let is_needed = |emptied: &Emptied| emptied.kept > best && Some(emptied.newest) > best;
    let keepers = draft.agents.iter().filter(|agent| kept(agent).is_some());
    let mut keepers: Vec<_> = keepers.collect();
    // An undo must begin with the newest log.
    keepers.sort_by_key(|agent| std::cmp::Reverse(kept(agent)));
    let ends = keepers
        .iter()
        .filter_map(|agent| Some(format!("{} up to entry {}", agent.title(), kept(agent)?.index)));
    let ends = listed(ends);
    if keepers.iter().filter_map(|agent| agent.emptied.as_ref()).any(is_needed) {
        let numbers = keepers.iter().map(|agent| agent.number).collect();
        return Err(Refusal::new(format!(
            "the newest log is not here or is damaged, but a recovery has kept the old log of {ends}; add the server \
             with the newest log, or else undo that recovery on every server, and ask again"
        )).asking(Question::KeptLogs(numbers)));
    }
    let relied_on = draft.agents.iter().filter_map(|agent| Some(agent.emptied.as_ref()?.newest));
    if let Some((wanted, best)) = relied_on.max().zip(best).filter(|(wanted, best)| wanted > best) {
        draft.plan.warnings.push(format!(
            "a recovery has relied on a log up to entry {} of term {}, but the newest here ends at entry {} of term \
             {}; the later writes are lost unless you add that log or put it back",
            wanted.index, wanted.term, best.index, best.term
        ));
    } else if !keepers.is_empty() {
        draft.plan.warnings.push(format!(
            "serfsnap-recover still has the old log of {ends}; if the newest log does not load, undo that recovery"
        ));
    }
    Ok(())
}

/// Plans an empty log for each server whose `raft` moves away, and for each without a log that [needs](is_due) one.
pub(super) fn give_empty_logs(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let Some(newest) = draft.newest() else { return Ok(()) };
    let (kept, all) = (highest_kept_term(draft), highest_term(draft.agents.iter()));
    let term = if all <= kept.saturating_add(MAX_LEAD) { all } else { kept }.saturating_add(1);
    let is_any_order = draft.choices.any_order;
    let mut emptied = Vec::new();
    for at in 0..draft.agents.len() {
        let agent = &draft.agents[at];
        let (facts, title) = (agent.facts, draft.title(at));
        if !agent.is_discarded && !is_due(draft, agent) {
            continue;
        }
        if !is_possible(draft, at) {
            if is_any_order {
                return Err(Refusal::new(format!(
                    "{title} needs an empty log, but Nomad with raft/wal does not use the one that `recover` can \
                     write; these servers need a start order"
                )).asking(Question::OtherStart));
            }
            continue;
        }
        if !agent.is_discarded {
            let text = match agent.stored_term() {
                own if is_too_high(draft, own) => {
                    format!(
                        "{title} has an empty log of term {own}, for which each leader would step down"
                    )
                }
                _ => format!("{title} has no Raft data, and could begin an empty cluster"),
            };
            draft.cause(Kind::RaftData, text);
            if facts.details.raft.store.is_some() {
                draft.discard_log(at);
            }
        }
        draft.write_empty_log(at, term);
        let own = Emptied {
            folder: String::new(),
            kept: facts.log().map(|log| log.last),
            newest: newest.last,
            is_any_order,
            address: draft
                .in_raft(at)
                .and_then(|listed| lists::with_rpc_port(draft, at, listed).ok()),
        };
        // A second recovery must not hide the better log of the first one.
        let earlier = draft.agents[at].emptied.take().filter(|earlier| earlier.kept > own.kept);
        draft.agents[at].emptied = Some(match earlier {
            Some(Emptied { folder, kept, .. }) => Emptied { folder, kept, ..own },
            None => own,
        });
        emptied.push(at);
    }
    warn_of_new_store(draft, &emptied);
    Ok(())
}

/// Returns whether a server would use an empty `raft.db`. Consul does so whatever its configuration says.
pub(super) fn is_possible(draft: &Draft<'_>, at: usize) -> bool {
    draft.product == Product::Consul || !uses_wal(draft, at)
}

/// Says which of these servers change from `raft/wal` to `raft.db`.
pub(super) fn warn_of_new_store(draft: &mut Draft<'_>, emptied: &[usize]) {
    let changed = emptied.iter().filter(|at| uses_wal(draft, **at));
    let changed = listed(changed.map(|at| draft.title(*at)));
    if !changed.is_empty() {
        draft.plan.warnings.push(format!(
            "{changed} will use raft.db in place of raft/wal from now on, whatever the configuration says; to change \
             back once the cluster serves, stop one server at a time, and start it without its raft folder"
        ));
    }
}

/// Says which servers may get the data as a snapshot of Raft, which an older version cannot always load.
///
/// No file shows the version of an agent. A `peers.json` leaves only a snapshot, so then the stale servers get one, too.
pub(super) fn warn_of_versions(draft: &mut Draft<'_>, has_peers_file: bool) {
    let newest = draft.newest().map(|log| log.last);
    let is_stale = |agent: &Agent<'_>| agent.log.is_some_and(|log| Some(log.last) < newest);
    let takers = draft.titles(|agent| agent.lacks_log() || (has_peers_file && is_stale(agent)));
    if !takers.is_empty() {
        draft.plan.warnings.push(format!(
            "{takers} may not load the data with an older version of {} than that of {}; finish any upgrade first",
            draft.product.name(),
            listed(draft.fresh_agents().map(Agent::title))
        ));
    }
}

/// Returns whether a server cannot begin a cluster of its own after the steps, although it has no entries.
pub(super) fn has_term(draft: &Draft<'_>, agent: &Agent<'_>) -> bool {
    let mut steps = draft.plan.steps.iter().filter(|step| step.agent == agent.number);
    steps.any(|step| step.empty_log_term.is_some()) || agent.stored_term() > 0
}

/// Returns whether a server without a log needs an empty one, although its `raft` could stay.
fn is_due(draft: &Draft<'_>, agent: &Agent<'_>) -> bool {
    if !agent.lacks_log() {
        false
    } else if is_too_high(draft, agent.stored_term()) {
        true
    } else if draft.choices.any_order {
        !has_empty_log(draft, agent)
    } else {
        agent.stored_term() == 0 && could_begin_cluster(draft, agent)
    }
}

/// Returns whether an empty log of this term would depose too many leaders.
fn is_too_high(draft: &Draft<'_>, term: u64) -> bool {
    term > highest_kept_term(draft).saturating_add(1 + MAX_LEAD)
}

/// Returns whether enough servers have no term to begin an empty cluster with this one, if they boot before the others.
fn could_begin_cluster(draft: &Draft<'_>, agent: &Agent<'_>) -> bool {
    let is_blank = |it: &&Agent<'_>| it.lacks_log() && !it.is_discarded && it.stored_term() == 0;
    let configured = agent.config().and_then(|config| config.details.bootstrap_expect);
    let needed = configured.filter(|servers| *servers > 0).unwrap_or(USUAL_BOOTSTRAP_EXPECT);
    draft.agents.iter().filter(is_blank).count() as u64 >= needed
}

/// Returns whether a server already has an empty log that is as good as a new one.
///
/// The newest server may have run alone since, which raises its term, but gives no vote to this one.
fn has_empty_log(draft: &Draft<'_>, agent: &Agent<'_>) -> bool {
    let Some(newest) = draft.newest() else { return false };
    let emptied = agent.facts.details.raft.emptied.as_ref();
    let is_waiting = emptied.is_some_and(|emptied| emptied.newest == newest.last);
    let needed = if is_waiting { newest.last.term } else { highest_kept_term(draft) };
    agent.stored_term() >= needed.max(1)
}

/// Returns the highest term of the servers that start with a log.
fn highest_kept_term(draft: &Draft<'_>) -> u64 {
    // The store of a salvaged server is replaced, and gets the term of its snapshot.
    let intact = draft.agents.iter().filter(|agent| agent.log.is_some() && !agent.is_salvaged());
    highest_term(intact).max(draft.newest().map_or(0, |newest| newest.last.term))
}

fn highest_term<'a>(agents: impl Iterator<Item = &'a Agent<'a>>) -> u64 {
    let servers = agents.filter(|agent| agent.facts.is_server);
    let terms = servers.flat_map(|agent| {
        let stored = agent.facts.details.raft.ballot.as_ref().map(|ballot| ballot.term);
        [stored, agent.stored.map(|log| log.current_term.max(log.last.term))]
    });
    terms.flatten().max().unwrap_or_default()
}

/// Returns whether a server uses `raft/wal`. If neither its files nor its configuration show that, the others do.
fn uses_wal(draft: &Draft<'_>, at: usize) -> bool {
    let store = |agent: &Agent<'_>| {
        let found = agent.facts.details.raft.store.or(agent.stored.map(|log| log.store));
        found.or_else(|| agent.config()?.details.store)
    };
    let has_wal = |agent: &Agent<'_>| store(agent) == Some(Store::Wal);
    let agent = &draft.agents[at];
    let is_configured =
        agent.config().is_some_and(|config| config.details.store == Some(Store::Wal));
    has_wal(agent)
        || (draft.product == Product::Nomad && is_configured)
        || (store(agent).is_none() && draft.agents.iter().any(has_wal))
}

fn kept(agent: &Agent<'_>) -> Option<Position> {
    agent.emptied.as_ref()?.kept
}
