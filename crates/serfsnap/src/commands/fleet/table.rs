//! The output of `fleet` for people: first the verdict, then what to do, then why.

use std::fmt::Display;
use std::io::{self, Write};

use serfsnap_analysis::diagnosis::probe;
use serfsnap_analysis::fleet::Survey;
use serfsnap_analysis::fleet::comparison::{Connectivity, Fleet};
use serfsnap_analysis::fleet::faults::Probed;
use serfsnap_analysis::fleet::findings::Kind;
use serfsnap_analysis::fleet::nodes::Bits;
use serfsnap_analysis::fleet::sentences::{
    MAX_NAMES, advice, finds, gaps, headline, hint_text, join_command, knows_all, names,
    not_checked, revive_command, sentence,
};
use serfsnap_files::output::escape::{count, listed, shown_name, shown_path};
use serfsnap_files::output::stdio::{Out, Tone};
use serfsnap_files::output::table::{Column, Table};

/// Maximum number of rows in each section; the JSON output has all.
const MAX_LISTED: usize = 20;

pub(crate) fn print(out: &mut Out, survey: &Survey) -> io::Result<()> {
    let verdict = survey.verdict();
    let is_troubled = survey.troubles().next().is_some();
    let tone = match verdict {
        Connectivity::Whole if is_troubled => Tone::Bad,
        Connectivity::Whole if !gaps(survey).is_empty() => Tone::Notable,
        Connectivity::Whole => Tone::Good,
        Connectivity::Order => Tone::Notable,
        Connectivity::Split => Tone::Bad,
    };
    writeln!(out, "{}", out.paint(tone, &headline(survey)))?;
    for trouble in survey.troubles().take(MAX_LISTED) {
        let heading = out.paint(Tone::Bad, "Act");
        writeln!(out, "{heading}: {}", trouble.text)?;
        if let Some(fix) = &trouble.fix {
            writeln!(out, "  {fix}")?;
        }
    }
    more(out, survey.troubles().count(), ".troubles")?;
    if let [fleet] = &survey.pools[..] {
        single_pool(out, fleet)?;
    } else {
        several_pools(out, survey)?;
    }
    probed(out, survey)?;
    findings(out, survey)?;
    footer(out, survey)?;
    not_checked(survey).map_or(Ok(()), |sentence| section(out, "Not checked", &sentence))
}

fn single_pool(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    writeln!(out, "{}", sentence(fleet))?;
    for line in advice(fleet) {
        writeln!(out, "{line}")?;
    }
    if fleet.verdict() == Connectivity::Split {
        hints(out, fleet)?;
        order(out, fleet)?;
    } else {
        order(out, fleet)?;
        hints(out, fleet)?;
    }
    details(out, fleet)
}

/// Prints a line for each pool, one start order for all, and then the details of each pool.
fn several_pools(out: &mut Out, survey: &Survey) -> io::Result<()> {
    for fleet in &survey.pools {
        writeln!(out, "{}: {}", fleet.pool, sentence(fleet))?;
        for line in advice(fleet) {
            writeln!(out, "  {line}")?;
        }
    }
    common_order(out, survey)?;
    for fleet in &survey.pools {
        if fleet.verdict() != Connectivity::Whole || !fleet.stale.is_empty() {
            writeln!(out, "\n{}", out.paint(Tone::Heading, &fleet.pool.to_string()))?;
            hints(out, fleet)?;
            details(out, fleet)?;
        }
    }
    Ok(())
}

fn details(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    islands(out, fleet)?;
    stale(out, fleet)
}

