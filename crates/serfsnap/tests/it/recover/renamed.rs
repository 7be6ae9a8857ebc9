//! Servers that have run under new names or at other addresses, on files. The outages `redeployed` have real agents.

mod ageing;
mod compacted;
mod histories;
mod second_moves;
mod site;

use std::fs;

use serde_json::json;
use test_support::fleet::Fleet;

use self::site::{Site, configure_host_name, flags_of, host, named};
use crate::common::offers::offered;
use crate::common::{append, check_in, copy_directory, corpus, run_in, stderr, stdout};

fn map(moves: &[(usize, usize)]) -> String {
    let flags = moves.iter().map(|(old, new)| format!("--map={}={}", host(*old), host(*new)));
    flags.collect::<Vec<_>>().join(" ")
}

fn redeployed(starts: usize) -> Site {
    let mut site = Site::new(3);
    (0..starts).for_each(|_| site.run(named("task", &[4, 5, 6])));
    site
}

#[test]
fn the_name_of_the_host_or_of_the_configuration_shows_who_a_server_is() {
    for starts in 1..=3 {
        let mut site = redeployed(starts);
        site.use_own_hosts();
        assert_eq!(site.places(""), Ok(site.now.clone()));
        let hosts = [(0, "task-0"), (1, "task-1"), (2, "task-2")];
        site.use_facts(&hosts, |facts| {
            configure_host_name(facts);
            facts["host"] = json!("one-machine");
        });
        assert_eq!(site.places(""), Ok(site.now.clone()));
        // The host name is enough, also if the log does not show the order of the names.
        site.use_facts(&hosts, |facts| {
            facts["details"]["gossip"].as_object_mut().unwrap().remove("arrivals");
        });
        assert_eq!(site.places(""), Ok(site.now.clone()));
    }
}

#[test]
fn a_configured_name_needs_no_question_whichever_old_name_is_gossiped_first() {
    for first in 0..3 {
        let mut site = Site::new(3);
        let (mut old, new) = (site.now.clone(), named("task", &[4, 5, 6]));
        old.rotate_left(first);
        for at in 0..3 {
            site.record(at, &[&new[at..=at], &old, &new[..at], &new[at + 1..]].concat());
        }
        site.use_facts(&[(0, "task-0"), (1, "task-1"), (2, "task-2")], configure_host_name);
        assert_eq!(site.places(""), Ok(new), "{}", site.snapshots());
    }
}

/// Real servers of Nomad have recorded these orders, while the server `far` of another region gossiped their old names.
#[test]
fn an_old_address_in_raft_does_not_overrule_a_configured_name() {
    let root = tempfile::tempdir().unwrap();
    let line = |word: &str| match word.split_at(word.len() - 1) {
        ("s", number) => format!("alive: {word}.global 10.0.1.1{number}:4648\n"),
        ("task", number) => format!("alive: {word}.global 10.0.1.2{number}:4648\n"),
        _ => format!("alive: {word}.eu 10.0.9.11:4648\nclock: 4\n"),
    };
    for (name, order) in [
        ("s1", "far task1 s2 far s3 s1 task2 task3"),
        ("s2", "far task2 s3 task1 s2 s1 far task3"),
        ("s3", "far task3 task2 task1 s2 s1 far s3"),
    ] {
        let own = root.path().join(name);
        copy_directory(&corpus("nomad-servers").join(name), &own);
        append(&own.join("server/serf/snapshot"), &order.split(' ').map(line).collect::<String>());
        let config = json!({ "name": name.replace('s', "task"), "data_dir": own });
        fs::write(own.with_extension("json"), config.to_string()).unwrap();
    }
    let doctor = "doctor --config s1.json --config s2.json --config s3.json s1 s2 s3";
    let text = stdout(&run_in(&root, doctor));
    for number in 1..=3 {
        assert!(text.contains(&format!("task{number}.global  10.0.1.2{number}:4647")), "{text}");
    }
}

