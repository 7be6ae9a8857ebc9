//! Reads generated files: Serf's mode must equal the library on every file, the hardened mode on every undamaged one.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use snapshot_engine::{FindingKind, Mode};
use snapshot_format::MAX_LINE;

use crate::excuse::{Excuse, excuse};
use crate::generate::{self, Generated, Kind};
use crate::judge::{Answer, Answers, Judge, Requests};
use crate::view::{View, read};
use crate::{Outcome, hex, memory_directory};

/// Maximum number of files that are sent to the judge before their answers are read.
const MAX_IN_FLIGHT: usize = 256;
/// Size of repaired files, in bytes, that are checked together. Requests and answers for them fit into a pipe, so that the
/// two processes cannot block each other.
const BATCH_BYTES: usize = 8 * 1024;
/// Maximum number of errors before the comparison stops, since one bug causes many.
const MAX_ERRORS: usize = 5;

/// The number of comparisons.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    files: BTreeMap<Kind, u64>,
    bytes: u64,
    serf_readings: u64,
    too_long: u64,
    hardened_equal: u64,
    hardened_differs: u64,
    with_findings: u64,
    causes: BTreeMap<FindingKind, Cause>,
    errors: usize,
}

/// Number of files that the two modes read differently because of a kind of finding.
#[derive(Clone, Copy, Debug, Default)]
struct Cause {
    alone: u64,
    with_others: u64,
}

/// Compares `files` generated files.
pub(crate) fn compare(judge: &Path, files: u64, seed: u64) -> Outcome<Figures> {
    let (directory, second_directory) = (memory_directory()?, memory_directory()?);
    let (requests, answers, child) = Judge::start(judge, directory.path())?.split();
    // The second judge reads repaired files while the first reads the next generated ones.
    let mut second = Judge::start(judge, second_directory.path())?;
    let (to, from) = sync_channel(MAX_IN_FLIGHT);
    thread::scope(|scope| {
        let sender =
            scope.spawn(move || send(requests, &to, files, seed).map_err(|e| e.to_string()));
        let figures = compare_all(&from, answers, &mut second);
        // After an error, this ends the sending thread, which would otherwise wait forever.
        drop(from);
        let requests = sender.join().map_err(|_| "the sending thread panicked")?;
        let figures = figures?;
        Judge::end(requests?, child)?;
        Ok(figures)
    })
}

/// Generates the files and sends each to the judge, once per setting.
fn send(
    mut requests: Requests,
    to: &SyncSender<(u64, Arc<Generated>)>,
    files: u64,
    seed: u64,
) -> Outcome<Requests> {
    for number in 0..files {
        let seed = seed.wrapping_mul(1_000_000_007).wrapping_add(number);
        let made = generate::file(seed);
        let made = Arc::new(made);
        // Passed on before the requests, so that the other thread already reads when a large answer arrives.
        // This fails only if the other thread has ended with an error.
        if to.send((seed, Arc::clone(&made))).is_err() {
            break;
        }
        for rejoin in [false, true] {
            requests.replay(&made.bytes, rejoin)?;
        }
        // Flushes before the limit of files in flight is reached. Otherwise both threads could wait for each other.
        if number.is_multiple_of(MAX_IN_FLIGHT as u64 / 8) {
            requests.flush()?;
        }
    }
    requests.flush()?;
    Ok(requests)
}

fn compare_all(
    from: &Receiver<(u64, Arc<Generated>)>,
    mut answers: Answers,
    second: &mut Judge,
) -> Outcome<Figures> {
    let (mut figures, mut unconfirmed) = (Figures::default(), Unconfirmed::default());
    for (seed, made) in from {
        *figures.files.entry(made.kind).or_default() += 1;
        figures.bytes += made.bytes.len() as u64;
        for rejoin in [false, true] {
            let case = Case { seed, rejoin, kind: made.kind };
            let answer = answers.next()?;
            if let Err(error) = figures.check_serf(&made.bytes, rejoin, &answer, second) {
                figures.report(case, &made.bytes, error.as_ref());
            }
            match figures.check_hardened(&made.bytes, case, answer.view) {
                Ok(difference) => unconfirmed.add(difference),
                Err(error) => figures.report(case, &made.bytes, error.as_ref()),
            }
            if unconfirmed.repaired_bytes >= BATCH_BYTES {
                unconfirmed.confirm(second, &mut figures)?;
            }
        }
        if figures.errors >= MAX_ERRORS {
            return Err("stopped after too many differences".into());
        }
    }
    unconfirmed.confirm(second, &mut figures)?;
    if figures.errors > 0 {
        return Err(format!("{} readings differ", figures.errors).into());
    }
    Ok(figures)
}

/// A file and a setting.
#[derive(Clone, Copy, Debug)]
struct Case {
    seed: u64,
    rejoin: bool,
    kind: Kind,
}

/// A file that the hardened mode reads differently than Serf, and why.
#[derive(Debug)]
struct Difference {
    case: Case,
    file: Vec<u8>,
    ours: View,
    library: View,
    excuse: Excuse,
}

/// Differences whose repaired files are not checked yet. They are sent in batches, to avoid a round trip for each.
#[derive(Debug, Default)]
struct Unconfirmed {
    differences: Vec<Difference>,
    repaired_bytes: usize,
}

impl Unconfirmed {
    fn add(&mut self, difference: Option<Difference>) {
        self.repaired_bytes += difference.as_ref().map_or(0, |found| found.excuse.mended.len());
        self.differences.extend(difference);
    }

