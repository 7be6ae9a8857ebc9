//! Opens the snapshot.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use snapshot_io::{Identity, OpenError, Options, Recovery, Snapshotter};
use tracing::{info, warn};

use crate::config::Config;

/// The mode of a new snapshot. It lists the members, which the HTTP token keeps from other users.
const FILE_MODE: u32 = 0o600;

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
        .file_mode(FILE_MODE)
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
    info!(path = %path.display(), %recovery, "opened the snapshot");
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
