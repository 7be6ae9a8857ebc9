use std::ops::ControlFlow;
use std::sync::mpsc::{Receiver, Sender};

use snapshot_io::{Event, Snapshotter, tee};

/// Passes on the Lamport times of user events until the engine or the application ends.
pub fn pass_on(log: &Snapshotter, engine: Receiver<u64>, application: &Sender<u64>) {
    let record = |log: &Snapshotter, time: &u64| _ = log.record(Event::User((*time).into()));
    tee(log, engine, record, |time| match application.send(time) {
        Ok(()) => ControlFlow::Continue(()),
        Err(_) => ControlFlow::Break(()),
    });
}
