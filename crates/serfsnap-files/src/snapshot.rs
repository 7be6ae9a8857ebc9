//! Opens snapshots, and reads them by the rules of an agent.

pub mod blocks;
pub mod clock;
pub mod file_argument;
pub mod file_type;
pub mod from_end;
pub mod input;
pub mod last_line;
pub mod reading;
pub mod rules;
pub mod self_records;
pub mod serf_crate;
pub mod size;
pub mod typos;
