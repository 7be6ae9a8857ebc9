//! Runs the crash tests, which check that no recorded event is lost, and prints a summary of what they covered.

mod mutants;
mod summary;

use std::io::{BufRead, BufReader, Write};
use std::num::NonZeroU64;
use std::process::{self, Stdio};
use std::time::Instant;

use clap::builder::PossibleValuesParser;

use crate::Outcome;
use crate::process::{cargo, command_line, root};
use summary::Summary;

/// Test the guarantees of docs/DURABILITY.md with crashes, I/O errors, kills, a real kernel and mutants.
#[derive(clap::Args, Default)]
pub(crate) struct Flags {
    /// Run only these parts.
    #[arg(value_name = "PART", value_parser = PossibleValuesParser::new(PARTS.iter().map(|part| part.name).chain([MUTANTS])))]
    names: Vec<String>,
    /// Kill the real recorder this many times (default 1,000).
    #[arg(long)]
    kills: Option<NonZeroU64>,
    /// Check this many random disk states per crash that has too many for all (default 10,000: an hour).
    #[arg(long)]
    samples: Option<NonZeroU64>,
    /// Run this many random histories (default 20,000).
    #[arg(long)]
    histories: Option<NonZeroU64>,
    /// Test only this mutant; may be repeated.
    #[arg(long, value_name = "NAME")]
    mutant: Vec<String>,
    /// Run the shorter version of continuous integration.
    #[arg(long)]
    quick: bool,
    /// List the parts.
    #[arg(long)]
    list: bool,
}

impl Flags {
    fn volume(&self) -> Volume {
        let default = if self.quick { QUICK } else { FULL };
        Volume {
            kills: self.kills.map_or(default.kills, NonZeroU64::get),
            samples: self.samples.map_or(default.samples, NonZeroU64::get),
            histories: self.histories.map_or(default.histories, NonZeroU64::get),
        }
    }
}

/// Runs the shorter version of a part for continuous integration.
pub(crate) fn run_quickly(part: &str) -> Outcome {
    crash(&Flags { quick: true, names: vec![part.to_owned()], ..Flags::default() })
}

/// Returns the command that builds what [`run_quickly`] runs.
pub(crate) fn build_quickly(name: &str) -> Outcome<process::Command> {
    let part = PARTS.iter().find(|part| part.name == name).ok_or("unknown part")?;
    let mut command = cargo(["test", "--no-run"]);
    (part.prepare)(command.args(part.test), QUICK);
    Ok(command)
}

/// The number of random cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Volume {
    kills: u64,
    /// 0 for the default of `cargo test`.
    samples: u64,
    histories: u64,
}

const FULL: Volume = Volume { kills: 1000, samples: 10_000, histories: 20_000 };
const QUICK: Volume = Volume { kills: 100, samples: 0, histories: 2000 };

/// A test program.
struct Part {
    name: &'static str,
    about: &'static str,
    /// The arguments of `cargo test`.
    test: &'static [&'static str],
    /// Sets the environment variables that control how much the program tests.
    prepare: fn(&mut process::Command, Volume),
}

const PARTS: &[Part] = &[
    Part {
        name: "explorer",
        about: "every disk state that a power cut can leave, at every call of every workload",
        test: &["--release", "-p", "snapshot-io", "--test", "it", "explorer::"],
        prepare: |command, volume| {
            if volume.samples > 0 {
                command.env("EXPLORE_SAMPLES", volume.samples.to_string());
            }
        },
    },
    Part {
        name: "faults",
        about: "every I/O call fails with every error, once, repeatedly and in pairs",
        test: &["--release", "-p", "snapshot-io", "--test", "faults"],
        prepare: |command, volume| {
            if volume != QUICK {
                command.env("FAULTS", "all");
            }
        },
    },
    Part {
        name: "concurrency",
        about: "many threads and a disk that blocks",
        test: &["--release", "-p", "snapshot-io", "--test", "it", "concurrency::"],
        prepare: |_, _| {},
    },
    Part {
        name: "model",
        about: "every interleaving of recording threads and writer",
        test: &["-p", "snapshot-io", "--test", "model"],
        prepare: |command, _| {
            // A separate directory, because the flag would invalidate every other build.
            command.env("RUSTFLAGS", "--cfg loom").env("CARGO_TARGET_DIR", "target/model");
        },
    },
    Part {
        name: "machine",
        about: "random histories of events, I/O errors, kills and power cuts",
        test: &["--release", "-p", "snapshot-io", "--test", "it", "machine::"],
        prepare: |command, volume| {
            command.env("PROPTEST_CASES", volume.histories.to_string());
        },
    },
    Part {
        name: "kills",
        about: "the real recorder is killed at random times",
        test: &["--release", "-p", "serfsnap", "--test", "it", "kills::"],
        prepare: |command, volume| {
            command.env("KILLS", volume.kills.to_string());
        },
    },
    Part {
        name: "kernel",
        about: "a real kernel: power cuts, full disks, failing calls, other programs that change the file",
        test: &["--release", "-p", "serfsnap", "--test", "it", "kernel::"],
        prepare: |_, _| {},
    },
];

