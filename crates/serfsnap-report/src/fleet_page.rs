//! The page about a fleet.

use std::collections::HashMap;

use maud::{Render, html};
use serfsnap_analysis::diagnosis::fault::Fault;
use serfsnap_analysis::fleet::{
    Comparison, Connectivity, Fleet, advice, caution, gaps, headline, not_checked, revive_command,
    sentence, verdict,
};
use serfsnap_files::output::escape::{shown, shown_name, shown_path};
use serfsnap_files::shell::Sentence;

use crate::html::{self, key, name, names, number, time};
use crate::page::{Page, Report, Tone, changed, fault};
use crate::tables::{Cell, MAX_LISTED, Rows, more, small};
use crate::verdict::Verdict;
use crate::{graph, matrix, order};

/// Returns the page. Below the verdict of `doctor` it gives no start order and no fixes, which could contradict its steps.
pub fn report(fleet: &Fleet, judged: Option<Verdict>) -> Report {
    let tone = match fleet.verdict() {
        _ if fleet.forbids_start() => Tone::Bad,
        Connectivity::Whole if fleet.faults().next().is_some() => Tone::Bad,
        Connectivity::Whole if gaps(fleet).is_empty() => Tone::Good,
        Connectivity::Whole | Connectivity::Order => Tone::Notable,
        Connectivity::Split => Tone::Bad,
    };
    let word = verdict(fleet);
    let title = headline(fleet);
    let faults = || fleet.faults().take(MAX_LISTED);
    let mut said: Vec<Sentence> = Vec::new();
    for comparison in &fleet.pools {
        let of =
            if fleet.pools.len() > 1 { format!("{}: ", comparison.pool) } else { String::new() };
        said.push(format!("{of}{}", sentence(comparison)).into());
        said.extend(advice(fleet, comparison));
    }
    let mut unchecked = not_checked(fleet);
    if let Some(first) = unchecked.first_mut() {
        first.before.insert_str(0, "Not checked: ");
    }
    said.extend(unchecked);
    let agents = fleet.pools.iter().flat_map(|pool| &pool.agents);
    let dates: Vec<_> = agents.filter_map(|owner| changed(&owner.path)).collect();
    let mut page = if let Some(judged) = judged {
        let found: Vec<_> = faults().map(|fault| html! { (fault.text) "." }).collect();
        Page::below(judged, &found, &dates)
    } else {
        let sentences: Vec<_> =
            faults().map(fault).chain(said.iter().map(html::sentence)).collect();
        Page::new(&title, tone, word, &sentences, &dates)
    };
    if fleet.pools.len() > 1 && !page.is_judged() {
        order::common(&mut page, fleet);
    }
    for comparison in &fleet.pools {
        if fleet.pools.len() > 1 {
            let about = if page.is_judged() { String::new() } else { sentence(comparison) };
            page.section(&comparison.pool.to_string(), about, "");
        }
        pool(&mut page, comparison);
    }
    findings(&mut page, fleet);
    let first = faults().next().map_or_else(|| said[0].to_string(), Fault::sentence);
    page.finish(vec![title, first])
}

fn pool(page: &mut Page, comparison: &Comparison) {
    figures(page, comparison);
    match comparison.verdict() {
        _ if page.is_judged() => {}
        Connectivity::Split => {
            hints(page, comparison);
            order::of_pool(page, comparison);
        }
        _ => {
            order::of_pool(page, comparison);
            hints(page, comparison);
        }
    }
    contacts(page, comparison);
    islands(page, comparison);
    anomalies(page, comparison);
    all(page, comparison);
}

fn figures(page: &mut Page, comparison: &Comparison) {
    let figure = |figure: String, what: &str| (figure, what.to_owned());
    let average = comparison.islands_in_random_order();
    page.figures(&[
        figure(number(comparison.agents.len() as u64), "agents with a file"),
        figure(number(comparison.islands.len() as u64), "islands"),
        figure(number(comparison.islands_in_order() as u64), "clusters in the best order"),
        figure(format!("{average:.1}"), "clusters in a random order"),
        figure(number(comparison.stale.len() as u64), "nodes with stale addresses"),
        figure(number(comparison.findings.len() as u64), "findings"),
    ]);
}

fn hints(page: &mut Page, comparison: &Comparison) {
    if comparison.hints.is_empty() {
        return;
    }
    let rows = comparison.hints.iter().take(MAX_LISTED).map(|hint| {
        let (agent, of) = (&comparison.agents[hint.agent], &comparison.agents[hint.of]);
        let how = html! {
            @if let Some(revive) = revive_command(comparison, hint) {
                (html::command(&revive))
            } @else {
                @if comparison.can_rejoin(hint) { "start it with " code { "rejoin_after_leave" } ", or " }
                @if let Some(join) = comparison.join(hint.of).exact() { (html::command(&join)) " on " (name(&agent.name)) } @else { "join it" }
                ", or add it to " code { (comparison.pool.retry_join()) }
            }
        };
        let addr = shown_name(of.addr.as_deref().unwrap_or_default());
        [name(&agent.name), name(&of.name), html! { span.name.keep { (addr) } }, how]
    });
    let about = match comparison.verdict() {
        Connectivity::Split if comparison.assumptions.retrying => {
            "With these, the agents form one cluster."
        }
        Connectivity::Split => "With these and the start order, the agents form one cluster.",
        _ => "Not needed if you follow the start order.",
    };
    let about = html! {
        (about)
        @if comparison.hints.iter().any(|hint| hint.revive.is_some()) {
            " Stop an agent before you run " code { "serfsnap revive" }
            ", which takes the address from the log in its file."
        }
        (more(comparison.hints.len()))
        @if let Some(caution) = caution(comparison) { " " (html::sentence(&caution)) "." }
    };
    let table = small(["Agent", "Missing peer", "Address", "Fix"], rows);
    page.section("Fixes", &about, &table);
}

