//! Compares the public API with that of the released commits.
//!
//! cargo-semver-checks finds removed and renamed items, but it does not compare the types of parameters, results and
//! fields.
//! `tests/released_api.rs` in each crate does: it stops compiling when one of them changes.
//! This step also fails if a released function is not called there.
//!
//! Only the newest release is compared item by item, because each release was compared with the one before.

use std::collections::BTreeSet;
use std::fs;
use std::process::{Command, Stdio};

use crate::Outcome;
use crate::process::{cargo, output, root, run};
use crate::workspace::{self, Crate};

/// The libraries that users build on.
const CRATES: [&str; 6] = [
    "snapshot-format",
    "snapshot-engine",
    "snapshot-io",
    "agent-client",
    "cluster-guard",
    "cluster-recovery",
];
/// The list of released commits.
const RELEASED: &str = "xtask/released.txt";
/// The sets of features to compare. No feature is on by default, so only the first set shows that an item now needs a
/// feature and is missing in a default build.
const FEATURES: [&str; 2] = ["--default-features", "--all-features"];

/// Compares the API of the crates with that of the released commits.
pub(crate) fn check() -> Outcome {
    let commits = released()?;
    require_same_libraries(&workspace::crates()?)?;
    require_tool()?;
    for commit in &commits {
        for package in released_in(commit) {
            require_contract(commit, package)?;
        }
    }
    let newest = commits.last().ok_or("no released commit")?;
    FEATURES.iter().try_for_each(|features| compare(newest, features))
}

/// Returns the released commits, oldest first. Fails if the repository lacks one.
pub(crate) fn released() -> Outcome<Vec<String>> {
    let text = fs::read_to_string(root().join(RELEASED))
        .map_err(|error| format!("{RELEASED}: {error}"))?;
    let present = |commit: &str| require_commit(commit).map(|()| commit.to_owned());
    commits(&text)?.into_iter().map(present).collect()
}

/// Fails unless [`CRATES`] has exactly the libraries of the workspace, each in the folder where this step looks.
///
/// Any other crate would count as not yet released, and not be compared.
fn require_same_libraries(crates: &[Crate]) -> Outcome {
    let libraries = crates.iter().filter(|found| found.is_stable_library());
    let found: BTreeSet<_> = libraries.map(|found| found.manifest.clone()).collect();
    let listed = BTreeSet::from(CRATES.map(|package| format!("crates/{package}/Cargo.toml")));
    match found.symmetric_difference(&listed).next() {
        Some(path) => Err(format!(
            "{path}: `CRATES` in xtask/src/semver.rs and the published libraries differ"
        )
        .into()),
        None => Ok(()),
    }
}

/// Returns the crates that this commit already has.
fn released_in(commit: &str) -> impl Iterator<Item = &'static str> {
    CRATES.into_iter().filter(move |package| {
        let manifest = format!("{commit}:crates/{package}/Cargo.toml");
        output(Command::new("git").args(["cat-file", "-e", &manifest])).is_ok()
    })
}

/// Returns the commits of the list, which are full hashes: a short one may become ambiguous.
fn commits(text: &str) -> Outcome<Vec<&str>> {
    let mut commits = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if line.len() != 40 || !line.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            let place = format!("{RELEASED}:{}", index + 1);
            return Err(format!("{place}: {line:?} is not the full hash of a commit").into());
        }
        commits.push(line);
    }
    if commits.is_empty() {
        return Err(format!("{RELEASED} names no commit, so nothing would be checked").into());
    }
    Ok(commits)
}

fn require_tool() -> Outcome {
    let mut version = cargo(["semver-checks", "--version"]);
    let status = version.stdout(Stdio::null()).stderr(Stdio::null()).status();
    if status.is_ok_and(|status| status.success()) {
        return Ok(());
    }
    Err("cargo-semver-checks is missing; `cargo install --locked cargo-semver-checks` installs it"
        .into())
}

fn require_commit(commit: &str) -> Outcome {
    let mut lookup = Command::new("git");
    lookup.args(["cat-file", "-e", &format!("{commit}^{{commit}}")]);
    output(&mut lookup).map(drop).map_err(|_| {
        format!(
            "the released commit {commit} is not in this repository; \
             if the clone is shallow, `git fetch --unshallow` gets it"
        )
        .into()
    })
}

/// Fails if `tests/released_api.rs` does not call every public function of this commit.
fn require_contract(commit: &str, package: &str) -> Outcome {
    let path = format!("crates/{package}/tests/released_api.rs");
    let contract =
        fs::read_to_string(root().join(&path)).map_err(|error| format!("{path}: {error}"))?;
    let source = format!("crates/{package}/src");
    let mut search = Command::new("git");
    search.args(["grep", "-h", "-E", "^ *pub ((const|async) )*fn ", commit, "--", &source]);
    let missing = unused(&output(&mut search)?, &contract).join(", ");
    if missing.is_empty() {
        return Ok(());
    }
    Err(format!("{path} does not call these functions of the released {commit}: {missing}").into())
}

/// Returns the names of the declared functions that the contract does not call.
fn unused<'a>(declarations: &'a str, contract: &str) -> Vec<&'a str> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let calls = |name: &str| {
        contract.match_indices(&format!("{name}(")).any(|(at, _)| {
            let before = &contract[..at];
            !before.ends_with(is_word) && !before.ends_with("fn ")
        })
    };
    let names = declarations
        .lines()
        .filter_map(|line| line.split_once("fn ")?.1.split(|c| !is_word(c)).next());
    names.filter(|name| !calls(name)).collect()
}

/// Fails if cargo-semver-checks finds a breaking change since this commit; additions are fine.
fn compare(commit: &str, features: &str) -> Outcome {
    // By itself, the tool would allow any change from 0.1 to 0.2. `minor` refuses all that `patch` does, apart from
    // `#[deprecated]` and `#[must_use]`, which break no program.
    let mut command = cargo(["semver-checks", "--release-type", "minor", "--baseline-rev", commit]);
    command.arg(features);
    // The tool has a target directory for each crate, commit and set of features. With a shared directory for
    // intermediate files, the dependencies are built once instead of twelve times.
    command.env("CARGO_BUILD_BUILD_DIR", root().join("target/semver-checks/build"));
    for package in released_in(commit) {
        command.args(["--package", package]);
    }
    run(&mut command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_that_is_gone_moved_or_new_is_an_error() {
        let check = |name: &str, change: fn(&mut Crate)| {
            let mut crates = workspace::crates().unwrap();
            change(crates.iter_mut().find(|found| found.name == name).unwrap());
            require_same_libraries(&crates).is_ok()
        };
        assert!(check("cluster-recovery", |_| {}));
        assert!(!check("cluster-recovery", |found| found.is_published = false));
        assert!(!check("cluster-recovery", |found| found.manifest.insert_str(0, "libs/")));
        assert!(!check("test-support", |found| found.is_published = true));
    }

    #[test]
    fn only_full_hashes_are_commits() {
        let hash = "0123456789abcdef0123456789abcdef01234567";
        let list = format!("# first\n\n{hash}\n");
        assert_eq!(commits(&list).expect("a list"), [hash]);
        for bad in ["", "# none\n", "0123456\n", "v1.0\n"] {
            assert!(commits(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn only_a_call_by_the_whole_name_uses_a_function() {
        let declared = "    pub const fn new(at: u64) -> Self {\npub fn tee<T>(\n";
        assert_eq!(unused(declared, "Lines::new(1); tee(2);"), [""; 0]);
        assert_eq!(unused(declared, "renew(1); fn tee() {}"), ["new", "tee"]);
    }
}
