//! Runs a snapshot on a failing disk, and checks everything that must hold after each of its calls.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use snapshot_engine::{Outcome, Progress};
use snapshot_io::sim::{EXHAUSTIVE, Entry, Fault, Fill, SimStorage, Stepper, errno};
use snapshot_io::{
    Cause, Durability, Event, Health, LamportTime, Member, OpenError, Options, Position, Warning,
};
use snapshot_model::Model;
use test_support::ledger::{Ledger, rules_of};

use crate::common::{START, model_of};
use crate::plan::{self, Plan};
use crate::workloads::Workload;

pub(crate) const PATH: &str = "/data/snapshot";
const ORPHAN: &str = "/data/snapshot.compact";
const NEXT: &str = "/data/snapshot.rewrite";
/// The longest wait between two attempts.
const BACK_OFF: Duration = Duration::from_secs(30);
/// The wait before the next rewrite if the log is good but there is no space for a new one.
const NO_SPACE: Duration = Duration::from_secs(600);
/// A run with more calls is an endless loop.
const MANY: u64 = 20_000;
/// The log, its successor, its predecessor and the lock.
const MOST_OPEN: usize = 4;
/// Maximum number of changes of health: stale, two warnings and good again, twice. Longer faults must not cause more.
const MOST_TOLD: usize = 8;

/// Events are recorded during this number of calls.
const BUSY_CALLS: u64 = 10;

/// The contents of files, so that each is parsed only once. Hashing them, or copying their states, takes long.
pub(crate) type Seen = BTreeMap<Vec<u8>, Rc<Model>>;

pub(crate) struct Run {
    options: Options,
    policy: snapshot_io::Policy,
    pub(crate) storage: SimStorage,
    stepper: Option<Stepper>,
    ledger: Option<Ledger>,
    seen: Rc<RefCell<Seen>>,
    plan: Plan,
    /// Virtual time since the start of the run.
    now: Duration,
    /// The number of calls that opening took.
    opened_after: u64,
    /// The reported changes of health.
    told: Arc<Mutex<Vec<Health>>>,
    /// The health after each change.
    was: Vec<Health>,
    before: Progress,
    foreign_writes: u64,
    /// The number of rewrites when another program changed the file, until the file is repaired.
    foreign: Option<u64>,
    /// The name of the file may not be durable, which this process cannot know.
    tainted: bool,
    /// The number of events during each call.
    pub(crate) busy: u64,
    /// The write buffer overflows during the next call of this kind.
    pub(crate) flood_at: Option<&'static str>,
    joined: u64,
    recorded: u64,
    pub(crate) cuts: u64,
}

impl Run {
    pub(crate) fn new(workload: &Workload, plan: Plan, seen: Rc<RefCell<Seen>>) -> Self {
        let storage = SimStorage::new();
        storage.create_dir("/data");
        (workload.plant)(&storage);
        let mut policy = snapshot_io::Policy::default();
        // Some workloads record during each call, and would repeat the same write a hundred times a second.
        policy.flush_interval = Duration::from_millis(500);
        (workload.policy)(&mut policy);
        let told = Arc::<Mutex<Vec<Health>>>::default();
        let tell = Arc::clone(&told);
        let options = Options::from(policy.clone()).storage(storage.clone());
        let options = options.on_health(move |health| tell.lock().unwrap().push(health));
        for (at, fault) in &plan.faults {
            storage.fail(*at, *fault);
        }
        storage.kill_after(MANY);
        Self {
            options,
            policy,
            storage,
            stepper: None,
            ledger: None,
            seen,
            plan,
            now: Duration::ZERO,
            opened_after: 0,
            told,
            was: Vec::new(),
            before: Progress::default(),
            foreign_writes: 0,
            foreign: None,
            tainted: false,
            busy: 0,
            flood_at: None,
            joined: 0,
            recorded: 0,
            cuts: 0,
        }
    }

