//! `serfsnap`: reads, checks, records and edits the snapshot files of Serf, Consul and Nomad agents.
//!
//! Data goes to stdout, diagnostics to stderr.
//! Agents do not need this tool; they link `snapshot-io`.
#![forbid(unsafe_code)]
// Only `serfsnap_files::write` changes files.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod case_flags;
mod case_output;
mod cli;
mod commands;
mod edit;
mod flags;
mod identity;
mod missing_names;
mod sections;

use std::env;
use std::ffi::OsString;
use std::process::ExitCode;

use serfsnap_files::failure;
use serfsnap_files::output::{escape, stdio};

use crate::cli::Cli;

fn main() -> ExitCode {
    // The check for a running agent starts this program again.
    #[cfg(target_os = "linux")]
    if let Some(code) = serfsnap_files::system::answer_if_child() {
        return code;
    }
    let outcome = match Cli::run() {
        Ok(outcome) => outcome,
        Err(error) => return usage_error(&error),
    };
    match outcome {
        Ok(code) => ExitCode::from(code),
        // The reader has closed the pipe, as `head` does.
        Err(failure) if failure.is_closed_pipe() => ExitCode::SUCCESS,
        Err(failure) => {
            stdio::print_error(&without_passwords(failure.to_string()));
            ExitCode::from(failure::CODE)
        }
    }
}

/// Prints help or a usage error.
///
/// The message quotes the arguments, and a file name among them may hold escape sequences.
fn usage_error(error: &clap::Error) -> ExitCode {
    let is_plain = |argument: OsString| *argument == *escape::shown_path(&argument);
    let message = without_passwords(error.to_string());
    // The exit code reports the error even if it cannot be printed.
    if cli::help::is_help(error) {
        let _ = cli::help::print(error);
    } else if env::args_os().all(is_plain) && message == error.to_string() {
        let _ = error.print();
    } else {
        message.lines().for_each(|line| stdio::print_error(&line));
    }
    ExitCode::from(if error.use_stderr() { failure::CODE } else { 0 })
}

/// Hides the secrets of the addresses among the arguments, which a message may quote.
fn without_passwords(message: String) -> String {
    let arguments = env::args_os().filter_map(|argument| argument.into_string().ok());
    arguments.fold(message, |message, argument| {
        let option = argument.split_once('=').filter(|_| argument.starts_with("--"));
        let value = option.map_or(&*argument, |(_, value)| value);
        // The name of a file may have an at sign, too.
        let has_login =
            |(login, _): (&str, &str)| login.contains(':') && !login.contains(['/', '\\']);
        if value.contains("://") || value.split_once('@').is_some_and(has_login) {
            message.replace(value, &agent_client::without_secrets(value))
        } else {
            message
        }
    })
}
