//! Generates the seeds of every target from files of real agents and from the edge cases of the corpus.
//!
//! Only a few are committed, so that `cargo fuzz` has a start; `BLESS=1 cargo test -p serfsnap-fuzz seeds` writes them.
//! The tests check all, and `cargo xtask fuzz` has all written to the folder in `FUZZ_SEEDS`.

mod made;
mod recovery;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use serde_json::Value;
use snapshot_format::{Coordinate, Lines, Record};
use snapshot_model::crc32c;
use test_support::{paths_with, unhex};

use crate::{SEAL_MARK, TARGETS};

/// Maximum size of a seed, because mutations of a large one are slow.
const MAX_SEED: usize = 4096;
/// Number of bytes taken from each end of a larger file, whose lines are similar.
const CUT: usize = 1500;
/// Maximum size of all seeds, so that the tests stay fast.
const MAX_TOTAL: usize = 300 * 1024;
/// Prefixes of the names of seeds. The other files of the corpus were found by a fuzzer.
const PREFIXES: [&str; 3] = ["edge-", "made-", "snap-"];
/// The seeds that are committed for the targets that read snapshots.
const CHOSEN: [&str; 6] = [
    "made-all",       // Every kind of line.
    "made-false-crc", // A wrong seal.
    "snap-06-c",      // An agent that has left.
    "snap-20-v6a",    // IPv6.
    "snap-30-o1",     // Unusual names.
    "snap-42-torn",   // A torn line to which Serf has appended.
];

/// All seeds, each named `TARGET/NAME`.
pub(super) static ALL: LazyLock<Seeds> = LazyLock::new(seeds);

/// Seeds by name.
type Seeds = BTreeMap<String, Vec<u8>>;

#[test]
fn the_committed_seeds_are_up_to_date() {
    assert!(ALL.values().map(Vec::len).sum::<usize>() < MAX_TOTAL);
    if let Some(dir) = std::env::var_os("FUZZ_SEEDS") {
        write(Path::new(&dir), &ALL);
    }
    let mut made = ALL.clone();
    made.retain(|name, _| CHOSEN.iter().any(|chosen| name.ends_with(chosen)));
    made.extend(recovery::seeds());
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
    if std::env::var_os("BLESS").is_some() {
        write(&dir, &made);
    }
    let committed = read(&dir);
    let names = |seeds: &Seeds| seeds.keys().cloned().collect::<BTreeSet<_>>();
    assert_eq!(names(&committed), names(&made));
    for (name, bytes) in committed {
        assert!(bytes == made[&name], "{name} differs");
    }
}

fn seeds() -> Seeds {
    let files = files();
    let made = made::seeds();
    let mut seeds = recovery::seeds();
    let mut lines = BTreeSet::new();
    for (name, file) in files.iter().chain(&made) {
        let mut add = |target: &str, variant: &str, bytes: Vec<u8>| {
            // Skips duplicates.
            let new = !seeds.iter().any(|(other, seed): (&String, _)| {
                other.starts_with(&format!("{target}/")) && *seed == bytes
            });
            if new && !bytes.is_empty() {
                seeds.insert(format!("{target}/{name}{variant}"), bytes);
            }
        };
        if file.split(|&byte| byte == b'\n').fold(false, |new, line| lines.insert(line) | new) {
            add("parse", "", file.clone());
        }
        add("replay", "", file.clone());
        // The other targets treat the three clocks alike.
        if name.starts_with("edge-event-clock") || name.starts_with("edge-query-clock") {
            continue;
        }
        let marked = marked(file);
        if !name.starts_with("edge-") {
            add("replay", "-sealed", marked.clone());
        }
        add("decoder_chunks", "", [&[2, 7, 0, 100, 0][..], &marked].concat());
        if file.windows(7).any(|window| window == b"alive: ") {
            add("sealed", "", [&crc32c(name.as_bytes()).to_le_bytes()[..], &marked].concat());
        }
        add("roundtrip", "", fields(file));
    }
    seeds
}

