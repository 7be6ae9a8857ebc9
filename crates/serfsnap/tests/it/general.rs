//! Tests of what holds for several commands.

mod archives;
mod consul_files;
mod hand_edits;
mod kernel;
mod large_inputs;
mod limits;
mod overwriting;
mod peers;
mod probe;
mod reading;
mod same_verdict;
mod saved_lists;
mod serf;
mod spellings;
mod suggestions;
mod terminal;
mod writing;
