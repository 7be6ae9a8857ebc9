//! Decides how a recovery goes on after an interruption.
//!
//! Until it is finished, a directory counts as having the files from before it, and `facts` prints these. With the same
//! inputs, `recover` then makes the same plan, and continues it.
//!
//! That plan is gone for good once another server has changed: it may have run, or have new facts after its own part of
//! the plan. The interrupted recovery is then *superseded*. The new plan is that for a directory on which it has never
//! run, and `recover` first puts the old files back. This loses nothing, because the server has not run since.

use std::path::Path;

use cluster_recovery::{Action, Plan, Refusal};
use serde::{Deserialize, Serialize};
use serfsnap_files::layout::UNDO_FOLDER;

use super::gather::NamedAgent;
use super::journal::Journal;
use super::progress::checksum;
use super::undo_record::{undo_advice, undo_command, undo_commands};

/// An unfinished recovery that has changed a directory, so that its facts are not those of its present files.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Interrupted {
    /// The id of its plan.
    plan: String,
    /// The name of its folder.
    folder: String,
}

impl NamedAgent {
    /// Gives an agent the facts from before its unfinished recovery, and returns the journal of that.
    pub fn rewind(&mut self) -> Option<Journal> {
        let journal = self.journal.take_if(|journal| journal.after.is_none())?;
        self.machine.interrupted = (!journal.before.matches(&self.facts)).then(|| Interrupted {
            plan: journal.plan.clone(),
            folder: journal.folder.file_name().unwrap_or_default().to_string_lossy().into(),
        });
        self.facts = journal.before.clone();
        Some(journal)
    }
}

/// Rewinds the agents whose recovery is superseded, and returns the number and the journal of each.
pub(super) fn supersede(given: &mut [NamedAgent]) -> Vec<(usize, Journal)> {
    let is_due = |agent: &usize| {
        given[*agent].journal.as_ref().is_some_and(|journal| is_superseded(journal, given))
    };
    let due: Vec<_> = (0..given.len()).filter(is_due).collect();
    due.into_iter().filter_map(|agent| Some((agent, given[agent].rewind()?))).collect()
}

/// Says of each interrupted recovery what a new plan does with it, or withdraws a plan that would leave it half done.
pub(super) fn check(given: &[NamedAgent], plan: &mut Plan) {
    for (agent, given) in given.iter().enumerate() {
        let Some(interrupted) = given.machine.interrupted.as_ref().filter(|it| it.plan != plan.id)
        else {
            continue;
        };
        let directory =
            given.directory.as_deref().unwrap_or_else(|| Path::new(&given.facts.directory));
        let undo = undo_command(&directory.join(UNDO_FOLDER).join(&interrupted.folder));
        let fault = format!(
            "the facts of {} are from before a recovery that was interrupted there (plan {})",
            given.label, interrupted.plan
        );
        // A copy between two machines is a step by hand.
        let changes =
            |action: &Action| action.file().is_some() && !matches!(action, Action::Copy { .. });
        if plan.steps.iter().any(|step| step.agent == agent && changes(&step.action)) {
            plan.warnings.push(format!("{fault}; `recover` first puts its old files back"));
        } else if plan.refusal.is_some() {
            plan.warnings
                .push(format!("{fault}; `{undo}` on {} puts its old files back", given.facts.host));
        } else {
            plan.withdraw(Refusal::new(format!(
                "{fault}, and this plan would leave that half done; finish it with its own flags, or undo it on {} \
                 alone, with `{undo}`, and then ask again with new facts",
                given.facts.host
            )));
        }
    }
}

/// Says how to go on after an interrupted recovery that is not superseded, and whose plan is not that of this command.
pub(super) fn refusal(given: &[NamedAgent], journal: &Journal) -> Refusal {
    if journal.needs_undo() {
        // The recovery may have finished in some of the directories.
        let all = given.iter().flat_map(|given| given.journal.iter().chain(&given.past));
        let same = all.filter(|other| other.plan == journal.plan);
        return Refusal::new(undo_advice(same.map(|other| other.folder.as_path())));
    }
    let all = given.iter().filter_map(|given| given.journal_of(&journal.plan));
    let unfinished = all.filter(|other| other.after.is_none()).map(|other| other.folder.as_path());
    Refusal::new(format!(
        "an earlier recovery was interrupted (plan {}), and this command has another plan; run it again with the same \
         arguments and version, or undo it on this machine alone, with {}, and then ask again with new facts",
        journal.plan,
        undo_commands(unfinished)
    ))
}

/// Returns whether a recovery is unfinished, and some given server is not as it was for the plan.
fn is_superseded(journal: &Journal, given: &[NamedAgent]) -> bool {
    let has_changed = |server: &NamedAgent| {
        let facts = server.journal_of(&journal.plan).map_or(&server.facts, |own| &own.before);
        facts.is_server && !journal.servers.contains(&checksum(facts))
    };
    journal.after.is_none()
        && !journal.needs_undo()
        && !journal.servers.is_empty()
        && given.iter().any(has_changed)
}
