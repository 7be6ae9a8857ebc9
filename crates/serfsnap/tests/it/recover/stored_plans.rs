//! The plans for the stored facts of real outages. Each stored plan has brought its cluster back.
//!
//! `cargo xtask outages --bless` causes the outages again, and rewrites the files in `tests/data/outages`.

use std::fs;
use std::path::Path;

use cluster_recovery::Details;
use serde_json::Value;
use test_support::contained;

use crate::common::{serfsnap, stderr};

#[test]
fn stored_facts_give_the_plan_that_recovered_their_cluster() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/outages");
    let files: Vec<_> = fs::read_dir(directory).unwrap().map(|file| file.unwrap().path()).collect();
    assert!(!files.is_empty());
    let failure = |file| check(file).err().map(|why| format!("{}: plan{why}", file.display()));
    let failures: Vec<_> = files.iter().map(Path::new).filter_map(failure).collect();
    assert!(failures.is_empty(), "{failures:#?}");
}

fn check(file: &Path) -> Result<(), String> {
    let mut stored: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let flags = stored["flags"].as_array().unwrap().iter();
    let mut arguments: Vec<_> = flags.map(|flag| flag.as_str().unwrap().to_owned()).collect();
    for facts in stored["facts"].as_array().unwrap() {
        let agent = facts["directory"].as_str().unwrap().rsplit('/').next().unwrap();
        fs::write(directory.path().join(agent), as_current(facts).to_string()).unwrap();
        arguments.push(agent.to_owned());
    }
    let doctor = |arguments: &[String]| {
        serfsnap()
            .args(["doctor", "--json"])
            .args(arguments)
            .current_dir(&directory)
            .output()
            .unwrap()
    };
    let mut output = doctor(&arguments);
    // A chain in a map or restored servers need one pasted command, and the first offer must have the stored plan.
    let first: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let questions = ["is also an old one", "or these servers were restored"];
    if first["refusal"].as_str().is_some_and(|why| questions.iter().any(|it| why.contains(it))) {
        let command =
            first["offers"][0]["command"].as_str().ok_or(format!(" has no offer: {first}"))?;
        output = doctor(&shlex::split(command).unwrap()[2..]);
        if first["refusal"].as_str().is_some_and(|why| why.contains(questions[1])) {
            // These fields say why the tool has chosen a plan for any order, which the operator now does.
            stored["plan"]
                .as_object_mut()
                .unwrap()
                .retain(|key, _| key != "causes" && key != "restored");
        }
    }
    let plan = serde_json::from_slice(&output.stdout);
    contained(&stored["plan"], &plan.map_err(|_| format!(" is missing: {}", stderr(&output)))?)
}

/// Returns stored facts with the edition of this version, so that they give a plan.
///
/// Facts of an older edition can hide a fault, but the real outage has shown that these hide none.
pub(super) fn as_current(stored: &Value) -> Value {
    let mut facts = stored.clone();
    facts["details"]["edition"] = Details::EDITION.into();
    facts
}
