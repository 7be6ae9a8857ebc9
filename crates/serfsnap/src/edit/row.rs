//! A plan as JSON.

use std::ffi::OsStr;

use serde::Serialize;
use serfsnap_analysis::state::node_status::NodeStatus;
use serfsnap_files::output::json::{self, Found, Text};

use crate::edit::change::{ClockEdit, NodeChange};
use crate::edit::lost_peers::LostPeer;
use crate::edit::plan::{Edit, Plan};

/// The object that every editing command prints.
#[derive(Serialize)]
pub(crate) struct Row<'a> {
    schema: u32,
    #[serde(flatten)]
    path: Text<'a>,
    changes: bool,
    written: bool,
    old_bytes: u64,
    new_bytes: u64,
    old_lines: u64,
    new_lines: u64,
    torn_bytes: u64,
    dropped_comments: u64,
    /// Number of nodes that stay alive at the same address.
    kept: usize,
    nodes: Vec<Node<'a>>,
    clocks: Vec<Clock>,
    notes: Vec<String>,
    findings: Vec<Found>,
    findings_total: u64,
    #[serde(flatten)]
    backup: Text<'a>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    dropped_peers: Vec<Peer<'a>>,
}

#[derive(Serialize)]
struct Peer<'a> {
    #[serde(flatten)]
    name: Text<'a>,
    #[serde(flatten)]
    addr: Text<'a>,
}

#[derive(Serialize)]
struct Node<'a> {
    #[serde(flatten)]
    name: Text<'a>,
    change: &'static str,
    reading: &'static str,
    was: Option<Place<'a>>,
    becomes: Option<Place<'a>>,
}

#[derive(Serialize)]
struct Place<'a> {
    state: &'static str,
    #[serde(flatten)]
    addr: Text<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed_at_ms: Option<u64>,
}

#[derive(Serialize)]
struct Clock {
    #[serde(rename = "clock")]
    which: &'static str,
    reading: &'static str,
    was: u64,
    becomes: u64,
}

impl<'a> Row<'a> {
    pub(crate) fn new(
        edit: &impl Edit,
        plan: &'a Plan,
        path: &'a OsStr,
        backup: Option<&'a OsStr>,
    ) -> Self {
        let report = plan.report();
        let is_needed = edit.is_needed(plan);
        let changes = plan.changes();
        Self {
            schema: json::SCHEMA,
            path: Text::new("path", path.as_encoded_bytes()),
            changes: is_needed,
            written: backup.is_some(),
            old_bytes: report.bytes,
            new_bytes: if is_needed { plan.new_bytes } else { report.bytes },
            old_lines: report.lines,
            new_lines: if is_needed { plan.new_lines } else { report.lines },
            torn_bytes: plan.torn_bytes(),
            dropped_comments: plan.document().dropped_comments(),
            kept: plan.kept(false),
            nodes: changes.nodes.iter().map(Node::from).collect(),
            clocks: changes.clocks.iter().map(Clock::from).collect(),
            notes: [plan.warnings(), plan.notes()].concat(),
            findings: report.findings.iter().map(Found::from).collect(),
            findings_total: report.findings_total,
            backup: Text::or_null("backup", backup.map(OsStr::as_encoded_bytes)),
            dropped_peers: plan.dropped_peers.iter().map(Peer::from).collect(),
        }
    }
}

impl<'a> From<&'a LostPeer> for Peer<'a> {
    fn from(peer: &'a LostPeer) -> Self {
        Self { name: Text::new("name", &peer.name), addr: Text::new("addr", &peer.addr) }
    }
}

impl<'a> From<&NodeChange<'a>> for Node<'a> {
    fn from(change: &NodeChange<'a>) -> Self {
        let name = Text::new("name", change.name.as_bytes());
        let [was, becomes] = [change.was, change.becomes].map(|status| status.map(Place::from));
        let (reading, word) = (change.seen.as_str(), change.word());
        Self { name, change: word, reading, was, becomes }
    }
}

impl<'a> From<NodeStatus<'a>> for Place<'a> {
    fn from(status: NodeStatus<'a>) -> Self {
        let addr = Text::new("addr", status.addr().as_bytes());
        Self { state: status.word(), addr, failed_at_ms: status.failed_at().map(|at| at.0) }
    }
}

impl From<&ClockEdit> for Clock {
    fn from(change: &ClockEdit) -> Self {
        let ClockEdit { seen, change } = change;
        let which = change.clock.field();
        Self { which, reading: seen.as_str(), was: change.before, becomes: change.after }
    }
}
