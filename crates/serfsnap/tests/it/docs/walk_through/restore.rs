//! Proves the backup of step 8 by restoring it as docs/RESTORE.md says.

use std::ops::Range;

use serde_json::{Value, json};
use test_support::manual::block;
use test_support::{Cluster, Product, Release, TIMEOUT, holds_within, token, wait_until};

use super::next_boot::write_setting;
use super::{Page, Site, address, raft_addresses};
use crate::common::stdout;
use crate::guard::service::site::{SERVERS, configure_agent};

#[test]
fn a_client_serves_after_a_restore_with_acls_at_new_addresses() {
    let Some(mut site) = Site::stopped_with(&[Release::Consul]) else { return };
    let page = Page::of(Product::Consul);
    let of_backup = site.start_with_acls_and_client();
    site.assert_client_serves();
    page.expect(&site.machines[0], "backup", 0);
    site.keep_only_backup(Product::Consul);
    site.move_servers();

    // With the old lists, the servers stay apart, and no token lets them join.
    site.start_without_token(0..3);
    let join = page.commands("join")[0].replace(&address(1, 0), &address(2, 0));
    let refused = site.machines[1].output(&join);
    assert!(format!("{refused:?}").contains("403"), "{refused:?}");
    site.keep_only_backup(Product::Consul);

    site.list_new_addresses("retry_join");
    site.start_without_token(0..3);
    site.bootstrap_acls();
    let cluster = &site.clusters[0];
    wait_until("all servers vote", || cluster["s1"].voters() == raft_addresses(cluster));
    assert_eq!(cluster["s1"].own_keys("before"), Some(Vec::new()));
    page.expect(&site.machines[0], "restore", 0);
    site.use_token(&of_backup);

    let cluster = &site.clusters[0];
    cluster.assert_serves(&SERVERS);
    assert!(!cluster["c1"].put("probe", "c1"), "the client is cut off until its restart");
    site.machines[3].run("systemctl restart consul");
    site.register_new_ids(cluster);
    site.assert_client_serves();
    page.expect(&site.machines[0], "verify", 0);
    site.boot_one_by_one();
    site.assert_client_serves();
}

impl Site {
    /// Leaves the servers only their configuration and the backup of the first one, and restores that.
    pub(super) fn restore_into_new_clusters(&self) {
        for cluster in &self.clusters {
            let (product, first) = (cluster["s1"].product, &self.machines[0]);
            let page = Page::of(product);
            self.keep_only_backup(product);
            self.start(cluster, 0..3);
            cluster.leader(&SERVERS);
            wait_until("all servers vote", || cluster["s1"].voters() == raft_addresses(cluster));
            wait_until("the leader takes a write", || cluster["s1"].put("probe", "new"));
            assert_eq!(cluster["s1"].own_keys("before"), Some(Vec::new()));
            page.expect(first, "restore", 0);
            cluster.assert_serves(&SERVERS);
            if product == Product::Consul {
                self.register_new_ids(cluster);
            } else {
                self.back_up_nomad_again(cluster);
            }
        }
    }

    /// Stops the servers, and makes them new machines that have done step 3 of RESTORE.
    pub(super) fn keep_only_backup(&self, product: Product) {
        let (page, name, first) = (Page::of(product), product.program(), &self.machines[0]);
        let backup = first.output(&format!("tar -c {name}-backup")).stdout;
        for machine in &self.machines[..3] {
            page.follow(machine, "kill");
            page.follow(machine, "copy");
            machine.write("/tmp/backup.tar", &backup);
            // A copy with `scp` does not keep the owners.
            machine.run(&format!(
                "rm -r /opt/{name}/*; rm -rf {name}-backup; tar --no-same-owner -xf /tmp/backup.tar"
            ));
            if product == Product::Nomad {
                page.follow(machine, "restore-keys");
                // The agent must start beside the key files that a second paste keeps.
                page.follow(machine, "restore-keys");
                machine.run(
                    "cd /opt/nomad/data/server/keystore; for key in $(ls | grep 'json$'); do cmp $key $key.~1~ || exit; done",
                );
            }
        }
    }

    /// Repeats steps 7 and 8 of RECOVERY beside the folder of the first backup, and restores the second one.
    fn back_up_nomad_again(&self, cluster: &Cluster) {
        let (page, first) = (Page::of(Product::Nomad), &self.machines[0]);
        let write =
            |value| wait_until("a leader takes a write", || cluster["s1"].put("second", value));
        page.printed(first, "verify", 0);
        write("saved");
        let earlier = first.run("cksum < nomad-backup/nomad.snap");
        let refused = first.output(&page.commands("backup")[0]);
        assert!(
            !refused.status.success() && format!("{refused:?}").contains("File exists"),
            "{refused:?}"
        );

        first.run("mv nomad-backup earlier");
        page.expect(first, "backup", 0);
        assert_eq!(first.run("cksum < earlier/nomad.snap"), earlier);
        self.machines.iter().for_each(|machine| page.follow(machine, "clean"));
        write("later");
        page.expect(first, "restore", 0);
        cluster.assert_serves(&SERVERS);
        for server in &cluster.agents {
            assert_eq!(server.own_copy("second").as_deref(), Some("saved"));
        }
    }

