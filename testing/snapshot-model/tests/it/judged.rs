//! Compares the oracle with the results of the real library for every row of the corpus, under both settings.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use serde_json::Value;
use snapshot_model::{Model, Rules, replay, warnings};

use crate::common::render;

/// The result of the real library for one input and one setting.
struct Judged {
    id: String,
    input: Vec<u8>,
    rejoin: bool,
    model: Model,
    warnings: u64,
}

#[test]
fn serf_mode_equals_the_real_library_on_every_row() {
    let rows = judged();
    assert_eq!(rows.len(), 244 + 88, "the number of rows has changed");
    for row in rows {
        let model = replay(&row.input, &Rules::serf(row.rejoin));
        assert_eq!(model, row.model, "{} with rejoin {}", row.id, row.rejoin);
        assert_eq!(warnings(&row.input) as u64, row.warnings, "{}", row.id);
    }
}

#[test]
fn hardened_mode_differs_from_the_real_library_only_as_listed() {
    let (mut different, mut unexpected) = (BTreeSet::new(), Vec::new());
    for row in judged() {
        let model = replay(&row.input, &Rules::hardened(row.rejoin));
        let meant = DIFFERENT.iter().find(|entry| entry.0 == row.id);
        let is_expected = meant.map_or(model == row.model, |(_, without, with, _)| {
            render(&model) == if row.rejoin { *with } else { *without }
        });
        if !is_expected {
            unexpected.push(format!("{} with rejoin {}: {}", row.id, row.rejoin, render(&model)));
        }
        if meant.is_some() && model != row.model {
            different.insert(row.id);
        }
    }
    assert_eq!(unexpected, [""; 0]);
    assert_eq!(
        different.len(),
        DIFFERENT.len(),
        "an entry is unnecessary; needed are {different:?}"
    );
}

#[test]
fn some_damage_is_read_as_by_the_real_library() {
    let rows = judged();
    for (id, without, with, why) in ALIKE {
        let settings = [(false, without), (true, with)];
        for (rejoin, expected) in settings {
            let row = rows.iter().find(|row| row.id == *id && row.rejoin == rejoin).unwrap();
            let model = replay(&row.input, &Rules::hardened(rejoin));
            assert_eq!(render(&model), *expected, "{id} with rejoin {rejoin}: {why}");
        }
    }
}

/// The inputs that the hardened mode reads differently than Serf: the result without and with
/// `rejoin_after_leave`, and the reason.
const DIFFERENT: &[(&str, &str, &str, &str)] = &[
    same("empty-name", "nothing", "a name must not be empty"),
    same("empty-addr", "nothing", "an empty address cannot be dialled"),
    same("both-empty", "nothing", "neither name nor address"),
    same("not-an-address", "nothing", "no port"),
    same("trailing-space-addr", "foo=1.2.3.4:5", "a space at the end is not part of the address"),
    same("vt-ff", "a\\x0b=1.1.1.1:1", "a form feed at the end is not part of the address"),
    same("alive-no-space", "foo=1.2.3.4:5", "the missing space is a typing mistake"),
    same("capital", "foo=1.2.3.4:5", "a keyword may be typed with a capital"),
    same("tab-separator", "a=1.1.1.1:1", "a tab may separate name and address"),
    same("not-alive-no-space", "nothing", "the missing space is a typing mistake"),
    same("clock-value-4", "clock 5", "a blank before the number"),
    same("event-clock-value-4", "event 5", "a blank before the number"),
    same("query-clock-value-4", "query 5", "a blank before the number"),
    same("clock-value-5", "clock 5", "a space after the number is ignored"),
    same("event-clock-value-5", "event 5", "a space after the number is ignored"),
    same("query-clock-value-5", "query 5", "a space after the number is ignored"),
    same("clock-no-space", "clock 5", "the missing space is a typing mistake"),
    same("clock-two-spaces", "clock 5", "the second space is a typing mistake"),
    ("leave-trailing-space", "nothing", "a=1.1.1.1:1", "a space after `leave` is ignored"),
    ("leave-capital", "nothing", "a=1.1.1.1:1", "a keyword may be typed in capitals"),
    same("long-line", "a=1.1.1.1:1", "the other name is over 16 KiB"),
    same("bom", "foo=1.2.3.4:5, clock 3", "the BOM is ignored"),
    (
        "crlf",
        "nothing",
        "foo=1.2.3.4:5, clock 5",
        "every CR is ignored, so the leave is valid, too",
    ),
    same("clock-value-6", "clock 5", "the CR is ignored"),
    same("event-clock-value-6", "event 5", "the CR is ignored"),
    same("query-clock-value-6", "query 5", "the CR is ignored"),
    same("clock-value-10", "clock 7", "2^64-1 would wrap"),
    same("event-clock-value-10", "event 7", "2^64-1 would wrap"),
    same("query-clock-value-10", "query 7", "2^64-1 would wrap"),
    same("clock-value-11", "clock 7", "over 2^63"),
    same("event-clock-value-11", "event 7", "over 2^63"),
    same("query-clock-value-11", "query 7", "over 2^63"),
    same("leading-space", "foo=1.2.3.4:5", "a valid record starts inside an invalid line"),
    same("nul-prefix", "a=1.1.1.1:1, b=2.2.2.2:2", "the record after the NULs"),
    same(
        "torn-alive-glued",
        "new=10.0.0.9:7946",
        "the torn node is ignored, the glued record is read",
    ),
    same(
        "torn-clock-glued",
        "new=10.0.0.9:7946",
        "the record glued to the torn clock is read, the clock is ignored",
    ),
    same("torn-keyword-glued", "new=10.0.0.9:7946", "the record glued to the torn keyword is read"),
    same("extension-lines", "failed a=1.1.1.1:1@1763000000000", "Serf does not read failed nodes"),
    same(
        "42-torn-alive-line-glued-by-real-serf.snap",
        "a=127.0.0.1:17946, event 1",
        "the glued record is about a known node, and the torn one is lost",
    ),
];

