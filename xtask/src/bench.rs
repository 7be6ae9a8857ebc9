//! Benchmarks the snapshot crates and the real Serf library.

use std::fs;
use std::process::Command as Process;

use crate::process::{cargo, root, run};
use crate::skip::skip_missing;
use crate::{Command, Outcome, dist, interop};

pub(crate) const COMMAND: Command = Command {
    name: "bench",
    arguments: "[--only ROW]… [--peer PROGRAM] [--quick]",
    about: "Benchmark the snapshot crates against the real Serf library and write docs/PERFORMANCE.md.\n\
            Run it on an idle machine.\n\
            --only ROW      measure this row and write nothing; an unknown name lists the valid ones\n\
            --peer PROGRAM  in the row `guard`, also measure this other build of serfsnap\n\
            --quick         check that every benchmark runs, on small inputs, and write nothing",
    run: bench,
};

fn bench(arguments: &[String]) -> Outcome {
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
    run(measure.args(arguments))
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

/// Checks that every benchmark runs.
pub(crate) fn try_out() -> Outcome {
    bench(&["--quick".to_owned()])
}
