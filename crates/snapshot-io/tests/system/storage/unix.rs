//! Links and modes of real files.

use std::fs::{self, OpenOptions, Permissions};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

pub(crate) fn canonical(dir: &Path) -> PathBuf {
    dir.canonicalize().unwrap()
}

pub(crate) fn symlink(target: &str, path: &Path) {
    std::os::unix::fs::symlink(target, path).unwrap();
}

pub(crate) fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

pub(crate) fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o7777
}

/// Creates a file at `path` with 0644 and returns its mode.
pub(crate) fn default_mode(path: &Path) -> u32 {
    drop(
        OpenOptions::new().write(true).create(true).truncate(false).mode(0o644).open(path).unwrap(),
    );
    mode(path)
}
