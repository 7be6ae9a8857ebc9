//! Tests rejoining on threads, in tasks and in the event loop of the host.

use std::collections::BTreeSet;
use std::future::{pending, ready};
use std::iter;
use std::sync::mpsc;
use std::time::{Duration, UNIX_EPOCH};

use snapshot_io::sim::SimStorage;
use snapshot_io::{Contact, Event, Identity, Member, Options, Rejoiner, Snapshotter};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

/// Opens the file of `own`, in which an earlier run has left these nodes. Each has its name as its host.
fn restarted(nodes: &[&str]) -> Snapshotter {
    let options = Options::new().identity(Identity::of_node("own").unwrap());
    let options = options.storage(SimStorage::new());
    let open = || options.clone().open("/snapshot").unwrap().0;
    open().record_members(nodes.iter().map(|name| (name, format!("{name}:1")))).unwrap();
    open()
}

/// Returns the addresses that are dialled in this much virtual time, in which only `own:1` answers.
async fn dialled(rejoiner: &Rejoiner, seconds: u64) -> Vec<String> {
    let mut dialled = BTreeSet::new();
    let join = |_, addr: String| {
        dialled.insert(addr.clone());
        ready(addr == "own:1")
    };
    timeout(Duration::from_secs(seconds), rejoiner.run_async(join, sleep)).await.unwrap_err();
    Vec::from_iter(dialled)
}

/// Waits until a contact is due.
fn next_contact(rejoiner: &Rejoiner) -> Contact {
    let mut contact = None;
    test_support::wait_until("a contact", || {
        contact = rejoiner.poll_contact();
        contact.is_some()
    });
    contact.unwrap()
}

