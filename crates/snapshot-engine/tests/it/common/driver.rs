//! Drives an engine by hand in virtual time, and checks the rules that hold after every call.

use std::time::Duration;

use snapshot_engine::{
    Effect, Engine, Event, Instant, LogFile, LogStart, Member, Mode, Now, Outcome, Policy,
    Position, Progress, State, UnixMillis,
};
use snapshot_format::Trust;
use snapshot_model::Model;
pub(crate) use test_support::snapshots::START;

use super::disk::{Call, Disk, Fault};
use super::ledger::Ledger;
use super::{decode, decode_with, model_of, rules_of};

/// A point in the history of a driver.
#[derive(Clone, Copy, Default)]
pub(crate) struct Mark {
    calls: usize,
    writes: usize,
}

/// More calls than this at the same time are an infinite loop.
const MANY: usize = 100_000;

pub(crate) struct Driver {
    pub(crate) engine: Engine,
    pub(crate) disk: Disk,
    pub(crate) now: Now,
    /// Every call that was begun, in order.
    pub(crate) calls: Vec<Call>,
    /// Every write that was begun.
    pub(crate) writes: Vec<(LogFile, Vec<u8>)>,
    /// Whether another program has changed the file. Its contents are not checked then.
    pub(crate) foreign: bool,
    /// The expected records; `None` if a test has too many of them.
    ledger: Option<Ledger>,
    running_call: Option<Effect>,
    before: Progress,
    foreign_writes: u64,
    /// The lengths of the files that were checked last, and the progress then, so that they are not read again.
    seen: Option<(Vec<Option<usize>>, Progress)>,
    /// The number of recorded events.
    recorded: usize,
}

impl Driver {
    /// Opens a log with these bytes.
    pub(crate) fn open(policy: &Policy, log: &[u8]) -> Self {
        let (state, report) = decode_with(log, Mode::Hardened, policy);
        Self::with(policy, state, LogStart::from(&report), Some(log))
    }

    /// Opens a log that has only a header, so that every write comes from the test.
    pub(crate) fn new(policy: &Policy) -> Self {
        Self::open(policy, &super::sealed(b"#@format: 1\n"))
    }

    /// Starts without a log.
    pub(crate) fn missing(policy: &Policy) -> Self {
        Self::with(policy, State::new(policy, 7), LogStart::Missing, None)
    }

    pub(crate) fn with(policy: &Policy, state: State, start: LogStart, log: Option<&[u8]>) -> Self {
        let mut engine = Engine::new(policy.clone(), state, start);
        let before = engine.progress();
        let base = if log.is_none() { Position::default() } else { before.accepted };
        let ledger = Some(Ledger::new(policy, engine.state(), base));
        Self {
            engine,
            disk: Disk::new(log),
            now: Now { instant: Instant::default(), wall: START },
            calls: Vec::new(),
            writes: Vec::new(),
            foreign: false,
            ledger,
            running_call: None,
            before,
            foreign_writes: 0,
            seen: None,
            recorded: 0,
        }
    }

    /// Stops checking each record, for tests with many of them.
    pub(crate) fn without_ledger(mut self) -> Self {
        self.ledger = None;
        self
    }

    pub(crate) fn record(&mut self, event: Event<'_>) -> Position {
        let Progress { accepted: before, written, .. } = self.engine.progress();
        let lines = self.ledger.as_ref().map(|ledger| ledger.lines_of(&event, self.now.wall));
        // Like a host, every second event first tries to do without the time.
        let deferred = self.recorded.is_multiple_of(2).then(|| self.engine.defer_event(&event));
        let position =
            deferred.flatten().unwrap_or_else(|| self.engine.handle_event(self.now, event));
        if let Some(ledger) = &self.ledger {
            assert_eq!(position.dropped(), ledger.dropped(&event), "{event:?}");
        }
        if position.dropped().is_some() {
            assert_eq!(self.engine.progress().accepted, before, "{event:?} is dropped");
            return position;
        }
        assert_eq!(position, self.engine.progress().accepted);
        if let (Some(lines), Some(ledger)) = (lines, &mut self.ledger) {
            let changes = position > before;
            // During a burst, changes are not known yet.
            let is_known = written == before || !changes;
            assert!(!is_known || changes != lines.is_empty(), "{event:?} must give {lines:?}");
            ledger.accept(&event, &lines, position);
        }
        self.recorded += 1;
        // Reading the state handles deferred events, so it is not read each time.
        if written == before || self.recorded.is_multiple_of(5) {
            if let Some(ledger) = &self.ledger {
                assert_eq!(model_of(self.engine.state()), *ledger.model(), "{event:?}");
            }
            self.check();
        }
        position
    }

