//! Makes and lists the files of tests.

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

/// Returns a new directory, and the path of a file in it that does not exist yet.
pub fn temporary(name: &str) -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join(name);
    (directory, path)
}

/// Returns a path as one word for a shell. The paths of the checkout and of temporary files may have any character.
pub fn quoted(path: impl AsRef<Path>) -> String {
    format!("'{}'", path.as_ref().to_str().unwrap().replace('\'', r"'\''"))
}

/// Writes a file, and makes the directories above it.
pub fn write_file(path: impl AsRef<Path>, bytes: impl AsRef<[u8]>) {
    fs::create_dir_all(path.as_ref().parent().unwrap()).unwrap();
    fs::write(path, bytes).unwrap();
}

/// Returns the paths in a directory, sorted.
pub fn paths_in(directory: impl AsRef<Path>) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap();
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

/// Returns the [`paths_in`] a directory that have this extension.
pub fn paths_with(directory: impl AsRef<Path>, extension: &str) -> Vec<PathBuf> {
    let mut paths = paths_in(directory);
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    paths
}

/// Returns the names in a directory, sorted.
pub fn names_in(directory: impl AsRef<Path>) -> Vec<String> {
    let name = |path: &PathBuf| path.file_name().unwrap().to_str().unwrap().to_owned();
    paths_in(directory).iter().map(name).collect()
}

/// Returns the bytes that JSON files give as pairs of hexadecimal digits.
pub fn unhex(hex: &str) -> Vec<u8> {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}
