//! The location of the file: links, relative paths, modes, owners, and directories without write access.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::os::unix::process::CommandExt as _;
use std::path::Path;

use snapshot_io::{Cause, Options, Warning};

use crate::common::{DEADLINE, alive, child, join, read_at};
use crate::{open, place};

const NOBODY: u32 = 65_534;

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().mode() & 0o7777
}

fn lock_of(path: &Path) -> std::path::PathBuf {
    path.with_extension("snapshot.lock")
}

#[test]
fn a_link_stays_a_link() {
    let (dir, path) = place();
    let elsewhere = dir.path().join("elsewhere");
    fs::create_dir(&elsewhere).unwrap();
    let target = elsewhere.join("serf.snapshot");
    // The link is dangling at first and leads to a file later.
    symlink("elsewhere/serf.snapshot", &path).unwrap();
    for names in [&["a"][..], &["a", "b"]] {
        let (log, recovery) = open(&path);
        assert_eq!(recovery.path, target.canonicalize().unwrap());
        for name in names {
            log.record(join(name));
        }
        log.compact().wait(DEADLINE).unwrap();
        log.close().wait(DEADLINE).unwrap();
        assert_eq!(alive(&read_at(&target)), names);
        assert!(fs::symlink_metadata(&path).unwrap().is_symlink());
        assert_eq!(fs::read_dir(&elsewhere).unwrap().count(), 2, "the lock is beside the file");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2);
    }
}

#[test]
fn a_name_without_room_for_the_suffix_of_a_rewrite_is_refused() {
    let (dir, _) = place();
    for len in [247, 248, 250, 255] {
        let path = dir.path().join("s".repeat(len));
        fs::write(&path, "alive: a 10.0.0.1:7946\n").unwrap();
        match Options::new().open(&path) {
            Ok((log, _)) if len == 247 => log.compact().wait(DEADLINE).unwrap(),
            Err(error) if len > 247 => assert!(error.to_string().contains("shorter"), "{error}"),
            other => panic!("{len} bytes: {other:?}"),
        }
    }
}

#[test]
fn the_error_for_a_missing_directory_names_the_directory() {
    let (dir, _) = place();
    let error = Options::new().open(dir.path().join("data/snapshot")).unwrap_err();
    assert!(error.to_string().starts_with("cannot find the directory of "), "{error}");
    assert_eq!(std::io::Error::from(error).kind(), std::io::ErrorKind::NotFound);
}

#[test]
#[cfg(target_os = "linux")]
fn a_snapshot_that_is_a_mount_point_is_refused() {
    const TEST: &str = "places::a_snapshot_that_is_a_mount_point_is_refused";
    if let Some(dir) = child::given() {
        let dir = Path::new(&dir);
        let error = Options::new().open(dir.join("file")).unwrap_err();
        assert!(error.to_string().contains("mount its directory"), "{error}");
        assert!(!dir.join("file.lock").exists());
        // The second start finds a file in the mounted directory.
        return (0..2).for_each(|_| drop(open(&dir.join("folder/file"))));
    }
    let (dir, _) = place();
    let dir = dir.path().to_str().unwrap();
    let mounts = r#"cd "$0" && touch file && mkdir folder && mount --bind file file && mount --bind folder folder"#;
    let namespace = match test_support::Namespace::with_mounts(mounts, dir) {
        Ok(namespace) => namespace,
        Err(need) => return test_support::skip(need),
    };
    let (test, prefix) = (child::command(TEST, dir), namespace.prefix());
    let mut inside = test_support::command(&prefix[0]);
    inside.args(&prefix[1..]).arg(std::env::current_exe().unwrap()).args(test.get_args());
    inside.envs(test.get_envs().filter_map(|(name, value)| Some((name, value?))));
    child::passed(&inside.output().unwrap());
}

#[test]
fn a_link_that_moves_does_not_move_the_log() {
    let (dir, path) = place();
    let (one, two) = (dir.path().join("one"), dir.path().join("two"));
    symlink(&one, &path).unwrap();
    let (log, _) = open(&path);
    fs::remove_file(&path).unwrap();
    symlink(&two, &path).unwrap();
    log.record(join("a"));
    log.compact().wait(DEADLINE).unwrap();
    log.close().wait(DEADLINE).unwrap();
    assert_eq!(alive(&read_at(&one)), ["a"]);
    assert!(!two.exists());
}

