//! Three machines with servers that are installed as the packages of Consul and Nomad do it.

use std::fs;
use std::path::Path;

use serde_json::json;
use test_support::manual::block;
use test_support::{
    Agent, Cluster, Machine, Namespace, Product, find_program, has_programs, skip, wait_until,
};

use crate::common::guard::has_metrics;

pub(crate) const SERVERS: [&str; 3] = ["s1", "s2", "s3"];
const EXPORTER: &str = "prometheus-node-exporter";

/// Servers with TLS, ACLs and gossip encryption, and without `retry_join`.
pub(super) struct Site {
    pub(super) machines: Vec<Machine>,
    /// Sends the requests of the test. The processes of its agents belong to systemd.
    pub(super) cluster: Cluster,
    _switch: Namespace,
}

impl Site {
    /// Returns a cluster that serves, or `None` if the test is skipped. Each server runs as one of these users.
    pub(super) fn new(product: Product, users: [&str; 3]) -> Option<Self> {
        if !Product::Nomad.can_run() || !has_programs(&["curl", EXPORTER, "systemd-sysusers"]) {
            return None;
        }
        let cluster = Cluster::new(product, SERVERS.len(), 0)?;
        let created = Machine::switch().and_then(|switch| {
            let machines = (1..=3).map(|number| Machine::new(&switch, number));
            Ok(Self { machines: machines.collect::<Result<_, _>>()?, cluster, _switch: switch })
        });
        let mut site = created.map_err(skip).ok()?;
        site.secure();
        for ((machine, agent), user) in
            site.machines.iter_mut().zip(&site.cluster.agents).zip(users)
        {
            machine.add_program(Path::new(env!("CARGO_BIN_EXE_serfsnap")));
            for program in product.choose(&["consul", "nomad", EXPORTER][..], &["nomad", EXPORTER])
            {
                machine.add_program(&find_program(program).unwrap());
            }
            machine.boot();
            install_agent(machine, agent, user);
        }
        site.form();
        Some(site)
    }

    /// Begins all later commands on a machine with this block, and types the management token when it asks.
    ///
    /// A shell has no other variables, so it has only what a reader of the page has.
    pub(super) fn open_shell(&self, machine: &Machine, name: &str) {
        let token = self.cluster["s1"].token.as_ref().unwrap();
        put_in_home(machine, ".profile", format!("{{\n{}}} <<<{token}\n", block(name)));
    }

    /// Cuts the power of all machines, and waits until the cluster serves again.
    ///
    /// The snapshots are lost, so only the guards can connect the agents.
    pub(super) fn check_outage(&mut self) {
        let product = self.cluster["s1"].product;
        self.machines.iter_mut().for_each(Machine::power_off);
        for (at, machine) in self.machines.iter_mut().enumerate() {
            let consul = ["/opt/consul/serf/local.snapshot", "/opt/consul/serf/remote.snapshot"];
            let nomad = ["/opt/nomad/data/server/serf/snapshot"];
            for snapshot in product.choose(&consul[..], &nomad) {
                fs::remove_file(machine.path(snapshot)).unwrap();
            }
            // Later checks must not see old values.
            fs::remove_dir_all(machine.path("/var/cache/serfsnap")).unwrap();
            machine.boot();
            if at == 0 {
                // One server cannot elect a leader, without which ordinary tokens are refused.
                let alone = [("missing", 2), ("has_leader", 0), ("able_to_join", 1)];
                wait_for_metrics(machine, product.program(), &alone);
            }
        }
        self.cluster.wait_alive(&SERVERS);
        self.cluster.assert_serves(&SERVERS);
        for machine in &self.machines {
            let restarts =
                machine.run("systemctl show --value --property NRestarts 'serfsnap-guard@*'");
            assert!(restarts.split_whitespace().all(|count| count == "0"), "a guard has died");
        }
    }

