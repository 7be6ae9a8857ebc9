//! Finds nodes that later lines of a log have removed.

use std::ffi::OsStr;

use hashlink::LinkedHashMap;
use serfsnap_files::failure::Failure;
use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::snapshot::blocks::for_each_block;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::rules::{REJOIN_SETTINGS, Reader, policy};
use serfsnap_files::snapshot::typos;
use snapshot_engine::{Document, DocumentReader, Mode, Report, State};
use snapshot_format::{Addr, Line, LineEnd, Name, Record, Trust};

pub use self::revival::{Chosen, Omission, Revival};

mod lost;
mod revival;

/// The maximum number of removed nodes per setting. Clusters have some ten thousand nodes at most, but a malicious file
/// can have any number.
const MAX_NODES: usize = 100_000;
/// The maximum size of their names and addresses, in bytes.
const MAX_TEXT: usize = 32 * 1024 * 1024;

/// The nodes that were removed and have not returned, for both settings of `rejoin_after_leave`.
///
/// Serf writes the same line for a node that failed and for one that left. Three cases show that a node left for good.
/// A second `not-alive` line means that the node was removed after it had failed. In sealed lines, which only this
/// project writes, a failure has a `#@failed` line, and a leave has none. After a `leave` of the owner, no earlier node
/// counts.
#[derive(Default)]
pub struct Departures {
    leaving: Known,
    rejoining: Known,
    line_end: LineEnd,
}

#[derive(Default)]
struct Known {
    /// In the order of their lines.
    nodes: LinkedHashMap<Box<[u8]>, Departure>,
    text: usize,
    forgotten: u64,
}

/// A removed node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Departure {
    addr: Box<[u8]>,
    /// Number of the line that removed it, or of the first one that reports its failure.
    pub line: u64,
    pub how: How,
}

/// Why a node is not alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum How {
    /// It was alive, and failed or left; Serf's own lines do not say which.
    Gone,
    /// It was alive, and a `#@failed` line shows that it failed.
    Down,
    /// It was alive, and left for good.
    Left,
    /// It failed, and was then removed: by autopilot, `force-leave`, or its own leave.
    Removed,
    /// Only its `#@failed` line is left, because an earlier rewrite has removed the `alive` line.
    Failed,
}

impl Departures {
    /// Reads a file as `revive` does.
    pub(crate) fn read(path: &OsStr) -> Result<(Self, Document, Report), Failure> {
        let mut input = Input::open(path, Reader::Ours)?;
        input.silence();
        let mut reader = DocumentReader::new(Mode::Hardened, &policy(false), random_seed());
        let mut departures = Self::default();
        let decoder = for_each_block(&mut input, |block| {
            for line in block.lines {
                departures.line(&mut reader, line, block.trust);
            }
            Ok(())
        })?;
        departures.add_ports(&reader);
        let (document, report) = reader.finish(decoder.torn());
        Ok((departures, document, report))
    }

