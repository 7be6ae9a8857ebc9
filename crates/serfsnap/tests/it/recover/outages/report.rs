//! The result of one outage, and the figures of many.

use std::fmt::{self, Write};
use std::path::PathBuf;
use std::time::Duration;

use test_support::Release;

use super::fault::Fault;
use super::operator::Operator;
use super::outage::{Feature, Outage, Round};
use super::plan::Plan;
use super::site::Site;
use super::tool;

/// The goal for random outages: at most this share is refused.
const REFUSED_PERCENT: usize = 3;

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a count of its own in the figures")]
pub(super) struct Report {
    pub(super) name: String,
    outage: Outage,
    verdict: String,
    /// The actions of the plan, each once.
    actions: Vec<String>,
    /// Whether the logs of the servers end at different entries.
    has_unequal_logs: bool,
    /// What `doctor` had to ask for.
    added: Vec<&'static str>,
    /// Whether no plan can help, and the tool has said why.
    pub(super) is_beyond_help: bool,
    pub(super) control: Option<Control>,
    /// The numbers of confirmed writes, of those that an intact log or snapshot had, and of those among them that are lost.
    pub(super) writes: [usize; 3],
    /// Whether servers that take writes have different keys in their own copies.
    pub(super) copies_differ: bool,
    /// The agents that exit after `recover`, and run on the directories that they had before.
    pub(super) broken_agents: Vec<&'static str>,
    /// Whether a leader was killed while a server caught up.
    pub(super) leader_has_crashed: bool,
    /// Whether servers that started at once had to be joined by hand.
    pub(super) was_apart: bool,
    /// Whether the plan had not printed the command for that join.
    pub(super) lacked_join: bool,
    pub(super) failure: Option<Failed>,
    pub(super) kept: Option<PathBuf>,
    pub(super) time: Duration,
}

/// What the agents do if they are started without a fix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Control {
    Serves,
    /// They serve, but some server does not count all as voters.
    LacksVoters,
    /// They do not serve, or have lost writes.
    Fails,
}

/// A failure with its description.
pub(super) type Failed = (Failure, String);

/// The reason why an outage does not count as recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    Refused,
    Circle,
    FalseOffer,
    FalseVerdict,
    NotServing,
    LacksVoters,
    LostWrites,
    CopiesDiffer,
    Exits,
    NothingLeft,
    WrongPlan,
    Test,
}

const FAILURES: [(Failure, &str); 12] = [
    (Failure::Refused, "refused with a cause"),
    (Failure::Circle, "an offered command leads to no plan"),
    (Failure::FalseOffer, "a map is offered under a true condition, and is false"),
    (Failure::FalseVerdict, "\"will serve\", but does not"),
    (Failure::NotServing, "plan carried out, but does not serve"),
    (Failure::LacksVoters, "takes writes, but a server is no voter at its present address"),
    (Failure::LostWrites, "a leader lacks writes that an intact log or snapshot had"),
    (Failure::CopiesDiffer, "takes writes, but the copies differ"),
    (Failure::Exits, "an agent exits because of recover"),
    (Failure::NothingLeft, "nothing was left to recover from, which is a fault of the generator"),
    (Failure::WrongPlan, "plan breaks a rule or is not carried out"),
    (Failure::Test, "the test has panicked"),
];

impl Report {
    pub(super) fn new(outage: &Outage) -> Self {
        Self {
            name: outage.name.clone(),
            outage: outage.clone(),
            verdict: "none".to_owned(),
            actions: Vec::new(),
            has_unequal_logs: false,
            added: Vec::new(),
            is_beyond_help: false,
            control: None,
            writes: [0; 3],
            copies_differ: false,
            broken_agents: Vec::new(),
            leader_has_crashed: false,
            was_apart: false,
            lacked_join: false,
            failure: None,
            kept: None,
            time: Duration::ZERO,
        }
    }

    pub(super) fn set_plan(&mut self, site: &Site<'_>, plan: &Plan, operator: &Operator) {
        plan.verdict().clone_into(&mut self.verdict);
        self.actions = plan.actions().iter().map(|(_, action)| (*action).to_owned()).collect();
        self.actions.sort_unstable();
        self.actions.dedup();
        self.has_unequal_logs = site.has_unequal_logs();
        self.added.extend(&operator.added);
    }

    /// Returns whether the outage fails the test. Only a random one may be refused.
    pub(super) fn has_failed(&self) -> bool {
        self.failure.is_some() && (!self.is(Failure::Refused) || self.outage.is_named())
    }

    fn serves(&self) -> bool {
        self.failure.is_none() && !self.is_beyond_help
    }

