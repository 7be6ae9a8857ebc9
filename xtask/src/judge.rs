//! The conformance suite: checks how any program reads the edge cases of the corpus.

use std::ffi::OsStr;

use crate::Outcome;
use crate::process::{build_serfsnap, cargo, run};

/// Arguments that make `serfsnap` read files as Serf does and print the JSON that the suite expects.
const SERFSNAP: [&str; 5] = ["inspect", "--as", "serf", "--format", "json"];

/// Runs the suite on a command. A relative path starts at the root of the workspace.
pub(crate) fn judge(command: &[impl AsRef<OsStr>]) -> Outcome {
    let suite = ["run", "--quiet", "--package", "snapshot-interop", "--", "suite"];
    run(cargo(suite).args(command))
}

/// Runs the suite on `serfsnap`.
pub(crate) fn serfsnap() -> Outcome {
    let program = build_serfsnap()?;
    judge(&[&[program.as_os_str()][..], &SERFSNAP.map(OsStr::new)].concat())
}
