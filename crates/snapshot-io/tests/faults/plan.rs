//! Which calls fail, how, and for how long.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use snapshot_io::sim::{At, Call, Entry, Fault, SyncFailure, errno};

use crate::common::RENAME_NOT_FOUND;
use crate::lines::Lines;
use crate::run::{Run, Seen};
use crate::workloads::Workload;

const ERRORS: [i32; 8] = [
    errno::EIO,
    errno::ENOSPC,
    errno::EDQUOT,
    errno::EINTR,
    errno::EACCES,
    errno::EROFS,
    errno::EBUSY,
    errno::EMFILE,
];

/// Times after which the disk works again: during the first wait, and when the waits have reached their maximum.
const REPAIRS: [Duration; 2] = [Duration::from_millis(700), Duration::from_secs(65)];

/// The errors of a pair of calls.
const PAIRS: [[i32; 2]; 4] = [
    [errno::EIO, errno::EIO],
    [errno::EBUSY, errno::ENOSPC],
    [errno::ENOSPC, errno::EIO],
    [errno::EIO, errno::ENOSPC],
];

/// The second call of a pair is at most this number of calls after the first one.
const PAIR_WINDOW: u64 = 16;

/// What a test has covered.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) calls: u64,
    pub(crate) injected: u64,
    pub(crate) refused: u64,
    pub(crate) cuts: u64,
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { calls, injected, refused, cuts } = self;
        write!(f, "calls={calls} injected={injected} refused_opens={refused} power_cuts={cuts}")
    }
}

/// How one disk fails, and until when.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) faults: Vec<(At, Fault)>,
    /// The first call that fails.
    pub(crate) from: u64,
    /// Number of changes of health that are reported without a fault.
    pub(crate) told: usize,
    /// Time since the start of the run, or `None` if the fault occurs once.
    pub(crate) repair_at: Option<Duration>,
}

impl Plan {
    const NONE: Self = Self { faults: Vec::new(), from: 0, told: 0, repair_at: None };

    fn once(number: u64, fault: Fault) -> Self {
        Self { faults: vec![(At::Number(number), fault)], from: number, told: 0, repair_at: None }
    }
}

/// Lets every call of the workload fail in every way, one at a time. The calls that open the snapshot are included if
/// the workload is about them.
pub(crate) fn each_call(workload: &Workload) -> Tally {
    let (mut tally, seen) = (Tally::default(), Rc::default());
    let (journal, opened_after, told) = run(workload, Plan::NONE, &seen, &mut tally);
    tally.calls = journal.len() as u64;
    let skip = if workload.opens { 0 } else { opened_after };
    for (index, entry) in journal.iter().enumerate().filter(|(_, entry)| entry.number > skip) {
        // The call shifts the choice, so that each way to fail has its turn.
        let numbered = (index..).zip(plans(entry, &journal[..=index]));
        for (_, plan) in numbered.filter(|(number, _)| all() || test_support::is_tried(*number)) {
            run(workload, Plan { told, ..plan }, &seen, &mut tally);
            tally.injected += 1;
        }
    }
    tally
}

/// Lets two calls of the workload fail, one after the other.
pub(crate) fn pairs(workload: &Workload) -> Tally {
    let (mut tally, seen) = (Tally::default(), Rc::default());
    let (journal, opened_after, told) = run(workload, Plan::NONE, &seen, &mut tally);
    tally.calls = journal.len() as u64;
    let (errors, window): (&[_], _) =
        if all() { (&PAIRS, PAIR_WINDOW) } else { (&PAIRS[..1], PAIR_WINDOW / 2) };
    for from in opened_after + 1..=tally.calls {
        let mut pairs: Vec<_> = errors.iter().map(|errors| errors.map(Fault::error)).collect();
        if journal.iter().any(|entry| entry.number == from && entry.call == Call::Rename) {
            pairs.extend(RENAME_NOT_FOUND.map(|fault| [fault, Fault::error(errno::EIO)]));
        }
        for second in
            (from + 1..=from + window).filter(|second| all() || test_support::is_tried(*second))
        {
            for pair in &pairs {
                let faults = [from, second].map(At::Number).into_iter();
                let faults = faults.zip(*pair).collect();
                run(workload, Plan { faults, from, told, repair_at: None }, &seen, &mut tally);
                tally.injected += 2;
            }
        }
    }
    tally
}

