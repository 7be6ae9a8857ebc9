//! The project's own tasks: `cargo xtask --help`.
//!
//! There is one file per command. To add a command, add a file with a `COMMAND` and a line in [`COMMANDS`].

#![forbid(unsafe_code)]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "printing is what tasks are for")]

mod bench;
mod ci;
mod command;
mod crash;
mod demo;
mod dist;
mod fleet;
mod fuzz;
mod instructions;
mod interop;
mod judge;
mod outages;
mod package;
mod process;
mod readme;
mod semver;
mod skip;
mod soak;
mod tidy;
mod tour;
mod windows;
mod workspace;

use std::env;
use std::process::ExitCode;

use command::{Command, Outcome};

/// Every task, in the order `--help` shows them.
const COMMANDS: &[Command] = &[
    tour::COMMAND,
    bench::COMMAND,
    ci::COMMAND,
    crash::COMMAND,
    demo::COMMAND,
    dist::COMMAND,
    fleet::COMMAND,
    fuzz::COMMAND,
    instructions::COMMAND,
    interop::COMMAND,
    judge::COMMAND,
    outages::COMMAND,
    package::COMMAND,
    soak::COMMAND,
    tidy::COMMAND,
    windows::COMMAND,
];

fn main() -> ExitCode {
    command::exit_code(dispatch(&env::args().skip(1).collect::<Vec<_>>()))
}

fn dispatch(arguments: &[String]) -> Outcome {
    let wants_help = |argument: &String| argument == "--help" || argument == "-h";
    let Some((name, rest)) = arguments.split_first().filter(|(name, _)| !wants_help(name)) else {
        print_help();
        return Ok(());
    };
    let command = COMMANDS
        .iter()
        .find(|command| command.name == name)
        .ok_or_else(|| format!("unknown command {name:?}; see `cargo xtask --help`"))?;
    if rest.iter().any(wants_help) {
        println!("cargo xtask {} {}\n\n{}", command.name, command.arguments, command.about);
        return Ok(());
    }
    (command.run)(rest)
}

fn print_help() {
    println!("cargo xtask COMMAND [--help]\n");
    for command in COMMANDS {
        let first_line = command.about.lines().next().unwrap_or_default();
        println!("  {:<14}{first_line}", command.name);
    }
}
