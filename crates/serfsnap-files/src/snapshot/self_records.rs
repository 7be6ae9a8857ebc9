//! Finds the agent that writes a log.
//!
//! Serf, Consul and Nomad record each node that joins, and after a start the agent itself joins first.
//! So the first `alive` line of a log names its owner, and so does the first one after each later start.
//! That line can be recognised because it repeats an alive node.
//! If the agent has a new name, the line repeats nothing. A start then shows in another name at the agent's address.
//! A compaction writes the nodes in random order; it can be recognised by its three clock lines.
//! Rarely, a peer reaches the agent in the moment of its start, and is recorded before it.

use std::borrow::Cow;
use std::collections::HashMap;

use foldhash::fast::FixedState;
use snapshot_format::{LineEnd, Lines, Name, Record};

use crate::hash_seed::random_seed;
use crate::snapshot::clock::Clock;
use crate::snapshot::file_argument::FileArgument;
use crate::snapshot::input::Input;
use crate::snapshot::rules::Reader;
use crate::snapshot::typos;

/// The name and address with which the owner of a log recorded itself last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogOwner {
    pub name: Vec<u8>,
    pub addr: Vec<u8>,
    /// The name and address of the last node in the log, if it is new and came after the cluster had formed.
    ///
    /// It may be the owner under a new name at a new address, which only other files can show.
    pub newcomer: Option<(Vec<u8>, Vec<u8>)>,
    /// Whether a compaction has removed the first line, so that the owner is only the first node that was repeated.
    ///
    /// A peer that was down at the agent's last start stays in the log, and is repeated when it returns.
    pub is_guess: bool,
}

impl LogOwner {
    /// Reads the beginning of the file again; returns `None` for a pipe.
    pub fn read(argument: FileArgument<'_>) -> Option<Self> {
        /// A contradiction in this many bytes saves reading the rest.
        const FIRST_BYTES: usize = 128 * 1024;
        let mut input = Input::open(argument.path(), Reader::Ours).ok()?;
        input.silence();
        if input.size()? > MAX_BYTES as u64 {
            let mut first = SelfRecords::new();
            first.lines(Lines::new(input.first(FIRST_BYTES).ok()?));
            if first.is_ambiguous {
                return None;
            }
        }
        Self::of_head(input.first(MAX_BYTES + 1).ok()?)
    }

    /// Searches the beginning of a log, which must be longer than [`MAX_BYTES`] if the log is.
    pub fn of_head(head: &[u8]) -> Option<Self> {
        let mut records = SelfRecords::new();
        records.is_cut = head.len() > MAX_BYTES;
        records.lines(Lines::new(&head[..head.len().min(MAX_BYTES)]));
        records.finish()
    }
}

/// Adds the next lines of a log to its beginning, as far as [`LogOwner::of_head`] needs them.
pub(crate) fn keep(head: &mut Vec<u8>, lines: Lines<'_>) {
    for line in lines {
        if head.len() > MAX_BYTES {
            return;
        }
        // The first bytes of a line that is too long could look like a record.
        if line.len == line.bytes.len() as u64 {
            head.extend_from_slice(line.bytes);
        }
        head.push(b'\n');
    }
}

/// A name or an address. It is part of the log, unless its line had a typing mistake.
type Bytes<'a> = Cow<'a, [u8]>;

/// An `alive` line.
#[derive(Clone, Debug)]
struct Join<'a> {
    name: Bytes<'a>,
    addr: Bytes<'a>,
    /// Its number among the `alive` lines.
    number: u32,
    /// Whether the member clock rose before the next `alive` line, as after the join of a peer.
    has_raised_clock: bool,
}

/// The last `alive` line of a node.
#[derive(Clone, Copy, Debug)]
struct Seen {
    number: u32,
    was_owner: bool,
}

/// The maximum number of bytes that are read, which is more than Serf's log of a large cluster.
///
/// Later starts are not noticed.
pub const MAX_BYTES: usize = 4 * 1024 * 1024;

