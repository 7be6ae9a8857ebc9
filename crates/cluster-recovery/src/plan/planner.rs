//! The functions that make a plan from facts.

use std::collections::BTreeSet;

use super::boot::Danger;
use super::draft::{Draft, listed};
use super::kept::Lowering;
use super::stages::run_stages;
use super::{
    Choices, Circumstances, Plan, Refusal, any_order, emptying, history, lost, outcome, outside,
    stand_ins,
};
use crate::details::Details;
use crate::facts::Facts;

/// The result of one run of the stages.
struct Judgement {
    plan: Plan,
    /// The changes of snapshots after which the stages must run again.
    lowering: Option<Lowering>,
    /// Why the plan must not rely on its start order.
    danger: Option<Danger>,
}

impl Plan {
    /// Judges the agents, each given as a label for people and its facts, with the default [`Choices`].
    ///
    /// The steps depend neither on the order nor on the labels, so every machine arrives at the same plan.
    /// The caller must carry out [`Step::empty_log_term`](super::Step::empty_log_term).
    /// Facts that are not [current](Facts::is_current) get a refusal.
    /// If only a snapshot is left, this refuses and asks [`Question::BackTo`](super::Question::BackTo).
    #[must_use]
    pub fn new(agents: &[(&str, &Facts)], circumstances: Circumstances<'_>) -> Self {
        Self::with_empty_logs(Choices::default(), agents, circumstances)
    }

    /// Judges the agents as [`new`](Self::new) does, but may give up all writes after the entry `index`.
    ///
    /// The index must be one that a refusal has named.
    #[must_use]
    pub fn back_to(
        index: u64,
        agents: &[(&str, &Facts)],
        circumstances: Circumstances<'_>,
    ) -> Self {
        let choices = Choices { back_to: Some(index), ..Choices::default() };
        Self::with_empty_logs(choices, agents, circumstances)
    }

    /// Judges the agents as [`new`](Self::new) does, with the operator's choices.
    ///
    /// In every plan, a server whose `raft` moves away gets an empty log, with which it cannot begin a cluster of its
    /// own. The exception is Nomad with `raft/wal`, which would not use that log.
    #[must_use]
    pub fn with_empty_logs(
        choices: Choices,
        agents: &[(&str, &Facts)],
        circumstances: Circumstances<'_>,
    ) -> Self {
        let for_any_order =
            || Self::judge(agents, circumstances, Choices { any_order: true, ..choices }).plan;
        let mut warning = None;
        // A recovery for any order still holds without the choice, unless it would have to give up a further log.
        if !choices.any_order && agents.iter().any(|(_, facts)| emptying::is_for_any_order(facts)) {
            let plan = for_any_order();
            warning = any_order::half_done(&plan);
            if plan.refusal.is_none() && warning.is_none() {
                return plan;
            }
        }
        let Judgement { mut plan, danger, .. } = Self::judge(agents, circumstances, choices);
        if let Some(danger) = danger {
            plan = danger.avert(plan, for_any_order());
        }
        plan.warnings.splice(..0, warning.filter(|_| !plan.is_any_order));
        plan
    }

    /// Says why the logs of these servers may not be of one history. A plan then refuses until one side is chosen.
    ///
    /// This looks for no other fault, so `None` does not mean that the servers may start.
    #[must_use]
    pub fn fork(agents: &[(&str, &Facts)]) -> Option<String> {
        let unknown =
            Circumstances { lost: &[], now: 0, moved: &|_| None, reach: &|_, _| Vec::new() };
        let stand_ins = stand_ins::of(agents);
        let draft = Draft::new(agents, &stand_ins, unknown, Choices::default()).ok()?;
        history::first_conflict(&draft).map(|(_, why)| why)
    }

    fn judge(
        agents: &[(&str, &Facts)],
        circumstances: Circumstances<'_>,
        choices: Choices,
    ) -> Judgement {
        let first = Self::draft(agents, circumstances, choices, None);
        let Some(lowering) = &first.lowering else { return first };
        let after = agents.iter().enumerate().map(|(number, &(label, facts))| {
            (label, lowering.kept.get(&number).map_or(facts, |kept| &kept.facts))
        });
        Self::draft(&after.collect::<Vec<_>>(), circumstances, choices, Some(lowering))
    }

    /// Runs the stages. They end early, with a [`Lowering`], if snapshots must change before the logs can be compared.
    fn draft(
        agents: &[(&str, &Facts)],
        circumstances: Circumstances<'_>,
        choices: Choices,
        lowered: Option<&Lowering>,
    ) -> Judgement {
        let stand_ins = stand_ins::of(agents);
        match Draft::new(agents, &stand_ins, circumstances, choices) {
            Ok(mut draft) => {
                draft.lowered = lowered;
                let judged = require_edition(agents).and_then(|()| run_stages(&mut draft));
                let mut danger = None;
                let refusal = judged.and_then(|lost| {
                    danger = Danger::of(&draft, &lost);
                    let after = outcome::facts_after(&draft);
                    draft.plan.outside = outside::list(&draft, &after);
                    draft.plan.server_names = lost::names_without_log(&draft);
                    outcome::check(&draft, &after, lost)
                });
                let lowering = draft.lowering.take();
                let plan = draft.finish(refusal.err());
                Judgement { danger: danger.filter(|_| plan.refusal.is_none()), plan, lowering }
            }
            Err(refusal) => {
                let refusal = require_edition(agents).err().unwrap_or(refusal);
                let plan = Self { refusal: Some(refusal), ..Self::default() };
                Judgement { plan, lowering: None, danger: None }
            }
        }
    }
}

/// Refuses facts of another edition. A missing field looks like a missing fault, so they could give a false verdict.
fn require_edition(agents: &[(&str, &Facts)]) -> Result<(), Refusal> {
    let others = || agents.iter().filter(|(_, facts)| !facts.is_current());
    // One file can have the facts of several agents.
    let labels: BTreeSet<_> = others().map(|(label, _)| label).collect();
    if labels.is_empty() {
        return Ok(());
    }
    let is_newer = others().any(|(_, facts)| facts.details.edition > Details::EDITION);
    let (fault, version) = if is_newer {
        ("another version of serfsnap, and can have faults that this one does not know", "the same")
    } else {
        ("an older version of serfsnap, and can lack faults that decide the verdict", "this")
    };
    Err(Refusal::new(format!(
        "the facts in {} are from {fault}; install {version} version on every machine, and run `serfsnap facts` again \
         there",
        listed(labels)
    )))
}
