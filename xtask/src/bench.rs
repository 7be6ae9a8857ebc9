//! Benchmarks the snapshot crates and the real Serf library.

use std::path::PathBuf;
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
    // The program that users get; in CI, the step `dist` has built it.
    let serfsnap = dist::build()?;
    let mut measure = Process::new(build()?);
    measure.arg("--serfsnap").arg(serfsnap);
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

/// Builds the benchmarks, with the databases if their libraries are installed, and returns the program.
pub(crate) fn build() -> Outcome<PathBuf> {
    // Otherwise Cargo would build in `target/dist`, which has the packages and is emptied for them.
    const TARGET: &str = "target/bench";
    let mut build = cargo(["build", "--quiet", "--package", "snapshot-bench"]);
    build.args(["--profile", dist::PROFILE, "--target-dir", TARGET]);
    let sqlite = Process::new("pkg-config").args(["--exists", "sqlite3"]).status();
    if sqlite.is_ok_and(|status| status.success()) {
        build.args(["--features", "databases"]);
    } else {
        skip_missing("measuring databases needs `apt-get install libsqlite3-dev pkg-config`")?;
    }
    run(&mut build)?;
    Ok(root().join(TARGET).join(dist::PROFILE).join("snapshot-bench"))
}
