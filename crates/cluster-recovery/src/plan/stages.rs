//! The order in which the stages of a plan run.

use super::draft::{Agent, Draft, FirstJudgement};
use super::lost::{self, Lost};
use super::{
    Refusal, addresses, any_order, election, emptying, files, gossip, headers, history, ids, keys,
    lists, logs, salvage, startup, terms,
};
use crate::log::Server;

/// Runs the stages of a plan, each of which adds causes and steps to the draft. An error is a refusal.
///
/// A refusal has no steps, but it keeps the causes that were found before it. So the faults of single machines are
/// looked for as early as possible, and the operator learns of them in the first run.
pub(super) fn run_stages(draft: &mut Draft<'_>) -> Result<Lost, Refusal> {
    // The files of each machine.
    files::metadata(draft);
    startup::check(draft)?;
    emptying::require_newest(draft)?;
    terms::check_begun_again(draft)?;
    terms::give_up_other_side(draft);
    logs::check_readable(draft)?;
    // No stage for Raft needs the keys, and a doubt about the data is the more urgent one. For example, with a tie
    // between two keyrings and with forked logs, the refusal is about the fork. So this refusal waits.
    let keyrings_checked = keys::keyrings(draft);

    // Which server of Raft each directory belongs to, and where it will run.
    ids::restore(draft)?;
    let mut lost = if let Some(first) = draft.first {
        repeat_places(first, draft)
    } else {
        addresses::locate(draft)?;
        lost::resolve(draft)?
    };

    // Which log becomes that of the cluster.
    choose_history(draft, &mut lost)?;
    let peers = plan_election(draft, &lost)?;
    headers::require_consent(draft)?;
    if let Some(first) = draft.first {
        repeat_order(first, draft);
    }
    terms::check_election(draft, peers.as_deref())?;
    keyrings_checked?;

    // What depends on which servers keep their logs, and on their turns.
    emptying::give_empty_logs(draft)?;
    emptying::warn_of_versions(draft, peers.is_some());
    ids::renew(draft, peers.as_deref());
    lists::warn(draft);
    addresses::warn_of_return(draft);
    logs::forbid_bootstrap(draft);
    keys::keystore(draft);
    gossip::connect(draft, &lost)?;
    startup::start_join::check(draft, &lost);
    startup::owners(draft);
    Ok(lost)
}

/// Leaves only logs of one history in the draft. If a snapshot stands in for a damaged log, the cluster goes back to it.
fn choose_history(draft: &mut Draft<'_>, lost: &mut Lost) -> Result<(), Refusal> {
    if draft.agents.iter().any(Agent::is_salvaged) {
        salvage::go_back(draft, lost)
    } else {
        history::settle(draft, &lost.with_logs(draft))
    }
}

/// Plans the election and the files in each `raft` that stays. Returns the servers of a `peers.json`, if one is needed.
///
/// The election decides which logs stay, so their files are checked after it, but also if it ends in a refusal. For
/// example, s1 is given alone, and has a leftover `peers.json`. The plan asks for the other voters, and still reports
/// the file, with which s1 would take writes alone at its next start.
fn plan_election(draft: &mut Draft<'_>, lost: &Lost) -> Result<Option<Vec<Server>>, Refusal> {
    let decision = match draft.newest() {
        // Only clients were given.
        None => Ok(None),
        Some(newest) => {
            draft.plan.missing = lost::missing_voters(draft);
            let decide = if draft.choices.any_order { any_order::decide } else { election::decide };
            decide(draft, lost, newest)
        }
    };
    let peers = match &decision {
        Ok(peers) => peers.as_deref(),
        Err(_) => None,
    };
    terms::change_snapshots(draft);
    logs::set_snapshots_aside(draft);
    files::peers(draft, peers);
    decision
}

/// Gives each agent the name and the addresses of the first judgement, and returns its lost servers.
fn repeat_places(first: &FirstJudgement, second: &mut Draft<'_>) -> Lost {
    for agent in &mut second.agents {
        let judged = &first.agents[agent.number];
        (agent.name, agent.rpc, agent.gossip) =
            (judged.name.clone(), judged.rpc.clone(), judged.gossip.clone());
    }
    Lost { ids: first.lost_ids.clone(), ..Lost::default() }
}

/// Gives each agent its turn of the first judgement.
fn repeat_order(first: &FirstJudgement, second: &mut Draft<'_>) {
    for agent in &mut second.agents {
        agent.waits = first.agents[agent.number].waits;
    }
    second.plan.restored = first.restored;
}
