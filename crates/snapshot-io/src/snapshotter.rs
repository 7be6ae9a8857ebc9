//! The handle for hosts.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use snapshot_engine::{
    Clocks, Durability, Engine, Event, Health, LamportTime, LogStart, Member, Name, Now, Policy,
    Position, State, Stats,
};

use crate::disk::DiskWarnings;
use crate::error::failed;
use crate::incarnation::Incarnations;
use crate::open::Opened;
use crate::open::options::Options;
use crate::rejoin::Rejoiners;
use crate::report::callbacks::Callbacks;
use crate::snapshotter::clock::SharedClocks;
use crate::sync::MutexGuard;
use crate::wait::{Durable, Until};
use crate::writer::shared::{Inner, Phase, Shared};
use crate::{OpenError, OwnedCandidate, Recovery, time, writer};

pub(crate) mod clock;
pub(crate) mod members;
pub(crate) mod tee;

/// Maximum time that dropping the last handle waits for the disk.
const DROP_WAIT: Duration = Duration::from_secs(5);

/// A snapshot that is open for writing. It records events, waits until they are durable, and lists the nodes to rejoin.
///
/// Clones share the snapshot. Dropping the last one closes it, and waits for that at most 5 s. Use
/// [`close`](Self::close) to learn whether it succeeded.
///
/// ```
/// use std::time::Duration;
/// use snapshot_io::Options;
///
/// # let dir = tempfile::tempdir()?;
/// # std::env::set_current_dir(&dir)?;
/// let (log, _) = Options::new().open("serf.snapshot")?;
/// log.record_alive("web-1", "10.0.0.1:7946")?;
/// log.close().wait(Duration::from_secs(5))?;
///
/// let (log, recovery) = Options::new().open("serf.snapshot")?;
/// assert_eq!((recovery.alive, log.rejoin_candidates(8)[0].addr.as_str()), (1, "10.0.0.1:7946"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
#[doc(alias = "stream")]
pub struct Snapshotter(Arc<Handle>);

/// Shared by the clones, so that dropping it means that the last clone is gone.
#[derive(Debug)]
struct Handle {
    shared: Arc<Shared>,
    clocks: SharedClocks,
    /// The highest times of user events and of queries that the file had when it was opened.
    old_event: Option<LamportTime>,
    old_query: Option<LamportTime>,
    rejoiners: Rejoiners,
    incarnations: Incarnations,
}

impl Snapshotter {
    /// Creates a snapshot that is only in memory, for a host that must run without a disk.
    ///
    /// [`leave`](Self::leave) and [`close`](Self::close) succeed at once, so the host can leave its cluster and stop as
    /// with a disk. Requests to make events durable fail at once, because nothing is kept.
    ///
    /// It has no [`identity`](Options::identity), so a [`Rejoiner`](crate::Rejoiner) assumes that one of the recorded members
    /// is the host.
    #[must_use]
    pub fn in_memory() -> Self {
        let policy = Policy::default();
        let state = State::new(&policy, time::seed());
        let engine = Engine::new(policy, state, LogStart::Disabled);
        Self::new(
            engine,
            "in memory".into(),
            DiskWarnings::default(),
            Phase::InMemory,
            Incarnations::default(),
        )
    }

    /// Starts the writer of an open snapshot.
    pub(crate) fn start(options: Options, opened: Opened) -> Result<(Self, Recovery), OpenError> {
        let Opened { engine, mut disk, recovery } = opened;
        let (path, warnings) = (recovery.path.clone(), disk.warnings());
        let log = Self::new(*engine, path, warnings, Phase::Open, disk.keep_incarnations());
        let mut inner = log.shared().lock();
        inner.reports.listeners = options.listeners;
        inner.reports.push_opened(&recovery);
        drop(inner);
        log.shared().wait_for_reports();
        writer::spawn(Arc::clone(log.shared()), disk)
            .inspect_err(|_| log.shared().end(Phase::Stopped))
            .map_err(failed("start the writer thread of", &recovery.path))?;
        Ok((log, recovery))
    }

