//! Runs the real recorder under strace, which makes system calls fail once or permanently.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use snapshot_model::Model;
use tempfile::TempDir;

use crate::common::kernel::{Case, seed};
use crate::common::recorder::{Ended, Recorder, command};
use crate::common::wait_until;
use crate::common::workload::{Rng, Workload, read_model};

/// The calls that fail, and their errors. The recorder does not call fdatasync yet; it is listed in case that changes.
const CALLS: [(&str, &[&str]); 6] = [
    ("openat", &["EACCES", "EMFILE", "EROFS", "ENOSPC"]),
    ("write", &["EIO", "ENOSPC", "EDQUOT", "EINTR", "EFBIG"]),
    ("fsync,fdatasync", &["EIO", "ENOSPC", "EDQUOT", "EINTR", "EROFS"]),
    ("rename,renameat,renameat2", &["EIO", "EBUSY", "EXDEV", "ENOSPC", "EACCES"]),
    ("close", &["EIO", "EINTR", "ENOSPC"]),
    ("unlink,unlinkat", &["EIO", "EACCES", "EBUSY"]),
];

/// Which calls of a thread fail; `+` means that call and all later ones.
const WHEN: [&str; 6] = ["1", "2", "3", "1+", "2+", "3+"];

/// Number of random faults with all rounds, half of them in each test; the environment variable `FAULTS` overrides it.
const FAULTS: u16 = 120;

/// Number of events that are sent together; the test checks the recorder after each round.
const ROUND: usize = 8;
const ROUNDS: usize = 3;

/// The file that the recorder finds at its start.
#[derive(Clone, Copy, Debug)]
enum ExistingFile {
    Nothing,
    /// A sealed file, to which the recorder appends.
    Sealed,
    /// A file of Serf's, which the recorder rewrites first.
    Plain,
    /// A file without the agent's name, which the recorder rewrites while it appends.
    Nameless,
}

/// An error to inject.
#[derive(Clone, Copy)]
struct Fault {
    calls: &'static str,
    error: &'static str,
    when: &'static str,
    found: ExistingFile,
}

/// Statistics of all runs.
#[derive(Debug, Default)]
struct Figures {
    checks: usize,
    injected: usize,
    /// Runs that recovered and recorded every event.
    healed: usize,
    /// Runs that ended with an error.
    refused: usize,
}

/// The directories of the snapshot and of strace's log.
struct Directories {
    dir: TempDir,
    log_dir: TempDir,
}

#[test]
fn acknowledged_lines_survive_temporary_errors() {
    inject_faults("strace-once", |when| !when.ends_with('+'));
}

#[test]
fn acknowledged_lines_survive_permanent_errors() {
    inject_faults("strace-for-good", |when| when.ends_with('+'));
}

#[test]
fn writes_to_a_failing_disk_back_off() {
    let case = Case("strace-attempts");
    if !case.can_trace() {
        return;
    }
    let mut attempts = 0;
    for level in ["always", "interval", "os"] {
        let dirs = Directories::new();
        let base = dirs.create_snapshot(ExistingFile::Sealed, &mut Rng::new(1));
        let workload = Workload::random(&base, ROUND, &mut Rng::new(2));
        let fault = Fault { calls: "write", error: "EIO", when: "1+", found: ExistingFile::Sealed };
        let start = Instant::now();
        let mut recorder = Recorder::start(&mut fault.traced(&dirs, level, "5ms"));
        recorder.send(&workload.input);
        // The recorder tries three times within four seconds. Waiting for an acknowledgement adds no attempts.
        let tries = || {
            let log = fs::read_to_string(dirs.log()).unwrap_or_default();
            log.lines().filter(|line| line.contains(".rewrite\", O_WRONLY")).count()
        };
        wait_until("the third attempt", || tries() >= 3);
        let ended = recorder.close();
        ended.assert_code(2);
        assert_eq!(ended.acked, 0, "{level}");
        let seconds = usize::try_from(start.elapsed().as_secs()).unwrap();
        let tries = tries();
        assert!(
            tries <= 4 + seconds,
            "{level}: {tries} attempts to write a new file in {seconds} s"
        );
        workload.check(0..=ended.sent, &read_model(&dirs.path())).unwrap();
        attempts += tries;
    }
    case.proof(&format!("checks=3 attempts={attempts}"));
}

