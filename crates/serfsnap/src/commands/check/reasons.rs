//! Lists why an operator should act on a file, most urgent first.

use serfsnap_analysis::diagnosis::fault::{self, Fault};
use serfsnap_analysis::diagnosis::known::{Known, Overlap};
use serfsnap_analysis::diagnosis::startup::{Startup, repair_command};
use serfsnap_files::address::is_mistyped_ip;
use serfsnap_files::output::escape::{count, shown_name};
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::reading::Reading;
use snapshot_engine::Verdict;

use crate::commands::check::args::Args;

pub(super) fn reasons(
    argument: FileArgument<'_>,
    args: &Args,
    known: Option<&Known>,
    reading: &Reading,
    startup: &Startup,
    held: Option<&Overlap>,
) -> Vec<String> {
    let faults = fault::of_file(argument, args.read.rules(), reading, startup);
    let replaced = known.map(|known| known.replaced(&reading.state)).unwrap_or_default();
    let replaced = fault::replaced(argument, &replaced);
    let mut reasons: Vec<_> = faults.iter().chain(&replaced).map(Fault::sentence).collect();
    let has_others = held.is_some_and(|held| held.known > 1);
    let way_out = if !has_others && never_had_peer(reading, startup) {
        "; the log never had a peer: for a cluster of one, use --min-peers 0"
    } else {
        ""
    };
    reasons.extend(isolation(startup, args.min_peers).map(|why| why + way_out));
    reasons.extend(held.and_then(|held| held.reason(args.min_share)));
    if startup.peers.unreachable > 0
        && let Some((name, addr)) =
            reading.state.alive().find(|(_, addr)| is_mistyped_ip(addr.as_bytes()))
    {
        let (name, addr) = (shown_name(name.as_bytes()), shown_name(addr.as_bytes()));
        reasons.push(format!(
            "{name} has a mistyped IP address, {addr}; correct it with `serfsnap readdress --map OLD=NEW FILE`"
        ));
    }
    let report = &reading.report;
    if report.ends_in_zeros {
        let repair = repair_command(argument);
        reasons.push(format!(
            "zeros at the end: the agent appends its next record to them, and it is lost; fix: `{repair}`"
        ));
    }
    if report.verdict() == Verdict::Damaged
        && let Some(first) = report.findings.first()
    {
        let total = count(report.findings_total, "finding");
        let (kind, line, byte) = (first.kind, first.line, first.offset);
        reasons.push(format!("{total}, the first in line {line} at byte {byte}: {kind}"));
    }
    if args.strict && report.torn.is_some() {
        reasons.push("the end is torn".to_owned());
    }
    reasons
}

/// Returns whether the log is intact and has only the agent itself, under its current or an old name.
fn never_had_peer(reading: &Reading, startup: &Startup) -> bool {
    let Reading { report, has_removed_nodes, .. } = reading;
    let is_alone =
        startup.owner.addr.is_some() && startup.candidates() + startup.peers.unreachable == 0;
    is_alone
        && !has_removed_nodes
        && report.left_at.is_none()
        && report.verdict() != Verdict::Damaged
}

/// Reports too few peers, or possibly too few if the owner is unknown.
fn isolation(startup: &Startup, min_peers: u64) -> Option<String> {
    let (certain, candidates) = (startup.certain(), startup.candidates());
    if certain >= min_peers {
        return None;
    }
    if candidates >= min_peers {
        return Some(format!(
            "knows {certain} or {} (minimum {min_peers}); NODE=FILE says which node is the agent itself",
            count(candidates, "peer")
        ));
    }
    Some(if candidates == 0 {
        format!("isolated: knows no peers (minimum {min_peers})")
    } else {
        format!("knows {} (minimum {min_peers})", count(certain, "peer"))
    })
}
