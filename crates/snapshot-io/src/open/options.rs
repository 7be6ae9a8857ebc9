//! How a snapshot is opened.

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use snapshot_engine::{Durability, Health, Identity, LamportTime, Policy};

use crate::os::OsStorage;
use crate::report::reporter::Listeners;
use crate::storage::Storage;
use crate::{OpenError, Recovery, SizeLimit, Snapshotter, open, time};

/// Options for opening a snapshot. Every setter takes and returns them by value.
///
/// ```no_run
/// # use snapshot_io::{Durability, Options};
/// let (log, recovery) = Options::new().durability(Durability::Always).open("/var/lib/agent/serf.snapshot")?;
/// # Ok::<(), snapshot_io::OpenError>(())
/// ```
#[derive(Clone)]
pub struct Options {
    pub(crate) policy: Policy,
    pub(crate) storage: Arc<dyn Storage>,
    pub(crate) listeners: Listeners,
    pub(crate) file_mode: u32,
    pub(crate) on_foreign_cluster: OnForeignCluster,
    pub(crate) size_limit: SizeLimit,
}

/// What to do with a file of another cluster. Replaying it would connect both clusters.
///
/// If the host names no cluster, that includes the file of another node of any named cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[expect(clippy::exhaustive_enums, reason = "these are all possible reactions")]
pub enum OnForeignCluster {
    /// Keep it under another name and start with an empty snapshot. [`Recovery::kept_aside`] says how many are kept.
    SetAside,
    /// Refuse to open it, so that a mistyped name costs neither the peers nor the clocks.
    #[default]
    Refuse,
    /// Replay it, because the cluster was renamed.
    Adopt,
}

impl Default for Options {
    fn default() -> Self {
        Self::new()
    }
}

impl From<Policy> for Options {
    /// Begins with this policy instead of the default one.
    fn from(policy: Policy) -> Self {
        Self { policy, ..Self::new() }
    }
}

impl Options {
    /// Creates the defaults of [`Policy`] for files of the operating system.
    #[must_use]
    pub fn new() -> Self {
        Self {
            policy: Policy::default(),
            storage: Arc::new(OsStorage),
            listeners: Listeners::default(),
            // As in Serf: every user may read the members of the cluster.
            file_mode: 0o644,
            on_foreign_cluster: OnForeignCluster::default(),
            size_limit: SizeLimit::DEFAULT,
        }
    }

    /// Sets [`Policy::durability`].
    #[must_use]
    pub fn durability(mut self, durability: Durability) -> Self {
        self.policy.durability = durability;
        self
    }

    /// Sets [`Policy::flush_interval`].
    #[must_use]
    #[doc(alias = "flushInterval")]
    pub fn flush_interval(mut self, interval: Duration) -> Self {
        self.policy.flush_interval = interval;
        self
    }

    /// Sets [`Policy::min_compact_size`].
    #[must_use]
    #[doc(alias = "minCompactSize")]
    pub fn min_compact_size(mut self, bytes: u64) -> Self {
        self.policy.min_compact_size = bytes;
        self
    }

    /// Sets [`Policy::max_pending`].
    #[must_use]
    #[doc(alias = "eventChSize")]
    pub fn max_pending(mut self, bytes: usize) -> Self {
        self.policy.max_pending = bytes;
        self
    }

    /// Sets [`Policy::rejoin_after_leave`].
    ///
    /// A start with this option, after a run without it, can restore nodes from before the leave that have gone since.
    /// The option changes nothing once a rewrite has dropped the `leave` line.
    #[must_use]
    #[doc(alias = "rejoinAfterLeave")]
    pub fn rejoin_after_leave(mut self, rejoin: bool) -> Self {
        self.policy.rejoin_after_leave = rejoin;
        self
    }

    /// Sets [`Policy::max_clock`].
    #[must_use]
    pub fn max_clock(mut self, time: impl Into<LamportTime>) -> Self {
        self.policy.max_clock = time.into();
        self
    }

    /// Sets [`Policy::failed_retention`].
    #[must_use]
    pub fn failed_retention(mut self, retention: Duration) -> Self {
        self.policy.failed_retention = retention;
        self
    }

    /// Sets [`Policy::max_failed`].
    #[must_use]
    pub fn max_failed(mut self, nodes: usize) -> Self {
        self.policy.max_failed = nodes;
        self
    }

    /// Sets [`Policy::fail_missing_after`], which has the exact rule.
    ///
    /// Most agents do not need it; it keeps the file small. Choose a time in which your engine learns of all members.
    ///
    /// Without it, a node that goes while the host is off stays alive in the file for ever.
    /// With it, such a node fails once the host has had a peer for this long.
    ///
    /// The host must then record every member in each run. A node that is only cut off fails, too, and later expires. So
    /// give [seeds](crate::Rejoiner::with_seeds), or the cluster can stay split.
    #[must_use]
    pub fn fail_missing_after(mut self, time_with_peer: Duration) -> Self {
        self.policy.fail_missing_after = Some(time_with_peer);
        self
    }