/// Returns whether every combination was requested.
pub(crate) fn all() -> bool {
    std::env::var("FAULTS").is_ok_and(|faults| faults == "all")
}

/// Returns all ways in which this call can fail; `before` ends with it.
fn plans(entry: &Entry, before: &[Entry]) -> Vec<Plan> {
    let number = entry.number;
    let nth = before.iter().filter(|other| other.call == entry.call).count() as u64;
    let mut plans: Vec<_> =
        ERRORS.iter().map(|error| Plan::once(number, Fault::error(*error))).collect();
    plans.push(Plan::once(number, Fault::error(errno::EIO).although_done()));
    if let Call::Write = entry.call {
        let bytes = moved(entry);
        for count in [0, 1, bytes - 1] {
            plans.push(Plan::once(number, Fault::short(count)));
            plans.push(Plan::once(number, Fault::error(errno::EIO).leaving(count)));
        }
        plans.push(Plan::once(number, Fault::error(errno::ENOSPC).leaving(bytes)));
    }
    if let Call::Rename = entry.call {
        plans.extend(RENAME_NOT_FOUND.map(|fault| Plan::once(number, fault)));
    }
    if let Call::Read = entry.call {
        plans.push(Plan::once(number, Fault::short(1)));
    }
    if let Call::Sync = entry.call {
        for failure in [SyncFailure::Retained, SyncFailure::Reverted, SyncFailure::Zeroed] {
            plans.push(Plan::once(number, Fault::error(errno::EIO).pages(failure)));
        }
    }
    plans.extend(lasting(entry, nth));
    plans
}

/// Returns plans in which the whole disk, or all calls of one kind, fail for a while.
fn lasting(entry: &Entry, nth: u64) -> Vec<Plan> {
    let [all_calls, all_such] = [At::Number(entry.number), At::Nth(entry.call, nth)];
    let error = |error| Fault::error(error).lasting();
    let mut faults: Vec<_> = if all() {
        ERRORS
            .iter()
            .flat_map(|code| [(all_calls, error(*code)), (all_such, error(*code))])
            .collect()
    } else {
        vec![(all_calls, error(errno::EIO)), (all_such, error(errno::ENOSPC))]
    };
    match entry.call {
        Call::Write => faults.push((all_such, Fault::short(1).lasting())),
        Call::Read => faults.push((all_such, error(errno::EINTR))),
        Call::Rename => {
            faults.push((all_such, error(errno::EBUSY)));
            faults.extend(RENAME_NOT_FOUND.map(|fault| (all_such, fault.lasting())));
        }
        _ => {}
    }
    let each = |fault: &(At, Fault)| {
        let faults = vec![*fault];
        REPAIRS.map(|at| Plan {
            faults: faults.clone(),
            repair_at: Some(at),
            from: entry.number,
            ..Plan::NONE
        })
    };
    faults.iter().flat_map(each).collect()
}

/// Returns the number of bytes that a call in the journal transferred.
fn moved(entry: &Entry) -> usize {
    let words = entry.outcome.as_ref().unwrap();
    words.strip_suffix(" bytes").unwrap().parse().unwrap()
}

/// Runs the workload and reopens the snapshot. Returns the calls of the workload, how many of them opened the snapshot,
/// and the number of reported changes of health.
fn run(
    workload: &Workload,
    plan: Plan,
    seen: &Rc<RefCell<Seen>>,
    tally: &mut Tally,
) -> (Vec<Entry>, u64, usize) {
    let lines = Lines::default();
    let _counting = tracing::subscriber::set_default(lines.clone());
    let mut run = Run::new(workload, plan, Rc::clone(seen));
    tally.refused += u64::from(run.open());
    (workload.script)(&mut run);
    let calls = run.journal();
    run.converge();
    run.second_life();
    assert_eq!(lines.count(), run.told(), "one line for each change of health");
    tally.cuts += run.cuts;
    (calls, run.opened_after(), run.told())
}