    /// Opens the snapshot, repeatedly if needed. Returns whether the fault made it fail.
    pub(crate) fn open(&mut self) -> bool {
        let base = Model::clone(&self.recover(&self.storage));
        let before = self.storage.contents(PATH);
        let refused = match Stepper::open(&self.options, PATH, START) {
            Ok((stepper, _)) => {
                self.begin(stepper, &base);
                return false;
            }
            Err(error) => error,
        };
        // If opening could neither sync the directory nor remove its new file, no later call reliably makes the name
        // durable. Only that process knows.
        let several = self.plan.faults.len() > 1 || self.plan.repair_at.is_some();
        let done = [errno::EIO, errno::ENOENT].map(|error| Fault::error(error).although_done());
        self.tainted = before.is_none()
            && self.storage.contents(PATH).is_some()
            && (several || done.contains(&self.plan.faults[0].1));
        self.check_refusal(&refused, before.as_deref());
        assert_eq!(self.storage.open_files(), 0, "a refused open lets go of everything");
        self.check_cuts(&base, &refused.to_string());
        self.now = self.plan.repair_at.unwrap_or_default();
        self.repair();
        let (stepper, _) = Stepper::open(&self.options, PATH, START)
            .unwrap_or_else(|error| panic!("the disk is well again, and yet {error}"));
        self.begin(stepper, &base);
        true
    }

    /// Checks that there is one clear error and that nothing has changed.
    fn check_refusal(&self, refused: &OpenError, before: Option<&[u8]>) {
        let OpenError::Io { source, .. } = refused else { panic!("{refused}") };
        assert!(!SimStorage::is_killed(source), "open never ends");
        let words = refused.to_string();
        assert!(words.starts_with("cannot ") && words.contains("/data"), "{words}");
        assert!(!words.contains('\n') && !words.contains("Error"), "{words}");
        let after = self.storage.contents(PATH);
        // If there was no file and a call failed despite its effect, or two calls failed, there may be a file now.
        let adopted = before.is_none() && after.as_deref().is_some_and(|it| !it.starts_with(b"#@"));
        assert!(before == after.as_deref() || adopted || self.tainted, "{words}");
    }

    /// Checks that every disk after a power failure at this moment has the previous contents.
    fn check_cuts(&mut self, base: &Model, what: &str) {
        let images: Vec<_> = self.storage.crash_images(1, 4).take(4).collect();
        for image in images.iter().filter(|image| image.fill == Fill::Missing) {
            self.cuts += 1;
            assert_eq!(*self.recover(&image.storage), *base, "{what}\n{image}");
        }
        assert_eq!(*self.recover(&self.storage.process_crash()), *base, "{what}");
    }

    fn begin(&mut self, mut stepper: Stepper, base: &Model) {
        let found = model_of(stepper.engine().state());
        assert_eq!(found, *base, "what open finds");
        self.before = stepper.engine().progress();
        let ledger = Ledger::new(&self.policy, stepper.engine().state(), self.before.accepted);
        self.was = vec![stepper.health()];
        self.opened_after = self.storage.calls();
        self.ledger = Some(ledger);
        self.stepper = Some(stepper);
        self.check();
    }

    /// Repairs the disk: nothing fails from now on.
    fn repair(&mut self) {
        self.storage.clear_faults();
        self.plan.repair_at = None;
    }

    /// Returns how often the write buffer has overflowed, or `None` if the disk is still failing.
    pub(crate) fn overflows(&mut self) -> Option<u64> {
        self.plan.faults.is_empty().then(|| self.stepper().engine().stats().overflows)
    }

    /// Returns the number of reported changes of health.
    pub(crate) fn told(&self) -> usize {
        self.told.lock().unwrap().len()
    }

    pub(crate) fn opened_after(&self) -> u64 {
        self.opened_after
    }

    pub(crate) fn journal(&self) -> Vec<Entry> {
        self.storage.journal().entries().to_vec()
    }

    /// Returns what a new process would recover.
    fn recover(&self, storage: &SimStorage) -> Rc<Model> {
        let orphan = || storage.contents(ORPHAN).filter(|orphan| !orphan.starts_with(b"#@"));
        self.read(storage.contents(PATH).or_else(orphan).unwrap_or_default())
    }

