//! The state machine of one snapshot: events in, file operations out.
//!
//! [`Engine`] is the entry point. It defers the members of a burst and leaves everything else to the recorder.
//!
//! | module | subject |
//! |---|---|
//! | `deferred` | members of a burst, handled together |
//! | `recorder` | events become changes of the state, and records |
//! | `failure_clock`, `acquaintance` | the age of failures, whatever the wall clock shows, and since when they may expire |
//! | `missing` | nodes that went while the host was off |
//! | `sightings` | the nodes that this run has seen, for the order of contacts after the next start |
//! | `pending` | the write buffer |
//! | `schedule` | which file operation comes next |
//! | `outcome` | what follows from the result of an operation |
//! | `log`, `rewrite`, `retry` | the log, the new file that replaces it, and the back-off if that fails |
//! | `batches`, `scan` | the contents of a new file |
//! | `effect` | file operations as values |

use alloc::vec::Vec;
use core::fmt;

use snapshot_format::Name;

use crate::nodes::GROUP;
use crate::{
    Candidate, Cause, Event, Health, Instant, Member, Now, Policy, Position, Progress, Rejoin,
    Report, State, Stats,
};

mod acquaintance;
mod batches;
mod deferred;
mod effect;
mod failure_clock;
mod log;
mod missing;
mod outcome;
mod pending;
mod recorder;
mod retry;
mod rewrite;
mod scan;
mod schedule;
mod sightings;

pub(crate) use batches::{batches, clocks, header, marker};
use deferred::Deferred;
pub use effect::{Effect, LogFile, Outcome};
use recorder::Recorder;

/// The state of the log when the engine starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "a host must choose one of these")]
pub enum LogStart {
    /// There is no file, or it must not be changed.
    Missing,
    /// A file of this many bytes, sealed to its last byte.
    Sealed {
        /// Its size.
        bytes: u64,
    },
    /// Any other file of this many bytes.
    Unsealed {
        /// Its size.
        bytes: u64,
    },
    /// The host runs without a disk. Nothing is ever written.
    Disabled,
}

impl From<&Report> for LogStart {
    fn from(report: &Report) -> Self {
        let bytes = report.bytes;
        if report.is_wholly_sealed() { Self::Sealed { bytes } } else { Self::Unsealed { bytes } }
    }
}

/// The state machine of one snapshot.
///
/// Call [`poll_effect`](Self::poll_effect) after each `handle_*` and `request_*`, and when
/// [`poll_timeout`](Self::poll_timeout) is reached. Carry out the file operation that it returns, pass the result to
/// [`handle_outcome`](Self::handle_outcome), and repeat until it returns `None`.
///
/// Only one operation is in progress at a time. Events may be handled meanwhile.
///
/// An event or an effect usually takes a short time, because a rewrite encodes the nodes in slices. These take time in
/// proportion to the number of nodes:
///
/// - `clone`, [`handle_ignored_leave`](Self::handle_ignored_leave) and [`rejoin_candidates`](Self::rejoin_candidates);
/// - [`new`](Self::new) with [`Policy::fail_missing_after`];
/// - a new node that makes the index grow, which is rare because the index at least doubles;
/// - a leave that drops all nodes;
/// - the start of a rewrite, which lists the nodes' memory in chunks of 64 KiB.
///
/// A clone behaves exactly like the original, so a test can explore several futures from any point. It needs its own
/// copy of the files, and of the [`Effect`] that is in progress.
#[derive(Clone)]
pub struct Engine {
    deferred: Deferred,
    recorder: Recorder,
}

impl Engine {
    /// Creates an engine for a log from which `state` was recovered.
    ///
    /// The recovered state counts as accepted and, unless the file is missing, as written. It is not known to be
    /// durable. With [`Policy::rejoin_after_leave`], also see [`handle_ignored_leave`](Self::handle_ignored_leave).
    #[must_use]
    pub fn new(policy: Policy, mut state: State, start: LogStart) -> Self {
        // The state may be a clone from an engine that was rewriting its log.
        state.alive.arena_mut().end_scan();
        Self { deferred: Deferred::default(), recorder: Recorder::new(policy, state, start) }
    }

