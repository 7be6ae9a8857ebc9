//! Finds the logs that a plan judges in place of those in the facts.

use super::{lists, salvage};
use crate::facts::Facts;
use crate::log::Log;

/// Returns for each agent the snapshot in place of a damaged log, or a log with the real ids in place of those of a
/// wrong `peers.json`.
pub(super) fn of(given: &[(&str, &Facts)]) -> Vec<Option<Log>> {
    let servers: Vec<_> =
        given.iter().map(|(_, facts)| *facts).filter(|facts| facts.is_server).collect();
    let stand_in = |(_, facts): &(&str, &Facts)| {
        salvage::log_of(facts).or_else(|| lists::with_real_ids(facts, &servers))
    };
    given.iter().map(stand_in).collect()
}
