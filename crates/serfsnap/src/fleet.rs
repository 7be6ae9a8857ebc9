//! Finds out whether agents would form one cluster if all of them started now.

mod advertised;
mod advice;
mod advised;
mod agent;
pub(crate) mod command;
mod comparison;
mod contacts;
mod findings;
mod graph;
mod hints;
mod ids;
mod images;
mod json;
mod nodes;
mod order;
mod owners;
mod paths;
mod pools;
mod probes;
mod reach;
mod read;
mod recreated;
mod survey;
mod table;
mod troubles;

pub(crate) use self::advice::{
    advice, finds, gaps, headline, join_command, not_checked, revive_command, sentence, verdict,
};
pub(crate) use self::comparison::{Assumptions, Connectivity, Fleet};
pub(crate) use self::ids::Ids;
pub(crate) use self::nodes::NodeInterner;
pub(crate) use self::reach::reach;
pub(crate) use self::read::map_in_parallel;
pub(crate) use self::recreated::{Ending, Evidence, weigh};
pub(crate) use self::survey::Survey;

use crate::read::rules::Rules;

/// How the agents rejoin: which nodes they contact, and how often.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Behaviour {
    /// Assume that agents keep trying to join, as those of this project do
    #[arg(long)]
    retrying: bool,

    /// Assume that agents also contact failed nodes, as those of this project do
    #[arg(long)]
    with_failed: bool,
}

impl Behaviour {
    pub(crate) const fn assumptions(self, rules: Rules) -> Assumptions {
        Assumptions { rules, retrying: self.retrying, with_failed: self.with_failed }
    }
}

#[cfg(test)]
mod tests;
