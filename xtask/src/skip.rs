//! Collects what tests and tasks have skipped, and lets continuous integration fail on a skip that it does not expect.

use std::collections::BTreeSet;
use std::env;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

use crate::Outcome;

/// The environment variable that makes a missing program a failure, here as in the tests, and any unexpected skip.
const REQUIRE_PROGRAMS: &str = "SERFSNAP_REQUIRE_PROGRAMS";
/// The environment variable with a file that gets a line for each skip, here as in the tests.
pub(crate) const SKIP_LOG: &str = "SERFSNAP_SKIP_LOG";

/// The skips that no machine can avoid: the step, and a part of the line.
const EXPECTED: &[(&str, &str)] = &[
    // The program for Windows is tested.
    ("windows", " needs a program for Unix"),
    // No script can install an engine on every machine.
    ("docker", " need an engine"),
    // Only `.ci/run --full` installs Vault.
    ("workspace", " needs `vault`"),
    ("newcomer", " needs `vault`"),
    // This step has no privileges on purpose, and not the programs that `.ci/run` unpacks. The step `workspace` has both.
    ("newcomer", " needs root"),
    ("newcomer", " needs user namespaces"),
    ("newcomer", " needs `consul`"),
    ("newcomer", " needs `nomad"),
    ("newcomer", " needs `promtool`"),
];

/// Returns whether skips are failures, as in `.ci/run`.
pub(crate) fn is_strict() -> bool {
    env::var_os(REQUIRE_PROGRAMS).is_some_and(|value| !value.is_empty())
}

/// Reports that something is skipped for lack of a program, or fails if all programs are required.
pub(crate) fn skip_missing(why: &str) -> Outcome {
    if is_strict() {
        return Err(format!("{why} (not skipped, because {REQUIRE_PROGRAMS} is set)").into());
    }
    skip(why)
}

/// Reports that something is skipped.
pub(crate) fn skip(why: &str) -> Outcome {
    println!("skipped: {why}");
    if let Some(path) = env::var_os(SKIP_LOG) {
        let mut log = File::options().create(true).append(true).open(path)?;
        log.write_all(format!("{why}\n").as_bytes())?;
    }
    Ok(())
}

/// Returns the different lines of a log of skips.
pub(crate) fn read(log: &Path) -> Outcome<BTreeSet<String>> {
    Ok(fs::read_to_string(log)?.lines().map(str::to_owned).collect())
}

/// Fails if a step has a skip that is not [`EXPECTED`].
pub(crate) fn require_expected(step: &str, skips: &BTreeSet<String>) -> Outcome {
    let is_expected =
        |line: &str| EXPECTED.iter().any(|(name, part)| *name == step && line.contains(part));
    let others: Vec<_> = skips.iter().map(String::as_str).filter(|it| !is_expected(it)).collect();
    if others.is_empty() {
        return Ok(());
    }
    let advice = "provide what they need, or run `cargo xtask ci`, which only counts skips";
    Err(format!("these skips are not expected:\n  {}\n{advice}", others.join("\n  ")).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn continuous_integration_requires_all_programs() {
        let line = format!("export {REQUIRE_PROGRAMS}=1");
        assert!(include_str!("../../.ci/run").lines().any(|found| found == line));
    }

    #[test]
    fn tests_and_tasks_read_the_same_variables() {
        assert_eq!(REQUIRE_PROGRAMS, test_support::REQUIRE_PROGRAMS);
        assert_eq!(SKIP_LOG, test_support::SKIP_LOG);
    }

    #[test]
    fn a_skip_is_expected_only_in_its_step() {
        let passes = |step, line: &str| require_expected(step, &[line.to_owned()].into()).is_ok();
        assert!(passes("newcomer", "a::b needs root"));
        assert!(!passes("test", "a::b needs root"));
        assert!(!passes("docker", "a::b needs `busybox` on the PATH"));
        assert!(!passes("newcomer", "a::b needs `jq` on the PATH"));
        assert!(EXPECTED.iter().all(|(step, _)| crate::ci::has_step(step)));
    }
}
