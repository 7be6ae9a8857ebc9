//! Servers that have moved in a small cluster, or that have run at each other's addresses.

use super::*;

/// Lets the servers have run at these hosts, in the order of their numbers.
fn ran_at(outage: Outage, hosts: &'static [usize]) -> Outage {
    outage.with(ALL, move |facts| {
        for known in facts.gossip.alive.iter_mut().chain(&mut facts.gossip.owner) {
            known.address = node(hosts[known.name[1..].parse::<usize>().unwrap() - 1]).address;
        }
    })
}

#[track_caller]
fn check_hosts(outage: &Outage, hosts: &[usize]) {
    let plan = outage.plan();
    let found: Vec<_> = plan.agents.iter().map(|member| member.address.clone().unwrap()).collect();
    let hosts = hosts.iter().map(|host| format!("10.0.1.{host}:8300"));
    assert_eq!((plan.refusal, found), (None, hosts.collect()));
}

#[test]
fn a_leader_of_fewer_than_three_servers_gets_its_new_address() {
    for product in [Consul, Nomad] {
        for any_order in [false, true] {
            let outage = |size| cluster(product, size).any_order(any_order);
            outage(1).moved(&[1]).check("s1 peers=1");
            outage(2).moved(&[2]).check("s1 peers=12, s2 peers=12");
            ran_at(outage(1), &[7]).check("!confirm the moves");
        }
    }
    // The leader corrects the address of a follower.
    cluster(Consul, 2).with(&[2], ending(2, 40)).moved(&[2]).check("");
    let solo = cluster(Consul, 1).moved(&[1]);
    assert!(solo.plan().causes[0].text.ends_with("the peers.json is only a precaution"));
    let large = solo.with(&[1], |facts| facts.details.raft.last_chunk = Some(45));
    large.check("");
    large.check_warning("a peers.json would mend that, but is not safe");
}

#[test]
fn an_entry_that_has_moved_one_server_moves_no_other() {
    // The leader s1 has removed both others, and has added s2 at its new address.
    let corrected = |facts: &mut Facts| {
        let mut list = servers(&[1, 2]);
        list[1].address = "10.0.1.3:8300".into();
        log(facts).configurations.insert(0, Configuration { at: at(2, 51), servers: list });
        ending(2, 60)(facts);
    };
    let rotated = ran_at(cluster(Consul, 3), &[2, 3, 1]).with(&[1, 2], corrected).any_order(true);
    check_hosts(&rotated.clone().map(&[(1, 2)]), &[2, 3, 1]);
    check_hosts(&rotated.by_node(&[(1, 2), (2, 3), (3, 1)]), &[2, 3, 1]);
    // No file shows that s3 was at the address of s1, so this entry is a mistake.
    ran_at(cluster(Consul, 3), &[7, 2, 3]).map(&[(1, 7), (3, 7)]).check("!would both be at");
}

#[test]
fn servers_that_get_their_old_addresses_back_are_offered_that_map() {
    let back = ran_at(cluster(Nomad, 3), &[2, 1, 3]).with(ALL, |facts| {
        let own = facts.host[1..].parse().unwrap();
        config(facts).rpc_address = Some(servers(&[own]).remove(0).address);
    });
    let own = |host: &str| (host.to_owned(), host.to_owned());
    assert_eq!(back.plan().moves(), [own("10.0.1.1"), own("10.0.1.2")]);
    back.check("!correct a configuration that a flag overrides");
    let confirmed = back.map(&[(1, 1), (2, 2)]);
    check_hosts(&confirmed, ALL);
    confirmed.check("");
    confirmed.check_warning("if a flag keeps it at 10.0.1.2");
}

#[test]
fn a_server_without_an_id_does_not_get_that_of_the_one_whose_address_it_takes() {
    let shifted = ran_at(cluster(Consul, 3), &[1, 2, 7]).with(&[2], |facts| {
        facts.id = Some("?".into());
        config(facts).rpc_address = Some(servers(&[3]).remove(0).address);
    });
    assert_eq!(shifted.plan().agents[1].id, Some(servers(&[2]).remove(0).id));
}

