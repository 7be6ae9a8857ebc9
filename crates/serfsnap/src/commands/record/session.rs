//! Reads input and records it.

use std::collections::HashSet;
use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use agent_client::members::Product;
use serfsnap_files::failure::{self, Failure, Outcome};
use serfsnap_files::limits::EVENT_BYTES;
use serfsnap_files::lists::members::{MemberList, MemberLists, Next};
use serfsnap_files::lists::stdin::Stdin;
use serfsnap_files::lists::stream::{Piece, Stream};
use serfsnap_files::output::escape::{count, names, shown_path};
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::write::AgentFile;
use snapshot_engine::{Cause, Event, InvalidEvent, Name, Policy, Position, Warning};
use snapshot_io::{Health, Options, Recovery, Snapshotter};

use crate::commands::record::ack::Acks;
use crate::commands::record::events;
use crate::commands::record::events::objects::{Found, Objects};
use crate::commands::record::member::Recorder;
use crate::commands::record::quota::{MAX_MESSAGES, Quota};
use crate::commands::record::roster;
use crate::commands::record::rpc::Log;

/// Time limit for writing the last records.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// Time limit for printing the last reports of a closed log. They take longer only if standard error is blocked.
const REPORTS_TIMEOUT: Duration = Duration::from_secs(5);

/// An open log and the state of its input.
pub(crate) struct Session {
    path: PathBuf,
    policy: Policy,
    log: Snapshotter,
    reports: Reports,
    /// The position after all recorded events.
    position: Position,
    bad: u64,
    quota: Quota,
    /// The last message about a list; it is not repeated.
    complaint: String,
    acks: Option<Acks>,
}

/// A channel that ends when a log is closed, and its thread has printed the last report.
struct Reports(Receiver<Infallible>);

impl Session {
    pub(crate) fn open(path: &Path, policy: Policy, assume_stopped: bool) -> Result<Self, Failure> {
        let (log, reports) = open(path, &policy, assume_stopped)?;
        Ok(Self {
            path: path.to_owned(),
            policy,
            log,
            reports,
            position: Position::default(),
            bad: 0,
            quota: Quota::default(),
            complaint: String::new(),
            acks: None,
        })
    }

    /// Records events until the input ends. Several objects may share a line, and one may span several lines.
    pub(crate) fn record_events(&mut self, stdin: Stdin) -> io::Result<()> {
        let mut lines = Stream::new(stdin, EVENT_BYTES);
        let mut objects = Objects::new();
        loop {
            let piece = lines.line()?;
            let is_end = piece == Piece::End;
            match piece {
                Piece::End => objects.end(|found| self.record_event(found)),
                Piece::Line(line) => {
                    // The line number is available only after the line is no longer borrowed, hence the copy.
                    let line = line.to_vec();
                    objects.line(lines.first_line(), &line, |found| self.record_event(found));
                }
                _ => self.record_event(Found::TooLarge(lines.first_line())),
            }
            if !objects.is_open() {
                self.note_recorded(lines.lines());
            }
            if is_end {
                return Ok(());
            }
        }
    }

    fn record_event(&mut self, found: Found<'_>) {
        let (line, outcome) = match found {
            Found::Object(line, text) => (line, events::record_object(text, self)),
            Found::Other(line, _) => (line, Err("not a JSON object".to_owned())),
            Found::TooLarge(line) => (line, Err(format!("longer than {EVENT_BYTES} bytes"))),
        };
        self.note(&place(line), false, outcome);
    }

    /// Records the changes of each member list until the input ends.
    pub(crate) fn record_lists(&mut self, stdin: Stdin) -> io::Result<()> {
        let mut lists = MemberLists::new(stdin);
        while let Some(next) = lists.next()? {
            match next {
                Next::List(line, list) => self.record_list(&place(line), &list),
                Next::Bad(problem) => self.note(&place(problem.line), true, Err(problem.why)),
                Next::Nothing => {}
            }
            self.note_recorded(lists.settled_lines());
        }
        Ok(())
    }

