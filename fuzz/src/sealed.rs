//! Flips one bit of a fully sealed file and checks that the damage is found and stays local.

use std::collections::BTreeMap;
use std::ops::Range;

use snapshot_engine::{Clocks, Finding, Member, Mode, Replay, Report, State, Verdict};
use snapshot_format::{Addr, FORMAT, LamportTime, Line, Name, Record, Trust, intended, salvage};

use crate::input::{Batches, SEAL_MARK};
use crate::read::{blocks, policy};
use crate::stretch;

/// Checks a file before and after one bit of it is flipped.
///
/// The first four bytes of the input, little-endian, select the bit. The rest is the lines of the file, with runs.
/// Lines that a writer would not write are skipped, and a seal mark ends a batch.
///
/// A *suspect* line is in the span of a finding or after the last valid seal. Before the flip, the file is clean and
/// fully sealed. After it:
/// * The file is neither clean nor fully sealed.
/// * No clock exceeds its highest value in the intact file.
/// * Every live node was alive at the same address in the intact file, or comes from a suspect line.
/// * Every line without a valid seal is suspect, and suspect lines are only in the batch with the flip and the next one.
/// * Nodes that no suspect line names are unchanged.
///
/// # Panics
/// If a property is violated.
pub fn sealed(data: &[u8]) {
    let (bit, lines) = data.split_at(data.len().min(4));
    let bit = bit.iter().rev().fold(0, |bit, &byte| bit << 8 | usize::from(byte));
    let intact = write(&stretch(lines));
    let mut flipped = intact.clone();
    let bit = bit % (8 * intact.len());
    flipped[bit / 8] ^= 1 << (bit % 8);
    for rejoin in [false, true] {
        let before = Reading::of(&intact, rejoin);
        assert!(before.report.is_wholly_sealed(), "{}", intact.escape_ascii());
        assert_eq!(before.report.verdict(), Verdict::Clean, "{:?}", before.findings);
        let after = Reading::of(&flipped, rejoin);
        after.check_suspects(&before, bit as u64 / 8);
        Comparison { before, after, flipped: &flipped }.check();
    }
}

/// Writes a sealed file: a batch with the format, then batches of valid lines.
fn write(lines: &[u8]) -> Vec<u8> {
    let mut batches = Batches::default();
    batches.add(&Record::Format(FORMAT));
    batches.seal();
    for line in lines.split(|&byte| byte == b'\n') {
        if line == SEAL_MARK {
            batches.seal();
        } else if let Ok(record) = Record::parse(line)
            && is_written(&record)
        {
            batches.add(&record);
        }
    }
    batches.into_file()
}

/// Returns whether a snapshot writer can write this record.
fn is_written(record: &Record<'_>) -> bool {
    let max_clock = policy(false).max_clock;
    match record {
        Record::Alive { name, addr } | Record::Failed { name, addr, .. } => {
            Member::new(name.as_bytes(), addr.as_bytes()).is_ok()
        }
        Record::NotAlive { name } | Record::Seen { name, .. } => {
            Member::new(name.as_bytes(), b"any:1").is_ok()
        }
        Record::Clock(time) | Record::EventClock(time) | Record::QueryClock(time) => {
            (LamportTime(1)..=max_clock).contains(time)
        }
        Record::Format(_) | Record::Seal(_) | Record::Extension(_) => false,
        _ => true,
    }
}

/// Live nodes, each with the offset of its line.
type Alive = BTreeMap<(Vec<u8>, Vec<u8>), u64>;

/// What the hardened mode reads from a file, with offsets.
struct Reading {
    state: State,
    report: Report,
    findings: Vec<Finding>,
    /// The last line of each node that was ever alive.
    alive: Alive,
    /// Every name in a line that may change a live node, also in invalid lines, with the offset of the line.
    named: Vec<(u64, Vec<u8>)>,
    leaves: Vec<u64>,
    /// The offsets of lines without a valid seal.
    unsealed: Vec<u64>,
    /// The end offsets of all batches.
    seals: Vec<u64>,
    /// The highest value of each clock during the replay.
    highest: Clocks,
}

