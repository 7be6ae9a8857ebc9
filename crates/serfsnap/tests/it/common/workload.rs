//! Random events for a recorder, and a check that a snapshot contains the right part of them.
//!
//! Nothing here shares code with the tool: the expected records are derived independently, and the oracle
//! `snapshot-model` reads the files.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;

use serde_json::{Value, json};
use snapshot_model::{Model, Rules};
pub(crate) use test_support::Rng;

const RULES: Rules = Rules::hardened(false);

/// Number of node names. With few names many records replace others, so a small file is soon worth compacting.
const NAMES: u64 = 40;

/// Lines of input for a recorder, and the records that they must produce.
#[derive(Debug)]
pub(crate) struct Workload {
    /// The lines of input, each with its newline.
    pub(crate) input: Vec<String>,
    /// The expected records in order; those of failed nodes lack the time.
    records: Vec<String>,
    /// Number of expected records after the first N lines of input, by N.
    records_after: Vec<usize>,
    base: Model,
    /// The state after all records.
    model: Model,
    has_left: bool,
}

impl Workload {
    /// Creates an empty workload for a file with this state.
    pub(crate) fn starting_from(base: &Model) -> Self {
        let (base, model) = (base.clone(), base.clone());
        Self {
            input: vec![],
            records: vec![],
            records_after: vec![0],
            base,
            model,
            has_left: false,
        }
    }

    /// Creates a workload of `len` random events, without a leave.
    pub(crate) fn random(base: &Model, len: usize, rng: &mut Rng) -> Self {
        let mut workload = Self::starting_from(base);
        workload.add_random(len, rng);
        workload
    }

    /// Adds random events.
    pub(crate) fn add_random(&mut self, len: usize, rng: &mut Rng) {
        for _ in 0..len {
            match rng.below(12) {
                0..=4 => {
                    let members: Vec<_> = (0..=rng.below(3)).map(|_| member(rng)).collect();
                    self.members("member-join", &members);
                }
                5 => self.members("member-update", &[member(rng)]),
                6 => self.members("member-failed", &[member(rng)]),
                7 => self.members("member-leave", &[member(rng)]),
                8 => self.members("member-reap", &[member(rng)]),
                // Some times are too old to be recorded.
                9 => self.user((self.model.event_clock + rng.below(4)).saturating_sub(1)),
                10 => self.query((self.model.query_clock + rng.below(4)).saturating_sub(1)),
                _ => self.clock(self.model.clock + rng.below(4)),
            }
        }
    }

    pub(crate) fn leave(&mut self) {
        if !self.has_left {
            let clock = self.model.clock;
            self.add_record("leave".to_owned());
            if clock > 0 {
                self.add_record(format!("clock: {clock}"));
            }
            self.has_left = true;
        }
        self.add_line(&json!({ "event": "leave" }));
    }

    /// Returns the number of lines of input.
    pub(crate) fn len(&self) -> usize {
        self.input.len()
    }

    /// Returns the expected state of the file after all events.
    pub(crate) const fn model(&self) -> &Model {
        &self.model
    }

    /// Checks that the state of a file is the result of some first part of the expected records.
    ///
    /// `lines` has the numbers of acknowledged and of sent lines: the file must contain the records of every
    /// acknowledged line, and none of a line that was not sent.
    ///
    /// # Errors
    /// Describes the difference.
    pub(crate) fn check(&self, lines: RangeInclusive<usize>, found: &Model) -> Result<(), String> {
        let (acked, sent) = (*lines.start(), *lines.end());
        let (min_records, max_records) = (self.records_after[acked], self.records_after[sent]);
        let mut model = self.base.clone();
        let mut matching = vec![];
        for count in 0..=self.records.len() {
            if is_equal(&model, found) {
                matching.push(count);
            }
            if let Some(record) = self.records.get(count) {
                model.apply_line(record.as_bytes(), &RULES);
            }
        }
        if matching.iter().any(|count| (min_records..=max_records).contains(count)) {
            return Ok(());
        }
        let what = if matching.is_empty() { "no prefix" } else { "the wrong prefix" };
        Err(format!(
            "the file holds {what} of the records (it matches the first {matching:?}): {acked} lines with {min_records} \
             records were acknowledged, {sent} lines with {max_records} records sent\nfound {}\nacknowledged {}",
            describe(found),
            describe(&self.state_after(acked)),
        ))
    }

    /// Returns the expected state after the first lines of input.
    pub(crate) fn state_after(&self, lines: usize) -> Model {
        let mut model = self.base.clone();
        let records = &self.records[..self.records_after[lines]];
        for record in records {
            model.apply_line(record.as_bytes(), &RULES);
        }
        model
    }

