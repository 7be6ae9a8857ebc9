//! Situations that look like an outage to a guard, and in which a join would merge two clusters.
//!
//! All agents have the same gossip key and datacenter, and stay apart without guards.

use std::fs;
use std::time::{Duration, Instant};

use serde_json::json;
use test_support::{Pool, Product, Signal, holds_within, in_parallel, wait_until, write_old_keys};

use super::Site;
use super::clients::{NEW, behind_a_name, form_servers, point_name_at};
use super::servers::{
    ALL, form_in_two_networks, rejoin_after_leave, restart_removed_s3, wait_for_last_messages,
    wait_for_removal_of_s3,
};
use super::site::REFUSED_JOIN;
use crate::common::guard::state;
use crate::common::{serfsnap, stdout};

/// The servers that keep running when `s3` is gone.
const REST: [&str; 2] = ["s1", "s2"];
/// How long an agent must stay alone after its guard has seen it. A guard that misses the leave joins at once.
const WATCH: Duration = Duration::from_secs(3);

/// The name of the servers is switched to a new cluster while the old one runs. Then a client loses the old one.
pub(super) fn blue_green(site: &mut Site) -> Option<Duration> {
    const BLUE: [&str; 4] = ["s1", "s2", "s3", "c1"];
    let _client = behind_a_name(site, &[])?;
    form_servers(site, NEW);
    site.separate(&BLUE, &NEW);
    point_name_at(site, NEW);
    // To the client, stopped processes are as silent as a broken network.
    let signal = |signal| ALL.map(|name| site.cluster[name].daemon().signal(signal));
    signal(Signal::STOP);
    site.wait_for_refusal("c1", &NEW);
    signal(Signal::CONT);
    site.assert_apart([&BLUE, &NEW])
}

/// Autopilot removes `s3`, which then becomes the first server of a new cluster. It keeps only its id and its address.
pub(super) fn reused_server(site: &mut Site) -> Option<Duration> {
    const OTHERS: [&str; 3] = ["s3", "x1", "x2"];
    site.form();
    site.power_off(&["s3"]);
    wait_for_removal_of_s3(site);
    site.delete_serf("s3");
    fs::remove_dir_all(site.cluster["s3"].raft_dir()).unwrap();
    fs::remove_file(state(&site.cluster["s3"].dir)).unwrap();
    for name in &OTHERS[1..] {
        site.add_server(name, OTHERS.len());
    }
    site.separate(&REST, &OTHERS);
    site.boot(&["s3"]);
    for name in REST {
        site.wait_for_refusal(name, &["s3"]);
    }
    site.boot(&OTHERS[1..]);
    for name in &OTHERS[1..] {
        site.join(name, "s3");
    }
    write_old_keys(&OTHERS.map(|name| &site.cluster[name]));
    site.assert_apart([&REST, &OTHERS])
}

/// The removed `s3` applies a `peers.json` that names all servers. Its peers do not show that, but its log may differ.
pub(super) fn applied_peers(site: &mut Site) -> Option<Duration> {
    restart_removed_s3(site, |site| {
        site.cluster["s3"].write_peers(&ALL.map(|name| &site.cluster[name]));
    })?;
    site.separate(&REST, &["s3"]);
    site.network.as_ref()?.set_links("up");
    site.wait_for_line("s3", 0, |line| line.contains("or applied a peers.json"));
    site.wait_for_refusal("s1", &["s3"]);
    site.cluster["s1"].wait_alive(Pool::Lan, &REST);
    site.cluster.assert_serves(&REST);
    None
}

