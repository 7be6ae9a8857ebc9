//! The output of `fleet` for people: first the verdict, then what to do, then why.

use std::io::{self, Write};

use serfsnap_analysis::diagnosis::probe;
use serfsnap_analysis::fleet::Fleet;
use serfsnap_analysis::fleet::comparison::{Comparison, Connectivity};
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

use crate::sections::section;

/// Maximum number of rows in each section; the JSON output has all.
const MAX_LISTED: usize = 20;

pub(crate) fn print(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    let verdict = fleet.verdict();
    let is_troubled = fleet.faults().next().is_some();
    let tone = match verdict {
        _ if fleet.forbids_start() => Tone::Bad,
        Connectivity::Whole if is_troubled => Tone::Bad,
        Connectivity::Whole if !gaps(fleet).is_empty() => Tone::Notable,
        Connectivity::Whole => Tone::Good,
        Connectivity::Order => Tone::Notable,
        Connectivity::Split => Tone::Bad,
    };
    out.say(&out.paint(tone, &headline(fleet)))?;
    for fault in fleet.faults().take(MAX_LISTED) {
        let heading = out.paint(Tone::Bad, "Act");
        out.say(&format!("{heading}: {}", fault.text))?;
        if let Some(fix) = &fault.fix {
            writeln!(out, "  {fix}")?;
        }
    }
    more(out, fleet.faults().count(), ".troubles")?;
    if let [comparison] = &fleet.pools[..] {
        single_pool(out, fleet, comparison)?;
    } else {
        several_pools(out, fleet)?;
    }
    probed(out, fleet)?;
    findings(out, fleet)?;
    footer(out, fleet)?;
    let lines = not_checked(fleet);
    let Some((first, commands)) = lines.split_first() else { return Ok(()) };
    section(out, "Not checked", first)?;
    commands.iter().try_for_each(|command| out.say(&format!("  {command}")))
}

fn single_pool(out: &mut Out, fleet: &Fleet, comparison: &Comparison) -> io::Result<()> {
    out.say(&sentence(comparison))?;
    for line in advice(fleet, comparison) {
        out.say(&line.to_string())?;
    }
    if comparison.verdict() == Connectivity::Split {
        hints(out, comparison)?;
        order(out, comparison)?;
    } else {
        order(out, comparison)?;
        hints(out, comparison)?;
    }
    details(out, comparison)
}

/// Prints a line for each pool, one start order for all, and then the details of each pool.
fn several_pools(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    for comparison in &fleet.pools {
        out.say(&format!("{}: {}", comparison.pool, sentence(comparison)))?;
        for line in advice(fleet, comparison) {
            out.say(&format!("  {line}"))?;
        }
    }
    common_order(out, fleet)?;
    for comparison in &fleet.pools {
        if comparison.verdict() != Connectivity::Whole || !comparison.stale.is_empty() {
            out.say(&format!("\n{}", out.paint(Tone::Heading, &comparison.pool.to_string())))?;
            hints(out, comparison)?;
            details(out, comparison)?;
        }
    }
    Ok(())
}

fn details(out: &mut Out, comparison: &Comparison) -> io::Result<()> {
    islands(out, comparison)?;
    stale(out, comparison)
}

/// Prints the start order for agents in several pools.
fn common_order(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    if fleet.forbids_start()
        || fleet.pools.iter().all(|comparison| {
            comparison.assumptions.retrying
                || knows_all(comparison)
                || comparison.obstacle.is_some()
        })
    {
        return Ok(());
    }
    let when = when(fleet.pools.iter().any(Comparison::order_needs_fixes));
    section(
        out,
        "Start order",
        &format_args!("for all pools, {when}; wait until each agent has joined"),
    )?;
    let columns = [Column::right("STEP"), Column::elastic("NODE"), Column::elastic("FINDS")];
    let mut table = Table::new(columns);
    let mut started: Vec<_> =
        fleet.pools.iter().map(|comparison| Bits::new(comparison.agents.len())).collect();
    for (number, step) in fleet.start_order.steps.iter().take(MAX_LISTED).enumerate() {
        let (pool, agent) = step.places[0];
        let name = shown_name(&fleet.pools[pool].agents[agent].name);
        let finds = step.places.iter().map(|(pool, agent)| {
            let comparison = &fleet.pools[*pool];
            format!(
                "{}: {}",
                comparison.pool,
                finds(comparison, *agent, |other| started[*pool].has(other))
            )
        });
        table.row([(number + 1).to_string(), name, finds.collect::<Vec<_>>().join("; ")]);
        for (pool, agent) in &step.places {
            started[*pool].add(*agent);
        }
    }
    table.print(out)?;
    more(out, fleet.start_order.steps.len(), ".order")?;
    for join in fleet.start_order.joins.iter().take(MAX_LISTED) {
        let node = shown_name(&fleet.pools[join.pool].agents[join.agent].name);
        out.say(&format!("  then on {node}: `{}`", join_command(fleet, join)))?;
    }
    more(out, fleet.start_order.joins.len(), ".joins")
}