    /// Passes the next line to the reader, and remembers the node that it removes.
    pub fn line(&mut self, reader: &mut DocumentReader, line: Line<'_>, trust: Trust) {
        self.line_end.advance(&line);
        // Most lines are joins, which matter only for a node that was removed before.
        if self.leaving.nodes.is_empty()
            && self.rejoining.nodes.is_empty()
            && line.bytes.starts_with(b"alive: ")
        {
            return reader.line(line, trust);
        }
        let is_sealed = matches!(trust, Trust::Sealed(_));
        let is_alive = |name: Name<'_>| {
            REJOIN_SETTINGS
                .iter()
                .any(|rejoin_after_leave| reader.state(*rejoin_after_leave).addr_of(name).is_some())
        };
        // A space in the name of a removed node is no typing mistake, unless the reader takes it for one.
        let knows = |name: Name<'_>| {
            is_alive(name)
                || self.rejoining.nodes.contains_key(name.as_bytes())
                    && !Name::new(name.as_bytes().trim_ascii()).is_ok_and(is_alive)
        };
        let record = line.record();
        let meant =
            if is_sealed { None } else { typos::meant(&line, &record, &self.line_end, knows) };
        let record = meant.as_deref().map_or(record, Record::parse);
        let places = match record {
            Ok(Record::NotAlive { name }) => REJOIN_SETTINGS.map(|rejoin_after_leave| {
                reader
                    .state(rejoin_after_leave)
                    .addr_of(name)
                    .map(|addr| Box::from(addr.as_bytes()))
            }),
            _ => [None, None],
        };
        reader.line(line, trust);
        for (rejoin_after_leave, place) in REJOIN_SETTINGS.into_iter().zip(places) {
            let state = reader.state(rejoin_after_leave);
            let departed = if rejoin_after_leave { &mut self.rejoining } else { &mut self.leaving };
            match record {
                Ok(Record::Alive { name, .. }) => departed.forget(name.as_bytes()),
                Ok(Record::NotAlive { name }) => {
                    departed.take_out(name, place, state, line.number, is_sealed);
                }
                Ok(Record::Failed { name, addr, .. }) => {
                    departed.fail(name, addr, state, line.number);
                }
                Ok(Record::Leave) if !rejoin_after_leave => departed.clear(),
                _ => {}
            }
        }
    }

    /// Gives a port to the removed nodes that were typed without one, or forgets them if the file does not show it.
    /// Call it after the last line.
    pub fn add_ports(&mut self, reader: &DocumentReader) {
        let mut port = None;
        for known in [&mut self.leaving, &mut self.rejoining] {
            let mut undialable = Vec::new();
            for (name, departure) in &mut known.nodes {
                // The reader has port 0 in place of a missing one.
                let Some(host) = departure.addr.strip_suffix(b":0") else { continue };
                let Some(port) = port.get_or_insert_with(|| reader.port_so_far()) else {
                    undialable.push(name.to_vec());
                    continue;
                };
                departure.addr = [host, b":", port.as_bytes()].concat().into();
                known.text += port.len() - 1;
            }
            for name in undialable {
                known.forget(&name);
            }
        }
    }

    /// Returns the departures in order, without nodes that were removed after a failure.
    #[cfg(test)]
    fn iter(&self, rejoin_after_leave: bool) -> impl Iterator<Item = (Name<'_>, &Departure)> {
        self.all(rejoin_after_leave).filter(|(_, departure)| departure.how != How::Removed)
    }

    /// Returns all departures in order.
    pub fn all(&self, rejoin_after_leave: bool) -> impl Iterator<Item = (Name<'_>, &Departure)> {
        let known = if rejoin_after_leave { &self.rejoining } else { &self.leaving };
        known.nodes.iter().filter_map(|(name, departure)| Some((Name::new(name).ok()?, departure)))
    }

    /// Returns the number of early departures that were dropped to limit the memory.
    pub const fn forgotten(&self) -> u64 {
        self.rejoining.forgotten
    }
}

impl Departure {
    /// Returns the last address. It is always valid, because it comes from a parsed line.
    pub fn addr(&self) -> Option<Addr<'_>> {
        Addr::new(&self.addr).ok()
    }
}

impl Known {
    fn take_out(
        &mut self,
        name: Name<'_>,
        place: Option<Box<[u8]>>,
        state: &State,
        line: u64,
        is_sealed: bool,
    ) {
        match place {
            Some(addr) if state.addr_of(name).is_none() => {
                let how = if is_sealed { How::Left } else { How::Gone };
                self.remember(name.as_bytes(), Departure { addr, line, how });
            }
            // In a damaged file, the line may mean another node.
            Some(_) => {}
            None => {
                if let Some(departure) = self.nodes.get_mut(name.as_bytes()) {
                    departure.how = How::Removed;
                }
            }
        }
    }

    fn fail(&mut self, name: Name<'_>, addr: Addr<'_>, state: &State, line: u64) {
        if state.addr_of(name).is_some() {
            return;
        }
        let bytes = name.as_bytes();
        let known = self.nodes.get_mut(bytes).map(|departure| &mut departure.how);
        if let Some(how @ (How::Left | How::Gone | How::Down)) = known {
            *how = How::Down;
        } else {
            let addr = addr.as_bytes().into();
            self.remember(bytes, Departure { addr, line, how: How::Failed });
        }
    }

    fn remember(&mut self, name: &[u8], departure: Departure) {
        self.forget(name);
        self.text += name.len() + departure.addr.len();
        self.nodes.insert(name.into(), departure);
        while (self.nodes.len() > MAX_NODES || self.text > MAX_TEXT)
            && let Some((name, departure)) = self.nodes.pop_front()
        {
            self.text -= name.len() + departure.addr.len();
            self.forgotten += 1;
        }
    }