/// Two servers are recovered from backups without `s3`, which has a snapshot of later writes. It boots before its network.
pub(super) fn left_out(site: &mut Site) -> Option<Duration> {
    let (ahead, left_out) = ("may be ahead of the others", "a recovery may have left it out");
    let refusal = if site.has_only_http { left_out } else { ahead };
    let write = |site: &Site, prefix: &str, count: usize| {
        for number in 0..count {
            wait_until("a write", || {
                site.cluster["s1"].put(&format!("{prefix}/{number}"), "value")
            });
        }
    };
    form_in_two_networks(site, &["s3"])?;
    let backup = |site: &Site, name: &str| site.cluster.root().join(format!("{name}-raft"));
    site.cluster.stop(&REST);
    for name in REST {
        let mut cp = test_support::command("cp");
        cp.arg("-a").args([site.cluster[name].raft_dir(), backup(site, name)]);
        assert!(cp.status().unwrap().success());
    }
    site.start_agents(&REST);
    site.servers_serve(&ALL, Instant::now()).expect("the cluster serves");
    write(site, "given-up", 100);
    wait_until("s3 has them", || site.cluster["s3"].own_copy("given-up/99").is_some());
    let save = ["operator", "snapshot", "save", "-stale", "backup"];
    site.cluster["s3"].run(&save[site.product.choose(1, 0)..]);
    for name in ALL {
        site.stop_guard(name);
    }
    site.cluster.stop(&ALL);

    for name in REST {
        fs::remove_dir_all(site.cluster[name].raft_dir()).unwrap();
        fs::rename(backup(site, name), site.cluster[name].raft_dir()).unwrap();
    }
    site.cluster.write_peers(&REST);
    site.network.as_ref()?.set_links("down");
    site.separate(&REST, &["s3"]);
    // Raft needs no gossip. If its last term is as high as theirs, s3 takes over when the others lose their leader.
    site.start_agents(&REST);
    site.cluster.assert_serves(&REST);
    site.cluster.stop(&REST);
    let patient = json!({ "raft_multiplier": 4 });
    for name in REST {
        match site.product {
            Product::Consul => site.cluster[name].configure(&json!({ "performance": patient })),
            Product::Nomad => site.cluster[name].configure_server(&patient),
        }
    }
    site.boot(&["s3", "s1", "s2"]);
    site.cluster.assert_serves(&REST);
    site.cluster["s3"].daemon().wait_for_rejoins(site.product.choose(2, 1));
    site.network.as_ref()?.set_links("up");
    site.wait_for_line("s3", 0, |line| line.contains(refusal));

    site.stop_guard("s3");
    write(site, "later", 150);
    site.has_only_http = false;
    let before = site.guard_log("s3").len();
    site.start_guard("s3");
    // The guard has recorded that s3 is ahead only if there was a leader at that moment.
    site.wait_for_line("s3", before, |line| line.contains(refusal) || line.contains(left_out));
    site.assert_alerts(&ALL.map(|name| (name, REFUSED_JOIN)));
    site.enter("s1");
    site.cluster["s1"].wait_alive(Pool::Lan, &REST);
    assert_eq!(site.cluster["s2"].own_keys("later/").map(|keys| keys.len()), Some(150));

    site.power_off(&ALL);
    let doctor = serfsnap().arg("doctor").args(ALL.map(|name| &site.cluster[name].dir)).output();
    assert!(stdout(&doctor.unwrap()).contains("choose the side"), "doctor finds the fork");
    None
}

/// `s3` is left out, and its guard gets a certificate for the RPC ports only when the log of the leader is longer.
pub(super) fn left_out_http(site: &mut Site) -> Option<Duration> {
    site.cluster.tls(&["cert", "create", "-cli"]);
    site.has_only_http = true;
    left_out(site)
}

