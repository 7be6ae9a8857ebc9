//! Decides which logs can be trusted, and whether they tell one history.

use super::draft::Draft;
use super::election;
use super::lost::Lost;
use super::{Action, Kind};
use crate::facts::Raft;
use crate::log::{Log, Position};

/// Refuses an unknown layout, and sets damaged logs aside.
pub(super) fn check_readable(draft: &mut Draft<'_>) -> Result<(), String> {
    for at in 0..draft.agents.len() {
        let (facts, title) = (draft.agents[at].facts, draft.title(at));
        match &facts.raft {
            Raft::Unknown(why) => {
                return Err(format!("the Raft data of {title} has an unknown layout: {why}"));
            }
            // A log that is being written can look damaged.
            Raft::Damaged(why) if !facts.is_running => {
                draft.cause(Kind::RaftData, format!("{title} has damaged Raft data: {why}"));
                draft.discard_log(at);
            }
            Raft::Empty if facts.is_server => {
                let text =
                    format!("{title} has no Raft data, so it must not take part in an election");
                draft.cause(Kind::RaftData, text);
            }
            _ => {}
        }
    }
    if draft.newest().is_none() && draft.agents.iter().any(|agent| agent.facts.is_server) {
        return Err(
            "no server here has Raft data that can be read; add the directories or facts of the \
                    other servers, or begin a new cluster and restore a backup"
                .into(),
        );
    }
    Ok(())
}

/// Refuses logs that contradict each other, unless the operator has given up one side.
pub(super) fn settle(draft: &mut Draft<'_>, lost: &Lost) -> Result<(), String> {
    let given_up: Vec<_> =
        lost.agents.iter().filter(|at| draft.agents[**at].log.is_some()).collect();
    if let Some(at) = given_up.first()
        && contradiction(draft).is_none()
    {
        return Err(format!(
            "{} is named by --lost, but its log is intact and may have writes that no other has; leave out --lost",
            draft.title(**at)
        ));
    }
    for &at in given_up {
        let text = format!(
            "{} is named as lost, so its writes since the split are given up",
            draft.title(at)
        );
        draft.cause(Kind::RaftData, text);
        draft.discard_log(at);
    }
    if let Some(what) = contradiction(draft) {
        return Err(format!(
            "{what}; do not start or join both sides: check the paths, or choose the side whose data counts, and \
             name each server of the other with --lost"
        ));
    }
    if draft.newest().is_none() && !lost.agents.is_empty() {
        return Err("--lost names every server; keep the side whose data counts".into());
    }
    Ok(())
}

/// Asks to stop a server without data from beginning a cluster of its own.
pub(super) fn forbid_bootstrap(draft: &mut Draft<'_>) {
    for at in 0..draft.agents.len() {
        let agent = &draft.agents[at];
        if agent.log.is_none() && agent.config().is_some_and(|config| config.bootstraps_alone) {
            let text = format!("{} would begin an empty cluster of its own", draft.title(at));
            draft.cause(Kind::Configuration, text);
            let text = "Remove bootstrap and bootstrap_expect from its configuration";
            draft.step(at, Action::Configure, text.into());
        }
    }
}

/// Describes two logs that Raft alone cannot have written.
fn contradiction(draft: &Draft<'_>) -> Option<String> {
    let logs = draft.logs();
    let pairs = logs.iter().flat_map(|one| logs.iter().map(move |other| (one, other)));
    pairs.filter(|(one, other)| one.0 != other.0).find_map(|(&(a, one), &(b, other))| {
        let (first, second) = (draft.title(a), draft.title(b));
        let is_newest = draft.newest().is_some_and(|newest| newest.last == one.last);
        let is_shared = |id: &String| other.ever_known().any(|server| server.id == *id);
        if is_newest && !one.ever_known().any(|server| is_shared(&server.id)) {
            return Some(format!("{first} and {second} have no server in common, so they are of two clusters"));
        }
        if let Some(index) = fork(one, other) {
            return Some(format!("the logs of {first} and {second} contradict each other at or before entry {index}"));
        }
        let can_split = one.last != other.last && election::are_rivals(draft, a, b);
        can_split.then(|| format!("{first} and {second} can each be elected by other servers, as after a peers.json on only one side"))
    })
}

/// Returns an index up to which the logs should be equal, but are not.
fn fork(one: &Log, other: &Log) -> Option<u64> {
    let differing = one.blocks.iter().find(|a| {
        other.blocks.iter().any(|b| (a.first, a.last) == (b.first, b.last) && a.sum != b.sum)
    });
    if let Some(block) = differing {
        return Some(block.last.index);
    }
    // A snapshot has only committed entries, which every later leader keeps.
    let end = one.snapshot?;
    let overwrites = |entry: &Position| entry.term > end.term && entry.index <= end.index;
    let is_overwritten = other.terms.iter().chain([&other.last]).any(overwrites);
    // A `peers.json` changes the servers without an entry, and ends the log there. The other log went on without it.
    let (ours, theirs) =
        (one.configurations.iter().find(|ours| ours.at == end), other.configurations.first());
    let is_unlogged = ours.zip(theirs).is_some_and(|(ours, theirs)| {
        theirs.at.index <= end.index && theirs.servers != ours.servers
    });
    let went_on = other.last.index > end.index && other.last.term >= end.term;
    let went_together = one.last.term == other.last.term && one.last.term > end.term;
    (is_overwritten || is_unlogged && went_on && !went_together).then_some(end.index)
}
