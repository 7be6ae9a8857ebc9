//! What a test knows about its run: its name, and the numbers in environment variables.

use std::time::SystemTime;
use std::{env, thread};

/// Returns the name of the running test, with its modules.
pub fn test_name() -> String {
    thread::current().name().unwrap_or("a test").to_owned()
}

/// Returns the number in an environment variable, if that is set.
pub fn number<N: std::str::FromStr>(variable: &str) -> Option<N> {
    let text = env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is no number: {text}")))
}

/// Returns how many random cases a test draws: `all` with `SERFSNAP_ALL_ROUNDS=1`, and otherwise a tenth of them.
pub fn rounds<N: From<u16>>(all: u16) -> N {
    N::from(if wants_all() { all } else { all.div_ceil(10) })
}

/// Returns whether a test that enumerates the moments of a crash, or the errors of a call, tries the one with this
/// number: each with `SERFSNAP_ALL_ROUNDS=1`, and otherwise every fifth.
///
/// Never use this for cases that were written by hand, each of which has its own reason.
pub fn is_tried(number: impl TryInto<u64>) -> bool {
    wants_all() || number.try_into().is_ok_and(|number| number % 5 == 0)
}

/// `cargo xtask ci --full` sets this variable, and so do the tasks that run single tests.
fn wants_all() -> bool {
    number::<u8>("SERFSNAP_ALL_ROUNDS").is_some_and(|value| value > 0)
}

/// Returns and prints a new seed, or the one in an environment variable, which repeats a run.
pub fn seed(variable: &str) -> u64 {
    let now = u64::try_from(SystemTime::UNIX_EPOCH.elapsed().unwrap().as_micros()).unwrap();
    let seed = number(variable).unwrap_or(now);
    println!("{variable}={seed}");
    seed
}
