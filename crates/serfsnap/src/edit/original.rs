//! The file before an edit.

use std::ffi::OsStr;

use serfsnap_analysis::departures::Departures;
use serfsnap_analysis::diagnosis::owner::Owner;
use serfsnap_analysis::diagnosis::pool::Pool;
use serfsnap_files::failure::{self, Failure};
use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::output::escape::{count, shown_path};
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::blocks::for_each_block;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::last_line;
use serfsnap_files::snapshot::rules::{REJOIN_SETTINGS, Reader, policy};
use serfsnap_files::snapshot::typos::unknown_port;
use snapshot_engine::{Document, DocumentReader, Mode, Report, State, Verdict};
use snapshot_format::{Addr, Name};
use snapshot_io::tools::read_document;

/// What an edit needs besides the state that our reader recovers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Needs {
    /// The state that Serf recovers, if the file is damaged.
    pub(crate) serf_state: bool,
    /// Whether it takes a file in which a later line lowers a sealed clock for Serf, but not for our reader.
    pub(crate) lowered_clock: bool,
}

/// The file before an edit, for both settings of `rejoin_after_leave`.
pub(crate) struct Original {
    /// What our reader recovers; a rewrite starts from it.
    pub(crate) document: Document,
    pub(crate) report: Report,
    /// The last line, if only its newline is missing.
    pub(crate) last_line: Option<Vec<u8>>,
    /// What Serf recovers, if it may differ.
    serf: Option<Document>,
    /// The nodes that later lines have removed.
    pub(crate) departures: Departures,
    /// The node that the file belongs to.
    pub(crate) owner: Owner,
    /// What to check before the agent contacts other nodes than before.
    pub(crate) join_condition: Option<&'static str>,
}

impl Original {
    pub(crate) fn read(
        argument: FileArgument<'_>,
        needs: Needs,
        takes_damage: impl Fn(&Report) -> bool,
    ) -> Result<Self, Failure> {
        let path = argument.path();
        let mut input = Input::open(path, Reader::Ours)?;
        let reader = |mode| DocumentReader::new(mode, &policy(false), random_seed());
        let mut hardened = reader(Mode::Hardened);
        let mut serf = needs.serf_state.then(|| reader(Mode::Serf));
        let mut departures = Departures::default();
        let is_unreadable = input.is_utf16();
        let decoder = for_each_block(&mut input, |block| {
            if let Some(serf) = &mut serf
                && !is_unreadable
            {
                serf.block(block.clone());
            }
            for line in block.lines {
                departures.line(&mut hardened, line, block.trust);
            }
            Ok(())
        })?;
        if let Some((name, host)) = hardened.node_with_unknown_port() {
            return Err(unknown_port(path, (name.as_bytes(), host.as_bytes())));
        }
        departures.add_ports(&hardened);
        let (document, report) = hardened.finish(decoder.torn());
        refuse(path, &report, takes_damage)?;
        let is_damaged = report.verdict() == Verdict::Damaged;
        let mut serf = serf.filter(|_| is_damaged).map(|serf| serf.finish(decoder.torn()).0);
        if !is_damaged && report.is_sealed() {
            serf = with_lowered_clock(path, &document, needs)?;
        }
        let owner = Owner::of_document(argument, &document, &report);
        let torn = decoder.torn();
        let last_line =
            torn.and_then(|torn| last_line::whole(torn.bytes, document.state(true), &report));
        let pool = Pool::of_file(argument.path, document.state(true));
        let join_condition = pool.and_then(|pool| pool.join_condition_for(argument.path));
        Ok(Self { document, report, last_line, serf, departures, owner, join_condition })
    }

    /// Returns the state that an unmodified agent recovers. All readers agree on the nodes of undamaged files.
    pub(crate) fn serf_state(&self, rejoin_after_leave: bool) -> &State {
        self.serf.as_ref().unwrap_or(&self.document).state(rejoin_after_leave)
    }

    pub(crate) fn is_damaged(&self) -> bool {
        self.serf.is_some()
    }
}

/// Returns what Serf recovers from a sealed file, if that has other clocks than `ours`. No finding shows this.
fn with_lowered_clock(
    path: &OsStr,
    ours: &Document,
    needs: Needs,
) -> Result<Option<Document>, Failure> {
    let mut input = Input::open(path, Reader::Ours)?;
    input.silence();
    let reader = DocumentReader::new(Mode::Serf, &policy(false), random_seed());
    let (serf, _) = read_document(&mut input, reader).map_err(|error| input.failure(error))?;
    let differs = |rejoins: &bool| serf.state(*rejoins).clocks() != ours.state(*rejoins).clocks();
    if !REJOIN_SETTINGS.iter().any(differs) {
        return Ok(None);
    }
    if needs.lowered_clock {
        return Ok(Some(serf));
    }
    let (repair, path) = (Command::new("serfsnap repair").file(path), shown_path(path));
    Err(Failure::new(format!(
        "{path}: a later line lowers a sealed clock, which only Serf, Consul and Nomad accept; run `{repair}` first, \
         which restores the sealed clock, and lower it with `serfsnap set-clock` if you meant to"
    )))
}

fn refuse(
    path: &OsStr,
    report: &Report,
    takes_damage: impl Fn(&Report) -> bool,
) -> Result<(), Failure> {
    if !report.is_snapshot() {
        return Err(failure::no_snapshot(path));
    }
    if report.verdict() != Verdict::Damaged || takes_damage(report) {
        return Ok(());
    }
    let (repair, path) = (Command::new("serfsnap repair").file(path), shown_path(path));
    let findings = count(report.findings_total, "finding");
    let place = report.findings.first().map_or_else(String::new, |first| {
        format!(", the first in line {} at byte {} ({})", first.line, first.offset, first.kind)
    });
    Err(Failure::new(format!(
        "{path}: the file is damaged: {findings}{place}; run `{repair}` first, which shows and repairs the damage"
    )))
}

/// Returns the alive and failed nodes for both settings of `rejoin_after_leave`, so most of them twice.
pub(crate) fn all_nodes(document: &Document) -> impl Iterator<Item = (Name<'_>, Addr<'_>)> {
    REJOIN_SETTINGS.into_iter().flat_map(|rejoins| {
        let state = document.state(rejoins);
        state.alive().chain(state.failed().map(|(name, addr, _)| (name, addr)))
    })
}
