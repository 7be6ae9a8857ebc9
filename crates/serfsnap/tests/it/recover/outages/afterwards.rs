//! What operators do with the commands of a recovery after the cluster has taken new writes.

use std::collections::BTreeSet;
use std::fs;

use test_support::wait_until;

use super::operator::{self, Operator};
use super::outage::Feature;
use super::plan::Plan;
use super::remains::Remains;
use super::report::{Failed, Failure};
use super::site::Site;
use super::tool::run;

/// Stops a cluster that serves, and returns the confirmed writes that it has.
pub(super) fn stop(site: &mut Site<'_>) -> BTreeSet<String> {
    let ends = |site: &Site<'_>| -> Vec<_> {
        let end = |name: &&str| Remains::read_snapshots(&site.cluster[name].raft_dir()).end;
        site.servers().iter().map(end).collect()
    };
    site.write_keys();
    // Two snapshots replace the entries and the snapshots that show the addresses from before the recovery.
    for _ in 0..if site.outage.has_snapshots() { 2 } else { 0 } {
        let before = ends(site);
        wait_until("each server has a new snapshot", || {
            site.write_keys();
            ends(site).iter().zip(&before).all(|(now, before)| now > before)
        });
    }
    site.stop_all();
    site.writes_on_disks()
}

/// Pastes the undo of the last recovery on each machine, without a consent. Returns the `due` writes that are lost.
pub(super) fn undo(site: &mut Site<'_>, due: &BTreeSet<String>) -> BTreeSet<String> {
    for name in site.machines.clone() {
        let entries = fs::read_dir(site.path(name).join("serfsnap-recover")).into_iter().flatten();
        let folders = entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_dir());
        let Some(folder) = folders.max() else { continue };
        for _ in 0..=usize::from(site.outage.has(Feature::Stutters)) {
            run(site, &["recover", "--yes", "--undo"], &[folder.display().to_string()]);
        }
    }
    due - &site.writes_on_disks()
}

/// Gives the last `recover` again, with new facts. Returns its plan if it has changed a file.
///
/// It may refuse, but only before its first change.
pub(super) fn repeat(site: &Site<'_>, operator: &Operator) -> Result<Option<Plan>, Failed> {
    // The last step of a recovery deletes its folders, so only the agents' own files show what it has done.
    let is_cleaned = site.outage.is_named() || site.outage.seed % 4 < 3;
    let folders = site.machines.iter().map(|name| site.path(name).join("serfsnap-recover"));
    for folder in folders.filter(|folder| folder.exists() && is_cleaned) {
        fs::remove_dir_all(folder).unwrap();
    }
    let before = site.contents();
    let plans: Vec<_> = operator.calls(site).iter().map(|it| operator::recover(site, it)).collect();
    if site.contents() == before {
        return Ok(None);
    }
    let plans = plans.into_iter().collect::<Result<Vec<_>, _>>();
    plans.map(|mut plans| plans.pop()).map_err(|why| (Failure::WrongPlan, format!("later: {why}")))
}
