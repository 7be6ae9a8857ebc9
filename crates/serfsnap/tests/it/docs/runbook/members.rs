//! The entry about agents that are asked at their gossip ports.

use rustix::process::Signal;

use crate::common::{run, stdout, wait_until};
use crate::docs::runbook::scenario::{Machine, Scenario};

#[test]
fn who_answers_at_an_address() {
    let names = ["n1", "n2", "n3", "n4"];
    let Some(mut scenario) = Scenario::with_hosts(111, &names) else { return };
    scenario.start_cluster_of(&["n1", "n2", "n3"]);
    scenario.start_cluster_of(&["n4"]);
    scenario.run_blocks(1);
    // Serf leaves when it is interrupted.
    for (name, signal, status) in [("n2", Signal::KILL, "failed"), ("n3", Signal::INT, "left")] {
        scenario.host(name).end(signal);
        let first = scenario.host("n1");
        let is_shown = |list: &str| {
            let mut rows = list.lines().map(|row| row.split_whitespace().collect::<Vec<_>>());
            rows.any(|row| row.first() == Some(&name) && row.get(2) == Some(&status))
        };
        wait_until(&format!("{name} is shown as {status} by Serf and by us"), || {
            let ours = run(["members", &format!("{}:7946", first.addr)]);
            is_shown(&first.serf(&["members"])) && is_shown(&stdout(&ours))
        });
    }
    scenario.finish();
}
