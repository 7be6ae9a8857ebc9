//! Rules for Rust files.

use super::{File, Finding, Tree};

/// The oracle must be short enough to be verified by reading it.
const ORACLE_LINES: usize = 250;

/// The files that may sleep. Elsewhere a sleep hides a race condition.
const MAY_SLEEP: &[&str] = &[
    // Reads a file with a torn end again after 50 ms, in which its writer may complete the line.
    "crates/serfsnap/src/view/check.rs",
    // Gives a program that only reads the file the time to close it.
    "crates/serfsnap/src/write/holders.rs",
    // Waits between two connections to an agent that does not answer.
    "crates/serfsnap/src/guard/serf.rs",
    // Polls the state of another process, which offers nothing to wait for.
    "testing/test-support/src/wait.rs",
    // Shows what a file contains after an idle time.
    "xtask/src/tour.rs",
];

/// Finds ignored tests: they look like tests but prove nothing.
pub(super) fn no_ignored_tests(tree: &Tree) -> Vec<Finding> {
    search(tree.with_extension("rs"), File::code, concat!("#[", "ignore"), "an ignored test")
}

/// Finds debug assertions in crates for which the development profile turns them off, so that they cannot fail.
pub(super) fn assertions_are_on(tree: &Tree) -> Vec<Finding> {
    let manifest = tree.files.iter().find(|file| file.path == "Cargo.toml");
    let is_on = |file: &File| {
        let name = file.path_from_crate().split('/').next().unwrap_or_default();
        let setting = format!("{name}.debug-assertions = true");
        manifest.is_some_and(|manifest| manifest.lines().any(|(_, line)| line == setting))
    };
    let files = tree.with_extension("rs").filter(|file| !is_on(file));
    let message =
        "debug assertions are off in this crate: turn them on in the workspace's Cargo.toml";
    search(files, File::code, concat!("debug_", "assert"), message)
}

/// Finds `#[path]` attributes that leave their crate, and so hide a dependency from Cargo.
pub(super) fn no_modules_of_other_crates(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.with_extension("rs") {
        let depth = file.path_from_crate().matches('/').count();
        let outside = format!("#[path = \"{}", "../".repeat(depth));
        for (line, _) in file.lines().filter(|(_, text)| text.trim_start().starts_with(&outside)) {
            findings.push(file.finding(line, "a module of another crate: move it to test-support"));
        }
    }
    findings
}

/// Finds sleeps, which must not be used for synchronisation.
///
/// Clippy has one list of forbidden functions for a crate, and that of serfsnap must not apply to its tests.
pub(super) fn no_sleeping(tree: &Tree) -> Vec<Finding> {
    let files = tree.with_extension("rs").filter(|file| !MAY_SLEEP.contains(&file.path.as_str()));
    search(
        files,
        File::code,
        concat!("thread::", "sleep"),
        "a sleep: wait for the condition itself",
    )
}

/// Finds file system access in snapshot-io outside its trait `Storage`, which tests replace by a simulated disk.
pub(super) fn storage_only(tree: &Tree) -> Vec<Finding> {
    let files = sources(tree, "crates/snapshot-io/src/");
    let others = files.filter(|file| !file.path.starts_with("crates/snapshot-io/src/os"));
    search(others, before_tests, "std::fs", "file system access that does not go through `Storage`")
}

/// Finds an oracle that is too long to be verified by reading it.
pub(super) fn small_oracle(tree: &Tree) -> Vec<Finding> {
    const ROOT: &str = "testing/snapshot-model/src/";
    let lines = sources(tree, ROOT).flat_map(before_tests).count();
    let message = format!("the oracle has {lines} lines of code, more than {ORACLE_LINES}");
    let finding = Finding { path: ROOT.to_owned(), line: 0, message };
    (lines > ORACLE_LINES).then_some(finding).into_iter().collect()
}