    fn forget(&mut self, name: &[u8]) {
        if let Some((name, departure)) = self.nodes.remove_entry(name) {
            self.text -= name.len() + departure.addr.len();
        }
    }

    fn clear(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use snapshot_format::Lines;

    fn departures(lines: &[u8]) -> Departures {
        let mut reader = DocumentReader::new(Mode::Hardened, &policy(false), 7);
        let mut departures = Departures::default();
        for line in Lines::new(lines) {
            departures.line(&mut reader, line, Trust::Unsealed);
        }
        departures
    }

    fn check(lines: &str, expect: [&[(&str, u64, How)]; 2]) {
        let departures = departures(lines.as_bytes());
        for (rejoin_after_leave, expect) in REJOIN_SETTINGS.into_iter().zip(expect) {
            let found: Vec<_> = departures
                .iter(rejoin_after_leave)
                .map(|(name, departure)| (name.to_string(), departure.line, departure.how))
                .collect();
            let found: Vec<_> =
                found.iter().map(|(name, line, how)| (name.as_str(), *line, *how)).collect();
            assert_eq!(found, expect, "{lines:?} with rejoin {rejoin_after_leave}");
        }
    }

    #[test]
    fn removed_nodes_that_have_not_returned() {
        let a = "alive: a 1.1.1.1:1\n";
        check(a, [&[], &[]]);
        let gone: &[_] = &[("a", 2, How::Gone)];
        check(&format!("{a}not-alive: a\n"), [gone, gone]);
        check(&format!("{a}not-alive: a\n{a}"), [&[], &[]]);
        // The second line means that the node left after it had failed.
        check(&format!("{a}not-alive: a\nnot-alive: a\n"), [&[], &[]]);
        check("not-alive: a\n", [&[], &[]]);
        let down: &[_] = &[("a", 2, How::Down)];
        check(&format!("{a}not-alive: a\n#@failed: a 1.1.1.1:1 5\n"), [down, down]);
        let failed: &[_] = &[("a", 1, How::Failed)];
        check("#@failed: a 1.1.1.1:1 5\n", [failed, failed]);
        check("#@failed: a 1.1.1.1:1 5\nnot-alive: a\n", [&[], &[]]);
    }

    #[test]
    fn a_second_removal_counts_with_spaces_around_the_name() {
        for name in ["a ", " a", "a\r"] {
            check(
                &format!("alive: {name} 1.1.1.1:1\nnot-alive: {name}\nnot-alive: {name}\n"),
                [&[], &[]],
            );
        }
        check("alive: a 1.1.1.1:1 \nnot-alive: a \nnot-alive: a \n", [&[], &[]]);
        // Serf writes the last line for another node.
        let gone = [("a", 2, How::Gone)];
        check("alive: a 1.1.1.1:1\nnot-alive: a\nnot-alive: a \n", [&gone, &gone]);
    }

    #[test]
    fn a_leave_of_the_owner_removes_no_other_node() {
        let file = "alive: a 1.1.1.1:1\nalive: b 1.1.1.1:2\nnot-alive: a\nleave\n";
        check(file, [&[], &[("a", 3, How::Gone)]]);
        check(
            &format!("{file}alive: c 1.1.1.1:3\nnot-alive: c\nnot-alive: b\n"),
            [
                &[("c", 6, How::Gone)],
                &[("a", 3, How::Gone), ("c", 6, How::Gone), ("b", 7, How::Gone)],
            ],
        );
    }

    #[test]
    fn memory_is_bounded_for_any_file() {
        let both = |name: &str| format!("alive: {name} 1.1.1.1:1\nnot-alive: {name}\n");
        let lines: Vec<_> = (0..MAX_NODES + 10).map(|n| both(&n.to_string())).collect();
        let lines = lines.concat();
        let many = departures(lines.as_bytes());
        assert_eq!((many.rejoining.nodes.len(), many.forgotten()), (MAX_NODES, 10));
        assert_eq!(many.all(true).count(), MAX_NODES);
        assert_eq!(many.iter(true).next().unwrap().0.as_bytes(), b"10", "the oldest were dropped");
        let long = "x".repeat(16 * 1024 - 8);
        let lines: Vec<_> = (0..2200).map(|n| both(&format!("{long}{n:08}"))).collect();
        let lines = lines.concat();
        let long = departures(lines.as_bytes());
        assert!(long.rejoining.text <= MAX_TEXT && long.forgotten() > 100);
    }
}
