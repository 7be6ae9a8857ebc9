//! `man`: manual pages, generated from the help texts.

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Command;
use clap_mangen::Man;
use clap_mangen::roff::Roff;
use serfsnap_files::failure::{Failure, Outcome, printed};
use serfsnap_files::output::escape::shown;
use serfsnap_files::output::stdio::Out;
use serfsnap_files::write::{Generated, Output};

/// Print a manual page, or write all of them to a directory.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The command to describe (default: the main page)
    #[arg(conflicts_with = "dir")]
    command: Option<String>,

    /// Write all pages to this directory, as serfsnap.1, serfsnap-inspect.1 and so on
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap man inspect | man -l -
  serfsnap man --dir ~/.local/share/man/man1

Exit codes: 0 printed or written; 2 failed.";

/// Prints or writes the manual pages of a command line.
pub(crate) fn run(args: &Args, command_line: Command) -> Outcome {
    let main = completed(command_line);
    if let Some(dir) = &args.dir {
        write_all(&main, dir)?;
        return Ok(0);
    }
    let page = match &args.command {
        None => page(&main, "serfsnap")?,
        Some(name) => {
            let command = main.find_subcommand(name).ok_or_else(|| unknown(name, &main))?;
            page(command, &format!("serfsnap-{}", command.get_name()))?
        }
    };
    let mut out = Out::new();
    printed(out.write_all(&page).and_then(|()| out.flush()), 0)
}

/// Lets clap add its own arguments, but not its `help` command.
fn completed(command_line: Command) -> Command {
    let mut main = command_line.disable_help_subcommand(true);
    main.build();
    main
}

fn write_all(main: &Command, dir: &Path) -> Result<(), Failure> {
    let commands =
        main.get_subcommands().map(|command| (command, format!("serfsnap-{}", command.get_name())));
    for (command, title) in std::iter::once((main, "serfsnap".to_owned())).chain(commands) {
        let page = page(command, &title)?;
        let output = Output::inside(dir, &format!("{title}.1"), Generated::ManualPage)?;
        output.write(|out| out.write_all(&page))?;
    }
    Ok(())
}

/// Renders one page. The examples and exit codes at the end of the help text get their own sections.
fn page(command: &Command, title: &str) -> Result<Vec<u8>, Failure> {
    let source = format!("serfsnap {}", env!("CARGO_PKG_VERSION"));
    let man =
        Man::new(command.clone()).title(title).source(source).manual("User Commands").date("");
    let mut page = Vec::new();
    man.render_title(&mut page).map_err(Failure::output)?;
    man.render_name_section(&mut page).map_err(Failure::output)?;
    man.render_synopsis_section(&mut page).map_err(Failure::output)?;
    man.render_description_section(&mut page).map_err(Failure::output)?;
    if command.get_arguments().next().is_some() {
        man.render_options_section(&mut page).map_err(Failure::output)?;
    }
    if command.has_subcommands() {
        man.render_subcommands_section(&mut page).map_err(Failure::output)?;
    }
    let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let (rest, codes) = help.split_once("Exit codes: ").unwrap_or((&help, ""));
    let (rest, windows) = rest.split_once("On Windows:\n").unwrap_or((rest, ""));
    let (notes, examples) = rest.split_once("Examples:\n").unwrap_or((rest, ""));
    let mut rest = Roff::new();
    for (title, text) in [("NOTES", notes), ("EXAMPLES", examples), ("WINDOWS", windows)] {
        if !text.is_empty() {
            rest.control("SH", [title]);
            verbatim(&mut rest, text.trim_end());
        }
    }
    if !codes.is_empty() {
        rest.control("SH", ["EXIT STATUS"]);
        rest.text([clap_mangen::roff::roman(capitalised(codes))]);
    }
    if title != "serfsnap" {
        rest.control("SH", ["SEE ALSO"]);
        rest.text([clap_mangen::roff::roman("serfsnap(1)")]);
    }
    rest.to_writer(&mut page).map_err(Failure::output)?;
    Ok(without_repetition(&page))
}

/// Removes the definitions of the apostrophe that every section repeats, except the first.
fn without_repetition(page: &[u8]) -> Vec<u8> {
    let defines = |line: &[u8]| line.starts_with(b".ie \\n(.g") || line.starts_with(b".el .ds Aq");
    let lines = page.split_inclusive(|&byte| byte == b'\n').enumerate();
    lines
        .filter(|(at, line)| *at < 2 || !defines(line))
        .flat_map(|(_, line)| line)
        .copied()
        .collect()
}

/// Writes lines without joining them into paragraphs.
fn verbatim(roff: &mut Roff, text: &str) {
    roff.control("nf", []);
    for line in text.lines() {
        roff.text([clap_mangen::roff::roman(line)]);
    }
    roff.control("fi", []);
}

fn capitalised(text: &str) -> String {
    let mut characters = text.chars();
    characters.next().map_or_else(String::new, |first| {
        first.to_uppercase().collect::<String>() + characters.as_str()
    })
}

fn unknown(name: &str, main: &Command) -> Failure {
    let names: Vec<_> = main.get_subcommands().map(Command::get_name).collect();
    let name = shown(name.as_bytes());
    Failure::new(format!("there is no command {name}; use one of {}", names.join(", ")))
}
