//! The rule that every invariant in docs/ARCHITECTURE.md names an existing test.

use super::{File, Finding, Tree};
use crate::ci;

const PAGE: &str = "docs/ARCHITECTURE.md";
const INVARIANT: &str = "Architecture invariant:";
const HELD_BY: &str = "Held by ";

/// Finds invariants without a `Held by` line, and `Held by` lines that name no existing test or step of CI.
///
/// Other pages need no invariants, but the tests that they name must exist.
pub(super) fn tests_exist(tree: &Tree) -> Vec<Finding> {
    if !tree.files.iter().any(|file| file.path == PAGE) {
        return vec![Finding { path: PAGE.to_owned(), line: 0, message: "missing".to_owned() }];
    }
    let tests = test_names(tree);
    tree.with_extension("md").flat_map(|page| missing_tests(page, &tests)).collect()
}

fn missing_tests(page: &File, tests: &[String]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut open_invariant = None;
    // The blank line ends the last paragraph.
    for (number, line) in page.lines().chain([(0, "")]) {
        let ends_paragraph = line.trim().is_empty() || line.contains(INVARIANT);
        if let Some(open) = open_invariant.take_if(|_| ends_paragraph) {
            findings.push(page.finding(open, "this invariant names no test"));
        }
        if line.contains(INVARIANT) {
            open_invariant = Some(number);
        }
        if let Some((_, tests_named)) = line.split_once(HELD_BY) {
            open_invariant = None;
            // Code after a semicolon is not the name of a test.
            let tests_named = tests_named.split(';').next().unwrap_or(tests_named);
            let names: Vec<&str> = tests_named.split('`').skip(1).step_by(2).collect();
            if names.is_empty() {
                findings.push(page.finding(number, "`Held by` names no test"));
            }
            for name in names.iter().filter(|name| !exists(name, tests)) {
                findings.push(page.finding(number, format!("the test `{name}` does not exist")));
            }
        }
    }
    findings
}

fn exists(name: &str, tests: &[String]) -> bool {
    let step = name.strip_prefix("cargo xtask ci ");
    step.is_some_and(ci::has_step) || tests.iter().any(|test| test == name)
}

/// Returns the names of functions with `#[test]` or another attribute whose path ends in `test`.
fn test_names(tree: &Tree) -> Vec<String> {
    let mut names = Vec::new();
    for file in tree.with_extension("rs") {
        let mut is_test = false;
        for (_, line) in file.code() {
            if let Some(attribute) = line.strip_prefix("#[") {
                let path = attribute.split(['(', ']']).next();
                is_test |= path.is_some_and(|path| path.ends_with("test"));
                continue;
            }
            let name = line.split_once("fn ").and_then(|(_, name)| name.split(['(', '<']).next());
            names.extend(name.filter(|_| is_test).map(str::to_owned));
            is_test = false;
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::super::tests::check;
    use super::{PAGE, tests_exist};

    const CODE: (&str, &str) = (
        "a.rs",
        "#[test]\n// Why.\n#[cfg(unix)]\nfn that() {}\n\nfn other() {}\n\n#[tokio::test(flavor = \"multi_thread\")]\nasync fn those() {}\n",
    );

    fn check_page(page: &str, expect: &[(&str, &str)]) {
        check(tests_exist, &[(PAGE, page), CODE], expect);
    }

    #[test]
    fn invariants_with_tests_pass() {
        check_page("**Architecture invariant:** so.\nHeld by `that` and `those`.\n", &[]);
        check_page("Architecture invariant: so.\nMore.\nHeld by `cargo xtask ci deny`.", &[]);
    }

    #[test]
    fn invariants_without_tests_are_found() {
        let at = |line: usize| format!("{PAGE}:{line}");
        let alone = "Architecture invariant: so.\n";
        check_page(alone, &[(&at(1), "names no test")]);
        let late = format!("{alone}\nHeld by `that`.\n");
        check_page(&late, &[(&at(1), "names no test")]);
        let two = format!("{alone}{alone}Held by `that`.\n");
        check_page(&two, &[(&at(1), "names no test")]);
        let none = format!("{alone}Held by faith.\n");
        check_page(&none, &[(&at(2), "names no test")]);
        let unknown = format!("{alone}Held by `that`, `other` and `cargo xtask ci pray`.\n");
        check_page(&unknown, &[(&at(2), "`other`"), (&at(2), "`cargo xtask ci pray`")]);
        check(tests_exist, &[], &[(PAGE, "missing")]);
    }

    #[test]
    fn tests_that_other_pages_name_must_exist() {
        let found = "docs/B.md:1";
        let pages = [(PAGE, ""), ("docs/B.md", "Held by `other`; see `this`."), CODE];
        check(tests_exist, &pages, &[(found, "`other`")]);
    }
}
