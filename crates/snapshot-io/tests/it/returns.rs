//! An agent that leaves and returns, and whose `rejoin_after_leave` changes between its starts.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use snapshot_io::sim::{Call, Fault, SimStorage, Stepper, errno};
use snapshot_io::{Event, Options};
use snapshot_model::{Model, Rules, replay};

use crate::common::{ADDR, fail_next, join, member, model_of, stepper};

const PATH: &str = "/snapshot";
const PEERS: [&str; 3] = ["a", "b", "c"];

#[test]
fn the_peers_of_a_return_survive_a_start_without_the_option() {
    let (disk, mut log) = returned();
    assert_eq!(join_peers(&mut log), 3);
    drop(log);
    let (_, recovery) = stepper(&disk, PATH, Options::new());
    assert_eq!((recovery.alive, recovery.report.left), (3, false));
}

#[test]
fn a_host_that_polls_does_not_grow_a_file_that_cannot_be_replaced() {
    let (disk, mut log) = returned();
    fail_next(&disk, Call::Rename, Fault::error(errno::EBUSY).lasting());
    rewrite(&mut log);
    assert_eq!([(); 3].map(|()| join_peers(&mut log)), [3, 0, 0]);
}

#[test]
fn after_a_rewrite_no_repeated_join_is_written() {
    let (disk, mut log) = returned();
    rewrite(&mut log);
    assert_eq!(join_peers(&mut log), 0);
    drop(log);
    for rejoins in [true, false] {
        let (mut log, recovery) = stepper(&disk, PATH, Options::new().rejoin_after_leave(rejoins));
        assert_eq!((recovery.alive, join_peers(&mut log)), (3, 0));
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: test_support::rounds(3000),
        rng_seed: RngSeed::Fixed(test_support::number("PROPTEST_RNG_SEED").unwrap_or(1)),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn each_start_recovers_what_serf_would_with_either_setting(runs in prop::collection::vec(run(), 2..9)) {
        check(&runs);
    }
}

/// The time from one start of the agent to the next.
#[derive(Clone, Debug)]
struct Run {
    rejoins: bool,
    /// Whether a crash has left an unfinished line before this start.
    is_torn: bool,
    ops: Vec<Op>,
}

#[derive(Clone, Copy, Debug)]
enum Op {
    Join(&'static str, &'static str),
    Fail(&'static str),
    Gone(&'static str),
    Clock(u64),
    User(u64),
    Query(u64),
    Leave,
    Compact,
}

/// What Serf's library writes. Each comment that begins with "Difference" is a row of docs/COMPATIBILITY.md.
#[derive(Default)]
struct Serf {
    lines: Vec<String>,
    /// The `not-alive` lines that we may lack: the index of each, and its node.
    optional: Vec<(usize, &'static str)>,
    memory: Model,
    rejoins: bool,
    has_left: bool,
}

impl Serf {
    /// Reads the file. `ours` only decides about the optional lines.
    fn start(&mut self, rejoins: bool, ours: &Model) {
        (self.rejoins, self.has_left) = (rejoins, false);
        for (index, name) in &self.optional {
            if rejoins && ours.alive.contains_key(name.as_bytes()) {
                self.lines[*index].clear();
            }
        }
        self.memory = replay((self.lines.join("\n") + "\n").as_bytes(), &Rules::serf(rejoins));
    }

    fn handle(&mut self, op: Op) {
        let Model { clock, event_clock, query_clock, .. } = self.memory;
        match op {
            Op::Compact => self.compact(),
            Op::Clock(time) if time - 1 > clock => self.write(format!("clock: {}", time - 1)),
            _ if self.has_left => {}
            Op::Join(name, addr) => self.write(format!("alive: {name} {addr}")),
            Op::Fail(name) | Op::Gone(name) => {
                // Difference: a node from before the leave goes, in a run that does not know it.
                if !self.rejoins && !self.memory.alive.contains_key(name.as_bytes()) {
                    self.optional.push((self.lines.len(), name));
                }
                self.write(format!("not-alive: {name}"));
            }
            Op::User(time) if time > event_clock => self.write(format!("event-clock: {time}")),
            Op::Query(time) if time > query_clock => self.write(format!("query-clock: {time}")),
            Op::Leave => self.leave(),
            Op::Clock(_) | Op::User(_) | Op::Query(_) => {}
        }
    }

    fn leave(&mut self) {
        let clock = self.memory.clock;
        self.has_left = true;
        // Difference: a compaction drops the clocks that this line resets.
        self.write("leave".into());
        // Difference: the member clock survives the leave.
        if clock > 0 {
            self.write(format!("clock: {clock}"));
        }
    }

    fn compact(&mut self) {
        let Model { alive, clock, event_clock, query_clock, .. } = &self.memory;
        let nodes = alive
            .iter()
            .map(|(name, addr)| format!("alive: {} {}", name.escape_ascii(), addr.escape_ascii()));
        let clocks =
            format!("clock: {clock}\nevent-clock: {event_clock}\nquery-clock: {query_clock}");
        self.lines = nodes.chain([clocks]).collect();
        self.optional.clear();
        // Difference: the leave of this run stays.
        if self.has_left {
            self.leave();
        }
    }

    fn write(&mut self, line: String) {
        self.memory.apply_line(line.as_bytes(), &Rules::serf(self.rejoins));
        self.lines.push(line);
    }

    fn is_gone_by_its_file(&self) -> bool {
        let last = self.lines.iter().rfind(|line| *line == "leave" || line.starts_with("alive: "));
        last.is_some_and(|line| line == "leave")
    }
}

fn check(runs: &[Run]) {
    let (disk, mut serf) = (SimStorage::new(), Serf::default());
    drop(stepper(&disk, PATH, Options::new()));
    for Run { rejoins, is_torn, ops } in runs {
        if *is_torn {
            disk.edit(PATH, |file| file.extend(b"alive: to"));
        }
        let (mut log, recovery) = stepper(&disk, PATH, Options::new().rejoin_after_leave(*rejoins));
        let mut ours = model_of(log.engine().state());
        // Difference: Serf keeps no failed nodes.
        ours.failed.clear();
        serf.start(*rejoins, &ours);
        assert_eq!((&ours, recovery.report.left), (&serf.memory, serf.is_gone_by_its_file()));
        assert_eq!(
            replay(&disk.contents(PATH).unwrap(), &Rules::serf(*rejoins)),
            ours,
            "as Serf reads our file"
        );
        log.run();
        // Difference: a torn file is rewritten at the start.
        if *is_torn {
            serf.compact();
        }
        for op in ops {
            serf.handle(*op);
            record(&mut log, *op);
        }
        store(&mut log);
    }
}

fn record(log: &mut Stepper, op: Op) {
    let event = match op {
        Op::Join(name, addr) => Event::MemberJoin(member(name, addr)),
        Op::Fail(name) => Event::MemberFailed(member(name, ADDR)),
        Op::Gone(name) => Event::MemberLeave(member(name, ADDR)),
        Op::Clock(time) => Event::Clock(time.into()),
        Op::User(time) => Event::User(time.into()),
        Op::Query(time) => Event::Query(time.into()),
        Op::Leave => Event::Leave,
        Op::Compact => return rewrite(log),
    };
    log.record(event);
}

fn run() -> impl Strategy<Value = Run> {
    let name = || prop::sample::select(&PEERS[..]);
    let addr = prop::sample::select(&[ADDR, ADDR, "10.0.0.2:7946"][..]);
    let op = prop_oneof![
        12 => (name(), addr).prop_map(|(name, addr)| Op::Join(name, addr)),
        3 => name().prop_map(Op::Fail),
        3 => name().prop_map(Op::Gone),
        2 => (1_u64..30).prop_map(Op::Clock),
        2 => (1_u64..30).prop_map(Op::User),
        2 => (1_u64..30).prop_map(Op::Query),
        2 => Just(Op::Leave),
        1 => Just(Op::Compact),
    ];
    // The engine defers the members of a long run as a burst.
    let ops = prop_oneof![3 => prop::collection::vec(op.clone(), 0..8), 1 => prop::collection::vec(op, 0..60)];
    (any::<bool>(), prop::bool::weighted(0.1), ops).prop_map(|(rejoins, is_torn, ops)| Run {
        rejoins,
        is_torn,
        ops,
    })
}

/// Starts an agent with `rejoin_after_leave` after it has left its peers.
fn returned() -> (SimStorage, Stepper) {
    let disk = SimStorage::new();
    let (mut log, _) = stepper(&disk, PATH, Options::new());
    join_peers(&mut log);
    log.record(Event::Leave);
    store(&mut log);
    drop(log);
    let (log, _) = stepper(&disk, PATH, Options::new().rejoin_after_leave(true));
    (disk, log)
}

/// Stores a join of each peer, and returns the number of new records.
fn join_peers(log: &mut Stepper) -> u64 {
    let before = log.engine().stats().records;
    for name in PEERS {
        log.record(join(name));
    }
    store(log);
    log.engine().stats().records - before
}

fn store(log: &mut Stepper) {
    let position = log.engine().request_sync();
    log.run();
    assert!(log.engine().progress().durable >= position);
}

fn rewrite(log: &mut Stepper) {
    store(log);
    log.engine().request_rewrite();
    log.run();
}
