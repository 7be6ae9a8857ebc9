//! The extent of the exploration: what `cargo test` has time for, or what the environment asks for.
//!
//! `EXPLORE_SAMPLES=10000` tries all disks of a crash if there are few unsynced operations, however many disks that
//! gives, and otherwise this number of random ones. `EXPLORE_STATE=workload/settings/call/disk`, as printed by a failed
//! test, explores only that state.

use std::fmt;
use std::str::FromStr;

use snapshot_io::sim::{CrashImages, SimStorage};

/// Number of disks that `cargo test` tries per workload.
const STATES: u64 = 600;
/// Minimum number of disks per crash. They include the disks with all and with none of the unsynced operations.
const FEWEST: u64 = 4;

pub(crate) struct Budget {
    /// Number of random disks if a crash has too many to try all; `None` divides the available time among the crashes.
    samples: Option<usize>,
    pub(crate) only: Option<State>,
    /// Whether plain `cargo test` may leave out some of the crashes.
    may_skip: bool,
}

/// One state of the exploration.
#[derive(Clone, Debug)]
pub(crate) struct State {
    pub(crate) workload: String,
    /// The index of the workload's settings.
    pub(crate) settings: usize,
    /// The number of calls that the process has made.
    pub(crate) call: u64,
    /// The number of the disk after a power failure, starting at 1; 0 means that only the process ended.
    pub(crate) disk: u64,
}

impl Budget {
    /// For all workloads.
    pub(crate) const QUICK: Self = Self { samples: None, only: None, may_skip: false };
    /// For selected workloads, since it takes longer.
    pub(crate) const LONGER: Self = Self { samples: Some(100), only: None, may_skip: false };

    pub(crate) fn from_environment() -> Self {
        let read = |name| std::env::var(name).ok();
        let samples = read("EXPLORE_SAMPLES").map(|text| text.parse().expect("a number"));
        let only = read("EXPLORE_STATE").map(|text| text.parse().expect("four parts"));
        Self { may_skip: samples.is_none() && only.is_none(), samples, only }
    }

    /// Returns whether to try the crash after this number of calls.
    pub(crate) fn includes(&self, call: u64) -> bool {
        match &self.only {
            Some(state) => state.call == call,
            None => !self.may_skip || test_support::is_tried(call),
        }
    }

    /// Returns the disks to try for one of `crashes` crashes. For a workload with long writes, these are at most the
    /// samples.
    pub(crate) fn of(
        &self,
        crashes: u64,
        is_long: bool,
        storage: &SimStorage,
        seed: u64,
    ) -> CrashImages {
        if let Some(samples) = self.samples {
            let images = storage.crash_images(seed, samples);
            return if is_long { images.at_most(samples) } else { images };
        }
        let share = usize::try_from((STATES / crashes.max(1)).max(FEWEST)).unwrap_or(usize::MAX);
        storage.crash_images(seed, share).at_most(share)
    }
}

impl FromStr for State {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts: Vec<_> = text.split('/').collect();
        let [workload, settings, call, disk] = parts[..] else { return Err("four parts".into()) };
        let number = |text: &str| text.parse::<u64>().map_err(|error| error.to_string());
        Ok(Self {
            workload: workload.into(),
            settings: usize::try_from(number(settings)?).map_err(|error| error.to_string())?,
            call: number(call)?,
            disk: number(disk)?,
        })
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { workload, settings, call, disk } = self;
        if let Ok(samples) = std::env::var("EXPLORE_SAMPLES") {
            write!(f, "EXPLORE_SAMPLES={samples} ")?;
        }
        write!(
            f,
            "EXPLORE_STATE={workload}/{settings}/{call}/{disk} cargo test -p snapshot-io --test it explorer::"
        )
    }
}
