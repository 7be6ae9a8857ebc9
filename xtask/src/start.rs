//! What `cargo xtask` starts. It has no dependencies, so that the tour in a fresh clone builds only the tool.
//!
//! It passes every other command to the program `xtask`.

#![forbid(unsafe_code)]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "printing is what tasks are for")]
#![expect(dead_code, reason = "the other tasks use more of these modules")]

mod command;
mod process;
mod readme;
mod tour;

use std::env;
use std::os::unix::process::CommandExt;
use std::process::ExitCode;

use command::Outcome;

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    command::exit_code(if arguments == ["tour"] {
        tour::tour(readme::updates_golden())
    } else {
        let mut xtask =
            process::cargo(["run", "--quiet", "--package", "xtask", "--bin", "xtask", "--"]);
        Err(xtask.args(arguments).exec().into())
    })
}
