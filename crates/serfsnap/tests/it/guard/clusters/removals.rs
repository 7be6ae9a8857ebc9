//! Nodes that an operator has removed with `force-leave -prune`.

use test_support::{Agent, Cluster, Pool, Product, Release};

use super::{api, gossip_name, guards, hide_http, on_each_nomad, run};
use crate::common::{assert_code, stderr};

#[test]
fn a_pruned_consul_server_stays_out() {
    check(Release::Consul, 3, "s3");
}

#[test]
fn a_pruned_consul_client_stays_out() {
    check(Release::Consul, 2, "c1");
}

#[test]
fn a_pruned_nomad_server_stays_out() {
    on_each_nomad(|release| check(release, 3, "s3"));
}

/// Prunes the last of three agents.
fn check(release: Release, servers: usize, pruned: &str) {
    const OTHERS: [&str; 2] = ["s1", "s2"];
    let Some(mut cluster) = Cluster::of(release, servers, 3 - servers) else { return };
    let product = release.product();
    hide_http(&mut cluster);
    cluster.form();
    let mut guards = guards(&cluster, &[]);
    guards.pop();
    cluster[pruned].kill();
    // Nomad is not waited for, so it still lists the node as alive.
    if product == Product::Consul {
        cluster.wait_alive(&OTHERS);
    }
    let name = gossip_name(&cluster[pruned]);
    cluster["s1"].run(&["server", "force-leave", "-prune", &name][product.choose(1, 0)..]);
    for guard in guards {
        guard.wait_for(&format!("{name} was removed by an operator"));
        guard.stop();
    }
    cluster.assert_serves(&OTHERS);

    // After a restart of all agents and guards, only the records know of the node.
    cluster.kill(&OTHERS);
    cluster.agents.iter().for_each(Agent::remove_snapshots);
    cluster.start(&["s1", "s2", pruned]);
    for name in OTHERS {
        let output = run(&cluster[name], &[&api(&cluster[name]), "--once"]);
        assert_code(&output, 0);
        assert!(stderr(&output).contains("no node is missing"), "{}", stderr(&output));
    }
    cluster.assert_serves(&OTHERS);
    assert_eq!(cluster[pruned].alive(Pool::Lan), [pruned]);
}
