//! `serfsnap`: reads, checks, records and edits the snapshot files of Serf, Consul and Nomad agents.
//!
//! Data goes to stdout, diagnostics to stderr.
//! Agents do not need this tool; they link `snapshot-io`.
#![forbid(unsafe_code)]
// Only the module `write` changes files.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod case_output;
mod cli;
mod diagnosis;
mod edit;
mod failure;
mod fleet;
mod guard;
mod identity;
mod import;
mod members;
mod output;
mod read;
mod record;
mod recovery;
mod report;
mod sections;
mod seed;
mod shell;
mod state;
mod system;
mod view;
mod write;

use std::env;
use std::ffi::OsString;
use std::process::ExitCode;

use crate::cli::{Cli, Command};
use crate::output::{escape, stdio};

fn main() -> ExitCode {
    let command = match Cli::read() {
        Ok(cli) => cli.command,
        Err(error) => return usage_error(&error),
    };
    let outcome = match command {
        Command::Doctor(args) => recovery::doctor::run(&args),
        Command::Facts(args) => recovery::facts::run(&args),
        Command::Recover(args) => recovery::recover::run(&args),
        Command::Inspect(args) => view::inspect::run(&args),
        Command::Check(args) => view::check::run(&args),
        Command::Dump(args) => view::dump::run(&args),
        Command::Record(args) => record::run(&args),
        Command::Guard(args) => guard::run(&args),
        Command::Compact(args) => edit::compact::run(&args),
        Command::Repair(args) => edit::repair::run(&args),
        Command::Prune(args) => edit::prune::run(&args),
        Command::Readdress(args) => edit::readdress::run(&args),
        Command::Revive(args) => edit::revive::run(&args),
        Command::SetClock(args) => edit::set_clock::run(&args),
        Command::Diff(args) => view::diff::run(&args),
        Command::History(args) => view::history::run(&args),
        Command::Follow(args) => view::follow::run(&args),
        Command::Export(args) => view::export::run(&args),
        Command::Members(args) => members::run(&args),
        Command::Import(args) => import::run(&args),
        Command::Completions(args) => cli::completions::run(&args, Cli::described()),
        Command::Man(args) => cli::man::run(&args, Cli::described()),
        Command::Fleet(args) => fleet::command::run(&args),
        Command::Report(args) => report::run(&args),
    };
    match outcome {
        Ok(code) => ExitCode::from(code),
        // The reader has closed the pipe, as `head` does.
        Err(failure) if failure.is_closed_pipe() => ExitCode::SUCCESS,
        Err(failure) => {
            stdio::complain(&failure);
            ExitCode::from(failure::CODE)
        }
    }
}

/// Prints help or a usage error.
///
/// The message quotes the arguments, and a file name among them may hold escape sequences.
fn usage_error(error: &clap::Error) -> ExitCode {
    let is_plain = |argument: OsString| *argument == *escape::shown_path(&argument);
    if env::args_os().all(is_plain) {
        // The exit code reports the error even if it cannot be printed.
        let _ = error.print();
    } else {
        error.to_string().lines().for_each(|line| stdio::complain(&line));
    }
    ExitCode::from(if error.use_stderr() { failure::CODE } else { 0 })
}