#[test]
fn the_name_of_the_host_shows_the_return_to_an_old_name() {
    let mut site = redeployed(2);
    site.run(named("node", &[1, 2, 3]));
    assert!(site.plan("")["fill_in"].is_string());
    site.use_own_hosts();
    assert_eq!(site.places(""), Ok(site.now.clone()));
}

#[test]
fn without_a_name_doctor_asks_for_the_whole_map() {
    for starts in 1..=3 {
        let site = redeployed(starts);
        let plan = site.plan("");
        assert_eq!(
            [&plan["verdict"], &plan["offers"], &plan["moves"]],
            [&json!("unknown"), &json!([]), &json!([])]
        );
        assert_eq!(plan["agents"][1]["raft_address"], "10.1.0.2:8300");
        let unfilled = plan["fill_in"].as_str().unwrap().strip_prefix("serfsnap ").unwrap();
        let pasted = run_in(site.path(), &unfilled.replace(['\'', '"'], ""));
        assert!(
            pasted.status.code() == Some(2) && stderr(&pasted).contains("is not an IP address")
        );
        assert!(site.places(&map(&[(1, 4), (2, 5)])).is_err());
        assert_eq!(site.places(&map(&[(1, 4), (2, 5), (3, 6)])), Ok(site.now.clone()));
        assert_eq!(site.hosts(&map(&[(1, 6), (2, 2), (3, 9)])), Ok(vec![6, 2, 9]));
    }
}

#[test]
fn raft_shows_who_a_server_is_once_a_leader_has_corrected_its_address() {
    for starts in 1..=3 {
        let mut site = redeployed(starts);
        site.heal();
        assert_eq!(site.places(""), Ok(site.now.clone()));
        site.inputs = "node-1".into();
        assert_eq!(site.places("--lost 10.1.0.4 --lost 10.1.0.6"), Ok(site.now[1..2].to_vec()));
    }
}

#[test]
fn an_old_name_of_the_host_does_not_overrule_a_move_in_raft() {
    let mut site = redeployed(1);
    site.heal();
    site.use_facts(&[(0, "node-0"), (1, "node-1"), (2, "node-2")], |_| {});
    assert_eq!(site.places(""), Ok(site.now.clone()));
    site.use_facts(&[(0, "node-0"), (1, "node-1")], |_| {});
    assert_eq!(site.places("--lost 10.1.0.6"), Ok(site.now[..2].to_vec()));
}

