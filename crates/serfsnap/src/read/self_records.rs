//! Finds the agent that writes a log.
//!
//! Serf, Consul and Nomad record each node that joins, and after a start the agent itself joins first.
//! So the first `alive` line of a log names its owner, and so does the first one after each later start.
//! That line can be recognised because it repeats an alive node.
//! A compaction writes the nodes in random order; it can be recognised by its three clock lines.

use std::collections::HashMap;

use foldhash::fast::FixedState;
use snapshot_format::{Lines, Name, Record};

use crate::read::input::Input;
use crate::read::reading::random_seed;
use crate::read::rules::Reader;
use crate::read::subject::Subject;
use crate::read::typos;

/// The name and address with which the owner of a log recorded itself last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LogOwner {
    pub(crate) name: Vec<u8>,
    pub(crate) addr: Vec<u8>,
}

/// The maximum number of bytes that are read, which is more than Serf's log of a large cluster.
///
/// Later starts are not noticed.
pub(crate) const MAX_BYTES: usize = 4 * 1024 * 1024;

/// Searches a log for the lines with which its owner recorded itself.
#[derive(Debug)]
pub(crate) struct SelfRecords {
    /// The alive nodes, each with the number of the start after which it was recorded last.
    alive: HashMap<Box<[u8]>, u32, FixedState>,
    starts: u32,
    expects: Expects,
    /// The node of the previous line if it was new. It may be the owner under a new name.
    joined: Option<LogOwner>,
    owner: Option<LogOwner>,
    /// The records contradict each other.
    is_ambiguous: bool,
    /// The log is longer than `MAX_BYTES`.
    is_cut: bool,
}

/// What the next lines can show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expects {
    /// The next node is the owner.
    Owner,
    /// The first node was the owner, unless three clock lines in a row follow the nodes: then the log was compacted.
    /// With the number of clock lines so far.
    Clocks(usize),
    Nothing,
}

impl SelfRecords {
    pub(crate) fn new() -> Self {
        Self {
            alive: HashMap::with_hasher(FixedState::with_seed(random_seed())),
            starts: 0,
            expects: Expects::Owner,
            joined: None,
            owner: None,
            is_ambiguous: false,
            is_cut: false,
        }
    }

    /// Reads the file again; returns `None` for a pipe.
    pub(crate) fn read(subject: Subject<'_>) -> Option<LogOwner> {
        let mut input = Input::open(subject.path(), Reader::Ours).ok()?;
        input.silence();
        if !input.is_regular() {
            return None;
        }
        let mut records = Self::new();
        let head = input.first(MAX_BYTES + 1).ok()?;
        records.lines(Lines::new(head));
        records.finish()
    }

    /// Processes the next lines of the log.
    pub(crate) fn lines(&mut self, lines: Lines<'_>) {
        for line in lines {
            if line.offset + line.len >= MAX_BYTES as u64 {
                self.is_cut = true;
                return;
            }
            let record = line.record();
            let knows = |name: Name<'_>| self.alive.contains_key(name.as_bytes());
            let meant = typos::meant(&line, &record, knows);
            match meant.as_deref().map_or(record, Record::parse) {
                Ok(Record::Alive { name, addr }) => self.alive(name.as_bytes(), addr.as_bytes()),
                Ok(Record::NotAlive { name }) => {
                    self.alive.remove(name.as_bytes());
                    self.joined = None;
                    self.settle();
                }
                Ok(Record::Leave) => {
                    self.alive.clear();
                    self.expects = Expects::Owner;
                }
                // This project writes this line, then the clocks, then the nodes in sorted order.
                Ok(Record::Format(_)) => self.expects = Expects::Nothing,
                Ok(Record::Clock(_)) => self.clock(0),
                Ok(Record::EventClock(_)) => self.clock(1),
                Ok(Record::QueryClock(_)) => self.clock(2),
                _ => {}
            }
        }
    }

    pub(crate) fn finish(self) -> Option<LogOwner> {
        // The lines after the first nodes were not read, so a compaction may have written the nodes.
        let is_undecided = self.is_cut && matches!(self.expects, Expects::Clocks(_));
        self.owner.filter(|_| !self.is_ambiguous && !is_undecided)
    }