    /// Records an event and returns its position in the log.
    ///
    /// An event that changes nothing writes nothing, and its position is reached with that of the event before.
    /// The exception is a node's first join after an [ignored leave](Self::handle_ignored_leave).
    /// Some time after a join, the engine may also write a few `#@seen` lines for the order of contacts.
    /// The position of an event that is [dropped](Position::dropped) is never reached.
    pub fn handle_event(&mut self, now: Now, event: Event<'_>) -> Position {
        if self.deferred.push(&self.recorder, &event) {
            if self.deferred.is_full() {
                self.catch_up_at(now);
            }
            return self.deferred.end(&self.recorder);
        }
        self.catch_up_at(now);
        self.recorder.handle_event(now, event)
    }

    /// Handles that an alive node has answered a contact, or is a member, although the host records no event for it.
    ///
    /// The next run then contacts it early. A host that records every member in each run need not call this.
    pub fn handle_seen(&mut self, now: Now, name: Name<'_>) {
        self.catch_up_at(now);
        self.recorder.handle_seen(now.instant, name);
    }

    /// Records an event without the current time, if possible, and returns its position.
    ///
    /// This succeeds for most members of a burst. Otherwise it returns `None` and does nothing; use
    /// [`handle_event`](Self::handle_event) then.
    /// Reading the clock takes a tenth of the time that a host spends on an event.
    #[doc(hidden)]
    #[inline]
    pub fn defer_event(&mut self, event: &Event<'_>) -> Option<Position> {
        let is_deferred = self.deferred.has_room() && self.deferred.push(&self.recorder, event);
        is_deferred.then(|| self.deferred.end(&self.recorder))
    }

    /// Records events in their order and returns a position that covers all of them. If one of them is
    /// [dropped](Position::dropped), it is never reached.
    ///
    /// This is faster than [`handle_event`](Self::handle_event) for each, since their nodes are prefetched together.
    pub fn handle_events(&mut self, now: Now, events: &[Event<'_>]) -> Position {
        self.catch_up_at(now);
        let mut position = self.recorder.progress.accepted;
        for events in events.chunks(GROUP) {
            let members = events.iter().filter_map(Event::member);
            self.recorder.prefetch(members.map(|member| member.name().as_bytes()));
            for event in events {
                position = position.max(self.recorder.handle_event(now, *event));
            }
        }
        position
    }

    /// Handles the result of a file operation. The effect is returned with its bytes.
    pub fn handle_outcome(&mut self, now: Now, effect: Effect, outcome: Outcome) {
        self.catch_up_at(now);
        self.recorder.handle_outcome(now, effect, outcome);
    }

    /// Returns the next file operation, if one is due and none is in progress.
    ///
    /// Call it after each `handle_*` and `request_*`, and when [`poll_timeout`](Self::poll_timeout) is reached, until
    /// it returns `None`.
    ///
    /// It also fails a few [missing nodes](Policy::fail_missing_after) if they are due, even with [`LogStart::Disabled`].
    #[must_use]
    pub fn poll_effect(&mut self, now: Now) -> Option<Effect> {
        if self.recorder.running_call.is_some() {
            return None;
        }
        self.catch_up_at(now);
        self.recorder.poll_effect(now)
    }

    /// Returns when to call [`poll_effect`](Self::poll_effect) again if nothing happens before. Zero means at once.
    ///
    /// Returns `None` while a file operation is in progress: its result comes next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.recorder.poll_timeout()
    }

    /// Requests a sync of everything accepted so far, and returns the position that it will reach.
    ///
    /// A good log is synced at once. A stale one is rewritten first. After two failed rewrites in a row, the next one
    /// starts a second after the last failure, so that callers that wait in a loop do not keep a failing disk busy.
    pub fn request_sync(&mut self) -> Position {
        self.catch_up();
        self.recorder.request_sync()
    }

