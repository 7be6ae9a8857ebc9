//! Partitions of days or weeks, with the default settings of agents and guards.
//!
//! The clocks of the guards are moved ahead. The agents restart instead, which lets them forget the other side, too.

use std::fs::File;
use std::time::{Duration, Instant, SystemTime};

use serde_json::json;
use test_support::{Pool, Product, command, has_programs, wait_until};

use super::Site;
use super::lookalikes::return_without_log;
use super::network::Network;
use super::servers::ALL;
use super::site::MISSES_DATACENTER;

/// The client is cut off from the servers.
pub(super) fn client_in_lan(site: &mut Site, hours: u64) -> Option<Duration> {
    const SIDES: [&[&str]; 2] = [&ALL, &["c1"]];
    form_lan(site, SIDES)?;
    site.network.as_ref()?.set_links("down");
    forget_each_other(site, SIDES);
    move_clocks_ahead(site, hours);
    site.network.as_ref()?.set_links("up");
    let time = site.client_serves(Instant::now());
    site.assert_alerts(&[]);
    time
}

/// `s3` and the client are cut off until the others have forgotten them. A recovery without `s3` would look the same.
pub(super) fn server_in_lan(site: &mut Site, hours: u64) -> Option<Duration> {
    const SIDES: [&[&str]; 2] = [&["s1", "s2"], &["c1", "s3"]];
    form_lan(site, SIDES)?;
    site.network.as_ref()?.halves.cut().unwrap();
    site.enter("s1");
    site.cluster.wait_for_removal("s3", SIDES[0]);
    // Without a link, a connection fails at once.
    site.network.as_ref()?.set_links("down");
    site.network.as_ref()?.halves.heal().unwrap();
    forget_each_other(site, SIDES);
    // A guard gives a server up only after it has seen a leader for a day. Its first round may have begun without one.
    site.enter("s1");
    for name in SIDES[0] {
        wait_until("the server knows a leader", || site.cluster[name].put("probe", ""));
    }
    for hours in [1, 2, hours] {
        move_clocks_ahead(site, hours);
    }
    SIDES[0].iter().for_each(|name| site.wait_for_metric(name, "missing", |missing| missing == 0));
    site.network.as_ref()?.set_links("up");
    site.wait_for_line("s3", 0, |line| line.contains("a recovery may have left it out"));
    return_without_log(site);
    site.client_serves(Instant::now()).expect("the client returns");
    None
}

fn form_lan(site: &mut Site, sides: [&'static [&'static str]; 2]) -> Option<()> {
    let names = sides.concat();
    connect_networks(site, sides[1])?;
    site.start_agents(&names);
    site.cluster.connect(&names);
    start_guards(site, &[]);
    Some(())
}

/// Two datacenters or regions of two servers each are cut off from each other.
pub(super) fn in_wan(site: &mut Site, hours: u64) -> Option<Duration> {
    const SIDES: [&[&str]; 2] = [&["s1", "s2"], &["x1", "x2"]];
    let (setting, parameter) = site.product.choose(("datacenter", "dc"), ("region", "region"));
    for name in SIDES[1] {
        site.add_server(name, SIDES[1].len());
        site.cluster[name].configure(&json!({ setting: "far" }));
    }
    connect_networks(site, SIDES[1])?;
    for side in SIDES {
        site.start_agents(side);
        site.cluster.connect(side);
    }
    // Gossip about a single join may miss a server, which then waits a minute for a full exchange.
    for (near, far) in SIDES[0].iter().flat_map(|near| SIDES[1].iter().map(move |far| (near, far)))
    {
        if site.product == Product::Consul {
            site.cluster[far].run(&["join", "-wan", &site.cluster[near].addr]);
        } else {
            site.join(far, near);
        }
    }
    let pool = site.product.choose(Pool::Wan, Pool::Lan);
    let is_one_pool =
        |site: &Site| site.cluster.agents.iter().all(|agent| agent.alive(pool).len() == 4);
    wait_until("all servers are in one pool", || is_one_pool(site));
    start_guards(site, site.product.choose(&["--wan"], &[]));
    site.network.as_ref()?.set_links("down");
    forget_each_other(site, SIDES);
    move_clocks_ahead(site, hours);
    site.assert_alerts(
        &SIDES.concat().into_iter().map(|name| (name, MISSES_DATACENTER)).collect::<Vec<_>>(),
    );
    site.network.as_ref()?.set_links("up");
    let time = site.time(Instant::now(), || {
        is_one_pool(site)
            && site.cluster["s1"].put(&format!("after?{parameter}=far"), "the outage")
            && site.cluster["x2"].own_copy("after").is_some()
    })?;
    for side in SIDES {
        site.cluster.assert_serves(side);
    }
    site.assert_alerts(&[]);
    Some(time)
}

fn connect_networks(site: &mut Site, apart: &'static [&'static str]) -> Option<()> {
    site.or_skip(if has_programs(&["cc"]) { Ok(()) } else { Err("`cc` on the PATH".into()) })?;
    let network = Network::new(&site.cluster, apart);
    site.network = Some(site.or_skip(network)?);
    Some(())
}

/// Starts guards whose clocks follow the file `clock`.
fn start_guards(site: &mut Site, options: &[&str]) {
    let source = site.cluster.write("clock.c", include_str!("clock.c"));
    let library = format!("{source}.so");
    let built = command("cc").args(["-shared", "-fPIC", "-o", &library, &source, "-ldl"]).status();
    assert!(built.unwrap().success(), "cc builds the library");
    let clock = site.cluster.write("clock", "");
    // `LD_PRELOAD` is split at spaces, so the folder has its own variable.
    let folder = format!("LD_LIBRARY_PATH={}", site.cluster.root().display());
    let prefix = ["env", &folder, "LD_PRELOAD=clock.c.so", &format!("CLOCK_FILE={clock}")]
        .map(str::to_owned);
    for name in site.cluster.names() {
        site.start_guard_with(&name, &prefix, options);
    }
    site.wait_for_guards();
}

/// Restarts the agents of both sides, and waits until their guards miss the other side.
fn forget_each_other(site: &mut Site, sides: [&[&str]; 2]) {
    site.cluster.configure(&json!({ "leave_on_terminate": false }));
    // An agent that keeps running does not use its `retry_join` again.
    site.cluster.agents.iter_mut().for_each(|agent| agent.configure_retry_join(&json!(null)));
    for side in sides {
        site.cluster.stop(side);
        for name in side {
            site.start_agents(&[name]);
        }
    }
    for name in &site.guard_names() {
        site.wait_for_metric(name, "missing", |missing| missing > 0);
        let own = sides.iter().find(|side| side.contains(&name.as_str())).unwrap();
        site.wait_for_metric(name, "members", |members| members == own.len() as u64);
    }
}

/// Puts the clocks of the guards these hours ahead of the real time, and waits until each guard has asked its agent.
fn move_clocks_ahead(site: &Site, hours: u64) {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    // Writing the file anew would turn the clocks back for a moment.
    let clock = File::options().write(true).open(site.cluster.root().join("clock"));
    clock.unwrap().set_len(hours).unwrap();
    for name in &site.guard_names() {
        let is_later = |time| time > now + hours * 3600;
        site.wait_for_metric(name, "last_success_timestamp_seconds", is_later);
    }
}
