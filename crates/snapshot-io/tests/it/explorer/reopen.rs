//! The next process on a disk: it recovers twice with the same result, continues, and closes.

use std::collections::BTreeMap;
use std::path::PathBuf;

use snapshot_engine::Finding;
use snapshot_format::Trust;
use snapshot_io::Report;
use snapshot_io::sim::{SimStorage, Stepper};
use snapshot_io::tools::read_blocks;
use snapshot_model::Model;

use crate::common::{START, model_of};
use crate::explorer::run::{NEXT, ORPHAN, PATH, Run, Settings};
use crate::explorer::{plain, show};

/// What was recovered from a disk.
#[derive(Debug)]
pub(crate) struct Found {
    /// The state with our setting of `rejoin_after_leave`, and with the other one.
    pub(crate) models: [Model; 2],
    /// The state according to the blocks with valid seals only.
    pub(crate) sealed: Model,
    pub(crate) file: Vec<u8>,
    /// Every file on the disk with its path.
    pub(crate) files: BTreeMap<PathBuf, Vec<u8>>,
}

/// Opens the snapshot on this disk in all possible ways.
///
/// # Errors
/// A sentence that says what is wrong.
pub(crate) fn reopen(storage: &SimStorage, settings: Settings) -> Result<Found, String> {
    let files = storage.paths().into_iter();
    let files = files.filter_map(|path| Some((path.clone(), storage.contents(path)?))).collect();
    let file = storage.contents(PATH).or_else(|| storage.contents(ORPHAN)).unwrap_or_default();
    let adopts = storage.contents(PATH).is_some() || is_whole(&file);
    let file = adopted_rewrite(storage).unwrap_or(if adopts { file } else { Vec::new() });
    let other = open(&storage.process_crash(), settings.other())?.0;
    let (first, report) = open(storage, settings)?;
    for (found, rules) in [(&first, settings.rules()), (&other, settings.other().rules())] {
        let expected = snapshot_model::replay(&file, &rules);
        if *found != expected {
            return Err(format!("recovered {}\nthe oracle reads {}", show(found), show(&expected)));
        }
    }
    let (second, _) = open(storage, settings)?;
    if second != first {
        return Err(format!("recovered {}\nthe second open {}", show(&first), show(&second)));
    }
    go_on(storage.process_crash(), settings)?;
    check_report(&file, &report)?;
    let sealed = snapshot_model::replay(&sealed_part(&file), &settings.rules());
    Ok(Found { models: [first, other], sealed, file, files })
}

/// Records, closes and opens again after a power failure. Nothing may be missing.
fn go_on(storage: SimStorage, settings: Settings) -> Result<(), String> {
    let was_in_doubt = storage.is_in_doubt();
    let mut run = Run::new(settings, storage, plain(), None);
    run.open();
    run.burst(1);
    run.advance(700);
    run.burst(2);
    run.close();
    if let Some(why) = run.failure {
        return Err(format!("going on: {why}"));
    }
    if was_in_doubt {
        // Only the dead process knew about its failed sync.
        let (found, _) = open(&run.storage.process_crash(), settings)?;
        return if found == *run.model() {
            Ok(())
        } else {
            Err(format!("opened {}", show(&found)))
        };
    }
    for image in run.storage.crash_images(1, 20).at_most(20) {
        let (found, _) = open(&image.storage, settings)?;
        if found != *run.model() {
            let (expected, found) = (show(run.model()), show(&found));
            return Err(format!("closed with {expected}\nopened {found}\n{image}"));
        }
    }
    Ok(())
}

fn open(storage: &SimStorage, settings: Settings) -> Result<(Model, Report), String> {
    let options = settings.options(storage.clone());
    match Stepper::open(&options, PATH, START) {
        Ok((mut stepper, recovery)) => Ok((model_of(stepper.engine().state()), recovery.report)),
        Err(error) => Err(format!("open failed: {error}")),
    }
}

/// Returns the blocks with valid seals.
pub(crate) fn sealed_part(file: &[u8]) -> Vec<u8> {
    let mut sealed = Vec::new();
    read_blocks(file, |block| {
        if matches!(block.trust, Trust::Sealed(_)) {
            block.lines.for_each(|line| sealed.extend([line.bytes, b"\n"].concat()));
        }
    })
    .expect("a slice can be read");
    sealed
}

/// Checks that the report names every block without a valid seal.
fn check_report(file: &[u8], report: &Report) -> Result<(), String> {
    let mut unreported = None;
    read_blocks(file, |block| {
        let is_sealed = matches!(block.trust, Trust::Sealed(_));
        let (mut start, mut end) = (None, 0);
        for line in block.lines {
            start.get_or_insert(line.offset);
            end = line.offset + line.len;
        }
        let start = start.unwrap_or(end);
        let names =
            |finding: &Finding| finding.offset <= start && end <= finding.offset + finding.len;
        if !is_sealed && start < report.sealed_until && !report.findings.iter().any(names) {
            unreported.get_or_insert((start, end));
        }
    })
    .expect("a slice can be read");
    // The report lists only the first findings but counts all.
    let is_whole = report.findings.len() as u64 == report.findings_total;
    unreported.filter(|_| is_whole).map_or(Ok(()), |(start, end)| {
        Err(format!("bytes {start} to {end} are not sealed, and no finding names them"))
    })
}

/// Returns the new file of a rewrite if there is no snapshot, each of its bytes is under a valid seal, and it does not
/// end between its two empty batches.
pub(crate) fn adopted_rewrite(storage: &SimStorage) -> Option<Vec<u8>> {
    let file = storage.contents(NEXT).filter(|_| storage.contents(PATH).is_none())?;
    let lines = file.split(|byte| *byte == b'\n');
    let mut is_sealed = lines.filter(|line| line.starts_with(b"#@seal: 0 ")).count() != 1;
    let end = read_blocks(&file[..], |block| is_sealed &= matches!(block.trust, Trust::Sealed(_)));
    (is_sealed && end.expect("a slice can be read").torn().is_none()).then_some(file)
}

/// Returns whether this is a complete compaction of Serf.
fn is_whole(orphan: &[u8]) -> bool {
    let lines: Vec<_> = orphan.split_inclusive(|byte| *byte == b'\n').rev().take(3).collect();
    let ends: [&[u8]; 3] = [b"query-clock: ", b"event-clock: ", b"clock: "];
    orphan.ends_with(b"\n")
        && lines.len() == 3
        && lines
            .iter()
            .zip(ends)
            .all(|(line, end)| line.starts_with(end) && line.len() > end.len() + 1)
}
