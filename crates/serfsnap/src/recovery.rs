//! `doctor`, `recover` and `facts`: from the data directories of Consul and Nomad to a cluster that serves.
//!
//! cluster-recovery reads the directories and makes the plan. This module finds the inputs, prints, and writes.

pub(crate) mod doctor;
pub(crate) mod facts;
mod places;
pub(crate) mod recover;

mod case;
mod evidence;
mod gather;
mod journal;
mod json;
mod long_lists;
mod packed;
pub(crate) mod page;
mod slips;
mod snapshot;
mod undo;
mod undo_record;
mod view;

pub(crate) use self::case::Case;
pub(crate) use self::page::{headline, sections};
