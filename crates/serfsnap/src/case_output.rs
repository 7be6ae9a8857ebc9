//! Prints the plan for a cluster, as `doctor` and `recover` do.

pub(crate) mod json;

use std::io::{self, Write};
use std::path::PathBuf;

use serfsnap_analysis::recovery::Case;
use serfsnap_analysis::recovery::page::{Section, done, headline, rest, sections};
use serfsnap_files::output::stdio::{Out, Tone};

/// Prints the verdict, the causes, the steps and the limits. `suggests` adds the command that does the steps.
pub(crate) fn print(out: &mut Out, case: &Case, suggests: bool) -> io::Result<()> {
    let tone = if case.exit_code() == 0 { Tone::Good } else { Tone::Bad };
    writeln!(out, "{}", out.paint(tone, &headline(case)))?;
    print_sections(out, &sections(case, suggests))
}

/// Prints what a recovery has done, and what remains.
pub(crate) fn print_rest(out: &mut Out, case: &Case, undo: &[PathBuf]) -> io::Result<()> {
    writeln!(out, "\n{}", out.paint(Tone::Good, &done(case)))?;
    print_sections(out, &rest(case, undo))
}

fn print_sections(out: &mut Out, sections: &[Section]) -> io::Result<()> {
    for section in sections.iter().filter(|section| !section.lines.is_empty()) {
        if !section.title.is_empty() {
            writeln!(out, "\n{}", out.paint(Tone::Heading, &section.title))?;
        }
        section.lines.iter().try_for_each(|line| writeln!(out, "  {line}"))?;
    }
    Ok(())
}
