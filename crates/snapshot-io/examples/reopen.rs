use std::path::Path;
use std::sync::mpsc::{self, SyncSender};
use std::time::Duration;

use snapshot_io::{Cause, OpenError, Options, Recovery, Snapshotter};

/// Opens the snapshot and sends it to the agent, and does so again whenever its health needs that.
pub fn keep_open(
    options: &Options,
    path: &Path,
    agent: &SyncSender<(Snapshotter, Recovery)>,
) -> Result<(), OpenError> {
    let needs_reopening = |cause| matches!(cause, Some(Cause::Superseded | Cause::WriterStopped));
    loop {
        let (report, causes) = mpsc::channel();
        let options = options.clone().on_health(move |health| _ = report.send(health.stale));
        let (log, recovery) = options.open(path)?;
        // The channel `causes` ends when the agent closes the snapshot.
        if agent.send((log.clone(), recovery)).is_err() || !causes.iter().any(needs_reopening) {
            return Ok(());
        }
        // A failed close releases the lock, too. If the disk hangs, the next `open` fails with `Locked`.
        if let Err(error) = log.close().wait(Duration::from_secs(5)) {
            eprintln!("snapshot: {error}");
        }
    }
}