#[test]
fn servers_that_last_ran_at_one_address_are_named_by_their_addresses_in_raft() {
    // While s1 was down, the others have got the lowest free addresses.
    for hosts in [&[1, 2, 1], &[1, 1, 2]] {
        let taken = ran_at(cluster(Consul, 3), hosts).any_order(true);
        taken.check("!Raft has s1 at 10.0.1.1, s2 at 10.0.1.2 and s3 at 10.0.1.3");
        check_hosts(&taken.clone().map(&[(1, 7), (2, 8), (3, 9)]), &[7, 8, 9]);
        check_hosts(&taken.clone().map(&[(1, 1), (2, 2), (3, 3)]), ALL);
        assert_eq!(taken.plan().open_moves()[1], (1, id(2)));
        // This entry could be meant for either server.
        taken.map(&[(1, 7)]).check("!would both be at");
    }
}

#[test]
fn an_exchange_that_renamed_servers_and_a_peers_file_have_followed_is_refused() {
    let followed = cluster(Nomad, 2).with(&[1, 2], |facts| {
        let own: usize = facts.host[1..].parse().unwrap();
        let new = Node { name: format!("t{own}"), ..node(3 - own) };
        facts.gossip.alive.push(new.clone());
        facts.details.gossip.successors = vec![new.name.clone()];
        (facts.details.gossip.arrivals, facts.gossip.owner) = (Some(vec![new.clone()]), Some(new));
        let mut snapshot = Snapshot::default();
        (snapshot.at, snapshot.servers, snapshot.servers_index) = (at(2, 50), servers(&[1, 2]), 1);
        (snapshot.servers[0].address, snapshot.servers[1].address) =
            ("10.0.1.2:8300".into(), "10.0.1.1:8300".into());
        log(facts).terms.clear();
        log(facts).configurations =
            vec![Configuration { at: snapshot.at, servers: snapshot.servers.clone() }];
        facts.details.raft.snapshot = Some(snapshot);
    });
    check_hosts(&followed, &[2, 1]);
    followed.map(&[(1, 2), (2, 1)]).check("!and moves that address, too");
}

#[test]
fn moves_that_a_leader_has_put_into_raft_are_not_carried_out_again() {
    let exchange: (&[usize], &[_], &[usize]) = (&[3, 2, 1], &[(1, 3), (3, 1)], ALL);
    let shift: (&[usize], &[_], &[usize]) = (&[2, 3, 4], &[(1, 2), (2, 3), (3, 4)], &[3, 4, 5]);
    for (hosts, map, next) in [exchange, shift] {
        let corrected = ran_at(cluster(Consul, 3), hosts).with(ALL, |facts| {
            let mut list = servers(ALL);
            for (server, host) in list.iter_mut().zip(hosts) {
                server.address = format!("10.0.1.{host}:8300");
            }
            log(facts).configurations.insert(0, Configuration { at: at(2, 49), servers: list });
        });
        check_hosts(&corrected, hosts);
        corrected.clone().map(map).check("!and moves that address, too");
        check_hosts(&corrected.by_node(&(1..).zip(next.iter().copied()).collect::<Vec<_>>()), next);
    }
}

#[test]
fn a_removed_server_whose_address_another_one_has_is_left_out() {
    let corrected = |facts: &mut Facts| {
        let mut list = servers(&[2, 3]);
        (list[0].address, list[1].address) = ("10.0.1.1:8300".into(), "10.0.1.2:8300".into());
        log(facts).configurations.insert(0, Configuration { at: at(2, 51), servers: list });
        ending(2, 60)(facts);
    };
    let shifted = ran_at(cluster(Consul, 3), &[1, 1, 2]).with(&[2, 3], corrected).any_order(true);
    shifted.check("!leave out the removed server, name its id with --lost");
    check_hosts(&shifted.without(&[1]).lost(&[&id(1)]), &[1, 2]);
}

#[test]
fn an_entry_that_a_plan_has_followed_does_not_move_the_server_that_took_the_old_address() {
    // Raft has never had the id of s2 at 10.0.1.1, where it ran. A plan has since put it at 10.0.1.2.
    let recovered = cluster(Nomad, 2)
        .wiped(&[1])
        .with(&[2], |facts| facts.peers_file = Some(PeersFile::Planned(servers(&[2]))))
        .with(&[1, 2], |facts| {
            let own = facts.host[1..].parse().unwrap();
            config(facts).rpc_address = Some(servers(&[own]).remove(0).address);
            config(facts).gossip_address = Some(node(own).address);
            (facts.product, facts.keyring) = (Some(Nomad), keys(&["a"]));
            (facts.gossip.owner, facts.gossip.alive) = (Some(node(own)), vec![node(3 - own)]);
        });
    check_hosts(&recovered.lost(&["s1"]).map(&[(1, 2)]), &[1, 2]);
}
