//! Lets a cluster grow old: its agents restart, compact their snapshots, and are replaced.
//!
//! The lines are those that Serf writes. It records a node when that becomes alive in its memory, so a start repeats
//! the running nodes, and a node that is down at a start stays in the file until it returns.

use std::collections::BTreeMap;
use std::fs;

use test_support::Rng;

use super::site::{Node, Site, host};
use crate::common::append;

/// A cluster with its past.
pub(super) struct Life {
    pub(super) site: Site,
    /// The name that each server had at its first start, which its host may have kept.
    pub(super) first_names: Vec<String>,
    /// The servers that have moved since a leader last corrected Raft.
    pub(super) moved: Vec<usize>,
    /// Whether a snapshot was compacted since such a move.
    pub(super) has_hidden_move: bool,
    /// The changes, for the message of a failed test.
    pub(super) story: Vec<String>,
    /// The lines of the nodes that are down, each with the snapshot that gets it when the node returns.
    returns: Vec<(usize, &'static str, String)>,
    /// Whether running nodes still gossip the old names of servers, so that a start repeats those, too.
    has_old_gossip: bool,
    /// The old names that are still gossiped, until a leader corrects Raft.
    gossiped: Vec<Node>,
    /// The last number that a new name, host or id has got.
    counter: usize,
    rng: Rng,
}

impl Life {
    /// Draws up to six changes. A leader corrects Raft after most of them.
    pub(super) fn draw(seed: u64, has_old_gossip: bool) -> Self {
        let mut rng = Rng::new(seed);
        let site = Site::new([1, 2, 3, 3, 3, 5][rng.index(6)]);
        let first_names = site.now.iter().map(|(name, _)| name.clone()).collect();
        let (moved, story, returns, gossiped) = Default::default();
        let has_hidden_move = false;
        let mut life = Self {
            site,
            first_names,
            moved,
            has_hidden_move,
            story,
            returns,
            has_old_gossip,
            gossiped,
            counter: 20,
            rng,
        };
        for at in life.servers() {
            life.add(at, "local", &client_line(0));
        }
        for _ in 0..=life.rng.index(6) {
            let at = life.rng.index(life.site.now.len());
            match life.rng.index(8) {
                0 | 1 => life.restart(at),
                2 | 3 => life.move_or_rename(at),
                4 => life.servers().for_each(|at| life.move_or_rename(at)),
                5 => life.servers().for_each(|at| life.replace(at)),
                6 => life.replace(at),
                _ => life.miss_a_node(at),
            }
            life.maybe_compact();
            if !life.rng.one_in(4) {
                life.heal();
                life.maybe_compact();
            }
            if life.rng.one_in(2) {
                life.let_nodes_return();
            }
        }
        life.let_nodes_return();
        // An old name misleads most if the outage comes before that name has failed.
        if has_old_gossip && !life.rng.one_in(4) {
            let first = life.rng.index(life.site.now.len());
            life.servers().skip(first).for_each(|at| life.start_changed(at, true, true));
        }
        life
    }

    pub(super) fn servers(&self) -> std::ops::Range<usize> {
        0..self.site.now.len()
    }

    fn restart(&mut self, at: usize) {
        self.story.push(format!("{:?} starts", self.site.now[at]));
        let mut peers = self.site.now.clone();
        let own = peers.remove(at);
        self.site.record(at, &[own]);
        peers.extend_from_slice(&self.gossiped);
        let peers = self.rng.shuffled(peers);
        let (before, after) = peers.split_at(self.rng.index(peers.len() + 1));
        self.site.record(at, before);
        self.add(at, "local", &client_line(0));
        self.site.record(at, after);
        self.add(at, "local", "clock: 8\n");
    }

    /// Starts a server on its data with a new name, at a new address, or both.
    fn move_or_rename(&mut self, at: usize) {
        let change = self.rng.index(3);
        self.start_changed(at, change != 0, change != 1);
    }

