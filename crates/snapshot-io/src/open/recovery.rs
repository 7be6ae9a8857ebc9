//! What `open` has found in the file.

use std::fmt;
use std::path::{Path, PathBuf};

use snapshot_engine::FindingKind::{ForeignCluster, OtherNode};
use snapshot_engine::{Clocks, Coordinate, FoundIdentity, Report};
use snapshot_format::formatting::{Escaped, pad_with};

/// What was found when a snapshot was opened. The library logs it if anything is unusual.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(default))]
#[non_exhaustive]
pub struct Recovery {
    /// The resolved path.
    pub path: PathBuf,
    /// The report on the file: findings, verdict, sizes, seals and identity.
    pub report: Report,
    /// The highest Lamport times that the file had. The [clocks](crate::Snapshotter::member_clock) of the snapshotter are
    /// past them.
    pub clocks: Clocks,
    /// The network coordinate for the gossip engine, if the file has one. It stays in the file until the host
    /// [sets](crate::Snapshotter::set_coordinate) another.
    pub coordinate: Option<Coordinate>,
    /// Number of nodes that were alive.
    pub alive: usize,
    /// The path at which the file is kept as it was. [`kept_for`](Self::kept_for) has the reason.
    ///
    /// If the disk refuses `NAME.kept`, the snapshot opens all the same, and is not changed until that file exists.
    ///
    /// At most ten files are kept for each reason: the first one, which is never removed, and the last nine of the
    /// others, numbered from the oldest.
    pub kept_aside: Option<PathBuf>,
    /// Whether there was no snapshot, and the complete new file of an interrupted compaction was adopted: our own
    /// `NAME.rewrite`, or Serf's `NAME.compact`. On a read-only disk it was only read.
    pub adopted_orphan: bool,
    /// The path of `NAME.compact`, if there was no snapshot and that file is not a complete compaction of Serf, as after
    /// a power cut. The snapshot has started without nodes and clocks, and that file is unchanged.
    pub ignored_orphan: Option<PathBuf>,
    /// Why the file is [kept](Self::kept_aside), if it is.
    pub kept_for: Option<KeptFor>,
}

/// Why `open` keeps a file under another name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[non_exhaustive]
pub enum KeptFor {
    /// It belongs to another cluster, and is kept as `NAME.foreign`. The snapshot has started without its nodes and clocks.
    ForeignCluster,
    /// It has a newer format, and is kept as `NAME.newer`.
    NewerFormat,
    /// It has comments or invalid lines, which the rewrite drops, and is kept as `NAME.kept`.
    UnknownText,
}

/// Shows one line with the verdict, the state, and all that was unusual. It leaves out the path and the single findings.
impl fmt::Display for Recovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { report, clocks, alive, .. } = self;
        let Clocks { clock, event_clock, query_clock } = clocks;
        pad_with(f, |f| {
            let verdict = report.verdict();
            write!(f, "{verdict}; alive nodes: {alive}; member clock {clock}, ")?;
            write!(f, "event clock {event_clock}, query clock {query_clock}")?;
            if report.findings_total > 0 {
                write!(f, "; findings: {}", report.findings_total)?;
            }
            let FoundIdentity { cluster, node, .. } = &report.identity;
            for (kind, what, old) in
                [(OtherNode, "owner", node), (ForeignCluster, "cluster", cluster)]
            {
                if let Some(old) =
                    old.as_ref().filter(|_| report.findings.iter().any(|it| it.kind == kind))
                {
                    write!(f, "; the {what} has changed, and was `{}`", Escaped(old))?;
                }
            }
            if report.failed_dropped > 0 {
                write!(f, "; failed nodes dropped for max_failed: {}", report.failed_dropped)?;
            }
            if self.adopted_orphan {
                f.write_str(
                    "; it was missing, so the new file of an interrupted compaction is used",
                )?;
            }
            if let Some(orphan) = &self.ignored_orphan {
                write!(f, "; it was missing, and {} is not complete", shown(orphan))?;
            }
            let Some(kept) = &self.kept_aside else { return Ok(()) };
            write!(f, "; the old file is kept as {}", shown(kept))
        })
    }
}

fn shown(path: &Path) -> Escaped<'_> {
    Escaped(path.as_os_str().as_encoded_bytes())
}
