//! Causes one outage, follows the tool, and checks its verdict by starting the agents.
//!
//! The test reads the logs and snapshots with code of its own, in `remains.rs`, before the tool runs. Every
//! confirmed write that it finds there must be on every server afterwards, and so must those that a damaged header
//! or a deleted `raft.db` has hidden. The operator can give up hidden writes, or those of one side of a fork, but
//! only with an offer that names the loss.
//!
//! An outage also fails if an offered command leads to no plan, if the servers' own copies differ, or if an agent
//! exits that runs on its directory from before `recover`. The summary ends with these four counts, which must be
//! 0, and with the share of clusters that serve. `doctor` may refuse at most 3 % of the random outages, or one in a
//! short run; any other outage that does not serve fails the test. An outage fails, too, if a map that is offered
//! under a true condition is false, or if `doctor` has anything to change after `recover`, on any machine. A
//! cluster counts as serving only if each server is a voter at its present address.

use std::collections::BTreeSet;
use std::fs;
use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use test_support::{Agent, OLD_KEYS, Release, holds_within};

use super::fault::Fault;
use super::load::PREFIX;
use super::operator::Operator;
use super::outage::{Expect, Feature, Outage, Resume, Round};
use super::plan::Plan;
use super::remains::Remains;
use super::report::{Control, Failed, Failure, Report};
use super::site::Site;
use super::{afterwards, start, stored};
use crate::common::copy_directory;

/// Limits the waits for a recovered cluster. A leader compares its voters with gossip once a minute.
const RECOVERY: Duration = Duration::from_secs(100);

#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    /// The time for which the agents first run without the steps that `doctor` asks for.
    pub(super) control: Option<Duration>,
    /// Whether the facts and the plan of a recovered outage replace the stored ones.
    pub(super) stores: bool,
    pub(super) prints_logs: bool,
}

/// A cluster that serves.
struct Served {
    keys: Vec<String>,
    all_vote: bool,
}

pub(super) fn run(outage: &Outage, options: Options) -> Report {
    let started = Instant::now();
    let mut site = Site::new(outage);
    let mut report = Report::new(outage);
    let result = panic::catch_unwind(AssertUnwindSafe(|| check(&mut site, options, &mut report)));
    report.failure = result.map_or_else(
        |panic| Some((Failure::Test, panic.downcast_ref().cloned().unwrap_or_default())),
        Result::err,
    );
    site.stop_all();
    report.leader_has_crashed = site.leader_has_crashed;
    (report.was_apart, report.lacked_join) = (site.was_apart, site.lacked_join);
    report.time = started.elapsed();
    if report.failure.is_some() {
        report.kept = Some(keep(&site));
        if options.prints_logs {
            test_support::print_logs(site.cluster.root());
        }
    }
    report
}

fn check(site: &mut Site<'_>, options: Options, report: &mut Report) -> Result<(), Failed> {
    site.form();
    let rounds = site.outage.rounds();
    let (last, earlier) = rounds.split_last().unwrap();
    for round in earlier {
        site.cause_outage(*round);
        recover(site, Options { control: None, stores: false, ..options }, None, report)?;
    }
    site.cause_outage(*last);
    // A tool without `--any-order` has another plan, and is judged only by the result.
    let has_flags = site.outage.has(Feature::AnyOrder) == site.outage.gets_any_order();
    let operator = recover(site, options, site.outage.expect.filter(|_| has_flags), report)?;
    if report.is_beyond_help { Ok(()) } else { go_on(site, &operator, report) }
}

/// Gives the commands of a recovery that the operator may still paste when the cluster has taken new writes.
fn go_on(site: &mut Site<'_>, operator: &Operator, report: &mut Report) -> Result<(), Failed> {
    let [undoes, repeats] =
        [Feature::UndoesLater, Feature::RepeatsLater].map(|habit| site.outage.has(habit));
    if !undoes && !repeats {
        return Ok(());
    }
    let due = afterwards::stop(site);
    if undoes
        && let lost = afterwards::undo(site, &due)
        && let Some(key) = lost.first()
    {
        report.writes[2] += lost.len();
        return Err((Failure::LostWrites, format!("the undo drops {}, such as {key}", lost.len())));
    }
    if repeats {
        site.save();
        if let Some(plan) = afterwards::repeat(site, operator)? {
            // The faults are mended, so the operator has no reason to keep an order.
            site.round = Round(&[]);
            start_and_judge(site, &plan, due, report)?;
        }
    }
    Ok(())
}

