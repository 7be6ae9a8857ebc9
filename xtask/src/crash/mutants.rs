//! Mutation tests of the protocol: breaks a copy of the tree in one way at a time and checks that a test notices.
//!
//! The mutants are in [`table`]. To add one, add an entry there and run `cargo xtask crash mutants --mutant NAME`.

mod table;

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use self::table::{MUTANTS, Mutant};
use super::summary::Summary;
use crate::Outcome;
use crate::process::{output, root, run as run_program};

/// The directories of the copies of the tree. One is built while the tests of the other run.
const COPIES: [&str; 2] = ["target/mutants/1", "target/mutants/2"];

/// A mutant of the engine is built faster than its optimised tests would gain.
const NOT_OPTIMISED: [&str; 2] = ["--config", "profile.dev.package.snapshot-engine.opt-level=0"];

/// Time limit of a test run, since a broken protocol may hang. The correct one needs a fraction of it.
const TIME_LIMIT: Duration = Duration::from_secs(300);

/// Tests every mutant, or only those named in `wanted`, and prints which test noticed it.
pub(super) fn run(wanted: &[String], summary: &mut Summary) -> Outcome {
    if let Some(unknown) = wanted.iter().find(|name| MUTANTS.iter().all(|of| of.name != **name)) {
        let names: Vec<_> = MUTANTS.iter().map(|mutant| mutant.name).collect();
        return Err(
            format!("unknown mutant {unknown:?}; valid names are {}", names.join(", ")).into()
        );
    }
    let is_wanted =
        |mutant: &&Mutant| wanted.is_empty() || wanted.iter().any(|name| name == mutant.name);
    let mutants: Vec<_> = MUTANTS.iter().filter(is_wanted).collect();
    let start = Instant::now();
    let tree = Tree::copy(COPIES[0])?;
    let mut failures = Vec::new();
    // A test that fails on the correct protocol proves nothing about a broken one.
    let mut unusable = BTreeSet::new();
    let tests: BTreeSet<_> = mutants.iter().map(|mutant| mutant.test).collect();
    for test in tests {
        println!("without a mutant: {test}");
        if let Verdict::Failed(name) = tree.test(test)? {
            failures.push(format!("{test} fails without any mutant: {name}"));
            unusable.insert(test);
        }
    }
    let mutants = mutants.into_iter().filter(|mutant| !unusable.contains(mutant.test));
    // Copied when everything is built, so that nothing is built twice.
    let trees = [tree.twin(COPIES[1])?, tree];
    for (mutant, verdict) in in_each(&trees, mutants, Tree::try_out) {
        match verdict {
            Ok(Verdict::Failed(by)) => {
                println!("{}: caught by {by} ({})", mutant.name, mutant.about);
                summary.add_mutant(mutant.name, &by);
            }
            Ok(Verdict::Passed) => {
                failures.push(format!(
                    "{}: {} passes although it should fail",
                    mutant.name, mutant.test
                ));
            }
            Err(error) => failures.push(format!("{}: {error}", mutant.name)),
        }
    }
    summary.add_duration("mutants", start.elapsed());
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n").into()) }
}

/// Tries out each item in the next free tree, and returns the items with their verdicts, in their order.
fn in_each<T: Copy + Send + Sync>(
    trees: &[Tree],
    items: impl IntoIterator<Item = T>,
    try_out: impl Fn(&Tree, T) -> Outcome<Verdict> + Sync,
) -> Vec<(T, Outcome<Verdict>)> {
    let items: Vec<T> = items.into_iter().collect();
    let queue = Mutex::new(items.iter().copied().enumerate());
    let next = &|| queue.lock().ok()?.next();
    let worker = &|tree| {
        let mut found = Vec::new();
        while let Some((at, item)) = next() {
            // An error becomes text, because it cannot leave its thread.
            found.push((at, try_out(tree, item).map_err(|error| error.to_string())));
        }
        found
    };
    let mut found: Vec<_> = thread::scope(|scope| {
        let workers: Vec<_> = trees.iter().map(|tree| scope.spawn(move || worker(tree))).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("a worker panicked")).collect()
    });
    found.sort_by_key(|&(at, _)| at);
    items
        .into_iter()
        .zip(found.into_iter().map(|(_, verdict)| verdict.map_err(Into::into)))
        .collect()
}

