//! Makes a start order needless: after the steps, every server that can stand for election has the newest log.
//!
//! Each other server is [emptied](super::emptying), and takes the data of the leader. That has three consequences:
//!
//! - An emptied server votes for anyone. So no stale log may be left anywhere, and each server that any list of Raft
//!   names must be given or named as lost.
//! - While it catches up, it has a part of the log, and can stand again. If the leader dies just then, two such voters
//!   elect each other and erase the rest. So they must never be a majority, or else the newest get a `peers.json`.
//! - Until all machines are done, stale logs remain. So the oldest goes first: its server would have voted for the
//!   others anyway.

use super::draft::{Agent, Draft, listed};
use super::lost::{self, Lost};
use super::{Action, Kind, Plan, Refusal, election, gossip};
use crate::log::{Configuration, Log, Server};

/// Sets every stale log aside, and returns the servers for a `peers.json` if the newest logs need one.
pub(super) fn decide(
    draft: &mut Draft<'_>,
    lost: &Lost,
    newest: &Log,
) -> Result<Option<Vec<Server>>, Refusal> {
    let absent = lost::require_every_server(draft, lost)?;
    let lacks_majority = !has_seen_majority(draft, newest);
    if lacks_majority {
        lost::require_named(draft, lost)?;
        lost::warn_of_lost_writes(draft, newest);
    }
    for at in draft.stale() {
        election::set_aside(draft, at, "could win an election");
    }
    for agent in draft.agents.iter_mut().filter(|agent| agent.lacks_log()) {
        // The others must be able to contact it, or it stays alone if it starts first.
        agent.is_early = agent.name.is_some() && agent.gossip.is_some();
    }
    explain(draft, newest, &absent);
    let fresh = draft.fresh();
    let obstacle = election::obstacle(draft, newest).map(|text| (Kind::NoQuorum, text));
    let can_lead = fresh.iter().any(|at| election::can_lead(draft, *at, &fresh));
    let danger = "servers without the newest log could elect each other while they catch up";
    let reasons = match obstacle {
        Some(obstacle) => vec![obstacle],
        None if lacks_majority => election::lacking_votes(draft, newest),
        None if could_outvote(draft, newest) => vec![(Kind::RaftData, danger.to_owned())],
        None if can_lead => match election::old_address(draft, newest) {
            Some(reason) => vec![reason],
            None => return Ok(None),
        },
        None if 2 * fresh.len() <= newest.voters().count() => {
            vec![(Kind::RaftData, "the servers with the newest log are not a majority".to_owned())]
        }
        None => election::lacking_votes(draft, newest),
    };
    election::peers_file(draft, reasons).map(Some)
}

/// Returns whether servers that catch up could elect one of themselves.
///
/// They pass through every list of the log. For example, s1 has begun the cluster alone. With only its first entries,
/// it is the only voter that it knows.
pub(super) fn could_outvote(draft: &Draft<'_>, newest: &Log) -> bool {
    let fresh = draft.fresh();
    let is_fresh = |voter: &Server| draft.holder(voter).is_some_and(|at| fresh.contains(&at));
    let others = draft.agents.iter().enumerate();
    let others = others.filter(|(at, agent)| agent.facts.is_server && !fresh.contains(at));
    let others: Vec<_> = others.map(|(_, agent)| agent).collect();
    // The answer to a request does not say which server gave it.
    let may_answer = |voter: &&Server| {
        let has_left =
            draft.holder(voter).is_some_and(|at| !draft.agents[at].is_at(&voter.address));
        let is_there =
            |agent: &&Agent<'_>| agent.is_at(&voter.address) || (agent.rpc.is_none() && has_left);
        !is_fresh(voter) || others.iter().any(is_there)
    };
    let may_stand = |voter: &Server| {
        let is_member = newest.servers().iter().any(|member| member.id == voter.id);
        !is_fresh(voter) && (is_member || others.iter().any(|agent| agent.has_id(&voter.id)))
    };
    let is_exposed = |list: &Configuration| {
        let voters = || list.servers.iter().filter(|server| server.is_voter);
        voters().any(may_stand) && 2 * voters().filter(may_answer).count() > voters().count()
    };
    draft.fresh_agents().filter_map(|agent| agent.log).any(|log| {
        // A leader that still has entry 1 sends all entries. Any other begins with its snapshot.
        let has_first_list = log.configurations.last().is_some_and(|list| list.at.index == 1);
        let from = log.snapshot.filter(|_| !has_first_list).map_or(0, |end| end.index);
        let has_unknown_lists =
            !has_first_list && log.terms.first().is_some_and(|first| first.index == 1);
        (has_unknown_lists && !others.is_empty())
            || log.configurations.iter().filter(|list| list.at.index >= from).any(is_exposed)
    })
}

