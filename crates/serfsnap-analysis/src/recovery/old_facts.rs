//! Recognises the facts from before a recovery, which the operator still has after it.
//!
//! Beside a directory that is already mended, they give a plan for a cluster that may no longer exist. For example, s1
//! has its `peers.json`, and the old facts of s2 and s3 have none, so that plan would take the file away again.
//!
//! The clocks of two machines can differ, so the age of facts proves nothing. The journal keeps the facts themselves.

use cluster_recovery::{Facts, Plan, Refusal};
use serde::{Deserialize, Serialize};
use serfsnap_files::output::escape::listed;

use super::case::Case;
use super::gather::NamedAgent;

/// What to do if no agent has run since the recovery.
pub(super) const ADVICE: &str = "run the same `recover` on each machine that has not had it, and start the servers \
    as it says; for a new verdict, run `serfsnap facts` again on every machine, and copy all files here";

/// The facts of a server on another machine, whose files a recovery changes.
#[derive(Clone, Serialize, Deserialize)]
pub struct OldFacts {
    /// When they were gathered. Equal facts of another time show that the machine still has the old files.
    time: Option<u64>,
    pub(super) facts: Facts,
}

impl OldFacts {
    /// Returns those for the journal of an agent. Clients can be many, so they neither get nor give any.
    pub fn for_journal(case: &Case, agent: usize) -> Vec<Self> {
        if !case.given[agent].facts.is_server {
            return Vec::new();
        }
        let changed = case.plan.machines().into_iter().map(|other| &case.given[other]);
        changed
            .filter(|other| other.facts.is_server && other.directory.is_none())
            .map(|other| Self { time: other.time, facts: other.facts.clone() })
            .collect()
    }

    fn are_those_of(&self, agent: &NamedAgent) -> bool {
        // New facts of an interrupted recovery describe the old files, too.
        let is_before = agent.directory.is_none() && agent.machine.interrupted.is_none();
        is_before && agent.time == self.time && agent.facts == self.facts
    }
}

/// Withdraws a new plan that rests on old facts.
///
/// For `recover`, it only warns, because a second run with the same facts corrects a mistyped map.
pub(super) fn check(given: &[NamedAgent], is_for_recover: bool, plan: &mut Plan) {
    let Some((fault, own)) = given.iter().find_map(|own| Some((describe(given, own)?, own))) else {
        return;
    };
    if is_for_recover {
        plan.warnings.push(format!(
            "{fault}, and this is another plan; run `doctor` with new facts of every machine before you start any"
        ));
        return;
    }
    let again = "run `serfsnap facts` again on every machine, and copy all files here";
    let advice = if own.journal.is_some() { ADVICE } else { again };
    plan.withdraw(Refusal::new(format!("{fault}; {advice}")));
    // The recovery may have cured them.
    plan.causes.clear();
    plan.warnings.clear();
}

/// Names the given files that the newest recovery of a directory has used, if there are any.
fn describe(given: &[NamedAgent], own: &NamedAgent) -> Option<String> {
    let journal = own.journal.as_ref().or(own.past.as_ref())?;
    let is_old = |agent: &&NamedAgent| journal.old_facts.iter().any(|old| old.are_those_of(agent));
    let mut files: Vec<_> = given.iter().filter(is_old).map(|agent| &agent.label).collect();
    files.dedup();
    (!files.is_empty()).then(|| {
        let files = listed(&files, files.len());
        format!("the facts in {files} are from before `recover` ran here (plan {})", journal.plan)
    })
}