/// The leader `s3` loses the others in a burst of writes, and is removed. Its log is the longest, but no write is missing.
///
/// Without a leader, Nomad refuses the guard's token, so the guard knows only where the log ends.
pub(super) fn busy_leader(site: &mut Site) -> Option<Duration> {
    /// Nomad accepts 100 connections from one address.
    const WRITES: usize = 90;
    let set_timeouts = |site: &mut Site, name: &str, factor: u8| {
        site.cluster[name].configure_server(&json!({ "raft_multiplier": factor }));
    };
    // So s3 is mostly the first to stand for election, and leads for two more seconds without the others.
    for (name, factor) in [("s1", 10), ("s2", 10), ("s3", 4)] {
        set_timeouts(site, name, factor);
    }
    form_in_two_networks(site, &["s3"])?;
    let leads = (0..5).any(|_| {
        let leader = site.cluster.leader(&ALL);
        if leader != "s3" {
            site.cluster.stop(&[leader]);
            site.start_agents(&[leader]);
            site.cluster.wait_alive(&ALL);
        }
        leader == "s3"
    });
    assert!(leads, "s3 becomes the leader");
    site.power_off(&REST);
    let leader = &site.cluster["s3"];
    let written =
        in_parallel(0..WRITES, WRITES, |number| leader.put(&format!("burst/{number}"), "value"));
    assert!(!written.contains(&true));
    site.stop_guard("s3");
    site.cluster.stop(&["s3"]);
    for name in ALL {
        set_timeouts(site, name, 1);
    }
    site.boot(&REST);
    site.enter("s1");
    let leader = &site.cluster[site.cluster.leader(&REST)];
    let peer = format!("-peer-id={}", site.cluster["s3"].node_id());
    leader.run(&["operator", "raft", "remove-peer", &peer]);
    wait_for_last_messages(site);
    site.network.as_ref()?.set_links("down");
    site.boot(&["s3"]);
    site.cluster["s3"].daemon().wait_for_rejoins(1);
    site.network.as_ref()?.set_links("up");
    site.wait_for_line("s3", 0, |line| {
        line.contains("may be ahead") && line.contains("leave them running")
    });

    return_without_log(site);
    assert_eq!(site.cluster["s3"].own_keys("burst/"), Some(Vec::new()));
    None
}

/// Does what the guard of `s3` advises for a server that may have other data than the others.
pub(super) fn return_without_log(site: &mut Site) {
    site.cluster.stop(&["s3"]);
    let server = &site.cluster["s3"];
    for path in [server.raft_dir(), server.node_id_file()] {
        fs::rename(&path, path.with_extension("old")).unwrap();
    }
    site.start_agents(&["s3"]);
    site.join("s3", "s1");
    site.servers_serve(&ALL, Instant::now()).expect("the way back works");
}

/// A snapshot of the disk of `s3`, which is down, boots at another address before its network.
pub(super) fn disk_copy(site: &mut Site) -> Option<Duration> {
    site.add_server("n1", ALL.len());
    form_in_two_networks(site, &["n1"])?;
    site.stop_guard("s3");
    site.cluster.stop(&["s3"]);
    // Unlike `cp`, a rename keeps all times of the files, as a disk snapshot does.
    let [original, copy] = ["s3", "n1"].map(|name| site.cluster[name].dir.clone());
    fs::create_dir_all(&copy).unwrap();
    fs::remove_dir_all(&copy).unwrap();
    fs::rename(original, copy).unwrap();
    "s3".clone_into(&mut site.cluster["n1"].node_name);
    site.enter("s1");
    site.cluster["s1"].wait_alive(Pool::Lan, &REST);
    site.network.as_ref()?.set_links("down");
    site.boot(&["n1"]);
    site.cluster["n1"].daemon().wait_for_rejoins(site.product.choose(2, 1));
    site.separate(&REST, &["n1"]);
    site.network.as_ref()?.set_links("up");
    site.wait_for_line("n1", 0, |line| line.contains("its disk may be a copy"));
    site.cluster["s1"].wait_alive(Pool::Lan, &REST);
    site.cluster.assert_serves(&REST);
    None
}

/// Autopilot removes `s3`, and then a new server replaces `s2`. To the guards, `s2` and `s3` could elect a leader.
pub(super) fn two_changes(site: &mut Site) -> Option<Duration> {
    const SERVERS: [&str; 3] = ["s1", "n1", "s3"];
    site.add_server("n1", ALL.len());
    restart_removed_s3(site, |_| {})?;
    site.boot(&["n1"]);
    site.join("n1", "s1");
    wait_until("the new server votes", || site.cluster["s1"].voters().len() == ALL.len());
    site.power_off(&["s2"]);
    site.cluster.wait_for_removal("s2", &SERVERS[..2]);
    site.separate(&SERVERS[..2], &["s3"]);
    site.network.as_ref()?.set_links("up");
    for (name, other) in [("s1", "s3"), ("s3", "s1")] {
        site.wait_for_refusal(name, &[other]);
        let advice =
            |line: &str| line.contains("run `consul join") && line.contains("`serfsnap doctor`");
        let log = site.guard_log(name);
        assert!(log.lines().filter(|line| line.contains("not joined")).all(advice), "{log}");
    }
    site.join("s3", "s1");
    // The term of s3 has risen while it was alone, which costs several elections.
    (0..4).find_map(|_| site.servers_serve(&SERVERS, Instant::now())).expect("the join works");
    site.assert_alerts(&[]);
    None
}