    fn new(
        mut engine: Engine,
        path: PathBuf,
        warnings: DiskWarnings,
        phase: Phase,
        incarnations: Incarnations,
    ) -> Self {
        let state = engine.state();
        let (old_event, old_query) = (state.last_event(), state.last_query());
        let clocks = SharedClocks::after(state.clocks());
        let shared = Arc::new(Shared::new(engine, path, Arc::clone(&clocks.member), warnings));
        shared.lock().phase = phase;
        let rejoiners = Rejoiners::new();
        Self(Arc::new(Handle { shared, clocks, old_event, old_query, rejoiners, incarnations }))
    }

    /// Records an event and returns its position in the log.
    ///
    /// Never waits for the disk: the state includes the event when this returns. Nothing is written for an event that
    /// changes nothing; its position is that of the events before it. The exception is a node's first join after a leave
    /// that [`rejoin_after_leave`](Options::rejoin_after_leave) has ignored.
    ///
    /// It calls none of the functions in the [`Options`], so the caller may hold locks that these need.
    ///
    /// An event is [dropped](Position::dropped) after a close or a leave, and if its clock is higher than
    /// [`Policy::max_clock`]. Its position is never reached, every wait for it fails with the cause, and the library logs that.
    #[expect(clippy::must_use_candidate, reason = "most hosts need the position of few events")]
    #[doc(alias("processUserEvent", "processQuery", "tryAppend", "appendLine"))]
    pub fn record(&self, event: Event<'_>) -> Position {
        let position = self.record_only(event);
        self.0.rejoiners.handle_events(&[event], self.callbacks());
        position
    }

    /// Records an event, and leaves it to the caller to notify the rejoiners.
    #[inline]
    pub(crate) fn record_only(&self, event: Event<'_>) -> Position {
        self.record_locked(self.0.shared.lock(), event)
    }

    #[inline]
    fn record_locked(&self, mut inner: MutexGuard<'_, Inner>, event: Event<'_>) -> Position {
        let shared = &self.0.shared;
        if let Some(position) = inner.drop_if_closed() {
            return position;
        }
        // In a burst, a write is due anyway, for which the writer records the clock.
        if let Some(position) = inner.engine.defer_event(&event) {
            return position;
        }
        let now = shared.now();
        self.prepare(&mut inner, now, &event);
        let position = inner.engine.handle_event(now, event);
        shared.announce(&mut inner, now, position);
        position
    }

    /// Advances the clocks for an event, and records the values that belong before it.
    #[inline]
    fn prepare(&self, inner: &mut Inner, now: Now, event: &Event<'_>) {
        self.0.clocks.witness(inner.engine.policy(), event);
        inner.samples.record_before(&mut inner.engine, now, event);
    }

    /// Records that a node failed, with its last address.
    pub(crate) fn fail(&self, name: Name<'_>) -> Position {
        let mut inner = self.0.shared.lock();
        let addr = inner.engine.state().addr_of(name).map(|addr| addr.as_bytes().to_vec());
        // The state has only names and addresses that can be recorded.
        match addr.as_deref().map(|addr| Member::new(name.as_bytes(), addr)) {
            Some(Ok(member)) => self.record_locked(inner, Event::MemberFailed(member)),
            _ => inner.drop_if_closed().unwrap_or_else(|| inner.engine.progress().accepted),
        }
    }