impl Mutant {
    /// Finds the file below `tree` that the mutant changes; returns its path and its changed text.
    fn apply(&self, tree: &Path) -> Outcome<(PathBuf, String)> {
        let old: Vec<_> = self.old.lines().map(str::trim).collect();
        let mut found = Vec::new();
        for path in files(&tree.join("crates"))? {
            let is_source = path.components().any(|part| part.as_os_str() == "src")
                && path.extension().is_some_and(|extension| extension == "rs");
            if !is_source {
                continue;
            }
            let text = fs::read_to_string(&path)?;
            let lines: Vec<_> = text.lines().collect();
            for (at, window) in lines.windows(old.len()).enumerate() {
                if window.iter().map(|line| line.trim()).eq(old.iter().copied()) {
                    let (before, after) = (&lines[..at], &lines[at + old.len()..]);
                    found.push((path.clone(), [before, &[self.new], after].concat().join("\n")));
                }
            }
        }
        match found.len() {
            1 => Ok(found.remove(0)),
            count => {
                Err(format!("these lines occur {count} times, not once:\n{}", self.old).into())
            }
        }
    }
}

/// A copy of the files that git tracks or would track.
struct Tree {
    path: PathBuf,
    /// The build directory. Cargo confuses the builds of copies that share one.
    build: PathBuf,
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Passed,
    /// The first test that failed.
    Failed(String),
}

impl Tree {
    fn at(directory: &str) -> Self {
        let directory = root().join(directory);
        Self { path: directory.join("tree"), build: directory.join("build") }
    }

    /// Updates the copy. Unchanged files keep their modification time, so that cargo does not build them again.
    fn copy(directory: &str) -> Outcome<Self> {
        let Self { path, build } = Self::at(directory);
        let list = output(Command::new("git").args([
            "ls-files",
            "-z",
            "--cached",
            "--others",
            "--exclude-standard",
        ]))?;
        let files: BTreeSet<_> = list
            .split('\0')
            .filter(|file| !file.is_empty() && root().join(file).is_file())
            .collect();
        for file in &files {
            let (from, to) = (root().join(file), path.join(file));
            let bytes = fs::read(&from)?;
            if fs::read(&to).is_ok_and(|old| old == bytes) {
                continue;
            }
            fs::create_dir_all(to.parent().unwrap_or(&path))?;
            fs::write(&to, bytes)?;
        }
        for copied in self::files(&path)? {
            let name = copied.strip_prefix(&path)?.to_string_lossy();
            if !files.contains(&*name) {
                fs::remove_file(&copied)?;
            }
        }
        Ok(Self { path, build })
    }

    /// Copies this tree with all that was built in it.
    fn twin(&self, directory: &str) -> Outcome<Self> {
        let twin = Self::at(directory);
        for (from, to) in [(&self.path, &twin.path), (&self.build, &twin.build)] {
            let _ = fs::remove_dir_all(to);
            fs::create_dir_all(to.parent().unwrap_or(to))?;
            // With the times of the files, because cargo compares them.
            run_program(Command::new("cp").arg("--archive").args([from, to]))?;
        }
        Ok(twin)
    }

    fn try_out(&self, mutant: &Mutant) -> Outcome<Verdict> {
        let (path, mutated) = mutant.apply(&self.path)?;
        let original = fs::read(&path)?;
        fs::write(&path, mutated)?;
        let verdict = self.test(mutant.test);
        fs::write(&path, original)?;
        verdict
    }

    /// Builds and runs tests; fails if they cannot be built.
    fn test(&self, arguments: &str) -> Outcome<Verdict> {
        let cargo = |options: &[&str]| {
            let mut command = Command::new("cargo");
            command.arg("test").args(options).args(NOT_OPTIMISED);
            command.args(arguments.split_whitespace());
            command.current_dir(&self.path).env("CARGO_TARGET_DIR", &self.build);
            command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
            // Most of a crate stays the same from one mutant to the next.
            command.env("CARGO_INCREMENTAL", "1").env("CARGO_PROFILE_DEV_CODEGEN_UNITS", "256");
            command.process_group(0);
            command
        };
        let built = cargo(&["--no-run", "--quiet"]).output()?;
        if !built.status.success() {
            return Err(
                format!("does not compile:\n{}", String::from_utf8_lossy(&built.stderr)).into()
            );
        }
        let mut child = cargo(&[]).spawn()?;
        let (sender, lines) = mpsc::channel();
        for stream in streams(&mut child) {
            let sender = sender.clone();
            thread::spawn(move || {
                BufReader::new(stream).lines().map_while(Result::ok).for_each(|line| {
                    // The receiver is gone after the time limit.
                    let _ = sender.send(line);
                });
            });
        }
        drop(sender);
        let end = Instant::now() + TIME_LIMIT;
        let failed = loop {
            match lines.recv_timeout(end.saturating_duration_since(Instant::now())) {
                Ok(line) => {
                    if let Some(name) = failed_test(&line) {
                        break name;
                    }
                }
                Err(mpsc::RecvTimeoutError::Disconnected) if child.wait()?.success() => {
                    return Ok(Verdict::Passed);
                }
                Err(mpsc::RecvTimeoutError::Disconnected) => {
                    return Ok(Verdict::Failed("a test without a name".to_owned()));
                }
                Err(mpsc::RecvTimeoutError::Timeout) => break "the time limit".to_owned(),
            }
        };
        // Ends cargo and the test program: one failed test is enough, and the others may hang.
        Command::new("kill").args(["-KILL", "--", &format!("-{}", child.id())]).status()?;
        child.wait()?;
        Ok(Verdict::Failed(failed))
    }
}

