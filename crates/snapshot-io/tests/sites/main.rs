//! Agents of the foca example in two sites, each in a process of its own, with a cable between the sites that is cut.
//!
//! It takes about ten minutes of real time, so only `cargo xtask ci sites` and `--full` run it.
#![cfg(target_os = "linux")]
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

#[path = "../../examples/foca.rs"]
#[expect(dead_code, reason = "its `main` is for `cargo run`")]
mod swim;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{self, Stdio};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use snapshot_io::Policy;
use snapshot_io::tools::{Mode, Replay, replay};
use test_support::{Halves, KillOnDrop, holds_within};

/// The variable that makes this program an agent. It has the agent's number, and the path of its snapshot.
const AGENT: &str = "SITES_AGENT";

/// The agents by their numbers. The even ones are in one site, and the odd ones in the other.
const SERVERS: u16 = 4;
const WORKERS: u16 = 40;

/// The number of nodes that have failed before the test, and that the servers still dial.
const DEAD: u16 = 1000;

/// For this long after its first peer, an agent does not pause between its contacts, and so heals by any order.
const HURRY: Duration = Duration::from_secs(300);

const LIMIT: Duration = Duration::from_secs(300);

struct Sites {
    halves: Halves,
    dir: tempfile::TempDir,
    agents: BTreeMap<u16, KillOnDrop>,
}

#[test]
fn two_sites_without_seeds_heal_after_40_workers_were_killed_in_a_partition() {
    if let Ok(agent) = env::var(AGENT) {
        run_agent(&agent);
    }
    let halves = match Halves::new() {
        Ok(halves) => halves,
        Err(need) => return test_support::skip(need),
    };
    let mut sites = Sites { halves, dir: tempfile::tempdir().unwrap(), agents: BTreeMap::new() };
    (0..SERVERS).for_each(|number| sites.start(number, DEAD));
    sites.wait("the servers meet", |_, _| true);
    test_support::pause(HURRY);
    (SERVERS..SERVERS + WORKERS).for_each(|number| sites.start(number, 0));
    sites.wait("the workers join", |_, _| true);

    let is_near = |one: u16, other: u16| one % 2 == other % 2;
    sites.halves.cut().unwrap();
    sites.wait("the sites lose each other", is_near);
    sites.agents.retain(|number, _| *number < SERVERS);
    sites.wait("the servers lose the workers", is_near);

    sites.halves.heal().unwrap();
    let end = Instant::now();
    sites.wait("the sites are whole", |_, _| true);
    println!("the sites are whole {:.0?} after the end of the partition", end.elapsed());
}

impl Sites {
    /// Starts an agent whose snapshot has the first server, and this many failed nodes.
    fn start(&mut self, number: u16, dead: u16) {
        let mut file = format!("alive: {} {}\n", name(0), addr(0));
        for node in (0..dead).map(|it| SERVERS + WORKERS + it) {
            writeln!(file, "#@failed: {} {} 1", name(node), addr(node)).unwrap();
        }
        fs::write(self.path(number), file).unwrap();
        let mut command = test_support::this_program();
        command.args(["--exact", &test_support::test_name(), "--nocapture"]);
        command.env(AGENT, format!("{number} {}", self.path(number).display()));
        command.stdin(Stdio::piped()).stdout(Stdio::null());
        let agent = self.halves.networks[usize::from(number % 2)].inside(|| command.spawn());
        self.agents.insert(number, KillOnDrop(agent.unwrap()));
    }

    /// Waits until the snapshot of each server has exactly those other agents as alive that run and that it should reach.
    #[track_caller]
    fn wait(&self, what: &str, reaches: impl Fn(u16, u16) -> bool) {
        let is_right = |own| {
            let others = self.agents.keys().filter(|&&it| it != own && reaches(own, it));
            self.peers(own) == others.map(|it| name(*it)).collect()
        };
        let peers = || (0..SERVERS).map(|own| self.peers(own).len()).collect::<Vec<_>>();
        assert!(holds_within(LIMIT, || (0..SERVERS).all(is_right)), "{what}: {:?}", peers());
    }

    fn peers(&self, own: u16) -> BTreeSet<String> {
        let reader = Replay::new(Mode::Hardened, &Policy::default(), 1);
        let (state, _) = replay(File::open(self.path(own)).unwrap(), reader).unwrap();
        state.alive().map(|(name, _)| name.to_string()).filter(|it| *it != name(own)).collect()
    }

    fn path(&self, number: u16) -> PathBuf {
        self.dir.path().join(number.to_string())
    }
}

/// Runs until the test closes its input, which also happens if the test is killed.
fn run_agent(agent: &str) -> ! {
    let (number, path) = agent.split_once(' ').unwrap();
    let number: u16 = number.parse().unwrap();
    thread::spawn(|| {
        _ = io::read_to_string(io::stdin());
        process::exit(0);
    });
    let mut node = swim::Node::start(number.into(), &addr(number), path.as_ref(), &[]).unwrap();
    loop {
        node.step().unwrap();
    }
}

fn name(number: u16) -> String {
    swim::name(number.into())
}

fn addr(number: u16) -> String {
    format!("{}:{}", Halves::addr(usize::from(number % 2), 1), 7000 + number)
}
