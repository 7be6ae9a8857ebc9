//! The help texts: the commands in groups, and line breaks that leave examples whole.
//!
//! clap breaks lines at any space. So the spaces of a command become no-break spaces before clap sees them, and
//! ordinary ones again before they are printed.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::io::{self, Write};

use anstream::AutoStream;
use clap::builder::StyledStr;
use clap::error::ErrorKind;
use serfsnap_files::output::stdio::width_of;
use serfsnap_files::output::wrap::{quoted, wrapped};

use super::{GROUPS, STYLES};

const NO_BREAK: char = '\u{a0}';
/// The width of the longest name of a command, and of two spaces.
const NAME_COLUMNS: usize = 13;

/// Returns whether this is no error, but a request for help.
pub(crate) fn is_help(error: &clap::Error) -> bool {
    [ErrorKind::DisplayHelp, ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand]
        .contains(&error.kind())
}

/// Returns the help for which these arguments have asked, laid out for the stream that gets it.
pub(super) fn laid_out(
    command: clap::Command,
    arguments: &[OsString],
    plain: clap::Error,
) -> clap::Error {
    let width = if plain.use_stderr() { width_of(io::stderr()) } else { width_of(io::stdout()) };
    let template = template(&command, width);
    // To clap, a width of 0 means no limit.
    let command = command.help_template(template).term_width(width.unwrap_or(0));
    let command = with_whole_commands(command).mut_subcommands(with_whole_commands);
    command.try_get_matches_from(arguments).err().unwrap_or(plain)
}

/// Prints what [`laid_out`] has returned.
pub(crate) fn print(help: &clap::Error) -> io::Result<()> {
    let text = help.render().ansi().to_string().replace(NO_BREAK, " ");
    if help.use_stderr() {
        AutoStream::auto(io::stderr()).write_all(text.as_bytes())
    } else {
        AutoStream::auto(io::stdout()).write_all(text.as_bytes())
    }
}

/// Returns the layout of the main help. clap itself would list all commands under one heading.
fn template(command: &clap::Command, width: Option<usize>) -> String {
    let (heading, literal) = (STYLES.get_header(), STYLES.get_literal());
    let mut groups = String::new();
    // Writing to a string cannot fail.
    for (title, entries) in GROUPS {
        let _ = writeln!(groups, "\n{heading}{title}:{heading:#}");
        for one in entries.iter().filter_map(|entry| command.find_subcommand(entry.name)) {
            let (name, about) = (one.get_name(), one.get_about().cloned().unwrap_or_default());
            let _ = writeln!(groups, "  {literal}{name:<NAME_COLUMNS$}{literal:#}{about}");
        }
    }
    if let Some(width) = width {
        groups = wrapped(&groups, width);
    }
    let usage = "{about-with-newline}\n{usage-heading} {usage}";
    format!("{usage}\n{groups}\n{heading}Options:{heading:#}\n{{options}}{{after-help}}")
}

/// Keeps clap from breaking the examples of a command, and what its texts have between backticks.
fn with_whole_commands(command: clap::Command) -> clap::Command {
    let whole = |text: Option<&StyledStr>| text.map(|text| with_whole_quotes(&text.to_string()));
    let (about, after) = (whole(command.get_long_about()), whole(command.get_after_help()));
    let mut command = command.mut_args(|argument| match whole(argument.get_help()) {
        Some(help) => argument.help(help),
        None => argument,
    });
    if let Some(about) = about {
        command = command.long_about(about);
    }
    match after {
        Some(after) => command.after_help(with_whole_examples(&after)),
        None => command,
    }
}

fn with_whole_quotes(text: &str) -> String {
    let quotes = quoted(text);
    let is_kept = |at, letter| letter == ' ' && quotes.iter().any(|quote| quote.contains(&at));
    text.char_indices().map(|(at, it)| if is_kept(at, it) { NO_BREAK } else { it }).collect()
}

/// Joins the words of each example. Its explanation is indented further, and so is the rest of an unfinished line.
fn with_whole_examples(text: &str) -> String {
    let (mut is_example, mut continues) = (false, false);
    let lines = text.lines().map(|line| {
        let words = line.trim_start();
        let indent = line.len() - words.len();
        let is_command = is_example && (indent == 2 || continues);
        is_example = line == "Examples:" || (is_example && indent > 0);
        continues = is_command && words.ends_with(['|', ';']);
        // A line that begins with a space would move to the next one if it is too wide.
        if is_command { line.replace(' ', &NO_BREAK.to_string()) } else { line.to_owned() }
    });
    lines.collect::<Vec<_>>().join("\n")
}
