//! The page about one file.

use std::cmp::Reverse;
use std::path::Path;

use maud::{Markup, Render, html};
use serfsnap_analysis::diagnosis::startup;
use serfsnap_analysis::diagnosis::startup::verdict_reason;
use serfsnap_analysis::state::content::{live_bytes, sorted};
use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::{count, meaning, shown_path, shown_start};
use serfsnap_files::snapshot::clock::Clock;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::rules::Rules;
use snapshot_engine::{UnixMillis, Verdict};
use snapshot_format::Name;

use crate::axis::Axis;
use crate::html::{self, key, name, number, size, time};
use crate::page::{Page, Report, Tone, changed, fault};
use crate::tables::{Cell, Rows, small};
use crate::timeline::{NodeHistory, Timeline};
use crate::{plots, verdict};

/// Maximum number of flapping nodes in the plot.
const MAX_FLAPPING: usize = 12;

pub fn report(
    argument: FileArgument<'_>,
    rules: Rules,
    judged: Option<verdict::Verdict>,
) -> Result<Report, Failure> {
    let path = argument.path();
    let file = Timeline::read(argument, rules)?;
    let (word, tone) = match file.report.verdict() {
        Verdict::Clean => ("Clean", Tone::Good),
        Verdict::Torn => ("Torn at the end", Tone::Notable),
        Verdict::Damaged => ("Damaged", Tone::Bad),
    };
    let verdict = startup::verdict(&file.report);
    let sentence =
        html! { "If this agent starts now, it " (html::prose(&file.startup.sentence())) "." };
    let next = file.startup.next(argument, &file.report);
    let next = next.map(|next| html! { (html::sentence(&next)) "." });
    let said = [about(&file), sentence].into_iter().chain(next);
    let sentences: Vec<_> = file.faults.iter().map(fault).chain(said).collect();
    let changed: Vec<_> = changed(Path::new(path)).into_iter().collect();
    let mut page = match judged {
        Some(judged) => {
            let first = html! { span.name { (shown_path(path)) } ": " (verdict) "." };
            Page::below(judged, &[vec![first], sentences].concat(), &changed)
        }
        None => Page::new(&shown_path(path), tone, word, &sentences, &changed),
    };
    figures(&mut page, &file);
    curves(&mut page, &file);
    flapping(&mut page, &file);
    space(&mut page, &file);
    findings(&mut page, &file);
    nodes(&mut page, &file);
    let (alive, failed) = (file.state.len(), file.state.failed_len());
    let summary = vec![
        format!("{}: {verdict}; {alive} alive, {failed} failed", shown_path(path)),
        format!("if this agent starts now: {}", file.startup.sentence()),
    ];
    Ok(page.finish(summary))
}

fn about(file: &Timeline) -> Markup {
    let report = &file.report;
    let lines = count(report.lines, "line");
    let of = match (report.first_seal, report.last_seal) {
        (Some(first), Some(last)) => {
            format!("{} from {} to {}", count(report.seals, "seal"), time(first), time(last))
        }
        _ => "no seals (Serf, Consul and Nomad write none)".to_owned(),
    };
    let identity = [("Node", &report.identity.node), ("Cluster", &report.identity.cluster)];
    html! {
        @if let Some(why) = verdict_reason(report) { (capitalized(&why)) ". " }
        (lines) ", " (of) "."
        @for (what, text) in identity {
            @if let Some(text) = text { " " (what) ": " (name(text)) "." }
        }
    }
}

fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

fn figures(page: &mut Page, file: &Timeline) {
    let (state, report) = (&file.state, &file.report);
    let clocks = state.clocks();
    let live = live_bytes(state);
    let share = match (live * 100).checked_div(report.bytes).unwrap_or(0).min(100) {
        0 if live > 0 => "under 1".to_owned(),
        share => share.to_string(),
    };
    let figure = |figure: String, what: &str| (figure, what.to_owned());
    page.figures(&[
        figure(number(state.len() as u64), "nodes alive"),
        figure(number(state.failed_len() as u64), "failed nodes, contacted last"),
        figure(number(file.startup.candidates()), "candidates at the next start"),
        figure(number(report.findings_total), "findings"),
        figure(size(report.bytes), &format!("of which {share} % live")),
        figure(number(clocks.clock.0), "clock"),
        figure(number(clocks.event_clock.0), "event clock"),
        figure(number(clocks.query_clock.0), "query clock"),
    ]);
}