/// Sorts the steps so that a recovery which stops half way gives no stale log a vote that it did not have.
///
/// A damaged log comes after all stale ones, because its server could not vote before.
pub(super) fn sort_steps(draft: &mut Draft<'_>) {
    let mut ranks = vec![(false, None); draft.agents.len()];
    for agent in &draft.agents {
        let stale = agent.facts.log().filter(|_| agent.is_discarded).map(|log| log.last);
        ranks[agent.number] = (stale.is_none(), stale);
    }
    let places = draft.places();
    draft.plan.steps.sort_by_key(|step| {
        // A stale log goes before a repair lets its server start.
        let moves_log = matches!(&step.action, Action::MoveAway { file } if file.ends_with("raft"));
        (ranks[step.agent], places[step.agent], !moves_log && step.empty_log_term.is_none())
    });
}

/// Returns a warning if this plan for any order still empties a log, although an earlier one has emptied another.
pub(super) fn half_done(plan: &Plan) -> Option<String> {
    let steps = plan.steps.iter().filter(|step| step.empty_log_term.is_some());
    let members = steps.filter_map(|step| plan.agents.iter().find(|it| it.agent == step.agent));
    let titles = listed(members.map(|member| &member.title));
    (!titles.is_empty()).then(|| {
        format!(
            "a recovery with --any-order is not done on {titles}, so a start in any order can erase writes; ask again \
             with --any-order"
        )
    })
}

/// Returns whether the logs of a majority were compared, now or by the recovery that has emptied them.
///
/// Otherwise a confirmed write can be missing from all of them.
fn has_seen_majority(draft: &Draft<'_>, newest: &Log) -> bool {
    let is_seen = |voter: &&Server| {
        draft.holder(voter).is_some() || lost::has_compared(draft, voter, newest.last)
    };
    newest.voters().filter(is_seen).count() >= newest.majority()
}

/// Names the conditions of the plan. `absent` are the servers that are named as lost, and not given.
fn explain(draft: &mut Draft<'_>, newest: &Log, absent: &[&Server]) {
    if !absent.is_empty() {
        let absent: Vec<_> = absent.iter().map(|server| lost::missing(draft, server)).collect();
        let (its, it) = if absent.len() == 1 { ("its", "it") } else { ("their", "they") };
        draft.plan.warnings.push(format!(
            "{} must stay off until {its} raft folder and {its} node-id are gone, or {it} can erase newer writes",
            lost::described(draft, &absent)
        ));
    }
    if draft.agents.iter().any(Agent::lacks_log) {
        // A new machine in the place of a lost one could begin an empty cluster with the emptied servers.
        draft.plan.missing_start_later =
            absent.iter().any(|gone| newest.servers().iter().any(|server| server.id == gone.id));
        let fresh = listed(draft.fresh_agents().map(Agent::title));
        draft.plan.warnings.push(format!(
            "until the others have caught up, the data is only on {fresh}, and `doctor` has not loaded it; keep the \
             folders serfsnap-recover until then"
        ));
    }
    let has_no_seeds = |agent: &Agent<'_>| {
        agent.facts.is_server && agent.config().is_none_or(|config| config.retry_join.is_empty())
    };
    if draft.agents.iter().filter(|agent| agent.facts.is_server).count() > 2
        && draft.agents.iter().any(has_no_seeds)
    {
        draft.plan.warnings.push(format!(
            "without retry_join, servers that start in the same second can miss each other in gossip; that loses no \
             data; to mend it, {}",
            gossip::join_advice(draft)
        ));
    }
}
