//! A wiped server that boots before the others stays alone, and the join of the plan's warning brings it back.

use std::fs;

use serde_json::json;
use test_support::{Cluster, Pool, Release, in_parallel, unused_host};

use crate::common::check_in;

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn the_warning_has_a_join_that_works_with_acls() {
    in_parallel(vec![Release::Consul, Release::Nomad, Release::CurrentNomad], 3, |release| {
        let mut cluster = Cluster::of(release, SERVERS.len(), 0)?;
        cluster.secure();
        cluster.form();
        cluster.stop(&SERVERS);
        if release == Release::Consul {
            // An agent accepts this token without a leader, but it is optional.
            cluster.configure(&json!({ "acl": { "tokens": { "agent_master": null } } }));
        }
        fs::remove_dir_all(&cluster["s3"].dir).unwrap();
        fs::create_dir(&cluster["s3"].dir).unwrap();
        cluster["s3"].addr = unused_host().to_string();
        let plan = check_in(cluster.root(), "recover --yes --assume-stopped s1 s2 s3", 0, &[]);
        let warning = plan.lines().find(|line| line.contains("can stay alone after")).unwrap();

        for server in ["s3", "s1", "s2"] {
            cluster.start(&[server]);
        }
        cluster.assert_serves(&["s1", "s2"]);
        assert!(cluster["s1"].alive(Pool::Lan).len() < SERVERS.len(), "{release:?}");

        let mut join: Vec<_> = warning.split('`').nth(1).unwrap().split(' ').skip(1).collect();
        let is_refused = !cluster["s3"].run(&join).to_lowercase().contains("joined");
        assert_eq!(is_refused, release == Release::Consul, "{release:?}");
        if is_refused {
            assert!(warning.ends_with("join its address from a server that has a leader"));
            let lone = cluster["s3"].gossip_addr().to_string();
            join.retain(|word| !word.contains(':'));
            join.push(&lone);
            cluster["s1"].run(&join);
        }
        cluster.assert_serves(&SERVERS);
        Some(())
    });
}