    fn read(&self, file: Vec<u8>) -> Rc<Model> {
        let mut seen = self.seen.borrow_mut();
        let rules = rules_of(&self.policy);
        seen.entry(file)
            .or_insert_with_key(|file| snapshot_model::replay(file, &rules).into())
            .clone()
    }

    fn stepper(&mut self) -> &mut Stepper {
        self.stepper.as_mut().unwrap()
    }
}

/// The actions of a workload.
impl Run {
    pub(crate) fn record(&mut self, event: Event<'_>) -> Position {
        let wall = self.stepper().now().wall;
        let progress = self.stepper().engine().progress();
        let (before, is_calm) = (progress.accepted, progress.written == progress.accepted);
        let lines = self.ledger.as_ref().unwrap().lines_of(&event, wall);
        let position = self.stepper().record(event);
        assert_eq!(position.dropped(), self.ledger.as_ref().unwrap().dropped(&event), "{event:?}");
        if position.dropped().is_some() {
            return position;
        }
        // An event that changes nothing has the position of all events before it, and no earlier one. During a burst
        // this is not known yet.
        assert!(position > before || lines.is_empty(), "{event:?}");
        assert!(position == before || !lines.is_empty() || !is_calm, "{event:?}");
        assert!(position >= before, "{event:?} is at {position:?}, before {before:?}");
        self.ledger.as_mut().unwrap().accept(&event, &lines, position);
        self.recorded += 1;
        // Reading the state handles buffered events at once, so it is not read after each event.
        if is_calm || self.recorded.is_multiple_of(5) {
            let found = model_of(self.stepper().engine().state());
            assert_eq!(found, *self.ledger.as_ref().unwrap().model(), "{event:?}");
        }
        position
    }

    pub(crate) fn join(&mut self, name: &str) {
        self.record(Event::MemberJoin(member(name)));
        // Records the event again, which changes nothing.
        self.record(Event::MemberUpdate(member(name)));
    }

    /// Records many changes of few nodes.
    pub(crate) fn flood(&mut self, joins: u64) {
        for _ in 0..joins {
            self.joined += 1;
            let (name, addr) = (format!("n{}", self.joined % 7), format!("h:{}", self.joined));
            let member = Member::new(name.as_bytes(), addr.as_bytes()).unwrap();
            self.record(Event::MemberUpdate(member));
        }
    }

    /// Records some events of each kind.
    pub(crate) fn mixed(&mut self, time: u64) {
        self.join(&format!("new-{time}"));
        self.record(Event::MemberFailed(member("old-1")));
        self.record(Event::MemberJoin(member("old-1")));
        self.record(Event::MemberLeave(member("old-2")));
        self.record(Event::User(LamportTime(time)));
        self.record(Event::Query(LamportTime(time)));
        self.record(Event::Clock(LamportTime(time)));
    }

    pub(crate) fn leave(&mut self) {
        self.record(Event::Leave);
    }

    /// Requests a sync and carries out what is possible at once.
    pub(crate) fn sync(&mut self) {
        self.stepper().engine().request_sync();
        self.run_due();
    }

    /// Requests a rewrite.
    pub(crate) fn rewrite(&mut self) {
        self.stepper().engine().request_rewrite();
    }

    /// Changes the file as another program.
    pub(crate) fn foreign(&mut self, act: fn(&SimStorage)) {
        self.foreign = Some(self.stepper().engine().stats().rewrites);
        act(&self.storage);
        // This is noticed within 5 s, and repaired as soon as the disk allows.
        self.advance(Duration::from_secs(6));
    }

