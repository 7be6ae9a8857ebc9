//! Keeps a plan from giving up a log on evidence that outdated facts would also explain.
//!
//! `recover` compares facts only with the directories of its own machine. In the facts of an earlier outage, the other
//! servers look as if they were restored from backups. A plan would then make the only server with new facts the only
//! voter, even if it is the one that is behind.
//!
//! Clocks can differ, so no time proves that facts are old or new. Each sign therefore leads to one question.

use cluster_recovery::{Action, Log, Plan, Question, Raft, Refusal, Step};
use serfsnap_files::output::escape::listed;

use super::case::Options;
use super::gather::NamedAgent;

/// The difference of two clocks that raises no doubt. A start, an election and a write take longer.
const CLOCK_SLACK_SECONDS: u64 = 1;
/// The time that an operator needs to collect the facts of all servers, at most.
const COLLECTION_SECONDS: u64 = 60 * 60;

const WAY_ON: &str = "run `serfsnap facts` again on every machine, and copy all files here";

/// Withdraws a plan that gives up a log on doubtful facts, unless the operator has answered for them.
pub(super) fn check(given: &[NamedAgent], options: &Options, plan: &mut Plan) {
    let servers: Vec<_> = given.iter().filter(|agent| agent.facts.is_server).collect();
    let emptied: Vec<_> =
        plan.steps.iter().filter(|it| sets_log_aside(it)).map(|it| it.agent).collect();
    let kept =
        given.iter().enumerate().filter(|(at, it)| it.facts.is_server && !emptied.contains(at));
    let newest = kept.filter_map(|(_, server)| server.facts.log()).max_by_key(|log| log.last);
    let has_remote = servers.iter().any(|server| server.directory.is_none());
    let Some(newest) = newest.filter(|_| has_remote) else { return };
    // The facts of this machine count, too, so that every machine refuses before the first one has changed a file.
    let in_files = || servers.iter().copied().filter(|server| server.has_facts_file);
    let has_peers = plan.steps.iter().any(|step| matches!(step.action, Action::WritePeers { .. }));
    let is_doubtful = (has_peers || !emptied.is_empty()) && options.back_to.is_none();
    let is_unasked = plan.is_any_order && !options.any_order;
    let early = files(in_files().filter(|it| servers.iter().any(|other| is_before(it, other))));
    let lagging: Vec<_> = in_files().filter(|server| lacks_confirmed(server, newest)).collect();
    let (fault, back_to) = if let Some(files) = early {
        let fault = format!(
            "the facts in {files} may be outdated: unless the clocks differ, another server has run since, or has \
             much newer facts"
        );
        if !is_doubtful {
            return plan.warnings.insert(0, format!("{fault}; {WAY_ON}"));
        }
        (fault, Some(newest.last.index))
    } else if is_doubtful && is_unasked && are_too_many(&lagging, newest) {
        let files = files(lagging.into_iter()).unwrap_or_default();
        let fault = format!(
            "the facts in {files} lack what a majority has stored, so they are from an earlier outage, or these \
             servers were restored"
        );
        (fault, None)
    } else {
        return;
    };
    plan.withdraw(
        Refusal::new(format!("{fault}; {WAY_ON}")).asking(Question::NewFacts { back_to }),
    );
    // They may be those of a cluster that no longer exists.
    plan.causes.clear();
    plan.warnings.clear();
}

fn sets_log_aside(step: &Step) -> bool {
    matches!(&step.action, Action::MoveAway { file } if file.ends_with("raft"))
}

/// Returns whether the facts of a server are older than the last sign of life of another one, whose log differs.
///
/// A server that runs without a leader writes only its term. So equal logs may be stopped and read one by one.
fn is_before(server: &NamedAgent, other: &NamedAgent) -> bool {
    let end = |agent: &NamedAgent| agent.facts.log().map(|log| log.last);
    // `recover` may have written an empty log.
    let written = other.machine.last_write.or(other.facts.details.raft.last_time);
    let written = written.filter(|_| other.facts.raft != Raft::Empty);
    let latest = written.max(other.time.map(|time| time.saturating_sub(COLLECTION_SECONDS)));
    let precedes = |time: Option<u64>, later| {
        time.is_some_and(|it| Some(it.saturating_add(CLOCK_SLACK_SECONDS)) < later)
    };
    // The file of the facts has the clock of this machine, even if their own is ahead.
    let is_file_older = other.directory.is_some() && precedes(server.file_time, written);
    end(server) != end(other) && (precedes(server.time, latest) || is_file_older)
}

/// Returns whether a voter has not heard of the election of the newest log's leader, or ends before its snapshot.
fn lacks_confirmed(server: &NamedAgent, newest: &Log) -> bool {
    let is_voter = newest.voters().any(|voter| server.facts.id.as_ref() == Some(&voter.id));
    let lags = |log: &Log| log.current_term < newest.last.term || Some(log.last) < newest.snapshot;
    is_voter && server.facts.log().is_some_and(lags)
}

/// Returns whether the other voters are no majority, so that Raft alone cannot have left these logs.
fn are_too_many(lagging: &[&NamedAgent], newest: &Log) -> bool {
    2 * lagging.len() >= newest.voters().count()
}

/// Lists the files of some agents, if there are any. One file can have several.
fn files<'a>(agents: impl Iterator<Item = &'a NamedAgent>) -> Option<String> {
    let mut labels: Vec<_> = agents.map(|agent| &agent.label).collect();
    labels.dedup();
    (!labels.is_empty()).then(|| listed(&labels, labels.len()))
}