    fn record_list(&mut self, place: &str, list: &MemberList) {
        let recorded = roster::record_list(&list.members, &HashSet::new(), list.is_whole, self);
        if !recorded.missing.is_empty() {
            let why = match list.product {
                Some(Product::Consul) => "Consul hides members that a token may not read; ",
                _ => "",
            };
            print_error(&format_args!(
                "{place}: missing from the list, and kept as failed: {}; {why}only members that are listed as `left` are removed",
                names(&recorded.missing),
            ));
        }
        self.note(place, true, recorded.outcome);
    }

    /// Prints acknowledgements from now on.
    pub(crate) fn acknowledge(&mut self) -> Result<(), Failure> {
        let acks = Acks::start(self.log.clone()).map_err(|error| {
            Failure::new(error)
                .context("cannot start a thread for --ack")
                .advice("raise the limit of processes")
        })?;
        self.acks = Some(acks);
        Ok(())
    }

    fn note_recorded(&self, lines: u64) {
        if let Some(acks) = &self.acks {
            acks.note_recorded(lines, self.position);
        }
    }

    /// Closes the log, even if reading the input failed.
    pub(crate) fn close(self, recorded: Result<(), Failure>) -> Outcome {
        report_left_out(self.quota.left_out());
        let closed = close(&self.path, self.log, &self.reports);
        let acked = self.acks.map_or(Ok(()), Acks::finish);
        closed?;
        recorded?;
        failure::printed(acked, u8::from(self.bad > 0))
    }

    /// Reports an error. Messages about lists are reported only if they differ from the last one.
    fn note(&mut self, place: &str, repeats: bool, outcome: Result<(), String>) {
        let why = outcome.err().unwrap_or_default();
        if !why.is_empty() {
            self.bad += 1;
            if !repeats || why != self.complaint {
                report_left_out(self.quota.renew(Instant::now()));
                match self.quota.count() {
                    ..=MAX_MESSAGES => print_error(&format_args!("{place}: {why}")),
                    _ if self.quota.left_out() == 1 => print_error(&format_args!(
                        "{place}: more than {MAX_MESSAGES} errors, so the next ones are only counted; check the program that writes the input"
                    )),
                    _ => {}
                }
            }
        }
        if repeats {
            self.complaint = why;
        }
    }
}

impl Recorder for Session {
    fn record(&mut self, event: Event<'_>) -> Result<(), InvalidEvent> {
        self.policy.admit(&event)?;
        let position = self.log.record(event);
        // The log ignores events after a leave. Their lines are acknowledged with it, as bad lines are.
        if position.dropped().is_none() {
            self.position = position;
        }
        Ok(())
    }

    fn is_alive(&self, name: Name<'_>) -> bool {
        self.log.with_state(|state| state.addr_of(name).is_some())
    }

    fn alive_without(&self, holds: &dyn Fn(&[u8]) -> bool) -> Vec<Vec<u8>> {
        self.log.with_state(|state| {
            let others = state.alive().map(|(name, _)| name.as_bytes()).filter(|name| !holds(name));
            others.map(<[u8]>::to_vec).collect()
        })
    }
}

impl Log for Session {
    fn note(&mut self, place: &str, repeats: bool, outcome: Result<(), String>) {
        Self::note(self, place, repeats, outcome);
    }

    fn begin_again(&mut self) -> Result<(), Failure> {
        // Any handle that remains would keep the file locked.
        let log = std::mem::replace(&mut self.log, Snapshotter::in_memory());
        close(&self.path, log, &self.reports)?;
        // The check for a running agent was made at the start.
        (self.log, self.reports) = open(&self.path, &self.policy, true)?;
        self.position = Position::default();
        Ok(())
    }
}

fn place(line: u64) -> String {
    format!("line {line} of the input")
}