    /// Advances the time. The disk is repaired when it is due.
    pub(crate) fn advance(&mut self, by: Duration) {
        let before = self.stepper().engine().progress().accepted;
        let end = self.now + by;
        if let Some(repair_at) = self.plan.repair_at.filter(|at| *at <= end) {
            self.pass(repair_at.saturating_sub(self.now));
            self.repair();
        }
        self.pass(end.saturating_sub(self.now));
        // While no problem is reported, the intervals must hold.
        if self.stepper().health().stale.is_none() && self.foreign.is_none() {
            let progress = self.stepper().engine().progress();
            let flushed = by < self.policy.flush_interval || progress.written >= before;
            assert!(flushed, "health is good, {before:?} is not written: {progress:?}");
            if let Durability::Interval(interval) = self.policy.durability {
                let synced = by < interval || progress.durable >= before;
                assert!(synced, "health is good, {before:?} is not durable: {progress:?}");
            }
        }
    }

    fn pass(&mut self, by: Duration) {
        let end = self.stepper().now().instant + by;
        self.run_due();
        while let Some(due) = self.stepper().engine().poll_timeout().filter(|due| *due <= end) {
            let wait = due.0.saturating_sub(self.stepper().now().instant.0);
            self.stepper().wait(wait);
            assert!(self.run_due() > 0, "woken at {due:?} without anything to do");
        }
        let rest = end.0.saturating_sub(self.stepper().now().instant.0);
        self.stepper().wait(rest);
        self.run_due();
        self.now += by;
    }

    /// Carries out everything that is due, and returns the number of calls.
    pub(crate) fn run_due(&mut self) -> u64 {
        let mut calls = 0;
        while let Some(call) = self.stepper().begin() {
            // With `Always`, each event causes another call, so the loop would never end.
            if calls < BUSY_CALLS {
                self.flood(self.busy);
            }
            if self.flood_at.take_if(|at| *at == call).is_some() {
                self.flood(40);
            }
            let outcome = self.stepper().end().unwrap();
            // A failed comparison or clean-up does not count as an attempt.
            let tells = !matches!(call, "check" | "discard");
            if tells && outcome != Outcome::Done {
                let health = self.stepper().health();
                assert!(!health.is_good(), "{call} has failed without a report");
            }
            calls += 1;
            assert!(self.storage.calls() < MANY, "a loop without an end");
            // A check changes nothing unless it has found something.
            if call != "check" || outcome != Outcome::Done {
                self.check();
            }
        }
        calls
    }
}

/// What must hold.
impl Run {
    /// Checks everything that must hold after each call.
    fn check(&mut self) {
        let health = self.stepper().health();
        if self.was.last() != Some(&health) {
            self.was.push(health);
        }
        assert!(self.storage.open_files() <= MOST_OPEN, "{} files", self.storage.open_files());
        let stats = self.stepper().engine().stats();
        let progress = self.stepper().engine().progress();
        if std::mem::replace(&mut self.foreign_writes, stats.foreign_writes) == stats.foreign_writes
        {
            assert!(progress.written >= self.before.written, "{progress:?}");
            assert!(progress.durable >= self.before.durable, "{progress:?}");
        }
        self.before = progress;
        // Changes by another program are checked after their repair.
        if self.foreign.is_some_and(|rewrites| stats.rewrites > rewrites && health.stale.is_none())
        {
            self.foreign = None;
        }
        if self.foreign.is_some() {
            return;
        }
        let ledger = self.ledger.as_ref().unwrap();
        let killed = self.recover(&self.storage);
        // A failed sync may revert bytes that could be read before. The log is stale then.
        let reverted = health.stale == Some(Cause::SyncFailed);
        let at_least = if reverted { progress.durable } else { progress.written };
        ledger.assert_prefix(&killed, at_least, "what a killed process leaves");
        // Before the first fault, every run is the same as the one without a fault.
        if self.storage.calls() < self.plan.from || self.tainted && stats.rewrites == 0 {
            return;
        }
        // In the worst case nothing unsynced survives. That is the first of all images, and the second of random ones.
        let skip = usize::from(self.storage.unsynced() > EXHAUSTIVE);
        let worst = self.storage.crash_images(0, 2).nth(skip);
        let drawn = plan::all().then(|| self.storage.crash_image(self.storage.calls()));
        for image in worst.into_iter().chain(drawn).filter(|image| image.fill == Fill::Missing) {
            self.cuts += 1;
            let found = self.recover(&image.storage);
            ledger.assert_prefix(&found, progress.durable, &image.to_string());
        }
    }

