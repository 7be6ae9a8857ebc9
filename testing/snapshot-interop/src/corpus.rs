//! Compares the installed Serf library and Serf's mode with the stored results for the committed files.

use std::fmt;
use std::fs;

use serde::Deserialize;
use snapshot_engine::Mode;

use crate::judge::Judge;
use crate::view::{View, read};
use crate::{Outcome, corpus_path, hex};

/// The stored result of the real library for one input and one setting.
#[derive(Debug)]
pub(crate) struct Row {
    pub(crate) id: String,
    pub(crate) input: Vec<u8>,
    pub(crate) rejoin: bool,
    pub(crate) view: View,
    pub(crate) warnings: u64,
}

#[derive(Deserialize)]
struct StoredRow {
    id: String,
    rejoin_after_leave: bool,
    clock: u64,
    event_clock: u64,
    query_clock: u64,
    alive: Vec<Node>,
    warnings: u64,
    input_hex: Option<String>,
}

#[derive(Deserialize)]
struct Node {
    name_hex: String,
    addr_hex: String,
}

#[derive(Debug, Default)]
pub(crate) struct Figures {
    rows: usize,
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:>9}  stored results, 0 differ from the library or from Serf mode", self.rows)
    }
}

/// Compares each row with the library and with Serf's mode.
pub(crate) fn compare(judge: &mut Judge) -> Outcome<Figures> {
    let rows = rows()?;
    for row in &rows {
        let answer = judge.replay(&row.input, row.rejoin)?;
        let wrong = |who: &str| format!("{who} differs on {} with rejoin {}", row.id, row.rejoin);
        if answer.view != row.view || answer.warnings.len() as u64 != row.warnings {
            return Err(wrong("the library").into());
        }
        let (state, report) = read(&row.input, Mode::Serf, row.rejoin)?;
        if View::from(&state) != row.view || report.findings_total != row.warnings {
            return Err(wrong("Serf mode").into());
        }
    }
    Ok(Figures { rows: rows.len() })
}

/// Reads every row: the edge cases, then the files of agents.
pub(crate) fn rows() -> Outcome<Vec<Row>> {
    let mut rows = Vec::new();
    for name in ["edge-cases.jsonl", "replayed-by-serf.jsonl"] {
        for line in fs::read_to_string(corpus_path(name))?.lines() {
            let stored: StoredRow = serde_json::from_str(line)?;
            rows.push(row(stored)?);
        }
    }
    Ok(rows)
}

fn row(stored: StoredRow) -> Outcome<Row> {
    let input = match &stored.input_hex {
        Some(digits) => hex::decode(digits)?,
        None => fs::read(corpus_path(&stored.id))?,
    };
    let node = |node: &Node| Ok((hex::decode(&node.name_hex)?, hex::decode(&node.addr_hex)?));
    Ok(Row {
        view: View {
            alive: stored.alive.iter().map(node).collect::<Outcome<_>>()?,
            clock: stored.clock,
            event_clock: stored.event_clock,
            query_clock: stored.query_clock,
        },
        id: stored.id,
        input,
        rejoin: stored.rejoin_after_leave,
        warnings: stored.warnings,
    })
}
