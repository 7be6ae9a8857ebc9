//! Outages after which the servers must find each other.

use std::time::{Duration, Instant};

use serde_json::json;
use test_support::{Pool, Product, TIMEOUT, holds_within, wait_until};

use super::clients::NEW;
use super::network::Network;
use super::{Mode, Site};
use crate::guard::clusters::gossip_name;

pub(super) const ALL: [&str; 3] = ["s1", "s2", "s3"];
/// Agents send gossip to a failed node for this time. An answer would reunite them by itself.
pub(super) const LAST_GOSSIP: Duration = Duration::from_secs(30);
/// With the settings for a WAN, it is a minute. An agent then forgets the node within a round of probes, and until then
/// may ignore gossip about its return.
const LAST_GOSSIP_OF_NOMAD: Duration = Duration::from_secs(75);
/// In this time, a new guard asks each missing server several times.
const FIRST_QUESTIONS: Duration = Duration::from_secs(8);

/// The servers fail one after another, and return in the same order, so that none finds a node of its snapshot.
pub(super) fn staggered(site: &mut Site) -> Option<Duration> {
    site.form();
    fail_one_by_one(site);
    boot_one_by_one(site)
}

/// The servers fail together, and each returns before the next one.
pub(super) fn late_peers(site: &mut Site) -> Option<Duration> {
    site.form();
    site.power_off(&ALL);
    boot_one_by_one(site)
}

/// The servers leave one after another with `rejoin_after_leave`, and return in the same order.
///
/// The last one has then forgotten the others, as after a recovery without them, so guards alone must not join them.
pub(super) fn left_in_turn(site: &mut Site) -> Option<Duration> {
    rejoin_after_leave(site);
    site.form();
    for (at, name) in ALL.into_iter().enumerate() {
        site.stop_guard(name);
        site.cluster[name].leave();
        let others = &ALL[at + 1..];
        for other in others {
            site.cluster[other].wait_alive(Pool::Lan, others);
            wait_until("it is no voter", || site.cluster[other].voters().len() == others.len());
            // A guard that stops before it has seen the leave takes it for a failure.
            if site.mode != Mode::RetryJoin {
                site.wait_for_metric(other, "members", |members| members == others.len() as u64);
            }
        }
    }
    let time = boot_one_by_one(site);
    if site.mode == Mode::Guard {
        for name in ["s1", "s2"] {
            site.wait_for_line(name, 0, |line| line.contains("a recovery may have left it out"));
        }
        site.cluster.assert_serves(&["s3"]);
    }
    time
}

/// Autopilot removes `s3`. It returns with all its files, but before its network.
pub(super) fn removed_returns(site: &mut Site) -> Option<Duration> {
    restart_removed_s3(site, |_| {})?;
    // Only its own guard can know that the machine is still the same.
    site.estrange("s3");
    site.network.as_ref()?.set_links("up");
    let time = site.servers_serve(&ALL, Instant::now());
    if site.mode == Mode::Guard {
        site.guard("s3").wait_for(": joined ");
    }
    // The other guards may have refused s3 before its own has joined it.
    site.assert_alerts(&[]);
    time
}

/// `s3` is terminated, and its successor gets its address. Then a guard restarts.
pub(super) fn address_reused(site: &mut Site) -> Option<Duration> {
    const SERVERS: [&str; 3] = ["s1", "s2", "s4"];
    site.form();
    site.power_off(&["s3"]);
    site.cluster.wait_for_removal("s3", &ALL[..2]);
    site.add_server("s4", ALL.len());
    site.cluster["s4"].addr = site.cluster["s3"].addr.clone();
    let since = Instant::now();
    site.start_agents(&["s4"]);
    site.join("s4", "s1");
    site.start_guard("s4");
    let time = site.servers_serve(&SERVERS, since);
    site.stop_guard("s1");
    let before = site.guard_log("s1").len();
    site.start_guard("s1");
    let refuses = || site.guard_log("s1")[before..].contains("not joined");
    assert!(!holds_within(FIRST_QUESTIONS, refuses), "the guard refuses the successor");
    site.assert_alerts(&[]);
    time
}

