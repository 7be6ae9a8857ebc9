//! A plan as JSON.

use std::io::{self, Write};
use std::path::PathBuf;

use cluster_recovery::{
    Action, Cause, Fallback, Member, Missing, Outside, Position, Product, Question, Restored, Role,
    Side, Step, Turn, Verdict,
};
use serde::Serialize;
use serfsnap_analysis::recovery::case::Case;
use serfsnap_analysis::recovery::input_summary::time_text;
use serfsnap_analysis::recovery::offers::Offer;
use serfsnap_analysis::recovery::page::headline;
use serfsnap_analysis::recovery::{AddressWarning, outside};
use serfsnap_files::output::json;
use serfsnap_files::shell::Command;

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
    any_order: bool,
    machines: Vec<&'a str>,
    restored: Option<Restored>,
    agents: Vec<AgentRow<'a>>,
    missing: &'a [Missing],
    sides: Vec<SideRow<'a>>,
    fallback: Option<FallbackRow<'a>>,
    moves: Vec<String>,
    offers: Vec<OfferRow<'a>>,
    fill_in: Option<&'a Command>,
    outside: &'a [Outside],
    outside_warning: Option<&'static str>,
    warnings: Vec<String>,
    not_checked: &'a [String],
    undo: Vec<String>,
}

#[derive(Serialize)]
struct StepRow<'a> {
    agent: &'a str,
    #[serde(flatten)]
    action: Change<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<&'a str>,
    by_hand: bool,
    done: bool,
    text: &'a str,
}

#[derive(Serialize)]
#[serde(tag = "action", rename_all = "kebab-case")]
enum Change<'a> {
    EmptyLog {
        file: Option<&'a str>,
        term: u64,
    },
    #[serde(untagged)]
    Other(&'a Action),
}

#[derive(Serialize)]
struct SideRow<'a> {
    keep: Vec<&'a str>,
    lost: &'a [String],
    back_to: Option<u64>,
}

#[derive(Serialize)]
struct OfferRow<'a> {
    conditions: Vec<&'a str>,
    command: Option<&'a Command>,
    refusal: Option<&'a String>,
}

#[derive(Serialize)]
struct FallbackRow<'a> {
    agent: &'a str,
    snapshot: String,
    #[serde(flatten)]
    at: Position,
    time: Option<String>,
}

#[derive(Serialize)]
struct Start<'a> {
    first: Vec<&'a str>,
    later: Vec<&'a str>,
    clients: Vec<&'a str>,
    missing_later: bool,
}

#[derive(Serialize)]
struct AgentRow<'a> {
    agent: &'a str,
    name: &'a str,
    address: Option<&'a str>,
    id: Option<&'a str>,
    role: Role,
    last: Option<Position>,
    time: Option<String>,
    raft_address: Option<&'a str>,
    config_files: &'a [String],
}

/// The answers to a question that have fields of their own. The field `offers` has all as commands.
#[derive(Default)]
struct Answers<'a> {
    sides: &'a [Side],
    fallback: Option<&'a Fallback>,
    /// Those of the first answer.
    moves: &'a [(String, String)],
    kept_logs: &'a [usize],
}

impl<'a> Answers<'a> {
    fn to(question: Option<&'a Question>) -> Self {
        let none = Self::default();
        match question {
            Some(Question::Side(sides)) => Self { sides, ..none },
            Some(Question::BackTo { fallback, .. }) => Self { fallback: Some(fallback), ..none },
            Some(Question::Moves(answers) | Question::ChainedMap(answers)) => {
                Self { moves: answers.first().map_or(&[], |first| &first.moves), ..none }
            }
            Some(Question::KeptLogs(kept_logs)) => Self { kept_logs, ..none },
            _ => none,
        }
    }
}