/// Returns a finding for each of these lines that contains `needle`.
fn search<'a, L: Iterator<Item = (usize, &'a str)>>(
    files: impl Iterator<Item = &'a File>,
    lines: impl Fn(&'a File) -> L,
    needle: &str,
    message: &str,
) -> Vec<Finding> {
    let found = |file| {
        let found = lines(file).filter(|(_, line)| line.contains(needle));
        found.map(move |(number, _)| file.finding(number, message))
    };
    files.flat_map(found).collect()
}

fn sources<'a>(tree: &'a Tree, directory: &'a str) -> impl Iterator<Item = &'a File> {
    let files = tree.with_extension("rs");
    files.filter(move |file| file.path.starts_with(directory) && !is_test_file(&file.path))
}

fn before_tests(file: &File) -> impl Iterator<Item = (usize, &str)> {
    file.code().take_while(|(_, line)| *line != "mod tests {")
}

/// Returns whether a file contains only tests, according to its path.
fn is_test_file(path: &str) -> bool {
    let (folders, name) = path.rsplit_once('/').unwrap_or(("", path));
    folders.split('/').any(|folder| folder == "tests" || folder == "benches")
        || name == "tests.rs"
        || name.ends_with("_tests.rs")
}

#[cfg(test)]
mod tests {
    use super::super::tests::check;
    use super::*;

    #[test]
    fn ignored_tests_and_sleeps_are_found() {
        let ignored = concat!("#[test]\n#[", "ignore]\nfn a() {}\n// #[", "ignore]\n");
        check(no_ignored_tests, &[("a.rs", ignored)], &[("a.rs:2", "ignored")]);
        let sleeping = concat!("fn a() {\n    std::thread::", "sleep(b);\n}\n");
        check(no_sleeping, &[("a.rs", sleeping)], &[("a.rs:2", "sleep")]);
        check(no_sleeping, &[("xtask/src/tour.rs", sleeping)], &[]);
    }

    #[test]
    fn assertions_that_are_off_are_found() {
        let text = concat!("debug_", "assert!(a);\n");
        let manifest = ("Cargo.toml", "a.debug-assertions = true\n");
        let files = [manifest, ("crates/a/src/a.rs", text), ("crates/b/src/b.rs", text)];
        check(assertions_are_on, &files, &[("crates/b/src/b.rs:1", "are off")]);
    }

    #[test]
    fn modules_of_other_crates_are_found() {
        let text = "#[path = \"../src/a.rs\"]\nmod a;\n#[path = \"../../b/b.rs\"]\nmod b;\n";
        let found = [("crates/a/tests/it.rs:3", "another crate")];
        check(no_modules_of_other_crates, &[("crates/a/tests/it.rs", text)], &found);
    }

    #[test]
    fn direct_file_system_access_is_found() {
        const DIRECT: &str = "use std::fs::File;\n";
        let (disk, os) = ("crates/snapshot-io/src/disk.rs", "crates/snapshot-io/src/os.rs");
        let files = [(disk, DIRECT), (os, DIRECT), ("crates/serfsnap/src/input.rs", DIRECT)];
        check(storage_only, &files, &[("crates/snapshot-io/src/disk.rs:1", "`Storage`")]);
    }

    #[test]
    fn a_large_oracle_is_found() {
        let lines = |count| "const A: u8 = 1;\n".repeat(count);
        let (a, b) = ("testing/snapshot-model/src/lib.rs", "testing/snapshot-model/src/b.rs");
        check(small_oracle, &[(a, &lines(ORACLE_LINES - 1)), (b, &lines(1))], &[]);
        let found = [("testing/snapshot-model/src/", "lines of code")];
        check(small_oracle, &[(a, &lines(ORACLE_LINES - 1)), (b, &lines(2))], &found);
    }

    #[test]
    fn test_files_are_recognised_by_their_path() {
        for path in
            ["tests/a.rs", "crates/a/tests/b/c.rs", "src/a/tests.rs", "src/decoder_tests.rs"]
        {
            assert!(is_test_file(path), "{path}");
        }
        for path in ["src/a.rs", "src/contests.rs", "crates/a/src/latest/b.rs"] {
            assert!(!is_test_file(path), "{path}");
        }
    }
}