/// Searches a log for the lines with which its owner recorded itself.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is an observation of its own")]
struct SelfRecords<'a> {
    alive: HashMap<Bytes<'a>, Seen, FixedState>,
    /// The node that was recorded last at each address.
    by_addr: HashMap<Bytes<'a>, Bytes<'a>, FixedState>,
    /// The number of `alive` lines so far.
    joins: u32,
    expects: Expects,
    /// The node of the previous line if it was new. It may be the owner under a new name.
    joined: Option<Join<'a>>,
    /// The first new node since the last start that has the address of an alive node, and the name of that node.
    ///
    /// A running agent soon records that the old node has failed. Otherwise the new one may be the agent itself.
    successor: Option<(Join<'a>, Bytes<'a>)>,
    /// The line with which the last start began.
    owner: Option<Join<'a>>,
    /// The owner before it got a new name, if only an address shows that.
    predecessor: Option<Join<'a>>,
    /// Whether a clock line has come, as after the first join of a cluster. Later joins do not always raise a clock.
    has_clock: bool,
    /// Whether `joined` came after a clock line and has not raised the member clock, as the join of a peer does.
    is_newcomer: bool,
    /// The records contradict each other.
    is_ambiguous: bool,
    /// A compaction has written the nodes, and no leave has come since.
    is_compacted: bool,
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

impl<'a> SelfRecords<'a> {
    fn new() -> Self {
        let hasher = FixedState::with_seed(random_seed());
        Self {
            alive: HashMap::with_hasher(hasher.clone()),
            by_addr: HashMap::with_hasher(hasher),
            joins: 0,
            expects: Expects::Owner,
            joined: None,
            successor: None,
            owner: None,
            predecessor: None,
            has_clock: false,
            is_newcomer: false,
            is_ambiguous: false,
            is_compacted: false,
            is_cut: false,
        }
    }

    fn lines(&mut self, lines: Lines<'a>) {
        let mut end = LineEnd::default();
        for line in lines {
            // No later line resolves a contradiction.
            if self.is_ambiguous {
                return;
            }
            let record = line.record();
            let knows = |name: Name<'_>| self.alive.contains_key(name.as_bytes());
            end.advance(&line);
            let meant = typos::meant(&line, &record, &end, knows);
            if let (None, Ok(Record::Alive { name, addr })) = (&meant, &record) {
                self.alive(name.as_bytes().into(), &addr.as_bytes().into());
                continue;
            }
            match meant.as_deref().map_or(record, Record::parse) {
                Ok(Record::Alive { name, addr }) => {
                    self.alive(name.as_bytes().to_vec().into(), &addr.as_bytes().to_vec().into());
                }
                Ok(Record::NotAlive { name }) => self.not_alive(name.as_bytes()),
                Ok(Record::Leave) => {
                    self.alive.clear();
                    (self.joined, self.is_compacted) = (None, false);
                    self.expects = Expects::Owner;
                }
                // This project writes this line, then the clocks, then the nodes in sorted order.
                Ok(Record::Format(_)) => self.expects = Expects::Nothing,
                Ok(Record::Clock(_)) => self.clock(Clock::Member),
                Ok(Record::EventClock(_)) => self.clock(Clock::Event),
                Ok(Record::QueryClock(_)) => self.clock(Clock::Query),
                // Damage has swallowed the record of the owner, so the next node is a peer.
                Err(_) if self.expects == Expects::Owner && has_record(line.bytes) => {
                    self.expects = Expects::Nothing;
                }
                _ => {}
            }
        }
    }

    fn finish(self) -> Option<LogOwner> {
        // The lines after the first nodes were not read, so a compaction may have written the nodes.
        let is_undecided = self.is_cut && matches!(self.expects, Expects::Clocks(_));
        let owner = self.owner.filter(|_| !self.is_ambiguous && !is_undecided)?;
        let is_newcomer = self.is_newcomer && !self.is_cut;
        let newcomer = self.joined.filter(|joined| is_newcomer && joined.name != owner.name);
        let newcomer = newcomer.map(|joined| (joined.name.to_vec(), joined.addr.to_vec()));
        Some(LogOwner {
            name: owner.name.to_vec(),
            addr: owner.addr.to_vec(),
            newcomer,
            is_guess: self.is_compacted,
        })
    }