#[test]
fn acknowledgements_go_on_after_a_timeout_of_the_disk() {
    let case = Case("strace-timeout");
    if !case.can_trace() {
        return;
    }
    let (dirs, found) = (Directories::new(), ExistingFile::Sealed);
    let base = dirs.create_snapshot(found, &mut Rng::new(1));
    let workload = Workload::random(&base, ROUND * ROUNDS, &mut Rng::new(2));
    let fault = Fault { calls: "write", error: "ETIMEDOUT", when: "1", found };
    // Without a timer, only a wait for an acknowledgement causes a write, so that wait gets the error.
    let mut recorder = Recorder::start(&mut fault.traced(&dirs, "os", "1000000h"));
    for (round, number) in workload.input.chunks(ROUND).zip(1..) {
        recorder.send(round);
        recorder.wait_acked(number * ROUND);
        workload.check(number * ROUND..=number * ROUND, &read_model(&dirs.path())).unwrap();
    }
    recorder.close().assert_code(0);
    assert_eq!(fs::read_to_string(dirs.log()).unwrap().matches("INJECTED").count(), 1);
    case.proof(&format!("checks={ROUNDS}"));
}

fn inject_faults(name: &'static str, is_selected: impl Fn(&str) -> bool) {
    let case = Case(name);
    if !case.can_trace() {
        return;
    }
    let seed = seed();
    let mut rng = Rng::new(seed);
    let mut faults: Vec<_> = Fault::all().filter(|fault| is_selected(fault.when)).collect();
    // The standard library repeats an interrupted sync, so with this fault the recorder would hang. No disk interrupts
    // every sync.
    faults.retain(|it| {
        !(it.calls.contains("fsync") && it.error == "EINTR" && it.when.ends_with('+'))
    });
    let wanted: usize = test_support::number("FAULTS").unwrap_or(test_support::rounds(FAULTS));
    let number = faults.len().min(wanted / 2);
    let mut figures = Figures::default();
    for _ in 0..number {
        let fault = faults.swap_remove(rng.index(faults.len()));
        fault.check(&mut figures, &mut rng);
    }
    let Figures { checks, injected, healed, refused } = figures;
    assert!(injected > 0, "strace has injected no error");
    case.proof(&format!(
        "checks={checks} injected={injected} healed={healed} refused={refused} seed={seed}"
    ));
}

impl Fault {
    fn all() -> impl Iterator<Item = Self> {
        let existing = [
            ExistingFile::Nothing,
            ExistingFile::Sealed,
            ExistingFile::Plain,
            ExistingFile::Nameless,
        ];
        CALLS.into_iter().flat_map(move |(calls, errors)| {
            errors.iter().flat_map(move |error| {
                WHEN.into_iter().flat_map(move |when| {
                    existing.into_iter().map(move |found| Self { calls, error, when, found })
                })
            })
        })
    }

    /// Returns the recorder under strace, which injects the error into calls on the snapshot, its temporary files and
    /// their directory.
    fn traced(&self, dirs: &Directories, level: &str, flush_interval: &str) -> Command {
        let path = dirs.path();
        let recorder = command(&path, &["--durability", level, "--sync-interval", "5ms"]);
        let mut strace = test_support::command("strace");
        strace.args(["-f", "-qq", "-o"]).arg(dirs.log());
        for suffix in ["", ".rewrite", ".lock"] {
            strace.arg("-P").arg(format!("{}{suffix}", path.display()));
        }
        strace.arg("-P").arg(dirs.dir.path().canonicalize().unwrap());
        let Self { calls, error, when, .. } = self;
        strace.args([
            "-e",
            "trace=openat,write,fsync,fdatasync,rename,renameat,renameat2,close,unlink,unlinkat",
        ]);
        strace.args(["-e", &format!("inject={calls}:error={error}:when={when}")]);
        strace.arg(recorder.get_program()).args(recorder.get_args());
        if matches!(self.found, ExistingFile::Nameless) {
            strace.args(["--node", "me"]);
        }
        // A child of a parallel test may briefly inherit the open file.
        strace.args(["--flush-interval", flush_interval, "--assume-stopped"]);
        strace
    }

