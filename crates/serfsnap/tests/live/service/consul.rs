//! The recipe for Consul, with the Debian package.

use serde_json::json;
use test_support::{Agent, Machine, Pool, Product, has_programs, wait_until};

use super::package::Package;
use super::site::{Site, check_exporter, install_agent, wait_for_metrics};
use super::{block, gossip_key};

const INSTANCES: [&str; 2] = ["consul", "consul-wan"];

#[test]
fn the_recipe_for_consul_survives_an_outage() {
    if !has_programs(&["dpkg", "dpkg-deb"]) {
        return;
    }
    let Some(mut site) = Site::new(Product::Consul, ["consul"; 3]) else { return };
    for agent in &site.cluster.agents {
        agent.wait_alive(Pool::Wan, &["s1.dc1", "s2.dc1", "s3.dc1"]);
    }
    for machine in &site.machines {
        Package::Deb.install(machine, 1);
        for name in ["consul-token", "consul-enable", "consul-wan"] {
            machine.run(&block(name));
        }
    }
    for machine in &site.machines {
        for instance in INSTANCES {
            wait_for_metrics(machine, instance, &[("known", 3)]);
        }
    }
    site.check_outage();
    for agent in &site.cluster.agents {
        agent.wait_alive(Pool::Wan, &["s1.dc1", "s2.dc1", "s3.dc1"]);
    }
    for machine in &site.machines {
        for instance in INSTANCES {
            wait_for_metrics(machine, instance, &[("members", 3)]);
        }
    }

    let [first, second, third] = &site.machines[..] else { unreachable!() };
    add_nomad(first, &site);
    retire(third);
    site.check_retired(&INSTANCES);
    first.run("systemctl enable --now serfsnap-guard@nomad");
    first.run("ln -s /var/cache/serfsnap/nomad/serfsnap-guard-nomad.prom /var/lib/prometheus/node-exporter");
    check_exporter(first, &["consul", "consul-wan", "nomad"]);
    check_options(second);
    check_start(second);
    Package::Deb.check_upgrade_and_removal(first, &["consul", "consul-wan", "nomad"]);
}

/// Retires a server. Its agent can end before it has answered, which only the other servers can tell from a failure.
fn retire(machine: &Machine) {
    let output = machine.output(&block("consul-retire"));
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() || errors.contains("Error leaving: Put "), "{errors}");
    wait_until("the agent has ended without an error", || {
        machine.run("systemctl show --value --property ActiveState consul") == "inactive\n"
    });
}

/// Starts a single Nomad server, which has no ACLs and no TLS.
fn add_nomad(machine: &Machine, site: &Site) {
    let mut agent = Agent::new(Product::Nomad, "n1", site.cluster.root().join("n1"), Some(1));
    agent.addr = machine.addr.to_string();
    agent.configure(&json!({ "server": { "encrypt": gossip_key() } }));
    install_agent(machine, &agent, "root");
    machine.run("systemctl start nomad");
}

/// Checks that the file in `/etc/default` overrides the pool, the token and the place of the metrics.
fn check_options(machine: &Machine) {
    machine.run(
        r#"systemctl stop serfsnap-guard@consul serfsnap-guard@consul-wan
        cp /var/lib/serfsnap/consul-wan/guard.snapshot /var/lib/serfsnap/consul/guard.snapshot
        echo "CONSUL_HTTP_TOKEN=$(cat /etc/serfsnap/consul.token)
        GUARD_OPTIONS=--wan --metrics /var/lib/serfsnap/consul/own.prom" >/etc/default/serfsnap-guard-consul
        rm -r /etc/serfsnap
        systemctl start serfsnap-guard@consul
        systemctl reload serfsnap-guard@consul"#,
    );
    wait_until("the guard writes the other file", || {
        machine.read("/var/lib/serfsnap/consul/own.prom").contains("members{pool=\"consul-wan\"} 2")
    });
}

/// Checks that a start ends only when the guard has accepted its options and can be reloaded.
fn check_start(machine: &Machine) {
    let unit = "serfsnap-guard@consul";
    machine.run(&format!("systemctl restart {unit}; systemctl kill --signal HUP {unit}"));
    machine.run(&format!("systemctl reload {unit}"));
    machine.write("/etc/default/serfsnap-guard-consul", "GUARD_OPTIONS=--no-such-option\n");
    assert!(!machine.succeeds(&format!("systemctl restart {unit}")));
}
