//! Servers whose settings keep them from serving: a `start_join` without an answer, a lost datacenter, a folder of
//! their own, and an address that was not there.

mod layouts;

use std::fs;
use std::path::Path;

use serde_json::json;
use test_support::{Cluster, Release, in_parallel, quoted, unused_host, wait_until};

use crate::common::offers::offered_if;
use crate::common::{check_in, copy_directory, run_in, stdout};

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
fn a_server_whose_datacenter_was_removed_serves_with_the_advised_setting() {
    let Some(mut cluster) = Cluster::of(Release::Consul, 1, 0) else { return };
    cluster.configure(&json!({ "datacenter": "eu" }));
    cluster.form();
    cluster.stop(&["s1"]);
    cluster["s1"].configure(&json!({ "datacenter": null }));
    let mut config = cluster["s1"].configuration();
    config.as_object_mut().unwrap().remove("datacenter");
    let root = cluster.root().to_owned();
    fs::write(root.join("s1.json"), config.to_string()).unwrap();
    let text = check_in(&root, "doctor --config s1.json s1", 2, &["datacenter dc1 by default"]);

    let setting = text.split('`').nth(1).unwrap();
    fs::write(root.join("own.hcl"), setting).unwrap();
    check_in(&root, "doctor --config s1.json --config own.hcl s1", 0, &[]);
    cluster["s1"].configure(&json!({ "datacenter": setting.split('"').nth(1) }));
    cluster.start(&["s1"]);
    cluster.assert_serves(&["s1"]);
}

#[test]
fn nomad_serves_after_a_recovery_of_the_folder_that_a_refusal_names() {
    let Some(mut cluster) = Cluster::of(Release::Nomad, 1, 0) else { return };
    cluster.form();
    cluster.stop(&["s1"]);
    let root = cluster.root().to_owned();
    copy_directory(&root.join("s1/server"), &root.join("own"));
    let new = unused_host().to_string();
    let old = std::mem::replace(&mut cluster["s1"].addr, new.clone());
    cluster["s1"].configure_server(&json!({ "data_dir": root.join("own") }));
    fs::write(root.join("s1.json"), cluster["s1"].configuration().to_string()).unwrap();

    let recover = format!("recover --yes --assume-stopped --map {old}={new} --config s1.json");
    let text = check_in(&root, &format!("{recover} s1"), 2, &["server.data_dir"]);
    let folder = shlex::split(text.split('`').nth(1).unwrap()).unwrap().pop().unwrap();
    check_in(&root, &format!("{recover} {}", quoted(Path::new(&folder))), 0, &["Done"]);
    cluster.start(&["s1"]);
    cluster.assert_serves(&["s1"]);
    assert_eq!(cluster["s1"].voters(), [cluster["s1"].raft_addr().to_string()]);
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
