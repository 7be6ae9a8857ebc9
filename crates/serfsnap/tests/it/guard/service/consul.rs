//! The recipe for Consul, with the Debian package.

use std::fs;

use serde_json::json;
use test_support::manual::block;
use test_support::{Agent, Machine, Pool, Product, gossip_key, has_programs, wait_until};

use super::package::Package;
use super::site::{
    Site, check_exporter, check_failure_writes_nothing, install_agent, put_in_home,
    wait_for_metrics,
};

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
        site.open_shell(machine, "consul-shell");
        for name in ["consul-token", "consul-enable", "consul-wan"] {
            machine.run(&block(name));
        }
    }
    for machine in &site.machines {
        for instance in INSTANCES {
            wait_for_metrics(machine, instance, &[("known", 3)]);
        }
    }
    check_failure_writes_nothing(&site.machines[0], "consul-token", "cat");
    check_failure_writes_nothing(&site.machines[0], "consul-authorities", "curl");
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
    site.check_retiring_beside_a_dead_voter();
    retire(third);
    site.check_retired(&INSTANCES);
    first.run("systemctl enable --now serfsnap-guard@nomad");
    first.run("ln -s /var/cache/serfsnap/nomad/serfsnap-guard-nomad.prom /var/lib/prometheus/node-exporter");
    check_exporter(first, &["consul", "consul-wan", "nomad"]);
    check_reload(second);
    check_client(&site, first, third);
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

/// Makes a retired machine a client with `auto_encrypt`, and follows the page until its guard works.
fn check_client(site: &Site, server: &Machine, machine: &Machine) {
    machine.run(
        "mv /etc/consul.d/consul-agent-ca.pem .
        rm -r .profile /etc/consul.d/* /etc/serfsnap /opt/consul /var/lib/serfsnap /var/cache/serfsnap
        mv consul-agent-ca.pem /etc/consul.d",
    );
    machine.write("/etc/consul.d/security.hcl", block("consul-client-settings"));
    let mut agent = Agent::new(Product::Consul, "c1", site.cluster.root().join("c1"), None);
    agent.addr = machine.addr.to_string();
    agent.configure(&json!({
        "encrypt": site.cluster["s1"].configuration()["encrypt"],
        "retry_join": [server.addr],
        "primary_datacenter": "dc1",
        "acl": { "tokens": { "agent": site.cluster["s1"].token } },
    }));
    install_agent(machine, &agent, "consul");
    machine.run("systemctl daemon-reload; systemctl start consul serfsnap-guard@consul");
    let printed = || machine.read("/var/log/serfsnap-guard@consul.log");
    wait_until("the guard names the cause", || printed().contains("Connect CA"));
    assert!(!machine.succeeds("systemctl reload serfsnap-guard@consul"));

    server.run(&block("consul-authorities"));
    put_in_home(machine, "consul-authorities.pem", server.run("cat consul-authorities.pem"));
    machine.run(&block("consul-client"));
    site.open_shell(machine, "consul-client-shell");
    machine.run(&block("consul-token"));
    machine.run(&block("consul-enable"));
    wait_for_metrics(machine, "consul", &[("able_to_join", 1), ("servers_alive", 2)]);
    // The servers require a client certificate.
    wait_until("the guard warns", || printed().contains("cannot ask the servers about Raft"));
    site.cluster.tls(&["cert", "create", "-client"]);
    for name in ["dc1-client-consul-0.pem", "dc1-client-consul-0-key.pem"] {
        put_in_home(machine, name, fs::read(site.cluster.root().join(name)).unwrap());
    }
    machine.run(&block("consul-client-certificate"));
    assert!(printed().contains("ok       raft"), "{}", printed());
}

/// Checks that a reload succeeds only if the guard that runs can act.
fn check_reload(machine: &Machine) {
    let reload = "systemctl reload serfsnap-guard@consul";
    for path in ["/opt/consul/serf/local.snapshot", "/opt/consul/raft"] {
        machine.run(&format!("{reload}; chmod u-rx {path}"));
        assert!(!machine.succeeds(reload), "{path}");
        machine.run(&format!("chmod u+rx {path}"));
    }

    machine.run(&format!(
        "mv /etc/consul.d/consul-agent-ca.pem /etc/consul.d/new-ca.pem
        sed -i s/consul-agent-ca/new-ca/ /etc/consul.d/security.hcl
        {reload}"
    ));
    wait_until("the guard follows", || {
        machine.read("/var/log/serfsnap-guard@consul.log").contains("follows the new configuration")
    });

    // systemd gives these to the check at once, but to the guard only at its next start.
    for line in ["GUARD_OPTIONS=--trust-names", "CONSUL_TLS_SERVER_NAME=localhost"] {
        machine.write("/etc/default/serfsnap-guard-consul", line);
        assert!(!machine.succeeds(reload), "{line}");
        let log = machine.read("/var/log/serfsnap-guard@consul.log");
        let advice = log.rsplit_once("other settings").unwrap().1.split('`').nth(1).unwrap();
        machine.run(&format!("{advice}; {reload}"));
    }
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
