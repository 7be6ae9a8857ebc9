//! Opens the snapshot and logs the findings.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use snapshot_io::{Identity, OpenError, Options, Recovery, Snapshotter};
use tracing::{info, warn};

use crate::config::Config;

/// Maximum number of findings that are logged. A damaged file may have one for each line.
const MAX_LOGGED_FINDINGS: usize = 20;

/// Opens the configured snapshot. If none is configured, the snapshot is kept in memory.
pub(crate) fn open(
    config: &Config,
    identity: &Identity,
) -> Result<(Snapshotter, Recovery), String> {
    let Some(path) = &config.snapshot else {
        warn!("no snapshot: after a restart this agent knows no nodes; see --snapshot");
        return Ok((Snapshotter::in_memory(), Recovery::default()));
    };
    let options = Options::new()
        .identity(identity.clone())
        .durability(config.durability())
        .rejoin_after_leave(config.rejoin_after_leave)
        .on_foreign_cluster(config.on_foreign_cluster.into());
    if let Some(directory) = path.parent() {
        create(directory).map_err(|error| {
            format!("cannot create the directory {} for --snapshot: {error}", directory.display())
        })?;
    }
    // An agent that ran without its snapshot would forget its cluster, and deliver events again.
    let (log, recovery) = options.open(path).map_err(|error| match error {
        OpenError::ForeignCluster { path, found, expected } => format!(
            "{} belongs to cluster {found:?}, not to {expected:?}; correct --cluster, or set --on-foreign-cluster to `adopt` if the cluster was renamed, or to `set-aside` if this agent has moved",
            path.display()
        ),
        OpenError::OtherOwner { path, cluster, owner } => format!(
            "{} belongs to the node {owner:?} of cluster {cluster:?}; correct --name, add --cluster if this agent is a member of that cluster, or else set --on-foreign-cluster to `set-aside`",
            path.display()
        ),
        OpenError::TooLarge { path, limit } => format!(
            "cannot open {}: {limit}; check --snapshot, or shrink the file with `serfsnap compact --no-size-limit` or `serfsnap prune --no-size-limit`",
            path.display()
        ),
        error => format!("{error}; see --snapshot"),
    })?;
    log_recovery(path, &recovery);
    Ok((log, recovery))
}

/// Creates a directory and its parents if they are missing, so that they survive a power failure.
fn create(directory: &Path) -> io::Result<()> {
    // The empty path is the current directory.
    let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.exists();
    let missing: Vec<&Path> = directory.ancestors().take_while(is_missing).collect();
    fs::create_dir_all(directory)?;
    missing.into_iter().try_for_each(sync_entry)
}

/// Makes the creation or the removal of a file or directory durable.
pub(crate) fn sync_entry(path: &Path) -> io::Result<()> {
    // Windows cannot sync a directory.
    if cfg!(unix)
        && let Some(parent) = std::path::absolute(path)?.parent()
    {
        File::open(parent)?.sync_all()?;
    }
    Ok(())
}

fn log_recovery(path: &Path, recovery: &Recovery) {
    let (report, clocks) = (&recovery.report, recovery.clocks);
    info!(
        path = %path.display(),
        verdict = report.verdict().as_str(),
        alive = recovery.alive,
        clock = clocks.clock.0,
        event_clock = clocks.event_clock.0,
        query_clock = clocks.query_clock.0,
        "opened the snapshot"
    );
    if let Some(aside) = &recovery.kept_aside {
        warn!(kept = %aside.display(), "the file belongs to another cluster or a newer version, or has lines that are not records; it is kept aside, and a new one is written");
    }
    for found in report.findings.iter().take(MAX_LOGGED_FINDINGS) {
        warn!(
            line = found.line,
            byte = found.offset,
            // Escaped, since the file may contain anything.
            text = %found.excerpt.escape_ascii(),
            "snapshot: {}", found.kind
        );
    }
    let untold = report.findings_total.saturating_sub(MAX_LOGGED_FINDINGS as u64);
    if untold > 0 {
        warn!(untold, "snapshot: more findings; `serfsnap dump` lists all of them");
    }
}
