//! Finds out whether another process may write to FILE.
//!
//! Serf, Consul and Nomad take no lock.
//! A running agent would continue to write to the old file, and its next compaction would undo all changes.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use crate::failure::{Cause, Failure};
use crate::output::escape::shown_path;
use crate::output::stdio::print_error;
use crate::system::holders::find;

/// How long to wait for other processes to close FILE.
///
/// An agent keeps it open, but backups and monitoring close it soon, and so does a fork that has not called `exec` yet.
/// On a busy machine, that can take some hundred milliseconds.
const GRACE: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Fails if a process has FILE open, or if that cannot be checked.
pub fn refuse_if_open(path: &Path) -> Result<(), Failure> {
    match lasting(path, false) {
        Ok(holders) if holders.is_empty() => Ok(()),
        Ok(holders) => {
            let (have, them) = if holders.len() == 1 { ("has", "it") } else { ("have", "them") };
            let advice =
                format!("stop {them} first, or add --assume-stopped if nothing writes to it");
            Err(Failure::at(path, format!("{} {have} it open", holders.join(" and ")))
                .advice(advice))
        }
        Err(why) => {
            let words = format!("{why}, or add --assume-stopped if the agent is stopped");
            let failure = Failure::at(path, why).in_other_words(words);
            Err(failure.context("cannot check whether an agent has it open"))
        }
    }
}

/// Fails if a process appends to a file that should be no agent's. The snapshot of a new agent is still empty.
///
/// Nothing else suggests an agent, so a failed check is only a warning, and none if this tool has written the file.
pub(super) fn refuse_log(path: &Path, is_ours: bool) -> Result<(), Failure> {
    let shown = shown_path(path);
    match appending(path) {
        Ok(Some(holders)) => Err(Failure::at(
            path,
            format!(
                "not written, because it is open for writing in {holders}, which may be an agent; name another \
                 file"
            ),
        )),
        Err(_) if !is_ours => {
            print_error(&format_args!(
                "{shown}: cannot check whether an agent has it open; it is used, because it has no data of an agent"
            ));
            Ok(())
        }
        _ => Ok(()),
    }
}

/// Describes the processes that may be appending to the file, or says why they cannot be found.
pub fn appending(path: &Path) -> Result<Option<String>, Cause> {
    lasting(path, true).map(|holders| (!holders.is_empty()).then(|| holders.join(" and ")))
}

/// Returns the processes that still have the file open after the grace period.
///
/// With `only_logs`, these are only the ones that may append to it.
fn lasting(path: &Path, only_logs: bool) -> Result<Vec<String>, Cause> {
    let start = Instant::now();
    // Opening a pipe would disturb its writer.
    while path.is_file() {
        let found = find(path, only_logs);
        let is_final = match &found {
            Ok(holders) => holders.is_empty(),
            // The check can fail for a moment, for example while a process that `/proc` lists is starting or ending.
            // An edit is refused after a failure, so it tries again. A check for logs causes at most a warning, which
            // is not worth a delay.
            Err(_) => only_logs,
        };
        if is_final || start.elapsed() >= GRACE {
            return found;
        }
        thread::sleep(POLL_INTERVAL);
    }
    path.try_exists().map(|_| Vec::new()).map_err(Cause::from)
}