fn streams(child: &mut Child) -> Vec<Box<dyn Read + Send>> {
    let out = child.stdout.take().map(|out| Box::new(out) as Box<dyn Read + Send>);
    let err = child.stderr.take().map(|err| Box::new(err) as Box<dyn Read + Send>);
    out.into_iter().chain(err).collect()
}

/// Returns the name in `test NAME ... FAILED`.
fn failed_test(line: &str) -> Option<String> {
    let name = line.strip_prefix("test ").and_then(|line| line.strip_suffix(" ... FAILED"));
    name.map(|name| name.trim_end_matches(" - should panic").to_owned())
}

/// Every file below a directory.
fn files(directory: &Path) -> Outcome<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files(&path)?);
        } else {
            found.push(path);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{MUTANTS, failed_test};
    use crate::process::root;

    /// The deterministic tests of the protocol: files below `crates`. A test of random histories may miss a mutant by
    /// chance.
    const PROTOCOL_TESTS: [(&str, &str); 22] = [
        ("snapshot-engine/tests/it/damage.rs", "-p snapshot-engine --test it damage::"),
        ("snapshot-engine/tests/it/events.rs", "-p snapshot-engine --test it events::"),
        ("snapshot-engine/tests/it/failures.rs", "-p snapshot-engine --test it failures::"),
        ("snapshot-engine/tests/it/flush.rs", "-p snapshot-engine --test it flush::"),
        ("snapshot-engine/tests/it/latency.rs", "-p snapshot-engine --test it latency::"),
        ("snapshot-engine/tests/it/rewrite.rs", "-p snapshot-engine --test it rewrite::"),
        (
            "snapshot-io/tests/it/explorer/mod.rs",
            "-p snapshot-io --test it explorer::workloads::life",
        ),
        (
            "snapshot-io/tests/it/explorer/incarnations.rs",
            "-p snapshot-io --test it explorer::incarnations::",
        ),
        ("snapshot-io/tests/faults/main.rs", "-p snapshot-io --test faults"),
        ("snapshot-io/tests/it/serfs_faults/mod.rs", "-p snapshot-io --test it serfs_faults::"),
        ("snapshot-io/tests/system/dropped.rs", "-p snapshot-io --test system dropped::"),
        ("snapshot-io/tests/system/foreign.rs", "-p snapshot-io --test system foreign::"),
        ("snapshot-io/tests/system/read_only.rs", "-p snapshot-io --test system read_only::"),
        ("snapshot-io/tests/system/clocks.rs", "-p snapshot-io --test system clocks::"),
        ("snapshot-io/tests/it/kept.rs", "-p snapshot-io --test it kept::"),
        ("snapshot-io/tests/it/returns.rs", "-p snapshot-io --test it returns::"),
        (
            "snapshot-io/tests/system/close_attempts.rs",
            "-p snapshot-io --test system close_attempts::",
        ),
        ("snapshot-io/tests/system/leases.rs", "-p snapshot-io --test system leases::"),
        ("snapshot-io/tests/system/replacement.rs", "-p snapshot-io --test system replacement::"),
        ("snapshot-io/tests/system/incarnations.rs", "-p snapshot-io --test system incarnations::"),
        ("snapshot-io/tests/system/power_cuts.rs", "-p snapshot-io --test system power_cuts::"),
        ("snapshot-io/tests/system/restarts.rs", "-p snapshot-io --test system restarts::"),
    ];

    #[test]
    fn every_mutant_applies_to_exactly_one_place() {
        for mutant in MUTANTS {
            mutant.apply(&root()).unwrap_or_else(|error| panic!("{}: {error}", mutant.name));
        }
    }

    #[test]
    fn every_protocol_test_has_a_mutant() {
        let expected = PROTOCOL_TESTS.map(|(file, test)| {
            assert!(root().join("crates").join(file).exists(), "{file} does not exist");
            test
        });
        let tested = MUTANTS.iter().map(|mutant| mutant.test);
        assert_eq!(tested.collect::<BTreeSet<_>>(), BTreeSet::from(expected));
    }

    #[test]
    fn the_name_of_a_failed_test_is_found() {
        assert_eq!(failed_test("test a::b ... FAILED").as_deref(), Some("a::b"));
        assert_eq!(failed_test("test a::b ... ok"), None);
        assert_eq!(failed_test("test result: FAILED. 1 passed"), None);
    }
}
