//! `recover --undo`: makes one data directory as it was before a recovery, or refuses.
//!
//! Each server is undone alone, often on a machine of its own, and yet all must come to the same decision.
//! So every server of a plan gets a journal, also one without a step, and the kind of the plan decides:
//!
//! - A plan with a `peers.json`, `--back-to` or `--any-order` may begin a new history, and every server keeps its whole `raft`.
//!   All can return to the old history at any time.
//!   For example, s1 is recovered alone, and the wiped s3 then fetches its log.
//!   The undo gives s1 its old log, and leaves s3 empty again.
//! - Any other plan continues the history, and copies no log. It can be undone only until Raft runs again.
//!   For example, the damaged log of s3 moves away, and s3 then fetches and confirms new entries.
//!   With its old files, s3 would forget what it has confirmed, while s1 and s2 cannot go back.
//!
//! The journal is marked before the first change, and renamed after the last.
//! In between, no other command accepts the directory, and the undo can be repeated.

use std::io::{self, Write};
use std::path::Path;

use cluster_recovery::read::{self, DirectoryError};
use cluster_recovery::{Facts, Log};
use serfsnap_analysis::recovery::LongLists;
use serfsnap_analysis::recovery::journal::Journal;
use serfsnap_analysis::recovery::undo_record::{Record, undo_command};
use serfsnap_files::failure::{Cause, Failure, Outcome, printed};
use serfsnap_files::layout::{JOURNAL, is_undo_data};
use serfsnap_files::output::escape::{shown, shown_path};
use serfsnap_files::output::stdio::Out;
use serfsnap_files::system::files::canonicalize;
use serfsnap_files::write::{DataDirectory, refuse_if_open};

/// Undoes the recovery that has this folder. Without `writes`, it only makes the checks.
pub(super) fn run(given: &Path, writes: bool, assume_stopped: bool) -> Outcome {
    let label = shown_path(given);
    let refused = |why: Cause| Failure::at(given, why).context("not undone");
    let folder = canonicalize(given).map_err(|error| refused(error.into()))?;
    let all = folder.parent().filter(|all| is_undo_data(all) && folder.is_dir());
    let Some(path) = all.and_then(Path::parent) else {
        return Err(refused(
            "this is not a recovery folder; name a folder in DIR/serfsnap-recover/".into(),
        ));
    };
    let mut directory = DataDirectory::lock(path, [].iter())?;
    directory.resume(&folder);
    if !folder.join(JOURNAL).try_exists().map_err(|error| refused(error.into()))? {
        return say(&format!("Nothing to undo: {label} is already undone, or changed nothing"), 0);
    }
    let mut journal =
        Journal::newest(path)?.ok_or_else(|| refused("its journal is not a file".into()))?;
    if journal.folder != folder {
        let newer = undo_command(&journal.folder);
        return Err(refused(format!("a newer recovery must be undone first: `{newer}`").into()));
    }
    let record = journal.undo.clone().map_or_else(|| Record::of_script(&folder), Ok);
    let record = record.map_err(|error| refused(error.into()))?;

    let now = present_facts(path).map_err(refused)?;
    if now.is_running {
        return Err(refused("an agent still runs here; stop it first".into()));
    }
    if let Some(product) = now.product.filter(|_| !assume_stopped) {
        refuse_if_open(&path.join(now.path(product, product.snapshot())))?;
    }
    check(&journal, &record, &directory, path, &now).map_err(refused)?;
    if !writes {
        return say(&format!("{label} can be undone; add --yes to do it"), 1);
    }

    let advice = advice(&journal, &now);
    journal.undo = Some(Record { is_begun: true, ..record.clone() });
    directory.write_journal(&journal.to_bytes(&LongLists::default())?)?;
    let stopped = |file: &Path, error: io::Error| {
        Failure::at(file, error)
            .advice("start no agent yet: remove the cause, and run the undo again")
    };
    for kept in &record.files {
        directory.put_back(kept).map_err(|error| stopped(&path.join(&kept.file), error))?;
    }
    directory.retire_journal().map_err(|error| stopped(&folder.join(JOURNAL), error))?;
    say(&format!("Undone: {label}, which now has the replaced files as NAME.undone\n{advice}"), 0)
}

