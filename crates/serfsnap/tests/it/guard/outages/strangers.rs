//! Outages after which a known address leads to another cluster, which has the same gossip key.

use std::fs;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use test_support::{Pool, holds_within, wait_until};

use super::Site;
use super::servers::{ALL, LAST_GOSSIP};
use crate::common::guard::alive_on_record;

const OURS: [&str; 2] = ["s1", "s2"];
/// How long the clusters must stay apart after ours serves. Guards ask each missing node several times in it.
const WATCH: Duration = Duration::from_secs(15);

/// A server of another cluster has the name and the address of `s3`.
pub(super) fn address_taken(site: &mut Site) -> Option<Duration> {
    site.form();
    site.power_off(&ALL);
    site.lose_snapshots(&ALL);
    site.add_server("x1", 1);
    site.cluster["x1"].addr = site.cluster["s3"].addr.clone();
    "s3".clone_into(&mut site.cluster["x1"].node_name);
    change_raft_port(site, "x1");
    site.start_agents(&["x1"]);
    site.estrange("x1");
    let since = Instant::now();
    site.boot(&OURS);
    watch(site, |site| site.servers_serve(&OURS, since))
}

/// `s3` has moved into another cluster with its id, its address and the record of its guard.
pub(super) fn server_moved(site: &mut Site) -> Option<Duration> {
    site.form();
    site.power_off(&ALL);
    site.lose_snapshots(&ALL);
    move_s3(site);
    let since = Instant::now();
    site.boot(&OURS);
    watch(site, |site| site.servers_serve(&OURS, since))
}

/// `s3` has moved into another cluster while the client was down, and the other servers run.
pub(super) fn server_moved_client(site: &mut Site) -> Option<Duration> {
    remove_s3_unseen_by_client(site);
    let removed = Instant::now();
    wait_until("the servers no longer gossip with s3", || removed.elapsed() > LAST_GOSSIP);
    move_s3(site);
    let since = Instant::now();
    site.boot(&["c1"]);
    watch(site, |site| site.client_serves(since))
}

/// As [`server_moved_client`], but the other servers have restarted, and so no longer list the client.
///
/// The client then looks like one that was [reset for another cluster](super::lookalikes::unseen_move).
pub(super) fn forgotten_client(site: &mut Site) -> Option<Duration> {
    remove_s3_unseen_by_client(site);
    for name in OURS {
        wait_until("the guard has seen the client fail", || {
            !alive_on_record(&site.cluster[name].dir).contains("c1")
        });
    }
    site.power_off(&OURS);
    site.lose_snapshots(&OURS);
    site.boot(&OURS);
    site.join("s1", "s2");
    site.cluster.assert_serves(&OURS);
    move_s3(site);
    site.separate(&OURS, &["c1"]);
    site.boot(&["c1"]);
    site.wait_for_refusal("c1", &["s3"]);
    site.wait_for_refusal("c1", &OURS);
    site.wait_for_refusal("s1", &["c1"]);
    site.join_refused_client(&OURS);
    let served = watch(site, |site| site.client_serves(Instant::now()));
    served.expect("a join by hand brings the client back");
    None
}

/// Lets `s3` leave while the client is down. Both lose their snapshots.
fn remove_s3_unseen_by_client(site: &mut Site) {
    site.form();
    site.power_off(&["c1"]);
    site.stop_guard("s3");
    site.cluster["s3"].leave();
    wait_until("s3 is removed", || site.cluster["s1"].voters().len() == OURS.len());
    site.lose_snapshots(&["s3", "c1"]);
}

fn move_s3(site: &mut Site) {
    site.add_server("x1", 1);
    fs::remove_dir_all(site.cluster["s3"].raft_dir()).unwrap();
    site.cluster["s3"].configure_retry_join(&Value::Null);
    change_raft_port(site, "s3");
    site.estrange("s3");
    site.start_agents(&["x1", "s3"]);
    site.cluster["s3"].wait_join(&site.cluster["x1"]);
    wait_until("s3 has a leader there", || site.cluster["s3"].leader().is_some());
    site.start_guard("s3");
}

/// Keeps our leader from replicating to the old address of `s3`, for which it needs no join.
fn change_raft_port(site: &mut Site, name: &str) {
    let ports = site.product.choose(json!({ "server": 8310 }), json!({ "rpc": 4657 }));
    site.cluster[name].configure(&json!({ "ports": ports }));
}

/// Measures the time until our cluster serves, and then whether the other one learns of our agents.
fn watch(site: &mut Site, serves: impl Fn(&Site) -> Option<Duration>) -> Option<Duration> {
    let is_merged = |site: &Site| {
        let members = site.cluster["x1"].members(Pool::Lan);
        members.iter().any(|(name, _)| !["s3", "x1"].contains(&name.as_str()))
    };
    let time = if is_merged(site) { None } else { serves(site) };
    site.is_merged = holds_within(WATCH, || is_merged(site));
    time
}
