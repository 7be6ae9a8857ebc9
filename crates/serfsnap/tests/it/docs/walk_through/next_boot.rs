//! Tries the lasting setting of step 9 at a boot in which the switch comes up after the servers.

use serde_json::json;
use test_support::wait_until;

use super::{Page, Site, address};
use crate::guard::service::site::{SERVERS, configure_agent};

#[test]
fn the_advised_retry_join_heals_a_boot_with_a_late_network() {
    let Some(mut site) = Site::stopped() else { return };
    site.list_other_servers();
    site.boot_before_the_network();
    for cluster in &site.clusters {
        cluster.wait_alive(&SERVERS);
        cluster.assert_serves(&SERVERS);
    }
}

impl Site {
    /// Replaces each server's `retry_join` with that of the page, whose example is for the first server.
    pub(super) fn list_other_servers(&mut self) {
        for cluster in &mut self.clusters {
            for (at, (agent, machine)) in cluster.agents.iter_mut().zip(&self.machines).enumerate()
            {
                // This leaves only a short pause between the retries.
                agent.configure_retry_join(&json!([]));
                configure_agent(machine, agent);
                let mut setting = Page::of(agent.product).block("retry-join");
                for step in 0..3 {
                    setting = setting.replace(&address(2, step), &address(1, (at + step) % 3));
                }
                let name = agent.product.program();
                machine.write(&format!("/etc/{name}.d/join.hcl"), setting);
                machine.run(&format!("chown {name} /etc/{name}.d/join.hcl"));
            }
        }
    }

    /// Cuts the power, and brings the network back only after each agent has tried its snapshot and its `retry_join`.
    pub(super) fn boot_before_the_network(&mut self) {
        self.set_network("down");
        let products: Vec<_> = self.clusters.iter().map(|cluster| cluster["s1"].product).collect();
        for machine in &mut self.machines {
            machine.power_off();
            machine.boot();
            for name in products.iter().map(|product| product.program()) {
                // `boot` would wait for an enabled unit with `Type=notify`, and that waits for the network.
                machine.run(&format!(": > /var/log/{name}.log; systemctl start --no-block {name}"));
            }
        }
        for machine in &self.machines {
            for product in &products {
                wait_until("the first attempts to join have ended", || {
                    let log = machine.read(&format!("/var/log/{}.log", product.program()));
                    let ends = product.choose(
                        ["Join cluster failed", "Join cluster completed"],
                        ["join failed", "retry join completed"],
                    );
                    log.matches("Failed to re-join any").count() >= product.choose(2, 1)
                        && ends.iter().any(|end| log.contains(end))
                });
            }
        }
        self.set_network("up");
    }
}