impl Reading {
    fn of(file: &[u8], rejoin: bool) -> Self {
        let mut replay = Replay::new(Mode::Hardened, &policy(rejoin), 7);
        let mut findings = Vec::new();
        let (mut alive, mut named, mut leaves) = (Alive::new(), Vec::new(), Vec::new());
        let (mut unsealed, mut seals) = (Vec::new(), Vec::new());
        let mut highest = Clocks::default();
        let mut line = |line: &Line<'_>, trust: Trust| {
            findings.extend(replay.line(line, trust));
            // The replay takes a sealed line as it is. In others, it also corrects typing mistakes, such as `Alive:`.
            let corrected = intended(line.bytes).unwrap_or_default();
            let nodes = if matches!(trust, Trust::Sealed(_)) {
                // A `#@failed` line changes no live node, so it is not where one comes from.
                let record = line.record().ok().filter(|it| !matches!(it, Record::Failed { .. }));
                record.and_then(node_of).into_iter().collect()
            } else {
                [nodes_in(line.bytes), nodes_in(&corrected)].concat()
            };
            for (name, addr) in nodes {
                if let Some(addr) = addr.filter(|_| replay.state().addr_of(name) == addr) {
                    alive.insert(owned(name, addr), line.offset);
                }
                named.push((line.offset, name.as_bytes().to_vec()));
            }
            leaves.extend((line.bytes == b"leave").then_some(line.offset));
            unsealed.extend((!matches!(trust, Trust::Sealed(_))).then_some(line.offset));
            let seal = matches!(line.record(), Ok(Record::Seal(_)));
            seals.extend(seal.then_some(line.offset + line.len + 1));
            let Clocks { clock, event_clock, query_clock } = replay.state().clocks();
            highest.clock = highest.clock.max(clock);
            highest.event_clock = highest.event_clock.max(event_clock);
            highest.query_clock = highest.query_clock.max(query_clock);
        };
        let decoder = blocks(file, |block| block.lines.for_each(|next| line(&next, block.trust)));
        let (state, report) = replay.finish(decoder.torn());
        Self { state, report, findings, alive, named, leaves, unsealed, seals, highest }
    }

    /// Checks that the suspect ranges cover every line without a valid seal and the byte at `flip`, and no other batches.
    fn check_suspects(&self, intact: &Self, flip: u64) {
        let suspects = self.suspects();
        for at in self.unsealed.iter().chain([&flip]) {
            assert!(suspects.iter().any(|span| span.contains(at)), "byte {at} not in {suspects:?}");
        }
        let start = intact.seals.iter().rfind(|&&end| end <= flip).copied().unwrap_or(0);
        let next = intact.seals.iter().filter(|&&end| end > flip).nth(1);
        let end = next.copied().unwrap_or(intact.report.bytes);
        for span in suspects.iter().filter(|span| !span.is_empty()) {
            assert!(
                start <= span.start && span.end <= end,
                "{span:?} is not within {start}..{end}"
            );
        }
    }

    /// Returns the ranges of all findings, and the range after the last valid seal.
    fn suspects(&self) -> Vec<Range<u64>> {
        let spans = self.findings.iter().map(|found| found.offset..found.offset + found.len + 1);
        spans.chain(std::iter::once(self.report.sealed_until..self.report.bytes)).collect()
    }
}

/// Returns each node that a line may name, in any reading of it, with the address if the record is `alive`.
fn nodes_in(line: &[u8]) -> Vec<(Name<'_>, Option<Addr<'_>>)> {
    let trimmed = line.strip_suffix(b"\r").unwrap_or(line);
    let whole = [line, trimmed].map(|bytes| Record::parse(bytes).ok());
    let inner = [line, trimmed].into_iter().flat_map(salvage).map(|(_, record)| record);
    whole.into_iter().flatten().chain(inner).filter_map(node_of).collect()
}