fn order(out: &mut Out, comparison: &Comparison) -> io::Result<()> {
    if comparison.assumptions.retrying || knows_all(comparison) || comparison.obstacle.is_some() {
        return Ok(());
    }
    let when = when(comparison.order_needs_fixes());
    section(out, "Start order", &format_args!("{when}; wait until each agent has joined"))?;
    let columns = [
        Column::right("STEP"),
        Column::elastic("NODE"),
        Column::left("ADDRESS"),
        Column::elastic("FINDS"),
    ];
    let mut table = Table::new(columns);
    let mut started = Bits::new(comparison.agents.len());
    for (step, agent) in comparison.order.iter().take(MAX_LISTED).enumerate() {
        let owner = &comparison.agents[*agent];
        let addr = owner.addr.as_deref().map_or_else(|| "unknown".to_owned(), shown_name);
        let finds = finds(comparison, *agent, |other| started.has(other));
        table.row([(step + 1).to_string(), shown_name(&owner.name), addr, finds]);
        started.add(*agent);
    }
    table.print(out)?;
    more(out, comparison.order.len(), ".order")
}

const fn when(needs_fixes: bool) -> &'static str {
    if needs_fixes { "one by one, with the fixes" } else { "one by one" }
}

fn hints(out: &mut Out, comparison: &Comparison) -> io::Result<()> {
    if comparison.hints.is_empty() {
        return Ok(());
    }
    let why = match comparison.verdict() {
        Connectivity::Split if comparison.assumptions.retrying => {
            "with these, the agents form one cluster"
        }
        Connectivity::Split => "with these and the start order, the agents form one cluster",
        _ => "not needed if you follow the start order",
    };
    let edits_a_file = comparison.hints.iter().any(|hint| hint.revive.is_some());
    let stop = if edits_a_file { "; stop an agent before you edit its file" } else { "" };
    section(out, "Fixes", &format_args!("{why}{stop}"))?;
    for hint in comparison.hints.iter().take(MAX_LISTED) {
        out.say(&format!("  {}", hint_text(comparison, hint)))?;
        if let Some(command) = revive_command(comparison, hint) {
            writeln!(out, "    {command}")?;
        }
    }
    more(out, comparison.hints.len(), ".hints")
}

fn islands(out: &mut Out, comparison: &Comparison) -> io::Result<()> {
    let total = comparison.islands.len();
    if total < 2 {
        return Ok(());
    }
    let what = if comparison.assumptions.retrying {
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
    for at in comparison.by_size().into_iter().take(MAX_LISTED) {
        let members = &comparison.islands.members[at];
        let others = |any: bool| if any { "others" } else { "none" }.to_owned();
        let (know, known) = (comparison.islands.leads_out[at], comparison.islands.is_known[at]);
        table.row([
            members.len().to_string(),
            others(know),
            others(known),
            names(comparison, members),
        ]);
    }
    table.print(out)?;
    more(out, total, ".islands")
}

fn stale(out: &mut Out, comparison: &Comparison) -> io::Result<()> {
    if comparison.stale.is_empty() {
        return Ok(());
    }
    let nodes = count(comparison.stale.len() as u64, "node");
    section(out, "Stale addresses", &format_args!("{nodes} known at more than one address"))?;
    let columns =
        [Column::elastic("NODE"), Column::left("CURRENT"), Column::elastic("ALSO KNOWN AT")];
    let mut table = Table::new(columns);
    for stale in comparison.stale.iter().take(MAX_LISTED) {
        let current = stale.current.as_deref();
        let others: Vec<_> =
            stale.addrs.iter().filter(|addr| Some(addr.as_slice()) != current).collect();
        let known =
            listed(others.iter().take(MAX_NAMES).map(|addr| shown_name(addr)), others.len());
        let current = current.map_or_else(|| "unknown".to_owned(), shown_name);
        table.row([shown_name(&stale.name), current, known]);
    }
    table.print(out)?;
    more(out, comparison.stale.len(), ".stale")
}

/// Prints what answers at the addresses: first other agents, then nodes that do not answer.
fn probed(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    if fleet.pools.iter().all(|comparison| comparison.probed.is_none()) {
        return Ok(());
    }
    let mut nodes: Vec<_> =
        fleet.pools.iter().filter_map(|comparison| comparison.probed.as_ref()).flatten().collect();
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

fn findings(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    let findings = fleet.findings();
    if findings.is_empty() {
        return Ok(());
    }
    section(out, "Findings", &findings.len())?;
    for finding in findings.iter().take(MAX_LISTED) {
        // The text of a failure begins with its path.
        if finding.kind == Kind::Unreadable {
            out.say(&format!("  {}", finding.text))?;
        } else {
            out.say(&format!("  {}: {}", shown_path(&finding.path), finding.text))?;
        }
    }
    more(out, findings.len(), ".findings")
}

fn footer(out: &mut Out, fleet: &Fleet) -> io::Result<()> {
    let mut left = Vec::new();
    if fleet.skipped > 0 {
        left.push(count(fleet.skipped, "backup, lock or temporary file"));
    }
    if fleet.others > 0 {
        left.push(format!("{} in another format", count(fleet.others, "file")));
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
    out.say(&format!("  … {} more; to list all: `--format json | jq '{key}'`", total - MAX_LISTED))
}