    /// Sets [`Policy::check_interval`].
    #[must_use]
    pub fn check_interval(mut self, interval: Duration) -> Self {
        self.policy.check_interval = interval;
        self
    }

    /// Sets [`Policy::identity`].
    ///
    /// A name that the identity lacks is taken from the file. But if the file has a cluster and another owner, the
    /// identity must name that cluster, or the file counts as [foreign](OnForeignCluster).
    #[must_use]
    pub fn identity(mut self, identity: Identity) -> Self {
        self.policy.identity = identity;
        self
    }

    /// Sets what to do with a file of another cluster. Default: [`OnForeignCluster::Refuse`].
    #[must_use]
    pub fn on_foreign_cluster(self, on_foreign_cluster: OnForeignCluster) -> Self {
        Self { on_foreign_cluster, ..self }
    }

    /// Sets the largest file of another program that [`open`](Self::open) reads. Default: 1 GiB and 4 million nodes.
    ///
    /// It guards against a wrong or runaway file. What this library has written and sealed always opens, so in such a
    /// file only the lines after the last valid seal count.
    #[must_use]
    pub fn size_limit(self, size_limit: SizeLimit) -> Self {
        Self { size_limit, ..self }
    }

    /// Sets the mode of a new file, from which the umask is subtracted. Default: 0644.
    ///
    /// An existing snapshot keeps its read and write permissions, also through rewrites.
    #[must_use]
    pub fn file_mode(self, file_mode: u32) -> Self {
        Self { file_mode, ..self }
    }

    /// Sets a function that is called after each change of health. The library logs each change even without it.
    ///
    /// This function and [`on_error`](Self::on_error) run in order on a thread of their own, for which no write waits. So
    /// they may block, and may use the snapshot. The result of a close waits for that thread at most 100 ms, so a slow call
    /// can come after it. If more than 64 reports wait for a call, the oldest ones are dropped.
    ///
    /// A function that holds a clone of the [`Snapshotter`] keeps it open, so only [`close`](Snapshotter::close) ends it.
    ///
    /// If it panics, recording continues, and the health briefly has
    /// [`Warning::CallbackPanicked`](crate::Warning::CallbackPanicked). It is not called for a close, and for a disk that
    /// hangs only when an event is recorded. [`on_error`](Self::on_error) has the cause of a bad health.
    #[must_use]
    #[doc(alias = "logger")]
    pub fn on_health(mut self, call: impl Fn(Health) + Send + Sync + 'static) -> Self {
        self.listeners.on_health = Some(Arc::new(call));
        self
    }

    /// Sets a function that gets the error of the operating system if a write, a sync or a rewrite fails.
    ///
    /// It is not called while retries fail with the same error.
    ///
    /// It runs on the thread of [`on_health`](Self::on_health), under the same rules.
    #[must_use]
    pub fn on_error(mut self, call: impl Fn(&io::Error) + Send + Sync + 'static) -> Self {
        self.listeners.on_error = Some(Arc::new(call));
        self
    }

    /// Uses another file system than that of the operating system, for tests.
    #[must_use]
    pub fn storage(self, storage: impl Storage + 'static) -> Self {
        Self { storage: Arc::new(storage), ..self }
    }

    /// Locks and reads the snapshot at `path`, or creates it if there is none, and starts its writer thread.
    ///
    /// The path names a file, even if it ends with `/`. The directory of that file must exist. In a container, mount that
    /// directory, and not the file.
    ///
    /// When this returns, a file that was created or adopted is durable, including its name, unless the disk is full.
    /// For a sealed file that it continues, this method waits for no sync: the writer thread syncs that file and its directory. That thread
    /// immediately rewrites a file that is not completely sealed. If that drops comments or invalid lines, the file is
    /// [kept](Recovery::kept_aside) first, so a mistyped path loses no text.
    ///
    /// It logs findings, a kept file and a bad health, and waits at most 100 ms for the logger.
    ///
    /// On a full disk, and for an existing snapshot on a read-only one, it succeeds with a bad [`Health`]. The file is written
    /// once the disk allows, unless another snapshotter holds the lock or has [written](crate::Cause::Superseded) by then.
    ///
    /// If another program, such as a file server, has a lease on the file, this waits up to a second for it to end.
    ///
    /// Open the snapshot after daemonising: a fork inherits the lock file but not the thread.
    ///
    /// # Errors
    /// [`OpenError`]. A read error never counts as the end of the file. It is also an error if a missing file cannot be
    /// created although the disk has space, or if a file that is set aside or of a newer format cannot be
    /// [kept aside](Recovery::kept_aside), as on a read-only disk.
    #[doc(alias = "NewSnapshotter")]
    pub fn open(self, path: impl AsRef<Path>) -> Result<(Snapshotter, Recovery), OpenError> {
        let opened = open::open(&self, path.as_ref(), time::wall())?;
        Snapshotter::start(self, opened)
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("policy", &self.policy)
            .field("storage", &self.storage)
            .finish_non_exhaustive()
    }
}
