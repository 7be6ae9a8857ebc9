//! Faults of Serf's implementation: each test fails if the code behaves as Serf does.
//!
//! Most tests run on the simulated file system in virtual time, where a crash can be simulated at every call.

mod clocks;
mod compaction;
mod damage;
mod errors;
mod leaving;
mod loss;
mod members;
mod orphans;

use std::time::Duration;

use snapshot_io::Event;
use snapshot_io::sim::{SimStorage, Stepper};

use crate::common::join;

const PATH: &str = "/snapshot";
const NEXT: &str = "/snapshot.rewrite";
const ORPHAN: &str = "/snapshot.compact";

/// Returns the names `node-0`, `node-1` and so on.
fn names(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("node-{number}")).collect()
}

fn record_joins(stepper: &mut Stepper, names: &[String]) {
    for name in names {
        stepper.record(join(name));
    }
}

/// Records the events and makes them durable.
fn record_durably(stepper: &mut Stepper, events: &[Event<'_>]) {
    for event in events {
        stepper.record(*event);
    }
    let position = stepper.engine().request_sync();
    stepper.run();
    assert!(stepper.engine().progress().durable >= position, "{}", stepper.engine().health());
}

/// Repairs the disk and advances the time until the log must be good.
fn heal(storage: &SimStorage, stepper: &mut Stepper) {
    storage.clear_faults();
    stepper.advance(Duration::from_secs(31));
    assert!(stepper.engine().health().is_good(), "{}", stepper.engine().health());
}
