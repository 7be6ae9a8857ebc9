//! Runs the tests of Windows under Wine, and compiles for other systems.

use std::process::Command as Process;

use crate::process::{cargo, root, run, run_tests, rustup};
use crate::skip::skip_missing;
use crate::{Outcome, workspace};

pub(crate) mod wine;

use wine::Wine;

pub(crate) const WINDOWS: &str = "x86_64-pc-windows-gnu";
const MACOS: &str = "x86_64-apple-darwin";
const FREEBSD: &str = "x86_64-unknown-freebsd";

/// The packages whose tests run on Windows. All are always named together, so that dependencies are built once.
const PACKAGES: [&str; 4] = ["snapshot-io", "agent-client", "serfsnap", "snapshot-agent"];

/// Test programs of the libraries.
///
/// Those that use only the simulated disk are left out: they run the same code on every system, for a long time.
const LIBRARIES: [&str; 3] = ["--lib", "--test=system", "--test=http"];

/// The unit tests of the programs and of the tool's internal crates that run code for Windows.
const PROGRAMS: [&str; 3] = ["system::", "cli::wildcards::", "lists::stdin::"];

/// Tests that start `serfsnap` for Windows from this system, whose shell and signals they need.
const SESSIONS: [&str; 3] = ["golden::", "record::events::", "guard::record::"];

/// Crates that debug builds optimise for the tests on the simulated disk, which do not run here. Without that, they
/// are built in a fraction of the time.
const NOT_OPTIMISED: &[&str] = &["snapshot-engine", "snapshot-io", "snapshot-model"];

/// Runs the tests for Windows under Wine.
pub(crate) fn test() -> Outcome {
    if let Some(missing) = wine::missing() {
        return skip_missing(&missing);
    }
    rustup(["target", "add", WINDOWS])?;
    // The internal crates are named only here, because not all of their tests are for Windows.
    let crates = workspace::crates()?;
    let unit_tests = || {
        let mut test = for_windows("test");
        let internal = crates.iter().filter(|found| found.is_internal());
        test.args(internal.flat_map(|found| ["--package", &found.name]));
        test.args(["--no-fail-fast", "--lib", "--bins"]);
        test
    };
    // Before Wine starts, since building takes longer than all tests.
    run(&mut for_windows("build"))?;
    run(for_windows("test").args(LIBRARIES).arg("--no-run"))?;
    run(unit_tests().arg("--no-run"))?;
    let wine = Wine::start()?;
    let under_wine = |mut command: Process| {
        wine.environment(&mut command);
        command
    };
    run(under_wine(for_windows("test")).arg("--no-fail-fast").args(LIBRARIES))?;
    run_tests(|| under_wine(unit_tests()), &PROGRAMS, &[])?;
    let programs = root().join("target").join(WINDOWS).join("debug");
    run(
        wine.environment(Process::new("wine").arg(programs.join("snapshot-agent.exe")).arg("demo"))
    )?;
    let serfsnap = programs.join("serfsnap.exe");
    let sessions = || {
        // With the name of the package, cargo would not use the builds of the step `workspace`.
        let mut test = cargo(["test", "--no-fail-fast", "--workspace", "--test=it"]);
        test.env("SERFSNAP_PROGRAM", &serfsnap);
        under_wine(test)
    };
    run_tests(sessions, &SESSIONS, &[])
}

/// Returns a cargo command for all packages, built for Windows.
fn for_windows(command: &str) -> Process {
    let mut cargo = cargo([command, "--target", WINDOWS]);
    cargo.args(PACKAGES.iter().flat_map(|package| ["--package", package]));
    for package in NOT_OPTIMISED {
        cargo.arg("--config").arg(format!("profile.dev.package.{package}.opt-level=0"));
    }
    cargo
}

/// Compiles the published crates for the systems on which no test runs, and their tests for macOS and Windows.
pub(crate) fn platforms() -> Outcome {
    let published = workspace::published()?;
    let packages = || published.iter().flat_map(|found| ["--package", &found.name]);
    check_for([MACOS, FREEBSD], packages())?;
    let others = ["snapshot-model", "quickstart", "serfsnap-fuzz"].map(|name| ["--package", name]);
    let tests = others.into_iter().flatten().chain(["--tests", "--examples"]);
    check_for([MACOS, WINDOWS], packages().chain(tests))
}

/// Runs clippy for two systems at once, because that uses all cores most of the time.
///
/// Checking links nothing, so the C code of dependencies is not needed. `true` stands for the C compiler and archiver,
/// because those of other systems are rarely installed.
fn check_for<'a>(targets: [&str; 2], arguments: impl IntoIterator<Item = &'a str>) -> Outcome {
    // In a directory of its own: the step `windows` needs the real C code.
    let mut check = cargo(["clippy", "--target-dir", "target/platforms"]);
    for target in targets {
        rustup(["target", "add", target])?;
        let variables = ["CC", "AR"].map(|tool| format!("{tool}_{}", target.replace('-', "_")));
        check.args(["--target", target]).envs(variables.map(|variable| (variable, "true")));
    }
    run(check.args(arguments).args(["--", "-D", "warnings"]))
}
