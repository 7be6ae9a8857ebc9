//! `recover --undo`: makes one data directory as it was before a recovery, or refuses.
//!
//! Every server of a plan gets a journal, also one without a step. `undo_loss` decides whether its undo needs consent.
//!
//! The journal is marked before the first change, and renamed after the last.
//! In between, no other command accepts the directory unless its server runs, and the undo can be repeated.

use std::io::{self, Write};
use std::path::Path;

use cluster_recovery::{Facts, Log};
use serde_json::json;
use serfsnap_analysis::recovery::LongLists;
use serfsnap_analysis::recovery::journal::Journal;
use serfsnap_analysis::recovery::progress::Progress;
use serfsnap_analysis::recovery::undo_loss::{Loss, Undo, present_facts};
use serfsnap_analysis::recovery::undo_record::{Record, undo_command};
use serfsnap_files::failure::{CODE, Cause, Failure, Outcome, printed};
use serfsnap_files::layout::{JOURNAL, is_undo_data};
use serfsnap_files::output::escape::{shown, shown_path};
use serfsnap_files::output::format::Format;
use serfsnap_files::output::json;
use serfsnap_files::output::stdio::{Out, Tone};
use serfsnap_files::system::files::canonicalize;
use serfsnap_files::write::{DataDirectory, refuse_if_open};

use super::Args;

/// Undoes the recovery that has this folder. Without `--yes`, it only makes the checks.
pub(super) fn run(given: &Path, args: &Args) -> Outcome {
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
        let text = format!("Nothing to undo: {label} is already undone, or changed nothing");
        return say(args, &text, true);
    }
    let journal =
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
    if let Some(product) = now.product.filter(|_| !args.assume_stopped) {
        refuse_if_open(&path.join(now.path(product, product.snapshot())))?;
    }
    let is_complete = check_copies(&journal, &record, &directory).map_err(refused)?;
    let undo = Undo { journal: &journal, record: &record, path, now: &now, is_complete };
    let loss = undo.loss().map_err(refused)?;
    if let Some(loss) = loss.as_ref().filter(|it| args.give_up_writes.as_ref() != Some(&it.consent))
    {
        return offer(args, given, loss);
    }
    if !args.yes {
        let cost =
            if loss.is_some() { ", which gives up the writes that it endangers" } else { "" };
        return say(args, &format!("{label} can be undone{cost}; add --yes to do it"), false);
    }

    put_back(&undo, &directory)?;
    let advice = advice(&journal, &now, loss.is_some());
    let text =
        format!("Undone: {label}, which now has the replaced files as NAME.undone\n{advice}");
    say(args, &text, true)
}

/// Undoes an interrupted recovery of a locked directory whose server has not run since, to make way for another plan.
pub(super) fn roll_back(
    journal: &Journal,
    path: &Path,
    directory: &mut DataDirectory,
) -> Result<(), Failure> {
    let failed = |why: Cause| {
        Failure::at(&journal.folder, why).context("this interrupted recovery cannot be undone")
    };
    let folder = canonicalize(&journal.folder).map_err(|error| failed(error.into()))?;
    directory.resume(&folder);
    // The journal in the plan may lack the long lists of nodes.
    let stored =
        Journal::newest(path)?.filter(|it| it.folder == journal.folder && it.after.is_none());
    let stored =
        stored.ok_or_else(|| failed("another command has changed it; run this again".into()))?;
    let record = stored.undo.as_ref().ok_or_else(|| failed("it lists no old files".into()))?;
    let now = present_facts(path).map_err(failed)?;
    let is_complete = check_copies(&stored, record, directory).map_err(failed)?;
    put_back(&Undo { journal: &stored, record, path, now: &now, is_complete }, directory)?;
    if present_facts(path).map_err(failed)?.raft != stored.before.raft {
        let why =
            "an interrupted recovery is now undone, but something else has changed the log since";
        return Err(Failure::at(path, why).advice("run `serfsnap facts` again on every machine"));
    }
    Ok(())
}

/// Returns whether the folder has every old file. Fails if one is missing for good, or must not be put back.
fn check_copies(
    journal: &Journal,
    record: &Record,
    directory: &DataDirectory,
) -> Result<bool, Cause> {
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
    Ok(is_complete)
}

/// Marks the journal, puts the old files back, and retires the journal.
fn put_back(undo: &Undo<'_>, directory: &DataDirectory) -> Result<(), Failure> {
    let mut journal = undo.journal.clone();
    if journal.has_run(undo.now) {
        journal.before_undo = Some(Progress::of(undo.now));
    }
    journal.undo = Some(Record { is_begun: true, ..undo.record.clone() });
    directory.write_journal(&journal.to_bytes(&LongLists::default())?)?;
    let stopped = |file: &Path, error: io::Error| {
        Failure::at(file, error)
            .advice("start no agent yet: remove the cause, and run the undo again")
    };
    for kept in &undo.record.files {
        directory.put_back(kept).map_err(|error| stopped(&undo.path.join(&kept.file), error))?;
    }
    directory.retire_journal().map_err(|error| stopped(&journal.folder.join(JOURNAL), error))
}

/// Says what remains. A server that has joined after the recovery has no journal, and only the log names it.
fn advice(journal: &Journal, now: &Facts, has_consent: bool) -> String {
    if !has_consent && journal.before_undo.is_none() {
        return "Undo it on the other servers only if none has started since the recovery\n\
                Run `serfsnap doctor` on all servers before you start any"
            .to_owned();
    }
    let general = "Undo it on all servers, and run `serfsnap doctor` on them before you start any";
    let servers = now.log().filter(|_| journal.has_run(now)).into_iter().flat_map(Log::servers);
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

/// Refuses an undo without the consent to this loss, and offers the command that has it.
fn offer(args: &Args, folder: &Path, loss: &Loss) -> Outcome {
    let text = format!("Not undone: {}", shown_path(folder));
    let outdated = if args.give_up_writes.is_some() {
        "; the given --give-up-writes is for another server, another recovery or an earlier state"
    } else {
        ""
    };
    let why = format!("{}{outdated}", loss.cause);
    let command = undo_command(folder).option("give-up-writes", loss.consent.as_bytes());
    let command = if args.assume_stopped { command.flag("assume-stopped") } else { command };
    let mut out = Out::new();
    let written = if args.shared.format == Format::Table {
        let keep = "Undo nothing, and ask `serfsnap doctor` with new facts of all servers";
        let heading = |title: &str| out.paint(Tone::Heading, title);
        let page = format!(
            "{}\n\n{}\n  {why}\n\n{}\n  {keep}\n\n{}",
            out.paint(Tone::Bad, &text),
            heading("Why"),
            heading("To keep the writes"),
            heading(&loss.condition)
        );
        page.lines().try_for_each(|line| out.say(line)).and_then(|()| writeln!(out, "  {command}"))
    } else {
        let offer = json!({ "conditions": [loss.condition], "command": command, "refusal": null });
        let row = json!({ "text": text, "done": false, "refusal": why, "offers": [offer] });
        json::line(&mut out, &row)
    };
    printed(written.and_then(|()| out.flush()), CODE)
}

/// Prints the result of an undo that is not refused. It exits with 1 unless the old files are in place.
fn say(args: &Args, text: &str, is_done: bool) -> Outcome {
    let mut out = Out::new();
    let written = if args.shared.format == Format::Table {
        out.say(text)
    } else {
        json::line(
            &mut out,
            &json!({ "text": text, "done": is_done, "refusal": null, "offers": [] }),
        )
    };
    printed(written.and_then(|()| out.flush()), u8::from(!is_done))
}
