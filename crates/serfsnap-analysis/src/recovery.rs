//! From the data directories of Consul and Nomad to a plan after which the cluster serves.
//!
//! cluster-recovery reads the directories and makes the plan. This module finds the inputs, and puts the plan in words.

mod address_answers;
mod address_check;
mod argument_checks;
mod arrivals;
pub mod case;
mod earlier_maps;
mod facts_age;
pub mod gather;
pub mod input_summary;
mod interruption;
pub mod journal;
mod long_lists;
pub mod machine;
mod mapping;
pub mod offers;
pub mod old_facts;
pub mod outside;
mod owners;
pub mod page;
pub mod places;
pub mod progress;
pub mod snapshot;
pub mod undo_loss;
pub mod undo_record;
mod view;

pub use self::address_check::AddressWarning;
pub use self::case::Case;
pub use self::long_lists::LongLists;
