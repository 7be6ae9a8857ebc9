//! Prints the results of `check`.

use std::io::{self, Write};

use clap::ValueEnum;
use serde::Serialize;
use serfsnap_analysis::diagnosis::json::{OwnerRow, PeersRow};
use serfsnap_analysis::diagnosis::known::Overlap;
use serfsnap_analysis::diagnosis::raft_data::doctor_command;
use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::json::{self, Text, streamed};
use serfsnap_files::output::stdio::{Out, Tone};
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::file_argument::FileArgument;
use snapshot_engine::Verdict;

use crate::commands::check::prom::Exposition;
use crate::commands::check::verdict::{Checked, exit_code};

const ONLY_GOSSIP: &str = "\nThis judges gossip files only. To judge the cluster, give `serfsnap doctor` the data \
    directories or the facts of all servers.";

/// Output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Shape {
    /// Text for people
    Table,
    /// One JSON object
    Json,
    /// One JSON object per line
    Jsonl,
    /// Metrics for the textfile collector of the Prometheus `node_exporter`
    Prom,
}

/// Prints the result of each file as soon as it is known.
pub(crate) struct Printer {
    out: Out,
    format: Shape,
    files: u64,
    exposition: Exposition,
    /// Whether the output was closed. The other files are still checked, for the exit code.
    closed: bool,
    /// Whether a line was about a file with Raft data beside it.
    has_raft: bool,
}

impl Printer {
    pub(crate) fn new(format: Shape) -> Self {
        Self {
            out: Out::new(),
            format,
            files: 0,
            exposition: Exposition::new(),
            closed: false,
            has_raft: false,
        }
    }

    pub(crate) fn begin(&mut self) -> Result<(), Failure> {
        if self.format == Shape::Json {
            let out = &mut self.out;
            let begun = streamed::begin(out).and_then(|()| streamed::begin_list(out, "files"));
            return self.written(begun);
        }
        Ok(())
    }

    pub(crate) fn file(
        &mut self,
        argument: FileArgument<'_>,
        result: &Result<Checked, Failure>,
    ) -> Result<(), Failure> {
        if self.closed {
            return Ok(());
        }
        self.files += 1;
        let written = match self.format {
            Shape::Table => self.line(argument, result),
            Shape::Prom => {
                self.exposition.file(argument.path(), result);
                Ok(())
            }
            Shape::Jsonl => json::line(&mut self.out, &row(argument, result)),
            Shape::Json => streamed::row(&mut self.out, &row(argument, result), self.files == 1),
        };
        let written = written.and_then(|()| self.out.flush());
        self.written(written)
    }

    fn line(
        &mut self,
        argument: FileArgument<'_>,
        result: &Result<Checked, Failure>,
    ) -> io::Result<()> {
        let (tone, word) = (tone(result), word(result));
        let word = self.out.paint(tone, &format!("{word:<7}"));
        match result {
            // The message contains the path.
            Err(failure) => self.out.say(&format!("{word} {failure}")),
            Ok(checked) => {
                let verdict = match checked.verdict {
                    Verdict::Torn if !checked.torn => "clean, with unsealed lines at the end",
                    verdict => verdict.as_str(),
                };
                let mut parts = vec![format!("{word} {}: {verdict}", shown_path(argument.path()))];
                parts.extend(checked.reasons.iter().cloned());
                parts.push(checked.startup.sentence_with_peers());
                parts.push(format!("owner {}", checked.startup.whose(argument)));
                if doctor(argument).is_some() {
                    parts.push("Raft is not checked".to_owned());
                    self.has_raft = true;
                }
                self.out.say(&parts.join("; "))
            }
        }
    }

    pub(crate) fn end(&mut self, exit_code: u8) -> Result<(), Failure> {
        if self.format == Shape::Prom {
            let printed = self.exposition.print(&mut self.out);
            let printed = printed.and_then(|()| self.out.flush());
            return self.written(printed);
        }
        // In a pipe, scripts expect one line for each file.
        if self.has_raft && self.out.width.is_some() {
            let said = self.out.say(ONLY_GOSSIP).and_then(|()| self.out.flush());
            return self.written(said);
        }
        if self.format == Shape::Json && !self.closed {
            let out = &mut self.out;
            let ended = streamed::end_list(out)
                .and_then(|()| streamed::field(out, "exit_code", &exit_code))
                .and_then(|()| streamed::end(out))
                .and_then(|()| out.flush());
            return self.written(ended);
        }
        Ok(())
    }

    fn written(&mut self, written: io::Result<()>) -> Result<(), Failure> {
        let written = written.map_err(Failure::output);
        self.closed |= written.as_ref().is_err_and(Failure::is_closed_pipe);
        if self.closed { Ok(()) } else { written }
    }
}

/// A file in JSON. If the file could not be read, unknown values are null.
#[derive(Serialize)]
struct Row<'a> {
    #[serde(flatten)]
    path: Text<'a>,
    result: &'static str,
    exit_code: u8,
    verdict: Option<&'static str>,
    bytes: Option<u64>,
    alive: Option<u64>,
    failed: Option<u64>,
    candidates: Option<u64>,
    findings_total: Option<u64>,
    #[serde(rename = "outlook")]
    startup: Option<String>,
    reasons: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    members: Option<Members>,
    error: Option<String>,
    owner: Option<OwnerRow<'a>>,
    pool: Option<String>,
    peers: Option<PeersRow<'a>>,
    /// The command that judges the Raft data beside the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    doctor: Option<Command>,
}

/// The members of the agent compared with the nodes of the file, as counts.
#[derive(Serialize)]
struct Members {
    known: u64,
    held: u64,
    elsewhere: u64,
    unknown: u64,
}

fn row<'a>(argument: FileArgument<'a>, result: &'a Result<Checked, Failure>) -> Row<'a> {
    let checked = result.as_ref().ok();
    Row {
        path: Text::new("path", argument.path().as_encoded_bytes()),
        result: word(result),
        exit_code: exit_code(result),
        verdict: checked.map(|checked| checked.verdict.as_str()),
        bytes: checked.map(|checked| checked.bytes),
        alive: checked.map(|checked| checked.alive),
        failed: checked.map(|checked| checked.failed),
        candidates: checked.map(|checked| checked.startup.candidates()),
        findings_total: checked.map(|checked| checked.findings_total),
        startup: checked.map(|checked| checked.startup.sentence()),
        reasons: checked.map_or(&[], |checked| &checked.reasons),
        members: checked.and_then(|checked| checked.held).map(|held| {
            let Overlap { known, held, elsewhere, unknown, .. } = held;
            Members { known, held, elsewhere, unknown }
        }),
        error: result.as_ref().err().map(ToString::to_string),
        owner: checked.map(|checked| OwnerRow::new(&checked.startup)),
        pool: checked.map(|checked| checked.startup.pool.as_json()),
        peers: checked.map(|checked| PeersRow::new(&checked.startup)),
        doctor: doctor(argument),
    }
}

fn doctor(argument: FileArgument<'_>) -> Option<Command> {
    doctor_command([argument.path].into_iter())
}

fn word(result: &Result<Checked, Failure>) -> &'static str {
    match exit_code(result) {
        0 => "ok",
        1 => "act",
        _ => "unknown",
    }
}

fn tone(result: &Result<Checked, Failure>) -> Tone {
    match result {
        Ok(checked) if checked.reasons.is_empty() && !checked.torn => Tone::Good,
        Ok(checked) if checked.reasons.is_empty() => Tone::Notable,
        _ => Tone::Bad,
    }
}
