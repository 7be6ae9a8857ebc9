//! Locks that root has created, read-only directories and file systems, and a working directory that is renamed.

use std::fs::{self, Permissions};
use std::io::ErrorKind;
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use snapshot_io::{Cause, OpenError, Options};
use snapshot_model::Model;
use test_support::TIMEOUT;

use super::power_cuts::{Ext4, PROGRAMS};
use crate::common::kernel::{Case, Mount, run, seed};
use crate::common::nobody::{NOBODY, Nobody};
use crate::common::recorder::{Recorder, command};
use crate::common::workload::{Rng, Workload, read_model};
use crate::common::{temporary, wait_until};

fn workload(base: &Model) -> Workload {
    Workload::random(base, 40, &mut Rng::new(seed()))
}

/// Returns a recorder that runs as an unprivileged user.
fn as_nobody(nobody: &Nobody, path: &Path, options: &[&str]) -> Command {
    let mut command = nobody.serfsnap();
    command.args(["record", "--ack", "--durability", "always"]).args(options).arg(path);
    command
}

#[test]
fn a_process_that_has_ended_is_no_agent() {
    let case = Case("ended-process");
    let Some(nobody) = case.or_skip(Nobody::new(0o777)) else { return };
    let path = nobody.path("old.snap");
    fs::write(&path, "").unwrap();
    chown(&path, Some(NOBODY), Some(NOBODY)).unwrap();
    // Its entry in /proc stays until `wait`, and no other user than root can list its files.
    let mut ended = test_support::command("true").uid(NOBODY).gid(NOBODY).spawn().unwrap();
    let status = format!("/proc/{}/status", ended.id());
    wait_until("the process has ended", || {
        fs::read_to_string(&status).unwrap().contains("State:\tZ")
    });
    let found = Recorder::start(&mut as_nobody(&nobody, &path, &[])).close();
    found.assert_code(0);
    test_support::wait_for_exit(&mut ended);
    case.proof("checks=1");
}

#[test]
fn recorders_of_root_and_of_other_users_share_a_lock() {
    let case = Case("lock-of-root");
    let Some(nobody) = case.or_skip(Nobody::new(0o777)) else { return };
    // The recorder may not open the first lock, and may open the second.
    for (mode, complaint) in [(0o600, "the path cannot be locked"), (0o644, "")] {
        let path = nobody.path(&format!("{mode:o}.snap"));
        let lock = path.with_extension("snap.lock");
        fs::write(&path, "").unwrap();
        chown(&path, Some(NOBODY), Some(NOBODY)).unwrap();
        fs::write(&lock, "").unwrap();
        fs::set_permissions(&lock, Permissions::from_mode(mode)).unwrap();
        let workload = workload(&Model::default());
        let mut recorder = Recorder::start(&mut as_nobody(&nobody, &path, &[]));
        recorder.send(&workload.input);
        recorder.wait_acked(workload.len());
        if mode == 0o644 {
            let second = Recorder::start(&mut command(&path, &["--assume-stopped"])).close();
            second.assert_code(2);
            assert!(second.stderr.contains("holds its lock"), "{}", second.stderr);
        }
        let ended = recorder.close();
        ended.assert_code(0);
        assert!(ended.stderr.contains(complaint), "{mode:o}: {}", ended.stderr);
        assert_eq!(ended.stderr.is_empty(), complaint.is_empty(), "{}", ended.stderr);
        assert_eq!(&read_model(&path), workload.model());
    }
    // The lock also works if root holds it.
    let path = nobody.path("644.snap");
    let more = workload(&read_model(&path));
    let options = ["--durability", "always", "--assume-stopped"];
    let mut recorder = Recorder::start(&mut command(&path, &options));
    recorder.send(&more.input);
    recorder.wait_acked(more.len());
    let second = Recorder::start(&mut as_nobody(&nobody, &path, &["--assume-stopped"])).close();
    second.assert_code(2);
    assert!(second.stderr.contains("holds its lock"), "{}", second.stderr);
    recorder.close().assert_code(0);
    assert_eq!(&read_model(&path), more.model());
    case.proof("checks=3");
}

#[test]
fn a_read_only_file_system_is_an_error() {
    let case = Case("read-only-mount");
    case.in_namespace(&["umount"], |case| {
        let (dir, path) = temporary("old.snap");
        let mut recorder = Recorder::start(&mut command(&path, &[]));
        recorder.send(&workload(&Model::default()).input);
        recorder.close().assert_code(0);
        let before = fs::read(&path).unwrap();
        let Some(mounted) = case.or_skip(Mount::new(&["--bind", dir.path().to_str().unwrap()]))
        else {
            return;
        };
        run("mount", &["-o", "remount,bind,ro", mounted.at.to_str().unwrap()]).unwrap();
        for name in ["old.snap", "new.snap"] {
            let mut recorder = Recorder::start(&mut command(&mounted.at.join(name), &[]));
            recorder.send(&workload(&Model::default()).input);
            let ended = recorder.close();
            ended.assert_code(2);
            assert!(ended.stderr.contains("cannot "), "{name}: it ends at its start");
            assert!(ended.stderr.contains("Read-only file system"), "{name}: {}", ended.stderr);
            assert_eq!(ended.acked, 0, "{name}");
        }
        assert!(fs::read(&path).unwrap() == before && !dir.path().join("new.snap").exists());
        case.proof("checks=2");
    });
}

