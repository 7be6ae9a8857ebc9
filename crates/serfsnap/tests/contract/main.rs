//! Checks that scripts written for the last release keep working, and that stored files still open.
//!
//! README.md describes the files with the promised commands, flags, output and exit codes.
// Its sessions use GNU programs, and edit files, which needs the search for open files.
#![cfg(target_os = "linux")]
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

#[path = "../common/mod.rs"]
mod common;
mod live;
mod metrics;
mod session;
mod stored;

use std::path::Path;

use common::{serfsnap, stderr, stdout};
use test_support::paths_in;

#[test]
fn the_promised_sessions_have_the_same_results() {
    let files = paths_in(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/contract/sessions"));
    assert!(!files.is_empty());
    let broken: Vec<_> = files.iter().flat_map(|path| session::check(path)).collect();
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

/// With `--help` at the end, the tool parses a command line without running it.
#[test]
fn the_promised_flags_are_accepted() {
    let mut broken = Vec::new();
    for line in include_str!("flags.txt").lines() {
        let (command, default) = line.split_once(" [default: ").unwrap_or((line, ""));
        let words: Vec<_> = command.split(' ').skip(1).collect();
        let output = serfsnap().args(&words).arg("--help").output().unwrap();
        if output.status.code() != Some(0) {
            broken.push(format!("{command}: {}", stderr(&output)));
        }
        if !default.is_empty() && !says_default(words[0], words[1], &format!("[default: {default}"))
        {
            broken.push(format!("{line}: this is no longer the default"));
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
    // Unknown flags and values must fail, or the loop above would prove nothing.
    for words in [["inspect", "--no-such-flag"], ["inspect", "--format=xml"]] {
        assert_eq!(serfsnap().args(words).arg("--help").output().unwrap().status.code(), Some(2));
    }
}

/// Returns whether the short help, which has one line for each flag, shows this default.
fn says_default(command: &str, flag: &str, default: &str) -> bool {
    let help = serfsnap().args([command, "-h"]).env("COLUMNS", "1000").output().unwrap();
    let is_of_flag = |line: &&str| line.split([' ', ',']).any(|word| word == flag);
    let help = stdout(&help);
    help.lines().find(is_of_flag).is_some_and(|line| line.contains(default))
}
