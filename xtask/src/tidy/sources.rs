//! Rules for Rust files.

use super::scan::Code;
use super::{File, Finding, Tree};

/// The oracle must be short enough to be verified by reading it.
const ORACLE_LINES: usize = 250;

/// The roots of the crates that work without std.
const CORE: [&str; 3] = [
    "crates/snapshot-format/src/lib.rs",
    "crates/snapshot-engine/src/lib.rs",
    "crates/cluster-guard/src/lib.rs",
];

/// The roots of the public libraries.
const PUBLIC_ROOTS: [&str; 6] = [
    "crates/agent-client/src/lib.rs",
    "crates/cluster-guard/src/lib.rs",
    "crates/cluster-recovery/src/lib.rs",
    "crates/snapshot-format/src/lib.rs",
    "crates/snapshot-engine/src/lib.rs",
    "crates/snapshot-io/src/lib.rs",
];

/// The files that may sleep. Elsewhere a sleep hides a race condition.
const MAY_SLEEP: &[&str] = &[
    // Reads a file with a torn end again after 50 ms, in which its writer may complete the line.
    "crates/serfsnap/src/view/check.rs",
    // Gives a program that only reads the file the time to close it.
    "crates/serfsnap/src/write/holders.rs",
    // Waits between two connections to an agent that does not answer.
    "crates/serfsnap/src/guard/serf.rs",
    // Polls the state of another process, which offers nothing to wait for.
    "crates/test-support/src/wait.rs",
    // Shows what a file contains after an idle time.
    "xtask/src/tour.rs",
];

/// Finds ignored tests: they look like tests but prove nothing.
pub(super) fn no_ignored_tests(tree: &Tree) -> Vec<Finding> {
    search(tree.with_extension("rs"), "#[ignore", |_, _| true, "an ignored test")
}

/// Finds `allow` outside tests: unlike `expect`, it stays when the lint no longer fires.
///
/// Tests may use it: what one test does not use of a shared module another does, so an expectation would fail in one.
pub(super) fn no_allowing(tree: &Tree) -> Vec<Finding> {
    let files = tree.with_extension("rs").filter(|file| !is_test_file(&file.path));
    search(files, "[allow(", |_, _| true, "`allow`: use `expect` with a reason")
}

/// Finds `#[path]` attributes that leave their crate, and so hide a dependency from Cargo.
pub(super) fn no_modules_of_other_crates(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.with_extension("rs") {
        let depth = file.path.trim_start_matches("crates/").matches('/').count();
        let outside = format!("#[path = \"{}", "../".repeat(depth));
        for (line, _) in file.lines().filter(|(_, text)| text.trim_start().starts_with(&outside)) {
            findings.push(file.finding(line, "a module of another crate: move it to test-support"));
        }
    }
    findings
}

/// Finds items in the root of a public library, which has only documentation, modules and re-exports.
pub(super) fn crate_roots(tree: &Tree) -> Vec<Finding> {
    let roots: Vec<&File> = tree
        .with_extension("rs")
        .filter(|file| PUBLIC_ROOTS.contains(&file.path.as_str()))
        .collect();
    let outside_tests = |code: &Code, offset| !code.is_test(offset);
    ["fn ", "struct ", "enum ", "trait ", "impl ", "impl<"]
        .iter()
        .flat_map(|item| {
            let message = format!("`{}` in the crate root: move it to a module", item.trim_end());
            search(roots.iter().copied(), item, outside_tests, &message)
        })
        .collect()
}

/// Finds sleeps, which must not be used for synchronisation.
pub(super) fn no_sleeping(tree: &Tree) -> Vec<Finding> {
    let files = tree.with_extension("rs").filter(|file| !MAY_SLEEP.contains(&file.path.as_str()));
    search(files, "thread::sleep", |_, _| true, "a sleep: wait for the condition itself")
}

/// Finds crates of the core without `no_std`; with it, the compiler finds uses of std.
pub(super) fn no_std_in_the_core(tree: &Tree) -> Vec<Finding> {
    tree.with_extension("rs")
        .filter(|file| CORE.contains(&file.path.as_str()))
        .filter(|file| {
            let code = Code::new(&file.text);
            // The second form allows std in unit tests.
            !["#![no_std]", "#![cfg_attr(not(test), no_std)]"]
                .iter()
                .any(|attribute| code.text().contains(attribute))
        })
        .map(|file| file.finding(0, "the crate root lacks `#![no_std]`"))
        .collect()
}

/// Finds file system access in snapshot-io outside its trait `Storage`, which tests replace by a simulated disk.
pub(super) fn storage_only(tree: &Tree) -> Vec<Finding> {
    const IO: &str = "crates/snapshot-io/src/";
    const OS_STORAGE: &str = "crates/snapshot-io/src/os";
    let others = tree.with_extension("rs").filter(|file| {
        file.path.starts_with(IO) && !file.path.starts_with(OS_STORAGE) && !is_test_file(&file.path)
    });
    let outside_tests = |code: &Code, offset| !code.is_test(offset);
    search(
        others,
        "std::fs",
        outside_tests,
        "file system access that does not go through `Storage`",
    )
}

