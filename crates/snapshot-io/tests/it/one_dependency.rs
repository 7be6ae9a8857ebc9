//! Agents need only snapshot-io as a dependency: it exports each type that its functions take or return. So does
//! snapshot-engine, for agents that do their own I/O.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the identifiers of a piece of code.
fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

/// Returns the types that a crate exports at its root, or in its module `tools`.
fn exports(krate: &str) -> BTreeSet<String> {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(krate).join("src");
    let mut text = fs::read_to_string(source.join("lib.rs")).unwrap();
    if text.contains("\npub mod tools;") {
        text += &fs::read_to_string(source.join("tools.rs")).unwrap();
    }
    let uses = text.split("\npub use ").skip(1).map(|rest| rest.split(';').next().unwrap());
    let is_type = |word: &&str| word.starts_with(|first: char| first.is_ascii_uppercase());
    uses.flat_map(words).filter(is_type).map(str::to_owned).collect()
}

/// Returns the public signatures and fields of a file.
fn signatures(text: &str) -> Vec<String> {
    let code = text.split("\n#[cfg(test)]").next().unwrap();
    let lines: Vec<_> = code.lines().filter(|line| !line.trim().starts_with("//")).collect();
    let starts = (0..lines.len()).filter(|&at| lines[at].trim().starts_with("pub "));
    let signature = |at: usize| {
        let ends = |line: &&str| line.ends_with(['{', ';', '}']) || line.ends_with("},");
        let len = lines[at..].iter().position(|line| ends(&line.trim())).unwrap_or(0);
        lines[at..=at + len].join("\n")
    };
    starts.map(signature).collect()
}

/// Returns the Rust files in a folder and below it, except for tests.
pub(crate) fn sources(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let code = paths.filter(|path| path.file_stem().is_some_and(|stem| stem != "tests"));
    code.flat_map(|path| if path.is_dir() { sources(&path) } else { vec![path] }).collect()
}

/// Checks that a crate exports those of the other types that are in its public signatures, of which there are `least`.
fn check(krate: &str, others: &BTreeSet<String>, least: usize) {
    let own = exports(krate);
    let (mut found, mut missing) = (0, BTreeSet::new());
    for file in sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(krate).join("src")) {
        for signature in signatures(&fs::read_to_string(&file).unwrap()) {
            for word in words(&signature).filter(|word| others.contains(*word)) {
                found += 1;
                if !own.contains(word) {
                    missing.insert(format!("{word} in {}: {signature}", file.display()));
                }
            }
        }
    }
    assert!(found > least, "only {found} types were found");
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn every_type_of_a_public_function_is_exported() {
    let mut others = exports("snapshot-engine");
    others.extend(exports("snapshot-format"));
    // Only std's type of this name is in a public function.
    others.remove("Instant");
    check("snapshot-io", &others, 50);
}

#[test]
fn every_type_of_a_public_function_of_the_engine_is_exported() {
    check("snapshot-engine", &exports("snapshot-format"), 30);
}