    pub(crate) fn join(&mut self, name: &str, addr: &str) -> Position {
        self.record(Event::MemberJoin(member(name, addr)))
    }

    pub(crate) fn fail_member(&mut self, name: &str) -> Position {
        self.record(Event::MemberFailed(member(name, "9.9.9.9:9")))
    }

    pub(crate) fn remove(&mut self, name: &str) -> Position {
        self.record(Event::MemberLeave(member(name, "9.9.9.9:9")))
    }

    /// Writes an event, so that the next ones wait for the pause between two writes, and forgets all calls so far.
    pub(crate) fn begin_pause(&mut self) {
        let time = self.engine.state().clocks().query_clock.0 + 1;
        self.record(Event::Query(time.into()));
        self.assert_settled();
        (self.calls, self.writes) = Default::default();
    }

    /// Makes the next call of this kind fail without effect.
    pub(crate) fn fail(&mut self, call: Call, outcome: Outcome) {
        self.disk.fail(call, Fault { outcome, done: 0, lasting: false });
    }

    /// Makes all calls of this kind fail without effect.
    pub(crate) fn fail_always(&mut self, call: Call, outcome: Outcome) {
        self.disk.fail(call, Fault { outcome, done: 0, lasting: true });
    }

    /// Begins the next call, if one is due.
    pub(crate) fn begin(&mut self) -> Option<Call> {
        assert!(self.running_call.is_none(), "a call is under way");
        let Some(effect) = self.engine.poll_effect(self.now) else {
            let due = self.engine.poll_timeout();
            assert!(due.is_none_or(|due| due > self.now.instant), "an infinite loop without calls");
            return None;
        };
        assert_eq!(self.engine.poll_effect(self.now), None, "one call at a time");
        assert_eq!(self.engine.poll_timeout(), None, "its outcome is what happens next");
        let call = Call::of(&effect);
        self.inspect(call, &effect);
        self.calls.push(call);
        if let Effect::Write(file, bytes) = &effect {
            self.writes.push((*file, bytes.clone()));
        }
        self.running_call = Some(effect);
        Some(call)
    }

    /// Ends the current call.
    pub(crate) fn end(&mut self) -> Outcome {
        let effect = self.running_call.take().expect("no call is under way");
        let outcome = self.disk.carry_out(&effect);
        self.engine.handle_outcome(self.now, effect, outcome);
        self.check();
        self.check_recovery();
        outcome
    }

    pub(crate) fn step(&mut self) -> Option<Call> {
        let call = self.begin()?;
        self.end();
        Some(call)
    }

    /// Makes all calls that are due, and returns them.
    pub(crate) fn run(&mut self) -> Vec<Call> {
        let from = self.calls.len();
        while self.step().is_some() {
            assert!(self.calls.len() < from + MANY, "an infinite loop");
        }
        self.calls[from..].to_vec()
    }

    /// Makes calls until one of this kind has begun.
    pub(crate) fn run_to(&mut self, call: Call) {
        while self.begin().unwrap_or_else(|| panic!("no {call:?} comes")) != call {
            self.end();
        }
    }