const fn node_of(record: Record<'_>) -> Option<(Name<'_>, Option<Addr<'_>>)> {
    match record {
        Record::Alive { name, addr } => Some((name, Some(addr))),
        Record::NotAlive { name } | Record::Failed { name, .. } => Some((name, None)),
        _ => None,
    }
}

fn owned(name: Name<'_>, addr: Addr<'_>) -> (Vec<u8>, Vec<u8>) {
    (name.as_bytes().to_vec(), addr.as_bytes().to_vec())
}

struct Comparison<'a> {
    before: Reading,
    after: Reading,
    flipped: &'a [u8],
}

impl Comparison<'_> {
    fn check(&self) {
        let Self { before, after, .. } = self;
        let shown = || self.flipped.escape_ascii();
        assert_ne!(after.report.verdict(), Verdict::Clean, "{}", shown());
        assert!(!after.report.is_wholly_sealed(), "{}", shown());
        let (clocks, highest) = (after.state.clocks(), before.highest);
        assert!(clocks.clock <= highest.clock, "{}", shown());
        assert!(clocks.event_clock <= highest.event_clock, "{}", shown());
        assert!(clocks.query_clock <= highest.query_clock, "{}", shown());

        let suspects = after.suspects();
        let is_suspect = |at: &u64| suspects.iter().any(|span| span.contains(at));
        for (name, addr) in after.state.alive() {
            let node = owned(name, addr);
            // If an address has no port, the replay adds one at its end, so no line has this address.
            let last_named = || after.named.iter().rfind(|(_, other)| other == name.as_bytes());
            let place = after.alive.get(&node).or_else(|| last_named().map(|(at, _)| at));
            let place = place.unwrap_or_else(|| panic!("{name} has no line in {}", shown()));
            assert!(before.alive.contains_key(&node) || is_suspect(place), "{name} in {}", shown());
        }
        // If the flip creates a newline, the rest of a name can become a `leave`, which removes all nodes.
        if after.leaves.iter().any(|at| !before.leaves.contains(at)) {
            return;
        }
        let named = |reading: &Reading, name: &[u8]| {
            reading.named.iter().any(|(at, other)| other == name && is_suspect(at))
        };
        for (name, addr) in before.state.alive() {
            let bytes = name.as_bytes();
            if !named(before, bytes) && !named(after, bytes) {
                assert_eq!(after.state.addr_of(name), Some(addr), "{name} in {}", shown());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_flipped_bit_of_a_file_is_noticed() {
        let lines = b"#@cluster: east\n#@node: me\n# a person's\n#@seal\nclock: 7\nevent-clock: 22\n#@seal\n\
            #@failed: f 10.0.0.5:7946 1763867000000\nalive: a 10.0.0.1:7946\nnot-alive: b\nalive: JJ c:1\n";
        flip_each_bit(lines);
    }

    #[test]
    fn a_node_from_a_damaged_line_is_not_blamed_on_a_sealed_one() {
        // The name ends in a space, which the replay drops when it corrects `Alive:`.
        flip_each_bit(
            b"alive: a  h:1\n#@seal\nclock: 1\n#@seal\nclock: 2\n#@seal\nalive: a  h:1\n",
        );
    }

    #[test]
    fn a_node_whose_port_is_damaged_is_not_blamed_on_a_later_line() {
        // One bit turns the colon into a digit, which leaves an IP address without a port.
        for later in ["#@failed: a h:1 1", "not-alive: a", "alive: a h:1", "leave"] {
            flip_each_bit(format!("alive: a 1.1.1.1:1\n#@seal\n{later}\n").as_bytes());
        }
    }

    fn flip_each_bit(lines: &[u8]) {
        let bits = u32::try_from(8 * write(lines).len()).unwrap();
        for bit in 0..bits {
            sealed(&[&bit.to_le_bytes()[..], lines].concat());
        }
    }
}
