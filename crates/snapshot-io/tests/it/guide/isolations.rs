//! Counts how often the program of the page calls `alone`. Its engine and its rejoiner are replaced for that.
#![expect(clippy::print_stdout, reason = "the page has a program")]
#![expect(dead_code, unused_imports, reason = "only the event loop of the program runs")]

use std::cell::{Cell, RefCell};

include!("agent.rs");

thread_local! {
    /// The events of the engine, each with the result of `has_peers` while the program handles it.
    static SCRIPT: RefCell<Vec<(Heard, bool)>> = RefCell::default();
    static HAS_PEERS: Cell<bool> = Cell::default();
    static CALLS: Cell<usize> = Cell::default();
}

enum Heard {
    Joined(String, &'static str),
    Failed(String),
    Left(String),
    User(u64),
}

/// Stands in for both the engine and the rejoiner.
struct Engine;

#[expect(clippy::unused_self, reason = "the program calls these as methods")]
impl Engine {
    fn start(_: Arc<LamportClock>) -> (Arc<Self>, impl Iterator<Item = Heard>) {
        let script = SCRIPT.take().into_iter().inspect(|(_, has_peers)| HAS_PEERS.set(*has_peers));
        (Arc::new(Self), script.map(|(event, _)| event))
    }

    fn has_peers(&self) -> bool {
        HAS_PEERS.get()
    }

    fn alone(&self) {
        CALLS.set(CALLS.get() + 1);
    }
}

fn rejoin(_: &Snapshotter, engine: Arc<Engine>) -> (Arc<Engine>, fn()) {
    (engine, || {})
}

/// Runs the program on bursts of 2,000 events each, and checks the number of calls.
#[track_caller]
fn check(bursts: &[(&dyn Fn(String) -> Heard, bool)], expect: usize) {
    let script = bursts.iter().flat_map(|&(event, has_peers)| {
        (0..2000).map(move |peer| (event(format!("peer-{peer}")), has_peers))
    });
    SCRIPT.set(script.collect());
    let (_dir, path) = test_support::temporary("serf.snapshot");
    run(&path).unwrap();
    assert_eq!(CALLS.take(), expect);
}

#[test]
fn the_program_calls_alone_once_for_each_isolation() {
    let join = &|name| Heard::Joined(name, "10.0.0.2:7946");
    let (fail, leave) = (&Heard::Failed, &Heard::Left);
    check(&[(join, true), (fail, true)], 0);
    check(&[(join, true), (fail, false)], 1);
    check(&[(join, true), (leave, false)], 1);
    // The engine forgets the failed nodes during the isolation.
    check(&[(join, true), (fail, false), (leave, false)], 1);
    check(&[(join, true), (fail, false), (join, true), (fail, false)], 2);
    // The engine has lost its peers again before the program handles their return.
    check(&[(join, true), (fail, false), (join, false), (fail, false)], 2);
}
