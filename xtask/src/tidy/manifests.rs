//! Rules for Cargo.toml files.

use super::{Crate, File, Finding, Tree};

const FORMAT: &str = "snapshot-format";
const ENGINE: &str = "snapshot-engine";
const IO: &str = "snapshot-io";
const MODEL: &str = "snapshot-model";
const AGENT_CLIENT: &str = "agent-client";
const CLUSTER_GUARD: &str = "cluster-guard";
const CLUSTER_RECOVERY: &str = "cluster-recovery";
const LEASE: &str = "serfsnap-lease";
const FILES: &str = "serfsnap-files";
const ANALYSIS: &str = "serfsnap-analysis";
const GUARD: &str = "serfsnap-guard";
const REPORT: &str = "serfsnap-report";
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
    (LEASE, &[]),
    (FILES, &[FORMAT, ENGINE, IO, AGENT_CLIENT, CLUSTER_GUARD, CLUSTER_RECOVERY, LEASE]),
    (ANALYSIS, &[FORMAT, ENGINE, IO, AGENT_CLIENT, CLUSTER_GUARD, CLUSTER_RECOVERY, FILES]),
    (GUARD, &[FORMAT, ENGINE, IO, AGENT_CLIENT, CLUSTER_GUARD, CLUSTER_RECOVERY, FILES]),
    (REPORT, &[FORMAT, ENGINE, FILES, ANALYSIS, CLUSTER_RECOVERY]),
    (
        "serfsnap",
        &[
            FORMAT,
            ENGINE,
            IO,
            AGENT_CLIENT,
            CLUSTER_GUARD,
            CLUSTER_RECOVERY,
            FILES,
            ANALYSIS,
            GUARD,
            REPORT,
        ],
    ),
    ("snapshot-agent", &[FORMAT, ENGINE, IO]),
    ("quickstart", &[IO]),
    ("serfsnap-fuzz", &[FORMAT, ENGINE, IO, MODEL, CLUSTER_RECOVERY]),
    ("snapshot-interop", &[FORMAT, ENGINE, IO, MODEL]),
    ("snapshot-bench", &[FORMAT, ENGINE, IO, TEST_SUPPORT]),
    ("xtask", &[FORMAT, ENGINE, IO, MODEL, "serfsnap-fuzz"]),
];

/// The packages that the design of the three libraries names, each with the libraries that must use it.
const DESIGN_PACKAGES: &[(&str, &[&str])] = &[
    ("nom", &[FORMAT]),
    ("thiserror", &[FORMAT, ENGINE, IO]),
    ("serde_json", &[FORMAT]),
    ("parking_lot", &[IO]),
    ("rand", &[ENGINE]),
    ("proptest", &[FORMAT, ENGINE, IO]),
    ("tempfile", &[IO]),
];

/// Finds libraries that lack one of their [`DESIGN_PACKAGES`], or name it only in their manifest.
pub(super) fn design_packages_are_used(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (found, manifest) in manifests(tree) {
        let required = DESIGN_PACKAGES.iter().filter(|(_, users)| users.contains(&&*found.name));
        for (package, _) in required {
            let dependency = found.dependencies.iter().find(|(name, _)| name == package);
            // A test does not show that the library itself uses a package.
            let is_used = dependency.is_some_and(|(_, only_for_tests)| {
                let folder = found.folder().to_owned() + if *only_for_tests { "" } else { "src/" };
                let path = format!("{package}::");
                let files = tree.with_extension("rs").filter(|file| file.path.starts_with(&folder));
                files.flat_map(File::code).any(|(_, line)| line.contains(&path))
            });
            if !is_used {
                let message = format!("the design requires that this library uses `{package}`");
                findings.push(manifest.finding(0, message));
            }
        }
    }
    findings
}

/// Finds external dependencies without a comment on why they are needed, on their line or directly above.
pub(super) fn reasons(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (found, file) in manifests(tree) {
        let mut above = "";
        for (number, line) in file.lines() {
            let name = line.split(['.', ' ']).next().unwrap_or_default();
            let is_external =
                layer(name).is_none() && found.dependencies.iter().any(|(other, _)| other == name);
            // A feature may have the name of a dependency.
            let is_entry = is_external && !line.starts_with(&format!("{name} = ["));
            if is_entry && !above.starts_with('#') && !line.contains(" #") {
                findings.push(
                    file.finding(number, format!("`{name}` lacks a comment with its reason")),
                );
            }
            above = line;
        }
    }
    findings
}

/// Finds crates that do not inherit the workspace's lints, which forbid unsafe code.
///
/// The exception is [`LEASE`]. Its own lints must deny unsafe code, and it may use the keyword once.
pub(super) fn shared_lints(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (found, file) in manifests(tree) {
        let required = if found.name == LEASE {
            "unsafe_code = \"deny\""
        } else {
            "[lints]\nworkspace = true"
        };
        if !file.text.contains(&format!("\n{required}\n")) {
            findings.push(file.finding(0, format!("`{}` is missing", required.replace('\n', " "))));
        }
        if found.name == LEASE {
            let sources = tree.with_extension("rs");
            let sources = sources.filter(|file| file.path.starts_with(found.folder()));
            findings.extend(sources.flat_map(uses_of_unsafe).skip(1));
        }
    }
    findings
}

fn uses_of_unsafe(file: &File) -> impl Iterator<Item = Finding> {
    file.code().flat_map(move |(number, line)| {
        let words = line.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        let uses = words.filter(|word| *word == "unsafe");
        uses.map(move |_| file.finding(number, "the project may have only one `unsafe` block"))
    })
}

