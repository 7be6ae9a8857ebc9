//! Decides which logs a server can start with, and gives up the smallest damaged piece of the others.

use super::draft::{Agent, Draft};
use super::{Action, Kind, Refusal, emptying, keys, new_cluster, salvage};
use crate::facts::Raft;

/// Refuses an unknown layout, and sets damaged logs aside.
///
/// A server whose log is damaged loses its whole `raft`, also an intact snapshot: with the snapshot alone it would vote
/// for logs that lack writes which it has confirmed.
pub(super) fn check_readable(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    new_cluster::refuse(draft)?;
    let salvage = salvage::consider(draft);
    for at in 0..draft.agents.len() {
        let (facts, title) = (draft.agents[at].facts, draft.title(at));
        match &facts.raft {
            // A client does not read the `raft` that is left from its time as a server.
            _ if !facts.is_server => {}
            Raft::Unknown(why) => {
                return Err(Refusal::new(format!(
                    "the Raft data of {title} has an unknown layout: {why}"
                )));
            }
            // A log that is being written can look damaged.
            Raft::Damaged(why) if !facts.is_running => {
                draft.cause(Kind::RaftData, format!("{title} has damaged Raft data: {why}"));
                if draft.agents[at].log.is_none() {
                    draft.discard_log(at);
                }
            }
            Raft::Empty if !draft.choices.any_order => {
                let text =
                    format!("{title} has no Raft data, so it must not take part in an election");
                draft.cause(Kind::RaftData, text);
            }
            _ => {}
        }
    }
    let servers: Vec<_> = draft.agents.iter().filter(|agent| agent.facts.is_server).collect();
    if draft.newest().is_some() || servers.is_empty() {
        return salvage;
    }
    let is_damaged = servers.iter().any(|agent| agent.facts.raft != Raft::Empty);
    let fault = if is_damaged {
        "the given logs are damaged, and no snapshot is intact"
    } else {
        "no server here has Raft data"
    };
    Err(Refusal::new(format!(
        "{fault}; only if no other server has a log or a snapshot either, begin a new cluster and restore a backup{}{}",
        keys::for_restore(draft.product),
        salvage::plain_start(draft, 0)
    )))
}

/// Moves damaged snapshots away from the logs that stay.
pub(super) fn set_snapshots_aside(draft: &mut Draft<'_>) {
    for (at, _) in draft.logs() {
        let title = draft.title(at);
        for folder in &draft.agents[at].facts.details.raft.damaged_snapshots {
            let text =
                format!("{title} has a damaged snapshot in {folder}, and can start without it");
            draft.cause(Kind::RaftData, text);
            draft.move_away(at, folder);
        }
    }
}

/// Asks to take a server without data out of the bootstrap mode, if it would begin a cluster of its own or stay outside.
///
/// A leader adds no server in that mode while another one is in it, as the clone of a lone server is.
pub(super) fn forbid_bootstrap(draft: &mut Draft<'_>) {
    let bootstraps = |agent: &Agent<'_>| agent.config().is_some_and(|it| it.bootstraps_alone);
    for at in 0..draft.agents.len() {
        let agent = &draft.agents[at];
        if agent.log.is_some() || !bootstraps(agent) {
            continue;
        }
        let keeps_mode = |other: &Agent<'_>| other.log.is_some() && bootstraps(other);
        let harm = if emptying::has_term(draft, agent) {
            let is_second = draft.agents.iter().any(keeps_mode);
            is_second.then_some("would be a second server in bootstrap mode, which no leader adds")
        } else {
            Some("would begin an empty cluster of its own")
        };
        if let Some(harm) = harm {
            let text = format!("{} {harm}", draft.title(at));
            draft.cause(Kind::Configuration, text);
            let text = "Remove bootstrap and bootstrap_expect from its configuration";
            draft.step(at, Action::Configure, text.into());
        }
    }
}
