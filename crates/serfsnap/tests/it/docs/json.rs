//! Checks that `docs/JSON.md` describes each JSON field that the tool prints in its test sessions.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use test_support::paths_in;

#[test]
fn every_json_field_is_on_the_page() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = fs::read_to_string(package.join("../../docs/JSON.md")).unwrap();
    let (mut seen, mut missing) = (0, BTreeSet::new());
    for path in sessions(&package.join("tests")) {
        let session = fs::read_to_string(path).unwrap();
        for (command, field) in fields(&session) {
            seen += 1;
            if !is_described(&page, command, field) {
                missing.insert(format!("{command}: {field}"));
            }
        }
    }
    assert!(seen > 1000, "only {seen} fields were found in the sessions");
    assert!(missing.is_empty(), "docs/JSON.md lacks {missing:#?}");
}

/// Returns the files with sessions: those of the current version, and those that each release promised.
///
/// In a session, lines that begin with `$ ` are commands, and the others are their output.
fn sessions(tests: &Path) -> Vec<PathBuf> {
    let releases = paths_in(tests.join("contract")).into_iter().filter(|path| path.is_dir());
    releases.chain([tests.join("cmd")]).flat_map(paths_in).collect()
}

/// Returns the fields that a session prints, each with its command.
///
/// Some sessions cut lines off or replace values, so lines are not parsed as JSON.
fn fields(session: &str) -> Vec<(&str, &str)> {
    let (mut command, mut fields) = ("", Vec::new());
    for line in session.lines() {
        if let Some(typed) = line.strip_prefix("$ ") {
            let last = typed.rsplit_once("serfsnap ").map(|(_, arguments)| arguments);
            command = last.and_then(|arguments| arguments.split(' ').next()).unwrap_or(command);
        } else if line.starts_with("{\"") {
            // A quote inside a string follows a backslash.
            let starts = line.match_indices(['{', ',']).map(|(at, _)| &line[at + 1..]);
            let keys = starts.filter_map(|rest| rest.strip_prefix('"')?.split_once("\":"));
            let is_name = |key: &&str| key.bytes().all(|b| b.is_ascii_alphabetic() || b == b'_');
            fields.extend(keys.map(|(key, _)| key).filter(is_name).map(|key| (command, key)));
        }
    }
    fields
}

/// Returns whether a field is in the section of its command or in the one about common fields.
fn is_described(page: &str, command: &str, field: &str) -> bool {
    let (command, code) = (format!("`{command}`"), format!("`{field}`"));
    let mut sections = page.split("\n## ").skip(1);
    sections.any(|section| {
        let title = section.lines().next().unwrap();
        let is_about_it = title.contains(&command) || title == "Common fields";
        is_about_it && (section.contains(&code) || section.contains(&format!("{{\"{field}\":")))
    })
}

#[test]
fn fields_are_found_in_the_output_alone() {
    let session =
        "$ echo '{\"a\":1}' | serfsnap check -\n{\"b\":[{\"c\":\"{\\\"d\\\":1}\"},{\"e\":\n? 1\n";
    assert_eq!(fields(session), [("check", "b"), ("check", "c"), ("check", "e")]);
}
