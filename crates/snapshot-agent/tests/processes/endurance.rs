//! Compares the first tenth of a long run with its last one, while agents are killed, partitioned and out of disk space.
//!
//! The run ends with rounds that also restart the whole cluster. They come last, because the comparison needs an agent
//! that has run all the time.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::rc::Rc;
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, IteratorRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use serde_json::json;
use test_support::Halves;

use crate::agent::{TOKEN, health};
use crate::cluster::Cluster;
use crate::files::Disk;
use crate::fixture::{Fixture, seed, skip, volume};

const CASE: &str = "endurance";
const AGENTS: usize = 10;
/// The agent whose disk is full at times.
const FULL: usize = 0;
/// The agent that is killed only with the whole cluster. It shows what a long life does to memory.
const OLDEST: usize = 1;
/// The size of its disk: enough for the log of a day, and for a snapshot that is written anew.
const DISK: &str = "64m";
/// Number of events after which a run ends early.
const MAX_EVENTS: u64 = 1_000_000;
/// Twice the size at which a snapshot is written anew.
const MAX_SNAPSHOT: u64 = 256 * 1024;
/// Number of log lines of all agents in an average round, several times what they need.
const MAX_LOG_LINES: usize = 500;
/// Time during which one agent after another sends events.
const TURN: Duration = Duration::from_millis(200);
/// Maximum time for the last events of a round to reach all agents.
const PATIENCE: Duration = Duration::from_secs(30);
/// The part of the time in which the whole cluster restarts: one of this number.
const RESTART_SHARE: u32 = 4;

/// What goes wrong in a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mishap {
    Nothing,
    Partition,
    FullDisk,
    Kills,
    /// All agents are killed, and start again one after another.
    Restart,
}

/// The mishaps that [`OLDEST`] survives.
const PARTIAL: [Mishap; 4] = [Mishap::Nothing, Mishap::Partition, Mishap::FullDisk, Mishap::Kills];

/// The result of some rounds.
#[derive(Debug, Default)]
struct Figures {
    events: u64,
    refused: u64,
    /// Deliveries that are missing at agents that ran all the time.
    missed: u64,
    /// Deliveries that are missing at agents that were killed. They lose what they were about to receive.
    missed_by_killed: u64,
    twice: u64,
    /// The most of any agent.
    memory_kib: u64,
    memory_kib_of_oldest: u64,
    snapshot_bytes: u64,
    /// The log lines of all agents.
    log_lines: usize,
}

struct Run {
    fixture: Fixture,
    halves: Halves,
    disk: Disk,
    chance: SmallRng,
    round: u64,
}

#[test]
fn agents_work_the_same_after_many_events() {
    let length = Duration::from_secs(volume("AGENT_ENDURANCE_SECONDS", 20));
    let halves = match Halves::new() {
        Ok(halves) => halves,
        Err(why) => return skip(CASE, &why),
    };
    let fixture = Fixture::new(CASE, AGENTS);
    let disk = match Disk::new(fixture.dir.path(), DISK) {
        Ok(disk) => disk,
        Err(why) => return skip(CASE, &why),
    };
    let seed = seed();
    println!("seed {seed}");
    let mut run = Run { fixture, halves, disk, chance: SmallRng::seed_from_u64(seed), round: 0 };
    run.found();
    let (start, mut rounds) = (Instant::now(), Vec::new());
    let restart_time = length / RESTART_SHARE;
    while start.elapsed() + restart_time < length && total(&rounds).events < MAX_EVENTS {
        rounds.push(run.partial_round());
    }
    let tenth = rounds.len().div_ceil(10);
    let (first, last) = (total(&rounds[..tenth]), total(&rounds[rounds.len() - tenth..]));
    let (start, mut restarts) = (Instant::now(), 0);
    while restarts == 0 || start.elapsed() < restart_time {
        rounds.extend([run.round(Mishap::Restart), run.partial_round()]);
        restarts += 1;
    }
    let all = total(&rounds);
    let (count, events) = (rounds.len(), all.events);
    println!(
        "proof: agents case={CASE} seed={seed} rounds={count} restarts={restarts} events={events}"
    );
    println!("first tenth: {first:?}");
    println!("last tenth:  {last:?}");
    println!("whole run:   {all:?}");
    assert_eq!((all.missed, all.twice), (0, 0));
    let memory = [first, last].map(|tenth| tenth.memory_kib_of_oldest);
    assert!(memory[1] * 2 < memory[0] * 3, "memory grows: {memory:?} KiB");
    assert!(all.snapshot_bytes < MAX_SNAPSHOT, "{} bytes", all.snapshot_bytes);
    assert!(all.log_lines < MAX_LOG_LINES * rounds.len(), "{} lines", all.log_lines);
}

