//! The thread that reads the host's clock and coordinate when they are due.
//!
//! A source may need a lock that the host holds while it records an event and waits for it. So neither the recording
//! thread nor the writer may call one: the first would deadlock, and the second would not complete the wait.

use std::io;
use std::sync::Arc;

use crate::shared::{Phase, Shared};
use crate::sync::thread;

/// Starts the thread, unless the host has no sources.
pub(crate) fn spawn(shared: &Arc<Shared>) -> io::Result<()> {
    if !shared.callbacks.has_sources() {
        return Ok(());
    }
    let shared = Arc::clone(shared);
    thread::Builder::new().name("snapshot-source".into()).spawn(move || run(&shared)).map(drop)
}

/// Reads the sources until the snapshot begins to close.
fn run(shared: &Shared) {
    let mut inner = shared.lock();
    while matches!(inner.phase, Phase::Open) {
        if let Some(sample) = inner.sampler.poll(shared.now().instant) {
            drop(inner);
            inner = shared.sample([sample]);
            continue;
        }
        match inner.sampler.poll_timeout().and_then(|due| shared.instant(due)) {
            Some(due) => drop(shared.source_due.wait_until(&mut inner, due)),
            None => shared.source_due.wait(&mut inner),
        }
    }
}
