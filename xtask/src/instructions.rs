//! Counts the instructions of the hot paths and fails if one executes more than before.
//!
//! Unlike time, the number of instructions is the same in every run, even on a busy machine.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::{Command as Process, Stdio};

use crate::process::{output, root};
use crate::{Outcome, bench, dist};

/// One hot path per line, with its number of instructions.
const COUNTS: &str = "testing/snapshot-bench/instructions.txt";
/// Tolerated increase in percent. Changes to surrounding code cause less than 1 %, a new compiler 2 to 3 %.
const TOLERANCE: u64 = 3;

/// Returns what is missing to count instructions, as a sentence, or `None`.
pub(crate) fn missing() -> Option<String> {
    let valgrind = Process::new("valgrind").arg("--version").stdout(Stdio::null()).status();
    let is_there = valgrind.is_ok_and(|status| status.success());
    (!is_there).then(|| "instructions cannot be counted without `apt-get install valgrind`".into())
}

/// Counts the instructions of every listed path and compares them, or writes them to the list if `bless` is set.
pub(crate) fn count(bless: bool) -> Outcome {
    if let Some(missing) = missing() {
        return Err(missing.into());
    }
    let bench = bench::build()?;
    let path = root().join(COUNTS);
    let known = fs::read_to_string(&path).map_err(|error| format!("{COUNTS}: {error}"))?;
    let (mut counts, mut slower) = (String::new(), Vec::new());
    for (name, before) in parse(&known)? {
        let now = count_one(&bench, name)?;
        println!("{name:<14}{now:>12} instructions, {:+.2} %", change(before, now));
        writeln!(counts, "{name} {now}")?;
        if is_slower(before, now) {
            slower.push(name);
        }
    }
    if bless {
        return Ok(fs::write(path, counts)?);
    }
    if slower.is_empty() {
        return Ok(());
    }
    Err(format!(
        "over {TOLERANCE} % more instructions: {}; if that is intended, or caused by a new compiler, \
         `cargo xtask instructions --bless` accepts it",
        slower.join(", ")
    )
    .into())
}

/// Returns the paths of [`COUNTS`] with their numbers; there must be one at least.
fn parse(text: &str) -> Outcome<Vec<(&str, u64)>> {
    let mut paths = Vec::new();
    for line in text.lines() {
        let (name, count) = line.split_once(' ').ok_or_else(|| format!("{COUNTS}: {line:?}"))?;
        paths.push((name, count.parse()?));
    }
    if paths.is_empty() {
        return Err(format!("{COUNTS} names no path, so nothing would be counted").into());
    }
    Ok(paths)
}

/// Runs one path under Valgrind, which counts all of `serfsnap inspect`, and of the others only the function `counted`.
fn count_one(bench: &Path, name: &str) -> Outcome<u64> {
    const CHURN: &str = "target/churn";
    let mut valgrind = Process::new("valgrind");
    valgrind.args(["--tool=callgrind", "--callgrind-out-file=/dev/null", "--log-fd=1"]);
    if name == "inspect" {
        output(Process::new(bench).args(["alone", "write-churn", CHURN]))?;
        valgrind.arg(dist::build()?).args(["inspect", "--format", "json", CHURN]);
    } else {
        valgrind.arg("--toggle-collect=snapshot_bench::hot::counted");
        valgrind.arg(bench).args(["alone", "hot", name]);
    }
    let output = output(&mut valgrind)?;
    collected(&output)
        .ok_or_else(|| format!("Valgrind counted no instructions of {name}: {output}").into())
}

/// Parses the total that Valgrind prints at the end. It is 0 if the function to count was not found.
fn collected(output: &str) -> Option<u64> {
    let (_, count) = output.rsplit_once("Collected : ")?;
    count.split_whitespace().next()?.parse().ok().filter(|&count| count > 0)
}

fn is_slower(before: u64, now: u64) -> bool {
    now * 100 > before * (100 + TOLERANCE)
}

/// Returns the change in percent.
#[expect(clippy::cast_precision_loss, reason = "a percentage needs no 53 bits")]
fn change(before: u64, now: u64) -> f64 {
    (now as f64 / before as f64 - 1.0) * 100.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_has_paths() {
        parse(&fs::read_to_string(root().join(COUNTS)).unwrap()).unwrap();
        assert!(parse("").is_err());
    }

    #[test]
    fn a_small_increase_is_tolerated() {
        for (before, now, expect) in
            [(1000, 1031, true), (1000, 1030, false), (1000, 1000, false), (1000, 10, false)]
        {
            assert_eq!(is_slower(before, now), expect, "{before} and {now}");
        }
    }

    #[test]
    fn the_total_is_found_unless_nothing_was_counted() {
        let output = |sum| format!("==1== Events    : Ir\n==1== Collected : {sum}\n==1==\n");
        assert_eq!(collected(&output("23637556")), Some(23_637_556));
        assert_eq!(collected(&output("0")), None);
        assert_eq!(collected("valgrind: bad option\n"), None);
    }
}
