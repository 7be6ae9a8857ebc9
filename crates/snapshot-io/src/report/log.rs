//! The lines for the host's logger. Their target is `snapshot_io`.

use std::fmt::Display;
use std::io;
use std::path::Path;

use snapshot_engine::{Cause, Dropped, Health, Verdict};
use snapshot_format::formatting::Escaped;

use super::Loss;
use crate::Recovery;

/// Maximum number of findings that get a line. A damaged file may have one for each of its lines.
const MAX_FINDINGS: usize = 10;

/// Maximum number of characters for the path, and for the rest of a line. Many collectors cut a line at 2 KiB.
const MAX_PATH: usize = 500;
const MAX_TEXT: usize = 1000;

/// Logs a line about the snapshot at a path. Paths, files and errors may have any text, so all of it is escaped.
macro_rules! line {
    ($level:ident, $path:expr, $($text:tt)+) => {
        tracing::$level!(
            target: "snapshot_io",
            "snapshot {:.MAX_PATH$}: {:.MAX_TEXT$}",
            Escaped($path.as_os_str().as_encoded_bytes()),
            Escaped(format!($($text)+).as_bytes()),
        )
    };
}

/// Returns whether [`opened`] logs anything.
pub(super) fn is_notable(recovery: &Recovery, health: Health) -> bool {
    needs_a_look(recovery) || recovery.report.verdict() == Verdict::Torn || is_lasting(health)
}

pub(super) fn opened(recovery: &Recovery, health: Health) {
    let Recovery { path, report, .. } = recovery;
    if needs_a_look(recovery) {
        line!(warn, path, "{recovery}");
    } else if report.verdict() == Verdict::Torn {
        line!(info, path, "{recovery}");
    }
    for finding in report.findings.iter().take(MAX_FINDINGS) {
        line!(warn, path, "{finding}");
    }
    if let more @ 1.. = report.findings_total.saturating_sub(MAX_FINDINGS as u64) {
        line!(
            warn,
            path,
            "findings that are not shown: {more}; `serfsnap dump` lists all of a file"
        );
    }
    if is_lasting(health) {
        line!(warn, path, "health at the start: {health}");
    }
}

pub(super) fn health(path: &Path, health: Health) {
    if health.is_good() {
        line!(info, path, "health: {health}");
    } else {
        line!(warn, path, "health: {health}");
    }
}

pub(super) fn error(path: &Path, error: &io::Error) {
    line!(error, path, "a file operation has failed: {error}");
}

pub(super) fn lost(path: &Path, loss: &Loss, count: u64) {
    let text = |cause: &dyn Display| match count {
        1 => cause.to_string(),
        _ => format!("{cause} ({count} such events so far)"),
    };
    match loss {
        // A gossip engine usually reports more events while it announces the leave.
        Loss::Dropped(cause @ Dropped::Left) => line!(info, path, "{}", text(cause)),
        Loss::Dropped(cause) => line!(warn, path, "{}", text(cause)),
        Loss::Invalid(name, error) => {
            line!(warn, path, "an event about `{}` was dropped: {}", Escaped(name), text(error));
        }
    }
}

pub(super) fn odd_seed(path: &Path, seed: &[u8]) {
    let what = match seed {
        b"" => "an empty seed is skipped".to_owned(),
        _ => format!("the seed `{}` has no port, or is not host:port", Escaped(seed)),
    };
    line!(warn, path, "{what}; check the seeds in the agent's configuration");
}

pub(super) fn isolated(path: &Path, contacts: u64, missing: usize, seeds: usize) {
    line!(
        warn,
        path,
        "isolated: no contact has found a peer (contacts: {contacts}, missing nodes: {missing}, seeds: {seeds}); \
         the agent keeps dialling, so check its network and its seeds"
    );
}

pub(super) fn has_peer(path: &Path, contacts: u64) {
    line!(info, path, "no longer isolated: the agent has a peer (contacts: {contacts})");
}

/// Returns whether the file had more than the torn end of an ordinary crash.
fn needs_a_look(recovery: &Recovery) -> bool {
    let Recovery { report, kept_aside, adopted_orphan, ignored_orphan, .. } = recovery;
    report.findings_total > 0
        || report.failed_dropped > 0
        || kept_aside.is_some()
        || *adopted_orphan
        || ignored_orphan.is_some()
}

/// Returns whether the health at the start has a problem besides the rewrite with which such a start always begins.
fn is_lasting(health: Health) -> bool {
    health.warnings().next().is_some() || health.stale.is_some_and(|it| it != Cause::NotSealed)
}
