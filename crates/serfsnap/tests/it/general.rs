//! Tests of what holds for several commands.

mod archives;
mod consul_files;
mod hand_edits;
#[cfg(target_os = "linux")]
mod kernel;
#[cfg(target_os = "linux")]
mod large_inputs;
#[cfg(target_os = "linux")]
mod limits;
#[cfg(unix)]
mod offered_commands;
#[cfg(target_os = "linux")]
mod overwriting;
mod peers;
#[cfg(target_os = "linux")]
mod probe;
#[cfg(target_os = "linux")]
mod reading;
mod same_verdict;
mod saved_lists;
#[cfg(target_os = "linux")]
mod serf;
#[cfg(target_os = "linux")]
mod size_limit;
mod spellings;
#[cfg(target_os = "linux")]
mod suggestions;
#[cfg(target_os = "linux")]
mod terminal;
#[cfg(target_os = "linux")]
mod writing;
