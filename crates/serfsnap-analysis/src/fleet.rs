//! Finds out whether agents would form one cluster if all of them started now.

mod advertised;
pub mod advice;
mod advised;
mod agent;
pub mod comparison;
mod contacts;
pub mod findings;
mod graph;
mod hints;
pub mod ids;
mod images;
pub mod json;
mod nodes;
mod order;
mod owners;
mod paths;
mod pools;
pub mod probes;
mod reach;
mod read;
mod recreated;
pub mod survey;
mod troubles;

pub use self::advice::{
    advice, finds, gaps, headline, join_command, not_checked, revive_command, sentence, verdict,
};
pub(crate) use self::comparison::Assumptions;
pub use self::comparison::{Connectivity, Fleet};
pub(crate) use self::ids::Ids;
pub(crate) use self::nodes::NodeInterner;
pub(crate) use self::reach::reach;
pub(crate) use self::read::map_in_parallel;
pub(crate) use self::recreated::{Ending, Evidence, weigh};
pub use self::survey::Survey;

use serfsnap_files::snapshot::rules::Rules;

/// How the agents rejoin: which nodes they contact, and how often.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Behaviour {
    /// Assume that agents keep trying to join, as those of this project do
    #[arg(long)]
    retrying: bool,

    /// Assume that agents also contact failed nodes, as those of this project do
    #[arg(long)]
    with_failed: bool,
}

impl Behaviour {
    pub const fn assumptions(self, rules: Rules) -> Assumptions {
        Assumptions { rules, retrying: self.retrying, with_failed: self.with_failed }
    }
}

#[cfg(test)]
mod tests;
