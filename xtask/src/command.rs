//! How a task ends.

use std::error::Error;
use std::process::ExitCode;

/// The result of a task. An error is one sentence for the user.
pub(crate) type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// Prints the error of a task, if there is one.
pub(crate) fn exit_code(outcome: Outcome) -> ExitCode {
    let Err(error) = outcome else { return ExitCode::SUCCESS };
    eprintln!("xtask: {error}");
    ExitCode::FAILURE
}
