//! Outages after which a client of Consul must find the servers.

use std::fs::{self, File};
use std::process::Stdio;
use std::time::{Duration, Instant};

use serde_json::json;
use test_support::{KillOnDrop, Namespace, Pool, TIMEOUT, holds_within, wait_until};

use super::network::Network;
use super::servers::{ALL, LAST_GOSSIP, form_in_two_networks};
use super::{Mode, Site};
use crate::common::guard::alive_on_record;

pub(super) const NEW: [&str; 3] = ["n1", "n2", "n3"];
/// The name of the servers. For a name with a dot, Consul would ask a name server before `/etc/hosts`.
const DNS_NAME: &str = "servers";

/// This number of servers is replaced while the client is down. It returns without its snapshot.
pub(super) fn replaced(site: &mut Site, count: usize) -> Option<Duration> {
    site.form();
    site.power_off(&["c1"]);
    site.lose_snapshots(&["c1"]);
    replace(site, &ALL[..count], "s3");
    let since = Instant::now();
    site.boot(&["c1"]);
    site.client_serves(since)
}

/// The running client is cut off until it has forgotten all servers. Then the one that it saw last is replaced.
pub(super) fn cut_off(site: &mut Site) -> Option<Duration> {
    site.cluster.configure(&json!({ "reconnect_timeout": "5s" }));
    site.add_server(NEW[0], ALL.len());
    form_in_two_networks(site, &["c1"])?;
    site.network.as_ref()?.halves.cut().unwrap();
    let client = site.cluster["c1"].daemon();
    let is_reaped = |name| client.log_text().contains(&format!("EventMemberReap: {name}\n"));
    assert!(
        holds_within(3 * TIMEOUT, || ALL.iter().all(is_reaped)),
        "the client forgets the servers"
    );
    let (log, mut order) = (client.log_text(), ALL);
    order.sort_by_key(|name| log.find(&format!("EventMemberFailed: {name} ")));
    site.enter("s1");
    replace(site, &order[2..], order[0]);
    let replaced = Instant::now();
    wait_until("the servers no longer gossip with the client", || replaced.elapsed() > LAST_GOSSIP);
    site.network.as_ref()?.halves.heal().unwrap();
    site.client_serves(Instant::now())
}

/// All machines lose their power. The servers meet before their guards start, and the client boots before its network.
pub(super) fn power_cut(site: &mut Site) -> Option<Duration> {
    form_in_two_networks(site, &["c1"])?;
    wait_until("the snapshot of the client has a clock", || {
        site.cluster["s1"].ask("PUT", "/v1/event/fire/flush");
        let snapshot = fs::read_to_string(site.cluster["c1"].snapshot(Pool::Lan)).unwrap();
        snapshot
            .lines()
            .any(|line| line.starts_with("clock: ") && line != "clock: 0" && line != "clock: 1")
    });
    site.power_off(&["s1", "s2", "s3", "c1"]);
    site.network.as_ref()?.set_links("down");
    site.start_agents(&ALL);
    site.cluster.connect(&ALL);
    for name in ALL {
        site.start_guard(name);
        site.cluster[name].daemon().wait_for_rejoins(2);
    }
    site.start_agents(&["c1"]);
    site.cluster["c1"].daemon().wait_for_rejoins(1);
    site.network.as_ref()?.set_links("up");
    site.enter("s1");
    site.client_serves(Instant::now())
}

/// Replaces some servers one by one. The server `stays` is not among them.
fn replace(site: &mut Site, old: &[&str], stays: &str) {
    for (old, new) in old.iter().zip(NEW) {
        if !site.cluster.names().iter().any(|name| name == new) {
            site.add_server(new, ALL.len());
        }
        site.start_agents(&[new]);
        site.cluster[new].wait_join(&site.cluster[stays]);
        wait_until("the new server votes", || site.cluster[stays].voters().len() == ALL.len() + 1);
        site.stop_guard(old);
        site.cluster[old].leave();
        wait_until("the old server is removed", || site.cluster[stays].voters().len() == ALL.len());
    }
    let kept = ALL.into_iter().filter(|name| !old.contains(name));
    site.cluster.assert_serves(&kept.chain(NEW.into_iter().take(old.len())).collect::<Vec<_>>());
}

/// All servers are lost while the client runs. New ones get their data and their DNS name.
///
/// To the guard, that looks like [`blue_green`](super::lookalikes::blue_green).
pub(super) fn dns_name(site: &mut Site) -> Option<Duration> {
    let _client = behind_a_name(site, &[])?;
    site.separate(&["c1"], &NEW);
    replace_all(site);
    site.wait_for_refusal("c1", &NEW);
    site.cluster["c1"].wait_alive(Pool::Lan, &["c1"]);
    let printed = site.guard_log("c1");
    let command = |name: &&str| format!("`consul join {}`", site.cluster[name].gossip_addr());
    let named = NEW.into_iter().find(|name| printed.contains(&command(name)));
    site.join("c1", named.expect("the guard prints the command"));
    site.client_serves(Instant::now()).expect("a join by hand brings the client back");
    None
}