/// Says why the old files of a stopped agent cannot be put back, or must not be.
fn check(
    journal: &Journal,
    record: &Record,
    directory: &DataDirectory,
    path: &Path,
    now: &Facts,
) -> Result<(), Cause> {
    let mut is_complete = true;
    for kept in &record.files {
        let file = shown(kept.file.as_bytes());
        let has_backup =
            directory.has_backup(kept).map_err(|error| Failure::at(&kept.file, error))?;
        // An undo uses up the backups, and an interrupted recovery has not moved every file yet.
        if kept.existed && !has_backup && !record.is_begun {
            if journal.after.is_some() {
                return Err(format!("the copy of {file} is missing").into());
            }
            is_complete = false;
        }
    }
    if record.keeps_logs && is_complete {
        return Ok(());
    }
    let gone_on = |server: &str| {
        format!(
            "{server} has run since, and this recovery has no copy of every server's log; old files do not fit a \
             cluster that has moved on, so run `serfsnap doctor` on all servers instead"
        )
    };
    if has_run(journal, now) {
        let way_out = if record.is_begun { ", after you have moved this folder away" } else { "" };
        return Err((gone_on("this server") + way_out).into());
    }
    // A copy of a directory does not belong to the neighbours of the original, and a begun undo must end.
    if record.is_begun || record.keeps_logs || Path::new(&journal.before.directory) != path {
        return Ok(());
    }
    for other in record.neighbours.iter().map(Path::new) {
        let theirs = Journal::newest(other)?;
        if let Some(theirs) = theirs.filter(|theirs| theirs.plan == journal.plan)
            && has_run(&theirs, &present_facts(other)?)
        {
            return Err(gone_on(&shown_path(other)).into());
        }
    }
    Ok(())
}

/// Returns whether Raft has run in a directory since its recovery began.
fn has_run(journal: &Journal, now: &Facts) -> bool {
    let is_undoing = journal.undo.as_ref().is_some_and(|record| record.is_begun);
    if let Some(after) = journal.after.as_ref().filter(|_| !is_undoing) {
        // A server without entries may still have voted. It creates `peers.info` at its first start.
        return now.raft != after.raft || (now.has_peers_info && !after.has_peers_info);
    }
    // Halfway, the log can be missing or lack a part. Only one that has advanced shows a run.
    let progress = |facts: &Facts| facts.log().map(|log| (log.current_term, log.last));
    let known = [Some(&journal.before), journal.after.as_ref()];
    progress(now).is_some() && known.into_iter().flatten().all(|old| progress(old) != progress(now))
}

fn present_facts(path: &Path) -> Result<Facts, Cause> {
    match read::directory(path, None) {
        // An interrupted undo may have moved all files of the agent.
        Err(DirectoryError::NoAgent) => Ok(Facts::default()),
        facts => facts.map_err(|error| {
            let words = shown(error.to_string().as_bytes());
            Failure::new(error).in_other_words(words).into()
        }),
    }
}

/// Says what remains. A server that has joined after the recovery has no journal, and only the log names it.
fn advice(journal: &Journal, now: &Facts) -> String {
    let general = "Undo it on all servers, and run `serfsnap doctor` on them before you start any";
    let servers = now.log().filter(|_| has_run(journal, now)).into_iter().flat_map(Log::servers);
    let others = servers.filter(|server| now.id.as_ref() != Some(&server.id));
    let others: Vec<_> = others.map(|server| shown(server.address.as_bytes())).collect();
    if others.is_empty() {
        return general.to_owned();
    }
    format!(
        "{general}\nThe recovered cluster also had {}; if one has no folder of this recovery, move its raft folder away",
        others.join(", ")
    )
}

fn say(text: &str, code: u8) -> Outcome {
    let mut out = Out::new();
    printed(out.say(text).and_then(|()| out.flush()), code)
}
