//! A server with the real engine and its rejoin.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::time::Duration;
use std::vec;

use snapshot_engine::{
    Engine, Event, Identity, Instant, LogStart, Member, Next, Now, Outcome, Rejoin, State,
    UnixMillis,
};

use super::history::{HOUR, History, MINUTE};
use crate::Rng;
use crate::snapshots::{START, policy};

/// Returns the seconds from the end of the partition until this server heals it, or at least `limit`.
pub(super) fn seconds(history: &History, server: usize, limit: u64) -> u64 {
    let mut server = Server::new(history, server);
    for &restart in &history.restarts {
        server.run(restart, true);
    }
    let end = history.partition.end;
    server.run(end + limit, false) - end
}

struct Server<'a> {
    history: &'a History,
    own: usize,
    random: Rng,
    /// The time of each change of the members, its node, and whether that joins.
    changes: Peekable<vec::IntoIter<(u64, usize, bool)>>,
    members: BTreeSet<usize>,
    /// What the last run has left, and when it has ended.
    file: State,
    stopped: u64,
}

/// One process of a server.
struct Run {
    /// A run that no other one follows needs no file.
    engine: Option<Engine>,
    rejoin: Rejoin,
    started: u64,
}

impl<'a> Server<'a> {
    fn new(history: &'a History, own: usize) -> Self {
        let mut random = Rng::new(history.seed_of(own));
        let members = history.memberships(own).into_iter();
        let changes =
            members.flat_map(|it| [(it.time.start, it.node, true), (it.time.end, it.node, false)]);
        // Each server learns of the failures of one moment in another order.
        let mut changes = random.shuffled(changes.collect());
        changes.sort_by_key(|(time, ..)| *time);
        let (changes, file) = (changes.into_iter().peekable(), State::new(&policy(|_| {}), 1));
        let (members, stopped) = (BTreeSet::new(), history.founded());
        Self { history, own, random, changes, members, file, stopped }
    }

    /// Runs until `stop`, or until a contact heals the cluster. Returns that time.
    fn run(&mut self, stop: u64, keeps_file: bool) -> u64 {
        let mut run = self.start(keeps_file);
        // No contact succeeds before the partition ends, so only its last contacts are simulated.
        let lead = if self.history.timeout == 0 { MINUTE } else { HOUR };
        let mut now = run.started.max(self.history.partition.end - lead);
        loop {
            while let Some((time, node, joins)) =
                self.changes.next_if(|it| it.0 <= now && it.0 < stop)
            {
                _ = if joins { self.members.insert(node) } else { self.members.remove(&node) };
                run.record(time, node, joins);
            }
            if now >= stop {
                break;
            }
            let next_change = self.changes.peek().map_or(stop, |it| it.0);
            match run.rejoin.poll(run.at(now).instant) {
                Next::Try { attempt, name, .. } => {
                    let node = str::from_utf8(name).unwrap().parse();
                    if node.is_ok_and(|node| self.history.heals(self.own, node, now)) {
                        return now;
                    }
                    now += self.history.timeout;
                    run.rejoin.handle_result(run.at(now).instant, attempt, false);
                }
                Next::Wait(Some(at)) => now = next_change.min(run.started + at.0.as_secs() + 1),
                Next::Wait(None) | Next::Done => now = next_change,
            }
        }
        run.store(stop);
        if let Some(engine) = &mut run.engine {
            self.file = State::new(engine.policy(), 1);
            self.file.extend(engine.state().records());
        }
        self.stopped = stop;
        stop
    }

    fn start(&mut self, keeps_file: bool) -> Run {
        let policy = policy(|it| it.identity = Identity::of_node(self.own.to_string()).unwrap());
        let mut engine = Engine::new(policy, self.file.clone(), LogStart::Missing);
        let started = self.stopped;
        let mut rejoin = engine.rejoin(clocks(started, started), self.random.number());
        for number in 0..self.history.dead_seeds {
            rejoin.add_seed(format!("seed-{number}.invalid:1").as_bytes());
        }
        // No event reports a node that has gone while the server was off.
        while let Some((_, node, joins)) = self.changes.next_if(|it| it.0 <= started) {
            _ = if joins { self.members.insert(node) } else { self.members.remove(&node) };
        }
        let mut run = Run { engine: keeps_file.then_some(engine), rejoin, started };
        for node in self.random.shuffled(self.members.iter().copied().collect()) {
            run.record(started, node, true);
        }
        run
    }
}

impl Run {
    fn record(&mut self, time: u64, node: usize, joins: bool) {
        let (name, addr, now) = (node.to_string(), format!("n{node}.invalid:1"), self.at(time));
        let member = Member::of(&name, &addr).unwrap();
        let event = if joins { Event::MemberJoin(member) } else { Event::MemberFailed(member) };
        self.rejoin.handle_event(now.instant, &event);
        self.store(time);
        if let Some(engine) = &mut self.engine {
            engine.handle_event(now, event);
        }
    }

    /// Lets the engine do what is due, on a disk that never fails.
    fn store(&mut self, time: u64) {
        let now = self.at(time);
        let Some(engine) = &mut self.engine else { return };
        while let Some(effect) = engine.poll_effect(now) {
            engine.handle_outcome(now, effect, Outcome::Done);
        }
    }

    const fn at(&self, time: u64) -> Now {
        clocks(self.started, time)
    }
}

/// Returns the clocks of a process that has started at `started`.
const fn clocks(started: u64, time: u64) -> Now {
    let instant = Instant(Duration::from_secs(time - started));
    Now { instant, wall: UnixMillis(START.0 + time * 1000) }
}
