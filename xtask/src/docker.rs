//! Runs the recipes of docs/CONTAINERS.md on the Docker engine of this machine.

use std::process::{Command, Stdio};

use crate::process::{cargo, run};
use crate::skip::skip;
use crate::{Outcome, dist};

/// The arguments of Cargo that select the tests, which `cargo test` and `--all-targets` leave out.
pub(crate) const TESTS: [&str; 2] = ["--test", "docker"];

/// The tests mount files of this machine, so they ignore any other engine that the user has chosen.
const ENGINE: &str = "--host=unix:///var/run/docker.sock";

/// Runs the tests with the static build, or reports a skip if no engine answers.
pub(crate) fn test() -> Outcome {
    let mut version = Command::new("docker");
    version.args([ENGINE, "version", "--format", "Docker Engine {{.Server.Version}}"]);
    if !version.stdin(Stdio::null()).status().is_ok_and(|status| status.success()) {
        return skip("the recipes for Docker need an engine that this user can reach");
    }
    run(cargo(["test", "--workspace"]).args(TESTS).env("SERFSNAP_PROGRAM", dist::build()?))
}
