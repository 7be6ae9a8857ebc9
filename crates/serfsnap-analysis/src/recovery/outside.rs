//! Says which addresses outside the given agents a plan leaves in their files.

use cluster_recovery::{Outside, Product, Source};
use serfsnap_files::output::escape::{listed, shown};

use super::case::{Addresses, Case};

/// The maximum number of addresses in a line. JSON has all.
const MAX_ADDRESSES: usize = 5;

/// Returns the warning for a plan that may be for a copy: one with `--map` or `--lost`, unless the machines have the
/// addresses of the servers.
pub fn warning(case: &Case) -> Option<&'static str> {
    let text = "Are these directories a copy of a cluster that still runs? Then keep them from reaching that cluster, or \
        they can erase its data. If they are not a copy, there is nothing to block.";
    (is_listed(case) && case.addresses != Addresses::Fit).then_some(text)
}

fn is_listed(case: &Case) -> bool {
    (case.has_map || case.has_lost) && case.plan.refusal.is_none()
}

/// Returns a line for each source of addresses, one for those that no file shows, and the [`warning`].
pub(super) fn lines(case: &Case) -> Vec<String> {
    let warning = warning(case);
    if !is_listed(case) || (warning.is_none() && case.plan.outside.is_empty()) {
        return Vec::new();
    }
    let by_source = case.plan.outside.chunk_by(|one, other| one.source == other.source);
    let mut lines: Vec<_> = by_source.map(line).collect();
    let has_configs = case.given.iter().all(|given| given.facts.config.is_some());
    let settings = if has_configs { "flags or other settings" } else { "flags or retry_join" };
    let or_consul =
        if case.plan.product == Some(Product::Nomad) { ", or through Consul" } else { "" };
    let some =
        if lines.is_empty() { "none in these files, but perhaps some" } else { "perhaps more" };
    lines.push(format!("{some} from {settings}{or_consul}"));
    let has_nodes = case.plan.outside.iter().any(|outside| outside.name.is_some());
    let also_moved = "If these nodes have moved, too, add them to --map.";
    lines.extend((case.has_map && has_nodes).then(|| also_moved.to_owned()));
    lines.extend(warning.map(str::to_owned));
    lines
}

/// Lists addresses that have the same source.
fn line(all: &[Outside]) -> String {
    let source = match all[0].source {
        Source::Wan => "the WAN's snapshots",
        Source::Raft => "Raft's list of servers",
        Source::Configuration => "the configurations",
        _ => "the gossip snapshots",
    };
    let first = all.iter().take(MAX_ADDRESSES).map(|Outside { address, name, .. }| {
        let name = name.as_ref().map_or(String::new(), |name| format!("{name} at "));
        shown(format!("{name}{address}").as_bytes())
    });
    format!("from {source}: {}", listed(first, all.len()))
}