/// Lets autopilot remove `s3`, changes its files, and boots it while its link is down.
pub(super) fn restart_removed_s3(site: &mut Site, change: impl Fn(&Site)) -> Option<()> {
    form_in_two_networks(site, &["s3"])?;
    // After a crash, the snapshot of so young an agent may name no other node, and counts as lost.
    site.stop_guard("s3");
    site.cluster.stop(&["s3"]);
    site.enter("s1");
    wait_for_removal_of_s3(site);
    change(site);
    site.network.as_ref()?.set_links("down");
    site.boot(&["s3"]);
    site.cluster["s3"].daemon().wait_for_rejoins(site.product.choose(2, 1));
    Some(())
}

pub(super) fn lost_snapshots(site: &mut Site) -> Option<Duration> {
    site.form();
    site.power_off(&ALL);
    site.lose_snapshots(&ALL);
    let since = Instant::now();
    site.boot(&ALL);
    site.servers_serve(&ALL, since)
}

/// The guards are installed on the islands that a staggered outage has left.
///
/// Autopilot has removed `s1`, and no record shows what happened to it since. So the time is that of the other two.
pub(super) fn first_start_staggered(site: &mut Site) -> Option<Duration> {
    site.form_without_guards();
    fail_one_by_one(site);
    use_recovery_token(site);
    site.start_agents(&["s1"]);
    site.start_agents(&["s2"]);
    let since = Instant::now();
    site.start_agents(&["s3"]);
    site.separate(&["s1"], &ALL[1..]);
    let time = install_guards(site, &ALL[1..], since);
    if site.mode == Mode::Guard {
        site.wait_for_refusal("s1", &ALL[1..]);
        // Without a leader, s1 would refuse the token of the test.
        site.join("s2", "s1");
    }
    site.cluster.assert_serves(&ALL);
    time
}

/// The guards are installed on servers without snapshots, so only Raft knows the others.
pub(super) fn first_start_lost(site: &mut Site) -> Option<Duration> {
    site.form_without_guards();
    site.power_off(&ALL);
    site.lose_snapshots(&ALL);
    use_recovery_token(site);
    let since = Instant::now();
    site.start_agents(&ALL);
    install_guards(site, &ALL, since)
}

/// All servers boot while the link of `s3` is down.
pub(super) fn late_network(site: &mut Site) -> Option<Duration> {
    form_in_two_networks(site, &["s3"])?;
    site.power_off(&ALL);
    site.network.as_ref()?.set_links("down");
    site.boot(&ALL);
    for name in ALL {
        site.cluster[name].daemon().wait_for_rejoins(1);
    }
    site.enter("s1");
    site.cluster.assert_serves(&["s1", "s2"]);
    site.network.as_ref()?.set_links("up");
    site.servers_serve(&ALL, Instant::now())
}

/// `s3` is cut off until it has forgotten the others. Nomad does that only after 72 hours.
pub(super) fn long_partition(site: &mut Site) -> Option<Duration> {
    site.cluster.configure(&json!({ "reconnect_timeout": "5s" }));
    form_in_two_networks(site, &["s3"])?;
    site.network.as_ref()?.halves.cut().unwrap();
    site.enter("s3");
    let s3 = site.cluster["s3"].daemon();
    for name in ["s1", "s2"] {
        s3.wait_for_log(&format!("EventMemberFailed: {name} "));
    }
    let failed = Instant::now();
    for name in ["s1", "s2"] {
        s3.wait_for_log(&format!("EventMemberReap: {name}\n"));
    }
    wait_until("no side gossips with the other", || failed.elapsed() > LAST_GOSSIP);
    site.enter("s1");
    site.network.as_ref()?.halves.heal().unwrap();
    site.servers_serve(&ALL, Instant::now())
}

/// Gossip is encrypted while the guards keep running, and then the snapshots are lost.
pub(super) fn encrypted_later(site: &mut Site) -> Option<Duration> {
    site.form();
    site.cluster.encrypt();
    site.cluster.stop(&ALL);
    site.start_agents(&ALL);
    site.cluster.assert_serves(&ALL);
    crash_and_lose_snapshots(site)
}

/// The outage comes in the first stage of Consul's way to encryption: the agents have the key, and do not use it yet.
pub(super) fn half_encrypted(site: &mut Site) -> Option<Duration> {
    site.form();
    site.cluster.encrypt();
    site.cluster
        .configure(&json!({ "encrypt_verify_incoming": false, "encrypt_verify_outgoing": false }));
    crash_and_lose_snapshots(site)
}