    /// Ends the current call and makes others until one of this kind has ended. Calls `look` before each of them ends.
    pub(crate) fn run_to_end_of(&mut self, call: Call, look: impl Fn(Progress)) {
        self.end();
        loop {
            let begun = self.begin().unwrap_or_else(|| panic!("no {call:?} comes"));
            look(self.engine.progress());
            self.end();
            if begun == call {
                return;
            }
        }
    }

    /// Lets time pass, makes each call when it is due, and returns the calls.
    pub(crate) fn advance(&mut self, by: Duration) -> Vec<Call> {
        let from = self.calls.len();
        let end = self.now.instant + by;
        self.run();
        while let Some(due) = self.engine.poll_timeout().filter(|due| *due <= end) {
            self.set(due);
            assert!(!self.run().is_empty(), "woken at {due:?} for nothing");
        }
        self.set(end);
        self.run();
        self.calls[from..].to_vec()
    }

    /// Lets time pass without any calls.
    pub(crate) fn wait(&mut self, by: Duration) {
        self.set(self.now.instant + by);
    }

    /// Lets time pass until `instant` without any calls, unless it is over.
    pub(crate) fn wait_until(&mut self, instant: Instant) {
        self.set(instant.max(self.now.instant));
    }

    /// Returns whether a call is in progress.
    pub(crate) const fn is_busy(&self) -> bool {
        self.running_call.is_some()
    }

    /// Returns the bytes of all writes to a file since a mark.
    pub(crate) fn written(&self, to: LogFile, since: Mark) -> Vec<u8> {
        let writes = self.writes[since.writes..].iter().filter(|(file, _)| *file == to);
        writes.flat_map(|(_, bytes)| bytes).copied().collect()
    }

    /// Returns the state that a new process recovers.
    pub(crate) fn reopened(&self) -> State {
        decode_with(self.disk.at_path().unwrap(), Mode::Hardened, self.engine.policy()).0
    }

    /// Checks that everything accepted is durable, in a file that is sealed completely.
    pub(crate) fn assert_settled(&mut self) {
        self.engine.request_sync();
        self.run();
        let progress = self.engine.progress();
        assert_eq!((progress.written, progress.durable), (progress.accepted, progress.accepted));
        assert_eq!(self.engine.health().stale, None);
        let bytes = self.disk.at_path().unwrap();
        let (state, report) = decode_with(bytes, Mode::Hardened, self.engine.policy());
        assert!(state == *self.engine.state(), "the file differs from the state in memory");
        assert!(report.is_wholly_sealed());
        assert_eq!((report.bytes, report.findings_total), (self.engine.stats().log_bytes, 0));
        assert_eq!(self.disk.after_power_cut(), [Some(bytes)]);
        // A Serf agent must find the same nodes and clocks under either setting.
        for rejoin in [false, true] {
            let ours = model_of(&decode(bytes, Mode::Hardened, rejoin).0);
            let serfs = model_of(&decode(bytes, Mode::Serf, rejoin).0);
            assert_eq!(Model { failed: serfs.failed.clone(), ..ours }, serfs);
        }
    }

    /// Returns the current point in the history.
    pub(crate) fn mark(&self) -> Mark {
        Mark { calls: self.calls.len(), writes: self.writes.len() }
    }

    /// Returns how often a call was made since a mark.
    pub(crate) fn count(&self, call: Call, since: Mark) -> usize {
        self.calls[since.calls..].iter().filter(|of| **of == call).count()
    }

    fn set(&mut self, instant: Instant) {
        assert!(instant >= self.now.instant);
        let passed = instant.0.checked_sub(self.now.instant.0).unwrap_or_default().as_millis();
        let wall = self.now.wall.0 + u64::try_from(passed).unwrap_or(u64::MAX / 2);
        self.now = Now { instant, wall: UnixMillis(wall) };
    }