/// Prints the start order for agents in several pools.
fn common_order(out: &mut Out, survey: &Survey) -> io::Result<()> {
    if survey
        .pools
        .iter()
        .all(|fleet| fleet.assumptions.retrying || knows_all(fleet) || fleet.has_wrong_address)
    {
        return Ok(());
    }
    let when = when(survey.pools.iter().any(Fleet::order_needs_fixes));
    section(
        out,
        "Start order",
        &format_args!("for all pools, {when}; wait until each agent has joined"),
    )?;
    let columns = [Column::right("STEP"), Column::elastic("NODE"), Column::elastic("FINDS")];
    let mut table = Table::new(columns);
    let mut started: Vec<_> =
        survey.pools.iter().map(|fleet| Bits::new(fleet.owners.len())).collect();
    for (number, step) in survey.start_order.steps.iter().take(MAX_LISTED).enumerate() {
        let (pool, agent) = step.places[0];
        let name = shown_name(&survey.pools[pool].owners[agent].name);
        let finds = step.places.iter().map(|(pool, agent)| {
            let fleet = &survey.pools[*pool];
            format!("{}: {}", fleet.pool, finds(fleet, *agent, |other| started[*pool].has(other)))
        });
        table.row([(number + 1).to_string(), name, finds.collect::<Vec<_>>().join("; ")]);
        for (pool, agent) in &step.places {
            started[*pool].add(*agent);
        }
    }
    table.print(out)?;
    more(out, survey.start_order.steps.len(), ".order")?;
    for join in survey.start_order.joins.iter().take(MAX_LISTED) {
        let node = shown_name(&survey.pools[join.pool].owners[join.agent].name);
        writeln!(out, "  then on {node}: {}", join_command(survey, join))?;
    }
    more(out, survey.start_order.joins.len(), ".joins")
}

fn order(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    if fleet.assumptions.retrying || knows_all(fleet) || fleet.has_wrong_address {
        return Ok(());
    }
    let when = when(fleet.order_needs_fixes());
    section(out, "Start order", &format_args!("{when}; wait until each agent has joined"))?;
    let columns = [
        Column::right("STEP"),
        Column::elastic("NODE"),
        Column::left("ADDRESS"),
        Column::elastic("FINDS"),
    ];
    let mut table = Table::new(columns);
    let mut started = Bits::new(fleet.owners.len());
    for (step, agent) in fleet.order.iter().take(MAX_LISTED).enumerate() {
        let owner = &fleet.owners[*agent];
        let addr = owner.addr.as_deref().map_or_else(|| "unknown".to_owned(), shown_name);
        let finds = finds(fleet, *agent, |other| started.has(other));
        table.row([(step + 1).to_string(), shown_name(&owner.name), addr, finds]);
        started.add(*agent);
    }
    table.print(out)?;
    more(out, fleet.order.len(), ".order")
}

const fn when(needs_fixes: bool) -> &'static str {
    if needs_fixes { "one by one, with the fixes" } else { "one by one" }
}

fn hints(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    if fleet.hints.is_empty() {
        return Ok(());
    }
    let why = match fleet.verdict() {
        Connectivity::Split if fleet.assumptions.retrying => {
            "with these, the agents form one cluster"
        }
        Connectivity::Split => "with these and the start order, the agents form one cluster",
        _ => "not needed if you follow the start order",
    };
    let edits_a_file = fleet.hints.iter().any(|hint| hint.revive.is_some());
    let stop = if edits_a_file { "; stop an agent before you edit its file" } else { "" };
    section(out, "Fixes", &format_args!("{why}{stop}"))?;
    for hint in fleet.hints.iter().take(MAX_LISTED) {
        writeln!(out, "  {}", hint_text(fleet, hint))?;
        if let Some(command) = revive_command(fleet, hint) {
            writeln!(out, "    {command}")?;
        }
    }
    more(out, fleet.hints.len(), ".hints")
}

fn islands(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    let total = fleet.islands.len();
    if total < 2 {
        return Ok(());
    }
    let what = if fleet.assumptions.retrying {
        format!("{total} groups of agents that find each other in time")
    } else {
        format!("{total} groups of agents that can find each other")
    };
    section(out, "Islands", &what)?;
    let columns = [
        Column::right("AGENTS"),
        Column::left("KNOW"),
        Column::left("KNOWN BY"),
        Column::elastic("NAMES"),
    ];
    let mut table = Table::new(columns);
    for at in fleet.by_size().into_iter().take(MAX_LISTED) {
        let members = &fleet.islands.members[at];
        let others = |any: bool| if any { "others" } else { "none" }.to_owned();
        let (know, known) = (fleet.islands.leads_out[at], fleet.islands.is_known[at]);
        table.row([members.len().to_string(), others(know), others(known), names(fleet, members)]);
    }
    table.print(out)?;
    more(out, total, ".islands")
}

