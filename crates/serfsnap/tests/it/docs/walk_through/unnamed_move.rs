//! Recovers servers whose machines have got new addresses, of which neither the operator nor a configuration knows.

use serde_json::json;
use test_support::{Product, Release};

use super::{Page, Site, raft_addresses, share_facts};
use crate::common::offers::filled_in;
use crate::common::{assert_code, stdout};
use crate::guard::service::site::{SERVERS, configure_agent};

#[test]
fn recover_refuses_addresses_that_the_machines_have_lost_and_its_command_serves() {
    let Some(mut site) = Site::stopped_with(&[Release::Nomad]) else { return };
    site.move_servers();
    let cluster = &site.clusters[0];
    let own = r#"{{ GetAllInterfaces | include "network" "10.0.0.0/16" | attr "address" }}"#;
    for (machine, agent) in site.machines.iter().zip(&cluster.agents) {
        let mut agent = agent.remote();
        agent.configure(&json!({ "advertise": { "http": own, "rpc": own, "serf": own } }));
        configure_agent(machine, &agent);
        Page::of(Product::Nomad).follow(machine, "copy");
    }
    share_facts(Product::Nomad, &site.machines);

    let refused = site.machines[0].output("serfsnap recover --yes nomad-recovery/*.json");
    assert_code(&refused, 2);
    site.machines[0].run("test ! -e /opt/nomad/data/serfsnap-recover");
    // Each machine has a second address, so the operator chooses.
    let address = |file: &str| cluster[&file["nomad-recovery/".len()..][..2]].addr.clone();
    let arguments = filled_in(&stdout(&refused), address).unwrap();
    for machine in &site.machines {
        machine.run(&format!("serfsnap recover --yes {}", arguments.join(" ")));
    }
    site.start(cluster, 0..3);
    cluster.assert_serves(&SERVERS);
    assert_eq!(cluster["s1"].voters(), raft_addresses(cluster));
}