    fn start_changed(&mut self, at: usize, is_renamed: bool, is_moved: bool) {
        let (old, number) = (self.site.now[at].clone(), self.number());
        let name = if is_renamed { format!("run{number}-{at}") } else { old.0.clone() };
        self.site.now[at] = (name, if is_moved { number } else { old.1 });
        self.moved.extend(is_moved.then_some(at));
        if self.has_old_gossip && is_renamed && is_moved {
            self.story.push(format!("{old:?} is still gossiped"));
            self.gossiped.push(old.clone());
        }
        self.restart(at);
        self.tell_peers(at, &old);
    }

    /// Replaces a server with one that has a new id, an empty directory, and perhaps its address.
    fn replace(&mut self, at: usize) {
        if self.site.now.len() < 3 {
            return self.restart(at);
        }
        let (old, number) = (self.site.now[at].clone(), self.number());
        let name = format!("new{number}-{at}");
        self.site.now[at] = (name.clone(), if self.rng.one_in(2) { old.1 } else { number });
        self.story.push(format!("{old:?} is replaced"));
        self.first_names[at] = name;
        self.returns.retain(|(server, ..)| *server != at);
        self.site.renew(at, number);
        self.restart(at);
        self.tell_peers(at, &old);
        self.heal();
    }

    /// Lets the other servers record that a server has failed as `old`, unless that is still gossiped, and has joined again.
    fn tell_peers(&mut self, at: usize, old: &Node) {
        for other in self.servers().filter(|other| *other != at) {
            if !self.gossiped.contains(old) {
                self.record_failure(other, old);
            }
            self.site.record(other, &self.site.now[at..=at]);
        }
    }

    fn record_failure(&self, at: usize, (name, _): &Node) {
        self.add(at, "local", &format!("not-alive: {name}\n"));
        self.add(at, "remote", &format!("not-alive: {name}.dc1\n"));
    }

    /// Restarts a server while a client or a server of another datacenter is down, and compacts its snapshot.
    fn miss_a_node(&mut self, at: usize) {
        let number = self.number();
        let (pool, line) = if self.rng.one_in(4) {
            ("remote", format!("alive: far{number}.dc2 10.2.0.{number}:8302\n"))
        } else {
            ("local", client_line(number))
        };
        self.story.push(format!("server {at} misses {line}"));
        self.add(at, pool, &line);
        self.restart(at);
        self.compact(at, pool);
        self.returns.push((at, pool, line));
    }

    fn let_nodes_return(&mut self) {
        for (at, pool, line) in std::mem::take(&mut self.returns) {
            self.story.push(format!("server {at} records {line}"));
            self.add(at, pool, &line);
        }
    }

    fn heal(&mut self) {
        self.story.push("a leader corrects Raft".into());
        for old in std::mem::take(&mut self.gossiped) {
            self.servers().for_each(|at| self.record_failure(at, &old));
        }
        // Raft drops its old lists with its old entries.
        self.site.heal_and_keep([0, 1, usize::MAX][self.rng.index(3)]);
        (self.moved, self.has_hidden_move) = (Vec::new(), false);
    }

    fn maybe_compact(&mut self) {
        for at in self.servers() {
            match self.rng.index(12) {
                0 | 1 => self.compact(at, "local"),
                2 => self.compact(at, "remote"),
                _ => {}
            }
        }
    }

    /// Rewrites a snapshot as its alive nodes in a random order, and three clocks.
    fn compact(&mut self, at: usize, pool: &str) {
        self.story.push(format!("server {at} compacts {pool}"));
        self.has_hidden_move |= pool == "local" && !self.moved.is_empty();
        let path = self.site.snapshot(at, pool);
        let (text, mut alive) = (fs::read_to_string(&path).unwrap(), BTreeMap::new());
        for line in text.split_inclusive('\n') {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["alive:", name, _] => _ = alive.insert(name, line),
                ["not-alive:", name] => _ = alive.remove(name),
                _ => {}
            }
        }
        let lines = self.rng.shuffled(alive.into_values().collect()).concat();
        fs::write(path, lines + "clock: 8\nevent-clock: 2\nquery-clock: 0\n").unwrap();
    }

    fn add(&self, at: usize, pool: &str, lines: &str) {
        append(&self.site.snapshot(at, pool), lines);
    }

    fn number(&mut self) -> usize {
        self.counter += 1;
        self.counter
    }
}

fn client_line(number: usize) -> String {
    format!("alive: client{number} {}:8301\n", host(150 + number))
}
