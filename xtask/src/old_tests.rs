//! Runs the tests that releases had for the three libraries, unchanged, against today's libraries.
//!
//! The step `semver` compares only signatures, and today's tests change together with the code. These tests do not, so
//! they notice a change of behaviour.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::process::{cargo, output, root, run};
use crate::{Outcome, semver};

const LIBRARIES: [&str; 3] = ["snapshot-format", "snapshot-engine", "snapshot-io"];
/// The test programs of the libraries. All of them use only the public API.
const PROGRAMS: [&str; 3] = ["it", "system", "faults"];
/// The oldest release whose tests run: 0.3.0.
const OLDEST: &str = "4342ba12";
/// The released tests that no longer hold, with their reasons.
const EXCEPTIONS: &str = "xtask/old-tests.txt";

/// Runs the tests of each release, and fails if one of them fails that is not an exception.
pub(crate) fn check() -> Outcome {
    let released = semver::released()?;
    let oldest = released.iter().position(|commit| commit.starts_with(OLDEST));
    let commits = &released[oldest.ok_or(format!("{OLDEST} is not a released commit"))?..];
    let list = fs::read_to_string(root().join(EXCEPTIONS))
        .map_err(|error| format!("{EXCEPTIONS}: {error}"))?;
    let exceptions = exceptions(&list, commits)?;
    let mut failures = Vec::new();
    for commit in commits {
        let of_commit = exceptions.iter().filter(|it| commit.starts_with(it.commit));
        if let Err(error) = test(commit, &of_commit.map(|it| it.test).collect::<Vec<_>>()) {
            failures.push(format!("the tests of {commit}: {error}"));
        }
    }
    if failures.is_empty() {
        return Ok(());
    }
    let advice = format!("mend the code, or add the test with its reason to {EXCEPTIONS}");
    Err(format!("{}\n{advice}", failures.join("\n")).into())
}

/// A test of a release that is not run.
#[derive(Debug, PartialEq, Eq)]
struct Exception<'a> {
    commit: &'a str,
    test: &'a str,
}

/// Parses paragraphs that each have a reason as a comment, and then lines with a commit and a test.
fn exceptions<'a>(list: &'a str, commits: &[String]) -> Outcome<Vec<Exception<'a>>> {
    let (mut exceptions, mut has_reason) = (Vec::new(), false);
    for (line, number) in list.lines().zip(1..) {
        if line.is_empty() || line.starts_with('#') {
            has_reason = !line.is_empty();
            continue;
        }
        match line.split_once(' ') {
            Some((commit, test)) if has_reason && commits.iter().any(|it| it[..8] == *commit) => {
                exceptions.push(Exception { commit, test });
            }
            _ => {
                let expected = "8 digits of a released commit and a test, below their reason";
                return Err(format!("{EXCEPTIONS}:{number}: expected {expected}").into());
            }
        }
    }
    Ok(exceptions)
}

/// Runs the tests of one release, apart from these.
fn test(commit: &str, exceptions: &[&str]) -> Outcome {
    let folder = root().join("target/old-tests");
    let tree = folder.join("tree");
    assemble(commit, &tree)?;
    let cargo_test = || {
        let mut command = cargo(["test", "--no-fail-fast", "--manifest-path"]);
        command.arg(tree.join("Cargo.toml")).env("CARGO_TARGET_DIR", folder.join("target"));
        command.args(LIBRARIES.iter().flat_map(|library| ["--package", library]));
        command.args(PROGRAMS.iter().flat_map(|program| ["--test", program]));
        command
    };
    let tests = output(cargo_test().args(["--", "--list"]))?;
    for exception in exceptions {
        if !tests.lines().any(|line| line.strip_suffix(": test") == Some(exception)) {
            return Err(format!("{EXCEPTIONS} names {exception}, which is not among them").into());
        }
    }
    let skips = exceptions.iter().flat_map(|test| ["--skip", test]);
    run(cargo_test().args(["--", "--quiet", "--exact"]).args(skips))
}

/// Unpacks a release into `tree`, and replaces the sources and manifests of its libraries by today's.
fn assemble(commit: &str, tree: &Path) -> Outcome {
    if tree.exists() {
        fs::remove_dir_all(tree)?;
    }
    fs::create_dir_all(tree)?;
    let archive = tree.with_extension("tar");
    output(Command::new("git").args(["archive", commit, "--output"]).arg(&archive))?;
    // With the times of the commit, Cargo would reuse what it has built for another release.
    output(Command::new("tar").arg("-xmf").arg(&archive).arg("-C").arg(tree))?;
    for library in LIBRARIES {
        let folder = Path::new("crates").join(library);
        fs::remove_dir_all(tree.join(&folder).join("src"))?;
        let todays = [folder.join("src"), folder.join("Cargo.toml")];
        output(Command::new("cp").arg("-R").args(todays).arg(tree.join(&folder)))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exception_needs_a_released_commit_and_a_reason() {
        let parse = |list| exceptions(list, &["0123456789".to_owned()]).ok();
        let both = ["a::b", "c"].map(|test| Exception { commit: "01234567", test });
        assert_eq!(parse("# Why.\n01234567 a::b\n01234567 c\n"), Some(both.into()));
        for bad in ["01234567 a\n", "# Why.\n\n01234567 a\n", "# Why.\n76543210 a\n", "# Why.\na\n"]
        {
            assert_eq!(parse(bad), None, "{bad}");
        }
    }
}
