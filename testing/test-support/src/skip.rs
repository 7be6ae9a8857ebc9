//! Skips tests that cannot run on this machine, and tells the user and the gate of it.
//!
//! The harness counts such a test as passed and hides what it prints. So each test program ends with a summary.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Mutex;

/// The environment variable that makes a missing program a failure. `.ci/run` sets it.
pub const REQUIRE_PROGRAMS: &str = "SERFSNAP_REQUIRE_PROGRAMS";
/// The environment variable with a file that gets a line for each skip. `cargo xtask ci` sets it.
pub const SKIP_LOG: &str = "SERFSNAP_SKIP_LOG";

/// What system programs print, in lower case, if the user lacks a privilege or the kernel a feature.
const REFUSALS: [&str; 8] = [
    "not permitted",
    "permission denied",
    "must be superuser",
    "not supported",
    "inappropriate ioctl",
    "unknown device type",
    "unknown filesystem type",
    "loop device",
];

/// The skipped tests of this program, by what they need.
static SKIPPED: Mutex<BTreeMap<String, BTreeSet<String>>> = Mutex::new(BTreeMap::new());

/// Reports that the test leaves out all or a part of its work. `need` is what would enable it, such as "root".
pub fn skip(need: impl Display) {
    // The threads of a test have its name, which a space and more may follow.
    let test = crate::test_name().split(' ').next().unwrap().to_owned();
    let line = format!("{test} needs {need}\n");
    let mut skipped = SKIPPED.lock().unwrap();
    if skipped.is_empty() {
        assert!(shutdown_hooks::add_shutdown_hook(print_summary));
    }
    if !skipped.entry(need.to_string()).or_default().insert(test) {
        return;
    }
    drop(skipped);
    print!("skipped: {line}");
    if let Some(path) = env::var_os(SKIP_LOG) {
        let mut log = File::options().create(true).append(true).open(path).unwrap();
        log.write_all(line.as_bytes()).unwrap();
    }
}

/// Calls [`skip`] for something that can be installed. Fails with [`REQUIRE_PROGRAMS`].
#[track_caller]
pub fn skip_missing(need: impl Display) {
    let is_required = env::var_os(REQUIRE_PROGRAMS).is_some_and(|value| !value.is_empty());
    assert!(!is_required, "this test needs {need}; unset {REQUIRE_PROGRAMS} to skip it");
    skip(need);
}

/// Calls [`skip`] for each skip in the output of a child that has run this test with `--nocapture`.
pub fn skip_like_child(printed: &str) {
    let skips = printed.lines().filter_map(|line| line.split_once("skipped: "));
    skips.filter_map(|(_, line)| line.split_once(" needs ")).for_each(|(_, need)| skip(need));
}

/// Returns `need` if an error says that the system refuses something. Any other error fails the test.
#[track_caller]
pub fn refused(need: &str, error: impl Display) -> String {
    let text = error.to_string().to_lowercase();
    assert!(REFUSALS.iter().any(|words| text.contains(words)), "{error}");
    need.to_owned()
}

/// Returns whether all these programs are on the `PATH`; if not, calls [`skip_missing`].
#[must_use]
#[track_caller]
pub fn has_programs(programs: &[&str]) -> bool {
    require(programs).is_ok()
}

/// Does what [`has_programs`] does, and returns what the test needs as an error.
#[track_caller]
pub(crate) fn require(programs: &[&str]) -> Result<(), String> {
    let Some(program) = programs.iter().find(|program| find_program(program).is_none()) else {
        return Ok(());
    };
    let need = format!("`{program}` on the PATH");
    skip_missing(&need);
    Err(need)
}

/// Returns the path of a program on the `PATH`.
pub fn find_program(program: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let file = format!("{program}{}", env::consts::EXE_SUFFIX);
    env::split_paths(&path).map(|directory| directory.join(&file)).find(|path| path.is_file())
}

extern "C" fn print_summary() {
    let skipped = SKIPPED.lock().unwrap();
    let count = skipped.values().flatten().collect::<BTreeSet<_>>().len();
    let lines: String = skipped.iter().map(|(need, tests)| summary_line(need, tests)).collect();
    let help = r#"see "Skipped tests" in CONTRIBUTING.md"#;
    // If the stream is closed, nobody is left to tell.
    let _ = writeln!(io::stderr(), "SKIPPED in whole or in part: {count} ({help})\n{lines}");
}

/// Names a single test, and otherwise only the outermost modules.
fn summary_line(need: &str, tests: &BTreeSet<String>) -> String {
    if let (1, Some(test)) = (tests.len(), tests.first()) {
        return format!("   1 needs {need}: {test}\n");
    }
    let modules: BTreeSet<_> = tests.iter().filter_map(|test| test.split("::").next()).collect();
    format!("{:4} need {need}: {}\n", tests.len(), Vec::from_iter(modules).join(", "))
}
