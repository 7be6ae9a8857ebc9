//! Reports what each line of a file changes.

use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::snapshot::rules::Rules;
use snapshot_engine::{Finding, FindingKind, Replay, State};
use snapshot_format::{Addr, Line, Name, Record, Trust, UnixMillis, salvage};

use crate::state::node_status::{Change, NodeStatus};

/// A replay that reports the change of a node after each line.
///
/// It compares the state before and after the line, so it needs no rules of its own.
pub struct Tracker {
    replay: Replay,
    /// The previous status of the node that the last line changed.
    before: Option<OwnedStatus>,
}

/// The result of a line.
#[derive(Clone, Debug)]
pub struct Step<'a> {
    pub event: Option<Event<'a>>,
    pub finding: Option<Finding>,
}

/// A change that a line makes.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// The status of a node has changed.
    Node(Change<'a>),
    /// The owner has left. With `rejoin_after_leave`, no node is forgotten.
    Left { forgotten: u64 },
}

/// A status that does not borrow from the state.
struct OwnedStatus {
    addr: Vec<u8>,
    failed_at: Option<UnixMillis>,
}

impl Tracker {
    pub fn new(rules: Rules) -> Self {
        let replay = Replay::new(rules.reader.mode(), &rules.policy(), random_seed());
        Self { replay, before: None }
    }

    pub const fn state(&self) -> &State {
        self.replay.state()
    }

    /// Reads the next line.
    pub fn line<'a>(&'a mut self, line: &Line<'a>, trust: Trust) -> Step<'a> {
        let parsed = line.record().ok();
        let names = concerned(line, parsed);
        let state = self.replay.state();
        let alive = state.len() as u64;
        let before: Vec<_> =
            names.iter().map(|name| NodeStatus::of(state, *name).map(OwnedStatus::from)).collect();
        let finding = self.replay.line(line, trust);
        let left = matches!(parsed, Some(Record::Leave)) || is_odd_leave(line, finding.as_ref());
        let state = self.replay.state();
        if left {
            let forgotten = alive.saturating_sub(state.len() as u64);
            return Step { event: Some(Event::Left { forgotten }), finding };
        }
        for (name, before) in names.into_iter().zip(before) {
            let after = NodeStatus::of(state, name);
            if before.as_ref().and_then(OwnedStatus::status) != after {
                self.before = before;
                let before = self.before.as_ref().and_then(OwnedStatus::status);
                let change = Change { name, before, after };
                return Step { event: Some(Event::Node(change)), finding };
            }
        }
        Step { event: None, finding }
    }
}

impl OwnedStatus {
    fn status(&self) -> Option<NodeStatus<'_>> {
        // The bytes come from a valid address.
        let addr = Addr::new(&self.addr).ok()?;
        Some(self.failed_at.map_or(NodeStatus::Alive(addr), |at| NodeStatus::Failed(addr, at)))
    }
}

impl From<NodeStatus<'_>> for OwnedStatus {
    fn from(status: NodeStatus<'_>) -> Self {
        Self { addr: status.addr().as_bytes().to_vec(), failed_at: status.failed_at() }
    }
}

/// Returns the nodes that the line may change; it changes at most one of them.
fn concerned<'a>(line: &Line<'a>, parsed: Option<Record<'a>>) -> Vec<Name<'a>> {
    // Nearly every line names the only node that it can change.
    if line.common().is_some() {
        return parsed.iter().filter_map(name).collect();
    }
    let trimmed = line.bytes.strip_suffix(b"\r").unwrap_or(line.bytes);
    let unmarked = trimmed.strip_prefix(b"\xef\xbb\xbf".as_slice()).filter(|_| line.number == 1);
    let odd = [Some(trimmed).filter(|_| trimmed.len() < line.bytes.len()), unmarked];
    let hidden = salvage(line.bytes).map(|(_, record)| record);
    let read = odd.into_iter().flatten().filter_map(|bytes| Record::parse(bytes).ok());
    parsed.into_iter().chain(read).chain(hidden).filter_map(|record| name(&record)).collect()
}

fn name<'a>(record: &Record<'a>) -> Option<Name<'a>> {
    match *record {
        Record::Alive { name, .. } | Record::NotAlive { name } | Record::Failed { name, .. } => {
            Some(name)
        }
        _ => None,
    }
}