/// Finds dependencies between the crates of this project that [`LAYERS`] does not allow.
///
/// cargo-deny cannot check this, because it does not distinguish development dependencies from others.
pub(super) fn direction(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (Crate { name: owner, dependencies, .. }, file) in manifests(tree) {
        let Some(below) = layer(owner) else {
            findings.push(
                file.finding(0, "the crate is missing in `LAYERS` in xtask/src/tidy/manifests.rs"),
            );
            continue;
        };
        for (name, only_for_tests) in dependencies {
            let may = below.contains(&&**name)
                || (*only_for_tests && [MODEL, TEST_SUPPORT, owner].contains(&&**name))
                || (layer(name).is_none() && (owner != MODEL || *only_for_tests));
            if !may {
                findings.push(file.finding(0, format!("`{owner}` must not depend on `{name}`")));
            }
        }
    }
    findings
}

/// Finds entries of [`LAYERS`] that name no crate of the workspace, or one whose manifest git ignores.
pub(super) fn layers_exist(tree: &Tree) -> Vec<Finding> {
    let exists = |name: &str| manifests(tree).any(|(found, _)| found.name == name);
    LAYERS.iter().map(|(name, _)| *name).filter(|name| !exists(name)).map(Finding::gone).collect()
}

fn layer(name: &str) -> Option<&'static [&'static str]> {
    LAYERS.iter().find(|(ours, _)| *ours == name).map(|(_, below)| *below)
}

fn manifests(tree: &Tree) -> impl Iterator<Item = (&Crate, &File)> {
    tree.crates.iter().filter_map(|found| Some((found, tree.file(&found.manifest)?)))
}

#[cfg(test)]
mod tests {
    use super::super::tests::check_crates;
    use super::{LEASE, design_packages_are_used, direction, reasons, shared_lints};
    use crate::workspace::tests::made_up;

    const PATH: &str = "a/Cargo.toml";

    #[test]
    fn dependencies_without_a_reason_are_found() {
        let text = "[features]\nnom = []\n[dependencies]\n# Why.\nnom.workspace = true\n\
                    snapshot-format.workspace = true\nlibc.workspace = true\nrand = \"1\" # Why.\n";
        let found = made_up("snapshot-io", &["nom", "snapshot-format", "dev libc", "rand"]);
        check_crates(reasons, vec![found], &[(PATH, text)], &[("a/Cargo.toml:7", "`libc`")]);
    }

    #[test]
    fn missing_and_unused_packages_of_the_design_are_found() {
        let check = |dependencies: &[&str], source, test, expect| {
            let files = [(PATH, ""), ("a/src/a.rs", source), ("a/tests/a.rs", test)];
            let crates = vec![made_up("snapshot-engine", dependencies)];
            check_crates(design_packages_are_used, crates, &files, expect);
        };
        let all = ["thiserror", "rand", "dev proptest"];
        let (source, test) = ("use rand::Rng;\nuse thiserror::Error;", "use proptest::proptest;");
        check(&all, source, test, &[]);
        check(&all[1..], source, test, &[(PATH, "`thiserror`")]);
        check(&all, "use rand::Rng;\n// thiserror::Error", test, &[(PATH, "`thiserror`")]);
        check(&all, "use thiserror::Error;", "rand::a(); proptest::b();", &[(PATH, "`rand`")]);
        check(&all, source, "", &[(PATH, "`proptest`")]);
    }

    #[test]
    fn crates_without_the_shared_lints_are_found() {
        let check = |text, expect| {
            check_crates(shared_lints, vec![made_up("a", &[])], &[(PATH, text)], expect);
        };
        check("\n[lints]\nworkspace = true\n", &[]);
        check("[package]\n", &[(PATH, "lints")]);
    }

    #[test]
    fn only_the_lease_may_have_unsafe_code_and_only_once() {
        let check = |name, manifest, source, expect| {
            let files = [(PATH, manifest), ("a/src/a.rs", source)];
            check_crates(shared_lints, vec![made_up(name, &[])], &files, expect);
        };
        let (own, once) =
            ("\nunsafe_code = \"deny\"\n", "#[expect(unsafe_code)]\nunsafe { a() }\n");
        check(LEASE, own, once, &[]);
        check("serfsnap-files", own, once, &[(PATH, "[lints]")]);
        check(LEASE, "\nunsafe_code = \"allow\"\n", once, &[(PATH, "deny")]);
        let twice = "unsafe { a() }\nunsafe fn b() {}\n";
        check(LEASE, own, twice, &[("a/src/a.rs:2", "only one")]);
    }

    #[test]
    fn dependencies_on_higher_layers_are_found() {
        let check = |name, dependencies: &[&str], expect| {
            check_crates(direction, vec![made_up(name, dependencies)], &[(PATH, "")], expect);
        };
        let refused = &[(PATH, "must not")][..];
        check("snapshot-format", &["snapshot-engine"], refused);
        check(
            "snapshot-io",
            &["snapshot-engine", "libc", "dev snapshot-io", "dev snapshot-model"],
            &[],
        );
        check("snapshot-engine", &["dev snapshot-io"], refused);
        check("snapshot-engine", &["snapshot-model"], refused);
        check("snapshot-model", &["nom"], refused);
        check("snapshot-model", &["dev nom"], &[]);
        check("serfsnap", &["snapshot-agent"], refused);
        check("snapshot-new", &[], &[(PATH, "missing in")]);
    }
}