#[test]
fn mode_and_owner_are_kept_through_rewrites() {
    let (is_root, cases) = {
        let (dir, _) = place();
        (
            fs::metadata(dir.path()).unwrap().uid() == 0,
            [(0o640, 0o640), (0o600, 0o600), (0o755, 0o644), (0o666, 0o666)],
        )
    };
    if !is_root {
        test_support::skip("root");
    }
    for (before, after) in cases {
        let (_dir, path) = place();
        // After a compaction, the file of a real Serf agent has mode 0755.
        fs::write(&path, "alive: a 10.0.0.1:7946\n").unwrap();
        fs::set_permissions(&path, Permissions::from_mode(before)).unwrap();
        if is_root {
            chown(&path, Some(1234), Some(4321)).unwrap();
        }
        let owner = |path: &Path| fs::metadata(path).map(|it| (it.uid(), it.gid())).unwrap();
        let expected = owner(&path);
        let (log, _) = open(&path);
        assert_eq!(
            (mode(&lock_of(&path)), owner(&lock_of(&path))),
            (after, expected),
            "the lock file"
        );
        for _ in 0..2 {
            log.compact().wait(DEADLINE).unwrap();
            assert_eq!((mode(&path), owner(&path)), (after, expected), "from {before:o}");
        }
        log.record(join("b"));
        log.close().wait(DEADLINE).unwrap();
        let (log, _) = open(&path);
        log.compact().wait(DEADLINE).unwrap();
        assert_eq!((mode(&path), owner(&path)), (after, expected), "from {before:o}");
    }
}

#[test]
fn a_new_file_has_the_requested_mode() {
    for asked in [0o600, 0o640, 0o644] {
        let (dir, path) = place();
        // The umask of the process cannot be chosen here. Another new file shows it.
        let beside = dir.path().join("beside");
        let mut options = fs::OpenOptions::new();
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, asked);
        drop(options.write(true).create(true).open(&beside).unwrap());
        let options = if asked == 0o644 { Options::new() } else { Options::new().file_mode(asked) };
        let (log, _) = options.open(&path).unwrap();
        assert_eq!(
            (mode(&path), mode(&lock_of(&path))),
            (mode(&beside), mode(&beside)),
            "{asked:o}"
        );
        log.compact().wait(DEADLINE).unwrap();
        assert_eq!(mode(&path), mode(&beside), "{asked:o}");
    }
}

#[test]
fn appending_works_without_write_access_to_the_directory() {
    const TEST: &str = "places::appending_works_without_write_access_to_the_directory";
    if let Some(path) = child::given() {
        return append_only(Path::new(&path));
    }
    let (_dir, path) = place();
    let (log, _) = open(&path);
    log.record(join("a"));
    log.close().wait(DEADLINE).unwrap();
    fs::remove_file(lock_of(&path)).unwrap();
    if runs_as_owner_of_the_file_alone(TEST, &path) {
        assert_eq!(open(&path).1.alive, 2);
    }
}

#[test]
fn a_file_of_serf_gets_no_records_without_write_access_to_the_directory() {
    const TEST: &str =
        "places::a_file_of_serf_gets_no_records_without_write_access_to_the_directory";
    const OF_SERF: &str = "alive: a 10.0.0.1:7946\n";
    if let Some(path) = child::given() {
        let (log, recovery) = open(Path::new(&path));
        assert_eq!(recovery.alive, 1);
        let error = log.written(log.record(join("b"))).wait(DEADLINE).unwrap_err();
        assert_eq!(error.source.kind(), std::io::ErrorKind::PermissionDenied);
        return assert_eq!(log.health().stale, Some(Cause::NotSealed));
    }
    let (_dir, path) = place();
    fs::write(&path, OF_SERF).unwrap();
    if runs_as_owner_of_the_file_alone(TEST, &path) {
        assert_eq!(fs::read_to_string(&path).unwrap(), OF_SERF);
    }
}

/// Runs the test as a user who may write the file, but not its directory. Reports a skip if that cannot be done.
fn runs_as_owner_of_the_file_alone(test: &str, path: &Path) -> bool {
    let directory = path.parent().unwrap();
    if fs::metadata(directory).unwrap().uid() != 0 {
        test_support::skip("root");
        return false;
    }
    chown(path, Some(NOBODY), Some(NOBODY)).unwrap();
    fs::set_permissions(directory, Permissions::from_mode(0o755)).unwrap();
    let output = child::command(test, path.to_str().unwrap()).uid(NOBODY).gid(NOBODY).output();
    match output {
        Ok(output) => {
            child::passed(&output);
            true
        }
        Err(error) => {
            test_support::skip(test_support::refused("root", error));
            false
        }
    }
}

fn append_only(path: &Path) {
    let (log, recovery) = open(path);
    assert_eq!(recovery.alive, 1);
    assert_eq!(log.health().warnings().collect::<Vec<_>>(), [Warning::Unlocked]);
    log.record(join("b"));
    log.sync().wait(DEADLINE).expect("the file may be written");
    let error = log.compact().wait(DEADLINE).unwrap_err();
    assert_eq!(error.source.kind(), std::io::ErrorKind::PermissionDenied);
    assert_eq!(log.health().stale, None);
    assert!(log.health().warnings().any(|warning| warning == Warning::RewriteFailed));
    log.close().wait(DEADLINE).expect("the log is good");
}
