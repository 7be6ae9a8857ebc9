//! From the data directories of Consul and Nomad to a plan after which the cluster serves.
//!
//! cluster-recovery reads the directories and makes the plan. This module finds the inputs, and puts the plan in words.

pub mod places;

pub mod case;
pub mod evidence;
pub mod gather;
pub mod journal;
mod long_lists;

pub mod page;
mod slips;
pub mod snapshot;
pub mod undo_record;
mod view;

pub use self::case::Case;
