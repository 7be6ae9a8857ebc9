//! A plan in words, for the terminal and for `report`.

use std::io::{self, Write};
use std::path::PathBuf;

use cluster_recovery::{Action, Kind, Member, Product, Step, Turn, Verdict};

use super::case::Case;
use crate::diagnosis::pool::Pool;
use crate::output::escape::{count, shown};
use crate::output::stdio::{Out, Tone};
use crate::shell::Command;

/// A title and its lines, in which all text from files is escaped.
pub(crate) struct Section {
    pub(crate) title: String,
    pub(crate) lines: Vec<String>,
}

/// Prints the verdict, the causes, the steps and the limits. `suggests` adds the command that does the steps.
pub(super) fn print(out: &mut Out, case: &Case, suggests: bool) -> io::Result<()> {
    let tone = if case.exit_code() == 0 { Tone::Good } else { Tone::Bad };
    writeln!(out, "{}", out.paint(tone, &headline(case)))?;
    print_sections(out, &sections(case, suggests))
}

/// Prints what a recovery has done, and what remains.
pub(super) fn print_rest(out: &mut Out, case: &Case, undo: &[PathBuf]) -> io::Result<()> {
    let done = case.plan.steps.iter().filter(|step| case.is_here(step)).count() as u64;
    let said = if done == 0 {
        "Nothing to change here".to_owned()
    } else {
        format!("Done: {}", count(done, "step"))
    };
    writeln!(out, "\n{}", out.paint(Tone::Good, &said))?;
    let undo =
        undo.iter().map(|folder| Command::new("sh").file(folder.join("undo.sh")).to_string());
    let has_servers = case.plan.agents.iter().any(|member| member.turn != Turn::Client);
    let until = if has_servers { " until the cluster serves" } else { "" };
    let rest = steps(case, |step| !case.is_here(step));
    print_sections(
        out,
        &[
            section("To undo them, with the agents stopped", undo),
            section(&format!("What remains{until}"), rest),
        ],
    )
}

/// Returns the first line, which says whether the cluster will serve.
pub(crate) fn headline(case: &Case) -> String {
    let product = case.plan.product.map_or(String::new(), |product| format!("{} ", product.name()));
    let has_servers = case.plan.agents.iter().any(|member| member.turn != Turn::Client);
    let has_no_quorum = case.plan.causes.iter().any(|cause| cause.kind == Kind::NoQuorum);
    match case.plan.verdict() {
        Verdict::Serves => format!("The {product}cluster will serve: just start the agents"),
        Verdict::Starts => {
            format!("The {product}clients can start; whether their servers serve is not checked")
        }
        Verdict::Steps if has_no_quorum => {
            format!("The {product}cluster will not serve: it cannot keep a leader")
        }
        Verdict::Steps if !has_servers => format!("The {product}clients are not ready to start"),
        Verdict::Steps if case.plan.steps.is_empty() => {
            format!("The {product}cluster will serve if its servers start in order")
        }
        Verdict::Steps => format!("The {product}cluster is not ready to serve"),
        _ => format!("Cannot judge whether the {product}cluster will serve"),
    }
}

/// Returns what follows the headline. Some sections have no lines.
pub(crate) fn sections(case: &Case, suggests: bool) -> Vec<Section> {
    let plan = &case.plan;
    let escaped = |text: &String| shown(text.as_bytes());
    let causes = plan.causes.iter().map(|cause| escaped(&cause.text));
    let is_refused = plan.refusal.is_some();
    let is_automatic = plan.steps.iter().any(|step| !case.is_by_hand(step));
    let is_elsewhere = plan.steps.iter().any(|step| !case.is_by_hand(step) && !case.is_here(step));
    let place = if is_elsewhere {
        format!(" of plan {}, run on each machine", plan.id)
    } else {
        String::new()
    };
    vec![
        // What is wrong, and then what to do.
        section(
            "Why",
            plan.refusal
                .iter()
                .flat_map(|text| text.splitn(2, "; "))
                .map(|line| shown(line.as_bytes())),
        ),
        section(
            if plan.unconfirmed_moves.is_empty() {
                "Only if that data is gone for good"
            } else {
                "If they have moved"
            },
            confirmed(case),
        ),
        section(if is_refused { "Found so far" } else { "Cause" }, causes),
        section("Steps", if is_refused { Vec::new() } else { steps(case, |_| true) }),
        section(
            &format!("To make the changes{place}"),
            (suggests && is_automatic).then(|| case.recover.to_string()),
        ),
        section("Warnings", plan.warnings.iter().map(escaped)),
        section("Not checked", plan.not_checked.iter().map(escaped)),
    ]
}

