//! Asks for consent if a damaged header hides a write that no other log has.
//!
//! BoltDB keeps two headers, and writes them in turn. If the newer one is damaged, it uses the older one without a
//! message, so the server starts without its last write, although it may have confirmed that write.

use super::draft::{Agent, Draft};
use super::{Fallback, Kind, Question, Refusal, lost};
use crate::details::LostHeader;
use crate::log::{Log, Store};

/// Refuses to go on from the newest log without the hidden writes, unless the operator has given them up.
pub(super) fn require_consent(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let Some(newest) = draft.newest() else { return Ok(()) };
    let hides_write = |agent: &Agent<'_>| {
        let is_given_up = agent.is_discarded && lost::is_named(draft, agent);
        lost_header(agent).filter(|_| !is_given_up).is_some_and(|header| match header.last {
            Some(last) => last > newest.last,
            None => !have_others_all(draft, newest),
        })
    };
    let (titles, index) = (draft.titles(hides_write), newest.last.index);
    let Some(hit) = draft.agents.iter().find(|agent| hides_write(agent)) else { return Ok(()) };
    if draft.choices.back_to == Some(index) {
        if draft.plan.salvaged.is_none() {
            draft.plan.warnings.push(format!("all writes after entry {index} are lost"));
        }
        return Ok(());
    }
    let is_wal = hit.facts.details.raft.store == Some(Store::Wal);
    let file = if is_wal { "raft/wal/wal-meta.db" } else { "raft/raft.db" };
    let time = draft.fresh_agents().find_map(|agent| agent.facts.details.raft.last_time);
    // The damaged file is one of BoltDB with either store, and needs no steps by hand.
    let (agent, folder, store) = (hit.number, file.to_owned(), Store::Bolt);
    let fallback = Box::new(Fallback { agent, folder, at: newest.last, time, store });
    draft.cause(Kind::RaftData, format!("a header of {file} is damaged on {titles}"));
    Err(Refusal::new(format!(
        "a start can silently drop the last write of {titles}, and nothing shows that another log has it; add any \
         other server; or else, to lose all writes after entry {index}, use --back-to {index}"
    )).asking(Question::BackTo { fallback, give_up: None }))
}

/// Returns whether the logs with intact headers have every confirmed write: they include the newest log, and a server
/// of each majority.
fn have_others_all(draft: &Draft<'_>, newest: &Log) -> bool {
    let is_whole = |agent: &Agent<'_>| agent.facts.log().is_some() && lost_header(agent).is_none();
    let others = newest.voters().filter(|voter| {
        !draft.agents.iter().any(|agent| agent.has_id(&voter.id) && is_whole(agent))
    });
    others.count() < newest.majority() && draft.fresh_agents().any(is_whole)
}

/// Returns the lost header of a server whose log can be read in spite of it.
fn lost_header(agent: &Agent<'_>) -> Option<LostHeader> {
    let facts = agent.facts;
    facts.details.raft.lost_header.filter(|_| facts.is_server && facts.log().is_some())
}