    /// Requests a write of everything accepted so far, without a sync, and returns the position that it will reach.
    ///
    /// A good log is written at once. A stale one is rewritten, as for [`request_sync`](Self::request_sync).
    pub fn request_write(&mut self) -> Position {
        self.catch_up();
        self.recorder.request_write()
    }

    /// Requests the rewrite of a stale log at once, even if [requests](Self::request_sync) would have to wait, provided
    /// that the last one has failed before its first byte. Such an attempt costs the disk little.
    pub const fn request_cheap_retry(&mut self) {
        if self.recorder.health.stale.is_some() {
            self.recorder.rewrite.request_if_cheap();
        }
    }

    /// Requests an [`Effect::Check`] that begins after this call, to learn whether the log is still at its path. It is
    /// done when [`checks`](Self::checks) reaches the returned number.
    ///
    /// If another program has changed the file, [`Progress`] falls back, and a new file is written at once.
    pub const fn request_check(&mut self) -> u64 {
        self.recorder.request_check()
    }

    /// Returns the number of comparisons of the path that have ended. The path of a stale log is not compared, so
    /// this is then the highest number.
    #[must_use]
    pub const fn checks(&self) -> u64 {
        if self.recorder.health.stale.is_none() { self.recorder.log.checks_ended } else { u64::MAX }
    }

    /// Returns whether the last three new files were [gone](Outcome::Gone) right after their rename. An open request then
    /// no longer skips the back-off, so a host should fail its waits.
    #[must_use]
    pub const fn loses_new_files(&self) -> bool {
        self.recorder.log.loses_new_files()
    }

    /// Gives this engine positions of its own, which are lower than those of the runs with a lower number. Returns the
    /// first one. Call it once, before the first event.
    #[doc(hidden)]
    pub fn separate_positions(&mut self, run: u64) -> Position {
        self.recorder.progress.accepted = Position::first_of(run);
        self.recorder.skip_gap();
        self.recorder.progress.accepted
    }

    /// Handles that the disk has refused to create the log, or to open it for writing. Call it before the first effect is polled.
    ///
    /// The log is stale with [`Cause::NotWritable`] until a rewrite succeeds.
    pub fn handle_unwritable(&mut self) {
        self.recorder.health.stale.take_if(|cause| *cause == Cause::Missing);
        self.recorder.go_stale(Cause::NotWritable);
    }

    /// Requests a rewrite because the log lacks the identity of the policy.
    pub fn request_identity(&mut self) {
        self.recorder.lacks_identity = true;
        self.recorder.request_rewrite();
    }

    /// Handles that the log has a `leave` which [`Policy::rejoin_after_leave`] has ignored. Call it before the first event
    /// if that option is set and [`Report::left_at`] has a line.
    ///
    /// A reader without the option forgets the nodes before that line. So until the next rewrite, the first join of each
    /// recovered node is written, as in Serf. The engine keeps a copy of the state for that time.
    pub fn handle_ignored_leave(&mut self) {
        self.recorder.not_rejoined = Some(self.state().clone());
    }

    /// Handles that the host begins to close the log. Call it before the last [`request_sync`](Self::request_sync).
    ///
    /// The order of contacts is recorded, and no more missing nodes fail. A request starts the rewrite of a stale log at
    /// once, however many have failed.
    pub fn handle_close(&mut self) {
        self.catch_up();
        self.recorder.end_sightings(self.deferred.now);
        self.recorder.missing = None;
        self.recorder.rewrite.is_closing = true;
    }

    /// Returns whether the rewrite for the identity is due or in progress, so that a host can wait for it before it
    /// closes the log. If the rewrite fails, the log gets the identity with the next one.
    #[must_use]
    pub const fn is_identity_due(&self) -> bool {
        self.recorder.is_identity_due()
    }