/// Prints one line. `undo` has the folders with the old files, if the plan was carried out.
pub(crate) fn print<'a>(
    out: &mut impl Write,
    case: &'a Case,
    undo: Option<&[PathBuf]>,
) -> io::Result<()> {
    let plan = &case.plan;
    let answers = Answers::to(plan.question());
    let turn = |turn: Turn| {
        let members =
            plan.agents.iter().filter(|member| member.turn == turn && plan.refusal.is_none());
        members.map(|member| case.label(member)).collect()
    };
    let side = |side: &'a Side| SideRow {
        keep: side.keep.iter().map(|agent| case.given[*agent].label.as_str()).collect(),
        lost: &side.lost,
        back_to: side.back_to,
    };
    let fallback = answers.fallback.or(plan.salvaged.as_ref()).map(|fallback| FallbackRow {
        agent: &case.given[fallback.agent].label,
        snapshot: case.path(fallback.agent, &fallback.folder),
        at: fallback.at,
        time: fallback.time.map(time_text),
    });
    let kept = answers.kept_logs.iter().filter_map(|agent| case.kept_folder(*agent));
    let folders = undo.into_iter().flatten().cloned().chain(kept);
    let row = Row {
        verdict: plan.verdict(),
        text: headline(case),
        product: plan.product,
        plan: &plan.id,
        refusal: plan.refusal.as_ref().map(|refusal| refusal.text.as_str()),
        causes: &plan.causes,
        steps: plan.steps.iter().map(|step| step_row(case, step, undo.is_some())).collect(),
        start: Start {
            first: turn(Turn::First),
            later: turn(Turn::Later),
            clients: turn(Turn::Client),
            missing_later: plan.missing_start_later && plan.refusal.is_none(),
        },
        any_order: plan.is_any_order,
        machines: plan
            .machines()
            .into_iter()
            .map(|agent| case.given[agent].label.as_str())
            .collect(),
        restored: plan.restored,
        agents: plan.agents.iter().map(|member| agent_row(case, member)).collect(),
        missing: &plan.missing,
        sides: answers.sides.iter().map(side).collect(),
        fallback,
        moves: answers.moves.iter().map(|(old, new)| format!("{old}={new}")).collect(),
        offers: case.offers.iter().map(offer_row).collect(),
        fill_in: case.fill_in.as_ref(),
        outside: &plan.outside,
        outside_warning: outside::warning(case),
        warnings: plan
            .warnings
            .iter()
            .cloned()
            .chain(case.address_warnings.iter().map(AddressWarning::sentence))
            .collect(),
        not_checked: &plan.not_checked,
        undo: folders.map(|folder| folder.to_string_lossy().into()).collect(),
    };
    json::line(out, &row)
}

fn agent_row<'a>(case: &'a Case, member: &'a Member) -> AgentRow<'a> {
    let facts = &case.given[member.agent].facts;
    AgentRow {
        agent: case.label(member),
        name: &member.title,
        address: member.address.as_deref(),
        id: member.id.as_deref(),
        role: member.role,
        last: facts.log().map(|log| log.last),
        time: facts.details.raft.last_time.map(time_text),
        raft_address: member.raft_address.as_deref(),
        config_files: &facts.details.config_files.read,
    }
}

fn offer_row(offer: &Offer) -> OfferRow<'_> {
    let further = offer.further.iter().map(|(_, condition)| condition);
    OfferRow {
        conditions: [&offer.condition].into_iter().chain(further).map(String::as_str).collect(),
        command: offer.command.as_ref().ok(),
        refusal: offer.command.as_ref().err(),
    }
}

fn step_row<'a>(case: &'a Case, step: &'a Step, is_carried_out: bool) -> StepRow<'a> {
    StepRow {
        agent: &case.given[step.agent].label,
        action: match step.empty_log_term {
            Some(term) => Change::EmptyLog { file: step.action.file(), term },
            None => Change::Other(&step.action),
        },
        from: match step.action {
            Action::Copy { from, .. } => Some(&case.given[from].label),
            _ => None,
        },
        by_hand: case.is_by_hand(step),
        done: is_carried_out && case.is_here(step),
        text: &step.text,
    }
}
