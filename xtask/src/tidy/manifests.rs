//! Rules for Cargo.toml files.

use super::{File, Finding, Tree};

const FORMAT: &str = "snapshot-format";
const ENGINE: &str = "snapshot-engine";
const IO: &str = "snapshot-io";
const MODEL: &str = "snapshot-model";
const AGENT_CLIENT: &str = "agent-client";
const CLUSTER_GUARD: &str = "cluster-guard";
const CLUSTER_RECOVERY: &str = "cluster-recovery";
const TEST_SUPPORT: &str = "test-support";

/// The crates of this project, each with those that it may depend on.
///
/// Tests may also use the oracle, test-support, and the crate itself with more features.
const LAYERS: &[(&str, &[&str])] = &[
    (FORMAT, &[]),
    (ENGINE, &[FORMAT]),
    (IO, &[FORMAT, ENGINE]),
    // The oracle must share no code with the crates that it checks.
    (MODEL, &[]),
    (TEST_SUPPORT, &[ENGINE, MODEL]),
    (AGENT_CLIENT, &[]),
    (CLUSTER_GUARD, &[FORMAT, ENGINE]),
    (CLUSTER_RECOVERY, &[]),
    ("serfsnap", &[FORMAT, ENGINE, IO, AGENT_CLIENT, CLUSTER_GUARD, CLUSTER_RECOVERY]),
    ("snapshot-agent", &[FORMAT, ENGINE, IO, CLUSTER_GUARD]),
    ("serfsnap-fuzz", &[FORMAT, ENGINE, IO, MODEL, CLUSTER_RECOVERY]),
    ("snapshot-interop", &[FORMAT, ENGINE, IO, MODEL]),
    ("snapshot-bench", &[FORMAT, ENGINE, IO, TEST_SUPPORT]),
    ("xtask", &[FORMAT, ENGINE, IO, MODEL, "serfsnap-fuzz"]),
];

/// An entry in a table of dependencies.
struct Dependency<'a> {
    line: usize,
    name: &'a str,
    /// Whether there is a comment on the line or directly above.
    has_reason: bool,
    only_for_tests: bool,
}

/// Finds external dependencies without a comment on why they are needed.
pub(super) fn reasons(tree: &Tree) -> Vec<Finding> {
    each_dependency(tree, |file, dependency| {
        let is_explained = is_ours(dependency.name) || dependency.has_reason;
        (!is_explained).then(|| {
            let message = format!("`{}` lacks a comment with its reason", dependency.name);
            file.finding(dependency.line, message)
        })
    })
}

/// Finds crates that do not inherit the workspace's lints, which forbid unsafe code.
pub(super) fn shared_lints(tree: &Tree) -> Vec<Finding> {
    packages(tree)
        .filter(|file| !file.text.contains("\n[lints]\nworkspace = true\n"))
        .map(|file| file.finding(0, "`[lints] workspace = true` is missing"))
        .collect()
}

/// Finds dependencies between the crates of this project that [`LAYERS`] does not allow.
///
/// cargo-deny cannot check this, because it does not distinguish development dependencies from others.
pub(super) fn direction(tree: &Tree) -> Vec<Finding> {
    let unplaced = packages(tree).filter(|file| layer(file).is_none()).map(|file| {
        file.finding(0, "the crate is missing in `LAYERS` in xtask/src/tidy/manifests.rs")
    });
    unplaced
        .chain(each_dependency(tree, |file, dependency| {
            let name = dependency.name;
            let (owner, below) = layer(file)?;
            let may = below.contains(&name)
                || (dependency.only_for_tests && [MODEL, TEST_SUPPORT, owner].contains(&name))
                || (!is_ours(name) && (owner != MODEL || dependency.only_for_tests));
            (!may).then(|| {
                file.finding(dependency.line, format!("`{owner}` must not depend on `{name}`"))
            })
        }))
        .collect()
}

fn is_ours(name: &str) -> bool {
    LAYERS.iter().any(|&(ours, _)| ours == name)
}

