//! Says whether a server has lost data that it had confirmed, or that only the operator can know.
//!
//! Raft is safe in any start order as long as each server still has what it has stored. A kill often leaves one server
//! ahead, with entries that no client saw confirmed. But the files look the same if the others were restored from
//! backups, and then these entries were confirmed.

use super::draft::{Agent, Draft, listed};
use super::lost::{self, Lost};
use super::{Kind, Missing, Restored, order};
use crate::log::Log;

pub(super) const WRONG_ID: &str = "a node id is lost or copied, so other files may be, too";

/// Explains a start order that needs no `peers.json`. It comes after the order, so that it sees the logs that move away.
///
/// `winner` is the newest stale log that could win without the order.
pub(super) fn explain(draft: &mut Draft<'_>, lost: &Lost, newest: &Log, winner: Option<&Log>) {
    let unseen = unseen(draft, lost);
    let hint = has_wrong_id(draft).then_some(WRONG_ID);
    let trace = evidence(draft, lost, newest, winner).or(hint);
    if !unseen.is_empty() {
        draft.plan.warnings.extend(lost::about_demoted(draft, &unseen));
        let unseen = lost::described(draft, &unseen);
        draft
            .plan
            .not_checked
            .push(format!("the Raft data of {unseen}; the others are a majority"));
        draft.plan.warnings.push(format!(
            "if a server was restored, {unseen} may have newer writes, which these servers would erase; then add the \
             output of `serfsnap facts` there before you start any"
        ));
    }
    let is_whole = draft.agents.iter().all(|agent| !agent.lacks_log());
    draft.plan.restored = match trace {
        _ if winner.is_none() && unseen.is_empty() && is_whole => None,
        Some(_) => Some(Restored::Shown),
        // The steps set a log aside, whatever the answer.
        None if !is_whole => None,
        None => Some(Restored::Ask),
    };
    let Some(winner) = winner else { return };
    let fresh = listed(draft.fresh_agents().map(Agent::title));
    let behind = draft.titles(|agent| agent.stored.is_some_and(|log| log.last <= winner.last));
    let text = if draft.plan.restored == Some(Restored::Ask) {
        format!(
            "the log of {fresh} is ahead of {behind}, as after many crashes, and as after a restore"
        )
    } else {
        format!(
            "a leader could be elected that has only the log of {behind}, and lacks entry {} of term {}",
            newest.last.index, newest.last.term
        )
    };
    draft.cause(Kind::RaftData, text);
    draft.plan.warnings.extend(trace.map(|trace| format!("the order matters: {trace}")));
}

/// Returns whether `doctor` asks the question now, or may do so once the steps have mended a node id.
pub(super) fn may_be_asked(draft: &Draft<'_>) -> bool {
    match draft.plan.restored {
        Some(Restored::Shown) => has_wrong_id(draft) && !draft.agents.iter().any(Agent::lacks_log),
        answer => answer.is_some(),
    }
}

/// Describes what shows that a server has lost data.
pub(super) fn evidence(
    draft: &Draft<'_>,
    lost: &Lost,
    newest: &Log,
    winner: Option<&Log>,
) -> Option<&'static str> {
    let has_no_log = |agent: &Agent<'_>| agent.facts.is_server && agent.facts.log().is_none();
    // A snapshot has only confirmed entries.
    if winner.is_some_and(|winner| newest.snapshot.is_some_and(|end| end > winner.last)) {
        Some("a snapshot shows that the older logs lack confirmed writes")
    } else if is_term_forgotten(draft, newest) {
        Some(
            "most servers have never heard of the newest term, so they were restored from backups, or their facts are \
             outdated",
        )
    } else if draft.stale().into_iter().any(|at| order::has_forgotten_election(draft, at)) {
        Some(
            "a server has forgotten an election in which it stood, so it was restored from a backup",
        )
    } else if draft.plan.missing.len() > unseen(draft, lost).len()
        || draft.agents.iter().any(has_no_log)
    {
        Some("the newest entries may have been confirmed by a server whose log is gone")
    } else if draft.agents.iter().any(|agent| agent.facts.details.raft.lost_header.is_some()) {
        Some("a log has a damaged header, so it may lack a write that its server has confirmed")
    } else {
        None
    }
}

/// Returns the voters that were neither given nor named as lost.
fn unseen(draft: &Draft<'_>, lost: &Lost) -> Vec<Missing> {
    lost::unnamed(draft, lost).into_iter().filter(|voter| !lost::is_given(draft, voter)).collect()
}

/// Returns whether too few voters remember the term of the newest entry.
///
/// A majority has elected the leader of that term, and each of them stored the term before it voted. For example, the
/// log of s3 ends in term 7, but s1 and s2 are in term 5. At least one of them had stored term 7, and has lost it. A
/// voter whose log is not here may remember.
fn is_term_forgotten(draft: &Draft<'_>, newest: &Log) -> bool {
    let may_remember = newest.voters().filter(|voter| {
        let log = draft.agents.iter().find(|agent| agent.has_id(&voter.id));
        log.and_then(|agent| agent.facts.log())
            .is_none_or(|log| log.current_term >= newest.last.term)
    });
    may_remember.count() < newest.majority()
}

fn has_wrong_id(draft: &Draft<'_>) -> bool {
    draft.plan.causes.iter().any(|cause| cause.kind == Kind::NodeId)
}
