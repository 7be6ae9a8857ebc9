//! Tries every crash of a workload with every disk that it could leave.

use std::collections::HashMap;
use std::fmt;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Instant;

use snapshot_io::sim::SimStorage;

use crate::explorer::budget::{Budget, State};
use crate::explorer::check::{Crash, check};
use crate::explorer::cores::Core;
use crate::explorer::reopen::{Found, reopen};
use crate::explorer::run::{Run, Settings, StorageWrapper};
use crate::explorer::workloads::Workload;

/// Figures of an exploration.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Figures {
    /// Number of crashes: one per call of the workload and setting.
    pub(crate) crashes: u64,
    /// Number of disks after these crashes. Each is compared with the events accepted by then.
    pub(crate) states: u64,
    /// Number of disks that a process could distinguish.
    pub(crate) disks: u64,
    /// Number of crashes with more disks than were tried.
    pub(crate) sampled: u64,
    /// Number of states with superseded records in old bytes under a valid seal.
    pub(crate) stale: u64,
}

/// A state that breaks a promise, and how to reproduce it.
#[derive(Debug)]
pub(crate) struct Violation {
    pub(crate) state: State,
    why: String,
    listing: String,
}

/// Explores all crashes of a workload, or only one state.
pub(crate) fn explore(
    workload: &Workload,
    wrapper: &StorageWrapper,
    budget: &Budget,
    figures: &mut Figures,
) -> Result<(), Violation> {
    let wanted = budget.only.as_ref();
    let all = workload.settings();
    let walk = |settings| Walk {
        workload,
        settings,
        wrapper,
        budget,
        number: 0,
        crashes: 0,
        reopened: HashMap::new(),
    };
    let mut calls = Vec::new();
    for (number, settings) in all.iter().enumerate() {
        let walk = Walk { number, ..walk(*settings) };
        let run = walk.play(None);
        calls.push(run.storage.calls());
        if let Some(why) = &run.failure {
            return Err(walk.violation(&run, run.storage.calls(), (0, ""), why));
        }
    }
    for (number, settings) in all.into_iter().enumerate() {
        if wanted.is_some_and(|state| state.settings != number) {
            continue;
        }
        let mut walk = Walk { number, crashes: calls.iter().sum(), ..walk(settings) };
        for call in (0..=calls[number]).filter(|call| budget.includes(*call)) {
            walk.crash(call, figures)?;
        }
        figures.disks += walk.reopened.len() as u64;
    }
    Ok(())
}

/// Explores one workload with one setting.
struct Walk<'a> {
    workload: &'a Workload,
    settings: Settings,
    number: usize,
    wrapper: &'a StorageWrapper,
    budget: &'a Budget,
    /// Number of crashes of the workload with all its settings.
    crashes: u64,
    /// The result of reopening each disk, by what a process can see of it.
    reopened: HashMap<u64, Result<Found, String>>,
}

impl Walk<'_> {
    fn play(&self, limit: Option<u64>) -> Run {
        let mut run = Run::new(self.settings, SimStorage::new(), self.wrapper.clone(), limit);
        (self.workload.play)(&mut run);
        run
    }

    /// Ends the process, or the whole machine, after `call` calls.
    fn crash(&mut self, call: u64, figures: &mut Figures) -> Result<(), Violation> {
        let run = self.play(Some(call));
        if let Some(why) = &run.failure {
            return Err(self.violation(&run, call, (0, ""), why));
        }
        figures.crashes += 1;
        let known = run.known();
        let only = self.budget.only.as_ref().map(|state| state.disk);
        if only.is_none_or(|disk| disk == 0) {
            figures.states += 1;
            let after = run.storage.process_crash();
            let checked = reopen(&after, self.settings).and_then(|found| {
                check(&known, Crash::Kill, &found).map_err(|why| found.show(&why))
            });
            checked
                .map_err(|why| self.violation(&run, call, (0, "the process was killed"), &why))?;
        }
        let images = self.budget.of(self.crashes, self.workload.is_long, &run.storage, call);
        figures.sampled += u64::from(!images.is_exhaustive());
        for (image, disk) in
            images.zip(1..).filter(|(_, disk)| only.is_none_or(|only| only == *disk))
        {
            figures.states += 1;
            let crash = Crash::Cut(image.fill);
            let found = self
                .reopened
                .entry(fingerprint(&image.storage))
                .or_insert_with(|| reopen(&image.storage.process_crash(), self.settings));
            let checked = match found {
                Ok(found) => check(&known, crash, found).map_err(|why| found.show(&why)),
                Err(why) => Err(why.clone()),
            };
            let stale = checked
                .map_err(|why| self.violation(&run, call, (disk, &image.to_string()), &why))?;
            figures.stale += u64::from(stale);
        }
        Ok(())
    }

    fn violation(&self, run: &Run, call: u64, image: (u64, &str), why: &str) -> Violation {
        let (workload, (disk, image)) = (self.workload.name.into(), image);
        let state = State { workload, settings: self.number, call, disk };
        Violation { state, why: why.into(), listing: format!("{}{image}", run.listing()) }
    }
}

impl Found {
    fn show(&self, why: &str) -> String {
        format!("{why}\nthe file: {}", self.file.escape_ascii())
    }
}

/// Returns a hash of what a process could see of a disk, except for owners, modes and lock files.
fn fingerprint(storage: &SimStorage) -> u64 {
    let mut hasher = DefaultHasher::new();
    for path in storage.paths().iter().filter(|path| path.extension() != Some("lock".as_ref())) {
        path.hash(&mut hasher);
        storage.contents(path).hash(&mut hasher);
    }
    hasher.finish()
}

/// Explores a workload and prints the figures. Panics with everything that is needed to reproduce a failure.
pub(crate) fn prove(workload: &Workload) {
    let budget = Budget::from_environment();
    if budget.only.as_ref().is_some_and(|state| state.workload != workload.name) {
        return;
    }
    let _core = Core::take();
    let (start, mut figures) = (Instant::now(), Figures::default());
    let explored = explore(workload, &crate::explorer::plain(), &budget, &mut figures);
    let seconds = start.elapsed().as_secs_f64();
    let Figures { crashes, states, disks, sampled, stale } = figures;
    crate::explorer::proof(&format!(
        "explorer workload={} states={states} disks={disks} crashes={crashes} \
         sampled={sampled} stale={stale} seconds={seconds:.1}",
        workload.name,
    ));
    if let Err(violation) = explored {
        panic!("{violation}");
    }
    assert!(states > 0, "nothing was explored");
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}\nto see it again: {}\n{}", self.why, self.state, self.listing)
    }
}
