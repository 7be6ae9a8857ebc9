//! Expands wildcards in the arguments, on Windows.

use std::ffi::OsString;
use std::path::Path;

use clap::{Arg, Command};

/// Returns the arguments with the files that match their wildcards, because `cmd` and PowerShell do not expand them.
pub(super) fn arguments(command_line: &Command) -> Vec<OsString> {
    // The help calls the program by its name without `.exe`, as people do.
    let named = std::env::args_os().enumerate().map(|(index, argument)| match index {
        0 => Path::new(&argument).with_extension("").into(),
        _ => argument,
    });
    expand(named, command_line)
}

/// Expands wildcards in file arguments, but not in the values of options, which may be patterns for names.
fn expand(arguments: impl Iterator<Item = OsString>, command_line: &Command) -> Vec<OsString> {
    let mut expanded = Vec::new();
    let mut command = command_line;
    let (mut is_value, mut only_files) = (false, false);
    for (index, argument) in arguments.enumerate() {
        let is_literal = index == 0 || std::mem::take(&mut is_value);
        match argument.to_str() {
            Some("--") if !is_literal && !only_files => only_files = true,
            Some(text) if !is_literal && !only_files && text.starts_with('-') => {
                is_value = command.get_arguments().any(|option| takes_next(option, text));
            }
            Some(text) if !is_literal => {
                if let Some(subcommand) = command.find_subcommand(text) {
                    command = subcommand;
                } else {
                    let files = matching(text);
                    if !files.is_empty() {
                        expanded.extend(files);
                        continue;
                    }
                }
            }
            _ => {}
        }
        expanded.push(argument);
    }
    expanded
}

/// Returns whether the argument is this option, and its value is the next argument.
fn takes_next(option: &Arg, argument: &str) -> bool {
    // A long option may have one dash, as with Consul and Nomad.
    let long = argument.strip_prefix("--").or(argument.get(1..).filter(|name| name.len() > 1));
    let is_named = match long {
        Some(long) => option.get_long_and_visible_aliases().is_some_and(|all| all.contains(&long)),
        None => option.get_short().is_some_and(|short| argument[1..].chars().eq([short])),
    };
    // The value of an option that can do without one follows after `=`, or is not the name of a file.
    is_named && option.get_action().takes_values()
}

/// Returns the files that match `*` and `?`, in the order of their names. Brackets are ordinary characters.
fn matching(pattern: &str) -> Vec<OsString> {
    // Verbatim paths begin with `\\?\`, and wildcards have no meaning in them.
    if !pattern.contains(['*', '?']) || pattern.starts_with(r"\\?\") {
        return Vec::new();
    }
    let options = glob::MatchOptions { case_sensitive: false, ..glob::MatchOptions::new() };
    let found = glob::glob_with(&pattern.replace('[', "[[]"), options);
    found.into_iter().flatten().flatten().map(OsString::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(clap::Parser)]
    enum Line {
        Check {
            #[arg(value_name = "FILE")]
            files: Vec<OsString>,
        },
        Prune {
            #[arg(long)]
            name: Vec<OsString>,
            #[arg(value_name = "FILE")]
            file: OsString,
        },
    }

    #[test]
    fn wildcards_are_expanded_only_in_files() {
        let directory = tempfile::tempdir().unwrap();
        for name in ["b.snap", "a.SNAP", "c.txt", "[1].snap"] {
            std::fs::write(directory.path().join(name), "").unwrap();
        }
        let path = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
        let check = |line: &[&str], expect: &[&str]| {
            let line = line.iter().map(|word| word.replace("DIR\\", &path("")).into());
            let found = expand(line, &<Line as clap::CommandFactory>::command());
            let expect: Vec<_> = expect
                .iter()
                .map(|word| OsString::from(word.replace("DIR\\", &path(""))))
                .collect();
            assert_eq!(found, expect);
        };
        let all = ["serfsnap", "check", "DIR\\[1].snap", "DIR\\a.SNAP", "DIR\\b.snap"];
        check(&["serfsnap", "check", "DIR\\*.snap"], &all);
        check(&["serfsnap", "check", "DIR\\[?].snap"], &all[..3]);
        for literal in [
            &["serfsnap", "prune", "--name", "DIR\\*.snap", "DIR\\c.txt"][..],
            &["serfsnap", "prune", "-name", "DIR\\*.snap", "DIR\\c.txt"],
            &["serfsnap", "prune", "--name=DIR\\*.snap", "DIR\\c.txt"],
            &["serfsnap", "check", "DIR\\none*"],
            &["serfsnap", "check", "DIR\\c.txt"],
        ] {
            check(literal, literal);
        }
    }
}
