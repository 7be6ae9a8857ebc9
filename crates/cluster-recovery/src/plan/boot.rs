//! Keeps a plan from relying on a start order if the files show that a boot could erase confirmed writes.
//!
//! Machines boot in any order, and nobody waits for a write in between. So such a plan gives way to the one for
//! [any order](super::any_order). If only the operator knows whether data was lost, the order stays: after a plain
//! crash, no log must change. A lost voter counts as one with an empty log, because a rebuilt machine at its address
//! answers in its place.

use super::draft::Draft;
use super::lost::Lost;
use super::{Action, Cause, Kind, Plan, Question, Refusal, Restored, Step, Turn, order, restored};
use crate::facts::Product;

/// A stale log that could win an election after the steps of a plan, if the servers ignore its start order.
pub(super) struct Danger {
    /// The titles of the servers with stale logs.
    stale: String,
    /// What shows that a server has lost data.
    evidence: &'static str,
}

impl Danger {
    pub(super) fn of(draft: &Draft<'_>, lost: &Lost) -> Option<Self> {
        let winner = order::stale_winner(draft)?;
        let newest = draft.newest().filter(|_| draft.plan.restored != Some(Restored::Ask))?;
        let sets_aside = draft.agents.iter().any(|agent| agent.is_discarded);
        // A wrong id in a configuration says nothing about the files.
        let sets_id = draft.plan.steps.iter().any(|it| matches!(it.action, Action::SetId { .. }));
        let evidence = restored::evidence(draft, lost, newest, Some(winner))
            .or(sets_aside.then_some("a server whose log is set aside would vote for it"))
            .or(sets_id.then_some(restored::WRONG_ID))?;
        let stale = draft.titles(|agent| agent.log.is_some_and(|log| log.last < newest.last));
        Some(Self { stale, evidence })
    }

    /// Chooses between the plan that has this danger, and the plan for any order of the same facts.
    pub(super) fn avert(&self, mut ordered: Plan, mut any_order: Plan) -> Plan {
        let Self { stale, evidence } = self;
        let fault = format!("at a boot, the older log of {stale} could erase confirmed writes");
        match any_order.refusal.as_ref().map(|refusal| refusal.question.as_ref()) {
            Some(Some(Question::OtherStart)) if ordered.product == Some(Product::Nomad) => {
                ordered.refuse(Refusal::new(format!(
                    "{fault}, and Nomad with raft/wal does not use an empty log of `recover`; move the folder raft of \
                     {stale} out of the data directory, and ask again"
                )));
                ordered
            }
            // For example, Consul would need a `peers.json` that it cannot apply. Nothing but the order is left.
            Some(None | Some(Question::OtherStart)) => keep_from_booting(ordered),
            _ => {
                let cause = Cause { kind: Kind::RaftData, text: format!("{fault}: {evidence}") };
                let place = any_order.causes.partition_point(|other| other.kind < cause.kind);
                any_order.causes.insert(place, cause);
                any_order.restored = any_order.refusal.is_none().then_some(Restored::Shown);
                any_order
            }
        }
    }
}

/// Adds a step by hand for each server that must wait. The others may start in any order.
fn keep_from_booting(mut plan: Plan) -> Plan {
    let text = "Keep its agent from starting at a boot, as with `systemctl disable`, until a write has succeeded";
    let later = plan.agents.iter().filter(|member| member.turn == Turn::Later);
    let steps = later.map(|member| Step {
        agent: member.agent,
        action: Action::Configure,
        text: text.into(),
        empty_log_term: None,
    });
    plan.steps.splice(..0, steps);
    plan
}
