//! Finds the logs that a plan judges in place of those in the facts.

use super::draft::StandIns;
use super::{lists, salvage};
use crate::facts::Facts;

impl StandIns {
    /// Takes the snapshot for a damaged log, and the real ids for those of a wrong `peers.json`.
    pub(super) fn of(given: &[(&str, &Facts)]) -> Self {
        let servers: Vec<_> =
            given.iter().map(|(_, facts)| *facts).filter(|facts| facts.is_server).collect();
        let stand_in = |(_, facts): &(&str, &Facts)| {
            salvage::log_of(facts).or_else(|| lists::with_real_ids(facts, &servers))
        };
        Self(given.iter().map(stand_in).collect())
    }
}
