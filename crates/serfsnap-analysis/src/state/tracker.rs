//! Reports what each line of a file changes.

use std::ffi::{OsStr, OsString};

use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::snapshot::blocks::for_each_block;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::rules::Rules;
use snapshot_engine::{Finding, FindingKind, Replay, State};
use snapshot_format::{Addr, Line, Name, Record, Trust, UnixMillis, intended, salvage};

use crate::state::node_status::{Change, NodeStatus};

/// A replay that reports the change of a node after each line.
///
/// It compares the state before and after the line, so it needs no rules of its own.
pub struct Tracker {
    replay: Replay,
    rules: Rules,
    /// The file, if it can be read a second time.
    file: Option<OsString>,
    /// The last line without its typing mistakes, if it has any.
    corrected: Option<Vec<u8>>,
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
    /// Creates a tracker. `file` has the lines that it will get, unless they come from a pipe.
    pub fn new(rules: Rules, file: Option<&OsStr>) -> Self {
        let file = file.map(OsStr::to_owned);
        Self { replay: new_replay(rules), rules, file, corrected: None, before: None }
    }

    pub const fn state(&self) -> &State {
        self.replay.state()
    }

    /// Reads the next line.
    pub fn line<'a>(&'a mut self, line: &Line<'a>, trust: Trust) -> Step<'a> {
        let parsed = line.record().ok();
        let is_common = line.common().is_some();
        self.corrected = if is_common { None } else { intended(unmarked(line)) };
        let corrected = self.corrected.as_deref().and_then(|line| Record::parse(line).ok());
        // Nearly every line names the only node that it can change.
        let names = if is_common {
            parsed.iter().filter_map(name).collect()
        } else {
            concerned(line, [parsed, corrected])
        };
        let state = self.replay.state();
        let alive = state.len() as u64;
        let before: Vec<_> =
            names.iter().map(|name| NodeStatus::of(state, *name).map(OwnedStatus::from)).collect();
        let mut finding = self.replay.line(line, trust);
        let (file, rules) = (self.file.as_deref(), self.rules);
        self.replay.add_ports(|so_far| {
            let whole = file.and_then(|file| whole_replay(file, rules));
            let port = whole.as_ref().unwrap_or(so_far).port_so_far();
            if let (None, Some(finding)) = (&port, &mut finding) {
                finding.kind = FindingKind::MissingPort;
            }
            port
        });
        let is_accepted = finding.as_ref().is_some_and(|finding| is_forgiven(finding.kind));
        let left = parsed == Some(Record::Leave) || is_accepted && corrected == Some(Record::Leave);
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

fn new_replay(rules: Rules) -> Replay {
    Replay::new(rules.reader.mode(), &rules.policy(), random_seed())
}

/// Replays the whole file, because the port for addresses without one may depend on its last line.
///
/// Returns `None` if no node is left there, as after a leave. It also does if the file cannot be read to its end, which
/// the first reading reports when it gets there.
fn whole_replay(file: &OsStr, rules: Rules) -> Option<Replay> {
    let (mut input, mut replay) = (Input::open(file, rules.reader).ok()?, new_replay(rules));
    input.silence();
    let read = for_each_block(&mut input, |block| {
        replay.block(block);
        Ok(())
    });
    (read.is_ok() && !replay.state().is_empty()).then_some(replay)
}

/// Returns the nodes that an unusual line may change, beside those of `records`. It changes at most one of them.
fn concerned<'a>(line: &Line<'a>, records: [Option<Record<'a>>; 2]) -> Vec<Name<'a>> {
    let trimmed = unmarked(line).strip_suffix(b"\r").unwrap_or(unmarked(line));
    // Each record costs its length, and the replay takes only one of the first two.
    let hidden = salvage(line.bytes).take(2).map(|(_, record)| record);
    let read = records.into_iter().chain([Record::parse(trimmed).ok()]).flatten();
    read.chain(hidden).filter_map(|record| name(&record)).collect()
}

/// Returns the line without the byte order mark of its file.
fn unmarked<'a>(line: &Line<'a>) -> &'a [u8] {
    let rest = line.bytes.strip_prefix("\u{feff}".as_bytes());
    rest.filter(|_| line.number == 1).unwrap_or(line.bytes)
}

fn name<'a>(record: &Record<'a>) -> Option<Name<'a>> {
    match *record {
        Record::Alive { name, .. } | Record::NotAlive { name } | Record::Failed { name, .. } => {
            Some(name)
        }
        _ => None,
    }
}

/// Returns whether the reader has applied a line with this finding.
const fn is_forgiven(kind: FindingKind) -> bool {
    use FindingKind::{ByteOrderMark, CarriageReturn, Interpreted};
    matches!(kind, ByteOrderMark | CarriageReturn | Interpreted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serfsnap_files::snapshot::rules::Reader;
    use snapshot_format::Lines;

    const OURS: Rules = Rules::new(Reader::Ours, false);

    /// Checks the changes, and that they lead to the same nodes as the state of the tracker.
    fn check(rules: Rules, file: &str, expect: &[&str]) {
        let mut tracker = Tracker::new(rules, None);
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
    fn a_line_with_many_keywords_concerns_few_nodes() {
        for keywords in [14, 140_000] {
            let file = "alive: ".repeat(keywords) + "\n";
            let line = Lines::new(file.as_bytes()).next().unwrap();
            assert_eq!(concerned(&line, [None; 2]).len(), 3);
        }
        // The innermost record has no name, so the second one counts.
        check(OURS, "xalive: aalive: balive:  h:1\n", &["alive balive:  h:1"]);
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
        let typed = "Alive:a h:1\nalive: b\t10.0.0.2\nalive: b 10.0.0.2:1\n not-alive: a\nLeave\n";
        check(OURS, typed, &["alive a h:1", "alive b 10.0.0.2:1", "not-alive a h:1", "left 1"]);
        check(
            Rules::new(Reader::Serf, false),
            "alive: b x\0\0\0\0\0\0\0\0alive: b h:1\n",
            &["alive b x\\u{0}\\u{0}\\u{0}\\u{0}\\u{0}\\u{0}\\u{0}\\u{0}alive: b h:1"],
        );
    }
}