/// After an outage, `s1` returns first and sees only a new server of another region.
pub(super) fn other_region(site: &mut Site) -> Option<Duration> {
    site.form();
    site.power_off(&ALL);
    site.lose_snapshots(&ALL);
    site.add_server("x1", 1);
    site.cluster["x1"].configure(&json!({ "region": "other" }));
    site.start_agents(&["s1", "x1"]);
    site.cluster["x1"].wait_join(&site.cluster["s1"]);
    site.start_guard("s1");
    let since = Instant::now();
    // They have no guards, so that only that of `s1` can end the outage.
    site.start_agents(&["s2", "s3"]);
    site.servers_serve(&ALL, since)
}

pub(super) fn rejoin_after_leave(site: &mut Site) {
    let setting = json!({ "rejoin_after_leave": true });
    site.cluster.agents.iter_mut().for_each(|agent| agent.configure_server(&setting));
}

/// Waits until autopilot has removed the stopped `s3`, and the others no longer send it gossip.
pub(super) fn wait_for_removal_of_s3(site: &Site) {
    site.cluster.wait_for_removal("s3", &ALL[..2]);
    wait_for_last_messages(site);
}

/// Waits until the cluster has sent its last messages to a server that was just removed.
pub(super) fn wait_for_last_messages(site: &Site) {
    let (removed, time) = (Instant::now(), site.product.choose(LAST_GOSSIP, LAST_GOSSIP_OF_NOMAD));
    assert!(holds_within(2 * time, || removed.elapsed() > time));
}

/// Only the agents crash; the guards keep running.
fn crash_and_lose_snapshots(site: &mut Site) -> Option<Duration> {
    site.cluster.kill(&ALL);
    site.lose_snapshots(&ALL);
    let since = Instant::now();
    site.start_agents(&ALL);
    site.servers_serve(&ALL, since)
}

/// Ends each server after it has seen the previous one fail. A clean stop lets Serf write that to its snapshot.
fn fail_one_by_one(site: &mut Site) {
    for (at, name) in ALL.into_iter().enumerate() {
        site.stop_guard(name);
        site.cluster.stop(&[name]);
        let line = format!("EventMemberFailed: {} ", gossip_name(&site.cluster[name]));
        let has_noticed = |other: &&str| {
            let other = &site.cluster[other];
            // Autopilot removes the first server, and has no quorum for the second.
            other.daemon().log_text().contains(&line) && (at > 0 || other.voters().len() == 2)
        };
        // Nomad needs 40 seconds on an idle machine.
        let have_noticed = holds_within(3 * TIMEOUT, || ALL[at + 1..].iter().all(has_noticed));
        assert!(have_noticed, "the others see {name} fail");
    }
}

fn boot_one_by_one(site: &mut Site) -> Option<Duration> {
    for name in ["s1", "s2"] {
        site.boot(&[name]);
        site.cluster[name].daemon().wait_for_rejoins(1);
    }
    let since = Instant::now();
    site.boot(&["s3"]);
    site.servers_serve(&ALL, since)
}

/// Gives the guards of Consul a recovery token, which can read neither the catalog nor Raft's configuration.
fn use_recovery_token(site: &mut Site) {
    if site.product == Product::Consul {
        let token = test_support::token(2);
        site.cluster.configure(&json!({ "acl": { "tokens": { "agent_master": token } } }));
        site.cluster.write("token", &token);
    }
}

fn install_guards(site: &mut Site, voters: &[&str], since: Instant) -> Option<Duration> {
    for name in ALL {
        site.start_guard(name);
    }
    site.servers_serve(voters, since)
}

/// Forms the cluster with these agents in a network of their own. Returns `None` if the scenario is skipped.
///
/// New servers get an address, and stay off.
pub(super) fn form_in_two_networks(site: &mut Site, apart: &'static [&'static str]) -> Option<()> {
    let network = Network::new(&site.cluster, apart);
    site.network = Some(site.or_skip(network)?);
    let names = site.cluster.names();
    let names: Vec<_> =
        names.iter().map(String::as_str).filter(|name| !NEW.contains(name)).collect();
    site.start_agents(&names);
    site.cluster.connect(&names);
    site.write_token();
    for name in &names {
        site.start_guard(name);
    }
    site.wait_for_guards();
    Some(())
}
