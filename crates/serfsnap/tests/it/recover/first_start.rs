//! Clusters that have never had a leader. `doctor` names the cause, and they serve once that is mended.

use std::fs;

use serde_json::json;
use test_support::Release::{self, Consul, CurrentNomad, Nomad};
use test_support::{Agent, Cluster, Pool, in_parallel, wait_until, write_old_keys};

use crate::common::{check_in, copy_directory};

/// The agents, the number of servers, their mistake, and what `doctor` must say.
type Case = (Release, usize, fn(&mut Cluster), &'static str);

const CASES: [Case; 6] = [
    (CurrentNomad, 1, |it| expect(it, 0), "no configuration has bootstrap_expect"),
    (Consul, 1, |it| expect(it, 3), "bootstrap_expect is 3"),
    (Nomad, 2, |it| expect(it, 3), "number of servers in the whole cluster"),
    (Consul, 2, share_name, "s1 and s2 have the same name, template"),
    (CurrentNomad, 2, share_name, "have the same name, template.global"),
    (Consul, 2, |_| {}, "s1 and s2 may never have met"),
];

fn expect(cluster: &mut Cluster, servers: usize) {
    for agent in &mut cluster.agents {
        agent.configure_server(&json!({ "bootstrap_expect": servers }));
    }
}

fn share_name(cluster: &mut Cluster) {
    cluster.agents.iter_mut().for_each(|agent| "template".clone_into(&mut agent.node_name));
}

/// Returns the arguments with which `doctor` sees the servers and their configurations.
fn arguments(names: &[&str]) -> String {
    let words = names.iter().map(|name| format!("--config {name}={name}/etc {name}"));
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn doctor_names_why_a_new_cluster_has_no_leader() {
    in_parallel(CASES, 3, |(release, servers, make_mistake, cause)| {
        let (mut cluster, names) = (Cluster::of(release, servers, 0)?, &["s1", "s2"][..servers]);
        make_mistake(&mut cluster);
        cluster.start(names);
        cluster.agents.iter_mut().for_each(Agent::stop);
        let both = [cause, "never had a leader", "were wiped", "restore a backup"];
        check_in(cluster.root(), &format!("doctor {}", arguments(names)), 2, &both);
        check_in(cluster.root(), &format!("recover --yes {}", arguments(names)), 2, &both);
        assert!(!cluster.agents[0].dir.join("serfsnap-recover").exists());

        expect(&mut cluster, servers);
        for (agent, name) in cluster.agents.iter_mut().zip(names) {
            (*name).clone_into(&mut agent.node_name);
        }
        cluster.form();
        cluster.assert_serves(names);
        Some(())
    });
}

#[test]
fn consul_servers_of_one_image_serve_with_new_ids() {
    check_one_image(Consul, "conflicting node ID");
}

#[test]
fn nomad_servers_of_one_image_serve_with_new_ids() {
    check_one_image(CurrentNomad, "found duplicate ID in configuration");
}

/// Checks that three servers of one image print this message, and serve through a cold boot after `doctor`'s advice.
fn check_one_image(release: Release, message: &str) {
    let Some(mut cluster) = Cluster::of(release, 3, 0) else { return };
    let names = &["s1", "s2", "s3"];
    install_image(&mut cluster);
    cluster.start(names);
    wait_until("a server reports the equal ids", || {
        cluster.agents.iter().any(|server| server.daemon().log_text().contains(message))
    });
    cluster.stop(names);
    let advice = [
        "s1, s2 and s3 have the same node id",
        "move node-id and the gossip snapshots away on each",
    ];
    check_in(cluster.root(), &format!("doctor {}", arguments(names)), 2, &advice);

    for server in &cluster.agents {
        fs::remove_file(server.node_id_file()).unwrap();
        server.remove_snapshots();
    }
    cluster.start(names);
    let all_vote = |cluster: &Cluster| cluster.agents.iter().all(|it| it.voters().len() == 3);
    wait_until("all servers vote", || all_vote(&cluster));
    write_old_keys(&cluster.agents.iter().collect::<Vec<_>>());

    cluster.kill(names);
    cluster.start(names);
    cluster.assert_serves(names);
    wait_until("all servers vote after the boot", || all_vote(&cluster));
}

/// Gives each server the files of an agent that has run alone, and a `retry_join` with the other servers.
fn install_image(cluster: &mut Cluster) {
    let mut image =
        Agent::new(cluster["s1"].product, "image", cluster.root().join("image"), Some(3));
    image.release = cluster["s1"].release;
    image.start();
    image.wait_alive(Pool::Lan, &["image"]);
    image.stop();
    let addresses: Vec<_> = cluster.agents.iter().map(Agent::gossip_addr).collect();
    for server in &mut cluster.agents {
        copy_directory(&image.dir.join("."), &server.dir);
        let others: Vec<_> = addresses.iter().filter(|it| **it != server.gossip_addr()).collect();
        server.configure_retry_join(&json!(others));
    }
}

#[test]
fn wiped_servers_are_told_to_restore_and_not_to_change_a_setting() {
    let Some(mut cluster) = Cluster::of(Nomad, 1, 0) else { return };
    cluster.form();
    cluster.stop(&["s1"]);
    fs::remove_dir_all(cluster["s1"].raft_dir()).unwrap();
    let check = |cluster: &Cluster| {
        let line = format!("doctor {}", arguments(&["s1"]));
        let text = check_in(cluster.root(), &line, 2, &["restore a backup"]);
        assert!(!text.contains("bootstrap_expect") && !text.contains("never had"), "{text}");
    };
    check(&cluster);
    // The key of its variables shows that it has had a leader.
    expect(&mut cluster, 3);
    cluster.start(&["s1"]);
    wait_until("it has a new log", || cluster["s1"].raft_dir().join("raft.db").exists());
    cluster.stop(&["s1"]);
    check(&cluster);
}
