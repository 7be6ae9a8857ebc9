//! Checks every property on its corpus, on the generated seeds, and on simple mutations of both.

use std::fs;
use std::panic::catch_unwind;
use std::path::Path;

use test_support::Rng;

use super::seeds;
use crate::{Property, TARGETS, expand};

/// Number of mutations per file. All together take a few seconds in a debug build.
const MUTATIONS: u32 = 8;
/// Inputs that expand to more bytes than this are not mutated, because each check takes a tenth of a second.
const MAX_MUTATED: usize = 32 * 1024;

#[test]
fn parse() {
    check("parse");
}

#[test]
fn decoder_chunks() {
    check("decoder_chunks");
}

#[test]
fn roundtrip() {
    check("roundtrip");
}

#[test]
fn replay() {
    check("replay");
}

#[test]
fn sealed() {
    check("sealed");
}

#[test]
fn raft_db() {
    check("raft_db");
}

#[test]
fn raft_wal() {
    check("raft_wal");
}

#[test]
fn settings() {
    check("settings");
}

#[test]
fn every_target_has_a_binary_and_a_corpus() {
    let manifest = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml"));
    let manifest = manifest.unwrap();
    assert_eq!(manifest.matches("[[bin]]").count(), TARGETS.len());
    for (target, _) in TARGETS {
        assert!(manifest.contains(&format!("name = \"{target}\"")), "{target}");
        assert!(!corpus(target).is_empty(), "{target}");
    }
}

#[test]
fn the_dictionary_has_every_keyword_in_several_letter_cases() {
    let dictionary = include_str!("../../snapshot.dict");
    for keyword in snapshot_format::KEYWORDS.map(|keyword| str::from_utf8(keyword).unwrap()) {
        let (first, rest) = keyword.split_at(1);
        for word in [keyword.to_owned(), first.to_uppercase() + rest, keyword.to_uppercase()] {
            assert!(dictionary.lines().any(|line| line == format!("\"{word}\"")), "{word}");
        }
    }
}

fn check(target: &str) {
    let (_, property) = TARGETS.into_iter().find(|(name, _)| *name == target).unwrap();
    let corpus = corpus(target);
    assert_holds(property, "the empty input", b"");
    for (index, (name, input)) in corpus.iter().enumerate() {
        assert_holds(property, name, input);
        if expand(input).len() > MAX_MUTATED {
            continue;
        }
        // The seed is fixed, but different for each file.
        let mut random = Rng::new(index as u64 + 1);
        for mutation in 0..MUTATIONS {
            let other = &corpus[random.index(corpus.len())].1;
            let mutant = mutate(input, other, mutation, &mut random);
            if expand(&mutant).len() <= MAX_MUTATED {
                assert_holds(property, &format!("mutation {mutation} of {name}"), &mutant);
            }
        }
    }
}

/// Checks a property and names the input if it panics.
fn assert_holds(property: Property, name: &str, input: &[u8]) {
    let held = catch_unwind(|| property(input));
    assert!(held.is_ok(), "{name}: {}", input.escape_ascii());
}

/// Returns the files and the generated seeds of a target with their names, sorted by name.
fn corpus(target: &str) -> Vec<(String, Vec<u8>)> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(target);
    let entries = fs::read_dir(&dir).unwrap_or_else(|error| panic!("{}: {error}", dir.display()));
    let mut files: Vec<_> = entries
        .map(|entry| entry.unwrap())
        .map(|entry| (entry.file_name().into_string().unwrap(), fs::read(entry.path()).unwrap()))
        .collect();
    assert!(!files.is_empty(), "{} is empty", dir.display());
    let folder = format!("{target}/");
    for (name, seed) in &*seeds::ALL {
        files.extend(name.strip_prefix(&folder).map(|name| (name.to_owned(), seed.clone())));
    }
    files.sort();
    files.dedup();
    files
}

fn mutate(input: &[u8], other: &[u8], mutation: u32, random: &mut Rng) -> Vec<u8> {
    let cut = random.index(input.len() + 1);
    let mut mutant = input.to_vec();
    match mutation % 4 {
        0 if !input.is_empty() => {
            let at = random.index(input.len());
            mutant[at] ^= 1 << random.index(8);
        }
        // Removes the end, as after a crash.
        1 => mutant.truncate(cut),
        // Replaces the end by that of another file.
        2 => {
            mutant.truncate(cut);
            mutant.extend_from_slice(&other[random.index(other.len() + 1)..]);
        }
        // Inserts a copy of a piece elsewhere.
        _ => {
            let piece = &input[cut..input.len().min(cut + 1 + random.index(40))];
            let at = random.index(input.len() + 1);
            mutant.splice(at..at, piece.iter().copied());
        }
    }
    mutant
}
