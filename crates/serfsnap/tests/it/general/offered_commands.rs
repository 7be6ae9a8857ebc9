//! Pastes the commands that `fleet`, `check`, `inspect` and the report print for the files of operators.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use test_support::{in_parallel, paths_in};

use crate::common::operators::FILES;
use crate::common::{append, copy_directory, corpus, run_in, stderr, stdout};

/// Returns the commands with arguments that an output has, in backticks, on a line of their own, or in a page.
fn commands(output: &str) -> BTreeSet<String> {
    let text = output.replace("<code>", "`").replace("</code>", "`");
    let pieces = text.split(['`', '\n']).filter_map(|piece| piece.trim().strip_prefix("serfsnap "));
    // A name alone is no command to paste, and neither is one with a word in capitals.
    let is_whole = |command: &&str| command.contains(" x") && !command.contains("FILE");
    pieces.filter(is_whole).map(str::to_owned).collect()
}

/// Copies a file or folder to `x`, and appends this text to each snapshot.
fn copy(original: &Path, damage: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let mut paths = vec![folder.path().join("x")];
    copy_directory(original, &paths[0]);
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(paths_in(path));
        } else if fs::read(&path).unwrap().starts_with(b"alive") {
            append(&path, damage);
        }
    }
    folder
}

/// Checks that a command is accepted, or that each one in its refusal is, and returns their number.
fn paste(folder: &TempDir, command: &str, pasted: usize) -> usize {
    let output = run_in(folder, command);
    if output.status.code() != Some(2) {
        return 1;
    }
    let text = stdout(&output) + &stderr(&output);
    let next = commands(&text);
    assert!(pasted < 3 && !next.is_empty(), "`serfsnap {command}` leads nowhere: {text}");
    next.iter().map(|command| paste(folder, command, pasted + 1)).sum()
}

#[test]
fn each_printed_command_is_accepted_or_offers_one_that_is() {
    let kinds = ["consul", "fleet", "snapshots"].map(|kind| paths_in(Path::new(FILES).join(kind)));
    let originals: Vec<PathBuf> =
        kinds.concat().into_iter().chain([corpus("nomad-servers")]).collect();
    let cases =
        originals.iter().flat_map(|original| ["", "odd line\n"].map(|damage| (original, damage)));
    let accepted = in_parallel(cases.collect::<Vec<_>>(), 2, |(original, damage)| {
        let folder = copy(original, damage);
        let said = ["fleet x", "check x", "inspect x", "report -o - x"]
            .map(|line| stdout(&run_in(&folder, line)));
        let said = said.concat();
        assert!(!said.contains("`serfsnap inspect`"), "a command lacks its file: {said}");
        // One command of each kind is enough for a fleet of equal files.
        let mut kinds = BTreeSet::new();
        let mut all = commands(&said);
        all.retain(|command| kinds.insert(command.split(' ').next().unwrap().to_owned()));
        all.iter().map(|command| paste(&copy(original, damage), command, 1)).sum::<usize>()
    });
    assert!(accepted.iter().sum::<usize>() > originals.len(), "{accepted:?}");
}
