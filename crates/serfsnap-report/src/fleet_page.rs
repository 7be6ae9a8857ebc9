//! The page about a fleet.

use std::collections::HashMap;

use maud::{Render, html};
use serfsnap_analysis::diagnosis::trouble::Trouble;
use serfsnap_analysis::fleet::{
    Connectivity, Fleet, Survey, advice, gaps, headline, not_checked, revive_command, sentence,
    verdict,
};
use serfsnap_files::output::escape::{shown, shown_name, shown_path};
use serfsnap_files::shell::Sentence;

use crate::html::{self, key, name, names, number, time};
use crate::page::{Page, Report, Tone, changed, trouble};
use crate::tables::{Cell, MAX_LISTED, Rows, more, small};
use crate::{graph, matrix, order};

pub fn report(survey: &Survey) -> Report {
    let tone = match survey.verdict() {
        Connectivity::Whole if survey.troubles().next().is_some() => Tone::Bad,
        Connectivity::Whole if gaps(survey).is_empty() => Tone::Good,
        Connectivity::Whole | Connectivity::Order => Tone::Notable,
        Connectivity::Split => Tone::Bad,
    };
    let word = verdict(survey);
    let title = headline(survey);
    let troubles = || survey.troubles().take(MAX_LISTED);
    let mut said: Vec<Sentence> = Vec::new();
    for fleet in &survey.pools {
        let of = if survey.pools.len() > 1 { format!("{}: ", fleet.pool) } else { String::new() };
        said.push(format!("{of}{}", sentence(fleet)).into());
        said.extend(advice(fleet));
    }
    let unchecked =
        |rest: Sentence| Sentence { before: format!("Not checked: {}", rest.before), ..rest };
    // With Raft data beside the files, the page begins with the verdict of `doctor`.
    said.extend(not_checked(survey).filter(|rest| rest.command.is_none()).map(unchecked));
    let sentences: Vec<_> =
        troubles().map(trouble).chain(said.iter().map(html::sentence)).collect();
    let owners = survey.pools.iter().flat_map(|pool| &pool.owners);
    let dates: Vec<_> = owners.filter_map(|owner| changed(&owner.path)).collect();
    let mut page = Page::new(&title, tone, word, &sentences, &dates);
    if survey.pools.len() > 1 {
        order::common(&mut page, survey);
    }
    for fleet in &survey.pools {
        if survey.pools.len() > 1 {
            page.section(&fleet.pool.to_string(), sentence(fleet), "");
        }
        pool(&mut page, fleet);
    }
    findings(&mut page, survey);
    let first = troubles().next().map_or_else(|| said[0].to_string(), Trouble::sentence);
    Report { page: page.finish(), summary: vec![title, first] }
}

fn pool(page: &mut Page, fleet: &Fleet) {
    figures(page, fleet);
    if fleet.verdict() == Connectivity::Split {
        hints(page, fleet);
        order::of_pool(page, fleet);
    } else {
        order::of_pool(page, fleet);
        hints(page, fleet);
    }
    contacts(page, fleet);
    islands(page, fleet);
    anomalies(page, fleet);
    all(page, fleet);
}

fn figures(page: &mut Page, fleet: &Fleet) {
    let figure = |figure: String, what: &str| (figure, what.to_owned());
    let average = fleet.islands_in_random_order();
    page.figures(&[
        figure(number(fleet.owners.len() as u64), "agents with a file"),
        figure(number(fleet.islands.len() as u64), "islands"),
        figure(number(fleet.islands_in_order() as u64), "clusters in the best order"),
        figure(format!("{average:.1}"), "clusters in a random order"),
        figure(number(fleet.stale.len() as u64), "nodes with stale addresses"),
        figure(number(fleet.findings.len() as u64), "findings"),
    ]);
}

fn hints(page: &mut Page, fleet: &Fleet) {
    if fleet.hints.is_empty() {
        return;
    }
    let rows = fleet.hints.iter().take(MAX_LISTED).map(|hint| {
        let (agent, of) = (&fleet.owners[hint.agent], &fleet.owners[hint.of]);
        let how = html! {
            @if let Some(revive) = revive_command(fleet, hint) {
                (html::command(&revive))
            } @else {
                @if fleet.can_rejoin(hint) { "start it with " code { "rejoin_after_leave" } ", or " }
                @if let Some(join) = fleet.join(hint.of).exact() { (html::command(&join)) " on " (name(&agent.name)) } @else { "join it" }
                ", or add it to " code { "retry_join" }
            }
        };
        let addr = shown_name(of.addr.as_deref().unwrap_or_default());
        [name(&agent.name), name(&of.name), html! { span.name.keep { (addr) } }, how]
    });
    let about = match fleet.verdict() {
        Connectivity::Split if fleet.assumptions.retrying => {
            "With these, the agents form one cluster."
        }
        Connectivity::Split => "With these and the start order, the agents form one cluster.",
        _ => "Not needed if you follow the start order.",
    };
    let about = html! {
        (about)
        @if fleet.hints.iter().any(|hint| hint.revive.is_some()) {
            " Stop an agent before you run " code { "serfsnap revive" }
            ", which takes the address from the log in its file."
        }
        (more(fleet.hints.len()))
    };
    let table = small(["Agent", "Missing peer", "Address", "Fix"], rows);
    page.section("Fixes", &about, &table);
}

