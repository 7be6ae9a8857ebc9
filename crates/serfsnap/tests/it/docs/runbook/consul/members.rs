//! Consul agents that are asked at their gossip ports.

use crate::docs::runbook::scenario::Scenario;

use test_support::Pool;

#[test]
fn consul_answers_at_two_ports() {
    let Some(mut scenario) = Scenario::with_consul(151, &["c1", "s1"]) else { return };
    scenario.start_agents(&["s1", "c1"]);
    scenario.host("s1").wait_alive(Pool::Lan, &["c1", "s1"]);
    scenario.run_blocks(1);
    scenario.finish();
}
