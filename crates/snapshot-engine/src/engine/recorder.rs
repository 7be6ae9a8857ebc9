//! Turns events into changes of the state and records in the write buffer.

use alloc::boxed::Box;
use core::time::Duration;

use snapshot_format::{Addr, LamportTime, Name, Record};

use super::LogStart;
use super::acquaintance::Acquaintance;
use super::failure_clock::FailureClock;
use super::log::{Log, RunningCall};
use super::missing::Missing;
use super::pending::Pending;
use super::rewrite::Rewrite;
use super::sightings::Sightings;
use crate::health::{Cause, Health, Warning};
use crate::nodes::Failure;
use crate::{
    Dropped, Durability, Event, Instant, Member, Now, Policy, Position, Progress, State, Stats,
};

/// Maximum number of expired nodes that a join drops, so that no event takes long.
const FORGOTTEN_PER_JOIN: usize = 4;

/// For how long after the first peer the failed nodes of the file stay, however old the wall clock makes them. In that
/// time, a wrong date is usually corrected, and the other side of a partition is dialled.
const GRACE: Duration = Duration::from_secs(3600);

/// The state machine that [`Engine`](crate::Engine) drives. It handles each event at once.
///
/// This module handles events. `schedule` chooses the next file operation, and `outcome` handles its result.
#[derive(Clone, Debug)]
pub(super) struct Recorder {
    pub(super) policy: Policy,
    pub(super) state: State,
    pub(super) log: Log,
    pub(super) rewrite: Rewrite,
    pub(super) running_call: Option<RunningCall>,
    pub(super) pending: Pending,
    pub(super) progress: Progress,
    /// The position of the last record. Later events wrote nothing.
    last_record: Position,
    /// The position up to which a sync was requested.
    pub(super) wanted: Position,
    /// The earliest such position that is not durable.
    pub(super) first_wanted: Position,
    /// The position up to which a write was requested.
    pub(super) wanted_written: Position,
    /// When to write the buffered records.
    pub(super) flush_at: Option<Instant>,
    /// The end of the pause after the last write of events.
    pause_end: Instant,
    /// Whether an event was recorded since that write. The engine's own records start no pause, so that they never
    /// delay a lone event.
    has_new_event: bool,
    /// Whether the owner has left. Only higher clocks are recorded then.
    pub(super) left: bool,
    /// Whether the log has no identity, or another one.
    pub(super) lacks_identity: bool,
    /// The recovered nodes that have not joined in this run, if the log has a `leave` that was ignored.
    pub(super) not_rejoined: Option<State>,
    /// The nodes that will fail unless an event reports them.
    pub(super) missing: Option<Box<Missing>>,
    pub(super) sightings: Option<Box<Sightings>>,
    pub(super) health: Health,
    pub(super) stats: Stats,
    /// Until the host has met another node, it cannot tell that a failed one is gone for good.
    acquaintance: Acquaintance,
    pub(super) failure_clock: FailureClock,
}

impl Recorder {
    pub(super) fn new(policy: Policy, mut state: State, start: LogStart) -> Self {
        let (bytes, cause) = match start {
            LogStart::Missing => (0, Some(Cause::Missing)),
            LogStart::Sealed { bytes } => (bytes, None),
            LogStart::Unsealed { bytes } => (bytes, Some(Cause::NotSealed)),
            LogStart::Disabled => (0, Some(Cause::Disabled)),
        };
        let recovered = Position(1);
        let written = if start == LogStart::Missing { Position(0) } else { recovered };
        let acquaintance = Acquaintance::new(policy.identity.node().map(|own| own.as_bytes()));
        state.alive.begin_run();
        Self {
            missing: Missing::new(&policy, &state),
            sightings: Sightings::new(&policy, &mut state),
            policy,
            state,
            log: Log::new(bytes),
            rewrite: Rewrite::default(),
            running_call: None,
            pending: Pending::default(),
            progress: Progress { accepted: recovered, written, durable: Position(0) },
            last_record: recovered,
            wanted: Position(0),
            first_wanted: Position(0),
            wanted_written: Position(0),
            flush_at: None,
            pause_end: Instant::default(),
            has_new_event: false,
            left: false,
            lacks_identity: false,
            not_rejoined: None,
            health: Health::stale(cause),
            stats: Stats::default(),
            acquaintance,
            failure_clock: FailureClock::default(),
        }
    }