    fn is(&self, failure: Failure) -> bool {
        self.failure.as_ref().is_some_and(|(own, _)| *own == failure)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let result = self.failure.as_ref().map_or("ok".to_owned(), |(kind, _)| format!("{kind:?}"));
        write!(f, "{}: {result}: {}; verdict {}", self.name, self.outage, self.verdict)?;
        if !self.added.is_empty() {
            write!(f, " after {}", self.added.join(" and "))?;
        }
        write!(f, " [{}]", self.actions.join(" "))?;
        if let Some(control) = self.control {
            write!(f, "; control {control:?}")?;
        }
        let remarks = [
            (self.leader_has_crashed, "the leader has crashed"),
            (self.was_apart, "joined by hand"),
            (self.lacked_join, "the plan lacks that join"),
            (self.copies_differ, "the copies differ"),
            (!self.broken_agents.is_empty(), "an agent exits"),
        ];
        for (_, remark) in remarks.iter().filter(|(applies, _)| *applies) {
            write!(f, "; {remark}")?;
        }
        write!(f, "; {} writes; {} s", self.writes[0], self.time.as_secs())?;
        if let (Some((_, why)), Some(kept)) = (&self.failure, &self.kept) {
            write!(f, "\n    {}\n    kept in {}", why.trim_end(), kept.display())?;
        }
        Ok(())
    }
}

/// Returns whether the share of refusals meets the goal. A short run may have one.
pub(super) fn enough_serve(reports: &[Report]) -> bool {
    let refused = reports.iter().filter(|report| report.is(Failure::Refused)).count();
    refused <= (reports.len() * REFUSED_PERCENT / 100).max(1)
}

/// Returns a table of counts, with the names of the outages that were not recovered.
pub(super) fn figures(reports: &[Report]) -> String {
    let mut table = String::new();
    for (number, what) in kinds(reports).into_iter().chain(results(reports)) {
        writeln!(table, "{number:>6}  {what}").unwrap();
    }
    for (failure, what) in FAILURES {
        table += &row_with_names(reports, what, |report| report.is(failure));
    }
    table + &goal(reports)
}

/// Returns the rows that count the outages by what has happened.
fn kinds(reports: &[Report]) -> Vec<(usize, &'static str)> {
    let count = |counts: &dyn Fn(&Report) -> bool| reports.iter().filter(|r| counts(r)).count();
    let with = |counts: fn(Fault) -> bool| count(&|r| Round(&r.outage.faults).has(counts));
    let has = |feature| count(&|r| r.outage.has(feature));
    vec![
        (reports.len(), "outages"),
        (count(&|r| r.outage.release == Release::Nomad), "  on Nomad 1.6.3"),
        (count(&|r| r.outage.release == Release::CurrentNomad), "  on Nomad 1.11.3"),
        (count(&|r| r.outage.servers == 1), "  with one server"),
        (count(&|r| r.outage.servers == 2), "  with two servers"),
        (count(&|r| r.outage.servers == 5), "  with five servers"),
        (count(&|r| r.outage.faults.len() > 1), "  with several faults"),
        (with(Fault::exchanges_addresses), "  with exchanged addresses"),
        (
            count(&|r| r.outage.rounds().iter().any(|it| it.has_run_exchanged())),
            "    at which the agents ran",
        ),
        (with(|fault| fault == Fault::Rename), "  with new names"),
        (has(Feature::HostNames), "    that the hosts have, too"),
        (has(Feature::Pastes), "  with an operator who only pastes"),
        (with(Fault::restores_backup), "  with restored backups"),
        (with(|fault| fault == Fault::TermBackup), "  with backups of one term ago"),
        (with(|fault| fault == Fault::Outdate), "  with restored servers that have run"),
        (with(|fault| fault == Fault::Twin), "  with a clone that has taken writes"),
        (with(|fault| fault == Fault::FlipHeader), "  with a flipped bit in the newest header"),
        (with(|fault| fault == Fault::DeleteLogs), "  with writes after a deleted raft.db"),
        (with(|fault| matches!(fault, Fault::WrongPeers(_))), "  with a wrong peers.json"),
        (with(Fault::runs_agents), "  with agents that ran before the tool"),
        (with(|fault| fault == Fault::Bootstrap), "  with a server in bootstrap mode"),
        (with(|fault| matches!(fault, Fault::Damage(..))), "  with damaged files"),
        (with(|fault| fault == Fault::Recover), "  with a second outage"),
        (count(&|r| r.outage.flag_mistake().is_some()), "  with wrong flags at first"),
        (count(&|r| r.outage.resume().is_some()), "  with a recovery that stops half way"),
        (with(|fault| fault == Fault::HighTerm), "  with a server that has a high term"),
        (has(Feature::Boots), "  with a boot of all machines after recover"),
        (has(Feature::Rebuilds), "  with an empty machine at a lost address"),
        (with(|fault| fault == Fault::OldFolder), "  with facts of an earlier outage"),
        (with(|fault| fault == Fault::HalfUndo), "  with an undo that stops half way"),
        (has(Feature::Stutters), "  with each command twice"),
        (has(Feature::RepeatsLater), "  with the same command after new writes"),
        (has(Feature::UndoesLater), "  with the offered undo after new writes"),
        (has(Feature::StalestFirst), "  in which the stalest starts first"),
        (has(Feature::AtOnce), "  in which servers start at once"),
        (count(&|r| r.leader_has_crashed), "  in which the leader crashes while servers catch up"),
        (has(Feature::Secured), "  with ACLs and TLS"),
        (count(&|r| r.has_unequal_logs), "  with logs that end at different entries"),
    ]
}

