//! Systems that do not replace a file while it is open, such as Windows with some file systems, and Linux with SMB.

use std::io;
use std::path::Path;
use std::time::Duration;

use snapshot_io::sim::{At, Call, Fault, SimStorage, Stepper, errno};
use snapshot_io::{Access, Options, Storage, Warning};

use crate::common::hooks::{Hooked, Hooks};
use crate::common::{RENAME_NOT_FOUND, START, alive, fail_next, join, read, simulated, stepper};

const EIO: Fault = Fault::error(errno::EIO);
const ENOENT: Fault = Fault::error(errno::ENOENT);

/// A system that is expected to replace open files, but answers that rename with this error.
#[derive(Clone, Debug)]
struct Refusing(SimStorage, io::ErrorKind);

impl Hooks for Refusing {
    fn disk(&self) -> &dyn Storage {
        &self.0
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to).map_err(|_| {
            // The SMB client of Linux has deleted the open file by then.
            if self.1 == io::ErrorKind::NotFound {
                self.0.unplant(to);
            }
            self.1.into()
        })
    }

    fn replaces_open_files(&self) -> bool {
        true
    }
}

/// Requests a rewrite after each of three joins. Checks that no node is lost, and how many of the rewrites succeed.
#[track_caller]
fn check_refusal(error: io::ErrorKind, rewrites: u64) {
    let storage = SimStorage::new();
    storage.keep_open_files(true);
    let options = Options::new().storage(Hooked(Refusing(storage.clone(), error)));
    let (mut stepper, _) = Stepper::open(&options, "/snapshot", START).unwrap();
    let (names, before) = (["a", "b", "c"], stepper.engine().stats().rewrites);
    for (index, name) in names.into_iter().enumerate() {
        stepper.record(join(name));
        stepper.engine().request_rewrite();
        stepper.engine().request_sync();
        while let Some((call, _)) = stepper.step() {
            assert!(storage.contents("/snapshot").is_some(), "no snapshot after {call}");
        }
        assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), names[..=index]);
    }
    assert_eq!(stepper.engine().stats().rewrites - before, rewrites);
}

#[test]
fn a_rename_that_deletes_the_open_log_is_repeated_after_closing_it() {
    check_refusal(io::ErrorKind::NotFound, 3);
}

#[test]
fn the_log_stays_open_after_other_errors_of_a_rename() {
    check_refusal(io::ErrorKind::ResourceBusy, 0);
    check_refusal(io::ErrorKind::PermissionDenied, 0);
}

#[test]
fn a_rename_that_deletes_the_open_log_is_repeated_if_the_new_file_cannot_be_checked() {
    let storage = SimStorage::new();
    storage.keep_open_files(true);
    let options =
        Options::new().storage(Hooked(Refusing(storage.clone(), io::ErrorKind::NotFound)));
    let (mut stepper, _) = Stepper::open(&options, "/snapshot", START).unwrap();
    for call in [Call::Open, Call::Compare] {
        fail_next(&storage, call, EIO.lasting());
    }
    stepper.engine().request_rewrite();
    while let Some((call, _)) = stepper.step() {
        assert!(storage.contents("/snapshot").is_some(), "no snapshot after {call}");
    }
    assert!(stepper.health().is_good(), "{}", stepper.health());
}