/// Adds up the figures of some rounds, with the highest memory and file size.
fn total(rounds: &[Figures]) -> Figures {
    rounds.iter().fold(Figures::default(), |sum, round| Figures {
        events: sum.events + round.events,
        refused: sum.refused + round.refused,
        missed: sum.missed + round.missed,
        missed_by_killed: sum.missed_by_killed + round.missed_by_killed,
        twice: sum.twice + round.twice,
        memory_kib: sum.memory_kib.max(round.memory_kib),
        memory_kib_of_oldest: sum.memory_kib_of_oldest.max(round.memory_kib_of_oldest),
        snapshot_bytes: sum.snapshot_bytes.max(round.snapshot_bytes),
        log_lines: sum.log_lines + round.log_lines,
    })
}

impl Run {
    fn found(&mut self) {
        for node in 0..AGENTS {
            let (side, host) = (node % 2, u8::try_from(node / 2 + 1).unwrap());
            let network = &self.halves.networks[side];
            let agent = &mut self.fixture.cluster.nodes[node];
            agent.bind.set_ip(Halves::addr(side, host).into());
            agent.prefix = network.prefix();
            self.fixture.networks.insert(node, Rc::clone(network));
        }
        let agent = &mut self.fixture.cluster.nodes[FULL];
        agent.prefix.extend(self.disk.namespace.prefix());
        agent.snapshot = self.disk.at.join("n0.snap");
        self.fixture.found();
    }

    /// Runs a round with a random mishap that leaves some agents running.
    fn partial_round(&mut self) -> Figures {
        let mishap = *PARTIAL.choose(&mut self.chance).unwrap();
        self.round(mishap)
    }

    /// Disturbs the cluster, sends events, repairs it and counts the deliveries.
    fn round(&mut self, mishap: Mishap) -> Figures {
        self.round += 1;
        let mut figures = Figures::default();
        let log_before = self.log_lines();
        let mut killed = BTreeSet::new();
        let mut accepted = Vec::new();
        match mishap {
            Mishap::Partition => self.halves.cut().unwrap(),
            Mishap::FullDisk => self.disk.fill(),
            Mishap::Kills => {
                let count = self.chance.random_range(1..AGENTS / 2);
                let others = (0..AGENTS).filter(|node| *node != OLDEST);
                killed.extend(others.sample(&mut self.chance, count));
                for &node in &killed {
                    self.fixture.cluster.kill(node).unwrap();
                }
            }
            Mishap::Restart => self.restart(&mut figures, &mut accepted),
            Mishap::Nothing => {}
        }
        for _ in 0..10 {
            let running = self.fixture.cluster.running();
            let node = running.into_iter().choose(&mut self.chance).unwrap();
            self.send(node, &mut figures, &mut accepted);
        }
        match mishap {
            Mishap::Partition => self.halves.heal().unwrap(),
            Mishap::FullDisk => {
                self.disk.free();
                self.wait_for_snapshot();
            }
            _ => {}
        }
        let killed: Vec<usize> = killed.into_iter().collect();
        self.fixture.start_all(&killed, &[]);
        self.count(&accepted, &killed, &mut figures);
        figures.log_lines = self.log_lines() - log_before;
        figures
    }

    /// Kills all agents, and starts them in random order and without seeds. Each sends events as soon as it listens.
    ///
    /// One agent first runs alone and is killed again, so its events are only in its file. No agent is killed while
    /// events travel, so none may miss any.
    fn restart(&mut self, figures: &mut Figures, accepted: &mut Vec<String>) {
        self.fixture.cluster.kill_all().unwrap();
        let alone = self.chance.random_range(0..AGENTS);
        self.fixture.cluster.start(alone, &[]).unwrap();
        self.send(alone, figures, accepted);
        self.fixture.wait_delivered(accepted, &[alone]);
        self.fixture.cluster.kill(alone).unwrap();
        let mut order: Vec<usize> = (0..AGENTS).collect();
        order.shuffle(&mut self.chance);
        for node in order {
            self.fixture.cluster.start(node, &[]).unwrap();
            self.send(node, figures, accepted);
        }
        self.fixture.wait_whole();
    }