    fn alive(&mut self, key: Bytes<'a>, addr: &Bytes<'a>) {
        let name = &*key;
        self.joins += 1;
        let join = Join {
            name: key.clone(),
            addr: addr.clone(),
            number: self.joins,
            has_raised_clock: false,
        };
        let joined = self.joined.take();
        let last = self.alive.get(name).copied();
        let was_owner = last.is_some_and(|last| last.was_owner);
        // The old owner is back, and its supposed new name joined like a peer: perhaps a peer was only recorded first.
        self.is_ambiguous |= was_owner
            && self
                .owner
                .as_ref()
                .is_some_and(|owner| owner.has_raised_clock && owner.name != name);
        let replaced = self.by_addr.insert(addr.clone(), key.clone());
        let replaced = replaced.filter(|old| self.is_of_this_run(old));
        if matches!(self.expects, Expects::Clocks(1..)) {
            self.settle();
        }
        // A record that was glued to a torn line has the address of the owner, but no real name.
        let is_glued = name.contains(&b':') && has_record(name);
        let has_own_addr =
            self.owner.as_ref().is_some_and(|owner| owner.addr == *addr && owner.name != name);
        // `recover` names the owner and then removes it, so the record of the next start repeats no alive node.
        let is_named_like_owner = self.owner.as_ref().is_some_and(|owner| owner.name == name);
        if self.expects == Expects::Owner {
            // A leave ends the run, so another name after it is no contradiction.
            self.replace_owner(join);
            self.expects = Expects::Clocks(0);
        } else if has_own_addr && !is_glued && (last.is_none() || was_owner) {
            // The agent has started again under a new name, perhaps at the old address of a peer.
            let itself = self.successor.take().map_or(join, |(first, _)| first);
            self.predecessor = self.replace_owner(itself);
        } else if self.is_of_this_run(name) || is_named_like_owner {
            // The agent has started again. If this is another node, the owner was an earlier one, under a new name.
            let is_owner = self.owner.is_none() || is_named_like_owner;
            let renamed = self.successor.take().map(|(first, _)| first).or(joined);
            self.settle();
            match renamed.filter(|renamed| !is_owner && renamed.name != name) {
                Some(renamed) => _ = self.replace_owner(renamed),
                None => self.vote(join),
            }
        } else if last.is_none() && !is_glued {
            if self.successor.is_none() {
                self.successor = replaced.map(|old| (join.clone(), old));
            }
            self.joined = Some(join);
        }
        self.is_newcomer = self.has_clock;
        self.alive.insert(key, Seen { number: self.joins, was_owner });
    }

    fn not_alive(&mut self, name: &[u8]) {
        self.alive.remove(name);
        self.joined = None;
        self.successor.take_if(|(new, old)| new.name == name || **old == *name);
        // An agent never records its own failure, so this was a peer that advertised the same address.
        if self.predecessor.is_some() && self.owner.as_ref().is_some_and(|owner| owner.name == name)
        {
            self.owner = self.predecessor.take();
        }
        self.settle();
    }

    /// Returns whether a node is alive and was recorded since the last start.
    fn is_of_this_run(&self, name: &[u8]) -> bool {
        let start = self.owner.as_ref().map_or(0, |owner| owner.number);
        self.alive.get(name).is_some_and(|seen| seen.number >= start)
    }

    /// Notes a record of the owner. The last one counts, because the agent may have a new address.
    fn vote(&mut self, itself: Join<'a>) {
        self.is_ambiguous |= self.owner.as_ref().is_some_and(|owner| owner.name != itself.name);
        self.replace_owner(itself);
    }