/// Reads the files of real agents and the edge cases.
fn files() -> Seeds {
    let dir: PathBuf = [env!("CARGO_MANIFEST_DIR"), "..", "corpus"].iter().collect();
    let mut files = Seeds::new();
    let judged = fs::read_to_string(dir.join("edge-cases.jsonl")).unwrap();
    for row in judged.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        let input = unhex(row["input_hex"].as_str().unwrap());
        if input.len() <= MAX_SEED {
            files.insert(format!("edge-{}", row["id"].as_str().unwrap()), input);
        }
    }
    for path in paths_with(dir, "snap") {
        // The first two parts of a file name are unique: `05-c-events-queries` becomes `05-c`.
        let stem = path.file_stem().unwrap().to_str().unwrap();
        let name = stem.split('-').take(2).collect::<Vec<_>>().join("-");
        let file = fs::read(&path).unwrap();
        let halves = if file.len() <= MAX_SEED {
            vec![("", &file[..])]
        } else {
            vec![("-head", &file[..CUT]), ("-tail", &file[file.len() - CUT..])]
        };
        for (half, bytes) in halves {
            let known = files.insert(format!("snap-{name}{half}"), bytes.to_vec());
            assert!(known.is_none(), "two files are called {name}");
        }
    }
    files
}

/// Adds a seal mark after every four lines.
fn marked(file: &[u8]) -> Vec<u8> {
    let lines: Vec<_> = file.split_inclusive(|&byte| byte == b'\n').collect();
    let batches = lines.chunks(4).map(|batch| {
        let whole = batch.concat().ends_with(b"\n");
        let mark = if whole { [SEAL_MARK, b"\n"].concat() } else { Vec::new() };
        [batch.concat(), mark].concat()
    });
    batches.collect::<Vec<_>>().concat()
}

/// Encodes the records of a file in the input format of `roundtrip`.
fn fields(file: &[u8]) -> Vec<u8> {
    let mut fields = Vec::new();
    for record in Lines::new(file).filter_map(|line| line.record().ok()) {
        let (kind, parts): (u8, Vec<Vec<u8>>) = match record {
            Record::Alive { name, addr } => {
                (b'a', vec![text(name.as_bytes()), text(addr.as_bytes())])
            }
            Record::NotAlive { name } => (b'n', vec![text(name.as_bytes())]),
            Record::Clock(time) => (b'c', vec![number(time.0)]),
            Record::EventClock(time) => (b'e', vec![number(time.0)]),
            Record::QueryClock(time) => (b'q', vec![number(time.0)]),
            Record::Coordinate(coordinate) => (b'o', numbers(&coordinate)),
            Record::Leave => (b'l', vec![]),
            Record::Comment(comment) => (b'x', vec![text(&[b"#", comment.as_bytes()].concat())]),
            Record::Format(version) => (b'v', vec![number(version)]),
            Record::Cluster(id) => (b'C', vec![text(id.as_bytes())]),
            Record::Node(name) => (b'N', vec![text(name.as_bytes())]),
            Record::Failed { name, addr, at } => {
                (b'F', vec![text(name.as_bytes()), text(addr.as_bytes()), number(at.0)])
            }
            Record::Seen { name, runs } => {
                (b'S', vec![text(name.as_bytes()), number(runs.first), number(runs.last)])
            }
            // A seal mark is parsed as an extension. It ends a batch in this format, too.
            _ => (b'.', vec![]),
        };
        fields.push(kind);
        fields.extend(parts.concat());
    }
    fields
}

fn text(bytes: &[u8]) -> Vec<u8> {
    [bytes, b"\n"].concat()
}

fn number(value: u64) -> Vec<u8> {
    value.to_le_bytes().to_vec()
}

fn numbers(coordinate: &Coordinate) -> Vec<Vec<u8>> {
    let terms = [coordinate.error(), coordinate.adjustment(), coordinate.height()];
    coordinate.vec().iter().chain(&terms).map(|value| number(value.to_bits())).collect()
}

fn write(dir: &Path, seeds: &Seeds) {
    for name in read(dir).into_keys() {
        fs::remove_file(dir.join(name)).unwrap();
    }
    for (target, _) in TARGETS {
        fs::create_dir_all(dir.join(target)).unwrap();
    }
    for (name, bytes) in seeds {
        fs::write(dir.join(name), bytes).unwrap();
    }
}

/// Reads the committed seeds, without the files that a fuzzer found.
fn read(dir: &Path) -> Seeds {
    let mut seeds = Seeds::new();
    for (target, _) in TARGETS {
        let Ok(entries) = fs::read_dir(dir.join(target)) else { continue };
        for path in entries.map(|entry| entry.unwrap().path()) {
            let name = path.file_name().unwrap().to_str().unwrap();
            if PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
                seeds.insert(format!("{target}/{name}"), fs::read(&path).unwrap());
            }
        }
    }
    seeds
}