    /// Checks that the block which retires the third server changes nothing while the second one hangs.
    pub(super) fn check_retiring_beside_a_dead_voter(&self) {
        let [first, second, third] = &self.machines[..] else { unreachable!() };
        let name = self.cluster["s1"].product.program();
        let autopilot = format!("{name} operator autopilot set-config -cleanup-dead-servers");
        first.run(&format!("{autopilot}=false"));
        second.run(&format!("systemctl kill --signal STOP {name}"));
        // A request that is passed on to a hanging leader hangs, too.
        self.cluster.leader(&["s1", "s3"]);
        // During an election, the block gets no list of the voters, and stops for that reason.
        wait_until("the block counts the voters", || {
            let output = third.output(&block(&format!("{name}-retire")));
            println!("{output:?}");
            assert!(!output.status.success());
            String::from_utf8_lossy(&output.stderr).contains("only 2 of 3 voters answer")
        });
        for unit in [name.to_owned(), format!("serfsnap-guard@{name}")] {
            third.run(&format!("systemctl is-active {unit} && systemctl is-enabled {unit}"));
        }
        self.cluster.assert_serves(&["s1", "s3"]);
        second.run(&format!("systemctl kill --signal CONT {name}"));
        self.cluster.wait_alive(&SERVERS);
        self.cluster.assert_serves(&SERVERS);
        wait_until("autopilot removes dead servers again", || {
            first.succeeds(&format!("{autopilot}=true"))
        });
    }

    /// Checks that the first two servers serve without the third, and that these guards do not look for it.
    pub(super) fn check_retired(&self, instances: &[&str]) {
        for (machine, agent) in self.machines.iter().zip(&self.cluster.agents).take(2) {
            wait_until("two voters are left", || agent.voters().len() == 2);
            for instance in instances {
                wait_for_metrics(machine, instance, &[("known", 2), ("missing", 0)]);
            }
        }
        self.cluster.assert_serves(&SERVERS[..2]);
        assert_eq!(self.machines[2].run("find /etc/systemd /var/lib/prometheus -type l"), "");
    }

    /// Writes the certificates and the settings of the page.
    fn secure(&mut self) {
        let product = self.cluster["s1"].product;
        let (name, files) = (product.program(), self.cluster.create_certificates());
        let token = test_support::token(1);
        let url = format!("https://127.0.0.1:{}", product.choose(8501, 4646));
        self.cluster.encrypt();
        if product == Product::Consul {
            self.cluster.configure(&json!({
                "primary_datacenter": "dc1",
                "connect": { "enabled": true },
                "auto_encrypt": { "allow_tls": true },
                "acl": { "tokens": { "master": token, "agent": token } },
            }));
        }
        for (machine, agent) in self.machines.iter().zip(&mut self.cluster.agents) {
            let mut curl = [machine.network.prefix(), vec!["curl".to_owned()]].concat();
            for (path, flag) in files.iter().zip(["--cacert", "--cert", "--key"]) {
                let installed = format!("/etc/{name}.d/{}", path.file_name().unwrap().display());
                machine.write(&installed, fs::read(path).unwrap());
                curl.extend([flag.to_owned(), path.display().to_string()]);
            }
            curl.push(url.clone());
            machine
                .write(&format!("/etc/{name}.d/security.hcl"), block(&format!("{name}-settings")));
            agent.addr = machine.addr.to_string();
            (agent.curl, agent.token) = (Some(curl), Some(token.clone()));
        }
    }

    fn form(&self) {
        let first = &self.cluster["s1"];
        if first.product == Product::Consul {
            // Without a leader, Consul accepts no token for a join. So it starts with `retry_join`, which is then removed.
            for machine in &self.machines {
                machine
                    .write("/etc/consul.d/join.hcl", format!("retry_join = [\"{}\"]", first.addr));
            }
        }
        let name = first.product.program();
        for machine in &self.machines {
            machine.run(&format!("systemctl enable --now {name}"));
        }
        self.cluster.connect(&SERVERS);
        for machine in &self.machines {
            machine.run("rm -f /etc/consul.d/join.hcl");
        }
    }
}