/// Finds an oracle that is too long to be verified by reading it.
pub(super) fn small_oracle(tree: &Tree) -> Vec<Finding> {
    const ROOT: &str = "crates/snapshot-model/src/";
    let lines: usize = tree
        .with_extension("rs")
        .filter(|file| file.path.starts_with(ROOT) && !is_test_file(&file.path))
        .map(|file| {
            let code = Code::new(&file.text);
            code.code_lines(0..code.text().len()) - code.test_lines()
        })
        .sum();
    let message = format!("the oracle has {lines} lines of code, more than {ORACLE_LINES}");
    let finding = Finding { path: ROOT.to_owned(), line: 0, message };
    (lines > ORACLE_LINES).then_some(finding).into_iter().collect()
}

/// Returns a finding for each occurrence of `needle` that `counts`.
fn search<'a>(
    files: impl Iterator<Item = &'a File>,
    needle: &str,
    counts: impl Fn(&Code, usize) -> bool,
    message: &str,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    // Searching is much faster than scanning, and most files lack the word.
    for file in files.filter(|file| file.text.contains(needle)) {
        let code = Code::new(&file.text);
        for offset in code.occurrences(needle).filter(|&offset| counts(&code, offset)) {
            findings.push(file.finding(code.line_of(offset), message));
        }
    }
    findings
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
    use super::{ORACLE_LINES, no_modules_of_other_crates, storage_only};
    use super::{crate_roots, is_test_file, no_allowing, small_oracle};
    use super::{no_ignored_tests, no_sleeping, no_std_in_the_core};

    #[test]
    fn ignored_tests_and_sleeps_are_found() {
        let ignored = "#[test]\n#[ignore = \"slow\"]\nfn a() {}\n// #[ignore]\n";
        check(no_ignored_tests, &[("a.rs", ignored)], &[("a.rs:2", "ignored")]);
        let sleeping = "fn a() {\n    std::thread::sleep(b);\n    \"thread::sleep\";\n}\n";
        check(no_sleeping, &[("a.rs", sleeping)], &[("a.rs:2", "sleep")]);
        check(no_sleeping, &[("xtask/src/tour.rs", sleeping)], &[]);
    }

    #[test]
    fn modules_of_other_crates_are_found() {
        let text = "#[path = \"../src/a.rs\"]\nmod a;\n#[path = \"../../b/b.rs\"]\nmod b;\n";
        let found = [("crates/a/tests/it.rs:3", "another crate")];
        check(no_modules_of_other_crates, &[("crates/a/tests/it.rs", text)], &found);
    }

    #[test]
    fn allowed_lints_are_found() {
        let text = "#[allow(dead_code)]\n#[expect(dead_code)]\n// #[allow(x)]\n";
        check(no_allowing, &[("a.rs", text)], &[("a.rs:1", "`allow`")]);
        let inner = "#![allow(dead_code)]\n";
        let files = [("a.rs", inner), ("tests/common/mod.rs", inner)];
        check(no_allowing, &files, &[("a.rs:1", "`allow`")]);
    }

    #[test]
    fn items_in_a_crate_root_are_found() {
        const LIB: &str = "crates/snapshot-io/src/lib.rs";
        let page =
            "//! fn a() {}\nmod a;\npub use a::B;\n#[cfg(test)]\nmod tests {\n    fn a() {}\n}\n";
        check(crate_roots, &[(LIB, page), ("xtask/src/main.rs", "fn main() {}\n")], &[]);
        check(
            crate_roots,
            &[(LIB, "\npub struct A;\n")],
            &[("crates/snapshot-io/src/lib.rs:2", "`struct`")],
        );
    }

    #[test]
    fn a_core_without_no_std_is_found() {
        const LIB: &str = "crates/snapshot-format/src/lib.rs";
        check(no_std_in_the_core, &[(LIB, "//! A.\n#![no_std]\n"), ("a/src/lib.rs", "")], &[]);
        check(no_std_in_the_core, &[(LIB, "#![cfg_attr(not(test), no_std)]\n")], &[]);
        check(no_std_in_the_core, &[(LIB, "//! #![no_std]\n")], &[(LIB, "lacks")]);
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
        let (a, b) = ("crates/snapshot-model/src/lib.rs", "crates/snapshot-model/src/b.rs");
        check(small_oracle, &[(a, &lines(ORACLE_LINES - 1)), (b, &lines(1))], &[]);
        let found = [("crates/snapshot-model/src/", "lines of code")];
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