    pub(crate) fn user(&mut self, time: u64) {
        if !self.has_left && time > self.model.event_clock {
            self.add_record(format!("event-clock: {time}"));
        }
        self.add_line(&json!({ "event": "user", "ltime": time }));
    }

    fn query(&mut self, time: u64) {
        if !self.has_left && time > self.model.query_clock {
            self.add_record(format!("query-clock: {time}"));
        }
        self.add_line(&json!({ "event": "query", "ltime": time }));
    }

    fn clock(&mut self, time: u64) {
        let seen = time.saturating_sub(1);
        if seen > self.model.clock {
            self.add_record(format!("clock: {seen}"));
        }
        self.add_line(&json!({ "event": "clock", "time": time }));
    }

    fn members(&mut self, event: &str, members: &[(String, String)]) {
        let as_json =
            |(name, addr): &(String, String)| json!({"name": name, "addr": addr, "port": 7946});
        let json: Vec<Value> = members.iter().map(as_json).collect();
        if !self.has_left {
            for (name, addr) in members {
                self.member(event, name, &format!("{addr}:7946"));
            }
        }
        self.add_line(&json!({ "event": event, "members": json }));
    }

    fn member(&mut self, event: &str, name: &str, addr: &str) {
        let was = self.model.alive.get(name.as_bytes()).cloned();
        let had_failed = self.model.failed.contains_key(name.as_bytes());
        match event {
            "member-join" | "member-update" if was.as_deref() != Some(addr.as_bytes()) => {
                self.add_record(format!("alive: {name} {addr}"));
            }
            "member-reap" if was.is_none() => {}
            "member-failed" | "member-reap" if !had_failed => {
                if was.is_some() {
                    self.add_record(format!("not-alive: {name}"));
                }
                let addr =
                    was.map_or_else(|| addr.to_owned(), |was| String::from_utf8(was).unwrap());
                self.add_record(format!("#@failed: {name} {addr} 0"));
            }
            "member-leave" if was.is_some() || had_failed => {
                self.add_record(format!("not-alive: {name}"));
            }
            _ => {}
        }
    }

    fn add_record(&mut self, record: String) {
        self.model.apply_line(record.as_bytes(), &RULES);
        self.records.push(record);
    }

    fn add_line(&mut self, line: &Value) {
        self.input.push(format!("{line}\n"));
        self.records_after.push(self.records.len());
    }
}

fn member(rng: &mut Rng) -> (String, String) {
    let name = match rng.below(NAMES) {
        0 => "with a space".to_owned(),
        1 => "nämlich".to_owned(),
        number => format!("node-{number}"),
    };
    (name, format!("10.0.0.{}", 1 + rng.below(3)))
}

/// Reads a file with the oracle, without the times of failures. A missing file has an empty state.
pub(crate) fn read_model(path: &Path) -> Model {
    match fs::read(path) {
        Ok(bytes) => without_failure_times(snapshot_model::replay(&bytes, &RULES)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Model::default(),
        Err(error) => panic!("{}: {error}", path.display()),
    }
}

/// Converts the JSON output of `inspect`.
pub(crate) fn model_from_json(object: &Value) -> Model {
    let text = |node: &Value, key: &str| node[key].as_str().unwrap().as_bytes().to_vec();
    let number = |key: &str| object[key].as_u64().unwrap();
    let nodes = |key: &str| -> BTreeMap<Vec<u8>, Vec<u8>> {
        let nodes = object[key].as_array().unwrap().iter();
        nodes.map(|node| (text(node, "name"), text(node, "addr"))).collect()
    };
    Model {
        alive: nodes("alive"),
        failed: nodes("failed").into_iter().map(|(name, addr)| (name, (addr, 0))).collect(),
        clock: number("clock"),
        event_clock: number("event_clock"),
        query_clock: number("query_clock"),
    }
}

/// Removes the times of failures: they come from the recorder's clock, so tests cannot predict them.
fn without_failure_times(mut model: Model) -> Model {
    model.failed.values_mut().for_each(|(_, at)| *at = 0);
    model
}

/// Compares the numbers first, because that is fast and they usually differ.
fn is_equal(one: &Model, other: &Model) -> bool {
    let clocks = |of: &Model| (of.clock, of.event_clock, of.query_clock, of.alive.len());
    clocks(one) == clocks(other) && one == other
}

fn describe(model: &Model) -> String {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let alive: Vec<_> =
        model.alive.iter().map(|(name, addr)| format!("{}={}", text(name), text(addr))).collect();
    let failed: Vec<_> = model.failed.keys().map(|name| text(name)).collect();
    format!(
        "clocks {} {} {}, alive {alive:?}, failed {failed:?}",
        model.clock, model.event_clock, model.query_clock
    )
}
