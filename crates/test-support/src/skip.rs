//! Skips tests that cannot run on this machine.

use std::fmt::Display;
use std::{env, thread};

/// The environment variable that makes a missing program a failure. `.ci/run` sets it.
pub const REQUIRE_PROGRAMS: &str = "SERFSNAP_REQUIRE_PROGRAMS";

/// Returns whether all these programs are on the `PATH`; if not, calls [`skip_missing`].
#[must_use]
#[track_caller]
pub fn has_programs(programs: &[&str]) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    for program in programs {
        let file = format!("{program}{}", env::consts::EXE_SUFFIX);
        if !env::split_paths(&path).any(|directory| directory.join(&file).is_file()) {
            skip_missing(format_args!("{program} is not on the PATH"));
            return false;
        }
    }
    true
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
    println!("skipped: {}: {why}", thread::current().name().unwrap_or("a test"));
}
