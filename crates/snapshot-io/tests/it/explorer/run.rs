//! Runs consecutive processes on one simulated disk, and keeps a list of the lines that they must have accepted.

mod known;
pub(crate) mod offline;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use snapshot_io::sim::{SimStorage, Stepper};
use snapshot_io::{Durability, Options, Position, Stats, Storage, UnixMillis};
use snapshot_model::{Model, Rules};

pub(crate) use known::Known;
use offline::Offline;

use crate::common::{START, model_of, policy};

pub(crate) const PATH: &str = "/snapshot";
pub(crate) const NEXT: &str = "/snapshot.rewrite";
pub(crate) const ORPHAN: &str = "/snapshot.compact";

/// Longer than every back-off.
pub(crate) const BACK_OFF: u64 = 31_000;

/// The settings for the snapshot of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    pub(crate) durability: Durability,
    pub(crate) rejoin_after_leave: bool,
    pub(crate) max_pending: usize,
}

/// What connects a snapshot to its disk: nothing, or a wrong protocol.
pub(crate) type StorageWrapper = Arc<dyn Fn(SimStorage) -> Arc<dyn Storage>>;

/// An accepted line, and the position after its event.
struct Line {
    bytes: Vec<u8>,
    position: Position,
}

/// A workload in progress. Nothing has an effect after its process was killed.
pub(crate) struct Run {
    pub(crate) settings: Settings,
    pub(crate) storage: SimStorage,
    wrapper: StorageWrapper,
    stepper: Option<Stepper>,
    wall: UnixMillis,
    /// The contents of the disk before the first line, with our setting of `rejoin_after_leave` and with the other one.
    bases: [Model; 2],
    sealed_base: Model,
    lines: Vec<Line>,
    /// The number of lines at the start of each process.
    starts: Vec<usize>,
    /// All other lines that were ever accepted on this disk, or equivalent ones.
    past: Vec<Vec<u8>>,
    model: Model,
    /// The nodes that have joined in this run, if it has ignored a leave.
    pub(crate) rejoined: Option<BTreeSet<String>>,
    left: bool,
    /// The number of lines at the last call.
    calls: u64,
    upper: usize,
    /// The number of lines that must survive a power failure, and the end of the process.
    durable: usize,
    written: usize,
    /// The contents including lines that another program has appended, until the next rewrite.
    foreign: Option<Foreign>,
    /// What the disk may contain after offline edits.
    offline: Option<Offline>,
    /// Whether a sync may succeed although it failed, with the error reported later. The lines that it covers need not
    /// be durable until this number of rewrites is complete.
    may_lie: bool,
    lied: u64,
    dead: bool,
    pub(crate) failure: Option<String>,
}

struct Foreign {
    file: Vec<u8>,
    rewrites: u64,
}

impl Settings {
    pub(crate) fn rules(self) -> Rules {
        Rules::hardened(self.rejoin_after_leave)
    }

    pub(crate) fn options(self, storage: impl Storage + 'static) -> Options {
        let policy = policy(|policy| {
            policy.durability = self.durability;
            policy.rejoin_after_leave = self.rejoin_after_leave;
            policy.max_pending = self.max_pending;
            // Garbage on the disk may contain wrong times, which must not make nodes too old.
            policy.failed_retention = Duration::MAX;
        });
        Options::from(policy).storage(storage)
    }

    pub(crate) fn other(self) -> Self {
        Self { rejoin_after_leave: !self.rejoin_after_leave, ..self }
    }
}

/// The processes.
impl Run {
    /// Creates a run on this disk. Its process is killed after `limit` calls.
    pub(crate) fn new(
        settings: Settings,
        storage: SimStorage,
        wrapper: StorageWrapper,
        limit: Option<u64>,
    ) -> Self {
        if let Some(limit) = limit {
            storage.kill_after(limit);
        }
        let mut run = Self {
            settings,
            storage,
            wrapper,
            stepper: None,
            wall: START,
            bases: [Model::default(), Model::default()],
            sealed_base: Model::default(),
            lines: Vec::new(),
            starts: Vec::new(),
            past: Vec::new(),
            model: Model::default(),
            rejoined: None,
            left: false,
            calls: 0,
            upper: 0,
            durable: 0,
            written: 0,
            foreign: None,
            offline: None,
            may_lie: false,
            lied: 0,
            dead: false,
            failure: None,
        };
        run.rebase();
        run
    }

    /// Returns whether the process is still running.
    pub(crate) fn is_running(&self) -> bool {
        !self.dead && self.failure.is_none()
    }