fn contacts(page: &mut Page, comparison: &Comparison) {
    if comparison.agents.len() < 2 {
        return;
    }
    let picture = graph::both(comparison);
    if let Some((_, picture)) = &picture {
        let about = html! {
            "An arrow leads from an agent to a peer that it knows. All agents in a box can find each other. "
            (key("failed", "Boxes of this colour")) " know no agent outside, so each begins a cluster."
        };
        page.section("Contact graph", &about, picture);
    }
    if picture.is_some_and(|(detail, _)| detail == graph::Detail::Agents) {
        return;
    }
    let about = html! {
        "Each row is an agent, and each column a peer that it may know"
        @if comparison.assumptions.retrying {
            ": " (key("alive", "known")) "."
        } @else {
            ", both in start order. A known peer " (key("alive", "starts before")) " or " (key("dead", "after"))
            " the agent. An agent without a peer of the first colour begins a cluster."
        }
    };
    page.section("Contact matrix", &about, matrix::both(comparison));
}

fn islands(page: &mut Page, comparison: &Comparison) {
    if comparison.islands.len() < 2 {
        return;
    }
    let row = |at: usize| {
        let members = &comparison.islands.members[at];
        let others = |any: bool| if any { "others" } else { "none" }.render();
        let first = names(members.iter().take(6).map(|agent| &comparison.agents[*agent].name));
        [
            members.len().render(),
            others(comparison.islands.leads_out[at]),
            others(comparison.islands.is_known[at]),
            html! { (first) @if members.len() > 6 { " and " (members.len() - 6) " more" } },
        ]
    };
    let rows = comparison.by_size().into_iter().take(MAX_LISTED).map(row);
    let table = small(["Agents", "Know", "Known by", "Names"], rows);
    let about =
        format!("Groups of agents that can all find each other.{}", more(comparison.islands.len()));
    page.section("Islands", &about, &table);
}

fn anomalies(page: &mut Page, comparison: &Comparison) {
    if !comparison.stale.is_empty() {
        let rows = comparison.stale.iter().take(MAX_LISTED).map(|stale| {
            let is_current = |addr: &&Vec<u8>| stale.current.as_ref() == Some(*addr);
            let others = stale.addrs.iter().filter(|addr| !is_current(addr));
            let current = stale.current.as_deref().map_or_else(|| "unknown".render(), name);
            [name(&stale.name), current, names(others.take(8))]
        });
        let about = format!(
            "Nodes that are known at more than one address.{}",
            more(comparison.stale.len())
        );
        page.section("Stale addresses", &about, small(["Node", "Current", "Also known at"], rows));
    }
    if !comparison.clones.is_empty() {
        let rows = comparison.clones.iter().take(MAX_LISTED).map(|clones| {
            let first = clones.iter().take(12).map(|agent| &comparison.agents[*agent].name);
            [clones.len().render(), names(first)]
        });
        let about = "Agents whose files begin with the same lines, because their disks come from one image.";
        page.section("Clones", about, small(["Files", "Agents"], rows));
    }
    if !comparison.outliers.is_empty() {
        let rows = comparison.outliers.iter().take(MAX_LISTED).map(|outlier| {
            [
                name(&comparison.agents[outlier.agent].name),
                outlier.clock.title().render(),
                outlier.time.render(),
                outlier.median.render(),
            ]
        });
        let about =
            "Clocks that are far ahead of the median, so that their agents ignore new events.";
        page.section("Clocks", about, small(["Node", "Clock", "Time", "Median"], rows));
    }
}

fn findings(page: &mut Page, fleet: &Fleet) {
    let findings = fleet.findings();
    if findings.is_empty() {
        return;
    }
    let rows = findings.iter().take(MAX_LISTED).map(|finding| {
        [
            html! { span.keep { (finding.kind.as_str()) } },
            html! { span.name { (shown_path(&finding.path)) } },
            html::sentence(&finding.text),
        ]
    });
    let about = more(findings.len());
    page.section("Findings", about.trim_start(), small(["Kind", "File", "Meaning"], rows));
}

fn all(page: &mut Page, comparison: &Comparison) {
    let mut rows = Rows::new(&[
        ("Agent", "name"),
        ("Address", "addr"),
        ("Island", "number"),
        ("Step", "number"),
        ("Contacts", "number"),
        ("Nodes in file", "number"),
        ("Verdict", "state"),
        ("File", "name"),
        ("File changed", "word"),
    ]);
    let step: HashMap<usize, u64> =
        comparison.order.iter().zip(1..).map(|(agent, step)| (*agent, step)).collect();
    let island: HashMap<usize, u64> = comparison.by_size().into_iter().zip(1..).collect();
    for (agent, owner) in comparison.agents.iter().enumerate() {
        rows.add(|| {
            vec![
                Cell::bytes(&owner.name),
                Cell::text(owner.addr.as_deref().map_or_else(String::new, shown)),
                Cell::Number(island.get(&comparison.islands.of[agent]).copied().unwrap_or(0)),
                Cell::Number(step.get(&agent).copied().unwrap_or(0)),
                Cell::Number(comparison.graph.successors(agent).count() as u64),
                Cell::Number(owner.alive.len() as u64),
                Cell::text(owner.verdict.as_str()),
                Cell::bytes(owner.path.as_os_str().as_encoded_bytes()),
                Cell::text(changed(&owner.path).map_or_else(String::new, time)),
            ]
        });
    }
    page.section("All agents", "", rows.section("names, addresses and files"));
}