    fn confirm(&mut self, judge: &mut Judge, figures: &mut Figures) -> Outcome {
        for found in &self.differences {
            judge.requests.replay(&found.excuse.mended, found.case.rejoin)?;
        }
        judge.requests.flush()?;
        self.repaired_bytes = 0;
        for found in self.differences.drain(..) {
            let repaired = judge.answers.next()?.view;
            if let Err(error) = found.check(&repaired) {
                figures.report(found.case, &found.file, error.as_ref());
            } else {
                figures.count(&found.excuse);
            }
        }
        Ok(())
    }
}

impl Difference {
    /// Checks that the difference is justified, and that the library reads the repaired file as the hardened mode reads the
    /// damaged one.
    fn check(&self, repaired: &View) -> Outcome {
        let Self { ours, library, excuse, .. } = self;
        let has_cause = !excuse.causes.is_empty() || excuse.keeps_sealed_clock;
        if has_cause && excuse.unjustified.is_empty() && repaired == ours {
            return Ok(());
        }
        let (causes, unjustified) = (&excuse.causes, &excuse.unjustified);
        let why = format!("causes {causes:?}, unjustified {unjustified:?}, repaired {repaired}");
        Err(format!("unexplained difference: ours {ours}; the library {library}; {why}").into())
    }
}

impl Figures {
    /// Checks that Serf's mode gives the same state and number of warnings as the library, except for lines that are too long.
    fn check_serf(
        &mut self,
        file: &[u8],
        rejoin: bool,
        answer: &Answer,
        second: &mut Judge,
    ) -> Outcome {
        let (state, report) = read(file, Mode::Serf, rejoin)?;
        let ours = View::from(&state);
        self.serf_readings += 1;
        let lines = || file.split_inclusive(|byte| *byte == b'\n');
        let is_long = |line: &&[u8]| line.len() > MAX_LINE + 1 && line.ends_with(b"\n");
        let long = if file.len() > MAX_LINE { lines().filter(is_long).count() } else { 0 };
        let without: Answer;
        let answer = if long == 0 {
            answer
        } else {
            self.too_long += 1;
            let rest: Vec<u8> = lines().filter(|line| !is_long(line)).flatten().copied().collect();
            without = second.replay(&rest, rejoin)?;
            &without
        };
        if ours != answer.view {
            return Err(format!("Serf mode gives {ours}; the library {}", answer.view).into());
        }
        let expected = answer.warnings.len() + long;
        if report.findings_total != expected as u64 {
            let found = report.findings_total;
            let warnings = &answer.warnings;
            return Err(format!("{found} findings, {expected} warnings: {warnings:?}").into());
        }
        Ok(())
    }

    /// Compares the hardened mode with the library; returns a difference with its explanation.
    fn check_hardened(
        &mut self,
        file: &[u8],
        case: Case,
        library: View,
    ) -> Outcome<Option<Difference>> {
        let (state, report) = read(file, Mode::Hardened, case.rejoin)?;
        let ours = View::from(&state);
        if case.kind == Kind::History && report.findings_total > 0 {
            return Err(format!("an undamaged file has findings: {:?}", report.findings).into());
        }
        self.with_findings += u64::from(report.findings_total > 0);
        if ours == library {
            self.hardened_equal += 1;
            return Ok(None);
        }
        let excuse = excuse(file, case.rejoin)?;
        // Zeros at the end are a finding, but not in a line.
        let by_line = excuse.findings + u64::from(report.ends_in_zeros);
        if by_line != report.findings_total {
            return Err(format!("{by_line} findings by line, {}", report.findings_total).into());
        }
        Ok(Some(Difference { case, file: file.to_vec(), ours, library, excuse }))
    }

    fn count(&mut self, excuse: &Excuse) {
        self.hardened_differs += 1;
        let alone = excuse.causes.len() == 1;
        for kind in &excuse.causes {
            let cause = self.causes.entry(*kind).or_default();
            cause.alone += u64::from(alone);
            cause.with_others += u64::from(!alone);
        }
    }

    fn report(&mut self, case: Case, file: &[u8], error: &dyn Error) {
        let Case { seed, rejoin, kind } = case;
        let file = hex::encode(file);
        println!("seed {seed} with rejoin {rejoin}, {}: {error}\n  {file}", kind.as_str());
        self.errors += 1;
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let files: u64 = self.files.values().sum();
        writeln!(f, "{files:>9}  files of {} bytes", self.bytes)?;
        for kind in Kind::ALL {
            let count = self.files.get(&kind).copied().unwrap_or_default();
            writeln!(f, "{count:>9}    {}", kind.as_str())?;
        }
        writeln!(f, "{:>9}  readings in Serf mode, 0 differ", self.serf_readings)?;
        writeln!(f, "{:>9}    with a line over 1 MiB, which only Serf reads", self.too_long)?;
        writeln!(f, "{:>9}  readings in hardened mode with findings", self.with_findings)?;
        writeln!(f, "{:>9}  readings in hardened mode that equal Serf's", self.hardened_equal)?;
        writeln!(f, "{:>9}    that differ, each explained:", self.hardened_differs)?;
        writeln!(f, "               alone  with others")?;
        for (kind, cause) in &self.causes {
            writeln!(f, "{:>20}{:>13}  {kind}", cause.alone, cause.with_others)?;
        }
        Ok(())
    }
}
