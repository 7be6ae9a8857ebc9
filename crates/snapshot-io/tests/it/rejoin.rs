//! Tests rejoining on threads, in tasks and in the event loop of the host.

use std::collections::BTreeSet;
use std::future::{pending, ready};
use std::iter;
use std::sync::mpsc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use snapshot_io::sim::SimStorage;
use snapshot_io::{Event, Identity, Member, Membership, Options, Rejoiner, Snapshotter, State};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

fn log_of(nodes: &[&str]) -> Snapshotter {
    let log = Snapshotter::in_memory();
    for node in nodes {
        log.record(Event::MemberJoin(Member::new(node.as_bytes(), b"10.0.0.1:7946").unwrap()));
    }
    log
}

#[test]
fn a_run_ends_when_every_node_is_a_member_or_has_left() {
    let rejoiner = log_of(&["a", "b", "c"]).rejoin();
    rejoiner.member(b"b", Membership::Gone);
    let mut tried = Vec::new();
    rejoiner.run(|name, addr| {
        assert_eq!(addr, "10.0.0.1:7946");
        tried.push(name.to_vec());
        rejoiner.member(name, Membership::Alive);
        true
    });
    tried.sort();
    assert_eq!((tried, rejoiner.wanted()), (vec![b"a".to_vec(), b"c".to_vec()], 0));
}

#[test]
fn a_waiting_run_can_be_cancelled() {
    test_support::watch();
    let rejoiner = log_of(&["a"]).rejoin();
    let (sender, tried) = mpsc::channel();
    let other = rejoiner.clone();
    let thread = std::thread::spawn(move || {
        other.run(|_, _| {
            sender.send(()).unwrap();
            false
        });
    });
    tried.recv_timeout(test_support::TIMEOUT).unwrap();
    rejoiner.cancel();
    thread.join().unwrap();
}

