//! Compares reading and writing with the real Serf library.

use std::path::Path;
use std::process::{Command as Process, Stdio};

use crate::process::{cargo, root, run};
use crate::{Outcome, judge};

/// The default number of files, enough before a release.
pub(crate) const FILES: u64 = 200_000;
/// The default seed. The same seed generates the same files.
pub(crate) const SEED: u64 = 1;
/// From this number of files on, a release build saves more time than it takes.
const MANY_FILES: u64 = 100_000;

/// The directory of Debian's Go packages.
const GOPATH: &str = "/usr/share/gocode";
const LIBRARY: &str = "src/github.com/hashicorp/serf/serf/snapshot.go";
pub(crate) const JUDGE: &str = "target/judge/judge";

/// Builds the judge and runs every comparison on this number of files.
pub(crate) fn interop(files: u64, seed: u64) -> Outcome {
    if let Some(missing) = missing() {
        return Err(missing.into());
    }
    build_judge()?;
    let (files, seed) = (files.to_string(), seed.to_string());
    let many = files.parse::<u64>().is_ok_and(|files| files >= MANY_FILES);
    let mut compare = cargo(["run", "--quiet", "--package", "snapshot-interop"]);
    compare.args(many.then_some("--release"));
    run(compare.args(["--", "compare", JUDGE, &files, &seed]))?;
    // Two programs must pass the suite: the library that defines the expected results, and `serfsnap`.
    judge::judge(&[JUDGE, "replay"])?;
    judge::serfsnap()
}

/// Returns what is missing to build the judge, as a sentence, or `None`.
pub(crate) fn missing() -> Option<String> {
    let go = Process::new("go").arg("version").stdout(Stdio::null()).stderr(Stdio::null()).status();
    let has_go = go.is_ok_and(|status| status.success());
    let has_library = Path::new(GOPATH).join(LIBRARY).is_file();
    let packages = match (has_go, has_library) {
        (true, true) => return None,
        (false, true) => "golang-go",
        (true, false) => "golang-github-hashicorp-serf-dev",
        (false, false) => "golang-go golang-github-hashicorp-serf-dev",
    };
    Some(format!("the real Serf library cannot be built without `apt-get install {packages}`"))
}

pub(crate) fn build_judge() -> Outcome {
    let mut go = Process::new("go");
    go.args(["build", "-o", JUDGE, "./testing/snapshot-interop/judge"])
        // Uses only the packages of the distribution: no settings of the user, no network.
        .env("GO111MODULE", "off")
        .env("GOPATH", GOPATH)
        .env("GOFLAGS", "")
        .env("GOCACHE", root().join("target/judge/cache"));
    run(&mut go)
}
