//! Recovers Nomad after the clone of a server has joined with that server's node id.

use serde_json::{Value, json};
use test_support::{Machine, Product, Release, TIMEOUT, holds_within, wait_until};

use super::{Page, Site, raft_addresses, share_facts};
use crate::common::stdout;
use crate::guard::service::site::SERVERS;

const WITH_CLONE: [&str; 4] = ["s1", "s2", "s3", "s4"];

#[test]
fn a_clone_that_has_joined_becomes_a_server_of_its_own() {
    let Some(mut site) = Site::stopped_with(&[Release::CurrentNomad]) else { return };
    site.add_machine("s4", Some(SERVERS.len()));
    site.machines.iter().for_each(use_host_name);
    site.join_clone();
    let (page, cluster) = (Page::of(Product::Nomad), &site.clusters[0]);
    site.set_network("down");
    for step in ["stop", "copy"] {
        site.machines.iter().for_each(|machine| page.follow(machine, step));
    }
    site.set_network("up");

    share_facts(Product::Nomad, &site.machines);
    let answer = site.machines[0].output("serfsnap doctor --json nomad-recovery/*.json");
    let plan: Value = serde_json::from_str(&stdout(&answer)).unwrap();
    let planned: Vec<_> =
        plan["agents"].as_array().unwrap().iter().map(|it| &it["address"]).collect();
    assert_eq!(json!(planned), json!(raft_addresses(cluster)), "{plan:#}");
    assert_eq!(answer.status.code(), Some(1), "{plan:#}");
    for machine in &site.machines {
        println!("{}", machine.run("serfsnap recover --yes nomad-recovery/*.json"));
    }
    for group in ["first", "later"] {
        let listed = plan["start"][group].to_string();
        let servers: Vec<_> = (0..4).filter(|at| listed.contains(WITH_CLONE[*at])).collect();
        site.start(cluster, servers.iter().copied());
        wait_until("the started servers take a write", || {
            servers.iter().all(|at| cluster.agents[*at].put("probe", group))
        });
    }
    let all_vote = || cluster.agents.iter().all(|it| it.voters() == raft_addresses(cluster));
    assert!(holds_within(3 * TIMEOUT, all_vote), "all four servers vote");
    cluster.assert_serves(&WITH_CLONE);
}

impl Site {
    /// Starts s4 with the id of a follower, and waits until Raft has moved that id to the address of s4.
    fn join_clone(&self) {
        let (cluster, clone) = (&self.clusters[0], &self.machines[3]);
        self.start(cluster, 0..3);
        cluster.connect(&SERVERS);
        let leader = cluster.leader(&SERVERS);
        let original = &self.machines[usize::from(leader == "s1")];
        let id = "/opt/nomad/data/server/node-id";
        clone.write(id, original.read(id));
        clone.run("chown -R nomad /opt/nomad");
        self.start(cluster, [3]);
        for name in SERVERS {
            cluster["s4"].wait_join(&cluster[name]);
        }
        cluster.wait_alive(&WITH_CLONE);
        let address = cluster["s4"].raft_addr().to_string();
        wait_until("the clone is a voter", || cluster["s4"].voters().contains(&address));
    }
}

/// Takes the name out of a server's configuration, and lets `systemctl stop` end it without a leave.
fn use_host_name(machine: &Machine) {
    let file = "/etc/nomad.d/nomad.json";
    let mut settings: Value = serde_json::from_str(&machine.read(file)).unwrap();
    settings.as_object_mut().unwrap().retain(|key, _| key != "name" && key != "leave_on_terminate");
    machine.write(file, settings.to_string());
    machine.run("rm -f /run/systemd/system/nomad.service.d/kill.conf; systemctl daemon-reload");
}
