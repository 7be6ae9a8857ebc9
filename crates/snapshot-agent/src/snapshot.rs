//! Opens the snapshot and logs the findings.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use snapshot_io::{Identity, LamportTime, OpenError, Options, Recovery, Snapshotter};
use tracing::{error, info, warn};

use crate::config::Config;

/// Maximum number of findings that are logged. A damaged file may have one for each line.
const MAX_LOGGED_FINDINGS: usize = 20;

/// Opens the configured snapshot. If there is none, or its disk is broken, the snapshot is kept in memory.
///
/// The snapshot reads the engine's clock of membership from `clock`.
pub(crate) fn open(
    config: &Config,
    identity: &Identity,
    clock: Arc<AtomicU64>,
) -> Result<(Snapshotter, Recovery), OpenError> {
    let Some(path) = &config.snapshot else {
        warn!("no snapshot: after a restart this agent knows no nodes; see --snapshot");
        return Ok((Snapshotter::disabled(), Recovery::default()));
    };
    let options = Options::new()
        .identity(identity.clone())
        .durability(config.durability())
        // Nothing waits for the changes of members, but a kill should not lose them.
        .flush_interval(std::time::Duration::ZERO)
        .rejoin_after_leave(config.rejoin_after_leave)
        .on_foreign_cluster(config.on_foreign_cluster.into())
        .clock_source(move || LamportTime(clock.load(Ordering::Relaxed)));
    match options.open(path) {
        Ok((log, recovery)) => {
            log_recovery(path, &recovery);
            Ok((log, recovery))
        }
        // An agent without a snapshot is better than none.
        Err(error @ OpenError::Io { .. }) => {
            error!(%error, "the snapshot is kept in memory only, until the next start");
            Ok((Snapshotter::disabled(), Recovery::default()))
        }
        Err(error) => Err(error),
    }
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
