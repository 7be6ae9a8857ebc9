//! The editing commands on a full disk, as root, and on files that another process uses.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use test_support::names_in;

use crate::common::kernel::{Case, Mount, fill};
use crate::common::nobody::{NOBODY, Nobody};
use crate::common::recorder::{Recorder, command};
use crate::common::{assert_code, contents, hold_open, serfsnap, stderr, temporary};

/// A file that every command changes.
const FILE: &[u8] = b"# by hand\nalive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nalive: c 10.0.0.3:1\nnot-alive: b\n#@failed: b 10.0.0.2:1 5\nevent-clock: 9\nalive: to";

const EDITS: [&[&str]; 6] = [
    &["compact"],
    &["repair"],
    &["prune", "--name", "c"],
    &["readdress", "--map", "10.0.0.0/24=10.0.9.0/24"],
    &["revive"],
    &["set-clock", "--event-clock", "2"],
];

fn edit(edit: &[&str], path: &Path) -> Output {
    serfsnap().args(edit).arg("--yes").arg(path).stdin(Stdio::null()).output().unwrap()
}

fn backup(path: &Path) -> PathBuf {
    let dir = path.parent().unwrap();
    let name = path.file_name().unwrap().to_str().unwrap();
    let of_it = |other: &String| other.starts_with(&format!("{name}.bak-"));
    dir.join(names_in(dir).into_iter().find(of_it).unwrap())
}

#[test]
fn an_edit_on_a_full_disk_keeps_the_old_file() {
    let case = Case("edit-full");
    case.in_namespace(&["umount", "dd"], |case| {
        let Some(disk) = case.or_skip(Mount::small()) else { return };
        let path = disk.at.join("full.snap");
        let hog = disk.at.join("hog");
        for what in EDITS {
            fs::write(&path, FILE).unwrap();
            let inode = fs::metadata(&path).unwrap().ino();
            fill(&disk.at);
            let output = edit(what, &path);
            assert_code(&output, 2);
            for words in ["No space left on device", "the file is unchanged"] {
                assert!(stderr(&output).contains(words), "{what:?}: {}", stderr(&output));
            }
            assert_eq!(fs::metadata(&path).unwrap().ino(), inode);
            assert!(fs::read(&path).unwrap() == FILE);
            // No partial file and no second name of the old file may remain.
            assert_eq!(names_in(&disk.at), ["full.snap", "full.snap.lock", "hog"], "{what:?}");
            fs::remove_file(&hog).unwrap();
            assert_code(&edit(what, &path), 0);
            assert!(fs::read(backup(&path)).unwrap() == FILE);
            fs::remove_file(backup(&path)).unwrap();
        }
        case.proof(&format!("checks={}", 2 * EDITS.len()));
    });
}

#[test]
fn an_edit_by_root_keeps_the_owner_of_the_file() {
    let case = Case("edit-rights");
    let Some(nobody) = case.or_skip(Nobody::new(0o755)) else { return };
    for (number, what) in EDITS.iter().enumerate() {
        // The modes of a new file and of one that Serf has compacted.
        for (mode, after) in [(0o600, 0o600), (0o755, 0o644)] {
            let dir = nobody.path(&format!("{number}-{mode:o}"));
            fs::create_dir(&dir).unwrap();
            let path = dir.join("owned.snap");
            fs::write(&path, FILE).unwrap();
            fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
            for path in [&dir, &path] {
                chown(path, Some(NOBODY), Some(NOBODY)).unwrap();
            }
            assert_code(&edit(what, &path), 0);
            let lock = dir.join("owned.snap.lock");
            for (path, mode) in [(&path, after), (&lock, after), (&backup(&path), mode)] {
                let metadata = fs::metadata(path).unwrap();
                let found = (metadata.uid(), metadata.gid(), metadata.mode() & 0o777);
                assert_eq!(found, (NOBODY, NOBODY, mode), "{what:?} {}", path.display());
            }
            assert_eq!(names_in(&dir).len(), 3, "{what:?}: {:?}", names_in(&dir));
            // At its next start the agent takes the lock, appends, and replaces the file.
            let mut next = nobody.serfsnap();
            next.args(["record", "--ack", "--durability", "always"]).arg(&path);
            let mut recorder = Recorder::start(&mut next);
            let join =
                r#"{"event":"member-join","members":[{"name":"z","addr":"10.0.0.9","port":1}]}"#;
            recorder.send(&[format!("{join}\n")]);
            recorder.wait_acked(1);
            let ended = recorder.close();
            ended.assert_code(0);
            assert!(ended.stderr.is_empty(), "{what:?}: {}", ended.stderr);
            assert_code(
                &nobody.serfsnap().args(["revive", "--yes"]).arg(&path).output().unwrap(),
                0,
            );
        }
    }
    case.proof(&format!("checks={}", 2 * EDITS.len()));
}

#[test]
fn an_edit_refuses_a_file_in_use() {
    let case = Case("edit-in-use");
    let (dir, path) = temporary("used.snap");
    fs::write(&path, FILE).unwrap();
    let before = contents(dir.path());
    let holder = hold_open(&path);
    for what in EDITS {
        let output = edit(what, &path);
        assert_code(&output, 2);
        let who = format!("process {} (sleep) has it open", holder.0.id());
        assert!(stderr(&output).contains(&who), "{what:?}: {}", stderr(&output));
        assert!(contents(dir.path()) == before, "{what:?}: the directory has changed");
    }
    drop(holder);
    // A recorder of ours is also noticed by its lock.
    let recorder = Recorder::start(&mut command(&path, &[]));
    recorder.wait_acked(0);
    crate::common::wait_until("the recorder has the lock", || {
        dir.path().join("used.snap.lock").exists()
    });
    let mut sealed = fs::read(&path).unwrap();
    crate::common::wait_until("the recorder has rewritten the file", || {
        sealed = fs::read(&path).unwrap();
        sealed != FILE
    });
    for what in [EDITS[2], EDITS[3], EDITS[5]] {
        let what = [what, &["--assume-stopped"]].concat();
        let output = edit(&what, &path);
        assert_code(&output, 2);
        let reported = stderr(&output);
        assert!(reported.contains("another recorder holds its lock"), "{what:?}: {reported}");
        assert!(fs::read(&path).unwrap() == sealed);
    }
    recorder.close().assert_code(0);
    case.proof(&format!("checks={}", EDITS.len() + 3));
}
