//! Measures how long missing nodes take to fail, and with how much memory.

use std::time::{Duration, Instant};

use snapshot_bench::Names;
use snapshot_io::{Identity, Options, State};

use super::{TIME_LIMIT, peak_bytes, status_bytes};
use crate::Outcome;

const ADDR: &str = "10.0.0.1:7946";

/// The time between two looks at the state. It leaves a core to the writer.
const INTERVAL: Duration = Duration::from_millis(1);

/// Fails all nodes of a log. `how` is `rule` or `by-hand`.
pub(super) fn fail_all(how: &str, nodes: u64, log: &str) -> Outcome {
    let mut options = Options::new().identity(Identity::of_node("own")?);
    if how != "by-hand" {
        options = options.fail_missing_after(Duration::ZERO);
    }
    let (log, _) = options.open(log)?;
    // The log gets its identity.
    log.compact().wait(TIME_LIMIT)?;
    let start = Instant::now();
    log.record_alive("peer", ADDR)?;
    if how == "by-hand" {
        let mut name = Vec::new();
        for node in 0..nodes {
            name.clear();
            Names { bytes: 39 }.write(node, &mut name);
            log.record_failed(&name)?;
        }
    }
    while log.with_state(State::len) > 1 {
        test_support::pause(INTERVAL);
    }
    log.sync().wait(TIME_LIMIT)?;
    println!("seconds {:.9}", start.elapsed().as_secs_f64());
    // A rewrite that is still running keeps the memory of the nodes that it has not read.
    log.compact().wait(TIME_LIMIT)?;
    println!("peak_bytes {}\nbytes_after {}", peak_bytes()?, status_bytes("self", "VmRSS:")?);
    Ok(log.close().wait(TIME_LIMIT)?)
}
