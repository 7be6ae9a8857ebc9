//! Reads the binary snapshot of the `serf` crate.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::{count, shown_path};
use serfsnap_files::snapshot::file_type;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::serf_crate::{self, End, Ending, Stop};
use serfsnap_files::snapshot::size;
use snapshot_engine::{Document, Verdict};
use snapshot_format::{Lines, Record};

use crate::commands::import::args::Args;
use crate::commands::import::members::{Finding, Members};

/// A binary snapshot and its conversion.
pub(super) struct Import {
    pub(super) members: Members,
    pub(super) end: End,
    pub(super) document: Document,
    /// Sentences for people about results that they may not expect.
    pub(super) notes: Vec<String>,
}

impl Import {
    pub(super) fn read(file: &OsStr) -> Result<Self, Failure> {
        if let Some(why) = interrupted_compaction(file) {
            return Err(Failure::new(why));
        }
        let mut input = Input::of_any_kind(file)?;
        if let Some(what) = other_file_type(input.head()) {
            return Err(Failure::at(file, format!("this is {what}")));
        }
        let mut members = Members::new();
        let end = serf_crate::for_each(&mut input, |offset, len, record| {
            if size::limit().check_nodes(members.nodes()).is_ok() {
                members.record(offset, len, &record);
            }
        });
        let end = size::limit().check_nodes(members.nodes()).and(end);
        let end = end.map_err(|error| input.failure(error))?;
        if members.records == 0 && end.ending != Ending::Whole {
            return Err(no_record(file, end));
        }
        if let Some(finding) = ending(end) {
            members.find(finding);
        }
        let document = members.document().map_err(|error| Failure::at(file, error))?;
        Ok(Self { members, end, document, notes: Vec::new() })
    }

    pub(super) fn note(&mut self, args: &Args) {
        let (moved, left_out) = self.members.moved();
        if left_out > 0 {
            let moved: Vec<_> =
                moved.iter().map(|(name, addr)| format!("{name} at {addr}")).collect();
            self.notes.push(format!(
                "some nodes have several addresses; the last one was imported, and {left_out} left out: {}",
                moved.join(", ")
            ));
        }
        let state = self.document.state(true);
        let is_there = |name: &OsString| {
            state.alive().any(|(known, _)| known.as_bytes() == name.as_encoded_bytes())
        };
        match &args.node {
            None if !state.is_empty() => self.notes.push(
                "add --node NAME with the agent's own name, so that it does not contact itself"
                    .to_owned(),
            ),
            Some(name) if !is_there(name) => {
                self.notes.push(format!("{} is not in FILE; check --node", shown_path(name)));
            }
            _ => {}
        }
    }

    pub(super) fn verdict(&self) -> Verdict {
        let torn = matches!(self.end.ending, Ending::Torn(_));
        match self.members.findings_total - u64::from(torn) {
            0 if torn => Verdict::Torn,
            0 => Verdict::Clean,
            _ => Verdict::Damaged,
        }
    }
}

/// Finds the file that an interrupted compaction has left, and explains it.
///
/// The crate removes the old file before it renames the new one, whose name has the extension `compact` instead.
fn interrupted_compaction(file: &OsStr) -> Option<String> {
    let path = Path::new(file);
    let orphan = path.with_extension("compact");
    let is_missing = file != "-" && !path.exists() && orphan.is_file();
    is_missing.then(|| {
        let (file, orphan) = (shown_path(file), shown_path(orphan));
        format!(
            "{file}: there is no such file, but an interrupted compaction has left {orphan}; import that file"
        )
    })
}

/// Returns the type of a file that does not come from the `serf` crate, to complete the sentence "this is …".
fn other_file_type(head: &[u8]) -> Option<String> {
    if !matches!(serf_crate::first(head), Err(Stop::Fault(_))) {
        return None;
    }
    if let Some(what) = file_type::recognise(head) {
        return Some(what.to_owned());
    }
    let is_record = |record: &Record<'_>| !matches!(record, Record::Comment(_));
    let is_text = Lines::new(head).any(|line| line.record().is_ok_and(|record| is_record(&record)));
    is_text.then(|| {
        "a text snapshot of Serf, Consul, Nomad or snapshot-io, which needs no import; `serfsnap inspect` shows what \
         it contains"
            .to_owned()
    })
}

fn no_record(file: &OsStr, end: End) -> Failure {
    let file = shown_path(file);
    Failure::new(match end.ending {
        Ending::Damaged(fault) => {
            format!(
                "{file}: not a snapshot of the serf crate: at byte 0 is {fault}; name another file"
            )
        }
        _ => format!(
            "{file}: no complete record: its {} are the beginning of one",
            count(end.rest, "byte")
        ),
    })
}

/// Reports the bytes at the end of the file that belong to no whole record.
fn ending(end: End) -> Option<Finding> {
    let End { offset, rest: len, ending } = end;
    let (kind, meaning) = match ending {
        Ending::Whole => return None,
        Ending::Torn(tag) => (
            "torn",
            format!("incomplete record ({}); the file ends within it", serf_crate::kind(tag)),
        ),
        Ending::Damaged(fault) => {
            ("damaged", format!("{fault}; the rest of the file is unreadable"))
        }
    };
    Some(Finding { offset, len, kind, meaning })
}
