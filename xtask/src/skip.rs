//! Skips a part of a step whose programs are missing, except in continuous integration.

use std::env;

use crate::Outcome;

/// The environment variable that makes a missing program a failure, here as in the tests.
const REQUIRE_PROGRAMS: &str = "SERFSNAP_REQUIRE_PROGRAMS";

/// Prints that something is skipped for lack of a program, or fails if all programs are required.
pub(crate) fn skip_missing(why: &str) -> Outcome {
    if env::var_os(REQUIRE_PROGRAMS).is_some_and(|value| !value.is_empty()) {
        return Err(format!("{why} (not skipped, because {REQUIRE_PROGRAMS} is set)").into());
    }
    println!("skipped: {why}");
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn continuous_integration_requires_all_programs() {
        let line = format!("export {}=1", super::REQUIRE_PROGRAMS);
        assert!(include_str!("../../.ci/run").lines().any(|found| found == line));
    }
}