/// Writes the configuration of an agent, with the usual data directory.
pub(crate) fn configure_agent(machine: &Machine, agent: &Agent) {
    let (product, name) = (agent.product, agent.product.program());
    let mut settings = agent.configuration();
    settings["data_dir"] = json!(product.choose("/opt/consul", "/opt/nomad/data"));
    // The API has its default address.
    settings.as_object_mut().unwrap().remove(product.choose("client_addr", "bind_addr"));
    machine.write(&format!("/etc/{name}.d/{name}.json"), settings.to_string());
}

/// Gives an agent the usual directories and a service that runs it as this user. Only the user can read its files.
pub(crate) fn install_agent(machine: &Machine, agent: &Agent, user: &str) {
    let (product, name) = (agent.product, agent.product.program());
    configure_agent(machine, agent);
    let start =
        format!("/usr/bin/{name} agent {} /etc/{name}.d", product.choose("-config-dir", "-config"));
    let unit = format!(
        "[Service]\nUser={user}\nExecStart={start}\n[Install]\nWantedBy=multi-user.target\n"
    );
    machine.write(&format!("/usr/lib/systemd/system/{name}.service"), unit);
    machine.run(&format!(
        "echo 'u {user}' | systemd-sysusers -
        mkdir /opt/{name}
        chown -R {user} /opt/{name} /etc/{name}.d
        chmod -R go= /opt/{name} /etc/{name}.d"
    ));
}

/// Checks that a block changes no file of the agent, the guard or the operator if this program fails.
#[track_caller]
pub(super) fn check_failure_writes_nothing(machine: &Machine, name: &str, program: &str) {
    let files = || machine.run("find . /etc/*.d /etc/serfsnap -type f -exec cksum {} + | sort");
    let before = files();
    // An operator's shell goes on after a failure.
    let failing = format!("set +e +o pipefail; {program}() {{ echo provoked >&2; false; }}");
    let output = machine.output(&format!("{failing}\n{}", block(name)));
    assert!(String::from_utf8_lossy(&output.stderr).contains("provoked"), "{output:?}");
    assert_eq!(files(), before, "{name}");
}

/// Writes a file into the directory in which commands run.
pub(super) fn put_in_home(machine: &Machine, name: &str, content: impl AsRef<[u8]>) {
    machine.write(&format!("/tmp/{name}"), content);
    machine.run(&format!("mv /tmp/{name} ."));
}

/// Waits until an instance of the service has written these values.
#[track_caller]
pub(super) fn wait_for_metrics(machine: &Machine, instance: &str, values: &[(&str, u64)]) {
    let path = format!("/var/cache/serfsnap/{instance}/serfsnap-guard-{instance}.prom");
    wait_until(&format!("{}: {path} has {values:?}", machine.addr), || {
        has_metrics(&machine.read(&path), instance, values)
    });
}

/// Checks that `node_exporter`, as its own user, serves the metrics of these instances but cannot read their records.
pub(super) fn check_exporter(machine: &Machine, instances: &[&str]) {
    let start = format!(
        "/usr/bin/{EXPORTER} --web.listen-address=127.0.0.1:9100 --collector.disable-defaults --collector.textfile"
    );
    machine.write(
        "/etc/systemd/system/exporter.service",
        format!("[Service]\nUser=prometheus\nExecStart={start}\n"),
    );
    machine.run("echo 'u prometheus' | systemd-sysusers -; systemctl start exporter");
    let values = [("agent_up", 1), ("able_to_join", 1), ("has_leader", 1)];
    for instance in instances {
        wait_for_metrics(machine, instance, &values);
    }
    let scrape = "curl --silent --fail http://127.0.0.1:9100/metrics";
    wait_until("node_exporter answers", || machine.succeeds(scrape));
    let served = machine.run(scrape);
    assert!(served.contains("\nnode_textfile_scrape_error 0\n"), "{served}");
    assert!(!machine.read("/var/log/exporter.log").contains("level=error"));
    for instance in instances {
        assert!(has_metrics(&served, instance, &values[..2]), "{instance}: {served}");
        let read = format!("cat /var/lib/serfsnap/{instance}/guard.snapshot");
        assert!(
            machine.succeeds(&read)
                && !machine.succeeds(&format!(
                    "setpriv --reuid prometheus --regid prometheus --clear-groups {read}"
                ))
        );
    }
}