fn contacts(page: &mut Page, fleet: &Fleet) {
    if fleet.owners.len() < 2 {
        return;
    }
    let picture = graph::both(fleet);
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
        @if fleet.assumptions.retrying {
            ": " (key("alive", "known")) "."
        } @else {
            ", both in start order. A known peer " (key("alive", "starts before")) " or " (key("dead", "after"))
            " the agent. An agent without a peer of the first colour begins a cluster."
        }
    };
    page.section("Contact matrix", &about, matrix::both(fleet));
}

fn islands(page: &mut Page, fleet: &Fleet) {
    if fleet.islands.len() < 2 {
        return;
    }
    let row = |at: usize| {
        let members = &fleet.islands.members[at];
        let others = |any: bool| if any { "others" } else { "none" }.render();
        let first = names(members.iter().take(6).map(|agent| &fleet.owners[*agent].name));
        [
            members.len().render(),
            others(fleet.islands.leads_out[at]),
            others(fleet.islands.is_known[at]),
            html! { (first) @if members.len() > 6 { " and " (members.len() - 6) " more" } },
        ]
    };
    let rows = fleet.by_size().into_iter().take(MAX_LISTED).map(row);
    let table = small(["Agents", "Know", "Known by", "Names"], rows);
    let about =
        format!("Groups of agents that can all find each other.{}", more(fleet.islands.len()));
    page.section("Islands", &about, &table);
}

fn anomalies(page: &mut Page, fleet: &Fleet) {
    if !fleet.stale.is_empty() {
        let rows = fleet.stale.iter().take(MAX_LISTED).map(|stale| {
            let is_current = |addr: &&Vec<u8>| stale.current.as_ref() == Some(*addr);
            let others = stale.addrs.iter().filter(|addr| !is_current(addr));
            let current = stale.current.as_deref().map_or_else(|| "unknown".render(), name);
            [name(&stale.name), current, names(others.take(8))]
        });
        let about =
            format!("Nodes that are known at more than one address.{}", more(fleet.stale.len()));
        page.section("Stale addresses", &about, small(["Node", "Current", "Also known at"], rows));
    }
    if !fleet.clones.is_empty() {
        let rows = fleet.clones.iter().take(MAX_LISTED).map(|clones| {
            let first = clones.iter().take(12).map(|agent| &fleet.owners[*agent].name);
            [clones.len().render(), names(first)]
        });
        let about = "Agents whose files begin with the same lines, because their disks come from one image.";
        page.section("Clones", about, small(["Files", "Agents"], rows));
    }
    if !fleet.outliers.is_empty() {
        let rows = fleet.outliers.iter().take(MAX_LISTED).map(|outlier| {
            [
                name(&fleet.owners[outlier.agent].name),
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

fn findings(page: &mut Page, survey: &Survey) {
    let findings = survey.findings();
    if findings.is_empty() {
        return;
    }
    let rows = findings.iter().take(MAX_LISTED).map(|finding| {
        [
            html! { span.keep { (finding.kind.as_str()) } },
            html! { span.name { (shown_path(finding.path.as_os_str())) } },
            html::sentence(&finding.text),
        ]
    });
    let about = more(findings.len());
    page.section("Findings", about.trim_start(), small(["Kind", "File", "Meaning"], rows));
}

fn all(page: &mut Page, fleet: &Fleet) {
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
        fleet.order.iter().zip(1..).map(|(agent, step)| (*agent, step)).collect();
    let island: HashMap<usize, u64> = fleet.by_size().into_iter().zip(1..).collect();
    for (agent, owner) in fleet.owners.iter().enumerate() {
        rows.add(|| {
            vec![
                Cell::bytes(&owner.name),
                Cell::text(owner.addr.as_deref().map_or_else(String::new, shown)),
                Cell::Number(island.get(&fleet.islands.of[agent]).copied().unwrap_or(0)),
                Cell::Number(step.get(&agent).copied().unwrap_or(0)),
                Cell::Number(fleet.graph.successors(agent).count() as u64),
                Cell::Number(owner.alive.len() as u64),
                Cell::text(owner.verdict.as_str()),
                Cell::bytes(owner.path.as_os_str().as_encoded_bytes()),
                Cell::text(changed(&owner.path).map_or_else(String::new, time)),
            ]
        });
    }
    page.section("All agents", "", rows.section("names, addresses and files"));
}