    /// Records events in order and returns a position that covers all of them. If one of them is
    /// [dropped](Position::dropped), it is never reached.
    ///
    /// For many members, such as a join to a large cluster, this is faster than calling
    /// [`record`](Self::record) for each.
    #[expect(clippy::must_use_candidate, reason = "most hosts need the position of few events")]
    pub fn record_all(&self, events: &[Event<'_>]) -> Position {
        let position = self.record_all_only(events);
        self.0.rejoiners.handle_events(events, self.callbacks());
        position
    }

    /// Records events, and leaves it to the caller to notify the rejoiners.
    fn record_all_only(&self, events: &[Event<'_>]) -> Position {
        /// Number of events per lock, so that other threads can take it in between.
        const AT_A_TIME: usize = 64;
        let shared = &self.0.shared;
        let mut position = None;
        for events in events.chunks(AT_A_TIME) {
            let mut inner = shared.lock();
            if let Some(position) = inner.drop_if_closed() {
                return position;
            }
            let now = shared.now();
            for event in events {
                self.prepare(&mut inner, now, event);
            }
            let end = inner.engine.handle_events(now, events);
            shared.announce(&mut inner, now, end);
            position = position.max(Some(end));
        }
        position.unwrap_or_else(|| self.progress().accepted)
    }

    /// Requests a sync at once, and resolves when everything up to `position` survives a power failure. So does the
    /// present time of the [`member_clock`](Self::member_clock).
    ///
    /// Callers that wait at the same time share a sync. Under [`Durability::Os`], which promises no syncs, this is
    /// [`written`](Self::written).
    pub fn durable(&self, position: Position) -> Durable {
        let inner = self.0.shared.lock();
        let until = match inner.engine.policy().durability {
            Durability::Os => Until::Written,
            Durability::Always | Durability::Interval(_) => Until::Synced,
        };
        self.0.shared.request_position(inner, until, position)
    }

    /// Requests a write at once, and resolves when everything up to `position` survives the end of the process. So does
    /// the present time of the [`member_clock`](Self::member_clock).
    ///
    /// Callers that wait at the same time share a write. There is no sync, so a power failure can still lose the events.
    pub fn written(&self, position: Position) -> Durable {
        let shared = &self.0.shared;
        shared.request_position(shared.lock(), Until::Written, position)
    }

    /// Makes all accepted events and the member clock durable, and checks that the file is still at its path. If the
    /// system answers that check with an error, the file counts as present. A [stale](Health::stale) log is not checked.
    ///
    /// It fails if an event came after the close. To learn whether an event was dropped for another reason, wait for its
    /// position.
    pub fn sync(&self) -> Durable {
        let shared = &self.0.shared;
        shared.request_sync(shared.lock())
    }

    /// Records that the owner leaves the cluster on purpose. Resolves once the leave and all earlier events are
    /// durable.
    ///
    /// It also stores the clock and the coordinate, and ends every [`Rejoiner`](crate::Rejoiner). All later events are
    /// dropped, apart from [`Event::Clock`].
    pub fn leave(&self) -> Durable {
        let shared = &self.0.shared;
        self.0.rejoiners.end(self.callbacks());
        let mut inner = shared.lock();
        let now = shared.now();
        if inner.drop_if_closed().is_none() {
            inner.record_samples(now);
            inner.engine.handle_event(now, Event::Leave);
        }
        if matches!(inner.phase, Phase::InMemory) {
            // No file brings the host back.
            return Durable::ended(Ok(()));
        }
        shared.request_sync(inner)
    }

    /// Compacts the log as soon as possible, and stores the clock and the coordinate.
    #[doc(alias("snapshotMaxSize", "snapshotBytesPerNode", "snapshotCompactionThreshold"))]
    pub fn compact(&self) -> Durable {
        let shared = &self.0.shared;
        let mut inner = shared.lock();
        inner.record_samples(shared.now());
        let count = inner.engine.request_rewrite();
        shared.request(inner, Until::Rewritten(count))
    }

    /// Makes all accepted events durable and closes the files. Resolves once the lock is released.
    ///
    /// It also stores the clock and the coordinate, and ends every [`Rejoiner`](crate::Rejoiner). This closes the
    /// snapshot for every clone: later events are dropped. If the one attempt to make everything durable fails, the
    /// files are closed nevertheless. The failure of an earlier file operation does not prevent that attempt, provided
    /// that this snapshotter holds its lock and was the last to write the file.
    #[doc(alias("Wait", "shutdownCh", "shutdownFlushTimeout"))]
    pub fn close(self) -> Durable {
        self.0.rejoiners.end(self.callbacks());
        let mut inner = self.0.shared.begin_close();
        match &inner.phase {
            Phase::InMemory => Durable::ended(Ok(())),
            Phase::Closed(result) => Durable::ended(result.clone()),
            Phase::Open | Phase::Closing(_) | Phase::Stopped => {
                match inner.phase.why_nothing_is_written() {
                    Some(error) => Durable::ended(Err(error)),
                    None => inner.closers.add(Until::Closed),
                }
            }
        }
    }

    /// Returns whether a user event is older than this run: the file had this Lamport time or a later one when it was
    /// opened. The host may have handled it before the restart, and must drop it. Time 0 is a time like any other: it is
    /// new until a run has recorded an event.
    ///
    /// All other events are new, in whatever order they arrive. If a gossip engine can deliver an event twice, it must
    /// recognise that itself: two events may have the same Lamport time.
    ///
    /// ```
    /// # use snapshot_io::{Event, LamportTime, Options};
    /// # let dir = tempfile::tempdir()?;
    /// # let path = dir.path().join("serf.snapshot");
    /// let (log, _) = Options::new().open(&path)?;
    /// log.record(Event::User(LamportTime(41)));
    /// drop(log);
    ///
    /// let (log, _) = Options::new().open(&path)?;
    /// log.record(Event::User(LamportTime(43)));
    /// assert!(log.is_old_event(41));
    /// assert!(!log.is_old_event(42), "it is late, but nobody has handled it");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn is_old_event(&self, time: impl Into<LamportTime>) -> bool {
        Some(time.into()) <= self.0.old_event
    }

    /// Returns whether a query is older than this run, by the rule of [`is_old_event`](Self::is_old_event).
    #[must_use]
    pub fn is_old_query(&self, time: impl Into<LamportTime>) -> bool {
        Some(time.into()) <= self.0.old_query
    }

    /// Returns the highest Lamport times seen.
    #[must_use]
    #[doc(alias("LastClock", "LastEventClock", "LastQueryClock"))]
    pub fn clocks(&self) -> Clocks {
        self.with_state(State::clocks)
    }

    /// Calls `look` with the state. It holds the lock, so recording waits until it returns.
    ///
    /// `look` must not use this snapshot or a clone of it, not even through `Debug`, because that deadlocks.
    pub fn with_state<R>(&self, look: impl FnOnce(&State) -> R) -> R {
        let mut inner = self.0.shared.lock();
        inner.record_clock(self.now());
        self.0.shared.wake_writer(&inner);
        look(inner.engine.state())
    }

    /// Returns at most `max` nodes to contact after a restart: first the alive ones, and then the failed ones, most recent
    /// first. The alive ones are in a new random order in each call, but every third is one that earlier runs have seen.
    ///
    /// The owner is left out if [`Policy::identity`] or the file names it.
    ///
    /// It shuffles all alive nodes even for a small `max`, and recording waits meanwhile.
    #[must_use]
    #[doc(alias = "AliveNodes")]
    pub fn rejoin_candidates(&self, max: usize) -> Vec<OwnedCandidate> {
        self.with_engine(|engine| {
            engine.rejoin_candidates(time::seed()).take(max).map(OwnedCandidate::from).collect()
        })
    }

    /// Calls `look` with the engine while holding the lock.
    pub(crate) fn with_engine<R>(&self, look: impl FnOnce(&mut Engine) -> R) -> R {
        look(&mut self.0.shared.lock().engine)
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.0.shared
    }

    /// Advances the time of the model checker.
    #[cfg(loom)]
    pub fn advance(&self, by: Duration) {
        self.0.shared.advance(by);
    }

    pub(crate) fn now(&self) -> Now {
        self.0.shared.now()
    }

    pub(crate) fn callbacks(&self) -> &Callbacks {
        &self.0.shared.callbacks
    }

    pub(crate) fn rejoiners(&self) -> &Rejoiners {
        &self.0.rejoiners
    }

    pub(crate) fn incarnations(&self) -> &Incarnations {
        &self.0.incarnations
    }

    /// Returns counters since the snapshot was opened.
    #[must_use]
    pub fn stats(&self) -> Stats {
        let mut stats = self.0.shared.lock().engine.stats();
        stats.callback_panics = self.callbacks().panics();
        stats
    }

    /// Returns the positions up to which events are accepted, written and durable.
    #[must_use]
    pub fn progress(&self) -> snapshot_engine::Progress {
        self.0.shared.lock().engine.progress()
    }

    /// Returns the current health of the log. It is never good after a close, or while the writer cannot write.
    #[must_use]
    #[doc(alias = "snapshotErrorRecoveryInterval")]
    pub fn health(&self) -> Health {
        self.0.shared.observed_health()
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        // If the snapshot was closed with `close`, its caller decides whether to wait.
        if matches!(self.shared.lock().phase, Phase::Closing(_) | Phase::Closed(_)) {
            return;
        }
        drop(self.shared.begin_close());
        self.rejoiners.end(&self.shared.callbacks);
        let mut inner = self.shared.lock();
        let deadline = Instant::now() + DROP_WAIT;
        while matches!(inner.phase, Phase::Closing(_)) {
            if self.shared.files_closed.wait_until(&mut inner, deadline).timed_out() {
                return;
            }
        }
    }
}
