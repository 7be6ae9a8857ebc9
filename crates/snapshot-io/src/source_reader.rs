//! The thread that reads the host's clock and coordinate when they are due.
//!
//! A source may need a lock that the host holds while it records an event and waits for it. So no other thread
//! calls one: a thread of the host would deadlock, and the writer would not complete the wait.

use std::io;
use std::sync::Arc;

use snapshot_engine::Sample;

use crate::sync::{MutexGuard, thread};
use crate::writer::shared::{Inner, Shared};

/// Starts the thread, unless the host has no sources.
pub(crate) fn spawn(shared: &Arc<Shared>) -> io::Result<()> {
    if !shared.callbacks.has_sources() {
        return Ok(());
    }
    let shared = Arc::clone(shared);
    thread::Builder::new().name("snapshot-source".into()).spawn(move || run(&shared)).map(drop)
}

/// Reads the sources until the close has its values, or has stopped waiting for them.
fn run(shared: &Shared) {
    let mut inner = shared.lock();
    while !inner.readings.is_over() {
        if let Some(samples) = inner.readings.begin(shared.now().instant) {
            inner = read(shared, inner, samples);
            continue;
        }
        match inner.readings.poll_timeout().and_then(|due| shared.instant(due)) {
            Some(due) => drop(shared.source_due.wait_until(&mut inner, due)),
            None => shared.source_due.wait(&mut inner),
        }
    }
}

/// Calls the sources of a reading without the lock, and records their values.
fn read<'a>(
    shared: &'a Shared,
    mut inner: MutexGuard<'a, Inner>,
    samples: impl Iterator<Item = Sample>,
) -> MutexGuard<'a, Inner> {
    // The writer reports a source that has panicked.
    let mut may_have_panicked = false;
    for sample in samples {
        drop(inner);
        let value = shared.callbacks.read(sample);
        may_have_panicked |= value.is_none();
        inner = shared.lock();
        let now = shared.now();
        if inner.readings.handle_answer(now.instant, sample)
            && let Some(value) = value
        {
            inner.engine.handle_sample(now, value);
            shared.wake_writer(&inner);
        }
        if inner.readings.is_over() {
            break;
        }
    }
    let (values, settled) = (inner.engine.progress().accepted, inner.engine.settled());
    if inner.readings.end(values, settled) || may_have_panicked {
        shared.wake.notify_one();
        shared.sources_read.notify_all();
    }
    inner
}