/// The part that tests changed copies of the tree.
const MUTANTS: &str = "mutants";
const MUTANTS_ABOUT: &str = "broken versions of the protocol, each of which a test must notice";

/// Runs or lists the parts.
pub(crate) fn crash(flags: &Flags) -> Outcome {
    if flags.list {
        for part in PARTS {
            println!("{:<13}{}", part.name, part.about);
        }
        println!("{MUTANTS:<13}{MUTANTS_ABOUT}");
        return Ok(());
    }
    let (names, volume) = (&flags.names, flags.volume());
    let is_chosen = |name: &str| names.is_empty() || names.iter().any(|chosen| chosen == name);
    let mut summary = Summary::default();
    let mut failed = Vec::new();
    for part in PARTS.iter().filter(|part| is_chosen(part.name)) {
        println!("\n== {}: {}", part.name, part.about);
        if let Err(error) = run_part(part, volume, &mut summary) {
            println!("{error}");
            failed.push(part.name);
        }
    }
    if is_chosen(MUTANTS) {
        println!("\n== {MUTANTS}: {MUTANTS_ABOUT}");
        if let Err(error) = mutants::run(&flags.mutant, &mut summary) {
            println!("{error}");
            failed.push(MUTANTS);
        }
    }
    println!("\n{summary}");
    if failed.is_empty() {
        Ok(())
    } else {
        Err(format!("failed parts: {}", failed.join(", ")).into())
    }
}

/// Runs a part, prints its output and collects its figures.
fn run_part(part: &Part, volume: Volume, summary: &mut Summary) -> Outcome {
    let mut command = cargo(["test"]);
    command.args(part.test).args(["--", "--nocapture"]);
    (part.prepare)(&mut command, volume);
    println!("$ {}", command_line(&command));
    let start = Instant::now();
    let mut child = command.current_dir(root()).stdout(Stdio::piped()).spawn()?;
    let lines = child.stdout.take().into_iter().flat_map(|out| BufReader::new(out).lines());
    let mut figures = 0;
    for line in lines {
        let line = line?;
        println!("{line}");
        figures += usize::from(summary.add_line(part.name, &line));
    }
    std::io::stdout().flush()?;
    let status = child.wait()?;
    summary.add_duration(part.name, start.elapsed());
    check(part, status, figures)
}

/// Fails if the tests failed or printed no figures: then no test ran, perhaps because it was renamed.
fn check(part: &Part, status: process::ExitStatus, figures: usize) -> Outcome {
    if !status.success() {
        return Err(format!("part {} ended with {status}", part.name).into());
    }
    if figures == 0 {
        return Err(format!("part {} printed no figures", part.name).into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{FULL, QUICK, Volume};
    use crate::{Task, parse};

    fn check(line: &str, expect: Option<(Volume, usize)>) {
        let found = match parse(&format!("crash {line}")) {
            Some(Task::Crash(flags)) => Some((flags.volume(), flags.names.len())),
            _ => None,
        };
        assert_eq!(found, expect, "{line}");
    }

    #[test]
    fn a_part_whose_tests_are_gone_fails() {
        let success = std::process::ExitStatus::default();
        super::check(&super::PARTS[0], success, 1).unwrap();
        assert!(super::check(&super::PARTS[0], success, 0).is_err());
    }

    #[test]
    fn the_volume_is_parsed() {
        check("", Some((FULL, 0)));
        check("--quick kills", Some((QUICK, 1)));
        check("--kills 5 --quick faults", Some((Volume { kills: 5, ..QUICK }, 1)));
        for wrong in ["--kills", "--samples 0", "--lots", "luck"] {
            check(wrong, None);
        }
    }
}
