//! A plan as JSON.

use std::io::{self, Write};
use std::path::PathBuf;

use cluster_recovery::{Action, Cause, Member, Missing, Position, Product, Step, Turn, Verdict};
use serde::Serialize;

use super::case::Case;
use super::page::headline;
use crate::output::json;

#[derive(Serialize)]
struct Row<'a> {
    verdict: Verdict,
    text: String,
    product: Option<Product>,
    plan: &'a str,
    refusal: Option<&'a str>,
    causes: &'a [Cause],
    steps: Vec<StepRow<'a>>,
    start: Start<'a>,
    agents: Vec<AgentRow<'a>>,
    missing: &'a [Missing],
    warnings: &'a [String],
    not_checked: &'a [String],
    undo: Vec<String>,
}

#[derive(Serialize)]
struct StepRow<'a> {
    agent: &'a str,
    #[serde(flatten)]
    action: &'a Action,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<&'a str>,
    by_hand: bool,
    done: bool,
    text: &'a str,
}

#[derive(Serialize)]
struct Start<'a> {
    first: Vec<&'a str>,
    later: Vec<&'a str>,
    clients: Vec<&'a str>,
}

#[derive(Serialize)]
struct AgentRow<'a> {
    agent: &'a str,
    name: &'a str,
    address: Option<&'a str>,
    last: Option<Position>,
}

/// Prints one line. `undo` has the folders with the old files, if the plan was carried out.
pub(super) fn print<'a>(
    out: &mut impl Write,
    case: &'a Case,
    undo: Option<&[PathBuf]>,
) -> io::Result<()> {
    let plan = &case.plan;
    let step = |step: &'a Step| StepRow {
        agent: &case.given[step.agent].label,
        action: &step.action,
        from: match step.action {
            Action::Copy { from, .. } => Some(&case.given[from].label),
            _ => None,
        },
        by_hand: case.is_by_hand(step),
        done: undo.is_some() && case.is_here(step),
        text: &step.text,
    };
    let turn = |turn: Turn| {
        let members =
            plan.agents.iter().filter(|member| member.turn == turn && plan.refusal.is_none());
        members.map(|member| case.label(member)).collect()
    };
    let agent = |member: &'a Member| AgentRow {
        agent: case.label(member),
        name: &member.title,
        address: member.address.as_deref(),
        last: case.given[member.agent].facts.log().map(|log| log.last),
    };
    let row = Row {
        verdict: plan.verdict(),
        text: headline(case),
        product: plan.product,
        plan: &plan.id,
        refusal: plan.refusal.as_deref(),
        causes: &plan.causes,
        steps: plan.steps.iter().map(step).collect(),
        start: Start {
            first: turn(Turn::First),
            later: turn(Turn::Later),
            clients: turn(Turn::Client),
        },
        agents: plan.agents.iter().map(agent).collect(),
        missing: &plan.missing,
        warnings: &plan.warnings,
        not_checked: &plan.not_checked,
        undo: undo.into_iter().flatten().map(|folder| folder.to_string_lossy().into()).collect(),
    };
    json::line(out, &row)
}