#[test]
fn the_library_keeps_its_peers_on_a_read_only_file_system() {
    let case = Case("read-only-start");
    case.in_namespace(&["umount"], |case| {
        let (dir, path) = temporary("old.snap");
        Options::new().open(&path).unwrap().0.record_alive("a", "10.0.0.1:7946").unwrap();
        let Some(mounted) = case.or_skip(Mount::new(&["--bind", dir.path().to_str().unwrap()]))
        else {
            return;
        };
        let remount = |mode| run("mount", &["-o", mode, mounted.at.to_str().unwrap()]).unwrap();
        remount("remount,bind,ro");
        let (log, recovery) = Options::new().open(mounted.at.join("old.snap")).unwrap();
        assert_eq!((recovery.alive, log.health().stale), (1, Some(Cause::NotWritable)));
        assert!(matches!(Options::new().open(&path), Err(OpenError::Locked { .. })));
        log.record_alive("b", "10.0.0.2:7946").unwrap();
        let error = log.sync().wait(TIMEOUT).unwrap_err();
        assert_eq!(error.source.kind(), ErrorKind::ReadOnlyFilesystem);
        remount("remount,bind,rw");
        wait_until("the log is written again", || log.health().is_good());
        assert_eq!(read_model(&path).alive.len(), 2);
        log.close().wait(TIMEOUT).unwrap();
        case.proof("checks=1");
    });
}

#[test]
fn recording_continues_in_an_immutable_directory() {
    let case = Case("immutable-directory");
    let programs = [PROGRAMS, &["chattr"]].concat();
    case.in_namespace(&programs, |case| {
        let Some(disk) = case.or_skip(Ext4::new()) else { return };
        let path = disk.at().join("fixed.snap");
        let workload = Workload::random(&Model::default(), 600, &mut Rng::new(seed()));
        let options = ["--durability", "always", "--min-compact-size", "1KiB"];
        let mut recorder = Recorder::start(&mut command(&path, &options));
        recorder.send(&workload.input[..20]);
        recorder.wait_acked(20);
        let directory = disk.at().to_str().unwrap();
        if let Err(why) = run("chattr", &["+i", directory]) {
            return case
                .skip(&test_support::refused("root with the right to make files immutable", why));
        }
        // The recorder can still append to the file, but not replace it.
        let mut sent = 20;
        while !recorder.stderr().contains("the last rewrite failed") {
            recorder.send(&workload.input[sent..sent + 20]);
            sent += 20;
            recorder.wait_acked(sent);
        }
        assert!(!recorder.stderr().contains("stale"), "{}", recorder.stderr());
        workload.check(sent..=sent, &read_model(&path)).unwrap();
        run("chattr", &["-i", directory]).unwrap();
        wait_until("the recorder has recovered", || recorder.stderr().ends_with(": good\n"));
        recorder.send(&workload.input[sent..sent + 20]);
        let ended = recorder.close();
        ended.assert_code(0);
        workload.check(sent + 20..=sent + 20, &read_model(&path)).unwrap();
        case.proof("checks=2");
    });
}

#[test]
fn recording_continues_in_a_read_only_directory() {
    let case = Case("read-only-directory");
    let Some(nobody) = case.or_skip(Nobody::new(0o755)) else { return };
    let dir = nobody.path("closed");
    fs::create_dir(&dir).unwrap();
    let path = dir.join("old.snap");
    Recorder::start(&mut command(&path, &[])).close().assert_code(0);
    fs::remove_file(path.with_extension("snap.lock")).unwrap();
    chown(&path, Some(NOBODY), Some(NOBODY)).unwrap();
    let missing = Recorder::start(&mut as_nobody(&nobody, &dir.join("new.snap"), &[])).close();
    missing.assert_code(2);
    assert!(missing.stderr.contains("Permission denied"), "{}", missing.stderr);
    let workload = Workload::random(&Model::default(), 200, &mut Rng::new(seed()));
    let options = ["--min-compact-size", "1KiB"];
    let mut recorder = Recorder::start(&mut as_nobody(&nobody, &path, &options));
    recorder.send(&workload.input);
    recorder.wait_acked(workload.len());
    let ended = recorder.close();
    ended.assert_code(0);
    for complaint in ["the path cannot be locked", "the last rewrite failed"] {
        assert!(ended.stderr.contains(complaint), "{}", ended.stderr);
    }
    assert_eq!(&read_model(&path), workload.model());
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 1, "no other file is created");
    case.proof("checks=2");
}

#[test]
fn recording_continues_after_the_directory_was_renamed_and_restored() {
    let case = Case("relative-path");
    let outer = tempfile::tempdir().unwrap();
    let (here, there) = (outer.path().join("here"), outer.path().join("there"));
    fs::create_dir(&here).unwrap();
    let mut rng = Rng::new(seed());
    let mut workload = Workload::random(&Model::default(), 20, &mut rng);
    // The next event is new, because a line that changes nothing is acknowledged at once.
    workload.user(1_000_000);
    workload.add_random(19, &mut rng);
    let mut recorder = command(Path::new("relative.snap"), &["--durability", "always"]);
    let mut recorder = Recorder::start(recorder.current_dir(&here));
    recorder.send(&workload.input[..20]);
    recorder.wait_acked(20);
    fs::rename(&here, &there).unwrap();
    recorder.send(&workload.input[20..30]);
    recorder.wait_for_message("stale: another program");
    assert_eq!(recorder.acked(), 20, "no line is acknowledged without the file");
    fs::rename(&there, &here).unwrap();
    recorder.wait_acked(30);
    recorder.send(&workload.input[30..]);
    let ended = recorder.close();
    ended.assert_code(0);
    assert_eq!(&read_model(&here.join("relative.snap")), workload.model());
    assert!(!there.exists());
    case.proof("checks=2");
}