/// Lets the next renames fail as given during this many rewrites, also while the checks after them fail. Checks that
/// each rewrite reports its failure, and that a power cut loses no event that is confirmed afterwards.
#[track_caller]
fn check_failed_renames(keeps_open_files: bool, rewrites: usize, faults: &[Fault]) {
    let checks = [Call::Open, Call::Compare].into_iter().flat_map(|call| {
        let faults = [EIO, EIO.lasting(), Fault::error(errno::EACCES).lasting()];
        faults.map(|fault| Some((call, fault)))
    });
    for failing_check in [None].into_iter().chain(checks) {
        let (storage, mut stepper) = simulated(Options::new());
        storage.keep_open_files(keeps_open_files);
        stepper.record(join("a"));
        stepper.engine().request_sync();
        stepper.run();
        // After this rewrite, each new file is as long as the log.
        stepper.engine().request_rewrite();
        stepper.run();
        for (nth, fault) in (storage.journal().count(Call::Rename) as u64 + 1..).zip(faults) {
            storage.fail(At::Nth(Call::Rename, nth), *fault);
        }
        failing_check.inspect(|&(call, fault)| fail_next(&storage, call, fault));
        for _ in 0..rewrites {
            stepper.engine().request_rewrite();
            while stepper.step().unwrap().0 != "replace" {}
            assert!(!stepper.health().is_good(), "{}", storage.journal());
        }
        storage.clear_faults();
        stepper.run();
        let position = stepper.record(join("b"));
        stepper.engine().request_sync();
        // After two failed rewrites in a row, a request waits a second.
        stepper.advance(Duration::from_secs(u64::from(rewrites > 1)));
        assert!(stepper.engine().progress().durable >= position, "{}", storage.journal());
        for image in storage.crash_images(1, 64) {
            let names = alive(&read(&image.storage.contents("/snapshot").unwrap()));
            assert_eq!(names, ["a", "b"], "{}{image}", storage.journal());
        }
    }
}

#[test]
fn a_new_file_is_not_taken_for_the_log_after_a_rename_that_has_happened() {
    check_failed_renames(false, 1, &[ENOENT.although_done()]);
    check_failed_renames(false, 1, &[ENOENT, EIO.although_done()]);
    for second in RENAME_NOT_FOUND {
        check_failed_renames(false, 1, &[ENOENT, second]);
    }
}

#[test]
fn a_new_file_is_not_taken_for_the_log_if_open_files_are_not_replaced() {
    check_failed_renames(true, 1, &[EIO, EIO.although_done()]);
    for second in RENAME_NOT_FOUND {
        check_failed_renames(true, 1, &[EIO, second]);
    }
}

#[test]
fn the_new_file_of_an_earlier_rewrite_is_not_taken_for_the_log() {
    check_failed_renames(false, 2, &[EIO.although_done(), ENOENT, ENOENT]);
}

#[test]
fn the_log_continues_if_another_program_has_removed_the_new_file() {
    let (storage, mut stepper) = simulated(Options::new());
    stepper.engine().request_rewrite();
    while stepper.step().unwrap().0 != "create" {}
    storage.unplant("/snapshot.rewrite");
    stepper.run();
    assert_eq!(stepper.health().warnings().collect::<Vec<_>>(), [Warning::RewriteFailed]);
    assert_eq!((stepper.health().stale, stepper.engine().stats().foreign_writes), (None, 0));
}

#[test]
fn the_log_is_closed_before_it_is_replaced() {
    let storage = SimStorage::new();
    storage.keep_open_files(true);
    let (mut stepper, _) = stepper(&storage, "/snapshot", Options::new());
    for (round, name) in (1..).zip(["a", "b", "c"]) {
        stepper.record(join(name));
        stepper.engine().request_rewrite();
        stepper.run();
        assert_eq!(stepper.engine().stats().rewrites, round + 1, "and one that made the file");
        assert!(stepper.health().is_good(), "{}", stepper.health());
        assert_eq!(storage.open_files(), 2, "the log and its lock");
    }
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a", "b", "c"]);
}

#[test]
fn the_log_continues_while_another_program_has_it_open() {
    let storage = SimStorage::new();
    storage.keep_open_files(true);
    let (mut stepper, _) = stepper(&storage, "/snapshot", Options::new());
    stepper.record(join("a"));
    stepper.advance(Duration::from_secs(1));
    let reader = storage.open(Path::new("/snapshot"), Access::Read).unwrap();
    stepper.record(join("b"));
    stepper.engine().request_rewrite();
    stepper.run();
    assert_eq!(stepper.health().stale, None);
    assert_eq!(stepper.health().warnings().collect::<Vec<_>>(), [Warning::RewriteFailed]);
    stepper.record(join("c"));
    stepper.advance(Duration::from_millis(600));
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a", "b", "c"]);
    drop(reader);
    stepper.advance(Duration::from_secs(60));
    assert!(stepper.health().is_good(), "{}", stepper.health());
    assert_eq!(stepper.engine().stats().foreign_writes, 0);
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a", "b", "c"]);
}