    /// Checks that the log recovers within one back-off after the disk was repaired, and that no trace of the fault
    /// remains.
    pub(crate) fn converge(&mut self) {
        self.busy = 0;
        if let Some(repair_at) = self.plan.repair_at {
            self.advance(repair_at.saturating_sub(self.now));
        }
        self.repair();
        // A change by another program must be noticed first.
        let notice =
            if self.foreign.is_some() { self.policy.check_interval } else { Duration::ZERO };
        self.advance(BACK_OFF + notice);
        let health = self.stepper().health();
        assert_eq!(health.stale, None, "one back-off later");
        let progress = self.stepper().engine().progress();
        assert_eq!(progress.written, progress.accepted, "without anybody asking");
        self.check_file();
        self.join("later");
        self.sync();
        let progress = self.stepper().engine().progress();
        assert_eq!(progress.durable, progress.accepted);
        if self.stepper().health().warnings().any(|warning| warning == Warning::NoSpace) {
            self.advance(NO_SPACE);
        }
        let lasting = self.lasting_warnings();
        let warnings: Vec<_> = self.stepper().health().warnings().collect();
        assert_eq!(warnings, lasting, "it is over");
        self.check_told();
        let locked = usize::from(!lasting.contains(&Warning::Unlocked));
        assert_eq!(self.storage.open_files(), 1 + locked, "the log and its lock");
        self.check_file();
    }

    fn is_warned(&mut self, warning: Warning) -> bool {
        self.stepper().health().warnings().any(|other| other == warning)
    }

    /// Returns the warnings that last as long as the snapshot is open.
    fn lasting_warnings(&mut self) -> Vec<Warning> {
        let lasting = [Warning::Unlocked, Warning::CheckOff];
        lasting.into_iter().filter(|warning| self.is_warned(*warning)).collect()
    }

    /// Checks that each change of health was reported once, and that there are few.
    fn check_told(&self) {
        let told = self.told.lock().unwrap();
        // The health at opening is not reported: the host can read it.
        assert_eq!(*told, self.was[1..], "each change once");
        let faults = self.plan.faults.len();
        let most = self.plan.told + MOST_TOLD * faults;
        assert!(faults == 0 || told.len() <= most, "{} of {most}: {told:?}", told.len());
    }

    /// Checks that file and memory agree, to the last line.
    fn check_file(&mut self) {
        let file = self.storage.contents(PATH).expect("there is a file at the path");
        let found = self.read(file);
        assert_eq!(*found, *self.ledger.as_ref().unwrap().model(), "file and memory");
    }

    /// Checks that a final rewrite leaves one file, and that the next process recovers everything, even after a power
    /// failure.
    pub(crate) fn second_life(&mut self) {
        self.rewrite();
        self.run_due();
        assert_eq!(self.storage.contents(NEXT), None, "a leftover");
        self.check_file();
        let model = self.ledger.as_ref().unwrap().model().clone();
        for image in self.storage.crash_images(1, 8) {
            assert_eq!(*self.recover(&image.storage), model, "{image}");
        }
        self.stepper = None;
        assert_eq!(self.storage.open_files(), 0, "everything is let go");
        let (mut stepper, recovery) = Stepper::open(&self.options, PATH, START).unwrap();
        assert_eq!(model_of(stepper.engine().state()), model);
        assert_eq!(recovery.report.findings_total, 0);
        assert!(stepper.health().is_good(), "{}", stepper.health());
    }
}

impl Drop for Run {
    /// Prints the run if it failed.
    fn drop(&mut self) {
        if std::thread::panicking() {
            let told = &self.was;
            println!("{:?} at {:?}\n{told:?}\n{}", self.plan, self.now, self.storage.journal());
        }
    }
}

pub(crate) fn member(name: &str) -> Member<'_> {
    Member::new(name.as_bytes(), b"10.0.0.1:7946").unwrap()
}
