//! The JSON output of `fleet`.

use std::borrow::Cow;
use std::io::{self, Write};

use serde::Serialize;
use serfsnap_files::output::json::{self, Text};
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::clock::Clock;
use snapshot_format::{Addr, Name};

use crate::diagnosis::fault::Fault;
use crate::fleet::comparison::Comparison;
use crate::fleet::faults::{Outlier, Probed};
use crate::fleet::pools::Step;
use crate::fleet::safety::Obstacle;
use crate::fleet::sentences::{gaps, join_command, revive_command};
use crate::fleet::{Fleet, findings};

/// The fields of a pool, in an order that programs may rely on; new fields are added at the end.
#[derive(Serialize)]
struct Object<'a> {
    schema: u32,
    files: usize,
    nodes: u64,
    verdict: &'static str,
    islands: Vec<Vec<Cow<'a, str>>>,
    order: Vec<Cow<'a, str>>,
    islands_in_order: usize,
    hints: Vec<Hint<'a>>,
    stale: Vec<Stale<'a>>,
    clones: Vec<Vec<Cow<'a, str>>>,
    clock_outliers: Vec<Times<'a>>,
    findings: Vec<Finding<'a>>,
    islands_in_random_order: f64,
    nodes_without_file: u64,
    retrying: bool,
    with_failed: bool,
    r#as: &'static str,
    #[serde(rename = "owners")]
    agents: Vec<Owner<'a>>,
    skipped: u64,
    other_files: u64,
    #[serde(rename = "troubles")]
    faults: Vec<&'a Fault>,
    #[serde(skip_serializing_if = "Option::is_none")]
    probed: Option<Vec<json::Node<'a>>>,
    /// Why there are no hints and no joins, and why `order` is no advice.
    #[serde(skip_serializing_if = "Option::is_none")]
    obstacle: Option<&'static str>,
}

/// The complete output: the fields of a pool with totals over all pools, and then each pool.
#[derive(Serialize)]
struct Whole<'a> {
    #[serde(flatten)]
    all: Object<'a>,
    /// Joins that are needed after the agents have started in this order.
    joins: Vec<Join<'a>>,
    pools: Vec<Pool<'a>>,
    /// The first of `doctors`.
    #[serde(skip_serializing_if = "Option::is_none")]
    doctor: Option<Command>,
    /// The commands that judge the Raft data beside the files, one for each cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    doctors: Vec<Command>,
    /// Why the headline calls a fleet that is whole only "partly checked".
    #[serde(skip_serializing_if = "Vec::is_empty")]
    gaps: Vec<String>,
}

#[derive(Serialize)]
struct Pool<'a> {
    pool: String,
    #[serde(flatten)]
    object: Object<'a>,
}

#[derive(Serialize)]
struct Join<'a> {
    pool: String,
    node: Cow<'a, str>,
    command: Command,
    #[serde(skip_serializing_if = "Option::is_none")]
    condition: Option<&'static str>,
}

#[derive(Serialize)]
struct Hint<'a> {
    node: Cow<'a, str>,
    add: Cow<'a, str>,
    of: Cow<'a, str>,
    /// The command that adds the address; null if the log no longer has it.
    revive: Option<Command>,
    #[serde(skip_serializing_if = "Option::is_none")]
    condition: Option<&'static str>,
}

#[derive(Serialize)]
struct Stale<'a> {
    #[serde(flatten)]
    name: Text<'a>,
    addrs: Vec<Cow<'a, str>>,
    current: Option<Cow<'a, str>>,
}

#[derive(Serialize)]
struct Times<'a> {
    node: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    clock: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    event_clock: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    query_clock: Option<u64>,
    median: u64,
}

#[derive(Serialize)]
struct Finding<'a> {
    kind: &'static str,
    node: Option<Cow<'a, str>>,
    path: Cow<'a, str>,
    text: String,
}

#[derive(Serialize)]
struct Owner<'a> {
    #[serde(flatten)]
    node: Text<'a>,
    named_by: &'static str,
    #[serde(flatten)]
    addr: Text<'a>,
    #[serde(flatten)]
    path: Text<'a>,
    verdict: &'static str,
    alive: usize,
    /// Number of other agents in this output that it would contact.
    tries: usize,
}

pub fn print<'a>(out: &mut impl Write, fleet: &'a Fleet) -> io::Result<()> {
    let object = |comparison: &'a Comparison| {
        let findings = findings(comparison.findings.iter());
        Object { findings, ..object(comparison) }
    };
    let pools = fleet.pools.iter();
    let pools: Vec<_> = pools
        .map(|comparison| Pool { pool: comparison.pool.as_json(), object: object(comparison) })
        .collect();
    let joins = fleet.start_order.joins.iter().map(|join| Join {
        pool: fleet.pools[join.pool].pool.as_json(),
        node: String::from_utf8_lossy(&fleet.pools[join.pool].agents[join.agent].name),
        command: join_command(fleet, join),
        condition: fleet.pools[join.pool].condition,
    });
    let doctors = fleet.doctor_commands();
    json::line(
        out,
        &Whole {
            all: all(fleet),
            joins: joins.collect(),
            pools,
            doctor: doctors.first().cloned(),
            doctors,
            gaps: gaps(fleet),
        },
    )
}

