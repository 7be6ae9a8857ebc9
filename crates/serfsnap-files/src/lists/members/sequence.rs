//! Reads a sequence of member lists, and returns each as soon as it is complete.

use std::collections::{HashSet, VecDeque};
use std::io;
use std::time::Duration;

use agent_client::members::{Member, Product};

use super::json;
use super::list::{MemberList, Problem, USE};
use super::table::{self, Titles};
use crate::limits::{DOCUMENT_BYTES, LINE_BYTES, MIB};
use crate::lists::encoding::with_cause;
use crate::lists::pasted::{Remarks, has_colours, is_prompt, visible_bytes};
use crate::lists::source::Source;
use crate::lists::stream::{Piece, Stream};
use crate::output::escape::shown_start;

/// How long to wait for the next row of a table.
///
/// A table has no end mark, but programs print it without pauses, so after this time it is complete.
const PAUSE: Duration = Duration::from_millis(500);

/// The member lists of a text, in JSON or as tables.
pub struct MemberLists<S> {
    stream: Stream<S>,
    /// The table that is being read.
    table: Option<Table>,
    /// Results that were not returned yet, each with the number of lines up to its end.
    found: VecDeque<(u64, Next)>,
    settled: u64,
    /// An error was reported, and no list has begun since. Further errors are not reported.
    is_lost: bool,
    /// The tables of this text have titles, so rows without titles continue a table.
    has_titles: bool,
    remarks: Remarks,
}

/// What comes next in a text.
#[derive(Debug)]
pub enum Next {
    /// A list, and the line in which it begins.
    List(u64, MemberList),
    Bad(Problem),
    /// Lines without meaning.
    Nothing,
}

#[derive(Debug, Default)]
struct Table {
    first_line: u64,
    bytes: usize,
    titles: Option<Titles>,
    list: MemberList,
    /// The names in a table without titles. A repeated name begins the next table.
    names: HashSet<Vec<u8>>,
    /// The last line was empty.
    after_blank: bool,
}

/// A parsed piece of the text.
enum Step {
    Json(Result<MemberList, (u64, String)>),
    Titles(Titles),
    Row(usize, Member),
    /// An empty line or a remark. It does not end a table, because standard error can arrive between the rows.
    Blank,
    /// The prompt of a shell, which was copied with the output of its command.
    Prompt,
    /// Not a member list. The line is given if it is not the first of the piece.
    Bad(Option<u64>, String),
    Quiet,
    End,
}

impl<S: Source> MemberLists<S> {
    pub fn new(source: S) -> Self {
        Self {
            stream: Stream::new(source, DOCUMENT_BYTES),
            table: None,
            found: VecDeque::new(),
            settled: 0,
            is_lost: false,
            has_titles: false,
            remarks: Remarks::default(),
        }
    }

    /// Reports a long line without waiting for its end, for callers that stop at the first problem.
    pub(super) fn without_skipping(self) -> Self {
        Self { stream: self.stream.without_skipping(), ..self }
    }

    /// Returns the number of lines whose results were all returned.
    pub const fn settled_lines(&self) -> u64 {
        self.settled
    }

    /// Returns what comes next, or nothing at the end.
    pub fn next(&mut self) -> io::Result<Option<Next>> {
        loop {
            if let Some((lines, next)) = self.found.pop_front() {
                self.settled = lines;
                return Ok(Some(next));
            }
            let step = self.step()?;
            let is_end = matches!(step, Step::End);
            self.take(step);
            if is_end && self.found.is_empty() {
                return Ok(None);
            }
        }
    }

    fn step(&mut self) -> io::Result<Step> {
        let patience = (self.table.is_some() || self.is_lost).then_some(PAUSE);
        let none = Titles::default();
        let titles = self.table.as_ref().and_then(|table| table.titles.as_ref()).unwrap_or(&none);
        Ok(match self.stream.piece(patience)? {
            Piece::Json(text) => Step::Json(json::list(text)),
            Piece::BadJson(line, why) => {
                Step::Bad(Some(line), format!("broken JSON at {why}; create the list again"))
            }
            Piece::TooLong => Step::Bad(None, too_long(DOCUMENT_BYTES)),
            Piece::Line(line) if line.len() > LINE_BYTES => Step::Bad(None, too_long(LINE_BYTES)),
            Piece::Quiet => Step::Quiet,
            Piece::End => Step::End,
            Piece::Line(line) => {
                // A name may have any bytes, so a line is cleaned only if it is no row as it is, or has colours.
                match table::row(line, titles) {
                    Some(row) if !has_colours(&String::from_utf8_lossy(line)) => {
                        Step::Row(line.len(), row)
                    }
                    _ => Step::of_text(&visible_bytes(line), titles, &mut self.remarks),
                }
            }
        })
    }

