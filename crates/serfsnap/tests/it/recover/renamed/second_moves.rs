//! No map moves a server in a second run. A chain, such as an exchange, is refused with the same moves by node id.

use std::fs;

use serde_json::json;
use test_support::{Rng, in_parallel, rounds};

use super::map;
use super::site::{Site, flags_of, host, named};
use crate::common::check_in;
use crate::common::offers::offered_if;

/// The number of random moves with all rounds.
const HISTORIES: u16 = 60;

/// Lets the servers run at these hosts. An agent deletes its `peers.json` at the start.
fn run_at(site: &mut Site, hosts: &[usize]) {
    site.run(named("node", hosts));
    for at in 0..hosts.len() {
        let peers = site.path().join(format!("node-{at}/raft/peers.json"));
        if peers.exists() {
            fs::remove_file(peers).unwrap();
        }
    }
}

/// Leaves no trace of the last move: neither in Raft, nor in the gossip snapshots, nor in an undo folder.
fn forget(site: &mut Site) {
    site.heal_and_keep(0);
    for at in 0..site.now.len() {
        site.renew(at, at);
        let undo = site.path().join(format!("node-{at}/serfsnap-recover"));
        if undo.exists() {
            fs::remove_dir_all(undo).unwrap();
        }
    }
    site.run(site.now.clone());
}

/// Checks that a map is refused before any write, and returns the flags of the offer for these hosts.
#[track_caller]
fn answer(site: &Site, flags: &str, hosts: &[usize]) -> String {
    let before = site.snapshots();
    let recover = format!("recover --yes --assume-stopped {flags} {}", site.inputs);
    check_in(site.path(), &recover, 2, &["is also an old one"]);
    assert_eq!(site.snapshots(), before);
    let pasted = site.answers(flags, hosts);
    assert_eq!(site.hosts(&pasted).as_deref(), Ok(hosts), "{}", site.doctor(flags));
    pasted
}

#[test]
fn a_chain_is_refused_at_every_moment_and_its_offer_means_the_same_at_each() {
    for new in [[2, 1, 3], [2, 3, 1], [2, 3, 4], [7, 1, 2]] {
        let mut site = Site::new(3);
        let chain = map(&(1..).zip(new).filter(|(old, new)| old != new).collect::<Vec<_>>());
        let pasted = answer(&site, &chain, &new);
        site.recover(&pasted, &new);
        let moments: [&dyn Fn(&mut Site); 4] =
            [&|_| {}, &|site| run_at(site, &new), &Site::heal, &forget];
        for moment in moments {
            moment(&mut site);
            assert_eq!(site.hosts(&pasted), Ok(new.to_vec()));
            answer(&site, &chain, &new);
        }
    }
}

#[test]
fn an_exchange_back_needs_one_pasted_command() {
    let (mut site, exchange) = (Site::new(3), map(&[(1, 2), (2, 1)]));
    run_at(&mut site, &[2, 1, 3]);
    // Raft shows that the servers have moved, so a script that takes the first offer keeps them there.
    assert_eq!(site.plan(&exchange)["moves"][0], format!("{}={}", site.id_of(0), host(2)));
    answer(&site, &exchange, &[1, 2, 3]);
    site.heal();
    site.recover(&answer(&site, &exchange, &[1, 2, 3]), &[1, 2, 3]);
}

#[test]
fn a_chain_that_only_one_server_has_followed_begins_at_the_addresses_in_raft() {
    let site = Site::new(3);
    site.record(0, &named("node", &[2]));
    site.recover(&answer(&site, &map(&[(1, 2), (2, 3), (3, 1)]), &[2, 3, 1]), &[2, 3, 1]);
}

#[test]
fn a_chain_of_networks_or_in_a_file_is_refused_too() {
    let networks = "--map 10.1.0.0/30=10.1.0.4/30 --map 10.1.0.4/30=10.1.0.8/30";
    let within = "--map 10.1.0.0/30=10.1.0.4/30 --map 10.1.0.1=10.1.0.2";
    for (flags, new) in
        [(networks, [5, 6, 7]), (within, [2, 6, 7]), ("--map-file moves", [2, 1, 9])]
    {
        let site = Site::new(3);
        let moves = "old,new\n10.1.0.1,10.1.0.2\n10.1.0.2,10.1.0.1\n10.1.0.3,10.1.0.9\n";
        fs::write(site.path().join("moves"), moves).unwrap();
        site.recover(&answer(&site, flags, &new), &new);
    }
}

#[test]
fn configurations_with_exchanged_addresses_need_only_one_answer() {
    let site = Site::new(3);
    let flag = |(at, number)| {
        let settings = json!({ "server": true, "bind_addr": host(number) });
        fs::write(site.path().join(format!("{at}.json")), settings.to_string()).unwrap();
        format!("--config=node-{at}={at}.json")
    };
    let configs = [(0, 2), (1, 1), (2, 3)].map(flag).join(" ");
    let moves = site.plan(&configs)["moves"].clone();
    let flags =
        moves.as_array().unwrap().iter().map(|it| format!("--map={}", it.as_str().unwrap()));
    site.recover(&format!("{configs} {}", flags.collect::<Vec<_>>().join(" ")), &[2, 1, 3]);
}

#[test]
fn a_new_port_after_an_earlier_move_of_its_host_is_offered_by_name() {
    let mut site = Site::new(3);
    site.run(named("node", &[7, 2, 3]));
    site.heal();
    let flags = format!("--any-order {} --map={1}:8301={1}:8311", map(&[(1, 7)]), host(7));
    let offers = offered_if(&site.doctor(&flags), |(_, at)| at.ends_with(":8311"));
    site.recover(&flags_of(&offers[0]), &[7, 2, 3]);
    let alive = format!("alive: node-0 {}:8311\n", host(7));
    assert!(site.snapshots().contains(&alive), "{}", site.snapshots());
}

/// Whatever the operator has typed or pasted, it later gives a refusal or a plan that leaves each server where it is.
#[test]
fn no_random_map_moves_a_server_twice() {
    in_parallel(0..rounds(HISTORIES), 2, |seed| {
        let rng = &mut Rng::new(seed);
        let count = [1, 2, 3, 3, 5][rng.index(5)];
        let mut site = Site::new(count);
        let mut draw = || rng.shuffled((1..=count + 3).collect::<Vec<_>>())[..count].to_vec();
        let (last, new) = (draw(), draw());
        run_at(&mut site, &last);
        if rng.one_in(2) {
            site.heal();
        }
        let typed = map(&last.iter().copied().zip(new.iter().copied()).collect::<Vec<_>>());
        let pasted = site.answers(&typed, &new);
        // With Raft at other addresses than the last run, an entry can have two meanings, and the table shows the wrong one.
        if site.hosts(&pasted) != Ok(new.clone()) {
            assert_eq!(pasted, typed, "seed {seed}: {}", site.doctor(&typed));
            return;
        }
        site.recover(&pasted, &new);
        let moments: [&dyn Fn(&mut Site); 4] =
            [&|_| {}, &|site| run_at(site, &new), &Site::heal, &forget];
        for (moment, change) in moments.iter().enumerate() {
            change(&mut site);
            for flags in [&typed, &pasted] {
                let hosts = site.hosts(flags).unwrap_or_else(|_| new.clone());
                assert_eq!(hosts, new, "seed {seed}, moment {moment}: {last:?} {flags}");
            }
        }
    });
}
