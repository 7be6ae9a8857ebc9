//! Entries that need no agent.

use crate::docs::runbook::scenario::Scenario;

#[test]
fn backup_and_restore() {
    let mut scenario = Scenario::of_files();
    scenario.run_blocks(3);
    scenario.finish();
}

#[test]
fn output_for_monitoring() {
    let mut scenario = Scenario::of_files();
    scenario.run_blocks(2);
    scenario.finish();
}

#[test]
fn zeros_and_glued_lines() {
    let mut scenario = Scenario::of_files();
    scenario.run_blocks(2);
    scenario.finish();
}
