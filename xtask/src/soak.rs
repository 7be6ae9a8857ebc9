//! Runs agents for a long time and compares the end with the beginning.

use crate::Outcome;
use crate::process::{cargo, run_tests};

/// The name of the test.
pub(crate) const TEST: &str = "endurance::agents_work_the_same_after_many_events";

/// Runs the endurance test of the agent for this time.
pub(crate) fn soak(minutes: u64) -> Outcome {
    let test = || {
        let mut test = cargo(["test", "--workspace", "--test", "processes"]);
        test.env("AGENT_ENDURANCE_SECONDS", (minutes * 60).to_string());
        test
    };
    run_tests(test, &[TEST], &["--nocapture"])
}