    /// Starts a new process, which must recover the expected state.
    pub(crate) fn open(&mut self) {
        if !self.is_running() {
            return;
        }
        let options = self.settings.options((self.wrapper)(self.storage.clone()));
        let opened = Stepper::open(&options, PATH, self.wall);
        self.calls = self.storage.calls();
        self.upper = self.lines.len();
        if self.storage.has_died() {
            self.dead = true;
            return;
        }
        match opened {
            Err(error) => self.fail(format!("the workload's own open failed: {error}")),
            Ok((mut stepper, recovery)) => {
                self.rejoined = recovery
                    .report
                    .left_at
                    .filter(|_| self.settings.rejoin_after_leave)
                    .map(|_| BTreeSet::new());
                let found = model_of(stepper.engine().state());
                self.stepper = Some(stepper);
                self.found(found);
            }
        }
    }

    /// Kills the process: unwritten data is lost.
    pub(crate) fn kill(&mut self) {
        if self.is_running()
            && let Some(stepper) = self.stepper.take()
        {
            self.wall = stepper.now().wall;
        }
    }

    /// Closes the snapshot. Everything is durable afterwards.
    pub(crate) fn close(&mut self) {
        self.sync();
        if !self.is_running() {
            return;
        }
        let health = self.stepper().engine().health();
        if self.durable < self.lines.len() || health.stale.is_some() {
            self.fail(format!(
                "closed: {} of {} durable, {health}",
                self.durable,
                self.lines.len()
            ));
        }
        self.kill();
    }

    /// Requests a sync and carries it out.
    pub(crate) fn sync(&mut self) {
        if self.is_running() {
            self.stepper().engine().request_sync();
            self.drain();
        }
    }

    /// Requests a rewrite, which starts with the next call.
    pub(crate) fn ask_rewrite(&mut self) {
        if self.is_running() {
            self.stepper().engine().request_rewrite();
        }
    }

    /// Asks for a rewrite and stops before its call with this number. Moment 0 is the one without a rewrite.
    pub(crate) fn rewrite_until(&mut self, moment: u8) {
        if moment > 0 {
            self.ask_rewrite();
        }
        for _ in 1..moment {
            self.step();
        }
    }

    /// Starts the next call if one is due, and returns its kind. [`finish`](Self::finish) reports its result.
    pub(crate) fn begin(&mut self) -> Option<&'static str> {
        if !self.is_running() {
            return None;
        }
        self.note();
        let begun = self.stepper().begin();
        if self.storage.has_died() {
            self.dead = true;
            return None;
        }
        if self.may_lie && begun == Some("sync") && self.storage.is_in_doubt() {
            self.lied = self.stats().rewrites + 1;
        }
        if self.storage.calls() > self.calls {
            self.calls = self.storage.calls();
            self.upper = self.lines.len();
        }
        begun
    }

    pub(crate) fn finish(&mut self) {
        if self.is_running() {
            self.stepper().end();
            self.note();
        }
    }

    pub(crate) fn step(&mut self) -> Option<&'static str> {
        let begun = self.begin();
        self.finish();
        begun
    }

    /// Makes all calls that are due now.
    pub(crate) fn drain(&mut self) {
        /// More calls than any workload has due at one time.
        const MOST: usize = 1000;
        if !(0..MOST).any(|_| self.step().is_none()) {
            self.fail(format!("{MOST} calls at one time, and no end"));
        }
    }

    /// Advances the time and makes each call when it is due.
    pub(crate) fn advance(&mut self, ms: u64) {
        let mut left = Duration::from_millis(ms);
        self.drain();
        while self.is_running() {
            let now = self.stepper().now().instant;
            let due = self.stepper().engine().poll_timeout();
            let wait = due.map(|due| due.0.saturating_sub(now.0)).filter(|wait| *wait <= left);
            self.stepper().wait(wait.unwrap_or(left));
            left -= wait.unwrap_or(left);
            let calls = self.storage.calls();
            self.drain();
            match wait {
                None => break,
                Some(Duration::ZERO) if self.is_running() && self.storage.calls() == calls => {
                    self.fail("something is due at once, and it is no call".into());
                }
                Some(_) => {}
            }
        }
    }

    /// Returns the engine's counters for this process.
    pub(crate) fn stats(&mut self) -> Stats {
        self.stepper.as_mut().map(|stepper| stepper.engine().stats()).unwrap_or_default()
    }

    pub(crate) fn stepper(&mut self) -> &mut Stepper {
        self.stepper.as_mut().expect("the workload has opened the snapshot")
    }

    pub(crate) fn fail(&mut self, why: String) {
        self.failure.get_or_insert(why);
    }
}
