//! What a task is.

use std::error::Error;
use std::process::ExitCode;

/// The result of a task. An error is one sentence for the user.
pub(crate) type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// One task.
pub(crate) struct Command {
    pub(crate) name: &'static str,
    /// What follows the name on the command line.
    pub(crate) arguments: &'static str,
    /// The help text. The list of commands shows its first line only.
    pub(crate) about: &'static str,
    pub(crate) run: fn(&[String]) -> Outcome,
}

/// Prints the error of a task, if there is one.
pub(crate) fn exit_code(outcome: Outcome) -> ExitCode {
    let Err(error) = outcome else { return ExitCode::SUCCESS };
    eprintln!("xtask: {error}");
    ExitCode::FAILURE
}