fn curves(page: &mut Page, file: &Timeline) {
    if file.points.is_empty() {
        return;
    }
    let over = match Axis::of(&file.points) {
        Axis::Lines => "By line, because the file has no times",
        Axis::Time => "By time, from the seals",
    };
    let about = html! {
        (over) ": " (key("alive", "alive"))
        @if file.points.iter().any(|point| point.failed > 0) {
            " and " (key("failed", "failed")) "."
        } @else {
            ". The file has no failed nodes; Serf, Consul and Nomad remove them."
        }
    };
    page.section("Alive and failed nodes", &about, plots::nodes(&file.points));
    let clocks = html! {
        div.three {
            @for clock in Clock::ALL {
                div { h3 { (clock.title()) } (plots::clock(&file.points, clock)) }
            }
        }
    };
    let about = "Lamport clocks of membership, user events and queries.";
    page.section("Clocks", about, clocks);
}

fn flapping(page: &mut Page, file: &Timeline) {
    let mut flapping: Vec<(&[u8], u32)> = file
        .nodes
        .iter()
        .filter(|(_, history)| history.losses > 0 && history.joins > 1)
        .map(|(name, history)| (&**name, history.losses))
        .collect();
    flapping.sort_unstable_by_key(|(name, losses)| (Reverse(*losses), *name));
    let total = flapping.len();
    flapping.truncate(MAX_FLAPPING);
    if total == 0 {
        return page.section("Flapping nodes", "No node came back after it was lost.", "");
    }
    let first = if total > MAX_FLAPPING { " Only the most frequent are shown." } else { "" };
    let about = format!(
        "{} came back after a failure or a leave. The bars count the losses of each.{first}",
        count(total as u64, "node")
    );
    page.section("Flapping nodes", &about, plots::flapping(&flapping));
}

fn space(page: &mut Page, file: &Timeline) {
    if file.report.bytes == 0 {
        return;
    }
    let about = html! {
        (key("alive", "Live")) " bytes hold the current state, "
        (key("dead", "dead")) " ones were replaced by later lines, and "
        (key("frame", "others")) " are seals and comments. "
        (key("bad", "Marks")) " below the axis show findings."
    };
    let plot = plots::bytes(&file.bytes, file.report.bytes);
    page.section("Live and dead bytes", &about, &plot);
}

fn findings(page: &mut Page, file: &Timeline) {
    let report = &file.report;
    if report.findings.is_empty() {
        return page.section("Findings", "None.", "");
    }
    let rows = report.findings.iter().map(|finding| {
        [
            finding.line.render(),
            finding.offset.render(),
            html! { span.keep { (finding.kind.as_str()) } },
            html! { span.say { (meaning(finding)) } },
            html! { code { (shown_start(&finding.excerpt)) } },
        ]
    });
    let listed = rows.len() as u64;
    let about = if report.findings_total > listed {
        format!("The first {listed} of {}.", number(report.findings_total))
    } else {
        String::new()
    };
    let table = small(["Line", "Byte", "Kind", "Meaning", "Text"], rows);
    page.section("Findings", &about, &table);
}

fn nodes(page: &mut Page, file: &Timeline) {
    let columns = [
        ("Name", "name"),
        ("Address", "addr"),
        ("State", "state"),
        ("Joins", "number"),
        ("Losses", "number"),
        ("Last line", "number"),
        ("Written", "word"),
    ];
    // Only seals have times.
    let columns = &columns[..if file.report.seals > 0 { 7 } else { 6 }];
    let mut rows = Rows::new(columns);
    let state = &file.state;
    let none = NodeHistory::default();
    let history = |name: &[u8]| file.nodes.get(name).unwrap_or(&none);
    let mut add = |name: &[u8], addr: Cell, word: &str, history: &NodeHistory| {
        rows.add(|| {
            let at = history.at_ms.map_or(String::new(), |at| time(UnixMillis(at)));
            let mut row = vec![
                Cell::bytes(name),
                addr,
                Cell::text(word),
                Cell::Number(history.joins.into()),
                Cell::Number(history.losses.into()),
                Cell::Number(history.line),
                Cell::text(at),
            ];
            row.truncate(columns.len());
            row
        });
    };
    for (name, addr) in sorted(state) {
        add(name.as_bytes(), Cell::bytes(addr.as_bytes()), "alive", history(name.as_bytes()));
    }
    for (name, addr, _) in state.failed() {
        add(name.as_bytes(), Cell::bytes(addr.as_bytes()), "failed", history(name.as_bytes()));
    }
    let is_known = |name: &[u8]| {
        let is_failed = || state.failed().any(|(failed, ..)| failed.as_bytes() == name);
        Name::new(name).is_ok_and(|name| state.addr_of(name).is_some()) || is_failed()
    };
    let mut gone: Vec<_> = file.nodes.iter().filter(|(name, _)| !is_known(name)).collect();
    gone.sort_unstable_by_key(|(name, _)| *name);
    for (name, history) in gone {
        add(name, Cell::text(""), "gone", history);
    }
    page.section(
        "All nodes",
        "Every node in the file, including those that are gone.",
        rows.section("names and addresses"),
    );
}
