//! Runs the promised sessions: commands, and the results on which programs may rely.

use std::fs::{self, DirBuilder, File};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;
use test_support::{contained, transcript};

use crate::common::corpus;

/// Runs the sessions of a file, and returns the promises that no longer hold.
pub(crate) fn check(path: &Path) -> Vec<String> {
    let text = fs::read_to_string(path).unwrap();
    text.split("\n---\n").flat_map(|session| check_session(path, session)).collect()
}

fn check_session(path: &Path, session: &str) -> Vec<String> {
    let directory = create_directory();
    let programs = Path::new(env!("CARGO_BIN_EXE_serfsnap")).parent().unwrap();
    let mut broken = Vec::new();
    for step in transcript::steps(session).iter().filter(|step| step.can_run()) {
        let (promised, code) = step.lines_and_code();
        let output =
            transcript::run(&mut transcript::shell(step.command, directory.path(), programs));
        let mut differ = |why: &str| {
            broken.push(format!("{}: $ {}\n  {why}", path.display(), step.command));
        };
        if output.status.code() != Some(code) {
            differ(&format!("exit code was {code}, is {}: {}", output.status, output.stderr));
        }
        if let Err(why) = compare(&promised, &output.stdout) {
            differ(&why);
        }
    }
    broken
}

/// Creates a directory with the snapshots of the corpus and those of file format 1, and three Nomad servers.
fn create_directory() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    for from in ["", "serf-crate", "released/8e5af45"].map(corpus) {
        for entry in fs::read_dir(from).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|extension| extension == "snap" || extension == "bin") {
                fs::copy(&path, directory.path().join(path.file_name().unwrap())).unwrap();
            }
        }
    }
    copy_tree(&corpus("nomad-servers"), directory.path());
    directory
}

/// Copies the content of a folder as private files of this user, whatever the owners and modes in the checkout are.
pub(crate) fn copy_tree(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            DirBuilder::new().mode(0o700).create(&to).unwrap();
            copy_tree(&from, &to);
        } else {
            let copy = File::options().write(true).create_new(true).mode(0o600).open(to);
            copy.unwrap().write_all(&fs::read(from).unwrap()).unwrap();
        }
    }
}

/// Compares JSON line by line. Any other line only has to be present, and may have additional columns.
fn compare(promised: &[&str], found: &str) -> Result<(), String> {
    let is_json = promised.first().is_some_and(|line| line.starts_with('{'));
    if is_json && promised.len() != found.lines().count() {
        return Err(format!("{} lines were promised, found:\n{found}", promised.len()));
    }
    for (number, (line, found)) in
        promised.iter().zip(found.lines()).enumerate().filter(|_| is_json)
    {
        let [promised, found] =
            [line, found].map(|line| serde_json::from_str::<Value>(line).unwrap());
        contained(&promised, &found).map_err(|why| format!("line {}: {why}", number + 1))?;
    }
    let is_present = |promised: &str| {
        let rests = found.lines().filter_map(|line| line.strip_prefix(promised));
        rests.into_iter().any(|rest| rest.is_empty() || rest.starts_with(','))
    };
    match promised.iter().find(|line| !is_json && !is_present(line)) {
        Some(line) => Err(format!("`{line}` is missing in:\n{found}")),
        None => Ok(()),
    }
}