/// Follows the tool until the cluster serves, and checks that it has every write that it can have.
fn recover(
    site: &mut Site<'_>,
    options: Options,
    expect: Option<Expect>,
    report: &mut Report,
) -> Result<Operator, Failed> {
    let wrong = |why: String| (Failure::WrongPlan, why);
    if site.remains.values().all(|remains| remains.end.is_none()) {
        return Err((Failure::NothingLeft, "no log and no snapshot is intact".to_owned()));
    }
    if let Some(key) = site.dropped.first() {
        report.writes[2] = site.dropped.len();
        return Err((Failure::LostWrites, format!("after a slip, a leader lacks {key}")));
    }
    let mut operator = Operator::new(site);
    operator.recover_with_wrong_flags(site).map_err(wrong)?;
    if site.round.has(|fault| fault == Fault::Abandon) {
        operator.undo(site).map_err(wrong)?;
    }
    site.save();
    operator.try_offers(site).map_err(|why| (Failure::Circle, why))?;
    let plan = operator.consult(site);
    report.set_plan(site, &plan, &operator);
    operator.check_moves(site, &plan).map_err(|why| (Failure::FalseOffer, why))?;
    if !site.is_unchanged() {
        return Err(wrong("doctor has changed a file".to_owned()));
    }
    let is_refused = plan.verdict() == "unknown";
    if is_refused && (operator.recover(site).is_ok() || !site.is_unchanged()) {
        return Err(wrong("recover acts although doctor cannot judge".to_owned()));
    }
    if matches!(expect, Some(Expect::Names(word)) if plan.gives_up_because_of(word)) {
        report.is_beyond_help = true;
        return Ok(operator);
    } else if is_refused {
        return Err((Failure::Refused, plan.refusal().to_owned()));
    }
    let stores = options.stores && site.outage.flag_mistake().is_none();
    let facts = stores.then(|| stored::collect(site, &operator, &plan));
    let mut due = site.due_writes(&operator);
    if plan.verdict() != "serves" {
        report.control = options.control.map(|limit| control(site, limit, &due));
    }
    let earlier = site.load.confirmed().len();
    let done = match site.outage.resume() {
        Some(resume) => operator.recover_twice(site, resume),
        None => operator.recover(site),
    };
    let done = done.map_err(wrong)?;
    due.extend(site.load.confirmed().split_off(earlier));
    // A broken rule is reported last, so that it does not hide a loss.
    let rules = check_recover(site, &operator, &plan, &done);
    let repeated = site.outage.has(Feature::Repeats).then(|| operator.recover(site));
    let done = repeated.transpose().map_err(wrong)?.unwrap_or(done);
    let advice = if site.outage.has(Feature::AsksAgain) { operator.doctor(site) } else { done };
    if advice.verdict() == "unknown" {
        return Err(wrong(format!("after recover: {}", advice.refusal())));
    }
    start_and_judge(site, &advice, due, report)?;
    rules.map_err(wrong)?;
    check_expectation(site, &operator, &plan, expect.unwrap_or(Expect::Any)).map_err(wrong)?;
    if plan.has_action("write-peers") && can_elect(site, &plan) {
        return Err(wrong("it writes peers.json although an election can be won".to_owned()));
    }
    if let Some(facts) = facts {
        stored::write(site.outage, &facts);
    }
    Ok(operator)
}