#[test]
fn a_member_event_ends_a_waiting_run() {
    test_support::watch();
    let rejoiner = log_of(&["a"]).rejoin();
    let (sender, tried) = mpsc::channel();
    let other = rejoiner.clone();
    let thread = std::thread::spawn(move || {
        other.run(|_, _| {
            sender.send(()).unwrap();
            true
        });
    });
    tried.recv_timeout(test_support::TIMEOUT).unwrap();
    rejoiner.member(b"a", Membership::Alive);
    thread.join().unwrap();
    assert_eq!(rejoiner.wanted(), 0);
    rejoiner.alone();
    assert_eq!(rejoiner.wanted(), 1, "a node that is alone starts again");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_moves_and_then_fails_is_dialled_at_its_new_address() {
    let moves: [fn(&Snapshotter); 3] = [
        |log| _ = log.record_alive("a", "10.0.0.2:7946").unwrap(),
        |log| _ = log.record(Event::MemberUpdate(Member::of("a", "10.0.0.2:7946").unwrap())),
        |log| _ = log.record_all(&[Event::MemberJoin(Member::of("a", "10.0.0.2:7946").unwrap())]),
    ];
    for record_move in moves {
        let log = restarted(&["a"]);
        let rejoiner = log.rejoin();
        record_move(&log);
        log.record_failed("a").unwrap();
        let mut dialled = Vec::new();
        let join = |name, addr: String| {
            dialled.push(addr.clone());
            ready(log.record_alive(name, addr).is_ok())
        };
        rejoiner.run_async(join, sleep).await;
        assert_eq!(dialled, ["10.0.0.2:7946"]);
    }
}

#[test]
fn an_event_loop_polls_contacts_and_their_time() {
    let log = restarted(&["a", "b", "c", "d"]);
    let rejoiner = log.rejoin().with_seeds(["seed:1"]);
    assert_eq!(rejoiner.poll_timeout(), Some(Duration::ZERO));
    let mut contacts: Vec<_> = iter::from_fn(|| rejoiner.poll_contact()).collect();
    assert_eq!((contacts.len(), rejoiner.poll_timeout()), (4, None), "one must end first");
    let seed = contacts.remove(1);
    assert_eq!((seed.name(), seed.addr()), (&b""[..], "seed:1"));
    seed.finish(true);
    contacts.extend(rejoiner.poll_contact());

    // Three nodes answer, and the last contact is dropped.
    let silent = contacts.pop().unwrap().name().to_vec();
    for contact in contacts {
        log.record_alive(contact.name(), contact.addr()).unwrap();
        contact.finish(true);
    }
    assert!(rejoiner.poll_timeout().is_some_and(|time| time <= Duration::from_secs(1)));
    test_support::wait_until("the retry", || rejoiner.poll_timeout() == Some(Duration::ZERO));
    let retry = rejoiner.poll_contact().unwrap();
    assert_eq!(retry.name(), silent);
    assert!(rejoiner.poll_contact().is_none(), "the seed has answered");

    drop((retry, log));
    assert_eq!(rejoiner.poll_timeout(), None, "the snapshot is closed");
}

#[test]
fn a_member_at_the_address_of_a_seed_ends_its_contacts() {
    // The members are recorded before the seeds are added, during the contacts, or after these were dropped.
    for moment in 0..3 {
        let log = restarted(&[]);
        let record_at = |now| {
            for name in ["own", "seed"].into_iter().filter(|_| now == moment) {
                log.record_alive(name, format!("{name}:1")).unwrap();
            }
        };
        let rejoiner = log.rejoin();
        record_at(0);
        let rejoiner = rejoiner.with_seeds(["own:1", "seed:1"]);
        let contacts: Vec<_> = iter::from_fn(|| rejoiner.poll_contact()).collect();
        record_at(1);
        drop(contacts);
        record_at(2);
        assert_eq!(rejoiner.poll_timeout(), None, "moment {moment}");
        log.record_gone("seed").unwrap();
        rejoiner.alone();
        log.record_alive("own", "own:1").unwrap();
        let again: Vec<_> = iter::from_fn(|| rejoiner.poll_contact()).collect();
        assert_eq!(again.len(), 2, "the own join ends no contact");
    }
}

#[test]
fn an_agent_that_is_alone_in_its_first_run_looks_for_the_members_that_it_has_met() {
    let log = restarted(&[]);
    let rejoiner = log.rejoin();
    for name in ["own", "failed", "left"] {
        log.record_alive(name, format!("{name}:1")).unwrap();
    }
    log.record_failed("failed").unwrap();
    log.record_gone("left").unwrap();
    assert_eq!(rejoiner.wanted(), 0);
    rejoiner.alone();
    let mut dialled = Vec::new();
    rejoiner.run(|name, addr| {
        dialled.push(addr.to_owned());
        log.record_alive(name, addr).is_ok()
    });
    assert_eq!(dialled, ["failed:1"]);
}

#[tokio::test(start_paused = true)]
async fn a_rejoiner_keeps_the_limits_of_its_snapshot_and_dials_the_lost_peer_first() {
    let limits = [
        (Options::new(), 301),
        (Options::new().max_failed(7), 7),
        (Options::new().failed_retention(Duration::from_secs(3600)), 1),
    ];
    for (options, wanted) in limits {
        let options = options.identity(Identity::of_node("own").unwrap());
        let (log, _) = options.storage(SimStorage::new()).open("/snapshot").unwrap();
        let rejoiner = log.rejoin().with_seeds(["seed:1"]);
        log.record_alive("peer", "peer:1").unwrap();
        for name in (0..300).map(|number| format!("worker-{number}")) {
            log.record_alive(&name, "worker:1").unwrap();
            log.record_failed(&name).unwrap();
        }
        // The timers for the dead seed let the virtual time of the rejoiner pass.
        let run = rejoiner.run_async(|_, _| ready(false), sleep);
        timeout(Duration::from_secs(7200), run).await.unwrap_err();
        log.record_failed("peer").unwrap();
        rejoiner.alone();
        assert_eq!(rejoiner.wanted(), wanted);
        let first = iter::from_fn(|| rejoiner.poll_contact()).find(|it| it.addr() != "seed:1");
        assert_eq!(first.unwrap().addr(), "peer:1");
    }
}

#[test]
fn nodes_that_failed_before_days_without_power_are_dialled_although_the_file_forgets_them() {
    let (_dir, path) = test_support::temporary("serf.snapshot");
    let four_days_ago = SystemTime::now() - Duration::from_secs(4 * 24 * 3600);
    let then = four_days_ago.duration_since(UNIX_EPOCH).unwrap().as_millis();
    let failed = format!("#@failed: c c:1 {then}\n#@failed: d d:1 {then}\n");
    std::fs::write(&path, format!("alive: a a:1\nalive: b b:1\n{failed}")).unwrap();
    let (log, _) = Options::new().identity(Identity::of_node("a").unwrap()).open(&path).unwrap();
    let mut dialled = Vec::new();
    log.rejoin().run(|name, addr| {
        dialled.push((addr.to_owned(), log.with_state(State::failed_len)));
        log.record_alive(name, addr).is_ok()
    });
    assert_eq!(dialled, [("b:1".into(), 2), ("d:1".into(), 0), ("c:1".into(), 0)]);
}

#[test]
fn each_join_drops_four_expired_nodes_from_the_file() {
    let (_dir, path) = test_support::temporary("serf.snapshot");
    let then = UNIX_EPOCH.elapsed().unwrap().as_millis() - 4 * 24 * 3_600_000;
    let lines: Vec<_> = (0..10).map(|node| format!("#@failed: {node} h:1 {then}\n")).collect();
    std::fs::write(&path, lines.concat()).unwrap();
    for kept in [10, 6, 2, 0] {
        let options = Options::new().identity(Identity::of_node("own").unwrap());
        let (log, _) = options.open(&path).unwrap();
        assert_eq!(log.with_state(State::failed_len), kept);
        log.record_alive("peer", "peer:1").unwrap();
        log.close().wait(test_support::TIMEOUT).unwrap();
    }
}

#[test]
fn a_failure_after_a_leave_resumes_only_the_search_for_a_node_of_the_file() {
    let log = restarted(&["old"]);
    let rejoiner = log.rejoin();
    for (name, wanted) in [("old", 1), ("new", 0)] {
        log.record_alive(name, "h:1").unwrap();
        let position = log.record_gone(name).unwrap();
        assert_eq!((log.record_failed(name).unwrap(), rejoiner.wanted()), (position, wanted));
        log.record_gone(name).unwrap();
    }
}

#[test]
fn a_seed_that_was_found_and_fails_is_not_dialled_before_the_agent_is_alone() {
    let log = restarted(&[]);
    let rejoiner = log.rejoin().with_seeds(["seed:1"]);
    log.record_alive("seed", "seed:1").unwrap();
    log.record_failed("seed").unwrap();
    assert_eq!(rejoiner.poll_timeout(), None);
    rejoiner.alone();
    assert!(iter::from_fn(|| rejoiner.poll_contact()).any(|it| it.name().is_empty()));
}

/// Opens the file of `own`, which has these nodes.
fn restarted(nodes: &[&str]) -> Snapshotter {
    let options = Options::new().identity(Identity::of_node("own").unwrap());
    let (log, _) = options.storage(SimStorage::new()).open("/snapshot").unwrap();
    for node in nodes {
        log.record_alive(node, "10.0.0.1:7946").unwrap();
    }
    log
}

#[tokio::test(start_paused = true)]
async fn the_own_join_does_not_end_the_fast_retries() {
    for log in [restarted(&["own", "a"]), log_of(&["own", "a"])] {
        let rejoiner = log.rejoin();
        log.record_alive("own", "10.0.0.1:7946").unwrap();
        let mut attempts = 0;
        let join = |name: Vec<u8>, _| {
            assert_eq!(name, b"a");
            attempts += 1;
            ready(false)
        };
        timeout(Duration::from_secs(16), rejoiner.run_async(join, sleep)).await.unwrap_err();
        assert!(attempts >= 5, "{attempts}");
    }
}

/// Returns a rejoiner for a peer, a seed, and a dead node whose address the agent has now.
fn at_reused_address(log: &Snapshotter) -> Rejoiner {
    log.record_alive("peer", "peer:1").unwrap();
    log.record_alive("dead", "own:1").unwrap();
    log.record_failed("dead").unwrap();
    log.rejoin().with_seeds(["seed:1"])
}

/// Lets only the agent's own address answer for four days, and checks what the rejoiner dials in the next minute.
async fn check_dialled_after_days(rejoiner: &Rejoiner, expect: &[&str]) {
    let mut dialled = BTreeSet::new();
    for seconds in [4 * 24 * 3600, 60] {
        dialled.clear();
        let join = |_, addr: String| {
            dialled.insert(addr.clone());
            ready(addr == "own:1")
        };
        let run = timeout(Duration::from_secs(seconds), rejoiner.run_async(join, sleep)).await;
        assert_eq!(run.is_ok(), expect.is_empty(), "whether the rejoiner has given up");
    }
    assert_eq!(Vec::from_iter(dialled), expect);
}

async fn check_loss_of_the_last_peer(log: Snapshotter) {
    let rejoiner = at_reused_address(&log);
    log.record_alive("own", "own:1").unwrap();
    for _ in 0..2 {
        log.record_alive("peer", "peer:1").unwrap();
        log.record_failed("peer").unwrap();
        rejoiner.alone();
        check_dialled_after_days(&rejoiner, &["own:1", "peer:1", "seed:1"]).await;
    }
    log.record_alive("peer", "peer:1").unwrap();
    check_dialled_after_days(&rejoiner, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn a_contact_with_itself_is_no_peer_for_an_agent_that_has_lost_the_last_one() {
    check_loss_of_the_last_peer(restarted(&[])).await;
}

#[tokio::test(start_paused = true)]
async fn a_contact_with_itself_is_no_peer_for_an_agent_without_a_disk() {
    check_loss_of_the_last_peer(Snapshotter::in_memory()).await;
}

#[tokio::test(start_paused = true)]
async fn a_contact_with_itself_is_no_peer_for_an_agent_that_has_recorded_no_member() {
    let log = restarted(&[]);
    check_dialled_after_days(&at_reused_address(&log), &["own:1", "peer:1", "seed:1"]).await;
}

#[tokio::test(start_paused = true)]
async fn an_answer_is_no_peer_for_an_agent_without_an_identity() {
    let log = Snapshotter::in_memory();
    let rejoiner = at_reused_address(&log);
    check_dialled_after_days(&rejoiner, &["own:1", "peer:1", "seed:1"]).await;
    rejoiner.member(b"dead", Membership::Gone);
    rejoiner.alone();
    check_dialled_after_days(&rejoiner, &["peer:1", "seed:1"]).await;
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_knows_only_itself_joins_a_seed_that_starts_late() {
    let log = restarted(&["own"]);
    let rejoiner = log.rejoin().with_seeds(["own:1", "seed:1"]);
    let start = tokio::time::Instant::now();
    let (done, completed) = mpsc::channel();
    let join = |name: Vec<u8>, addr: String| {
        let (log, done) = (log.clone(), done.clone());
        async move {
            assert!(name.is_empty());
            if addr == "own:1" || start.elapsed() < Duration::from_secs(100) {
                return addr == "own:1";
            }
            log.record_alive("seed", "10.0.0.9:7946").unwrap();
            yield_now().await;
            done.send(()).is_ok()
        }
    };
    // The run is `Send`, as `tokio::spawn` requires.
    let run: std::pin::Pin<Box<dyn Future<Output = ()> + Send>> =
        Box::pin(rejoiner.run_async(join, sleep));
    timeout(Duration::from_secs(200), run).await.unwrap();
    assert_eq!(completed.try_iter().count(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_join_is_completed_although_its_member_is_reported_first() {
    let log = restarted(&["a"]);
    let is_complete = &std::cell::Cell::new(false);
    let join = |name, addr| {
        log.record_alive(name, addr).unwrap();
        async move {
            yield_now().await;
            is_complete.set(true);
            true
        }
    };
    timeout(Duration::from_secs(1), log.rejoin().run_async(join, sleep)).await.unwrap();
    assert!(is_complete.get());
}

#[tokio::test(start_paused = true)]
async fn a_run_has_four_contacts_at_a_time_and_may_be_dropped() {
    let rejoiner = log_of(&["a", "b", "c", "d", "e"]).rejoin();
    for _ in 0..3 {
        let mut attempts = 0;
        let join = |_, _| {
            attempts += 1;
            pending()
        };
        timeout(Duration::from_secs(60), rejoiner.run_async(join, sleep)).await.unwrap_err();
        assert_eq!(attempts, 4);
    }
}

#[tokio::test]
async fn every_run_ends_at_a_leave_and_at_a_close() {
    type End = fn(Snapshotter) -> Option<Snapshotter>;
    let ends: [End; 4] = [
        |log| Some(log).inspect(|log| drop(log.leave())),
        |log| Some(log).inspect(|log| _ = log.record(Event::Leave)),
        |log| Some(log).inspect(|log| drop(log.clone().close())),
        |_| None,
    ];
    test_support::watch();
    for end in ends {
        let log = restarted(&["a"]);
        let (blocking, rejoiner) = (log.rejoin(), log.rejoin());
        let thread = std::thread::spawn(move || blocking.run(|_, _| false));
        let ending = async {
            yield_now().await;
            end(log)
        };
        let ((), log) = tokio::join!(rejoiner.run_async(|_, _| pending(), sleep), ending);
        thread.join().unwrap();
        if let Some(log) = log {
            log.rejoin().with_seeds(["seed:1"]).run(|_, _| panic!("it has ended"));
        }
    }
}

#[test]
fn a_host_that_records_only_changes_first_contacts_the_node_that_has_answered() {
    let options = Options::new().identity(Identity::of_node("own").unwrap());
    let options = options.storage(SimStorage::new());
    let run = |act: &dyn Fn(&Snapshotter)| {
        let (log, _) = options.clone().open("/s").unwrap();
        act(&log);
        log.close().wait(Duration::from_secs(60)).unwrap();
    };
    run(&|log| {
        for n in 0..500 {
            log.record_alive(format!("node-{n}"), format!("host-{n}:1")).unwrap();
        }
    });
    run(&|log| {
        let rejoiner = log.rejoin();
        let is_peer = |contact: &snapshot_io::Contact| contact.name() == b"node-123";
        iter::from_fn(|| rejoiner.poll_contact()).find(is_peer).unwrap().finish(true);
        log.record_alive("worker", "worker:1").unwrap();
    });
    run(&|log| assert_eq!(log.rejoin().poll_contact().unwrap().name(), b"node-123"));
}
