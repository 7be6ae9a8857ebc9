//! Tries advice through a boot: step 9, its option for a late network, and the disabled units of MERGED.

use serde_json::json;
use test_support::manual::block;
use test_support::{Machine, Release, wait_until};

use super::notify::property;
use super::{Page, Site, address};
use crate::guard::service::site::{SERVERS, configure_agent};

#[test]
fn the_advised_retry_join_heals_a_boot_with_a_late_network() {
    let Some(mut site) = Site::stopped() else { return };
    site.list_other_servers();
    site.boot_before_the_network();
    site.set_network("up");
    for cluster in &site.clusters {
        cluster.wait_alive(&SERVERS);
        cluster.assert_serves(&SERVERS);
    }
}

#[test]
fn a_server_stays_down_only_if_its_dependents_are_disabled() {
    let Some(mut site) = Site::stopped_with(&[Release::Consul]) else { return };
    let machine = &mut site.machines[0];
    let state_after_boot = |machine: &mut Machine| {
        machine.power_off();
        machine.boot();
        property(machine, "ActiveState")
    };
    for (name, kind, other) in [("direct", "Requires", "consul"), ("indirect", "Wants", "direct")] {
        let unit = format!(
            "[Unit]\n{kind}={other}.service\nAfter={other}.service\nBefore=multi-user.target\n\
             [Service]\nExecStart=true\n[Install]\nWantedBy=multi-user.target\n"
        );
        machine.write(&format!("/etc/systemd/system/{name}.service"), unit);
    }
    machine.run("systemctl enable direct indirect; systemctl disable consul");
    assert_eq!(state_after_boot(machine), "active");

    let listed = machine.run(&block("merged-dependents"));
    for service in listed.split_whitespace().filter(|unit| unit.ends_with(".service")) {
        machine.run(&format!("systemctl disable {service}"));
    }
    assert_eq!(state_after_boot(machine), "inactive", "{listed}");
}

impl Site {
    /// Gives all agents the list of step 9, as this setting.
    pub(super) fn list_new_addresses(&self, setting: &str) {
        let example = block("join-list");
        let line = example.lines().find_map(|line| line.strip_prefix('+')).unwrap();
        let line = line.replace("retry_join", setting);
        for product in self.products() {
            let of_nomad = format!("server {{\nserver_join {{\n{line}\n}}\n}}\n");
            for machine in &self.machines {
                write_setting(machine, product.program(), product.choose(&line, &of_nomad));
            }
        }
    }

    /// Cuts the power, and boots each machine only when the agents of the one before have tried their lists.
    pub(super) fn boot_one_by_one(&mut self) {
        let products = self.products();
        self.machines.iter_mut().for_each(Machine::power_off);
        for machine in &mut self.machines {
            machine.boot();
            for product in &products {
                let name = product.program();
                machine.run(&format!(": > /var/log/{name}.log; systemctl start {name}"));
                wait_until("the agent has joined a server of its list", || {
                    let log = machine.read(&format!("/var/log/{name}.log")).to_lowercase();
                    ["join completed", "join cluster completed"].iter().any(|end| log.contains(end))
                });
            }
        }
        self.clusters.iter().for_each(|cluster| cluster.assert_serves(&SERVERS));
    }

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
                write_setting(machine, agent.product.program(), &setting);
            }
        }
    }

    /// Cuts the power, boots without a network, and waits until each agent has tried its snapshot and its `retry_join`.
    pub(super) fn boot_before_the_network(&mut self) {
        self.set_network("down");
        let products = self.products();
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
    }
}

pub(super) fn write_setting(machine: &Machine, name: &str, setting: &str) {
    machine.write(&format!("/etc/{name}.d/join.hcl"), setting);
    machine.run(&format!("chown {name} /etc/{name}.d/join.hcl"));
}
