//! Prints the plan for a cluster, as `doctor` and `recover` do.

pub(crate) mod json;

use std::io::{self, Write};
use std::path::PathBuf;

use serfsnap_analysis::recovery::page::{self, Line, Section};
use serfsnap_analysis::recovery::{Case, input_summary};
use serfsnap_files::output::stdio::{Out, Tone};
use unicode_width::UnicodeWidthStr;

/// The column of the ids, which gives way on a narrow terminal.
const ID: usize = 2;

/// Prints the verdict, the causes, the steps and the limits.
pub(crate) fn print(out: &mut Out, case: &Case) -> io::Result<()> {
    let tone = if case.exit_code() == 0 { Tone::Good } else { Tone::Bad };
    out.say(&out.paint(tone, &page::headline(case)))?;
    input_summary::basis(case).iter().try_for_each(|line| out.say(&format!("  {line}")))?;
    print_servers(out, case)?;
    print_sections(out, &[page::address_warnings(case), page::refusal(case)])?;
    print_sections(out, &page::ways_on(case))?;
    print_sections(out, &page::advice(case))?;
    print_sections(out, &page::limits(case))
}

/// Prints what a recovery has done, what remains, and the limits.
pub(crate) fn print_result(out: &mut Out, case: &Case, undo: &[PathBuf]) -> io::Result<()> {
    out.say(&out.paint(Tone::Good, &page::done(case)))?;
    print_sections(out, &page::rest(case, undo))?;
    print_sections(out, &[page::address_warnings(case)])?;
    print_sections(out, &page::limits(case))
}

/// Prints the table of the servers. No cell is cut, because the operator compares and copies them.
fn print_servers(out: &mut Out, case: &Case) -> io::Result<()> {
    let servers = input_summary::servers(case);
    if servers.is_empty() {
        return Ok(());
    }
    let mut columns = input_summary::columns(&servers);
    let mut rows: Vec<_> = servers.into_iter().map(|server| server.cells).collect();
    rows.insert(0, input_summary::TITLES.map(str::to_owned));
    let width = |column: usize| rows.iter().map(|row| row[column].width()).max().unwrap_or(0);
    let total: usize = columns.iter().map(|column| 2 + width(*column)).sum();
    if out.width.is_some_and(|terminal| total > terminal) {
        columns.retain(|column| *column != ID);
    }
    writeln!(out, "\n{}", out.paint(Tone::Heading, "Servers"))?;
    rows.iter().try_for_each(|row| {
        let padded =
            |at: &usize| format!("{}{}", row[*at], " ".repeat(width(*at) - row[*at].width()));
        let line = columns.iter().map(padded).collect::<Vec<_>>().join("  ");
        out.say(&format!("  {}", line.trim_end()))
    })
}

fn print_sections(out: &mut Out, sections: &[Section]) -> io::Result<()> {
    for section in sections.iter().filter(|section| !section.lines.is_empty()) {
        out.say(&format!("\n{}", out.paint(Tone::Heading, &section.title)))?;
        let mut indent = "  ";
        for line in &section.lines {
            match line {
                Line::Text(text) => out.say(&format!("  {text}"))?,
                Line::Command(command) => writeln!(out, "  {command}")?,
                Line::Place(place) => {
                    out.say(&format!("  {place}"))?;
                    indent = "    ";
                }
                Line::Step(number, step) => out.say(&format!("{indent}{number}. {step}"))?,
            }
        }
    }
    Ok(())
}
