//! `snapshot-agent demo`: kills five agents on this machine in three ways and checks that they rejoin.
//!
//! Every claim is checked. The first failed check ends the demo with exit code 1.

mod agent;
mod cluster;
mod screen;
mod serf;

use std::collections::BTreeSet;
use std::env;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use agent::Outcome;
use cluster::Cluster;
use screen::Screen;

use crate::system::process::flag_signals;

/// The names of the agents.
const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];
/// Twice the flush interval of Serf: by then, all events have reached the files.
const SILENCE: Duration = Duration::from_secs(1);
/// Number of user events that each agent sends per round.
const EVENTS: usize = 4;

/// Runs the demo until the end or the first failed check.
pub(crate) fn run() -> ExitCode {
    match Demo::new().and_then(|mut demo| demo.play()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            screen::print_error(&error.to_string());
            ExitCode::FAILURE
        }
    }
}

struct Demo {
    screen: Screen,
    // Declared before the directory, so that the agents end before it is removed.
    cluster: Cluster,
    _directory: TempDir,
    sent: usize,
}

impl Demo {
    fn new() -> Outcome<Self> {
        let directory = tempfile::Builder::new().prefix("snapshot-agent-demo-").tempdir()?;
        let names = NAMES.map(str::to_owned);
        let mut cluster = Cluster::new(&env::current_exe()?, directory.path(), &names)?;
        flag_signals(&cluster.interrupted)?;
        let screen = Screen::new();
        cluster.on_change = screen.live(&cluster.nodes);
        Ok(Self { screen, cluster, _directory: directory, sent: 0 })
    }

    fn play(&mut self) -> Outcome {
        self.screen.say("Five agents, killed and started again from their snapshots alone:\n");
        self.screen.titles();
        self.cluster.start(0, &[])?;
        let seed = self.cluster.nodes[0].bind;
        let took = self.start(&[1, 2, 3, 4], &[seed])?;
        self.screen.outage("nobody yet", None, took);

        self.cluster.wait_for_silence(SILENCE)?;
        self.cluster.kill_all()?;
        self.restart_killed("all at once, while idle")?;

        self.send_events()?;
        self.cluster.kill(2)?;
        self.send_events()?;
        self.restart_killed("one, while events flow")?;

        self.send_events()?;
        for node in 0..NAMES.len() {
            self.cluster.kill(node)?;
            self.cluster.wait_whole()?;
            self.cluster.wait_for_silence(SILENCE)?;
        }
        self.restart_killed("one after another")?;

        self.send_events()?;
        // Duplicates may arrive late.
        self.cluster.wait_for_silence(SILENCE)?;
        self.check_events()
    }

    /// Restarts the killed agents with only their snapshots, in the worst order for Serf.
    fn restart_killed(&mut self, killed: &str) -> Outcome {
        let nodes = &self.cluster.nodes;
        let mut knows = Vec::new();
        for node in nodes {
            let addresses = serf::recovered(&node.snapshot)?;
            let is_known = |&other: &usize| {
                nodes[other].name != node.name && addresses.contains(&nodes[other].bind)
            };
            knows.push((0..nodes.len()).filter(is_known).collect());
        }
        let running: BTreeSet<usize> = self.cluster.running().into_iter().collect();
        let (begun, order) = serf::worst_order(&knows, &running);
        let took = self.start(&order, &[])?;
        self.screen.outage(killed, Some(begun + usize::from(!running.is_empty())), took);
        Ok(())
    }

    /// Starts agents one after the other. Returns the time until all are one cluster.
    fn start(&mut self, order: &[usize], seeds: &[SocketAddr]) -> Outcome<Duration> {
        let started = Instant::now();
        for &node in order {
            if self.cluster.nodes[node].give_up_taken_port() {
                let name = NAMES[node];
                self.screen
                    .say(&format!("  The port of {name} is in use, so it gets another one."));
            }
            self.cluster.start(node, seeds)?;
        }
        self.cluster.wait_whole()?;
        let took = started.elapsed();
        self.cluster.wait_for_one_time()?;
        Ok(took)
    }

    /// Lets each running agent send some events, and checks that each event reaches all of them.
    fn send_events(&mut self) -> Outcome {
        let running = self.cluster.running();
        let first = self.sent;
        for &node in running.iter().cycle().take(running.len() * EVENTS) {
            self.cluster.send(node, &format!("event {}", self.sent))?;
            self.sent += 1;
        }
        let sent: Vec<_> = (first..self.sent).map(|event| format!("event {event}")).collect();
        self.cluster.wait("no user event is missed", |cluster| {
            running.iter().all(|&node| {
                let delivered = &cluster.nodes[node].delivered;
                sent.iter().all(|event| delivered.contains_key(event))
            })
        })?;
        Ok(())
    }

    fn check_events(&self) -> Outcome {
        match self.cluster.delivered_again() {
            0 => {
                let sent = self.sent;
                self.screen.say(&format!(
                    "\n{sent} user events: each reached every agent that ran, and none came twice."
                ));
                Ok(())
            }
            twice => Err(format!("user events were delivered again {twice} times").into()),
        }
    }
}
