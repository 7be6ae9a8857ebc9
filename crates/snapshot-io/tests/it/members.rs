//! Records members by name, with names and addresses of any kind.

use std::net::SocketAddr;

use snapshot_io::sim::SimStorage;
use snapshot_io::{Address, Event, Identity, InvalidMember, Member, Options, Snapshotter, State};

/// Returns the nodes in the order of their names, and whether they have failed.
fn nodes(log: &Snapshotter) -> Vec<(String, String, bool)> {
    let mut nodes: Vec<_> = log
        .rejoin_candidates(99)
        .into_iter()
        .map(|node| (String::from_utf8(node.name).unwrap(), node.addr, node.failed.is_some()))
        .collect();
    nodes.sort();
    nodes
}

#[test]
fn names_and_addresses_are_text_bytes_or_socket_addresses() {
    let v4 = "10.0.0.1:7946";
    let v6 = SocketAddr::from(([0, 0, 0, 0, 0, 0, 0, 1], 7946));
    let (text, bytes) = (v4.to_owned(), v4.as_bytes().to_vec());
    let addresses: [(Address<'_>, &str); 9] = [
        (v4.into(), v4),
        ((&text).into(), v4),
        (text.clone().into(), v4),
        (v4.as_bytes().into(), v4),
        ((&bytes).into(), v4),
        (b"10.0.0.1:7946".into(), v4),
        (v4.parse::<SocketAddr>().unwrap().into(), v4),
        (v6.into(), "[::1]:7946"),
        ((&v6).into(), "[::1]:7946"),
    ];
    for (addr, expect) in addresses {
        let log = Snapshotter::in_memory();
        log.record_alive("a", addr).unwrap();
        assert_eq!(nodes(&log), [("a".into(), expect.into(), false)]);
    }
    let log = Snapshotter::in_memory();
    log.record_alive("a", v4).unwrap();
    log.record_alive(&text, v4).unwrap();
    log.record_alive(b"c", v4).unwrap();
    log.record_alive(vec![b'd'], v4).unwrap();
    assert_eq!(nodes(&log).len(), 4, "a, the text, c and d");
    assert_eq!(Member::of(&String::from("a"), v4), Member::new(b"a", b"10.0.0.1:7946"));
}

#[test]
fn failures_and_departures_need_only_a_name() {
    let log = Snapshotter::in_memory();
    for name in ["a", "b", "c"] {
        log.record_alive(name, "10.0.0.1:7946").unwrap();
    }
    log.record_failed("a").unwrap();
    log.record_gone("b").unwrap();
    log.record_failed("b").unwrap();
    log.record_failed("unknown").unwrap();
    let addr = "10.0.0.1:7946".to_owned();
    assert_eq!(nodes(&log), [("a".into(), addr.clone(), true), ("c".into(), addr, false)]);
    log.record_gone("a").unwrap();
    assert_eq!(nodes(&log).len(), 1);
}

#[test]
fn invalid_names_and_addresses_are_refused() {
    let log = Snapshotter::in_memory();
    let evil = "x\nalive: y 6.6.6.6:6";
    for refused in
        [log.record_alive(evil, "10.0.0.1:1"), log.record_failed(evil), log.record_gone(evil)]
    {
        assert!(matches!(refused, Err(InvalidMember::Name(_))), "{refused:?}");
    }
    assert_eq!(log.record_alive("a", "nowhere"), Err(InvalidMember::Address));
    assert_eq!(log.record_gone(""), Err(InvalidMember::EmptyName));
    assert!(nodes(&log).is_empty());
}

#[test]
fn a_rejoiner_learns_of_recorded_members() {
    let log = Snapshotter::in_memory();
    for name in ["a", "b", "c"] {
        log.record_alive(name, "10.0.0.1:7946").unwrap();
    }
    let rejoiner = log.rejoin();
    drop(log.rejoin());
    log.record_gone("a").unwrap();
    assert_eq!(rejoiner.wanted(), 0);
    log.record_failed("b").unwrap();
    assert_eq!(rejoiner.wanted(), 1, "it is tried again");
    let [b, c] = ["b", "c"].map(|name| Member::of(name, "10.0.0.1:7946").unwrap());
    log.record(Event::MemberJoin(b));
    assert_eq!(rejoiner.wanted(), 0);
    log.record_all(&[Event::MemberFailed(b), Event::User(1.into()), Event::MemberFailed(c)]);
    assert_eq!(rejoiner.wanted(), 2);
    log.record_all(&[Event::MemberUpdate(b), Event::MemberReap(c)]);
    assert_eq!(rejoiner.wanted(), 1, "it may run behind a partition");
    log.record_all(&[Event::MemberLeave(c), Event::MemberReap(c)]);
    assert_eq!(rejoiner.wanted(), 0);
}

#[test]
fn a_set_fails_only_the_members_that_it_lacks() {
    let options = Options::new().identity(Identity::of_node("own").unwrap());
    let options = options.storage(SimStorage::new());
    options.clone().open("/s").unwrap().0.record_alive("old", "h:9").unwrap();
    let (log, _) = options.open("/s").unwrap();
    let rejoiner = log.rejoin();
    let check = |live: &[(&str, &str)], expect: &str, wanted| {
        let result = log.record_members(live.iter().copied());
        let shown = nodes(&log).into_iter().map(|(name, addr, has_failed)| {
            format!("{}{name}@{addr}", if has_failed { "-" } else { "" })
        });
        assert_eq!((&*shown.collect::<Vec<_>>().join(" "), rejoiner.wanted()), (expect, wanted));
        result
    };
    check(&[("own", "h:7"), ("a", "h:1"), ("b", "h:2")], "a@h:1 b@h:2 old@h:9", 1).unwrap();
    // A node restarts, and its old incarnation disappears later. The same set again writes nothing.
    let restart = || check(&[("a", "h:1"), ("a", "h:3"), ("b", "h:2")], "a@h:3 b@h:2 old@h:9", 1);
    assert_eq!(restart().unwrap(), restart().unwrap());
    log.record_alive("c", "h:4").unwrap();
    log.record_gone("b").unwrap();
    check(&[("\n", "h:1"), ("a", "no port"), ("old", "h:9")], "a@h:3 -c@h:4 old@h:9", 1)
        .unwrap_err();
    check(&[], "-a@h:3 -c@h:4 -old@h:9", 3).unwrap();
    assert_eq!(log.with_state(State::len), 1, "the owner has not failed");
}
