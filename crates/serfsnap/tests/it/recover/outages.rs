//! Outages of real Consul and Nomad clusters, which an operator ends with `doctor` and `recover`.
//!
//! `cargo test --workspace` runs a few of them. `cargo xtask outages` selects others through the variables `OUTAGES_*`.

mod afterwards;
mod attempt;
mod catch_up;
mod compaction;
mod damage;
mod fault;
mod hidden;
mod load;
mod named;
mod operator;
mod outage;
mod plan;
mod random;
pub(super) mod remains;
mod report;
mod site;
mod slips;
mod start;
mod stored;
mod tool;
mod trial;

use std::env;
use std::fmt::Display;
use std::time::{Duration, Instant};

use self::outage::Outage;
use self::trial::Options;

use test_support::{in_parallel, number};

/// The outages of `cargo test`.
const FEW: [&str; 17] = [
    "consul-rebuilt",
    "nomad-old_folder",
    "nomad1.11-half_undo",
    "nomad-restored_ran",
    "consul-twins",
    "nomad1.11-header",
    "nomad1.11-healthy",
    "nomad1.11-all_moved",
    "nomad-backups",
    "nomad-salvage_solo",
    "nomad-peers_names",
    "consul-anyorder",
    "consul-swapstale",
    "consul-two_lost",
    "consul-ids_and_keyrings",
    "consul-high_term",
    "nomad-undo_later",
];
/// The number of clusters at a time. They mostly wait, so two cores are enough for these.
const JOBS: usize = 8;
/// The time that a cluster gets to serve without the fix. An election takes about two seconds.
const CONTROL: Duration = Duration::from_secs(30);

#[test]
fn clusters_serve_after_outages() {
    let started = Instant::now();
    let (mut outages, options) = selection();
    assert!(!outages.is_empty(), "no outage has such a name");
    let chosen = outages.len();
    outages.retain(|outage| outage.release.can_run());
    let is_campaign =
        ["OUTAGES_RANDOM", "OUTAGES_NAMED"].iter().any(|name| env::var_os(name).is_some());
    assert!(!is_campaign || outages.len() == chosen, "some of the chosen outages lack their agent");
    if outages.is_empty() {
        // `can_run` has reported the skip.
        return;
    }
    let reports = run_all(&outages, None, |outage| trial::run(outage, options));
    println!("\n{}in {} s", report::figures(&reports), started.elapsed().as_secs());
    assert_eq!(reports.len(), outages.len());
    let failed = reports.iter().filter(|report| report.has_failed());
    let failed: Vec<_> = failed.map(|report| report.name.as_str()).collect();
    assert!(failed.is_empty(), "these outages have failed: {failed:?}");
    assert!(report::enough_serve(&reports), "too many outages were refused");
}

fn selection() -> (Vec<Outage>, Options) {
    let mut options = Options { control: None, stores: false, prints_logs: false };
    if let Some(count) = number::<u64>("OUTAGES_RANDOM") {
        let first: u64 = number("OUTAGES_SEED").unwrap_or(1);
        return ((first..first + count).map(random::outage).collect(), options);
    }
    let mut outages = named::outages();
    if let Ok(names) = env::var("OUTAGES_NAMED") {
        // A `$` marks the end of a name.
        let is_chosen = |own: &str| names.split(',').any(|name| format!("{own}$").contains(name));
        outages.retain(|outage| is_chosen(&outage.name));
        options.control = env::var_os("OUTAGES_NO_CONTROL").is_none().then_some(CONTROL);
        options.stores = env::var_os("OUTAGES_BLESS").is_some();
    } else {
        outages.retain(|outage| FEW.contains(&outage.name.as_str()));
        assert_eq!(outages.len(), FEW.len());
        options.prints_logs = true;
    }
    (outages, options)
}

/// Runs several outages at a time, by default as many as `OUTAGES_JOBS` says, and prints a line for each.
pub(crate) fn run_all<O: Sync, R: Display + Send>(
    outages: &[O],
    jobs: Option<usize>,
    run: impl Fn(&O) -> R + Sync,
) -> Vec<R> {
    in_parallel(outages, jobs.or_else(|| number("OUTAGES_JOBS")).unwrap_or(JOBS), |outage| {
        let report = run(outage);
        println!("{report}");
        report
    })
}