/// As [`dns_name`], with a guard that trusts the name.
pub(super) fn dns_name_trusted(site: &mut Site) -> Option<Duration> {
    let _client = behind_a_name(site, &["--trust-seeds"])?;
    replace_all(site);
    site.client_serves(Instant::now())
}

/// Forms a cluster whose client has a name for the servers in `retry_join` or `--seed`, and a guard with these options.
///
/// Returns the process of the client and its mounts, or `None` if the scenario is skipped.
pub(super) fn behind_a_name(site: &mut Site, options: &[&str]) -> Option<(KillOnDrop, Namespace)> {
    for name in NEW {
        site.add_server(name, NEW.len());
    }
    point_name_at(site, ALL);
    let hosts = site.cluster.root().join("hosts");
    let mounts = Namespace::with_mounts("mount --bind \"$0\" /etc/hosts", hosts.to_str().unwrap());
    let mounts = site.or_skip(mounts)?;
    // In a network of its own, no lookup can reach a name server.
    let network = Network::new(&site.cluster, &[]);
    site.network = Some(site.or_skip(network)?);
    form_servers(site, ALL);
    site.write_token();
    let mut options = options.to_vec();
    if site.mode == Mode::Guard {
        options.extend(["--seed", DNS_NAME]);
    } else {
        site.cluster["c1"].configure(&json!({ "retry_join": [DNS_NAME] }));
    }
    let client = start_client(site, &mounts);
    site.join("c1", "s1");
    site.cluster["c1"].wait_alive(Pool::Lan, &["c1", "s1", "s2", "s3"]);
    site.start_guard_with("c1", &mounts.prefix(), &options);
    site.wait_for_guards();
    Some((client, mounts))
}

pub(super) fn point_name_at(site: &Site, names: [&str; 3]) {
    let lines = names.map(|name| format!("{} {DNS_NAME}\n", site.cluster[name].addr));
    fs::write(site.cluster.root().join("hosts"), lines.concat()).unwrap();
}

/// The client leaves at its stop and starts again, while its guard keeps running.
pub(super) fn restart(site: &mut Site, rejoin_after_leave: bool) -> Option<Duration> {
    site.cluster["c1"].configure(&json!({ "rejoin_after_leave": rejoin_after_leave }));
    site.form();
    leave_and_start(site);
    return_server(site)
}

/// The guard stops before the client leaves, and starts after it.
pub(super) fn reboot(site: &mut Site, rejoin_after_leave: bool) -> Option<Duration> {
    site.cluster["c1"].configure(&json!({ "rejoin_after_leave": rejoin_after_leave }));
    site.form();
    site.stop_guard("c1");
    leave_and_start(site);
    site.start_guard("c1");
    return_server(site)
}

/// Restarts the client while the server is down, so that its only attempt to rejoin fails.
fn leave_and_start(site: &mut Site) {
    site.cluster["c1"].leave();
    site.cluster["s1"].wait_alive(Pool::Lan, &["s1"]);
    wait_until("the guard of the server has seen the leave", || {
        !alive_on_record(&site.cluster["s1"].dir).contains("c1")
    });
    site.stop_guard("s1");
    site.cluster.stop(&["s1"]);
    site.start_agents(&["c1"]);
}

fn return_server(site: &mut Site) -> Option<Duration> {
    let since = Instant::now();
    site.boot(&["s1"]);
    site.client_serves(since)
}

fn replace_all(site: &mut Site) {
    site.power_off(&ALL);
    form_servers(site, NEW);
    point_name_at(site, NEW);
}

pub(super) fn form_servers(site: &mut Site, names: [&str; 3]) {
    site.start_agents(&names);
    site.enter("c1");
    site.cluster.connect(&names);
}

/// Starts the client with the mounts of a namespace.
fn start_client(site: &Site, mounts: &Namespace) -> KillOnDrop {
    let client = &site.cluster["c1"];
    let file = client.dir.join("etc/consul.json");
    fs::write(&file, client.configuration().to_string()).unwrap();
    let (prefix, log) = (mounts.prefix(), File::create(client.log()).unwrap());
    let mut command = test_support::command(&prefix[0]);
    command.args(&prefix[1..]);
    command.args(["setpriv", "--pdeathsig", "KILL", "consul", "agent", "-config-file"]).arg(file);
    command.stdin(Stdio::null()).stderr(log.try_clone().unwrap()).stdout(log);
    KillOnDrop(command.spawn().unwrap())
}
