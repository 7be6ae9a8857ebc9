//! Servers whose settings keep them from serving: a `start_join` without an answer, and an address that was not there.

use std::fs;

use serde_json::json;
use test_support::{Cluster, Release, in_parallel, unused_host, wait_until};

use crate::common::offers::offered_if;
use crate::common::{check_in, run_in, stdout};

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];

fn stopped(release: Release) -> Option<Cluster> {
    let mut cluster = Cluster::of(release, SERVERS.len(), 0)?;
    cluster.form();
    cluster.stop(&SERVERS);
    Some(cluster)
}

#[test]
fn an_agent_exits_if_its_start_join_names_only_a_lost_server() {
    in_parallel([Release::Consul, Release::Nomad, Release::CurrentNomad], 3, |release| {
        let mut cluster = stopped(release)?;
        let doctor = |cluster: &mut Cluster, seeds| {
            let setting = json!({ "start_join": seeds });
            cluster["s2"].configure_server(
                release.product().choose(&setting, &json!({ "server_join": setting })),
            );
            fs::write(cluster.root().join("s2.json"), cluster["s2"].configuration().to_string())
                .unwrap();
            stdout(&run_in(cluster.root(), "doctor --lost s1 --config s2=s2.json s2 s3"))
        };
        let seeds = json!([cluster["s1"].addr]);
        let text = doctor(&mut cluster, seeds);
        assert!(text.contains("retry_join that lists only the other servers (by hand)"), "{text}");
        cluster["s2"].spawn();
        cluster["s2"].wait_for_exit();
        assert!(
            fs::read_to_string(cluster["s2"].log())
                .unwrap()
                .to_lowercase()
                .contains("failed to join")
        );

        let seeds = json!([cluster["s3"].gossip_addr()]);
        cluster["s2"].configure_retry_join(&seeds);
        let text = doctor(&mut cluster, json!([]));
        assert!(!text.contains("start_join"), "{text}");
        check_in(cluster.root(), "recover --yes --assume-stopped --lost s1 s2 s3", 0, &[]);
        SERVERS[1..].iter().for_each(|name| cluster.start(&[name]));
        wait_until("the survivors take a write", || cluster["s2"].put("after", "1"));
        Some(())
    });
}

#[test]
fn servers_return_to_their_usual_addresses_after_one_run_at_others() {
    in_parallel([false, true], 2, |is_exchange| {
        let mut cluster = stopped(Release::CurrentNomad)?;
        let usual = SERVERS.map(|name| cluster[name].addr.clone());
        // One server at a time cannot elect a leader, which would correct Raft.
        for (name, other) in [("s1", &usual[1]), ("s2", &usual[0])] {
            cluster[name].addr =
                if is_exchange { other.clone() } else { unused_host().to_string() };
            cluster.start(&[name]);
            cluster.stop(&[name]);
        }
        for (name, addr) in SERVERS.into_iter().zip(usual) {
            cluster[name].addr = addr;
        }
        let text = stdout(&run_in(cluster.root(), "doctor s1 s2 s3"));
        let offers = offered_if(&text, |(name, host)| cluster[&name[..2]].addr == *host);
        let [offer] = offers.as_slice() else { panic!("{text}") };
        check_in(
            cluster.root(),
            &format!("recover --yes --assume-stopped {}", offer.join(" ")),
            0,
            &[],
        );
        for name in SERVERS {
            cluster.start(&[name]);
        }
        cluster.assert_serves(&SERVERS);
        Some(())
    });
}