    fn take(&mut self, step: Step) {
        let line = self.stream.first_line();
        match step {
            Step::Json(read) => {
                self.end_table(line - 1);
                self.has_titles = false;
                match read {
                    Ok(list) => {
                        self.is_lost = false;
                        self.found(Next::List(line, list));
                    }
                    Err(_) if self.is_lost => self.found(Next::Nothing),
                    Err((at, why)) => self.found(Next::Bad(Problem { line: line + at, why })),
                }
            }
            Step::Titles(titles) if !titles.has_status() => {
                let why = "the table has no column `Status`; leave out -detailed".to_owned();
                self.lose(Problem { line, why });
            }
            Step::Titles(titles) => {
                self.end_table(line - 1);
                self.is_lost = false;
                let list =
                    MemberList { product: titles.product, is_whole: true, ..MemberList::default() };
                let titles = Some(titles);
                self.table = Some(Table { first_line: line, titles, list, ..Table::default() });
            }
            Step::Row(..) if self.is_lost => self.found(Next::Nothing),
            Step::Row(len, row) => self.row(line, len, row),
            Step::Blank => match &mut self.table {
                Some(table) => table.after_blank = true,
                None => self.found(Next::Nothing),
            },
            Step::Prompt => {
                self.end_table(line - 1);
                self.found(Next::Nothing);
            }
            Step::Bad(at, why) => self.lose(Problem { line: at.unwrap_or(line), why }),
            Step::Quiet => {
                self.end_table(self.stream.lines());
                self.is_lost = false;
            }
            Step::End => {
                if let Some(table) = &mut self.table {
                    // A signal may have cut off the rest.
                    table.list.is_whole &= !self.stream.is_interrupted();
                }
                self.end_table(self.stream.lines());
            }
        }
    }

    fn row(&mut self, line: u64, len: usize, row: Member) {
        let again = |table: &Table| table.titles.is_none() && table.names.contains(&row.name);
        let is_next = self.table.as_ref().is_some_and(again);
        if is_next {
            self.end_table(line - 1);
        }
        // Only a pause shows for certain where a table without titles begins.
        let is_whole = !is_next && !self.has_titles;
        let product = if self.has_titles { None } else { Some(Product::Serf) };
        let table = self.table.get_or_insert_with(|| Table {
            first_line: line,
            list: MemberList { product, is_whole, ..MemberList::default() },
            ..Table::default()
        });
        table.bytes += len;
        table.after_blank = false;
        if table.titles.is_none() {
            table.names.insert(row.name.clone());
        }
        table.list.members.push(row);
        if table.bytes > DOCUMENT_BYTES {
            self.lose(Problem { line, why: format!("the table is {}", too_long(DOCUMENT_BYTES)) });
        }
    }

    /// Returns the table that is being read.
    fn end_table(&mut self, lines: u64) {
        if let Some(Table { first_line, titles, list, .. }) = self.table.take() {
            self.has_titles |= titles.is_some();
            self.found.push_back((lines, Next::List(first_line, list)));
        }
    }

    /// Reports once that the text is not a list, and drops a table with such a line in it.
    fn lose(&mut self, problem: Problem) {
        if self.table.as_ref().is_some_and(|table| table.after_blank) {
            self.end_table(problem.line - 1);
        }
        self.table = None;
        let is_known = std::mem::replace(&mut self.is_lost, true);
        self.found(if is_known { Next::Nothing } else { Next::Bad(problem) });
    }

    fn found(&mut self, next: Next) {
        self.found.push_back((self.stream.lines(), next));
    }
}

impl Step {
    fn of_text(line: &[u8], titles: &Titles, remarks: &mut Remarks) -> Self {
        let text = &*String::from_utf8_lossy(line);
        match (Titles::parse(line), table::row(line, titles)) {
            (_, Some(row)) => Self::Row(line.len(), row),
            (Some(titles), None) => Self::Titles(titles),
            (None, None) if text.trim().is_empty() || remarks.is_remark(text) => Self::Blank,
            (None, None) if is_prompt(text) => Self::Prompt,
            (None, None) => Self::Bad(None, with_cause(why_no_member(line), line)),
        }
    }
}

fn too_long(max_bytes: usize) -> String {
    format!("longer than {} MiB; {USE}", max_bytes / MIB)
}

fn why_no_member(line: &[u8]) -> String {
    if line.trim_ascii_start().starts_with(b"<") {
        return "this is a web page, not a member list; get `/v1/agent/members` from the agent \
            itself, not from a proxy or its user interface"
            .to_owned();
    }
    format!("not a member with address and status: {}; {USE}", shown_start(line))
}

#[cfg(test)]
mod tests;
