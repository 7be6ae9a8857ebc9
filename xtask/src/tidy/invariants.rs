//! The rule that every invariant in docs/ARCHITECTURE.md names an existing test.

use super::{File, Finding, Tree};
use crate::ci;

const PAGE: &str = "docs/ARCHITECTURE.md";
const TITLES: &str = "| invariant | held by |";
const HELD_BY: &str = "Held by ";

/// Finds rows in the table of invariants, and `Held by` lines, that name no existing test or step of CI.
///
/// Other pages need no invariants, but the tests that they name must exist.
pub(super) fn tests_exist(tree: &Tree) -> Vec<Finding> {
    if !tree
        .files
        .iter()
        .any(|file| file.path == PAGE && file.lines().any(|(_, line)| line == TITLES))
    {
        return vec![Finding {
            path: PAGE.to_owned(),
            line: 0,
            message: "the table of invariants is missing".to_owned(),
        }];
    }
    let tests = test_names(tree);
    tree.with_extension("md").flat_map(|page| missing_tests(page, &tests)).collect()
}

fn missing_tests(page: &File, tests: &[String]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut is_table = false;
    for (number, line) in page.lines() {
        let cell = line.strip_suffix(" |").and_then(|row| row.rsplit_once(" | "));
        let cell = cell.filter(|_| is_table);
        is_table = line == TITLES || (is_table && line.starts_with('|'));
        let Some((_, named)) = cell.or_else(|| line.split_once(HELD_BY)) else { continue };
        // Code after a semicolon is not the name of a test.
        let named = named.split(';').next().unwrap_or(named);
        let quoted: Vec<&str> = named.split('`').skip(1).step_by(2).collect();
        if quoted.is_empty() {
            findings.push(page.finding(number, "this names no test"));
        }
        for name in quoted.iter().filter(|name| !exists(name, tests)) {
            findings.push(page.finding(number, format!("the test `{name}` does not exist")));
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
    use super::{PAGE, TITLES, tests_exist};

    const CODE: (&str, &str) = (
        "a.rs",
        "#[test]\n// Why.\n#[cfg(unix)]\nfn that() {}\n\nfn other() {}\n\n#[tokio::test(flavor = \"multi_thread\")]\nasync fn those() {}\n",
    );

    fn check_rows(rows: &str, expect: &[(&str, &str)]) {
        check(tests_exist, &[(PAGE, &format!("{TITLES}\n|---|---|\n{rows}")), CODE], expect);
    }

    #[test]
    fn invariants_with_tests_pass() {
        check_rows("| So. | `that` and `those` |\n| So. | `cargo xtask ci deny` |\n", &[]);
        check_rows("| So. | `that` |\n\n| another | table |\n", &[]);
    }

    #[test]
    fn invariants_without_tests_are_found() {
        let at = format!("{PAGE}:3");
        check_rows("| So `that`. | faith |\n", &[(&at, "names no test")]);
        let unknown = "| So. | `that`, `other` and `cargo xtask ci pray` |\n";
        check_rows(unknown, &[(&at, "`other`"), (&at, "`cargo xtask ci pray`")]);
        check(tests_exist, &[(PAGE, "No table.")], &[(PAGE, "missing")]);
        check(tests_exist, &[], &[(PAGE, "missing")]);
    }

    #[test]
    fn tests_that_other_pages_name_must_exist() {
        let found = "docs/B.md:1";
        let pages = [(PAGE, TITLES), ("docs/B.md", "Held by `other`; see `this`."), CODE];
        check(tests_exist, &pages, &[(found, "`other`")]);
    }
}
