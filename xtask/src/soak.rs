//! Runs agents for a long time and compares the end with the beginning.

use crate::Outcome;
use crate::process::{cargo, run};

/// The name of the test.
pub(crate) const TEST: &str = "agents_work_the_same_after_many_events";

/// Runs the endurance test of the agent for this time.
pub(crate) fn soak(minutes: u64) -> Outcome {
    let test = ["test", "--package", "snapshot-agent", "--test", "processes", "--"];
    let mut soak = cargo(test);
    soak.args([TEST, "--nocapture"]);
    run(soak.env("AGENT_ENDURANCE_SECONDS", (minutes * 60).to_string()))
}