    fn alive(&mut self, name: &[u8], addr: &[u8]) {
        let itself = || LogOwner { name: name.to_vec(), addr: addr.to_vec() };
        let joined = self.joined.take();
        let last = self.alive.get(name).copied();
        if matches!(self.expects, Expects::Clocks(1..)) {
            self.settle();
        }
        if self.expects == Expects::Owner {
            self.starts += 1;
            self.vote(itself());
            self.expects = Expects::Clocks(0);
        } else if last == Some(self.starts) {
            // The agent has started again. If this is another node, the owner was the previous one, under a new name.
            let is_owner = self.owner.as_ref().is_none_or(|owner| owner.name == name);
            let renamed = joined.filter(|joined| !is_owner && joined.name != name);
            self.starts += 1;
            self.settle();
            if renamed.is_some() {
                self.owner = renamed;
            } else {
                self.vote(itself());
            }
        } else if last.is_none() {
            self.joined = Some(itself());
        }
        match self.alive.get_mut(name) {
            Some(last) => *last = self.starts,
            None => _ = self.alive.insert(name.into(), self.starts),
        }
    }

    /// Notes a record of the owner. The last one counts, because the agent may have a new address.
    fn vote(&mut self, itself: LogOwner) {
        self.is_ambiguous |= self.owner.as_ref().is_some_and(|owner| owner.name != itself.name);
        self.owner = Some(itself);
    }

    /// Notes a clock line; `number` is its position in a compaction.
    fn clock(&mut self, number: usize) {
        self.expects = match self.expects {
            Expects::Owner => Expects::Owner,
            Expects::Clocks(2) if number == 2 => {
                // A compaction wrote the nodes so far, so the first one is random.
                self.owner = None;
                Expects::Nothing
            }
            Expects::Clocks(next) if number == next => Expects::Clocks(next + 1),
            _ => Expects::Nothing,
        };
    }

    /// Notes that no compaction wrote the nodes so far.
    fn settle(&mut self) {
        if self.expects != Expects::Owner {
            self.expects = Expects::Nothing;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(log: &str, expect: Option<&str>) {
        let mut records = SelfRecords::new();
        let line = |line: &str| match (line.strip_prefix('+'), line.strip_prefix('~')) {
            (Some(name), _) => format!("alive: {name} 10.0.0.1:1"),
            (_, Some(name)) => format!("not-alive: {name}"),
            _ => line.to_owned(),
        };
        let log = log.split(", ").map(line).collect::<Vec<_>>().join("\n") + "\n";
        records.lines(Lines::new(log.as_bytes()));
        let found = records.finish().map(|itself| String::from_utf8(itself.name).unwrap());
        assert_eq!(found.as_deref(), expect, "{log}");
    }

    #[test]
    fn an_agent_records_itself_first() {
        check("+a", Some("a"));
        check("+a, +b, clock: 1, +c, event-clock: 1", Some("a"));
        check("clock: 1", None);
    }

    #[test]
    fn an_agent_records_itself_first_after_each_start() {
        check("+a, +b, +a, +b, +a", Some("a"));
        check("+a, +b, ~b, +b, +a, +c, +b", Some("a"));
        check("+a, +b, leave, clock: 3, +a", Some("a"));
        check("+a, +b, +c, +a, +a, +c, +b", Some("a"));
    }

    #[test]
    fn the_first_node_of_a_compaction_is_not_the_owner() {
        let compacted = "+b, +a, +c, clock: 3, event-clock: 2, query-clock: 0";
        check(compacted, None);
        check(&format!("{compacted}, +d"), None);
        check(&format!("{compacted}, event-clock: 3, +a, +b"), Some("a"));
        check("+a, +b, clock: 1, clock: 2, clock: 3, +c", Some("a"));
        check("+a, clock: 1, +b, event-clock: 1, +c, query-clock: 1", Some("a"));
        check("#@format: 1, clock: 3, +b, +a", None);
        check("#@format: 1, clock: 3, +b, +a, +a, +b", Some("a"));
    }

    #[test]
    fn an_agent_that_was_renamed_is_known_by_its_new_name() {
        check("+image, +s1, clock: 1, +web-1, +s1, +image", Some("web-1"));
    }

    #[test]
    fn a_log_that_is_too_long_may_begin_with_a_compaction() {
        let nodes: Vec<_> = (0..200_000).map(|number| format!("+node-{number}")).collect();
        check(&nodes.join(", "), None);
        check(&format!("+a, clock: 1, {}", nodes.join(", ")), Some("a"));
    }

    #[test]
    fn contradictory_records_give_no_owner() {
        check("+a, +b, +b, +a", None);
    }
}