fn report_left_out(errors: u64) {
    if errors > 0 {
        print_error(&format_args!("{} in the input, not shown", count(errors, "more error")));
    }
}

/// Closes the log and waits until all records are durable, and all reports are printed.
fn close(path: &Path, log: Snapshotter, reports: &Reports) -> Result<(), Failure> {
    let closed = log.close().wait(CLOSE_TIMEOUT);
    let _ = reports.0.recv_timeout(REPORTS_TIMEOUT);
    closed.map_err(|error| {
        let path = shown_path(path);
        Failure::new(error)
            .context(format!("{path}: the last records may be lost"))
            .advice("repair the disk, and record them again")
    })
}

fn open(
    path: &Path,
    policy: &Policy,
    assume_stopped: bool,
) -> Result<(Snapshotter, Reports), Failure> {
    let shown = shown_path(path);
    let had_problem = AtomicBool::new(false);
    let (is_reporting, reports) = mpsc::channel();
    let report_health = move |health: Health| {
        // The log drops both listeners together, and so ends the channel.
        let _is_reporting = &is_reporting;
        // Good health is reported only after a problem. A missing lock is reported at the start, and lasts.
        let is_good =
            health.stale.is_none() && health.warnings().all(|warning| warning == Warning::Unlocked);
        if had_problem.swap(!is_good, Ordering::Relaxed) || !is_good {
            print_error(&format_args!("{shown}: {health}"));
        }
    };
    let options = Options::from(policy.clone()).on_health(report_health);
    let shown = shown_path(path);
    let options = options.on_error(move |error| print_error(&format_args!("{shown}: {error}")));
    let (log, recovery) = AgentFile::continue_log(path, options, assume_stopped)?;
    let reports = Reports(reports);
    report_recovery(path, &recovery);
    let shown = shown_path(path);
    // An agent starts without its disk for the sake of its peers, but this command would record nothing.
    if log.health().stale == Some(Cause::NotWritable) {
        let written = log.sync().wait(CLOSE_TIMEOUT);
        if let Err(error) = written {
            let _ = close(path, log, &reports);
            return Err(Failure::new(error).context(format!("cannot write {shown}")));
        }
    }
    for warning in log.health().warnings().filter(|warning| *warning != Warning::Unlocked) {
        print_error(&format_args!("{shown}: {warning}"));
    }
    Ok((log, reports))
}

/// Reports what happened to the existing file.
fn report_recovery(path: &Path, recovery: &Recovery) {
    let (given, path) = (path, shown_path(path));
    if recovery.adopted_orphan {
        print_error(&format_args!(
            "{path}: an interrupted compaction has left only {path}.compact or {path}.rewrite; it is used instead"
        ));
    }
    if recovery.ignored_orphan.is_some() {
        print_error(&format_args!(
            "{path}: it starts empty, because {path}.compact is not a complete compaction of Serf; look at that file \
             with `serfsnap inspect`"
        ));
    }
    if let Some(aside) = &recovery.kept_aside {
        // The copy is beside the target of a link. Otherwise it is named as the user has named the file.
        let name = aside.file_name().filter(|_| !given.is_symlink());
        let aside = name.map_or_else(|| aside.clone(), |name| given.with_file_name(name));
        let aside = shown_path(&aside);
        let is_newer = recovery.kept_for == Some(snapshot_io::KeptFor::NewerFormat);
        let why =
            if is_newer { "has a newer format" } else { "has lines that are not valid records" };
        print_error(&format_args!("{path}: the existing file {why}, and is kept as {aside}"));
    }
    if let Some(first) = recovery.report.findings.first() {
        let total = count(recovery.report.findings_total, "finding");
        print_error(&format_args!(
            "{path}: {total} in the existing file, the first in line {} at byte {}: {}; it is rewritten with the recovered state, {} nodes alive",
            first.line, first.offset, first.kind, recovery.alive
        ));
    }
}
