//! Rules for Rust files.

use super::{Crate, File, Finding, Tree};

/// The oracle must be short enough to be verified by reading it.
const ORACLE_LINES: usize = 330;

/// The files that may sleep. Elsewhere a sleep hides a race condition.
const MAY_SLEEP: &[&str] = &[
    // Reads a file with a torn end again after 50 ms, in which its writer may complete the line.
    "crates/serfsnap/src/commands/check.rs",
    // Gives a program that only reads the file the time to close it.
    "crates/serfsnap-files/src/write/holders.rs",
    // Waits between two connections to an agent that does not answer.
    "crates/serfsnap-guard/src/serf.rs",
    // Gives another program the time to end its lease on a file.
    "crates/snapshot-io/src/os/mod.rs",
    // Polls the state of another process, which offers nothing to wait for.
    "testing/test-support/src/wait.rs",
    // Shows what a file contains after an idle time.
    "xtask/src/tour.rs",
];

/// Finds ignored tests: they look like tests but prove nothing.
pub(super) fn no_ignored_tests(tree: &Tree) -> Vec<Finding> {
    search(tree.with_extension("rs"), File::code, concat!("#[", "ignore"), "an ignored test")
}

/// Finds tests that `test = false` in a manifest keeps from being built.
pub(super) fn no_hidden_tests(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for found in &tree.crates {
        let folder = found.folder();
        if !found.builds_unit_tests {
            let source = format!("{folder}src/");
            let files = tree.with_extension("rs").filter(|file| file.path.starts_with(&source));
            let message = "this test is not built: remove `test = false` from the crate's manifest";
            findings.extend(search(files, File::code, "test]", message));
        }
    }
    findings
}

/// Finds debug assertions in crates for which the development profile turns them off, so that they cannot fail.
pub(super) fn assertions_are_on(tree: &Tree) -> Vec<Finding> {
    let manifest = tree.file("Cargo.toml");
    let is_on = |file: &File| {
        let Some(found) = tree.crate_of(file) else { return false };
        let setting = format!("{}.debug-assertions = true", found.name);
        manifest.is_some_and(|manifest| manifest.lines().any(|(_, line)| line == setting))
    };
    let files = tree.with_extension("rs").filter(|file| !is_on(file));
    let message =
        "debug assertions are off in this crate: turn them on in the workspace's Cargo.toml";
    search(files, File::code, concat!("debug_", "assert"), message)
}

/// Finds visible lines of rustdoc examples that use tempfile. A reader who pastes the example lacks that crate.
pub(super) fn examples_need_no_tempfile(tree: &Tree) -> Vec<Finding> {
    let files = tree.with_extension("rs").filter(|file| file.path.starts_with("crates/"));
    search(files, visible_docs, "tempfile::", "this does not compile as pasted: hide it with `#`")
}

