//! Reads the files of a fleet in parallel.
//!
//! Only the owner, the clocks and a set of node numbers are kept of each file, and each different node is stored once.

use std::num::NonZero;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::thread;

use serfsnap_files::failure::Failure;
use serfsnap_files::layout;
use serfsnap_files::limits::allows_threads;
use serfsnap_files::output::progress::Progress;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::reading::Reading;
use serfsnap_files::snapshot::rules::{Reader, Rules};
use snapshot_engine::{Clocks, Report};

use crate::diagnosis::fault::{self, Fault};
use crate::diagnosis::owner::{Owner, Shared, SharedByPool};
use crate::diagnosis::pool::Pool;
use crate::diagnosis::{misread, startup};
use crate::fleet::agents::{HEAD, Image};
use crate::fleet::nodes::{Ids, NodeInterner, Nodes};
use crate::fleet::paths::Source;
use crate::parallel;

/// Maximum number of threads; more would not make the disks faster.
const MAX_READERS: usize = 8;

/// The contents of all files.
pub(crate) struct Readings {
    /// In the order of the sources; `None` for files in directories that are no snapshots.
    pub files: Vec<Option<Result<Facts, Failure>>>,
    pub nodes: Nodes,
}

/// The data that is kept of a file.
pub(crate) struct Facts {
    pub owner: Owner,
    /// The pool, if the file name or the ports show it.
    pub pool: Option<Pool>,
    pub alive: Ids,
    /// The alive nodes that the agent can read, if it loses others until its file is repaired.
    pub(crate) dialled: Option<Ids>,
    /// Empty unless agents contact failed nodes.
    pub failed: Ids,
    /// The alive nodes with `rejoin_after_leave`, if the agent left and does not have that setting.
    pub rejoining: Option<Ids>,
    /// Whether the log has removed a node.
    pub(crate) has_removed_nodes: bool,
    pub clocks: Clocks,
    pub report: Report,
    /// The line of its leave, if the agent does not rejoin afterwards.
    pub left_at: Option<u64>,
    pub image: Option<Image>,
    pub(crate) faults: Vec<Fault>,
    /// Whether the file can be read again.
    pub is_regular: bool,
}

/// Reads all files.
pub(super) fn read(
    sources: &[Source],
    shared: &SharedByPool,
    rules: Rules,
    with_failed: bool,
) -> Readings {
    let interner = NodeInterner::default();
    let total = sources.iter().map(|source| source.size).sum();
    let progress = Mutex::new(Progress::new(Some(total)));
    let files = map_in_parallel(sources, |source| {
        let found = read_one(source, shared.of(&source.path), rules, with_failed, &interner);
        let size = usize::try_from(source.size).unwrap_or(usize::MAX);
        progress.lock().unwrap_or_else(PoisonError::into_inner).advance(size);
        found.transpose()
    });
    Readings { files, nodes: interner.finish() }
}

/// Applies a function to all items on several threads, and returns the results in the order of the items.
pub(crate) fn map_in_parallel<T: Sync, R: Send>(
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    if !allows_threads() {
        return items.iter().map(work).collect();
    }
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    parallel::map(items, cores.min(MAX_READERS), work)
}

fn read_one(
    source: &Source,
    shared: &Shared,
    rules: Rules,
    with_failed: bool,
    interner: &NodeInterner,
) -> Result<Option<Facts>, Failure> {
    // A directory has many other files, but one with the name of an agent's snapshot must be one.
    let may_skip = source.found && !layout::is_agents(&source.path);
    let mut input = if may_skip {
        let Some(input) = Input::open_if_snapshot(&source.path)? else { return Ok(None) };
        input
    } else {
        // Serf's library reads any file, which only a file on the command line deserves.
        let reader = if source.found { Reader::Ours } else { rules.reader };
        Input::open(source.path.as_os_str(), reader)?
    };
    input.silence();
    let head: Vec<u8> = input.first(HEAD)?.into();
    let argument = FileArgument { node: source.node.as_deref(), path: &source.path };
    let (reading, misread) = misread::read(&mut input, argument, shared, rules)?;
    let Reading { state, report, rejoining, .. } = &reading;
    if may_skip && !(report.is_snapshot() && may_be_meant(&source.path, report)) {
        return Ok(None);
    }
    if source.found && !report.is_snapshot() {
        return Err(Failure::at(
            &source.path,
            "this file has no records, so it was probably overwritten and its agent knows no peers; restore \
                 a backup, or remove the file and join the agent to a member by hand",
        ));
    }

    let owner = startup::owner(argument, shared, &reading);
    // An unmodified agent knows no failed nodes.
    let has_failed = with_failed && misread.is_none();
    let dialled = misread.as_ref().map(|misread| {
        let alive = state.alive().map(|(name, addr)| (name.as_bytes(), addr.as_bytes()));
        interner.numbers_of(alive.filter(|(name, _)| !misread.lost.contains(*name)))
    });
    let left_at = report.left_at.filter(|_| report.left && !rules.rejoins());
    Ok(Some(Facts {
        image: Image::new(&head, &owner),
        faults: fault::poisoned(argument, rules, &reading)
            .into_iter()
            .chain(misread.map(|misread| misread.fault))
            .collect(),
        owner,
        pool: startup::pool(argument, &reading),
        alive: interner.alive(state),
        dialled,
        failed: if has_failed { interner.failed(state) } else { Ids::new(Vec::new()) },
        clocks: state.clocks(),
        rejoining: left_at.map(|_| interner.alive(rejoining.as_ref().unwrap_or(state))),
        has_removed_nodes: reading.has_removed_nodes,
        left_at,
        is_regular: input.is_regular(),
        report: reading.report,
    }))
}

/// Returns whether a file from a directory is probably a snapshot: it has records or a seal, or the name says so.
fn may_be_meant(path: &Path, report: &Report) -> bool {
    let named = path.file_name().is_some_and(|name| name.to_string_lossy().contains("snap"));
    report.records > 0 || report.is_sealed() || named
}
