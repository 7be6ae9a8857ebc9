//! The functions that make a plan from facts.

use super::draft::{Draft, Rules};
use super::stages::run_stages;
use super::{
    Choices, Circumstances, Plan, any_order, emptying, history, lost, outcome, outside, stand_ins,
};
use crate::facts::Facts;

impl Plan {
    /// Judges the agents, each given as a label for people and its facts.
    ///
    /// The steps depend neither on the order nor on the labels, so every machine arrives at the same plan.
    /// If only a snapshot is left, this refuses and names it as [`fallback`](Self::fallback).
    #[must_use]
    pub fn new(agents: &[(&str, &Facts)], circumstances: Circumstances<'_>) -> Self {
        Self::judge(agents, circumstances, Rules::default())
    }

    /// Judges the agents as [`new`](Self::new) does, but may give up all writes after the entry `index`.
    ///
    /// The index must be one that a refusal has named. The caller must carry out [`Step::empty_log_term`].
    #[must_use]
    pub fn back_to(
        index: u64,
        agents: &[(&str, &Facts)],
        circumstances: Circumstances<'_>,
    ) -> Self {
        Self::judge(agents, circumstances, Rules { back_to: Some(index), ..Rules::default() })
    }

    /// Judges the agents as `serfsnap` does. The caller must carry out [`Step::empty_log_term`].
    ///
    /// Unlike in the other plans, a server whose `raft` moves away gets an empty log, with which it cannot begin a
    /// cluster of its own.
    #[must_use]
    pub fn with_empty_logs(
        choices: Choices,
        agents: &[(&str, &Facts)],
        circumstances: Circumstances<'_>,
    ) -> Self {
        let Choices { any_order, back_to, keeps_lost_nodes, keeps_old_address } = choices;
        let rules =
            Rules { may_empty: true, any_order, back_to, keeps_lost_nodes, keeps_old_address };
        let mut warning = None;
        // A recovery for any order still holds without the choice, unless it would have to give up a further log.
        if !any_order && agents.iter().any(|(_, facts)| emptying::is_for_any_order(facts)) {
            let plan = Self::judge(agents, circumstances, Rules { any_order: true, ..rules });
            warning = any_order::half_done(&plan);
            if plan.refusal.is_none() && warning.is_none() {
                return plan;
            }
        }
        let mut plan = Self::judge(agents, circumstances, rules);
        plan.warnings.splice(..0, warning);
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
        let draft = Draft::new(agents, &stand_ins, unknown, Rules::default()).ok()?;
        history::first_conflict(&draft).map(|(_, why)| why)
    }

    fn judge(agents: &[(&str, &Facts)], circumstances: Circumstances<'_>, rules: Rules) -> Self {
        let stand_ins = stand_ins::of(agents);
        match Draft::new(agents, &stand_ins, circumstances, rules) {
            Ok(mut draft) => {
                let refusal = run_stages(&mut draft).and_then(|lost| {
                    let after = outcome::facts_after(&draft);
                    draft.plan.outside = outside::list(&draft, &after);
                    draft.plan.server_names = lost::names_without_log(&draft);
                    outcome::check(&draft, &after, lost)
                });
                draft.finish(refusal.err())
            }
            Err(refusal) => Self { refusal: Some(refusal), ..Self::default() },
        }
    }
}