/// Checks that `recover` has `done` the plan of `doctor`, no more and no less.
fn check_recover(
    site: &Site<'_>,
    operator: &Operator,
    plan: &Plan,
    done: &Plan,
) -> Result<(), String> {
    // After an earlier run, `recover` may repeat the plan of its journal.
    let has_run = site.outage.flag_mistake().is_some()
        || site.round.has(|fault| matches!(fault, Fault::Interrupt | Fault::HalfUndo));
    // With new facts, the plan has only the steps that are left.
    let is_whole = site.outage.resume().is_none_or(|resume| resume == Resume::OldFacts);
    if is_whole && !has_run && !done.equals(plan) {
        return Err(format!("recover has another plan than doctor: {:?}", done.actions()));
    }
    if is_whole && !done.changes_files() && !site.is_unchanged() {
        return Err("recover has changed a file without a step".to_owned());
    }
    let mut again = operator.doctor_everywhere(site).into_iter();
    if let Some(again) = again.find(|again| again.verdict() == "unknown" || again.changes_files()) {
        return Err(format!("after recover: {:?} {}", again.actions(), again.refusal()));
    }
    if site.outage.gets_any_order() || plan.0["any_order"] == true {
        let end = |name: &&str| Remains::read(&site.cluster[name].raft_dir()).end;
        let ends: BTreeSet<_> = site.servers().iter().filter_map(end).collect();
        if ends.len() > 1 {
            return Err(format!("a plan for any order has left logs that end at {ends:?}"));
        }
    }
    Ok(())
}

/// Starts the agents, and checks that none exits, and that all have the same keys, among them those that are `due`.
///
/// The report gets each of these harms, and the error is the worst one.
fn start_and_judge(
    site: &mut Site<'_>,
    plan: &Plan,
    mut due: BTreeSet<String>,
    report: &mut Report,
) -> Result<(), Failed> {
    let earlier = site.load.confirmed().len();
    site.exited.clear();
    let started = start::start(site, plan).map_err(|why| (Failure::NotServing, why));
    let served = started.and_then(|()| settle(site, RECOVERY));
    site.notice_exits();
    due.extend(site.load.confirmed().split_off(earlier));
    let lost = match &served {
        Ok(served) => due.iter().filter(|key| !served.keys.contains(key)).cloned().collect(),
        Err(_) => examine_copies(site, &due, report),
    };
    report.writes = [site.load.confirmed().len(), due.len(), lost.len()];
    let exited = site.exited.clone();
    if !exited.is_empty() {
        site.stop_all();
        report.broken_agents = exited.iter().copied().filter(|it| site.ran_before(it)).collect();
    }
    if let Some(key) = lost.first() {
        return Err((Failure::LostWrites, format!("{} writes, such as {key}", lost.len())));
    } else if let Some(name) = report.broken_agents.first() {
        return Err((Failure::Exits, format!("{name} exits, but runs on its old directory")));
    }
    let served =
        exited.first().map_or(served, |it| Err((Failure::NotServing, format!("{it} exits"))));
    let served = served.map_err(|(failure, why)| match failure {
        _ if report.copies_differ => (Failure::CopiesDiffer, why),
        Failure::NotServing if plan.verdict() == "serves" => (Failure::FalseVerdict, why),
        _ => (failure, why),
    })?;
    let why = "a server is no voter at its present address";
    served.all_vote.then_some(()).ok_or_else(|| (Failure::LacksVoters, why.to_owned()))
}

/// Compares the own copies of the servers that take writes, and returns the confirmed keys that a leader lacks.
fn examine_copies(
    site: &Site<'_>,
    due: &BTreeSet<String>,
    report: &mut Report,
) -> BTreeSet<String> {
    let servers = site.running_servers().into_iter().map(|name| &site.cluster[name]);
    let copy = |server: &Agent| {
        let keys = [server.own_keys(PREFIX)?, server.own_keys("old/")?].concat();
        site.note(&format!("{} has {} keys", server.node_name, keys.len()));
        Some((server.raft().0 == "Leader", BTreeSet::from_iter(keys)))
    };
    let copies: Vec<_> = servers.filter(|it| it.put("probe", "last")).filter_map(copy).collect();
    report.copies_differ = copies.iter().any(|(_, keys)| *keys != copies[0].1);
    let is_lost = |key: &String| copies.iter().any(|(leads, keys)| *leads && !keys.contains(key));
    due.iter().cloned().chain(OLD_KEYS.map(str::to_owned)).filter(is_lost).collect()
}