#[test]
fn a_log_without_an_owner_belongs_to_the_last_node_at_the_address_in_raft() {
    let mut site = Site::new(3);
    site.run(named("task", &[2, 3, 1]));
    site.heal();
    append(&site.path().join("node-0/serf/local.snapshot"), "alive: task-0 10.1.0.2:8301\n");
    site.record(0, &[1, 2, 1].map(|at| site.now[at].clone()));
    assert!(stdout(&run_in(site.path(), "facts node-0")).contains(r#""gossip":{"owner":null"#));
    assert_eq!(site.places(""), Ok(site.now.clone()));
}

#[test]
fn the_only_server_is_not_said_to_serve_at_its_old_address() {
    let mut site = Site::new(1);
    site.run(named("task", &[4]));
    site.run(named("next", &[5]));
    assert!(site.plan("")["fill_in"].is_string());
    site.use_own_hosts();
    assert_eq!(site.plan("")["moves"], json!(["10.1.0.1=10.1.0.5"]));
}

#[test]
fn further_servers_clients_and_copies_are_no_reason_for_doubt() {
    let mut site = Site::new(3);
    let old = site.now.clone();
    for at in 0..3 {
        site.record(at, &named("fourth", &[4]));
        let clients: String = [at, 3 + at, 6]
            .map(|it| format!("alive: client-{it} 10.1.1.{it}:8301\nclock: 8\n"))
            .concat();
        append(&site.path().join(format!("node-{at}/serf/local.snapshot")), &clients);
        let remote = format!("alive: far-{at}.dc2 10.2.0.{at}:8302\n");
        append(&site.path().join(format!("node-{at}/serf/remote.snapshot")), &remote);
    }
    assert_eq!((site.places(""), &site.plan("")["verdict"]), (Ok(old.clone()), &json!("serves")));
    for machine in ["node-1", "client-6", "fourth-0"] {
        site.use_facts(&[(0, machine), (1, machine), (2, machine)], |_| {});
        assert_eq!(site.places(""), Ok(old.clone()), "{machine}");
    }
    for machine in ["node-1", "client-6"] {
        site.use_facts(&[(0, machine)], |_| {});
        assert_eq!(site.places("--lost node-1,node-2"), Ok(old[..1].to_vec()), "{machine}");
    }
}

#[test]
fn a_copied_node_id_is_no_reason_for_doubt() {
    let site = Site::new(3);
    fs::write(site.path().join("node-1/node-id"), site.id_of(0)).unwrap();
    assert_eq!(site.places(""), Ok(site.now.clone()));
    assert_eq!(site.plan("")["steps"][0]["id"], site.id_of(1));
}

#[test]
fn servers_that_ran_elsewhere_may_stay_or_return() {
    for ran in [[4, 5], [2, 1], [2, 4]] {
        for (answer, hosts) in [ran, [1, 2]].iter().enumerate() {
            let mut site = Site::new(2);
            site.run(named("node", &ran));
            let output = site.doctor("");
            let places =
                format!(": node-0 at {} and node-1 at {}\n", host(hosts[0]), host(hosts[1]));
            let case =
                ["If they stay where they last ran", "If they return to their addresses in Raft"]
                    [answer];
            assert!(output.contains(&format!("{case}{places}")), "{output}");
            site.recover(&flags_of(&offered(&output)[answer]), hosts);
        }
    }
}

#[test]
fn a_plan_that_keeps_servers_where_they_last_ran_names_the_way_back() {
    let mut site = Site::new(3);
    site.run(named("node", &[4, 5, 6]));
    assert_eq!(site.hosts(""), Ok(vec![4, 5, 6]));
    let warning = site.plan("")["warnings"][0].to_string();
    assert!(warning.contains("if they return to their addresses in Raft: node-0 at 10.1.0.1"));
    site.recover(warning.split('`').nth(1).unwrap(), &[1, 2, 3]);
}

#[test]
fn a_map_from_the_last_run_is_carried_out_once() {
    for new in [[7, 8, 9], [1, 2, 3]] {
        let mut site = Site::new(3);
        site.run(named("node", &[2, 3, 1]));
        let flags = site.answers(&map(&[(2, new[0]), (3, new[1]), (1, new[2])]), &new);
        site.recover(&flags, &new);
        let directories = site.inputs.clone();
        site.use_own_hosts();
        assert_eq!(site.hosts(&flags), Ok(new.to_vec()));
        if new == [7, 8, 9] {
            site.run(named("node", &new));
            check_in(
                site.path(),
                &format!("doctor {flags} {directories}"),
                2,
                &["would now move it on"],
            );
        }
    }
}

#[test]
fn a_server_whose_log_needs_no_edit_keeps_the_name_that_the_map_has_shown() {
    let mut site = Site::new(3);
    site.now = named("task", &[3, 1, 2]);
    let [first, second, third] = [0, 1, 2].map(|at| site.now[at].clone());
    site.record(0, &[first.clone(), third.clone()]);
    site.record(1, &[second]);
    site.record(2, &[third, first]);
    let flags = format!("--lost node-0 --lost node-2 {}", map(&[(1, 3), (2, 1), (3, 2)]));
    for at in [0, 2] {
        fs::write(site.path().join(format!("node-{at}/raft/raft.db")), [1; 16384]).unwrap();
    }
    let flags = site.answers(&flags, &[3, 1, 2]);
    site.recover(&flags, &[3, 1, 2]);
    assert_eq!(site.places(&flags), Ok(site.now.clone()));
}

/// A kill can lose the lines of the peers. Then no snapshot shows that a new name has taken an address over.
#[test]
fn the_map_and_the_name_of_the_host_show_who_a_server_is_at_the_address_of_its_peer() {
    for (hosts, starts) in [(&[2, 1][..], 1), (&[2, 1], 2), (&[2, 3, 1], 1), (&[2, 3, 1], 2)] {
        let mut site = Site::new(hosts.len());
        let old = std::mem::replace(&mut site.now, named("task", hosts));
        for (at, (old, new)) in old.iter().zip(site.now.clone()).enumerate() {
            site.renew(at, at);
            site.record(at, std::slice::from_ref(old));
            (0..starts).for_each(|_| site.record(at, std::slice::from_ref(&new)));
        }
        site.use_own_hosts();
        let flags = map(&(1..).zip(hosts.iter().copied()).collect::<Vec<_>>());
        let places = site.places(&site.answers(&flags, hosts));
        assert_eq!(places, Ok(site.now.clone()), "{}", site.doctor(&flags));
    }
}

#[test]
fn the_only_log_forgets_the_old_name_at_its_address_if_emptied_servers_may_start_first() {
    let mut site = Site::new(3);
    site.run(named("task", &[2, 3, 1]));
    for at in [1, 2] {
        fs::write(site.path().join(format!("node-{at}/raft/raft.db")), [1; 16384]).unwrap();
    }
    let plan = site.plan(&site.answers("--any-order", &[2, 3, 1]));
    let mut steps = plan["steps"].as_array().unwrap().iter();
    assert!(
        steps
            .any(|step| step["agent"] == "node-0" && step["remove"] == json!(["node-0", "node-1"])),
        "{plan}"
    );
}

#[test]
fn an_exchange_stays_done_after_a_later_recovery_without_a_map() {
    let site = Site::new(2);
    let flags = site.answers(&map(&[(1, 2), (2, 1)]), &[2, 1]);
    site.recover(&flags, &[2, 1]);
    let mut applied = Site::new(2);
    applied.now = named("node", &[2, 1]);
    applied.heal();
    for at in 0..2 {
        let raft = |site: &Site, file: &str| site.path().join(format!("node-{at}/raft/{file}"));
        fs::copy(raft(&applied, "raft.db"), raft(&site, "raft.db")).unwrap();
        fs::write(raft(&site, "peers.json"), "left over").unwrap();
    }
    site.recover("", &[2, 1]);
    assert_eq!(site.hosts(&flags), Ok(vec![2, 1]));
}

#[test]
fn a_server_without_a_name_is_accepted_after_its_recovery() {
    let site = Site::new(2);
    fs::write(site.path().join("node-0/serf/local.snapshot"), "").unwrap();
    fs::write(site.path().join("node-1/serf/local.snapshot"), Fleet::alive(1)).unwrap();
    site.recover("", &[1, 2]);
}

#[test]
fn a_map_stays_valid_when_the_recovery_has_removed_its_old_addresses() {
    let mut site = Site::new(3);
    site.record(0, &[site.now[0].clone(), ("other".to_owned(), 8)]);
    site.recover(&map(&[(8, 9)]), &[1, 2, 3]);
    site.use_own_hosts();
    assert_eq!(site.hosts(&map(&[(8, 9)])), Ok(vec![1, 2, 3]));
}

#[test]
fn a_mistyped_or_reversed_chain_is_corrected_by_node_ids() {
    for (wrong, right) in [([2, 9, 3], [2, 4, 3]), ([3, 1, 2], [2, 3, 1])] {
        let site = Site::new(3);
        for hosts in [wrong, right] {
            let chain = map(&(1..).zip(hosts).collect::<Vec<_>>());
            site.recover(&site.answers(&chain, &hosts), &hosts);
        }
    }
}