    /// Checks the rules for a new call.
    fn inspect(&self, call: Call, effect: &Effect) {
        let stale = self.engine.health().stale;
        if matches!(call, Call::WriteLog | Call::SyncLog) {
            assert_eq!(stale, None, "{call:?} of a stale log");
        }
        match effect {
            Effect::Write(file, bytes) => {
                let most = if *file == LogFile::Log { 64 } else { 256 } * 1024;
                assert!(bytes.len() <= most, "a write of {} bytes", bytes.len());
                assert_one_batch(bytes);
            }
            Effect::Replace => {
                let next = self.disk.beside().expect("a rename without a new file");
                assert_eq!(next.synced, next.bytes.len(), "a rename before the sync");
            }
            Effect::SyncDir => assert_eq!(self.calls.last(), Some(&Call::Replace)),
            _ => {}
        }
        if self.calls.last() == Some(&Call::Replace) && call != Call::SyncDir {
            assert_eq!(call, Call::Discard, "after a rename comes its sync, or the end of the try");
        }
    }

    /// Checks the rules that hold at any time.
    fn check(&mut self) {
        let (progress, before) = (self.engine.progress(), self.before);
        // After a change by another program, written and durable records are gone from the path.
        let foreign_writes = self.engine.stats().foreign_writes;
        if std::mem::replace(&mut self.foreign_writes, foreign_writes) == foreign_writes {
            assert!(progress.accepted >= before.accepted && progress.written >= before.written);
            assert!(progress.durable >= before.durable, "{progress:?} after {before:?}");
        }
        assert!(progress.durable <= progress.written && progress.written <= progress.accepted);
        self.before = progress;
        // The open piece gets its seal just before it is written.
        let most = self.engine.policy().max_pending + snapshot_format::MAX_SEAL_LINE;
        let pending = self.engine.stats().pending_bytes;
        assert!(pending <= most as u64, "{pending} bytes are buffered, more than {most}");
    }

    /// Checks that a new process recovers a prefix of the accepted records, with all written ones, and after a power
    /// failure with all durable ones.
    fn check_recovery(&mut self) {
        let (Some(ledger), false) = (&self.ledger, self.foreign) else { return };
        let progress = self.engine.progress();
        let cut = self.disk.after_power_cut();
        let files = cut.iter().copied().chain([self.disk.at_path()]);
        let lens: Vec<_> = files.map(|file| file.map(<[u8]>::len)).collect();
        if self.seen.as_ref().is_some_and(|seen| seen.0 == lens && seen.1 == progress) {
            return;
        }
        let policy = self.engine.policy();
        ledger.assert_prefix(&read(self.disk.at_path(), policy), progress.written, "the file");
        for file in cut {
            ledger.assert_prefix(&read(file, policy), progress.durable, "after a power cut it");
        }
        self.seen = Some((lens, progress));
    }
}

/// Creates a member.
pub(crate) fn member<'a>(name: &'a str, addr: &'a str) -> Member<'a> {
    Member::new(name.as_bytes(), addr.as_bytes()).unwrap()
}

/// Returns the lines of a file without seals.
pub(crate) fn lines(file: &[u8]) -> String {
    String::from_utf8_lossy(&without_seals(file)).trim_end_matches('\n').to_owned()
}

/// Returns the bytes of a file without seals.
pub(crate) fn without_seals(file: &[u8]) -> Vec<u8> {
    let lines = file.split_inclusive(|byte| *byte == b'\n');
    lines.filter(|line| !line.starts_with(b"#@seal: ")).flatten().copied().collect()
}

fn read(file: Option<&[u8]>, policy: &Policy) -> Model {
    let file = file.unwrap_or_default();
    let found = model_of(&decode_with(file, Mode::Hardened, policy).0);
    // The oracle is slow.
    if file.len() < 16 * 1024 {
        assert_eq!(found, snapshot_model::replay(file, &rules_of(policy)), "the oracle disagrees");
    }
    found
}

fn assert_one_batch(bytes: &[u8]) {
    let (mut blocks, len) = (Vec::new(), bytes.len());
    let decoder = super::blocks(bytes, |block| blocks.push(block.trust));
    assert!(matches!(blocks[..], [Trust::Sealed(_)]), "{blocks:?} in a write of {len} bytes");
    assert!(decoder.torn().is_none());
}
