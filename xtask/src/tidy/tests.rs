//! Runs the rules on the real tree, and helps to test each rule on made-up files.

use super::{Crate, File, Finding, RULES, Tree, invariants, manifests, root, sources};

/// Checks the findings of a rule on made-up files. `expect` has the `path:line` and a part of the message of each.
pub(super) fn check(
    rule: fn(&Tree) -> Vec<Finding>,
    files: &[(&str, &str)],
    expect: &[(&str, &str)],
) {
    check_crates(rule, Vec::new(), files, expect);
}

/// Does what [`check`] does, in a workspace with these crates.
pub(super) fn check_crates(
    rule: fn(&Tree) -> Vec<Finding>,
    crates: Vec<Crate>,
    files: &[(&str, &str)],
    expect: &[(&str, &str)],
) {
    let file = |&(path, text): &(&str, &str)| File { path: path.to_owned(), text: text.to_owned() };
    let tree = Tree { files: files.iter().map(file).collect(), crates };
    let found: Vec<String> = rule(&tree).iter().map(ToString::to_string).collect();
    assert_eq!(found.len(), expect.len(), "{found:#?}");
    for (found, (place, message)) in found.iter().zip(expect) {
        let begins = format!("{place}: ");
        assert!(found.starts_with(&begins) && found.contains(message), "{found:?}: {message:?}");
    }
}

/// Returns the real tree, or `None` if the test is skipped.
fn real_tree() -> Option<Tree> {
    if !root().join(".git").exists() {
        test_support::skip("a git work tree, to know the files of the project");
        return None;
    }
    Some(Tree::read().unwrap())
}

/// Checks that rules have no findings on the real tree.
fn assert_tidy(rules: &[fn(&Tree) -> Vec<Finding>]) {
    let Some(tree) = real_tree() else { return };
    let findings: Vec<String> =
        rules.iter().flat_map(|rule| rule(&tree)).map(|finding| finding.to_string()).collect();
    assert!(findings.is_empty(), "{findings:#?}");
}

#[test]
fn a_rule_fails_if_what_it_names_has_moved() {
    let check = |rule: fn(&Tree) -> Vec<Finding>, folder: &str, gone: &str| {
        let Some(mut tree) = real_tree() else { return };
        for file in tree.files.iter_mut().filter(|file| file.path.starts_with(folder)) {
            file.path.insert_str(0, "moved/");
        }
        assert!(rule(&tree).iter().any(|finding| finding.path == gone), "{folder}");
    };
    check(sources::storage_only, "crates/snapshot-io/", "crates/snapshot-io/src/");
    check(sources::small_oracle, "testing/", "testing/snapshot-model/src/");
    check(sources::sleepers_exist, "testing/", "testing/test-support/src/wait.rs");
    check(manifests::layers_exist, "testing/", "snapshot-bench");
    check(invariants::tests_exist, "docs/", "docs/ARCHITECTURE.md");
}

#[test]
fn the_rules_for_code_cover_every_crate() {
    let Some(mut tree) = real_tree() else { return };
    let faults = [
        concat!("#[", "ignore]"),
        concat!("thread::", "sleep(a);"),
        concat!("// /ho", "me/a"),
        "#[path = \"../../a.rs\"]",
    ];
    let broken = |found: &Crate| File {
        path: format!("{}src/a.rs", found.folder()),
        text: faults.join("\n"),
    };
    tree.files = tree.crates.iter().map(broken).collect();
    let findings: Vec<_> = RULES.iter().flat_map(|rule| rule(&tree)).collect();
    for file in &tree.files {
        for (line, fault) in file.lines() {
            let is_it = |finding: &Finding| finding.path == file.path && finding.line == line;
            assert!(findings.iter().any(is_it), "{}: {fault}", file.path);
        }
    }
}

#[test]
fn the_tree_is_tidy() {
    assert_tidy(RULES);
}

#[test]
fn dependencies_point_downwards() {
    assert_tidy(&[manifests::direction]);
}

#[test]
fn unsafe_code_is_forbidden() {
    assert_tidy(&[manifests::shared_lints]);
}

#[test]
fn only_storage_reaches_the_file_system() {
    assert_tidy(&[sources::storage_only]);
}

#[test]
fn the_oracle_is_small() {
    assert_tidy(&[sources::small_oracle]);
}

#[test]
fn every_invariant_names_what_holds_it() {
    assert_tidy(&[invariants::tests_exist]);
}