    /// Requests a rewrite of the log. It is done when [`Stats::rewrites`] reaches the returned number.
    pub fn request_rewrite(&mut self) -> u64 {
        self.recorder.request_rewrite()
    }

    /// Returns the state after all accepted events.
    #[must_use]
    pub fn state(&mut self) -> &State {
        self.catch_up();
        &self.recorder.state
    }

    /// Returns the [`State::rejoin_candidates`] without the owner.
    pub fn rejoin_candidates(&mut self, seed: u64) -> impl Iterator<Item = Candidate<'_>> {
        self.catch_up();
        let Recorder { state, policy, .. } = &self.recorder;
        state.rejoin_candidates(policy.identity.node(), seed)
    }

    /// Returns the alive nodes whose join was recorded in this run.
    pub fn members(&mut self) -> impl Iterator<Item = Member<'_>> {
        self.catch_up();
        self.recorder.members()
    }

    /// Returns a [`Rejoin`] for the [`rejoin_candidates`](Self::rejoin_candidates), with the owner and the limits of the
    /// policy. It knows the [`members`](Self::members) and the failures of this run, and its times continue from `now`.
    #[must_use]
    pub fn rejoin(&mut self, now: Now, seed: u64) -> Rejoin {
        self.catch_up();
        let Recorder { state, policy, .. } = &self.recorder;
        let ranking = state.contact_ranking(policy.identity.node(), seed);
        // A ranking that is not reliable gets no turn of its own, but only early places among the candidates.
        let (ranked, on_trial) = if ranking.is_reliable {
            (&*ranking.nodes, &[][..])
        } else {
            (&[][..], &*ranking.nodes)
        };
        let candidates = state.candidates(policy.identity.node(), seed, on_trial);
        let mut rejoin = Rejoin::with_ranking(candidates, ranked, policy, seed, now.instant);
        let lost = state.failed.newest_first().take_while(|node| node.failure.seen.is_some());
        let lost: Vec<_> = lost.map(|node| Member::trusted(node.name, node.addr)).collect();
        let joins = self.recorder.members().chain(lost.iter().copied()).map(Event::MemberJoin);
        for event in joins.chain(lost.iter().rev().copied().map(Event::MemberFailed)) {
            rejoin.handle_event(now.instant, &event);
        }
        rejoin
    }

    /// Returns the settings.
    #[must_use]
    pub const fn policy(&self) -> &Policy {
        &self.recorder.policy
    }

    /// Returns how far the log has been accepted, written and synced.
    #[must_use]
    pub const fn progress(&self) -> Progress {
        let accepted = self.deferred.end(&self.recorder);
        Progress { accepted, ..self.recorder.progress }
    }

    /// Returns the current health of the log.
    #[must_use]
    pub const fn health(&self) -> Health {
        self.recorder.health
    }

    /// Returns the counters since the start.
    #[must_use]
    pub fn stats(&mut self) -> Stats {
        self.catch_up();
        self.recorder.stats()
    }

    /// Handles the deferred events, now.
    #[inline]
    fn catch_up_at(&mut self, now: Now) {
        self.deferred.now = now;
        self.catch_up();
    }

    /// Handles the deferred events, at the last known time.
    #[inline]
    fn catch_up(&mut self) {
        if !self.deferred.is_empty() {
            self.deferred.handle(&mut self.recorder);
        }
    }
}

/// The state lacks the deferred events of a burst, if there are any.
impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine")
            .field("state", &self.recorder.state)
            .field("has_deferred_events", &!self.deferred.is_empty())
            .field("progress", &self.progress())
            .field("health", &self.health())
            .field("pending_bytes", &self.recorder.pending.bytes())
            .field("rewrite", &self.recorder.rewrite.step())
            .field("is_call_in_progress", &self.recorder.running_call.is_some())
            .finish_non_exhaustive()
    }
}
