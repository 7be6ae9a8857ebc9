//! An example for every kind of finding, with its place and the recovered state.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::common::{corpus, decode_with, edge_case, policy, sealed};
use serde::Deserialize;
use serde::de::value::{Error, U32Deserializer};
use snapshot_engine::{FindingKind, Identity, Mode, State};

enum From {
    /// The id of an edge case.
    Edge(&'static str),
    /// A file that a real agent left.
    Corpus(&'static str),
    /// A file that no Serf agent writes.
    Made(Vec<u8>),
}

use From::{Corpus, Edge, Made};

struct Example {
    kind: &'static str,
    file: From,
    line: u64,
    bytes: Range<u64>,
    /// The alive nodes and the three clocks afterwards.
    left: &'static str,
}

fn example(
    kind: &'static str,
    file: From,
    line: u64,
    bytes: Range<u64>,
    left: &'static str,
) -> Example {
    Example { kind, file, line, bytes, left }
}

/// Returns sealed lines with one flipped bit, so that the seal is wrong.
fn damaged(lines: &[u8], at: usize) -> Vec<u8> {
    let mut file = sealed(lines);
    file[at] ^= 1;
    file
}

fn too_long() -> Vec<u8> {
    [&b"alive: a 1.1.1.1:1\n"[..], &vec![b'x'; 1024 * 1024 + 1], b"\nclock: 4\n"].concat()
}

/// Returns a file in which a seal became a comment, so that the next seal covers less than it should.
fn broken_chain() -> Vec<u8> {
    let first = sealed(b"alive: a 1.1.1.1:1\nclock: 7\n");
    let mut file = [first, sealed(b"alive: b 1.1.1.1:2\nclock: 4\n")].concat();
    file[29] = b'!';
    file
}

fn examples() -> Vec<Example> {
    let of = |lines: &[u8]| Made(sealed(lines));
    let several_ports = b"alive: c 1.1.1.3\nalive: a h:1\nalive: b h:2\n".to_vec();
    vec![
        example("unrecognized", Edge("unknown"), 1, 0..9, "a; 0 0 0"),
        example("interpreted", Edge("capital"), 1, 0..20, "foo; 0 0 0"),
        example(
            "padded-name",
            Made(b"alive: a h:1\nnot-alive: a \n".to_vec()),
            2,
            13..26,
            "a; 0 0 0",
        ),
        example("missing-port", Made(several_ports), 1, 0..16, "a,b; 0 0 0"),
        example("nul-run", Made(b"clock: 4\n\0\0\0\0\0\0\0\0\0\n".to_vec()), 2, 9..18, "; 4 0 0"),
        example("missing-address", Edge("alive-no-addr"), 1, 0..10, "; 0 0 0"),
        example("invalid-address", Edge("not-an-address"), 1, 0..25, "; 0 0 0"),
        example("empty-name", Edge("empty-name"), 1, 0..17, "; 0 0 0"),
        example("name-too-long", Edge("long-line"), 1, 0..70_017, "a; 0 0 0"),
        example("invalid-clock", Edge("clock-value-0"), 2, 9..18, "; 7 0 0"),
        example("clock-too-high", Edge("clock-value-10"), 2, 9..36, "; 7 0 0"),
        example("invalid-coordinate", Edge("coordinate-bad"), 1, 0..16, "; 0 0 0"),
        example("line-too-long", Made(too_long()), 2, 19..1_048_596, "a; 4 0 0"),
        example("salvaged", Edge("torn-alive-glued"), 1, 0..41, "new; 0 0 0"),
        example(
            "glued",
            Corpus("42-torn-alive-line-glued-by-real-serf.snap"),
            2,
            25..70,
            "a; 0 1 0",
        ),
        example("byte-order-mark", Edge("bom"), 1, 0..23, "foo; 3 0 0"),
        example("carriage-return", Edge("crlf"), 1, 0..21, "; 0 0 0"),
        example("seal-mismatch", Made(damaged(b"alive: a 1.1.1.1:1\n", 7)), 2, 0..52, "`; 0 0 0"),
        example("seal-length", Made(broken_chain()), 6, 0..123, "a,b; 0 0 0"),
        example("clock-in-damage", Made(damaged(b"clock: 4\n", 7)), 1, 0..8, "; 0 0 0"),
        example("unknown-extension", Edge("extension-lines"), 5, 80..113, "; 0 0 0"),
        example("newer-format", of(b"#@format: 2\nclock: 4\n"), 1, 0..11, "; 4 0 0"),
        example("other-node", of(b"#@node: elsewhere\nclock: 4\n"), 1, 0..17, "; 4 0 0"),
        example("foreign-cluster", of(b"#@cluster: west\nclock: 4\n"), 1, 0..15, "; 4 0 0"),
    ]
}

fn left(state: &State) -> String {
    let names: Vec<_> = state.alive().map(|(name, _)| name.to_string()).collect();
    let names: BTreeSet<_> = names.iter().map(String::as_str).collect();
    let clocks = state.clocks();
    format!(
        "{}; {} {} {}",
        names.into_iter().collect::<Vec<_>>().join(","),
        clocks.clock,
        clocks.event_clock,
        clocks.query_clock
    )
}

#[test]
fn every_kind_of_finding_has_a_file_that_shows_it() {
    let policy =
        policy(|policy| policy.identity = Identity::new(Some(b"east"), Some(b"here")).unwrap());
    for Example { kind, file, line, bytes, left: expected } in examples() {
        let file = match file {
            Edge(id) => edge_case(id),
            Corpus(name) => corpus(name),
            Made(file) => file,
        };
        let (state, report) = decode_with(&file, Mode::Hardened, &policy);
        let found = report
            .findings
            .iter()
            .find(|finding| finding.kind.as_str() == kind)
            .unwrap_or_else(|| panic!("{kind}: {:?}", report.findings));
        let place = (found.line, found.offset..found.offset + found.len);
        println!("{kind} {place:?} {}", left(&state));
        assert_eq!(place, (line, bytes), "{kind}");
        assert_eq!(left(&state), expected, "{kind}");
    }
}

#[test]
fn every_kind_of_finding_has_an_example_and_is_documented() {
    let shown: BTreeSet<_> = examples().iter().map(|example| example.kind).collect();
    // Serde numbers the variants of the type, so none can be missed.
    let kind = |index| FindingKind::deserialize(U32Deserializer::<Error>::new(index)).ok();
    let words: BTreeSet<_> = (0..).map_while(kind).map(FindingKind::as_str).collect();
    assert_eq!(shown, words);
    let page = include_str!("../../../../docs/FORMAT.md");
    for word in words {
        assert!(page.contains(&format!("\n| `{word}` |")), "{word}");
    }
}
