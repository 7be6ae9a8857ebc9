//! Benchmarks the snapshot crates and the real Serf library.

use std::fs;
use std::process::Command as Process;

use crate::process::{cargo, root, run};
use crate::skip::skip_missing;
use crate::{Outcome, dist, interop};

/// Benchmark the snapshot crates against the real Serf library and write docs/PERFORMANCE.md.
///
/// Run it on an idle machine.
#[derive(clap::Args, Default)]
pub(crate) struct Flags {
    /// Measure this row and write nothing; an unknown name lists the valid ones.
    #[arg(long, value_name = "ROW")]
    pub(crate) only: Vec<String>,
    /// In the row `guard`, also measure this other build of serfsnap.
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) peer: Option<String>,
    /// Check that every benchmark runs, on small inputs, and write nothing.
    #[arg(long)]
    pub(crate) quick: bool,
}

/// Builds the benchmarks and runs them.
pub(crate) fn bench(flags: &Flags) -> Outcome {
    // The program that users get; in CI, the step `dist` has built it. The benchmarks look for it in their directory.
    let released = dist::build()?;
    build()?;
    let directory = root().join("target/release");
    let serfsnap = directory.join("serfsnap");
    // Removed first, because Cargo links this name to a file that it uses again.
    let _ = fs::remove_file(&serfsnap);
    fs::copy(released, serfsnap)?;
    let mut measure = Process::new(directory.join("snapshot-bench"));
    if let Some(missing) = interop::missing() {
        skip_missing(&format!("measuring Serf: {missing}"))?;
    } else {
        interop::build_judge()?;
        measure.args(["--judge", interop::JUDGE]);
    }
    measure.args(flags.only.iter().flat_map(|row| ["--only", row]));
    measure.args(flags.peer.iter().flat_map(|peer| ["--peer", peer]));
    run(measure.args(flags.quick.then_some("--quick")))
}

/// Builds the benchmarks, with the databases if their libraries are installed.
pub(crate) fn build() -> Outcome {
    let mut build = cargo(["build", "--quiet", "--release", "--package", "snapshot-bench"]);
    let sqlite = Process::new("pkg-config").args(["--exists", "sqlite3"]).status();
    if sqlite.is_ok_and(|status| status.success()) {
        build.args(["--features", "databases"]);
    } else {
        skip_missing("measuring databases needs `apt-get install libsqlite3-dev pkg-config`")?;
    }
    run(&mut build)
}