    fn check(&self, figures: &mut Figures, rng: &mut Rng) {
        let dirs = Directories::new();
        let base = dirs.create_snapshot(self.found, rng);
        let workload = Workload::random(&base, ROUND * ROUNDS, rng);
        let level = ["always", "interval", "os"][rng.index(3)];
        let ended = self.record(&dirs, level, &workload);
        let log = fs::read_to_string(dirs.log()).unwrap();
        let context = format!("{self}, {level}\n{}\n{log}", ended.stderr);
        let found = read_model(&dirs.path());
        let check = |least| {
            let result = workload.check(least..=ended.sent, &found);
            result.unwrap_or_else(|why| panic!("{context}: {why}"));
        };
        match ended.status.code() {
            Some(0) => {
                assert_eq!(ended.acked, workload.len(), "{context}");
                check(workload.len());
                assert!(
                    !must_be_reported(&log, self.error) || !ended.stderr.is_empty(),
                    "{context}"
                );
                figures.healed += usize::from(log.contains("INJECTED"));
            }
            Some(2) => {
                check(ended.acked);
                assert!(!ended.stderr.is_empty() && log.contains("INJECTED"), "{context}");
                figures.refused += 1;
            }
            _ => panic!("{context}: the recorder exited with {}", ended.status),
        }
        assert!(!ended.stderr.contains("panicked"), "{context}");
        // Without the fault, the next recorder continues the file.
        Recorder::start(&mut command(&dirs.path(), &["--assume-stopped"])).close().assert_code(0);
        assert_eq!(read_model(&dirs.path()), found, "{context}");
        figures.checks += 1;
        figures.injected += log.matches("INJECTED").count();
    }

    /// Sends all rounds, and waits after each for the acknowledgement, a message or the exit.
    fn record(&self, dirs: &Directories, level: &str, workload: &Workload) -> Ended {
        let mut recorder = Recorder::start(&mut self.traced(dirs, level, "5ms"));
        let mut sent = 0;
        for round in workload.input.chunks(ROUND) {
            recorder.send(round);
            sent += round.len();
            wait_until(&format!("{self}: the recorder responds"), || {
                recorder.acked() >= sent || !recorder.stderr().is_empty() || recorder.has_ended()
            });
        }
        recorder.close()
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { calls, error, when, found } = self;
        write!(f, "inject={calls}:error={error}:when={when} on {found:?}")
    }
}

impl Directories {
    fn new() -> Self {
        Self { dir: tempfile::tempdir().unwrap(), log_dir: tempfile::tempdir().unwrap() }
    }

    fn path(&self) -> PathBuf {
        self.dir.path().canonicalize().unwrap().join("faulty.snap")
    }

    fn log(&self) -> PathBuf {
        self.log_dir.path().join("strace")
    }

    /// Creates the file that the recorder finds, and returns its state.
    fn create_snapshot(&self, found: ExistingFile, rng: &mut Rng) -> Model {
        let path = self.path();
        match found {
            ExistingFile::Nothing => {}
            ExistingFile::Plain => create_serf_snapshot(&path),
            ExistingFile::Sealed | ExistingFile::Nameless => {
                let workload = Workload::random(&Model::default(), 30, rng);
                let mut recorder = Recorder::start(&mut command(&path, &[]));
                recorder.send(&workload.input);
                recorder.close().assert_code(0);
            }
        }
        read_model(&path)
    }
}

fn create_serf_snapshot(path: &Path) {
    let mut lines: Vec<_> =
        (0..30).map(|number| format!("alive: node-{number} 10.0.0.9:7946\n")).collect();
    lines.push("clock: 7\nevent-clock: 8\nquery-clock: 9\n".to_owned());
    fs::write(path, lines.concat()).unwrap();
}

/// Returns whether an essential call of the writer thread has failed.
fn must_be_reported(log: &str, error: &str) -> bool {
    let thread = |line: &str| line.split_whitespace().next().map(str::to_owned);
    let main = log.lines().next().and_then(thread);
    log.lines().filter(|line| line.contains("INJECTED") && thread(line) != main).any(|line| {
        let optional = ["close(", "unlink(", "unlinkat("].iter().any(|call| line.contains(call));
        // Interrupted calls are repeated.
        let repeated = error == "EINTR";
        !optional && !repeated
    })
}