    /// Waits until the snapshot has all events again. An agent that is killed before gets some of them twice.
    fn wait_for_snapshot(&mut self) {
        let network = Rc::clone(&self.fixture.networks[&FULL]);
        let is_good = |cluster: &Cluster| {
            let http = cluster.nodes[FULL].http.unwrap();
            network.inside(|| health(http)).unwrap()["status"] == "ok"
        };
        self.fixture.cluster.wait("the snapshot has all events", is_good).unwrap();
    }

    /// Sends some events through one agent.
    fn send(&mut self, node: usize, figures: &mut Figures, accepted: &mut Vec<String>) {
        let http = self.fixture.cluster.nodes[node].http.unwrap();
        let (round, first) = (self.round, accepted.len() as u64 + figures.refused);
        let events = (first..).map(|event| format!("{round} {node} {event}"));
        let statuses = self.fixture.networks[&node].inside(|| {
            let client = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
            let client: ureq::Agent = client.timeout_global(Some(PATIENCE)).build().into();
            let post = |event: String| {
                let body = json!({ "name": "load", "payload": event });
                let request = client.post(format!("http://{http}/v1/event"));
                let answer =
                    request.header("Authorization", format!("Bearer {}", *TOKEN)).send_json(body);
                (event, answer.unwrap().status().as_u16())
            };
            let start = Instant::now();
            events.take_while(|_| start.elapsed() < TURN).map(post).collect::<Vec<_>>()
        });
        for (event, status) in statuses {
            match status {
                200 => accepted.push(event),
                429 => figures.refused += 1,
                _ => panic!("{event}: {status}"),
            }
        }
        while self.fixture.cluster.listen(Duration::ZERO).unwrap() {}
    }

    fn count(&mut self, accepted: &[String], killed: &[usize], figures: &mut Figures) {
        let end = Instant::now() + PATIENCE;
        let missing = |run: &Self, node: usize| {
            let delivered = &run.fixture.cluster.nodes[node].delivered;
            accepted.iter().filter(|event| !delivered.contains_key(*event)).count() as u64
        };
        let survivors: Vec<usize> = (0..AGENTS).filter(|node| !killed.contains(node)).collect();
        while Instant::now() < end && survivors.iter().any(|&node| missing(self, node) > 0) {
            self.fixture.cluster.listen(Duration::from_millis(100)).unwrap();
        }
        self.fixture.cluster.wait_for_silence(Duration::from_secs(1)).unwrap();
        figures.events += accepted.len() as u64;
        figures.missed += survivors.iter().map(|&node| missing(self, node)).sum::<u64>();
        figures.missed_by_killed += killed.iter().map(|&node| missing(self, node)).sum::<u64>();
        let round = format!("{} ", self.round);
        for node in &mut self.fixture.cluster.nodes {
            let late = node.delivered.keys().filter(|event| !event.starts_with(&round)).count();
            let again: u32 = node.delivered.values().map(|times| times - 1).sum();
            figures.twice += late as u64 + u64::from(again);
            node.delivered.clear();
            figures.memory_kib = figures.memory_kib.max(memory_kib(&node.snapshot));
            let len = fs::metadata(&node.snapshot).map_or(0, |file| file.len());
            figures.snapshot_bytes = figures.snapshot_bytes.max(len);
        }
        figures.memory_kib_of_oldest = memory_kib(&self.fixture.cluster.nodes[OLDEST].snapshot);
    }

    fn log_lines(&self) -> usize {
        let logs =
            self.fixture.cluster.nodes.iter().map(|node| node.snapshot.with_extension("log"));
        logs.map(|log| lines(&log)).sum()
    }
}

fn lines(log: &Path) -> usize {
    fs::read_to_string(log).map_or(0, |text| text.lines().count())
}

/// Returns the resident memory of the agent with this snapshot.
fn memory_kib(snapshot: &Path) -> u64 {
    let snapshot = snapshot.to_str().unwrap();
    let is_its = |process: &Path| {
        let command = fs::read(process.join("cmdline")).unwrap_or_default();
        command.split(|byte| *byte == 0).any(|word| word == snapshot.as_bytes())
    };
    let mut processes = fs::read_dir("/proc").unwrap().map(|entry| entry.unwrap().path());
    let process = processes.find(|process| is_its(process)).unwrap();
    let status = fs::read_to_string(process.join("status")).unwrap();
    let memory = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    memory.trim().trim_end_matches(" kB").parse().unwrap()
}