/// Returns whether this is a `leave` with a carriage return or a byte order mark, which the reader has accepted.
fn is_odd_leave(line: &Line<'_>, finding: Option<&Finding>) -> bool {
    let forgiven = finding.is_some_and(|finding| {
        matches!(finding.kind, FindingKind::CarriageReturn | FindingKind::ByteOrderMark)
    });
    forgiven && line.bytes.trim_ascii_end().ends_with(b"leave") && line.bytes.len() <= LONGEST_LEAVE
}

const LONGEST_LEAVE: usize = "\u{feff}leave\r".len();

#[cfg(test)]
mod tests {
    use super::*;
    use serfsnap_files::snapshot::rules::Reader;
    use snapshot_format::Lines;

    const OURS: Rules = Rules::new(Reader::Ours, false);

    /// Checks the changes, and that they lead to the same nodes as the state of the tracker.
    fn check(rules: Rules, file: &str, expect: &[&str]) {
        let mut tracker = Tracker::new(rules);
        let mut expected = std::collections::BTreeMap::new();
        let mut found = Vec::new();
        for line in Lines::new(file.as_bytes()) {
            match tracker.line(&line, Trust::Unsealed).event {
                None => {}
                Some(Event::Left { forgotten }) => {
                    if !rules.rejoins() {
                        expected.clear();
                    }
                    found.push(format!("left {forgotten}"));
                }
                Some(Event::Node(change)) => {
                    let addr = change.addr().map(|addr| addr.to_string()).unwrap_or_default();
                    found.push(format!("{} {} {addr}", change.kind().as_str(), change.name));
                    match change.after {
                        Some(NodeStatus::Alive(_)) => {
                            expected.insert(change.name.to_string(), addr)
                        }
                        _ => expected.remove(&change.name.to_string()),
                    };
                }
            }
        }
        assert_eq!(found, expect, "{rules:?} {file:?}");
        let alive = tracker.state().alive();
        let alive: std::collections::BTreeMap<_, _> =
            alive.map(|(name, addr)| (name.to_string(), addr.to_string())).collect();
        assert_eq!(alive, expected, "{rules:?} {file:?}");
    }

    #[test]
    fn each_line_reports_its_change() {
        check(OURS, "alive: a h:1\nalive: a h:1\nclock: 1\n# x\n", &["alive a h:1"]);
        check(OURS, "alive: a h:1\nalive: a h:2\n", &["alive a h:1", "moved a h:2"]);
        let failed = "alive: a h:1\nnot-alive: a\n#@failed: a h:1 5\nalive: a h:1\nnot-alive: b\n";
        check(OURS, failed, &["alive a h:1", "not-alive a h:1", "failed a h:1", "alive a h:1"]);
        check(
            Rules::new(Reader::Serf, false),
            failed,
            &["alive a h:1", "not-alive a h:1", "alive a h:1"],
        );
        let left = "alive: a h:1\nleave\nalive: b h:1\n";
        check(OURS, left, &["alive a h:1", "left 1", "alive b h:1"]);
        check(Rules::new(Reader::Nomad, true), left, &["alive a h:1", "left 0", "alive b h:1"]);
    }

    #[test]
    fn unusual_lines_follow_the_rules_of_the_reader() {
        let glued = "alive: a h:1\nalive: b 127.alive: c h:3\n";
        check(OURS, glued, &["alive a h:1", "alive c h:3"]);
        check(Rules::new(Reader::Serf, false), glued, &["alive a h:1", "alive b 127.alive: c h:3"]);
        let edited = "\u{feff}alive: a h:1\r\nnot-alive: a\r\nalive: c h:1\r\nleave\r\n";
        check(OURS, edited, &["alive a h:1", "not-alive a h:1", "alive c h:1", "left 1"]);
        check(Rules::new(Reader::Serf, false), edited, &["alive c h:1\\r"]);
        check(OURS, "\u{feff}leave\n", &["left 0"]);
        check(
            Rules::new(Reader::Serf, false),
            "alive: b x\0\0\0\0\0\0\0\0alive: b h:1\n",
            &["alive b x\\u{0}\\u{0}\\u{0}\\u{0}\\u{0}\\u{0}\\u{0}\\u{0}alive: b h:1"],
        );
    }
}