    /// Gives Consul ACLs, a `retry_join`, and a client with a service. Starts all, and returns the management token.
    fn start_with_acls_and_client(&mut self) -> String {
        self.add_machine("c1", None);
        let (cluster, of_agents) = (&mut self.clusters[0], token(2));
        let acl =
            json!({ "enabled": true, "default_policy": "deny", "tokens": { "agent": of_agents } });
        cluster.configure(&json!({ "primary_datacenter": "dc1", "acl": acl }));
        cluster["c1"].configure(&json!({ "service": { "name": "web", "token": of_agents } }));
        let example = block("join-list");
        let old_list = example.lines().find_map(|line| line.strip_prefix('-')).unwrap();
        for (machine, agent) in self.machines.iter().zip(&cluster.agents) {
            // The client stays in the old network, and must reach the new one.
            machine.run("ip route add 10.0.0.0/16 dev eth0");
            configure_agent(machine, agent);
            write_setting(machine, "consul", old_list);
        }
        self.start_without_token(0..3);
        let management = self.bootstrap_acls();
        let rights =
            json!({ "SecretID": of_agents, "Policies": [{ "Name": "global-management" }] });
        self.clusters[0]["s1"].create("PUT", "/v1/acl/token", &rights);
        self.start_without_token(3..4);
        management
    }

    /// Starts agents of Consul one by one. With ACLs, they list no members before they have a leader.
    fn start_without_token(&self, agents: Range<usize>) {
        for at in agents {
            Page::of(Product::Consul).follow(&self.machines[at], "start");
            let agent = &self.clusters[0].agents[at];
            wait_until("the agent answers", || agent.request("GET", "/v1/", "").is_ok());
        }
    }

    /// Gets the first token of a cluster, uses it from now on, and returns it.
    fn bootstrap_acls(&mut self) -> String {
        let mut printed = Value::Null;
        wait_until("the cluster gives out its first token", || {
            let output = self.machines[0].output("consul acl bootstrap -format=json");
            printed = serde_json::from_slice(&output.stdout).unwrap_or_default();
            output.status.success()
        });
        let secret = printed["SecretID"].as_str().unwrap();
        self.use_token(secret);
        secret.to_owned()
    }

    fn use_token(&mut self, secret: &str) {
        for (machine, agent) in self.machines.iter().zip(&mut self.clusters[0].agents) {
            machine.run(&format!("echo export CONSUL_HTTP_TOKEN={secret} > .profile"));
            agent.token = Some(secret.to_owned());
        }
    }

    /// Waits until the client reads the old data, takes a write, and has its service in the catalog.
    #[track_caller]
    fn assert_client_serves(&self) {
        let (cluster, client) = (&self.clusters[0], &self.clusters[0]["c1"]);
        cluster.assert_serves(&SERVERS);
        wait_until("the client takes a write", || client.put("probe", "c1"));
        wait_until("the client reads old data", || {
            stdout(&self.machines[3].output("consul kv get before")) == "old\n"
        });
        let has_service = || {
            let found = client.ask("GET", "/v1/health/service/web?passing").unwrap_or_default();
            found[0]["Node"]["Node"] == "c1"
        };
        assert!(holds_within(3 * TIMEOUT, has_service), "the client registers its service");
    }

    /// Frees the names of Consul's servers, and waits until the catalog has their new node ids.
    fn register_new_ids(&self, cluster: &Cluster) {
        let ids: Vec<_> =
            self.machines[..3].iter().map(|it| it.run("cat /opt/consul/node-id")).collect();
        let registered = || {
            let nodes =
                cluster["s1"].ask("GET", "/v1/catalog/nodes").unwrap_or_default().to_string();
            ids.iter().filter(|id| nodes.contains(id.trim())).count()
        };
        assert_eq!(registered(), 0);
        let mut request = Page::of(Product::Consul).commands("restore-names").remove(0);
        request.extend(cluster["s1"].token.iter().map(|it| format!(" -H 'X-Consul-Token: {it}'")));
        for name in SERVERS {
            assert_eq!(self.machines[0].run(&request.replace("s1", name)).trim(), "true");
        }
        // An agent compares itself with the catalog every one to two minutes, and a leader its members every minute.
        assert!(holds_within(3 * TIMEOUT, || registered() == ids.len()), "the servers register");
    }
}
