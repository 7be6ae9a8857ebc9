//! Runs the cases of a test at the same time.

use std::sync::{Mutex, mpsc};
use std::thread;

use crate::{test_name, watch};

/// Runs each case, at most `jobs` at a time, and returns the results in the order in which they end.
///
/// The threads have the name of the test.
pub fn in_parallel<C: Send, R: Send>(
    cases: impl IntoIterator<Item = C, IntoIter: Send>,
    jobs: usize,
    run: impl Fn(C) -> R + Sync,
) -> Vec<R> {
    let queue = Mutex::new(cases.into_iter());
    let next = || queue.lock().unwrap().next();
    let (sender, results) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..jobs {
            let (sender, run) = (sender.clone(), &run);
            let work =
                move || std::iter::from_fn(next).for_each(|case| sender.send(run(case)).unwrap());
            thread::Builder::new().name(test_name()).spawn_scoped(scope, work).unwrap();
        }
        drop(sender);
        // All cases together may take longer than the watchdog waits.
        results.iter().inspect(|_| watch()).collect()
    })
}