fn stale(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    if fleet.stale.is_empty() {
        return Ok(());
    }
    let nodes = count(fleet.stale.len() as u64, "node");
    section(out, "Stale addresses", &format_args!("{nodes} known at more than one address"))?;
    let columns =
        [Column::elastic("NODE"), Column::left("CURRENT"), Column::elastic("ALSO KNOWN AT")];
    let mut table = Table::new(columns);
    for stale in fleet.stale.iter().take(MAX_LISTED) {
        let current = stale.current.as_deref();
        let others: Vec<_> =
            stale.addrs.iter().filter(|addr| Some(addr.as_slice()) != current).collect();
        let known =
            listed(others.iter().take(MAX_NAMES).map(|addr| shown_name(addr)), others.len());
        let current = current.map_or_else(|| "unknown".to_owned(), shown_name);
        table.row([shown_name(&stale.name), current, known]);
    }
    table.print(out)?;
    more(out, fleet.stale.len(), ".stale")
}

/// Prints what answers at the addresses: first other agents, then nodes that do not answer.
fn probed(out: &mut Out, survey: &Survey) -> io::Result<()> {
    if survey.pools.iter().all(|fleet| fleet.probed.is_none()) {
        return Ok(());
    }
    let mut nodes: Vec<_> =
        survey.pools.iter().filter_map(|fleet| fleet.probed.as_ref()).flatten().collect();
    let (sentence, is_good) =
        probe::summary(nodes.iter().map(|node| (node.name.as_slice(), &node.answer)));
    let tone = if is_good { Tone::Good } else { Tone::Bad };
    let sentence = out.paint(tone, &sentence);
    section(out, "Probe", &sentence)?;
    if nodes.is_empty() {
        return Ok(());
    }
    nodes.sort_by_key(|node| (!node.answer.is_other(&node.name), node.answer.is_agent()));
    let columns = [Column::elastic("NODE"), Column::left("ADDRESS"), Column::left("PROBE")];
    let mut table = Table::new(columns);
    for Probed { name, addr, answer } in nodes.iter().take(MAX_LISTED) {
        table.row([shown_name(name), shown_name(addr), answer.describe(name)]);
    }
    table.print(out)?;
    more(out, nodes.len(), ".probed")
}

fn findings(out: &mut Out, survey: &Survey) -> io::Result<()> {
    let findings = survey.findings();
    if findings.is_empty() {
        return Ok(());
    }
    section(out, "Findings", &findings.len())?;
    for finding in findings.iter().take(MAX_LISTED) {
        // The text of a failure begins with its path.
        if finding.kind == Kind::Unreadable {
            writeln!(out, "  {}", finding.text)?;
        } else {
            writeln!(out, "  {}: {}", shown_path(&finding.path), finding.text)?;
        }
    }
    more(out, findings.len(), ".findings")
}

fn footer(out: &mut Out, survey: &Survey) -> io::Result<()> {
    let mut left = Vec::new();
    if survey.skipped > 0 {
        left.push(count(survey.skipped, "backup, lock or temporary file"));
    }
    if survey.others > 0 {
        left.push(format!("{} in another format", count(survey.others, "file")));
    }
    if left.is_empty() {
        return Ok(());
    }
    section(out, "Not read", &left.join("; "))
}

fn more(out: &mut Out, total: usize, key: &str) -> io::Result<()> {
    if total <= MAX_LISTED {
        return Ok(());
    }
    writeln!(out, "  … {} more; to list all: --format json | jq '{key}'", total - MAX_LISTED)
}

fn section(out: &mut Out, title: &str, text: &dyn Display) -> io::Result<()> {
    let title = out.paint(Tone::Heading, title);
    writeln!(out, "\n{title}: {text}")
}