    /// Notes a start, and returns the owner until then.
    fn replace_owner(&mut self, itself: Join<'a>) -> Option<Join<'a>> {
        (self.successor, self.predecessor) = (None, None);
        let old = self.owner.replace(itself)?;
        if let Some(seen) = self.alive.get_mut(&*old.name) {
            seen.was_owner = true;
        }
        Some(old)
    }

    /// Notes a clock line.
    fn clock(&mut self, clock: Clock) {
        self.has_clock = true;
        self.is_newcomer &= clock != Clock::Member;
        if let Some(joined) = &mut self.joined {
            joined.has_raised_clock |= clock == Clock::Member;
        }
        self.expects = match self.expects {
            Expects::Owner => Expects::Owner,
            Expects::Clocks(2) if clock == Clock::Query => {
                // A compaction wrote the nodes so far, so the first one is random.
                (self.owner, self.predecessor, self.successor) = (None, None, None);
                self.is_compacted = true;
                Expects::Nothing
            }
            Expects::Clocks(next) if Clock::ALL.get(next) == Some(&clock) => {
                Expects::Clocks(next + 1)
            }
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

/// Returns whether the record of a node begins somewhere in these bytes.
fn has_record(bytes: &[u8]) -> bool {
    memchr::memmem::find(bytes, b"alive: ").is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(log: &str, expect: Option<&str>) {
        let line = |line: &str| match (line.strip_prefix('+'), line.strip_prefix('~')) {
            // A node is at a host of its own, unless `@` names that of another.
            (Some(node), _) => {
                let (name, host) = node.split_once('@').unwrap_or((node, node));
                format!("alive: {name} {}:1", host.replace(' ', ""))
            }
            (_, Some(name)) => format!("not-alive: {name}"),
            _ => line.to_owned(),
        };
        let log = log.split(", ").map(line).collect::<Vec<_>>().join("\n") + "\n";
        let mut head = Vec::new();
        keep(&mut head, Lines::new(log.as_bytes()));
        let found = LogOwner::of_head(&head).map(|itself| String::from_utf8(itself.name).unwrap());
        assert_eq!(found.as_deref(), expect, "{log}");
    }

    #[test]
    fn an_agent_records_itself_first() {
        check("+a", Some("a"));
        check("\0\0\0alive: a a:1, +b", None);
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
        check("+image, +s1, clock: 1, +web-1, +s1, +web-1, +s1", Some("web-1"));
        check("+a, +b, leave, +x, +b", Some("x"));
    }

    #[test]
    fn a_new_name_at_the_own_address_shows_a_start() {
        check("+a, +x@a", Some("x"));
        check("+a, +x@a, +x@a, +y@a", Some("y"));
        check("+a, +x@a, +a", Some("a"));
        check("+a, +b, +c, clock: 1, +x@a, +y@b, +c", Some("x"));
        check("+a, +b, clock: 1, +x@a, +y@b, +p@a, +q@b", Some("p"));
        check("+a, +x@a, clock: 3, event-clock: 2, query-clock: 0", None);
    }

    #[test]
    fn a_renamed_agent_may_have_the_old_address_of_a_peer() {
        check("+a, +b, +c, clock: 1, +x@b, +y@c, +z@a", Some("x"));
        check("+a, +b, +c, +d, clock: 1, +x@b, +y@c, +d", Some("x"));
        check("+a, +b, clock: 1, +x@b, +y@a, +p@a, +q@b", Some("p"));
    }

    #[test]
    fn an_agent_that_starts_after_a_recovery_stays_the_owner() {
        check("+a, ~a, +b, clock: 0, event-clock: 0, query-clock: 0, +a, +c, +b", Some("a"));
    }

    #[test]
    fn peers_with_used_addresses_are_not_the_owner() {
        check("+a, +b, +y@b", Some("a"));
        check("+a, +b, +y@b, ~b, +x@a", Some("x"));
        check("+a, +b, ~b, +y@b, +x@a", Some("x"));
        check("+a, +b@a, ~b", Some("a"));
        check("+a, +b, +a@local, +b@local", Some("a"));
        check("+a, +b 10alive: a@a", Some("a"));
    }

    #[test]
    fn a_log_that_is_too_long_may_begin_with_a_compaction() {
        let nodes: Vec<_> = (0..200_000).map(|number| format!("+node-{number}")).collect();
        check(&nodes.join(", "), None);
        check(&format!("+a, clock: 1, {}", nodes.join(", ")), Some("a"));
    }

    #[test]
    fn a_peer_before_the_own_record_does_not_rename_the_agent() {
        // Consul 1.8.7 wrote this log as `a`.
        check("+a, +b, clock: 1, +c, clock: 2, event-clock: 1, +b, +a, +c, clock: 3", None);
        check("+b, +a, +c, clock: 2, +a, +b, +c", None);
        check("+image, +s1, clock: 1, +web-1, clock: 2, +s1", Some("web-1"));
    }

    #[test]
    fn contradictory_records_give_no_owner() {
        check("+a, +b, +b, +a", None);
    }
}