/// During a partition, the removed `s3` becomes a cluster of its own with the client. That restarts while `s3` is down.
pub(super) fn unseen_split(site: &mut Site) -> Option<Duration> {
    const HALF: [&str; 2] = ["s3", "c1"];
    form_in_two_networks(site, &HALF)?;
    site.power_off(&HALF);
    site.network.as_ref()?.halves.cut().unwrap();
    site.enter("s1");
    site.cluster["s1"].wait_alive(Pool::Lan, &REST);
    site.cluster["s1"].run(&["force-leave", "c1"]);
    wait_for_removal_of_s3(site);
    site.separate(&REST, &HALF);

    site.cluster.write_peers(&["s3"]);
    for name in HALF {
        site.delete_serf(name);
    }
    site.boot(&["s3"]);
    site.start_agents(&["c1"]);
    site.join("c1", "s3");
    site.start_guard("c1");
    site.wait_for_metric("c1", "members", |members| members == 2);
    site.cluster.assert_serves(&["s3"]);
    site.power_off(&HALF);

    site.network.as_ref()?.halves.heal().unwrap();
    site.boot(&["c1"]);
    site.wait_for_refusal("c1", &REST);
    site.boot(&["s3"]);
    site.join("c1", "s3");
    // After the `force-leave`, their guards look only for s3.
    for name in REST {
        site.wait_for_refusal(name, &HALF);
    }
    site.assert_apart([&REST, &HALF])
}

/// After a `peers.json` on `s3`, the old `s2` is started without its snapshot, to save the writes that `s3` has missed.
pub(super) fn stale_half(site: &mut Site) -> Option<Duration> {
    const RECOVERED: [&str; 2] = ["s1", "s3"];
    site.cluster.configure(&json!({ "autopilot": { "cleanup_dead_servers": false } }));
    site.form();
    site.power_off(&["s3"]);
    wait_until("s2 has a write that s3 lacks", || {
        site.cluster["s1"].put("last", "write") && site.cluster["s2"].own_copy("last").is_some()
    });
    site.power_off(&REST);

    site.cluster.write_peers(&["s3"]);
    site.delete_serf("s3");
    site.boot(&["s3"]);
    site.cluster.assert_serves(&["s3"]);
    fs::remove_dir_all(site.cluster["s1"].raft_dir()).unwrap();
    site.boot(&["s1"]);
    site.join("s1", "s3");
    wait_until("s1 votes", || site.cluster["s1"].voters().len() == RECOVERED.len());

    site.separate(&RECOVERED, &["s2"]);
    site.delete_serf("s2");
    site.boot(&["s2"]);
    site.wait_for_refusal("s2", &RECOVERED);
    for name in RECOVERED {
        site.wait_for_refusal(name, &["s2"]);
    }
    // A server applies its log only when it has a leader.
    site.cluster.stop(&["s2"]);
    site.cluster.write_peers(&["s2"]);
    site.start_agents(&["s2"]);
    wait_until("s2 still has its last write", || site.cluster["s2"].own_copy("last").is_some());
    site.assert_alerts(&ALL.map(|name| (name, REFUSED_JOIN)));
    site.assert_apart([&RECOVERED, &["s2"]])
}

/// A client leaves, loses its snapshot, and gets the `retry_join` of another cluster, which answers late.
pub(super) fn moved_client(site: &mut Site) -> Option<Duration> {
    const GREEN: [&str; 2] = ["x1", "c1"];
    rejoin_after_leave(site);
    site.form();
    site.add_server("x1", 1);
    site.separate(&["s1"], &GREEN);
    site.cluster["c1"].leave();
    site.wait_for_metric("c1", "agent_up", |up| up == 0);
    site.cluster["s1"].run(&["force-leave", "-prune", "c1"]);
    wait_until("s1 has dropped c1", || site.cluster["s1"].members(Pool::Lan).len() == 1);

    site.delete_serf("c1");
    let addrs = json!([site.cluster["x1"].gossip_addr()]);
    site.cluster["c1"].configure_retry_join(&addrs);
    let before = site.guard_log("c1").len();
    site.start_agents(&["c1"]);
    site.wait_for_line("c1", before, |line| line.contains("set aside"));
    site.boot(&["x1"]);
    write_old_keys(&[&site.cluster["x1"]]);
    site.assert_apart([&["s1"], &GREEN])
}

