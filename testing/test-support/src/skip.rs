//! Skips tests that cannot run on this machine.

use std::env;
use std::fmt::Display;
use std::path::PathBuf;

/// The environment variable that makes a missing program a failure. `.ci/run` sets it.
pub const REQUIRE_PROGRAMS: &str = "SERFSNAP_REQUIRE_PROGRAMS";

/// Returns whether all these programs are on the `PATH`; if not, calls [`skip_missing`].
#[must_use]
#[track_caller]
pub fn has_programs(programs: &[&str]) -> bool {
    for program in programs {
        if find_program(program).is_none() {
            skip_missing(format_args!("{program} is not on the PATH"));
            return false;
        }
    }
    true
}

/// Returns the path of a program on the `PATH`.
pub fn find_program(program: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let file = format!("{program}{}", env::consts::EXE_SUFFIX);
    env::split_paths(&path).map(|directory| directory.join(&file)).find(|path| path.is_file())
}

/// Prints that the test is skipped for lack of something that can be installed. Fails with [`REQUIRE_PROGRAMS`].
#[track_caller]
pub fn skip_missing(why: impl Display) {
    let is_required = env::var_os(REQUIRE_PROGRAMS).is_some_and(|value| !value.is_empty());
    assert!(!is_required, "{why}; install it, or unset {REQUIRE_PROGRAMS} to skip this test");
    skip(why);
}

/// Prints that the test is skipped for lack of a privilege or a feature of the system.
pub fn skip(why: impl Display) {
    println!("skipped: {}: {why}", crate::test_name());
}