/// Starts the agents without any fix, and then restores their directories.
fn control(site: &mut Site<'_>, limit: Duration, due: &BTreeSet<String>) -> Control {
    let served = start_as_they_are(site, limit);
    site.stop_all();
    site.restore();
    match served {
        Ok(served) if due.iter().any(|key| !served.keys.contains(key)) => Control::Fails,
        Ok(served) if served.all_vote => Control::Serves,
        Ok(_) => Control::LacksVoters,
        Err(_) => Control::Fails,
    }
}

fn start_as_they_are(site: &mut Site<'_>, limit: Duration) -> Result<Served, Failed> {
    match site.start_all(true).first() {
        Some(name) => Err((Failure::NotServing, format!("{name} exits at its start"))),
        None => settle(site, limit),
    }
}

/// Waits until the cluster serves.
///
/// It checks again when the voters are final, because a leader that has moved may serve and then remove itself.
fn settle(site: &mut Site<'_>, limit: Duration) -> Result<Served, Failed> {
    site.serves_within(limit)?;
    let all_vote = holds_within(limit, || site.all_vote());
    Ok(Served { keys: site.serves_within(limit)?, all_vote })
}

fn check_expectation(
    site: &Site<'_>,
    operator: &Operator,
    plan: &Plan,
    expect: Expect,
) -> Result<(), String> {
    let found = match plan.verdict() {
        _ if operator.back_to.is_some() => Expect::Salvage,
        _ if operator.kept.is_some() => Expect::Sides,
        _ if plan.has_action("write-peers") => Expect::Peers,
        "serves" => Expect::Healthy,
        _ if plan.steps().next().is_none() => Expect::Order,
        _ => Expect::Steps,
    };
    // Even a clean stop may leave one server an entry ahead.
    let fits = match (expect, found) {
        (Expect::Healthy, Expect::Order) => site.has_unequal_logs(),
        (Expect::Steps, Expect::Peers) => {
            site.has_unequal_logs()
                && (site.round.has(Fault::moves) || plan.0["restored"] == "shown")
        }
        _ => expect == found || expect == Expect::Any,
    };
    let warnings = plan.0["warnings"].as_array().unwrap();
    match warnings.first().filter(|_| expect == Expect::Healthy) {
        _ if !fits => Err(format!("the plan is {found:?}, not {expect:?}")),
        Some(warning) => Err(format!("a healthy cluster gets the warning {warning}")),
        None => Ok(()),
    }
}

/// Returns whether the faults certainly leave a quorum that can safely elect a leader without `peers.json`.
fn can_elect(site: &Site<'_>, plan: &Plan) -> bool {
    let (outage, round) = (site.outage, site.round);
    // Agents that have run with a fault may have removed voters, or applied a `peers.json`.
    let has_run = round.has(Fault::runs_agents) || outage.rounds().len() > 1;
    // A server may have to stay without a vote, so that a stale log cannot win.
    let is_risky =
        round.has(Fault::exchanges_addresses) || round.has(Fault::moves) && site.has_unequal_logs();
    // Nomad dials the old address of a voter. Consul finds it, but removes it for a moment, and then needs the others.
    // A leader of fewer than three servers would keep its old address.
    let minds_moves = outage.release != Release::Consul
        || round.has(Fault::may_destroy_log)
        || outage.servers < 3;
    let hit = round.hit(|fault| fault.may_destroy_log() || fault.moves() && minds_moves).len();
    let spares_quorum =
        hit == 0 || 2 * hit < outage.servers && !round.has(Fault::may_change_voters);
    // A plan for any order empties stale logs, too.
    let empties_more = plan.0["any_order"] == true && site.has_unequal_logs();
    spares_quorum && !empties_more && !has_run && !is_risky && !round.has(Fault::restores_backup)
}

/// Copies the directories and the logs to a place that outlasts the test.
fn keep(site: &Site<'_>) -> PathBuf {
    let all = Path::new(env!("CARGO_TARGET_TMPDIR")).join("outages");
    let kept = all.join(&site.outage.name);
    fs::create_dir_all(all).unwrap();
    if kept.exists() {
        fs::remove_dir_all(&kept).unwrap();
    }
    copy_directory(site.cluster.root(), &kept);
    kept
}