/// Returns the totals over all pools.
fn all(fleet: &Fleet) -> Object<'_> {
    let mut objects = fleet.pools.iter().map(object);
    let first = objects.next().unwrap_or_else(|| unreachable!("a fleet has a pool"));
    let mut all = objects.fold(first, |mut all, next| {
        all.files += next.files;
        all.nodes += next.nodes;
        all.islands.extend(next.islands);
        all.islands_in_order += next.islands_in_order;
        all.hints.extend(next.hints);
        all.stale.extend(next.stale);
        all.clones.extend(next.clones);
        all.clock_outliers.extend(next.clock_outliers);
        all.islands_in_random_order += next.islands_in_random_order;
        all.nodes_without_file += next.nodes_without_file;
        all.agents.extend(next.agents);
        all.obstacle = all.obstacle.or(next.obstacle);
        all.faults.extend(next.faults);
        all.probed = all.probed.into_iter().chain(next.probed).reduce(|mut all, next| {
            all.extend(next);
            all
        });
        all
    });
    all.verdict = fleet.verdict().as_str();
    all.order = fleet.start_order.steps.iter().map(|step| step_name(fleet, step)).collect();
    all.findings = findings(fleet.findings().into_iter());
    (all.skipped, all.other_files) = (fleet.skipped, fleet.others);
    all
}

fn step_name<'a>(fleet: &'a Fleet, step: &Step) -> Cow<'a, str> {
    let (pool, agent) = step.places[0];
    String::from_utf8_lossy(&fleet.pools[pool].agents[agent].name)
}

fn object(comparison: &Comparison) -> Object<'_> {
    let name = |agent: &usize| String::from_utf8_lossy(&comparison.agents[*agent].name);
    let names = |agents: &[usize]| agents.iter().map(name).collect::<Vec<_>>();
    Object {
        schema: json::SCHEMA,
        files: comparison.agents.len(),
        nodes: comparison.nodes,
        verdict: comparison.verdict().as_str(),
        islands: comparison
            .by_size()
            .iter()
            .map(|at| names(&comparison.islands.members[*at]))
            .collect(),
        order: names(&comparison.order),
        islands_in_order: comparison.islands_in_order(),
        hints: hints(comparison),
        stale: stale(comparison),
        clones: comparison.clones.iter().map(|clones| names(clones)).collect(),
        clock_outliers: comparison
            .outliers
            .iter()
            .map(|outlier| times(comparison, outlier))
            .collect(),
        findings: Vec::new(),
        islands_in_random_order: (comparison.islands_in_random_order() * 1000.0).round() / 1000.0,
        nodes_without_file: comparison.without_file,
        retrying: comparison.assumptions.retrying,
        with_failed: comparison.assumptions.with_failed,
        r#as: comparison.assumptions.rules.reader.as_str(),
        agents: (0..comparison.agents.len()).map(|agent| owner(comparison, agent)).collect(),
        skipped: 0,
        other_files: 0,
        obstacle: comparison.obstacle.as_ref().map(Obstacle::as_str),
        faults: comparison.faults.iter().collect(),
        probed: comparison.probed.as_ref().map(|all| all.iter().filter_map(probed).collect()),
    }
}

/// Returns a node with what answers at its address.
fn probed(probed: &Probed) -> Option<json::Node<'_>> {
    let (name, addr) = (Name::new(&probed.name).ok()?, Addr::new(&probed.addr).ok()?);
    Some(json::Node::new(name, addr, None).probed(Some(probed.answer.row())))
}

fn hints(comparison: &Comparison) -> Vec<Hint<'_>> {
    let text = |bytes| String::from_utf8_lossy(bytes);
    let hints = comparison.hints.iter().map(|hint| {
        let (agent, of) = (&comparison.agents[hint.agent], &comparison.agents[hint.of]);
        Hint {
            node: text(&agent.name),
            add: text(of.addr.as_deref().unwrap_or_default()),
            of: text(&of.name),
            revive: revive_command(comparison, hint),
            condition: comparison.condition,
        }
    });
    hints.collect()
}

fn stale(comparison: &Comparison) -> Vec<Stale<'_>> {
    let stale = comparison.stale.iter().map(|stale| {
        let addrs = stale.addrs.iter().map(|addr| String::from_utf8_lossy(addr)).collect();
        let current = stale.current.as_deref().map(String::from_utf8_lossy);
        Stale { name: Text::new("name", &stale.name), addrs, current }
    });
    stale.collect()
}

fn times<'a>(comparison: &'a Comparison, outlier: &Outlier) -> Times<'a> {
    let time = |clock| (outlier.clock == clock).then_some(outlier.time);
    Times {
        node: String::from_utf8_lossy(&comparison.agents[outlier.agent].name),
        clock: time(Clock::Member),
        event_clock: time(Clock::Event),
        query_clock: time(Clock::Query),
        median: outlier.median,
    }
}

fn findings<'a>(findings: impl Iterator<Item = &'a findings::Finding>) -> Vec<Finding<'a>> {
    let row = |finding: &'a findings::Finding| Finding {
        kind: finding.kind.as_str(),
        node: finding.node.as_deref().map(String::from_utf8_lossy),
        path: finding.path.to_string_lossy(),
        text: finding.text.to_string(),
    };
    findings.map(row).collect()
}

fn owner(comparison: &Comparison, agent: usize) -> Owner<'_> {
    let owner = &comparison.agents[agent];
    Owner {
        node: Text::new("node", &owner.name),
        named_by: owner.by.as_str(),
        addr: Text::or_null("addr", owner.addr.as_deref()),
        path: Text::new("path", owner.path.as_os_str().as_encoded_bytes()),
        verdict: owner.verdict.as_str(),
        alive: owner.alive.len(),
        tries: comparison.graph.successors(agent).count(),
    }
}