/// Finds `#[path]` attributes that leave their crate, and so hide a dependency from Cargo.
pub(super) fn no_modules_of_other_crates(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.with_extension("rs") {
        let folder = tree.crate_of(file).map_or("", Crate::folder);
        let depth = file.path[folder.len()..].matches('/').count() + 1;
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

/// Finds entries of [`MAY_SLEEP`] that name no file.
pub(super) fn sleepers_exist(tree: &Tree) -> Vec<Finding> {
    MAY_SLEEP.iter().copied().filter(|path| tree.file(path).is_none()).map(Finding::gone).collect()
}

/// Finds children of tests that would inherit the user's environment.
///
/// It leaves out `mod tests` within a source file, where `Command` may be that of clap or of the tool.
pub(super) fn children_start_with_command(tree: &Tree) -> Vec<Finding> {
    let is_helper = |path: &str| {
        path.strip_prefix("testing/test-support/src/").is_some_and(|name| name != "process.rs")
    };
    let files =
        tree.with_extension("rs").filter(|file| is_test_file(&file.path) || is_helper(&file.path));
    let message = "this child inherits the user's environment: use `test_support::command`";
    search(files, File::code, "Command::new", message)
}

/// Finds file system access in snapshot-io outside its trait `Storage`, which tests replace by a simulated disk.
pub(super) fn storage_only(tree: &Tree) -> Vec<Finding> {
    const ROOT: &str = "crates/snapshot-io/src/";
    if sources(tree, ROOT).next().is_none() {
        return vec![Finding::gone(ROOT)];
    }
    let others = sources(tree, ROOT).filter(|file| !file.path[ROOT.len()..].starts_with("os/"));
    search(others, before_tests, "std::fs", "file system access that does not go through `Storage`")
}

/// Finds an oracle that is too long to be verified by reading it.
pub(super) fn small_oracle(tree: &Tree) -> Vec<Finding> {
    const ROOT: &str = "testing/snapshot-model/src/";
    let lines = sources(tree, ROOT).flat_map(before_tests).count();
    if lines == 0 {
        return vec![Finding::gone(ROOT)];
    }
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

/// Returns the lines of documentation that rustdoc shows.
fn visible_docs(file: &File) -> impl Iterator<Item = (usize, &str)> {
    file.lines().filter(|(_, line)| {
        let doc = ["///", "//!"].iter().find_map(|mark| line.trim_start().strip_prefix(mark));
        doc.is_some_and(|doc| !doc.trim_start().starts_with("# "))
    })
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
    use super::super::tests::{check, check_crates};
    use super::*;
    use crate::workspace::tests::made_up;

    #[test]
    fn ignored_tests_and_sleeps_are_found() {
        let ignored = concat!("#[test]\n#[", "ignore]\nfn a() {}\n// #[", "ignore]\n");
        check(no_ignored_tests, &[("a.rs", ignored)], &[("a.rs:2", "ignored")]);
        let sleeping = concat!("fn a() {\n    std::thread::", "sleep(b);\n}\n");
        check(no_sleeping, &[("a.rs", sleeping)], &[("a.rs:2", "sleep")]);
        check(no_sleeping, &[("xtask/src/tour.rs", sleeping)], &[]);
    }

    #[test]
    fn children_with_the_users_environment_are_found() {
        let check = |path, expect: &[_]| {
            check(children_start_with_command, &[(path, "Command::new(a);\n")], expect);
        };
        check("a/tests/b.rs", &[("a/tests/b.rs:1", "inherits")]);
        check("testing/test-support/src/a.rs", &[("testing/test-support/src/a.rs:1", "inherits")]);
        check("testing/test-support/src/process.rs", &[]);
        check("a/src/b.rs", &[]);
    }

    #[test]
    fn examples_that_show_tempfile_are_found() {
        let text =
            "//! tempfile::a();\n    /// tempfile::b();\n/// # tempfile::c();\ntempfile::d();\n";
        let expect = [("crates/a.rs:1", "as pasted"), ("crates/a.rs:2", "as pasted")];
        check(examples_need_no_tempfile, &[("crates/a.rs", text), ("testing/b.rs", text)], &expect);
    }

    #[test]
    fn tests_that_are_not_built_are_found() {
        let check = |builds_unit_tests, files: &[_], expect: &[_]| {
            let found = Crate { builds_unit_tests, ..made_up("a", &[]) };
            check_crates(no_hidden_tests, vec![found], files, expect);
        };
        let tests = [("a/src/b.rs", "#[test]\n#[tokio::test]\n"), ("a/tests/c.rs", "#[test]\n")];
        check(true, &tests, &[]);
        check(false, &tests, &[("a/src/b.rs:1", "not built"), ("a/src/b.rs:2", "not built")]);
    }

    #[test]
    fn assertions_that_are_off_are_found() {
        let text = concat!("debug_", "assert!(a);\n");
        let manifest = ("Cargo.toml", "a.debug-assertions = true\n");
        let files = [manifest, ("a/src/a.rs", text), ("b/src/b.rs", text)];
        check_crates(
            assertions_are_on,
            vec![made_up("a", &[])],
            &files,
            &[("b/src/b.rs:1", "are off")],
        );
    }

    #[test]
    fn modules_of_other_crates_are_found() {
        let text = "#[path = \"../src/a.rs\"]\nmod a;\n#[path = \"../../b/b.rs\"]\nmod b;\n";
        let found = [("a/tests/it.rs:3", "another crate")];
        check_crates(
            no_modules_of_other_crates,
            vec![made_up("a", &[])],
            &[("a/tests/it.rs", text)],
            &found,
        );
    }

    #[test]
    fn direct_file_system_access_is_found() {
        const DIRECT: &str = "use std::fs::File;\n";
        let (disk, os) = ("crates/snapshot-io/src/disk.rs", "crates/snapshot-io/src/os/a.rs");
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