fn layer(file: &File) -> Option<(&'static str, &'static [&'static str])> {
    let name = package_name(file)?;
    LAYERS.iter().find(|&&(ours, _)| ours == name).copied()
}

fn package_name(file: &File) -> Option<&str> {
    let (_, package) = file.text.split_once("[package]")?;
    let name = package.lines().find_map(|line| line.strip_prefix("name = "))?;
    Some(name.trim_matches('"'))
}

/// Returns the manifests of the workspace's packages, without packages that are separate workspaces.
fn packages(tree: &Tree) -> impl Iterator<Item = &File> {
    tree.files.iter().filter(|file| {
        file.path.rsplit('/').next() == Some("Cargo.toml")
            && package_name(file).is_some()
            && !file.text.contains("\n[workspace]\n")
    })
}

fn each_dependency(
    tree: &Tree,
    judge: impl Fn(&File, &Dependency<'_>) -> Option<Finding>,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in packages(tree) {
        findings.extend(dependencies(file).iter().filter_map(|found| judge(file, found)));
    }
    findings
}

/// Parses the dependencies of a manifest, one per line or as a table `[dependencies.name]`.
fn dependencies(file: &File) -> Vec<Dependency<'_>> {
    let mut found = Vec::new();
    let mut table = "";
    let mut above = "";
    // A value of several lines ends with its closing bracket.
    let mut inside_value = false;
    for (line, text) in file.lines() {
        let text = text.trim();
        let has_reason = above.starts_with('#') || text.contains(" #");
        let only_for_tests = table.contains("dev-dependencies");
        if inside_value {
            inside_value = !text.starts_with([']', '}']);
        } else if text.starts_with('[') {
            table = text.trim_matches(['[', ']']);
            if let Some((_, name)) = table.split_once("dependencies.") {
                let only_for_tests = table.contains("dev-dependencies");
                found.push(Dependency { line, name, has_reason, only_for_tests });
            }
        } else if let Some((key, value)) = text.split_once('=').filter(|_| !text.starts_with('#')) {
            inside_value = value.trim_end().ends_with(['[', '{']);
            if table.ends_with("dependencies") {
                // `name.workspace = true` is short for `name = { workspace = true }`.
                let name = key.split('.').next().unwrap_or(key).trim();
                found.push(Dependency { line, name, has_reason, only_for_tests });
            }
        }
        above = text;
    }
    found
}

#[cfg(test)]
mod tests {
    use super::super::tests::check;
    use super::{direction, reasons, shared_lints};

    fn manifest(name: &str, rest: &str) -> String {
        format!("[package]\nname = \"{name}\"\n\n[lints]\nworkspace = true\n\n{rest}")
    }

    #[test]
    fn dependencies_without_a_reason_are_found() {
        let text = manifest(
            "snapshot-io",
            "[features]\na = []\nb = [\n    \"c\",\n]\n\n[dependencies]\n# Why.\n\
             nom.workspace = true\nsnapshot-format.workspace = true\n\n\
             libc.workspace = true\nrand = { workspace = true } # Why.\n\n\
             [target.'cfg(unix)'.dev-dependencies]\nproptest.workspace = true\n\n\
             [dependencies.memchr]\nworkspace = true\n",
        );
        let expect = [
            ("a/Cargo.toml:18", "`libc`"),
            ("a/Cargo.toml:22", "`proptest`"),
            ("a/Cargo.toml:24", "`memchr`"),
        ];
        check(reasons, &[("a/Cargo.toml", &text)], &expect);
        let shared = "[workspace]\n\n[workspace.dependencies]\nnom = \"8\"\n";
        check(reasons, &[("Cargo.toml", shared)], &[]);
    }

    #[test]
    fn crates_without_the_shared_lints_are_found() {
        check(shared_lints, &[("a/Cargo.toml", &manifest("a", ""))], &[]);
        let apart = "[package]\nname = \"a\"\n\n[workspace]\n\n[dependencies]\nserf = \"1\"\n";
        check(shared_lints, &[("a/Cargo.toml", apart)], &[]);
        let own_lints = "[package]\nname = \"a\"\n";
        check(shared_lints, &[("a/Cargo.toml", own_lints)], &[("a/Cargo.toml", "lints")]);
    }

    fn check_one(name: &str, rest: &str, expect: &[(&str, &str)]) {
        check(direction, &[("Cargo.toml", &manifest(name, rest))], expect);
    }

    #[test]
    fn dependencies_on_higher_layers_are_found() {
        let io = "[dependencies]\nsnapshot-engine.workspace = true\nlibc.workspace = true\n\
                  [dev-dependencies]\nsnapshot-io = { path = \".\" }\nsnapshot-model.workspace = true\n";
        check_one("snapshot-io", io, &[]);
        let place = "Cargo.toml:8";
        let normal = |name| format!("[dependencies]\n{name}.workspace = true\n");
        let dev = |name| format!("[dev-dependencies]\n{name}.workspace = true\n");
        check_one("snapshot-format", &normal("snapshot-engine"), &[(place, "must not")]);
        check_one("snapshot-engine", &dev("snapshot-io"), &[(place, "must not")]);
        check_one("snapshot-engine", &normal("snapshot-model"), &[(place, "must not")]);
        check_one("snapshot-model", &normal("nom"), &[(place, "must not")]);
        check_one("snapshot-model", &dev("nom"), &[]);
        check_one("serfsnap", &normal("snapshot-agent"), &[(place, "must not")]);
        check_one("snapshot-new", "", &[("Cargo.toml", "missing in")]);
    }
}
