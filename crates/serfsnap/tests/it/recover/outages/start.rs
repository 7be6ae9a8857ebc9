//! Starts the agents after a recovery, in the ways that the habits of the operator allow.

use std::time::Duration;

use serde_json::Value;
use test_support::{Agent, Pool, TIMEOUT, holds_within};

use super::catch_up::Laggards;
use super::fault::Fault;
use super::outage::Feature;
use super::plan::{Plan, agent};
use super::remains::Remains;
use super::site::{SLOW, Site, USUAL};
use super::slips;

/// The time that an agent gets to dial the nodes of its snapshot, which it does after its ports are open.
const REJOIN: Duration = Duration::from_secs(5);

/// An agent that must join, and its target.
type Join = (&'static str, &'static str);

/// Starts all agents, and makes the joins of the plan.
pub(super) fn start(site: &mut Site<'_>, plan: &Plan) -> Result<(), String> {
    let mut joins = joins(site, plan)?;
    remove_bootstrap(site, plan);
    let slow = if site.outage.has(Feature::StaleAsksFirst) { ahead(site) } else { Vec::new() };
    site.set_timeouts(&slow, SLOW);
    let [first, later] = groups(site, plan);
    let rebuilt = slips::rebuild(site);
    // If the tool has not been told of the loss, it cannot protect a boot.
    if plan.0["restored"] != "ask" && !plan.asks_to_prevent_boot() {
        site.start_at_once(&rebuilt);
    }
    start_servers(site, plan, first.clone(), &mut joins)?;
    if !holds_within(TIMEOUT, || first.iter().any(|name| site.load.write(&site.cluster[name]))) {
        return Err("the first servers elect no leader".to_owned());
    }
    start_servers(site, plan, later, &mut joins)?;
    start_in_turn(site, plan.group("clients"), &mut joins)?;
    slips::add_rebuilt(site, &rebuilt)?;
    site.set_timeouts(&slow, USUAL);
    match site.machines.iter().find(|name| !site.cluster[name].is_running()) {
        Some(name) => Err(format!("the plan does not start {name}")),
        None => Ok(()),
    }
}

/// Returns the servers that start first, and those that wait until a write succeeds.
fn groups(site: &Site<'_>, plan: &Plan) -> [Vec<&'static str>; 2] {
    // The tool lets an operator start in any way if nothing was restored, copied, wiped or damaged.
    let is_free = plan.0["restored"] == "ask" && !site.round.has(Fault::tampers);
    let mut later = plan.group("later");
    // If only the operator knows of a restore, no tool can protect a boot.
    let boots = site.outage.has(Feature::Boots) && (is_free || plan.0["restored"] != "ask");
    if plan.verdict() == "serves"
        || boots && !plan.asks_to_prevent_boot()
        || is_free && site.outage.has(Feature::AtOnce)
    {
        later.clear();
    } else if site.outage.has(Feature::IgnoresOrder) {
        // Even with `--any-order`, the tool may know too little of a wiped server.
        let wiped = site.round.hit(|fault| fault == Fault::Wipe);
        later.retain(|name| wiped.contains(name));
    } else {
        return [plan.group("first"), later];
    }
    [site.servers().into_iter().filter(|name| !later.contains(name)).collect(), later]
}

fn start_servers(
    site: &mut Site<'_>,
    plan: &Plan,
    names: Vec<&'static str>,
    joins: &mut Vec<Join>,
) -> Result<(), String> {
    if !site.outage.has(Feature::AtOnce) {
        let is_early = names.iter().any(|name| !plan.group("first").contains(name))
            && names.iter().any(|name| plan.group("first").contains(name));
        start_in_turn(site, names, joins)?;
        // A server whose address no file has can only find those that run before it.
        if is_early && site.outage.has(Feature::Boots) {
            join_those_apart(site, plan);
        }
        return Ok(());
    }
    let laggards = site.outage.has(Feature::LeaderCrashes).then(|| Laggards::among(site, &names));
    if let Some(name) = site.start_at_once(&names).first() {
        return Err(format!("{name} exits at its start"));
    }
    join_running(site, joins)?;
    // A plan warns that these servers may need a join, or else has asked for a few seconds between their starts.
    let has_hurried = plan.0["any_order"] != true && !site.outage.has(Feature::RetryJoin);
    if names.len() > 1 && (plan.warns_of("join") || has_hurried) {
        join_those_apart(site, plan);
    }
    laggards.map_or(Ok(()), |laggards| laggards.crash_leader(site))
}

fn start_in_turn(
    site: &mut Site<'_>,
    names: Vec<&'static str>,
    joins: &mut Vec<Join>,
) -> Result<(), String> {
    for (place, name) in site.start_order(names).into_iter().enumerate() {
        if place > 0 {
            site.linger();
        }
        if !site.start(name) {
            return Err(format!("{name} exits at its start"));
        }
        join_running(site, joins)?;
    }
    Ok(())
}

/// Makes the joins whose agents both run.
fn join_running(site: &Site<'_>, joins: &mut Vec<Join>) -> Result<(), String> {
    let cluster = &site.cluster;
    let runs = |name: &str| cluster[name].is_running();
    for (name, target) in joins.extract_if(.., |join| runs(join.0) && runs(join.1)) {
        if !holds_within(TIMEOUT, || cluster[name].join(&cluster[target])) {
            return Err(format!("{name} cannot join {target}"));
        }
        site.note(&format!("{name} has joined {target}"));
    }
    Ok(())
}

/// Joins the servers that have missed each other, because each dials its known nodes only once.
fn join_those_apart(site: &mut Site<'_>, plan: &Plan) {
    let servers = site.running_servers();
    for name in &servers[1..] {
        let (agent, first) = (&site.cluster[name], &site.cluster[servers[0]]);
        let knows = |one: &Agent, other: &Agent| one.alive(Pool::Lan).contains(&other.node_name);
        if !holds_within(REJOIN, || knows(agent, first) || knows(first, agent)) {
            site.note(&format!("{name} is apart, and joins by hand: {}", agent.join(first)));
            site.was_apart = true;
            site.lacked_join |=
                !plan.warns_of("`consul join ") && !plan.warns_of("`nomad server join ");
        }
    }
}

/// Returns the joins of the plan. The test contacts no address outside its cluster.
fn joins(site: &Site<'_>, plan: &Plan) -> Result<Vec<Join>, String> {
    let join = |step: &Value| {
        let is_target =
            |name: &&str| step["address"] == site.cluster[name].gossip_addr().to_string().as_str();
        let target = site.machines.iter().copied().find(is_target);
        let target = target.ok_or_else(|| format!("no agent has the address of {step}"))?;
        Ok((agent(&step["agent"]), target))
    };
    plan.steps().filter(|step| step["action"] == "join").map(join).collect()
}

/// Takes a leftover bootstrap mode out of the configurations, if the plan says so.
fn remove_bootstrap(site: &mut Site<'_>, plan: &Plan) {
    for (name, text) in plan.settings() {
        if text.contains("bootstrap") && site.outage.servers > 1 {
            site.set_bootstrap(name, 0);
        }
    }
}

/// Returns the stopped servers with the newest log, unless all have it.
fn ahead(site: &Site<'_>) -> Vec<&'static str> {
    let end = |name| (name, Remains::read(&site.cluster[name].raft_dir()).end);
    let ends: Vec<_> = site.servers().into_iter().map(end).collect();
    let newest = ends.iter().filter_map(|(_, end)| *end).max();
    let has_stale = ends.iter().any(|(_, end)| *end != newest);
    ends.iter().filter(|(_, end)| has_stale && *end == newest).map(|(name, _)| *name).collect()
}
