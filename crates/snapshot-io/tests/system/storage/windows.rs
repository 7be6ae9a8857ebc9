//! Stands for links and modes, which no test of Windows uses: links need a privilege there.

use std::path::{Path, PathBuf};

/// The directory of temporary files has no link in its path.
pub(crate) fn canonical(dir: &Path) -> PathBuf {
    dir.to_path_buf()
}

pub(crate) fn symlink(_target: &str, _path: &Path) {
    panic!("a test for Unix only");
}

pub(crate) fn set_mode(_path: &Path, _mode: u32) {
    panic!("a test for Unix only");
}

pub(crate) fn mode(_path: &Path) -> u32 {
    panic!("a test for Unix only");
}

pub(crate) fn default_mode(_path: &Path) -> u32 {
    panic!("a test for Unix only");
}
