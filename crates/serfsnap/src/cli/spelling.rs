//! Accepts the spellings that operators know from Consul and Nomad, such as `version` and `-format=json`.
//!
//! Only arguments that have no other meaning are changed.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::Command;
use clap::error::ErrorKind;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::stdio;
use serfsnap_files::shell;

/// Returns the arguments with `--version` for `version`, and with two dashes before each long option.
pub(super) fn corrected(mut arguments: Vec<OsString>, command_line: &Command) -> Vec<OsString> {
    if let Some(first) = arguments.get_mut(1).filter(|first| *first == "version" || *first == "-v")
    {
        *first = "--version".into();
    }
    let command = arguments.get(1).and_then(|name| command_line.find_subcommand(name));
    let command = command.unwrap_or(command_line);
    // No option takes a separate value that begins with a dash, so each such argument is an option.
    for argument in arguments.iter_mut().skip(1).take_while(|argument| *argument != "--") {
        let Some(name) = long_name(argument) else { continue };
        if !is_short_with_value(name, command) {
            *argument = [OsStr::new("-"), argument].into_iter().collect();
        } else if command.get_arguments().any(|option| option.get_long() == Some(name)) {
            let (short, typed) = (&name[..1], shown_path(&*argument));
            stdio::print_error(&format_args!(
                "{typed} means -{short} {}; for the long option, write --{name}",
                &typed[2..]
            ));
        }
    }
    arguments
}

/// Returns an error that names the right command if a path was given in place of a command.
pub(super) fn missing_command(first: &OsStr, command_line: &mut Command) -> Option<clap::Error> {
    let path = Path::new(first);
    // A path that does not exist is recognised by its form, because no command has a dot or a separator.
    let is_path = path.exists() || path.extension().is_some() || path.components().count() > 1;
    if !is_path {
        return None;
    }
    let inspect = shell::Command::new("serfsnap inspect").file(path);
    let mut message = format!(
        "a command must come before the path {}\n\n  to see what a snapshot contains: {inspect}",
        shown_path(first)
    );
    if path.is_dir() {
        let doctor = shell::Command::new("serfsnap doctor").file(path);
        message = format!("{message}\n  to see whether the cluster will serve: {doctor}");
    }
    Some(command_line.error(ErrorKind::InvalidSubcommand, message))
}

/// Returns the name in `-name` or `-name=value`, if it has the form of a long option.
fn long_name(argument: &OsStr) -> Option<&str> {
    let name =
        argument.as_encoded_bytes().strip_prefix(b"-")?.split(|&byte| byte == b'=').next()?;
    let is_long = name.len() > 1
        && name[0].is_ascii_lowercase()
        && name.iter().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_'));
    str::from_utf8(name).ok().filter(|_| is_long)
}

/// Returns whether this is a short option with its value attached, as in `-oreport`.
fn is_short_with_value(name: &str, command: &Command) -> bool {
    let mut options = command.get_arguments().filter(|option| option.get_action().takes_values());
    options.any(|option| option.get_short().is_some_and(|short| name.starts_with(short)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;

    #[test]
    fn only_arguments_without_a_meaning_are_changed() {
        let check = |typed: &str, expect: &str| {
            let words = |line: &str| -> Vec<OsString> {
                ["serfsnap"].into_iter().chain(line.split(' ')).map(OsString::from).collect()
            };
            assert_eq!(corrected(words(typed), &Cli::described()), words(expect));
        };
        check("version", "--version");
        check("-version", "--version");
        check("-v", "--version");
        check("-help", "--help");
        check("inspect -format=json -as consul a", "inspect --format=json --as consul a");
        check("check a -json -min-peers=2", "check a --json --min-peers=2");
        check("members -http-addr=a:1", "members --http-addr=a:1");
        for valid in [
            "inspect version",
            "inspect -",
            "inspect -h",
            "inspect -- -json",
            "prune --name=-json a",
            "report -opage a",
            "report -output=page a",
        ] {
            check(valid, valid);
        }
    }

    /// `corrected` would change such values and groups of short options.
    #[test]
    fn no_value_begins_with_a_dash_and_each_short_option_has_a_value() {
        for option in Cli::described().get_subcommands().flat_map(Command::get_arguments) {
            assert!(!option.is_allow_hyphen_values_set(), "{}", option.get_id());
            let has_value = option.get_action().takes_values();
            assert!(option.get_short().is_none() || has_value, "{}", option.get_id());
        }
    }
}
