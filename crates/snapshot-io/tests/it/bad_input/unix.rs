//! Paths that lead to special files, links in a circle, and files without read access.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::os::unix::net::UnixListener;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;

use snapshot_io::{OpenError, Options};

use super::{names_in, place};
use crate::common::child;

#[test]
fn an_invalid_path_is_named_in_the_error() {
    let (dir, _) = place();
    // Errors name the path without links.
    let at = |name: &str| dir.path().canonicalize().unwrap().join(name);
    fs::create_dir(at("directory")).unwrap();
    fs::write(at("file"), "alive: a 10.0.0.1:1\n").unwrap();
    symlink("loop", at("loop")).unwrap();
    let _listener = UnixListener::bind(at("socket")).unwrap();
    let mut cases = vec![
        (at("directory"), "a directory"),
        (at("socket"), "a socket"),
        (at("missing/serf.snapshot"), "No such file"),
        (at("file/serf.snapshot"), "Not a directory"),
        (at("loop"), "symbolic links"),
        (at("missing/.."), "the path names no file"),
        (PathBuf::new(), "the path names no file"),
        (PathBuf::from("/"), "the path names no file"),
    ];
    if test_support::command("mkfifo").arg(at("fifo")).status().is_ok_and(|status| status.success())
    {
        cases.push((at("fifo"), "a FIFO"));
    } else {
        test_support::skip_missing("`mkfifo` on the PATH");
    }
    for (path, says) in cases {
        // This would hang if opening waited for the other end of a FIFO.
        let error = Options::new().open(&path).unwrap_err();
        let OpenError::Io { path: named, source, .. } = &error else {
            panic!("{}: {error}", path.display())
        };
        assert!(source.to_string().contains(says), "{}: {source}", path.display());
        assert_eq!(named.file_name(), path.file_name());
        assert!(error.to_string().contains(&*path.to_string_lossy()), "{error}");
    }
    assert_eq!(fs::read(at("file")).unwrap(), b"alive: a 10.0.0.1:1\n");
    assert_eq!(names_in(at("directory")), [""; 0]);
}

#[test]
fn an_unreadable_file_is_an_error_and_unchanged() {
    const NOBODY: u32 = 65_534;
    if let Some(path) = child::given() {
        let error = Options::new().open(&path).unwrap_err();
        let OpenError::Io { source, .. } = &error else { panic!("{error}") };
        assert_eq!(source.kind(), io::ErrorKind::PermissionDenied);
        return assert_eq!(error.to_string(), format!("cannot read {path}: {source}"));
    }
    let (dir, path) = place();
    let path = dir.path().canonicalize().unwrap().join(path.file_name().unwrap());
    fs::write(&path, "alive: a 10.0.0.1:1\n").unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o200)).unwrap();
    fs::set_permissions(dir.path(), Permissions::from_mode(0o777)).unwrap();
    let is_root = fs::metadata(&path).unwrap().uid() == 0;
    let mut child = child::command(
        "bad_input::unix::an_unreadable_file_is_an_error_and_unchanged",
        path.to_str().unwrap(),
    );
    // Root may read everything, so the child runs as another user.
    let child = if is_root { child.uid(NOBODY).gid(NOBODY) } else { &mut child };
    match child.output() {
        Ok(output) => drop(child::passed(&output)),
        Err(error) => {
            return test_support::skip(test_support::refused("root", error));
        }
    }
    fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"alive: a 10.0.0.1:1\n");
}
