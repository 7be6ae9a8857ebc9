//! Generates the inputs from a seed.

use std::collections::HashSet;
use std::io::Write;

use test_support::Rng;

/// The end of each name, as long as in host names of cloud providers.
const DOMAIN: &str = ".eu-west-1.compute.internal.example.net";
/// The length of `node-` and eight digits.
const SHORTEST: usize = 13;
/// Number of addresses in the network 10.0.0.0/8.
const ADDRESSES: u64 = 1 << 24;

/// Names of nodes, all with the same length.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "callers construct it")]
pub struct Names {
    /// The length, from 13 to 52.
    pub bytes: usize,
}

/// A file of random lines about nodes that join and leave, and about clocks.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "callers construct it")]
pub struct Churn {
    /// Number of lines.
    pub lines: u64,
    /// Number of nodes.
    pub nodes: u64,
    /// Names of the nodes.
    pub names: Names,
    /// Percentage of lines that are clocks. Two in seven of the others are `not-alive`.
    pub clocks: u64,
}

impl Names {
    /// Writes the name of a node.
    ///
    /// # Panics
    /// If the length is not from 13 to 52, or the number has more than eight digits.
    pub fn write(self, node: u64, out: &mut Vec<u8>) {
        let end = out.len() + self.bytes;
        put(out, format_args!("node-{node:08}"));
        out.extend_from_slice(&DOMAIN.as_bytes()[..self.bytes - SHORTEST]);
        assert_eq!(out.len(), end, "a node's number has at most eight digits");
    }

    /// Returns a snapshot with this number of live nodes.
    #[must_use]
    pub fn alive(self, nodes: u64) -> Vec<u8> {
        let mut file = Vec::new();
        (0..nodes).for_each(|node| self.write_alive(node, node, &mut file));
        file
    }

    /// Returns lines about random nodes. Each line changes the state: a live node leaves, any other joins.
    #[must_use]
    pub fn flapping(self, lines: u64, nodes: u64, seed: u64) -> Vec<u8> {
        let mut random = Rng::new(seed);
        let mut alive = HashSet::new();
        let mut file = Vec::new();
        for _ in 0..lines {
            let node = random.below(nodes);
            if alive.insert(node) {
                self.write_alive(node, random.below(ADDRESSES), &mut file);
            } else {
                alive.remove(&node);
                self.write_not_alive(node, &mut file);
            }
        }
        file
    }

    fn write_alive(self, node: u64, address: u64, out: &mut Vec<u8>) {
        let [.., a, b, c] = address.to_be_bytes();
        out.extend_from_slice(b"alive: ");
        self.write(node, out);
        put(out, format_args!(" 10.{a}.{b}.{c}:7946\n"));
    }

    fn write_not_alive(self, node: u64, out: &mut Vec<u8>) {
        out.extend_from_slice(b"not-alive: ");
        self.write(node, out);
        out.push(b'\n');
    }
}

impl Churn {
    /// Generates the file.
    #[must_use]
    pub fn file(self, seed: u64) -> Vec<u8> {
        let mut random = Rng::new(seed);
        let mut file = Vec::new();
        for line in 0..self.lines {
            let node = random.below(self.nodes);
            if random.below(100) < self.clocks {
                let clock = ["clock", "event-clock", "query-clock"][(node % 3) as usize];
                put(&mut file, format_args!("{clock}: {line}\n"));
            } else if random.below(7) < 2 {
                self.names.write_not_alive(node, &mut file);
            } else {
                self.names.write_alive(node, random.below(ADDRESSES), &mut file);
            }
        }
        file
    }
}

fn put(out: &mut Vec<u8>, text: std::fmt::Arguments<'_>) {
    out.write_fmt(text).expect("writing to memory cannot fail");
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use snapshot_format::{Lines, Record};

    use super::{Churn, Names};

    const NAMES: Names = Names { bytes: 39 };

    /// Counts the records for which `says` is true.
    fn count(file: &[u8], says: fn(&Record<'_>) -> bool) -> usize {
        let records = Lines::new(file).map(|line| line.record().expect("a valid line"));
        records.filter(says).count()
    }

    #[test]
    fn churn_is_half_alive_and_a_fifth_not_alive() {
        let file = Churn { lines: 10_000, nodes: 1000, names: NAMES, clocks: 30 }.file(1);
        let alive = count(&file, |record| matches!(record, Record::Alive { .. }));
        let gone = count(&file, |record| matches!(record, Record::NotAlive { .. }));
        let clocks = count(&file, |_| true) - alive - gone;
        for (found, expect) in [(alive, 5000), (gone, 2000), (clocks, 3000)] {
            assert!(found.abs_diff(expect) < 200, "{found}, expected about {expect}");
        }
    }

    #[test]
    fn every_line_of_a_flapping_node_changes_something() {
        let file = NAMES.flapping(10_000, 100, 1);
        let mut here = HashMap::new();
        for line in Lines::new(&file) {
            let (name, is_here) = match line.record().expect("a valid line") {
                Record::Alive { name, .. } => (name, true),
                Record::NotAlive { name } => (name, false),
                other => panic!("{other:?}"),
            };
            assert_ne!(here.insert(name, is_here).unwrap_or(false), is_here);
        }
        assert_eq!(here.len(), 100);
    }
}