    /// Records an event and returns its position.
    pub(super) fn handle_event(&mut self, now: Now, event: Event<'_>) -> Position {
        if self.policy.admit(&event).is_err() {
            self.stats.refused += 1;
            self.warn(Warning::ClockTooHigh, true);
            return Dropped::ClockTooHigh.into();
        }
        let before = self.last_record;
        match event {
            Event::Clock(time) => {
                let seen = LamportTime(time.0.saturating_sub(1));
                if seen > self.state.clocks().clock {
                    self.record(now, &Record::Clock(seen));
                }
            }
            Event::Leave if self.left => {}
            _ if self.left => return Dropped::Left.into(),
            Event::MemberJoin(member) | Event::MemberUpdate(member) => self.join(now, member),
            Event::MemberFailed(member) => self.fail(now, member),
            Event::MemberLeave(member) => {
                self.record(now, &Record::NotAlive { name: member.name() });
            }
            Event::MemberReap(member) if self.state.addr_of(member.name()).is_some() => {
                self.fail(now, member);
            }
            Event::User(time) if Some(time) > self.state.last_event() => {
                self.record_clock(now, &Record::EventClock(time));
            }
            Event::Query(time) if Some(time) > self.state.last_query() => {
                self.record_clock(now, &Record::QueryClock(time));
            }
            Event::MemberReap(_) | Event::User(_) | Event::Query(_) => {}
            Event::Coordinate(coordinate) => self.record(now, &Record::Coordinate(coordinate)),
            Event::Leave => self.leave(now),
        }
        self.has_new_event |= self.last_record > before;
        if self.missing.is_some()
            && let Some(member) = event.member()
        {
            self.handle_reported(now.instant, member.name());
        }
        self.check_overflow(now);
        self.progress.accepted
    }

