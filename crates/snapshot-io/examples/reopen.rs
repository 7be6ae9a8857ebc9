//! Opens a snapshot again if its writer has stopped, or a second agent has written its file.
//!
//! `cargo run -p snapshot-io --example reopen`
//!
//! Each new `Snapshotter` knows only what the file has, and a wait for an old position fails at once. So the agent calls
//! `rejoin`, and records its members, the time of the old member clock, and the newest user event and query again. It also
//! records the nodes that have failed or gone meanwhile, and its own leave if `leave` has failed. Then it gives the new
//! clocks to its engine.

use std::error::Error;
use std::path::Path;
use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::Duration;

use snapshot_io::{Cause, OpenError, Options, Recovery, Snapshotter};

fn main() -> Result<(), Box<dyn Error>> {
    let dir = tempfile::tempdir()?;
    let path = dir.path().join("serf.snapshot");
    // The channel has no buffer, so that no open snapshot is left in it at a shutdown.
    let (agent, logs) = mpsc::sync_channel(0);
    let keeper = thread::spawn(move || keep_open(&Options::new(), &path, &agent));
    let (log, _) = logs.recv()?;
    log.record_alive("web-2", "10.0.0.2:7946")?;

    // Dropping the snapshot would not close it, because the keeper has a clone.
    drop(logs);
    log.close().wait(Duration::from_secs(5))?;
    // The keeper may just be opening the snapshot again.
    Ok(keeper.join().map_err(|_| "the keeper has panicked")??)
}

/// Opens the snapshot and sends it to the agent, and does so again whenever its health needs that. It replaces any
/// `on_health` in the options.
pub(crate) fn keep_open(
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
        // A failed close releases the lock, too, and the library logs it. If the disk hangs, the next `open` fails with `Locked`.
        _ = log.close().wait(Duration::from_secs(5));
    }
}
