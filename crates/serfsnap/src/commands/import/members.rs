//! Replays the records of a `serf` crate's snapshot and converts the result to a document.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Display;
use std::io;
use std::net::SocketAddr;

use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::output::escape::{cut, shown};
use serfsnap_files::snapshot::rules::policy;
use serfsnap_files::snapshot::serf_crate::{Node, Record};
use snapshot_engine::{Document, DocumentReader, MAX_FINDINGS, Member, Mode, Policy};
use snapshot_format::{Addr, LamportTime, Name, Record as Line};

/// The maximum width in columns of a name that a finding quotes.
const QUOTE: usize = 40;
/// The maximum number of nodes with several addresses that a note names; the others are counted.
const MAX_NAMED: usize = 3;

/// The state after some prefix of the records.
///
/// After a `leave`, the state depends on `rejoin_after_leave`, as with Serf's own file: with it, the leave is ignored.
pub(super) struct Members {
    /// The state for an agent with `rejoin_after_leave`.
    rejoining: Replayed,
    /// The state for an agent without it, if there was a `leave`.
    leaving: Option<Replayed>,
    policy: Policy,
    /// The byte offset of the last `leave`.
    pub(super) left_at: Option<u64>,
    pub(super) records: u64,
    pub(super) findings: Vec<Finding>,
    pub(super) findings_total: u64,
}

/// A whole record that was not imported, or an incomplete end of the file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) offset: u64,
    pub(super) len: u64,
    pub(super) kind: &'static str,
    pub(super) meaning: String,
}

/// The alive nodes and the clocks.
///
/// The crate identifies a node by its name and address together.
/// So a node that has moved is there twice, until a record removes the old address.
#[derive(Default)]
struct Replayed {
    /// The number of the last record of each node.
    nodes: HashMap<(Box<[u8]>, SocketAddr), u64>,
    /// Membership, user events and queries; `None` without a record.
    clocks: [Option<LamportTime>; 3],
}

impl Members {
    pub(super) fn new() -> Self {
        Self {
            rejoining: Replayed::default(),
            leaving: None,
            policy: policy(false),
            left_at: None,
            records: 0,
            findings: Vec::new(),
            findings_total: 0,
        }
    }

    /// Applies the record of `len` bytes at `offset`.
    pub(super) fn record(&mut self, offset: u64, len: usize, record: &Record<'_>) {
        self.records += 1;
        let refusal = match record {
            Record::Leave => {
                self.left_at = Some(offset);
                self.leaving = Some(Replayed::default());
                None
            }
            Record::Alive(node) => self.alive(node),
            Record::NotAlive(Node { name, addr }) => {
                let key = (Box::from(*name), *addr);
                self.update(|state| _ = state.nodes.remove(&key));
                None
            }
            Record::Clock(time) => self.clock(0, *time),
            Record::EventClock(time) => self.clock(1, *time),
            Record::QueryClock(time) => self.clock(2, *time),
            Record::Coordinate | Record::Comment => None,
        };
        if let Some((kind, meaning)) = refusal {
            self.find(Finding { offset, len: len as u64, kind, meaning });
        }
    }

    /// Returns the number of nodes in memory.
    pub(super) fn nodes(&self) -> usize {
        self.rejoining.nodes.len()
    }

    /// Counts a finding, and keeps it if it is one of the first.
    pub(super) fn find(&mut self, finding: Finding) {
        self.findings_total += 1;
        if self.findings.len() < MAX_FINDINGS {
            self.findings.push(finding);
        }
    }

    /// Returns the first nodes with several addresses, each with the imported one, and the number of all addresses that
    /// are left out.
    pub(super) fn moved(&self) -> (Vec<(String, SocketAddr)>, usize) {
        let taken = self.rejoining.by_name();
        let left_out = self.rejoining.nodes.len() - taken.len();
        let older = self.rejoining.nodes.keys();
        let mut names: Vec<_> = older
            .filter(|(name, addr)| taken.get(&**name).is_some_and(|(_, taken)| taken != addr))
            .map(|(name, _)| &**name)
            .collect();
        names.sort_unstable();
        names.dedup();
        let first = names.into_iter().take(MAX_NAMED);
        (
            first.map(|name| (cut(&shown(name), QUOTE).into_owned(), taken[name].1)).collect(),
            left_out,
        )
    }

    /// Converts the state to a document.
    pub(super) fn document(&self) -> io::Result<Document> {
        let mut text = Vec::new();
        self.rejoining.write(&mut text);
        if let Some(leaving) = &self.leaving {
            Line::Leave.encode(&mut text);
            leaving.write(&mut text);
        }
        let reader = DocumentReader::new(Mode::Hardened, &self.policy, random_seed());
        snapshot_io::tools::read_document(&*text, reader).map(|(document, _)| document)
    }

    fn alive(&mut self, node: &Node<'_>) -> Option<(&'static str, String)> {
        let Node { name, addr } = *node;
        if let Err(why) = Member::new(name, addr.to_string().as_bytes()) {
            let name = shown(name);
            return Some(("invalid-member", format!("{} at {addr}: {why}", cut(&name, QUOTE))));
        }
        let (key, number) = ((Box::from(name), addr), self.records);
        self.update(|state| _ = state.nodes.insert(key.clone(), number));
        None
    }

    fn clock(&mut self, which: usize, time: u64) -> Option<(&'static str, String)> {
        let most = self.policy.max_clock.0;
        if time > most {
            let why: &dyn Display = &format_args!("{time} is above {most}; ignored");
            return Some(("clock-too-high", why.to_string()));
        }
        self.update(|state| state.clocks[which] = Some(LamportTime(time)));
        None
    }

    fn update(&mut self, change: impl Fn(&mut Replayed)) {
        change(&mut self.rejoining);
        self.leaving.as_mut().into_iter().for_each(change);
    }
}

impl Replayed {
    /// Returns each name with the number of its last record and the address in it.
    fn by_name(&self) -> BTreeMap<&[u8], (u64, SocketAddr)> {
        let mut by_name = BTreeMap::new();
        for ((name, addr), &number) in &self.nodes {
            let newest = by_name.entry(&**name).or_insert((number, *addr));
            if number > newest.0 {
                *newest = (number, *addr);
            }
        }
        by_name
    }

    /// Writes the state as lines of text. `Member` has checked all names, so no name can change the meaning of a line.
    fn write(&self, text: &mut Vec<u8>) {
        for (name, (_, addr)) in self.by_name() {
            let addr = addr.to_string();
            if let (Ok(name), Ok(addr)) = (Name::new(name), Addr::new(addr.as_bytes())) {
                Line::Alive { name, addr }.encode(text);
            }
        }
        // Lines after a `leave` count under both settings, so a clock without a record must not be written as 0.
        let [clock, event, query] = self.clocks;
        let lines =
            [clock.map(Line::Clock), event.map(Line::EventClock), query.map(Line::QueryClock)];
        lines.iter().flatten().for_each(|line| line.encode(text));
    }
}

#[cfg(test)]
mod tests;