/// Returns the command with the flags that a refusal asks for.
fn confirmed(case: &Case) -> Option<String> {
    let losses = case.plan.unconfirmed_losses.iter().map(|word| ("lost", word.clone()));
    let moves =
        case.plan.unconfirmed_moves.iter().map(|(old, new)| ("map", format!("{old}={new}")));
    let add = |command: Command, (name, value): (_, String)| command.option(name, value.as_bytes());
    let command = losses.chain(moves).fold(case.doctor.clone(), add);
    (command != case.doctor).then(|| command.to_string())
}

/// Numbers the wanted steps by machine, then the start, then the joins.
fn steps(case: &Case, is_wanted: impl Fn(&Step) -> bool) -> Vec<String> {
    let (mut lines, mut number) = (Vec::new(), 0);
    let mut add = |heading: String, texts: Vec<String>| {
        let indent = if heading.is_empty() { "" } else { "  " };
        lines.extend((!texts.is_empty() && !heading.is_empty()).then_some(heading));
        for text in texts {
            number += 1;
            lines.push(format!("{indent}{number}. {text}"));
        }
    };
    let of = |member: &Member, joins: bool| {
        let own =
            case.plan.steps.iter().filter(|step| step.agent == member.agent && is_wanted(step));
        let own = own.filter(|step| matches!(step.action, Action::Join { .. }) == joins);
        own.map(|step| instruction(case, step)).collect::<Vec<_>>()
    };
    for member in &case.plan.agents {
        add(format!("On {}:", machine(case, member)), of(member, false));
    }
    let is_changed = case.plan.steps.iter().any(&is_wanted);
    add(if is_changed { "Then:" } else { "" }.to_owned(), start(case));
    for member in &case.plan.agents {
        add(format!("As soon as they run, on {}:", machine(case, member)), of(member, true));
    }
    lines
}

fn instruction(case: &Case, step: &Step) -> String {
    let text = shown(step.text.as_bytes());
    match &step.action {
        Action::Join { address } => {
            let pool =
                if case.plan.product == Some(Product::Nomad) { Pool::Nomad } else { Pool::Lan };
            format!("{text}: {}", pool.join(address.as_bytes()))
        }
        _ if case.is_by_hand(step) => format!("{text} (by hand)"),
        _ => text,
    }
}

fn start(case: &Case) -> Vec<String> {
    let turns = [
        (Turn::First, "Start"),
        (Turn::Later, "Wait for a leader, and only then start"),
        (Turn::Client, "Start the clients:"),
    ];
    let line = |(turn, verb): (Turn, &str)| {
        let members = case.plan.agents.iter().filter(|member| member.turn == turn);
        let titles: Vec<_> = members.map(|member| shown(member.title.as_bytes())).collect();
        let how = if titles.len() > 1 && turn != Turn::Client { ", one after another" } else { "" };
        let (last, others) = titles.split_last()?;
        let and = if others.is_empty() { "" } else { " and " };
        Some(format!("{verb} {}{and}{last}{how}", others.join(", ")))
    };
    turns.into_iter().filter_map(line).collect()
}

/// Names an agent, and where its files are.
fn machine(case: &Case, member: &Member) -> String {
    let (title, given) = (shown(member.title.as_bytes()), &case.given[member.agent]);
    let place = match given.directory {
        Some(_) => given.label.clone(),
        None => shown(format!("{}:{}", given.facts.host, given.facts.directory).as_bytes()),
    };
    if title == place { title } else { format!("{title} ({place})") }
}

fn section(title: &str, lines: impl IntoIterator<Item = String>) -> Section {
    Section { title: title.to_owned(), lines: lines.into_iter().collect() }
}

fn print_sections(out: &mut Out, sections: &[Section]) -> io::Result<()> {
    for section in sections.iter().filter(|section| !section.lines.is_empty()) {
        writeln!(out, "\n{}", out.paint(Tone::Heading, &section.title))?;
        section.lines.iter().try_for_each(|line| writeln!(out, "  {line}"))?;
    }
    Ok(())
}