/// Damaged inputs that the hardened mode reads like Serf.
const ALIKE: &[(&str, &str, &str, &str)] = &[
    same(
        "41-torn-tail-after-real-serf-appended.snap",
        "a=127.0.0.1:17946, b=127.0.0.2:17946, clock 4, event 2",
        "the glued record is salvaged, but a was alive anyway; the torn clock is not",
    ),
    same(
        "40-synthetic-torn-tail-input.snap",
        "a=127.0.0.1:17946, b=127.0.0.2:17946, clock 4",
        "the torn end is not a record",
    ),
    same(
        "50-kill9-mid-flood-torn-tail-1.snap",
        "k=127.0.0.1:17946, event 1427",
        "the torn end is not a record",
    ),
    same("unterminated-alive", "a=1.1.1.1:1", "the torn end is not a record"),
    same("unterminated-clock", "clock 3", "the torn end is not a record"),
    same("leave-unterminated", "a=1.1.1.1:1", "the torn end is not a record"),
    same("nul-tail", "a=1.1.1.1:1", "NULs without LF are a torn end"),
    same("nul-hole", "a=1.1.1.1:1, b=2.2.2.2:2", "clocks next to a run of NULs are not salvaged"),
    same("nul-in-name", "a\\x00b=1.1.1.1:1", "a single NUL may be part of a name"),
    same("nbsp", "nothing", "a non-breaking space does not separate the address"),
    same("long-garbage", "a=1.1.1.1:1", "the record after it is intact"),
    (
        "injected-name",
        "evil=6.6.6.6:7946",
        "evil=6.6.6.6:7946",
        "lines injected by a hostile name look like records",
    ),
    (
        "leave",
        "nothing",
        "a=1.1.1.1:1, clock 3, event 4, query 5",
        "undamaged: the setting decides whether the leave counts",
    ),
];

/// Returns an entry with the same result for both settings.
const fn same(
    id: &'static str,
    reading: &'static str,
    why: &'static str,
) -> (&'static str, &'static str, &'static str, &'static str) {
    (id, reading, reading, why)
}

fn judged() -> Vec<Judged> {
    ["edge-cases.jsonl", "replayed-by-serf.jsonl"]
        .into_iter()
        .flat_map(|file| {
            let text = fs::read_to_string(corpus(file)).unwrap();
            text.lines().map(row).collect::<Vec<_>>()
        })
        .collect()
}

/// Parses a row. Edge cases contain their input; the id of other rows is the name of the file.
fn row(line: &str) -> Judged {
    let row: Value = serde_json::from_str(line).unwrap();
    let id = row["id"].as_str().unwrap().to_owned();
    let number = |key: &str| row[key].as_u64().unwrap();
    let alive = row["alive"].as_array().unwrap().iter();
    Judged {
        input: row.get("input_hex").map_or_else(|| fs::read(corpus(&id)).unwrap(), bytes),
        rejoin: row["rejoin_after_leave"].as_bool().unwrap(),
        model: Model {
            alive: alive.map(|node| (bytes(&node["name_hex"]), bytes(&node["addr_hex"]))).collect(),
            clock: number("clock"),
            event_clock: number("event_clock"),
            query_clock: number("query_clock"),
            ..Model::default()
        },
        warnings: number("warnings"),
        id,
    }
}

fn bytes(hex: &Value) -> Vec<u8> {
    let digits = hex.as_str().unwrap().as_bytes().chunks(2);
    digits.map(|pair| u8::from_str_radix(str::from_utf8(pair).unwrap(), 16).unwrap()).collect()
}

fn corpus(file: &str) -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "..", "..", "corpus", file].iter().collect()
}