#[test]
fn one_run_lasts_through_all_losses_until_the_close() {
    test_support::watch();
    let log = restarted(&[]);
    let (rejoiner, (sender, tried)) = (log.rejoin(), mpsc::channel());
    let thread =
        std::thread::spawn(move || rejoiner.run(|name, _| sender.send(name.to_vec()).is_ok()));
    for name in ["a", "b"] {
        log.record_alive(name, "h:1").unwrap();
        log.record_failed(name).unwrap();
        while tried.recv().unwrap() != name.as_bytes() {}
        log.record_gone(name).unwrap();
    }
    log.close().wait(test_support::TIMEOUT).unwrap();
    thread.join().unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_rejoiner_that_is_created_late_dials_only_the_nodes_that_are_no_members() {
    for (log, stale) in
        [(restarted(&["a", "b", "stale"]), Some("stale:1")), (Snapshotter::in_memory(), None)]
    {
        for name in ["own", "a", "b", "new", "lost"] {
            log.record_alive(name, format!("{name}:1")).unwrap();
        }
        log.record_failed("b").unwrap();
        log.record_failed("lost").unwrap();
        let rejoiner = log.rejoin().with_seeds(["a:1", "own:1"]);
        let expect: Vec<_> = ["b:1", "lost:1"].into_iter().chain(stale).collect();
        assert_eq!(dialled(&rejoiner, 3600).await, expect);
    }
}

#[test]
fn a_rejoiner_misses_no_event_that_another_thread_records_during_its_creation() {
    for _ in 0..test_support::rounds(300) {
        let names: Vec<_> = (0..40).map(|number| number.to_string()).collect();
        let (log, start) = (Snapshotter::in_memory(), std::sync::Barrier::new(2));
        log.record_members(names.iter().map(|name| (name, "h:1"))).unwrap();
        let rejoiner = std::thread::scope(|scope| {
            scope.spawn(|| {
                start.wait();
                names.iter().try_for_each(|name| log.record_failed(name).map(drop)).unwrap();
            });
            start.wait();
            log.rejoin()
        });
        assert_eq!(rejoiner.wanted(), names.len());
    }
}

#[test]
fn a_waiting_run_can_be_cancelled() {
    test_support::watch();
    let log = restarted(&["a"]);
    let rejoiner = log.rejoin();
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
        assert_eq!(dialled(&rejoiner, 60).await, ["10.0.0.2:7946"]);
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
    log.record_alive("seed", "seed:1").unwrap();
    let retry = next_contact(&rejoiner);
    assert_eq!(retry.name(), silent);

    drop((retry, log));
    assert_eq!(rejoiner.poll_timeout(), None, "the snapshot is closed");
}

#[tokio::test(start_paused = true)]
async fn a_rejoiner_keeps_the_limits_of_its_snapshot_and_soon_dials_the_lost_peer() {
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
        assert_eq!(rejoiner.wanted(), wanted);
        assert!((0..3).any(|_| next_contact(&rejoiner).addr() == "peer:1"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_start_after_any_time_keeps_and_dials_the_other_side_of_a_partition() {
    for days in [4, 40] {
        let (_dir, path) = test_support::temporary("serf.snapshot");
        let then = UNIX_EPOCH.elapsed().unwrap().as_millis() - days * 24 * 3_600_000;
        std::fs::write(&path, format!("alive: b b:1\n#@failed: c c:1 {then}\n")).unwrap();
        for _ in 0..2 {
            let options = Options::new().identity(Identity::of_node("a").unwrap());
            let (log, _) = options.open(&path).unwrap();
            log.record_alive("b", "b:1").unwrap();
            assert_eq!(dialled(&log.rejoin(), 60).await, ["c:1"], "after {days} days");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_peer_of_this_run_is_dialled_after_its_failure_and_a_seed_also_after_its_leave() {
    let log = restarted(&[]);
    let rejoiner = log.rejoin().with_seeds(["seed:1"]);
    for name in ["own", "seed", "failed", "left", "stays"] {
        log.record_alive(name, format!("{name}:1")).unwrap();
    }
    assert_eq!(dialled(&rejoiner, 3600).await, [""; 0]);
    log.record_failed("failed").unwrap();
    log.record_gone("left").unwrap();
    log.record_failed("left").unwrap();
    assert_eq!(dialled(&rejoiner, 3600).await, ["failed:1"]);
    log.record_gone("seed").unwrap();
    assert_eq!(dialled(&rejoiner, 3600).await, ["failed:1", "seed:1"]);
}

#[tokio::test(start_paused = true)]
async fn the_own_join_does_not_end_the_fast_retries() {
    let without_identity = Snapshotter::in_memory();
    without_identity.record_alive("a", "a:1").unwrap();
    without_identity.record_failed("a").unwrap();
    for log in [restarted(&["own", "a"]), without_identity] {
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

#[tokio::test(start_paused = true)]
async fn a_contact_with_itself_is_no_peer() {
    for (log, records_itself) in
        [(restarted(&[]), false), (restarted(&[]), true), (Snapshotter::in_memory(), true)]
    {
        let rejoiner = log.rejoin().with_seeds(["seed:1"]);
        log.record_alive("dead", "own:1").unwrap();
        log.record_failed("dead").unwrap();
        if records_itself {
            log.record_alive("own", "own:1").unwrap();
        }
        for _ in 0..2 {
            log.record_alive("peer", "peer:1").unwrap();
            dialled(&rejoiner, 3600).await;
            log.record_failed("peer").unwrap();
            dialled(&rejoiner, 4 * 24 * 3600).await;
            assert_eq!(dialled(&rejoiner, 60).await, ["own:1", "peer:1", "seed:1"]);
        }
    }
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
            log.record_alive("seed", "seed:1").unwrap();
            yield_now().await;
            done.send(()).is_ok()
        }
    };
    // The run is `Send`, as `tokio::spawn` requires.
    let run: std::pin::Pin<Box<dyn Future<Output = ()> + Send>> =
        Box::pin(rejoiner.run_async(join, sleep));
    timeout(Duration::from_secs(200), run).await.unwrap_err();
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
    timeout(Duration::from_secs(1), log.rejoin().run_async(join, sleep)).await.unwrap_err();
    assert!(is_complete.get());
}

#[tokio::test(start_paused = true)]
async fn a_run_has_four_contacts_at_a_time_and_may_be_dropped() {
    let log = restarted(&["a", "b", "c", "d", "e"]);
    let rejoiner = log.rejoin();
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
fn a_host_that_records_only_changes_soon_contacts_the_node_that_has_answered() {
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
        let is_peer = |contact: &Contact| contact.name() == b"node-123";
        iter::repeat_with(|| next_contact(&rejoiner)).find(is_peer).unwrap().finish(true);
        log.record_alive("worker", "worker:1").unwrap();
    });
    run(&|log| {
        let rejoiner = log.rejoin();
        assert!((0..3).any(|_| rejoiner.poll_contact().unwrap().name() == b"node-123"));
    });
}

#[test]
fn the_metrics_show_an_isolation_and_its_end() {
    let log = restarted(&["a", "b"]);
    let rejoiner = log.rejoin().with_seeds(["seed:1"]);
    let check = |expect: [u64; 3]| {
        let mut page = snapshot_io::MetricsPage::new();
        page.rejoiner("x", &[("pool", "lan")], &rejoiner);
        let names = ["has_peer", "rejoin_remaining", "rejoin_contacts_total"];
        for (name, value) in names.into_iter().zip(expect) {
            let sample = format!("\nx_{name}{{pool=\"lan\"}} {value}\n");
            assert!(page.to_string().contains(&sample), "{page}");
        }
    };
    log.record_alive("own", "own:1").unwrap();
    check([0, 2, 0]);
    let contacts = [(); 3].map(|()| rejoiner.poll_contact().unwrap());
    check([0, 2, 3]);
    drop(contacts);
    log.record_alive("a", "a:1").unwrap();
    check([1, 1, 3]);
    log.record_failed("a").unwrap();
    check([0, 2, 3]);
}

/// At a first start no node is missing, so `wanted` is 0 all the time.
#[tokio::test]
async fn the_wait_for_a_peer_ends_with_a_peer_or_with_the_snapshot() {
    type End = fn(&Snapshotter);
    let ends: [(End, bool); 3] = [
        (|log| _ = log.record_alive("seed", "seed:1"), true),
        (|log| drop(log.leave()), false),
        (|log| drop(log.clone().close()), false),
    ];
    test_support::watch();
    for (end, has_peer) in ends {
        let log = restarted(&[]);
        let rejoiner = log.rejoin().with_seeds(["seed:1"]);
        log.record_alive("own", "own:1").unwrap();
        next_contact(&rejoiner).finish(true);
        assert!(!rejoiner.wait_for_peer(Duration::from_millis(1)), "an answer is no member");
        let blocking = rejoiner.clone();
        let thread = std::thread::spawn(move || blocking.wait_for_peer(Duration::MAX));
        let waiting = rejoiner.clone();
        let task = tokio::spawn(async move { waiting.wait_for_peer_async().await });
        yield_now().await;
        assert!(!task.is_finished());
        end(&log);
        assert_eq!([task.await.unwrap(), thread.join().unwrap()], [has_peer; 2]);
    }
}
