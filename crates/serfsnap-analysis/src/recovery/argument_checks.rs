//! Finds arguments that would have no effect, or another one than the operator expects.
//!
//! A plan for a mistyped map is the plan for servers that have not moved, and says "will serve". So every argument must
//! count, or the command stops.

use cluster_recovery::{Facts, Member, Plan, Role, host_of};
use serfsnap_files::lists::address_map::Map;
use serfsnap_files::output::escape::listed;
use snapshot_format::Addr;

use super::earlier_maps::{self, planned};
use super::gather::NamedAgent;
use super::input_summary::time_text;
use super::long_lists::LongLists;
use super::mapping::{Mapping, addresses, as_address, chains, names};

/// The maximum time between the facts of one plan. Those of an outage are gathered within minutes or hours.
const MAX_SPREAD_SECONDS: u64 = 24 * 3600;

/// Returns the first reason to stop, and adds warnings to the plan. Withdraws it if the map has a chain.
pub(super) fn check(
    given: &[NamedAgent],
    lists: &LongLists,
    mapping: &Mapping,
    now: u64,
    plan: &mut Plan,
) -> Result<(), String> {
    check_times(given, now, plan)?;
    if let Some(refusal) = chains::refusal(given, lists, mapping, plan) {
        // The checks below would judge a map without those entries.
        plan.withdraw(refusal);
        return Ok(());
    }
    if plan.product.is_some() && mapping.is_given() {
        check_map(given, lists, mapping, plan)?;
    }
    earlier_maps::check(given, lists, mapping, plan)
}

/// Warns if a map of networks is applied to the addresses in Raft, because the last ones are in doubt.
///
/// That is right if a leader has corrected Raft after the last move. `agents` are the facts as the plan has seen them.
pub(super) fn warn_of_networks(agents: &[(&str, &Facts)], mapping: &Mapping, plan: &mut Plan) {
    if plan.refusal.is_some()
        || !agents.iter().any(|(_, facts)| facts.details.gossip.is_owner_doubtful)
    {
        return;
    }
    let assumed = |member: &Member| {
        let listed = member.raft_address.as_ref()?;
        let (old, new) = mapping.moves.find(Addr::new(listed.as_bytes()).ok()?)?;
        let (title, from, to) = (&member.title, host_of(listed), host_of(&new));
        (old.is_network() && planned(member) == Some(&new))
            .then(|| format!("{title} from {from} to {to}"))
    };
    let assumed: Vec<_> = plan.agents.iter().filter_map(assumed).collect();
    if !assumed.is_empty() {
        plan.warnings.push(format!(
            "the gossip snapshots do not show where each server last ran, so the map of the networks is applied to \
             the addresses in Raft, which may be outdated: {}; if a server starts elsewhere, add a --map from its \
             address in Raft to that address",
            assumed.join(", ")
        ));
    }
}

/// Refuses facts of different days: `*.json` easily catches those of an earlier maintenance.
fn check_times(given: &[NamedAgent], now: u64, plan: &mut Plan) -> Result<(), String> {
    let times = given.iter().filter_map(|given| Some((given.time?, &given.label)));
    if let Some(((first, oldest), (last, newest))) = times.clone().min().zip(times.max()) {
        if last - first > MAX_SPREAD_SECONDS {
            return Err(format!(
                "the facts of {oldest} are from {}, more than a day before those of {newest} from {}; run `serfsnap \
                 facts` again on every machine, or leave out the files of servers that are gone",
                time_text(first),
                time_text(last)
            ));
        }
        if now.saturating_sub(first) > MAX_SPREAD_SECONDS {
            let text = format!(
                "the facts are from {}, and are wrong if an agent has run since",
                time_text(first)
            );
            plan.warnings.push(text);
        }
    }
    let undated = given.iter().filter(|given| given.time.is_none());
    let mut undated: Vec<_> = undated.map(|given| given.label.as_str()).collect();
    undated.dedup();
    if let Some(first) = undated.first() {
        let files = listed([first], undated.len());
        plan.warnings.push(format!("the facts in {files} have no time, so they may be outdated"));
    }
    Ok(())
}

/// Refuses a `--map` that matches nothing, and a file of which no entry matches. A file may list a whole site.
fn check_map(
    given: &[NamedAgent],
    lists: &LongLists,
    mapping: &Mapping,
    plan: &mut Plan,
) -> Result<(), String> {
    // After a recovery, only its journal may still have the old addresses.
    let journals = given.iter().flat_map(|given| given.journal.iter().chain(&given.past));
    let facts = given.iter().map(|given| &given.facts).chain(journals.map(|it| &it.before));
    let packed = lists.packed_nodes(facts.clone());
    // An entry NEW=NEW may be for the address of a configuration.
    let configured =
        given.iter().filter_map(|given| given.facts.config.as_ref()?.gossip_address.as_ref());
    let confirmed = configured.filter(|own| mapping.apply(own).as_ref() == Some(own));
    let servers = plan.agents.iter().filter(|member| member.role != Role::Client);
    let ids = servers.filter_map(|member| member.id.as_ref());
    let ids: Vec<_> = ids
        .chain(facts.clone().filter_map(|it| it.id.as_ref().filter(|_| it.is_server)))
        .map(|id| as_address(id))
        .collect();
    let names = facts.clone().flat_map(names).chain(packed.iter().map(|node| node.name.as_str()));
    let addresses = facts.flat_map(addresses).chain(packed.iter().map(|node| &node.address));
    let addresses = addresses.chain(confirmed).chain(&ids);
    let addresses = addresses.filter_map(|it| Addr::new(it.as_bytes()).ok());
    let unused: Vec<_> =
        mapping.moves.unused(addresses).chain(mapping.moves.unused_names(names)).collect();
    let advice = "check that OLD comes first, and that a network has its /length";
    if let Some(old) = mapping.flags.iter().map(Map::old).find(|old| unused.contains(old)) {
        if old.is_node() {
            return Err(format!(
                "no node in the files matches {old} of --map; give its whole name, as `serfsnap inspect` prints it"
            ));
        }
        // A server that has run at its new address may have no trace of the old one. A reversed entry looks the same.
        return Err(format!(
            "no address in the files matches {old} of --map; {advice}; if the server has already run at its new \
             address, leave out --map for it"
        ));
    }
    let is_used_in_file =
        |old| !unused.contains(&old) && mapping.flags.iter().all(|flag| flag.old() != old);
    let repeats_flags = unused.is_empty() && !mapping.flags.is_empty();
    if mapping.file.is_some()
        && !repeats_flags
        && !mapping.moves.olds().into_iter().any(is_used_in_file)
    {
        return Err(format!("no entry of --map-file matches an address in the files; {advice}"));
    }
    if let Some(first) = unused.first() {
        let entries = listed([first], unused.len());
        plan.warnings.push(format!("no address in the files matches {entries} of the map"));
    }
    Ok(())
}