/// The client is reset for another cluster while the server is down, so only its Lamport clock shows that.
pub(super) fn unseen_move(site: &mut Site) -> Option<Duration> {
    site.form();
    site.cluster.stop(&["s1"]);
    site.power_off(&["c1"]);
    site.wait_for_metric("s1", "agent_up", |up| up == 0);
    site.delete_serf("c1");
    site.separate(&["s1"], &["c1"]);
    site.start_agents(&["s1"]);
    site.cluster["s1"].daemon().wait_for_rejoins(1);
    site.start_agents(&["c1"]);
    site.wait_for_refusal("s1", &["c1"]);
    site.guard("s1").wait_for("have lost its snapshot");
    site.join_refused_client(&["s1"]);
    site.client_serves(Instant::now()).expect("a join by hand brings the client back");
    None
}

/// Staging is made from the servers' disks, with the records of their guards. Then a client boots before production.
pub(super) fn staging_image(site: &mut Site) -> Option<Duration> {
    const PRODUCTION: [&str; 4] = ["s1", "s2", "s3", "c1"];
    let addrs = json!(ALL.map(|name| site.cluster[name].gossip_addr()));
    site.cluster["c1"].configure_retry_join(&addrs);
    site.form();
    site.power_off(&PRODUCTION);
    for (original, copy) in ALL.into_iter().zip(NEW) {
        site.add_server(copy, NEW.len());
        original.clone_into(&mut site.cluster[copy].node_name);
        let mut cp = test_support::command("cp");
        cp.arg("-aT").args([original, copy].map(|name| &site.cluster[name].dir));
        assert!(cp.status().unwrap().success());
        site.delete_serf(copy);
    }
    site.cluster.write_peers(&NEW);
    site.separate(&PRODUCTION, &NEW);
    site.boot(&NEW);
    for name in &NEW[1..] {
        site.join(name, "n1");
    }
    site.cluster.assert_serves(&NEW);
    // By now its record has the addresses of staging, and must still not justify a join.
    site.stop_guard("n1");
    site.start_guard("n1");

    site.boot(&["c1"]);
    for name in NEW {
        site.wait_for_refusal(name, &["c1"]);
    }
    site.boot(&ALL);
    site.assert_apart([&PRODUCTION, &NEW])
}

/// A server without `rejoin_after_leave` leaves and restarts at once, several times.
pub(super) fn quick_leave(site: &mut Site) -> Option<Duration> {
    site.form();
    site.separate(&REST, &["s3"]);
    // A restart that a stopped guard does not see is the quickest one.
    for (round, is_unseen) in [false, false, true].into_iter().enumerate() {
        if round > 0 {
            let before = site.guard_log("s3").len();
            site.join("s3", "s1");
            site.servers_serve(&ALL, Instant::now()).expect("a join by hand brings s3 back");
            site.wait_for_line("s3", before, |line| line.contains("no node is missing"));
        }
        let before = site.guard_log("s3").len();
        if is_unseen {
            site.guard("s3").signal(Signal::STOP);
        }
        site.cluster["s3"].leave();
        site.start_agents(&["s3"]);
        site.guard("s3").signal(Signal::CONT);
        site.wait_for_line("s3", before, |line| line.contains("left on purpose"));
        site.wait_for_metric("s3", "isolated", |isolated| isolated == 1);
        let is_back = || site.cluster["s1"].alive(Pool::Lan).len() == ALL.len();
        site.cluster["s1"].wait_alive(Pool::Lan, &REST);
        assert!(!holds_within(WATCH, is_back), "s3 has returned");
        site.cluster.assert_serves(&REST);
    }
    None
}
