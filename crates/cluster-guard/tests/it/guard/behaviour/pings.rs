//! When a ping stands in for the members of a missing client.

use std::net::SocketAddr;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use cluster_guard::{Agents, Journal, Members, Notice, OwnList, Record, Run, Runner};

use crate::common::{CONSUL, members, own_list, record};
use crate::guard::Bench;

#[test]
fn a_server_of_a_large_cluster_asks_only_clients_that_run_and_are_still_missing() {
    // So many that a list is put off for 30 seconds.
    let others: Vec<_> = (300..5300).map(|number| format!(" c{number}@200")).collect();
    let list = |start: &str| &*(start.to_owned() + &others.concat()).leak();
    let (without, with) = (list("s1"), list("s1 c2"));
    for (has_changed, has_returned) in [(false, false), (true, false), (true, true)] {
        let mut bench = Bench { has_changed: Some(has_changed), ..Bench::with(with, without) };
        bench.run(40);
        assert!(bench.calls().split(", ").all(|call| call == "ping 2"));
        (bench.answers, bench.joined) = ([("2", "c2 s1#:failed")].into(), Some(with));
        while bench.calls.is_empty() {
            assert!(bench.now < Duration::from_secs(100), "the client is never pinged again");
            bench.run(1);
        }
        // It returns after the ping at the latest, and no list has shown that yet.
        bench.list = Some(if has_returned { with } else { without });
        bench.run(if has_changed { 42 } else { 7 });
        let calls = bench.calls();
        assert_eq!(calls.contains("ask 2"), !has_returned, "{calls}");
        assert_eq!((bench.guard.joins() == 0, &*bench.missing()), (has_returned, ""));
    }
}

#[test]
fn a_runner_pings_a_client_of_a_large_cluster_before_it_joins_it() {
    struct Host(String, Sender<&'static str>);

    impl Agents for Host {
        fn list(&self) -> Option<OwnList> {
            Some(own_list(&self.0))
        }
        fn ping(&self, _: SocketAddr) -> Option<bool> {
            Some(self.1.send("ping").is_ok())
        }
        fn ask(&self, _: SocketAddr) -> Option<Members> {
            self.1.send("ask").ok().map(|()| members("c2 s1#:failed"))
        }
        fn join(&self, _: SocketAddr) -> bool {
            self.1.send("join").is_ok()
        }
    }

    impl Journal for Host {
        fn save(&mut self, _: &Record) {}
        fn set_aside(&mut self) {}
        fn notice(&mut self, _: &Notice) {}
    }

    let list = (300..700).fold("s1".to_owned(), |list, number| format!("{list} c{number}@200"));
    let record = record(CONSUL.pool, &[&format!("{list} c2")]);
    let (runner, (sender, calls)) = (Runner::new(CONSUL, Run::default(), record), channel());
    let (handle, mut journal) = (runner.handle(), Host(String::new(), sender.clone()));
    let running = std::thread::spawn(move || runner.run(Host(list, sender), &mut journal));
    let next = || calls.recv_timeout(Duration::from_secs(60)).unwrap();
    let mut calls = std::iter::repeat_with(next).take(20);
    assert_eq!(calls.next(), Some("ping"));
    assert_eq!(calls.find(|call| *call != "ping"), Some("ask"));
    assert!(calls.any(|call| call == "join"));
    handle.stop();
    running.join().unwrap();
}
