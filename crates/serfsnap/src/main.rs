//! `serfsnap`: reads, checks, records and edits the snapshot files of Serf, Consul and Nomad agents.
//!
//! Data goes to stdout, diagnostics to stderr.
//! Agents do not need this tool; they link `snapshot-io`.
#![forbid(unsafe_code)]
// Only `serfsnap_files::write` changes files.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod case_output;
mod cli;
mod commands;
mod edit;
mod identity;
mod sections;

use std::env;
use std::ffi::OsString;
use std::process::ExitCode;

use serfsnap_files::failure;
use serfsnap_files::output::{escape, stdio};

use crate::cli::{Cli, Command};

fn main() -> ExitCode {
    // The check for a running agent starts this program again.
    #[cfg(target_os = "linux")]
    if let Some(code) = serfsnap_files::system::answer_if_child() {
        return code;
    }
    let command = match Cli::read() {
        Ok(cli) => cli.command,
        Err(error) => return usage_error(&error),
    };
    let outcome = match command {
        Command::Doctor(args) => commands::doctor::run(&args),
        Command::Facts(args) => commands::facts::run(&args),
        Command::Recover(args) => commands::recover::run(&args),
        Command::Inspect(args) => commands::inspect::run(&args),
        Command::Check(args) => commands::check::run(&args),
        Command::Dump(args) => commands::dump::run(&args),
        Command::Record(args) => commands::record::run(&args),
        Command::Guard(args) => serfsnap_guard::run(&args),
        Command::Compact(args) => commands::compact::run(&args),
        Command::Repair(args) => commands::repair::run(&args),
        Command::Prune(args) => commands::prune::run(&args),
        Command::Readdress(args) => commands::readdress::run(&args),
        Command::Revive(args) => commands::revive::run(&args),
        Command::SetClock(args) => commands::set_clock::run(&args),
        Command::Diff(args) => commands::diff::run(&args),
        Command::History(args) => commands::history::run(&args),
        Command::Follow(args) => commands::follow::run(&args),
        Command::Export(args) => commands::export::run(&args),
        Command::Members(args) => commands::members::run(&args),
        Command::Import(args) => commands::import::run(&args),
        Command::Completions(args) => commands::completions::run(&args, Cli::described()),
        Command::Man(args) => commands::man::run(&args, Cli::described()),
        Command::Fleet(args) => commands::fleet::run(&args),
        Command::Report(args) => commands::report::run(&args),
    };
    match outcome {
        Ok(code) => ExitCode::from(code),
        // The reader has closed the pipe, as `head` does.
        Err(failure) if failure.is_closed_pipe() => ExitCode::SUCCESS,
        Err(failure) => {
            stdio::print_error(&failure);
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
        error.to_string().lines().for_each(|line| stdio::print_error(&line));
    }
    ExitCode::from(if error.use_stderr() { failure::CODE } else { 0 })
}
