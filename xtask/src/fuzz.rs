//! Runs the fuzz targets.

use std::collections::BTreeSet;
use std::fs;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::Command as Process;
use std::thread;
use std::time::SystemTime;

use crate::Outcome;
use crate::process::{cargo, root, run, run_tests};

/// Default time per target: enough to replay the corpus and try over 100,000 variations on a slow machine.
pub(crate) const SECONDS: u64 = 30;

/// The directory with a file for each target.
const TARGETS: &str = "fuzz/fuzz_targets";
/// The directory for generated seeds, and for the inputs that a fuzzer finds.
const GENERATED: &str = "target/fuzz-corpus";
/// The directory in which cargo-fuzz saves the failing and the slow inputs of each target.
const ARTIFACTS: &str = "fuzz/artifacts";

/// The keywords of snapshots.
const DICTIONARY: &str = "fuzz/snapshot.dict";
/// The targets that read other files than snapshots.
const WITHOUT_DICTIONARY: [&str; 3] = ["raft_db", "raft_wal", "settings"];

/// Runs the named targets, or all if `names` is empty, for `seconds` each.
pub(crate) fn fuzz(names: &[String], seconds: u64) -> Outcome {
    let known = targets(&root().join(TARGETS))?;
    if let Some(unknown) = names.iter().find(|name| !known.contains(name)) {
        let known = known.join(", ");
        return Err(format!("unknown fuzz target {unknown:?}; valid targets are {known}").into());
    }
    let chosen = if names.is_empty() { &known } else { names };
    write_seeds()?;
    // Builds all targets first, so that compiling does not count towards the time limit.
    run(&mut build())?;
    // A target uses one core.
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    for targets in chosen.chunks(cores) {
        let outcomes: Vec<_> = thread::scope(|scope| {
            let fuzz_one =
                |target| move || fuzz_one(target, seconds).map_err(|error| error.to_string());
            let runs: Vec<_> = targets.iter().map(|target| scope.spawn(fuzz_one(target))).collect();
            runs.into_iter().map(|run| run.join().expect("a fuzz run panicked")).collect()
        });
        outcomes.into_iter().collect::<Result<(), String>>()?;
    }
    Ok(())
}

/// Returns the command that builds all targets.
pub(crate) fn build() -> Process {
    cargo_fuzz("build")
}

/// Lets the test of the seeds write all of them.
fn write_seeds() -> Outcome {
    let test = || {
        // With the name of the package, cargo would not use the builds of the step `workspace`.
        let mut test = cargo(["test", "--quiet", "--workspace", "--lib"]);
        test.env("FUZZ_SEEDS", root().join(GENERATED));
        test
    };
    run_tests(test, &["tests::seeds::"], &[])
}

/// Returns the sorted names of the targets: one per file of the directory.
fn targets(directory: &Path) -> Outcome<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory).map_err(|error| {
        format!("the fuzz targets in {} cannot be listed: {error}", directory.display())
    })? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "rs") {
            names.extend(path.file_stem().map(|stem| stem.to_string_lossy().into_owned()));
        }
    }
    if names.is_empty() {
        return Err(format!("{} has no fuzz target", directory.display()).into());
    }
    names.sort();
    Ok(names)
}

fn fuzz_one(target: &str, seconds: u64) -> Outcome {
    // libFuzzer writes new inputs to the first directory and only reads the second, the committed corpus.
    let found = format!("{GENERATED}/{target}");
    let committed = corpus_of(target)?;
    let limit = format!("-max_total_time={seconds}");
    let dictionary = (!WITHOUT_DICTIONARY.contains(&target)).then(|| format!("-dict={DICTIONARY}"));
    let mut fuzzer = cargo_fuzz("run");
    fuzzer
        .args([target, &found, &committed, "--"])
        .args([limit.as_str(), "-print_final_stats=1"])
        // Otherwise most of the time goes to the few inputs with lines of a megabyte.
        .arg("-entropic_scale_per_exec_time=1")
        .args(dictionary);
    deny_slow_inputs(&root().join(ARTIFACTS).join(target), || run(&mut fuzzer))
}

/// Runs a fuzzer, and fails if it saves a slow input in `directory`. libFuzzer itself succeeds in that case.
fn deny_slow_inputs(directory: &Path, fuzzer: impl FnOnce() -> Outcome) -> Outcome {
    fs::create_dir_all(directory)?;
    let before = slow_inputs(directory)?;
    fuzzer()?;
    match slow_inputs(directory)?.difference(&before).next() {
        None => Ok(()),
        Some((path, _)) => Err(format!(
            "the input {} is slow; see \"If an input fails\" in fuzz/README.md",
            path.display()
        )
        .into()),
    }
}

/// Returns the slow inputs with their modification times, because a second run saves an input under the same name.
fn slow_inputs(directory: &Path) -> Outcome<BTreeSet<(PathBuf, SystemTime)>> {
    let mut inputs = BTreeSet::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("slow-unit-") {
            inputs.insert((entry.path(), entry.metadata()?.modified()?));
        }
    }
    Ok(inputs)
}

/// Returns the directory of a target's committed inputs.
fn corpus_of(target: &str) -> Outcome<String> {
    let corpus = format!("fuzz/corpus/{target}");
    if !root().join(&corpus).is_dir() {
        return Err(format!("the fuzz target {target} has no corpus in {corpus}").into());
    }
    Ok(corpus)
}

/// Returns a command of cargo-fuzz for its targets.
fn cargo_fuzz(command: &str) -> Process {
    let mut fuzz = cargo(["fuzz", command]);
    // The address sanitizer needs an unstable flag, which this variable enables in a stable compiler.
    // It lets libFuzzer see the values that the target compares with, and limits allocations.
    fuzz.env("RUSTC_BOOTSTRAP", "1");
    // With a fake stack for each call, or optimised for size, the checks alone make a line of a megabyte a slow input.
    // Safe Rust cannot use a stack after its return.
    fuzz.env("ASAN_OPTIONS", "detect_stack_use_after_return=0");
    fuzz.env("CARGO_PROFILE_RELEASE_OPT_LEVEL", "2");
    // Optimisation across crates takes longer for each target than it saves.
    fuzz.env("CARGO_PROFILE_RELEASE_LTO", "off").env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "16");
    fuzz
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_fails_if_it_saves_a_slow_input() {
        let directory = tempfile::tempdir().unwrap();
        let slow = directory.path().join("slow-unit-1");
        for _ in 0..2 {
            deny_slow_inputs(directory.path(), || Ok(())).unwrap();
            let error =
                deny_slow_inputs(directory.path(), || Ok(fs::write(&slow, "a")?)).unwrap_err();
            assert!(error.to_string().contains("slow-unit-1 is slow"), "{error}");
            fs::File::create(&slow).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        }
    }

    #[test]
    fn targets_or_a_corpus_that_are_gone_are_an_error() {
        for target in targets(&root().join(TARGETS)).unwrap() {
            corpus_of(&target).unwrap();
        }
        assert!(targets(&root().join("fuzz/corpus")).is_err());
        assert!(corpus_of("gone").is_err());
    }
}
