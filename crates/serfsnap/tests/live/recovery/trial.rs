//! Causes one outage, follows the tool, and checks its verdict by starting the agents.

use std::fs;
use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use test_support::{Product, holds_within};

use super::fault::Fault;
use super::operator::{Operator, Plan};
use super::outage::{Expect, Outage};
use super::report::{Control, Failure, Report};
use super::site::{Site, copy};
use super::stored;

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
    report.time = started.elapsed();
    if report.failure.is_some() {
        report.kept = Some(keep(&site));
        if options.prints_logs {
            test_support::print_logs(site.cluster.root());
        }
    }
    report
}

fn check(
    site: &mut Site<'_>,
    options: Options,
    report: &mut Report,
) -> Result<(), (Failure, String)> {
    let wrong = |why: String| (Failure::WrongPlan, why);
    site.cause_outage();
    let mut operator = Operator::new(site);
    let plan = operator.consult(site);
    report.set_plan(&plan, &operator);
    if !site.is_unchanged() {
        return Err(wrong("doctor has changed a file".to_owned()));
    }
    if plan.verdict() == "unknown" {
        if operator.recover(site, &plan).is_ok() || !site.is_unchanged() {
            return Err(wrong("recover acts although doctor cannot judge".to_owned()));
        }
        return Err((Failure::Refused, plan.refusal().to_owned()));
    }
    let facts = options.stores.then(|| stored::collect(site, &operator, &plan));
    let (keys, all_vote) = if plan.verdict() == "serves" {
        start_as_they_are(site, RECOVERY).map_err(|why| (Failure::FalseVerdict, why))?
    } else {
        report.control = options.control.map(|limit| control(site, limit));
        operator.recover(site, &plan).map_err(wrong)?;
        let again = operator.doctor(site);
        if again.verdict() == "unknown" || again.changes_files() {
            return Err(wrong(format!("after recover: {:?} {}", again.actions(), again.refusal())));
        }
        let served = plan.start(site).and_then(|()| settle(site, RECOVERY));
        served.map_err(|why| (Failure::NotServing, why))?
    };
    report.lacks_voters = !all_vote;
    let surviving = site.surviving_writes();
    let lost: Vec<_> = surviving.iter().filter(|key| !keys.contains(key)).collect();
    report.writes = [site.load.confirmed().len(), surviving.len(), lost.len()];
    if let Some(key) = lost.first() {
        return Err((Failure::LostWrites, format!("{} writes, such as {key}", lost.len())));
    }
    check_plan(site.outage, &plan).map_err(wrong)?;
    if let Some(facts) = facts {
        stored::write(site.outage, &facts);
    }
    Ok(())
}

/// Starts the agents without any fix, and then restores their directories.
fn control(site: &mut Site<'_>, limit: Duration) -> Control {
    let served = start_as_they_are(site, limit);
    site.stop_all();
    site.restore();
    match served {
        Ok((_, true)) => Control::Serves,
        Ok((_, false)) => Control::LacksVoters,
        Err(_) => Control::Fails,
    }
}

fn start_as_they_are(site: &mut Site<'_>, limit: Duration) -> Result<(Vec<String>, bool), String> {
    match site.start_all().first() {
        Some(name) => Err(format!("{name} exits at its start")),
        None => settle(site, limit),
    }
}

/// Waits until the cluster serves, and returns its keys and whether all servers vote.
///
/// It checks again when the voters are final, because a leader that has moved may serve and then remove itself.
fn settle(site: &mut Site<'_>, limit: Duration) -> Result<(Vec<String>, bool), String> {
    site.serves_within(limit)?;
    let all_vote = holds_within(limit, || site.all_vote());
    Ok((site.serves_within(limit)?, all_vote))
}

/// Checks that the plan is the expected one, and that it has no `peers.json` if an election can be won.
fn check_plan(outage: &Outage, plan: &Plan) -> Result<(), String> {
    let found = match plan.verdict() {
        "serves" => Expect::Serves,
        _ if plan.writes_peers() => Expect::Peers,
        _ => Expect::Steps,
    };
    if let Some(expect) = outage.expect.filter(|expect| ![found, Expect::Any].contains(expect)) {
        return Err(format!("the plan is {found:?}, not {expect:?}"));
    }
    // Nomad dials the old address of a voter. Consul finds it, but removes it for a moment, and then needs the others.
    let minds_moves =
        outage.product == Product::Nomad || !outage.hit(Fault::destroys_log).is_empty();
    let takes_votes = |fault: Fault| fault.destroys_log() || fault == Fault::Move && minds_moves;
    // Agents that have run with a fault may have removed voters, or applied a `peers.json`.
    let has_run = outage.faults.iter().any(|(fault, _)| *fault == Fault::Restart);
    if found == Expect::Peers && outage.spares_quorum(takes_votes) && !has_run {
        return Err("it writes peers.json although an election can be won".to_owned());
    }
    Ok(())
}

/// Copies the directories and the logs to a place that outlasts the test.
fn keep(site: &Site<'_>) -> PathBuf {
    let all = Path::new(env!("CARGO_TARGET_TMPDIR")).join("outages");
    let kept = all.join(&site.outage.name);
    fs::create_dir_all(all).unwrap();
    if kept.exists() {
        fs::remove_dir_all(&kept).unwrap();
    }
    copy(site.cluster.root(), &kept);
    kept
}