    /// Prefetches the nodes with these names.
    pub(super) fn prefetch<'a>(&self, names: impl Iterator<Item = &'a [u8]>) {
        self.state.alive.prefetch(names);
    }

    /// Requests a sync of everything accepted so far: of a good log at once, of a stale one with its rewrite.
    pub(super) fn request_sync(&mut self) -> Position {
        self.want_all();
        self.request_write()
    }

    /// Requests a write of everything accepted so far: to a good log at once, to a stale one with its rewrite.
    pub(super) fn request_write(&mut self) -> Position {
        self.wanted_written = self.progress.accepted;
        if self.health.stale.is_some() {
            self.rewrite.request_for_waiter();
        }
        self.progress.accepted
    }

    /// Requests a comparison of the path. Returns the number of comparisons at which it is done.
    pub(super) const fn request_check(&mut self) -> u64 {
        // One that is in progress may have seen the path before this call.
        self.log.checks_wanted = self.log.checks_begun + 1;
        self.log.checks_wanted
    }

    /// Requests a rewrite. Returns the number of completed rewrites at which it is done.
    pub(super) const fn request_rewrite(&mut self) -> u64 {
        self.rewrite.request();
        // A running rewrite may lack the latest records.
        self.stats.rewrites + if self.rewrite.is_idle() { 1 } else { 2 }
    }

    /// Returns whether the rewrite that gives the log its identity is due or in progress.
    pub(super) const fn is_identity_due(&self) -> bool {
        self.lacks_identity && (self.rewrite.is_requested() || !self.rewrite.is_idle())
    }

    pub(super) fn stats(&self) -> Stats {
        Stats {
            log_bytes: self.log.bytes,
            pending_bytes: self.pending.bytes() as u64,
            ..self.stats
        }
    }

    /// Returns the alive nodes whose join was recorded in this run.
    pub(super) fn members(&self) -> impl Iterator<Item = Member<'_>> {
        self.state.alive.joined().map(|(name, addr)| Member::trusted(name, addr))
    }

    fn join(&mut self, now: Now, member: Member<'_>) {
        let record = Record::Alive { name: member.name(), addr: member.addr() };
        let removal = Record::NotAlive { name: member.name() };
        let is_first = self.not_rejoined.as_mut().is_some_and(|nodes| nodes.apply(&removal));
        let change = self.state.alive.to(member.name(), Some(member.addr()));
        let is_new = self.state.change_one(&change);
        if is_new || is_first {
            self.accept(now, &record);
        }
        if let Some(sightings) = &mut self.sightings {
            sightings.note(now.instant, change.hash, is_new);
        }
        self.state.alive.note_join(&change);
        self.acquaintance.meet(now.instant, member.name().as_bytes());
        self.forget_old(now);
    }

    pub(super) fn fail(&mut self, now: Now, member: Member<'_>) {
        let name = member.name();
        // Keep the address that worked. The one in the event may be newer than any contact.
        let addr = self.state.addr_of(name).map(|addr| Box::<[u8]>::from(addr.as_bytes()));
        let record = Record::NotAlive { name };
        if addr.is_some() {
            self.record(now, &record);
        } else if self.state.failed.contains(name) {
            return;
        }
        let addr = addr.as_deref().and_then(|addr| Addr::new(addr).ok()).unwrap_or(member.addr());
        let failure = Failure { seen: Some(now.instant), at: now.wall };
        let (changed, evicted) = self.state.fail(name, addr, failure);
        // Dropped first: a reader that has too many nodes drops the one with the lowest time, which is this one if the
        // wall clock was set back.
        let evicted = evicted.as_deref();
        let is_evicted = evicted == Some(name.as_bytes());
        if let Some(evicted) = evicted.filter(|_| !is_evicted) {
            self.accept_not_alive(now, evicted);
        }
        if changed {
            self.accept(now, &Record::Failed { name, addr, at: now.wall });
        }
        if is_evicted {
            self.accept_not_alive(now, name.as_bytes());
        }
    }

    /// Drops some failed nodes that are older than the retention. Only a join calls it, so an isolated host keeps them all.
    fn forget_old(&mut self, now: Now) {
        let Some(met) = self.acquaintance.first_met() else { return };
        let retention = self.policy.failed_retention;
        for _ in 0..FORGOTTEN_PER_JOIN {
            let Some((failure, name)) = self.state.failed.oldest() else { return };
            let is_spared = failure.seen.is_none() && now.instant < met + GRACE.min(retention);
            if self.failure_clock.age(now, failure) <= retention || is_spared {
                return;
            }
            if let Ok(of) = Name::new(&name) {
                self.state.failed.remove(of);
            }
            self.accept_not_alive(now, &name);
        }
    }

    /// Records that a failed node was dropped from the state.
    fn accept_not_alive(&mut self, now: Now, name: &[u8]) {
        if let Ok(name) = Name::new(name) {
            self.accept(now, &Record::NotAlive { name });
        }
    }

    /// Records the leave and requests a sync. The clock follows in the same batch, since a reader that does not rejoin
    /// forgets the one before the leave.
    fn leave(&mut self, now: Now) {
        if self.policy.rejoin_after_leave {
            self.end_sightings(now);
        }
        self.sightings = None;
        let clock = self.state.clocks().clock;
        self.pending.make_room("leave\nclock: \n".len() + 20, now.wall);
        if !self.policy.rejoin_after_leave {
            self.state.apply(&Record::Leave);
        }
        self.accept(now, &Record::Leave);
        if clock.0 > 0 {
            self.state.apply(&Record::Clock(clock));
            self.accept(now, &Record::Clock(clock));
        }
        self.pending.seal(now.wall);
        self.left = true;
        self.missing = None;
        self.request_sync();
        // A node leaves only once, so this attempt is not paced.
        if self.health.stale.is_some() {
            self.rewrite.request_unless_running();
        }
    }

    /// Records the time of the newest user event or query. It is accepted even if it is 0, which changes no clock.
    fn record_clock(&mut self, now: Now, record: &Record<'_>) {
        self.state.apply(record);
        self.state.zero_seen.handle(record, true);
        self.accept(now, record);
    }

    /// Applies a record, and accepts it if it changed the state.
    fn record(&mut self, now: Now, record: &Record<'_>) {
        if self.state.apply(record) {
            self.accept(now, record);
        }
    }

    /// Accepts a record that the state already has.
    pub(super) fn accept(&mut self, now: Now, record: &Record<'_>) {
        self.progress.accepted.0 += 1;
        self.last_record = self.progress.accepted;
        self.stats.records += 1;
        if !self.is_buffering() {
            // The next rewrite takes it from the state.
            return;
        }
        self.pending.push(record, now.wall, self.progress.accepted);
        if self.flush_at.is_none() {
            self.flush_at = match self.policy.durability {
                Durability::Always => Some(now.instant),
                Durability::Interval(_) | Durability::Os => {
                    let ever = now.instant.deadline(self.policy.flush_interval);
                    ever.map(|_| self.pause_end.max(now.instant))
                }
            };
        }
        self.bound_loss(now);
    }

    /// Seals the buffered records for their write, and starts the pause before the next one.
    pub(super) fn begin_flush(&mut self, now: Now) {
        self.flush_at = None;
        self.pending.seal(now.wall);
        if core::mem::take(&mut self.has_new_event) {
            self.pause_end = now.instant + self.policy.flush_interval;
        }
    }

    /// Advances positions past events that wrote nothing.
    pub(super) fn skip_gap(&mut self) {
        let Progress { accepted, written, durable } = &mut self.progress;
        if *accepted == self.last_record || self.pending.reach(*accepted) {
            return;
        }
        let under_way =
            self.running_call.as_mut().and_then(|running_call| running_call.end.as_mut());
        for end in under_way.into_iter().chain([written, durable]) {
            if *end >= self.last_record {
                *end = *accepted;
            }
        }
    }

    pub(super) const fn warn(&mut self, warning: Warning, on: bool) {
        self.health.set(warning, on);
    }
}