/// Returns the rows that count the outages by how they have ended, and their writes.
fn results(reports: &[Report]) -> Vec<(usize, &'static str)> {
    let count = |counts: &dyn Fn(&Report) -> bool| reports.iter().filter(|r| counts(r)).count();
    let writes = |at: usize| reports.iter().map(|report| report.writes[at]).sum();
    let has_control = |r: &Report, control| r.control == Some(control);
    let does = |action: &str| count(&|r| r.failure.is_none() && r.actions.contains(&action.into()));
    let after = |answer| count(&|r| r.failure.is_none() && r.added.contains(&answer));
    vec![
        (count(&|r| r.is_beyond_help), "cannot be helped, and the tool says why"),
        (count(&Report::serves), "serve with their data"),
        (count(&|r| r.failure.is_none() && r.verdict == "serves"), "  as they are"),
        (does("write-peers"), "  with peers.json"),
        (does("empty-log"), "  with an empty log"),
        (after("--back-to"), "  from a snapshot"),
        (after("--config"), "  only with --config"),
        (after("--lost"), "  after doctor has asked for --lost"),
        (after("a filled-in map"), "  after doctor has asked for the whole map"),
        (after("a side"), "  after the choice of a side"),
        (after("--undo"), "  after an undo"),
        (count(&|r| r.serves() && r.was_apart), "  after a join by hand"),
        (count(&|r| r.serves() && r.lacked_join), "    that the plan had not printed"),
        (count(&|r| has_control(r, Control::Fails)), "controls fail without the steps"),
        (
            count(&|r| has_control(r, Control::LacksVoters)),
            "controls serve, but not all servers vote",
        ),
        (count(&|r| has_control(r, Control::Serves)), "controls serve without the steps"),
        (writes(0), "confirmed writes"),
        (writes(1), "  that an intact log or snapshot had"),
        (writes(2), "  of those are lost"),
    ]
}

/// Returns the rows by which a run is judged. An outage may count in several of them.
fn goal(reports: &[Report]) -> String {
    let mut table = [
        "\nThe goal\n".to_owned(),
        row_with_names(reports, "lose confirmed writes that an intact log had", |r| {
            r.writes[2] > 0
        }),
        row_with_names(reports, "have an offer that leads to no plan", |r| r.is(Failure::Circle)),
        row_with_names(reports, "have copies that differ", |r| r.copies_differ),
        row_with_names(reports, "have an agent that ran before recover and exits after it", |r| {
            !r.broken_agents.is_empty()
        }),
    ]
    .concat();
    let with = if tool::has_any_order() { "with" } else { "that want, but lack" };
    let parts = [
        (None, "in all"),
        (Some(true), &format!("{with} --any-order")),
        (Some(false), "without --any-order"),
    ];
    for (flag, what) in parts {
        let counts = |r: &&Report| flag.is_none_or(|it| it == r.outage.has(Feature::AnyOrder));
        let all = reports.iter().filter(counts).count();
        let serve = reports.iter().filter(counts).filter(|report| report.serves()).count();
        if let Some(share) = (1000 * serve).checked_div(all) {
            let (percent, tenth) = (share / 10, share % 10);
            writeln!(table, "{serve:>6}  serve, of {all} {what}: {percent}.{tenth} %").unwrap();
        }
    }
    table
}

fn row_with_names(reports: &[Report], what: &str, counts: impl Fn(&Report) -> bool) -> String {
    let names: Vec<_> = reports.iter().filter(|r| counts(r)).map(|r| r.name.as_str()).collect();
    format!("{:>6}  {what}  {}\n", names.len(), names.join(" "))
}
