//! A peer that reaches an agent in the moment of its start is recorded before the agent itself.

use std::fs;

use test_support::{Cluster, Pool, Release, in_parallel};

use crate::common::check_in;
use crate::common::offers::{FILL_IN, filled_in};

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];
const RECOVER: &str = "recover --yes --assume-stopped s1 s2 s3";

#[test]
fn the_server_is_not_taken_for_a_peer_and_serves_again() {
    in_parallel(vec![Release::Consul, Release::Nomad], 2, |release| {
        let mut cluster = Cluster::of(release, SERVERS.len(), 0)?;
        cluster.start(&SERVERS);
        cluster.connect(&SERVERS);
        cluster.stop(&SERVERS);
        let (root, file) = (cluster.root().to_owned(), cluster["s3"].snapshot(Pool::Lan));
        let region = cluster["s3"].product.choose("", ".global");
        let [s1, s2, s3] =
            SERVERS.map(|name| format!("alive: {name}{region} {}\n", cluster[name].gossip_addr()));

        // At a restart, the log contradicts itself, so Raft shows the owner.
        fs::write(&file, format!("{s3}{s2}clock: 1\n{s1}clock: 2\n{s2}{s3}{s1}clock: 3\n"))
            .unwrap();
        check_in(&root, RECOVER, 0, &[&format!("s3{region}")]);

        // At the first start, nothing in the log is wrong, but Raft has another address for the id.
        fs::write(&file, format!("{s2}{s3}{s1}clock: 2\n")).unwrap();
        check_in(&root, RECOVER, 0, &["the plan follows Raft"]);
        let alone = check_in(&root, "doctor s3", 2, &[&format!("--lost=s1{region} --lost=s2")]);
        assert!(!alone.contains("--map="), "{alone}");

        // A log without any node at that address may be that of another machine.
        fs::write(&file, format!("{s2}{s1}clock: 2\n")).unwrap();
        let asked = check_in(&root, RECOVER, 2, &[FILL_IN]);
        let arguments = filled_in(&asked, |server| cluster[server].addr.clone()).unwrap().join(" ");
        check_in(&root, &format!("recover --yes --assume-stopped {arguments}"), 0, &["Start s1"]);
        for server in SERVERS {
            cluster.start(&[server]);
        }
        cluster.assert_serves(&SERVERS);

        cluster.stop(&SERVERS);
        fs::write(&file, format!("{s2}{s3}{s1}clock: 2\n")).unwrap();
        check_in(&root, "recover --yes --assume-stopped --lost s1,s2 s3", 0, &["Done"]);
        cluster.start(&["s3"]);
        cluster.assert_serves(&["s3"]);
        Some(())
    });
}
