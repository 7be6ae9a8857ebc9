//! Runs the crash tests, which check that no recorded event is lost, and prints a summary of what they covered.

mod mutants;
mod summary;

use std::io::{BufRead, BufReader, Write};
use std::process::{self, Stdio};
use std::time::Instant;

use crate::process::{cargo, command_line, root};
use crate::{Command, Outcome};
use summary::Summary;

pub(crate) const COMMAND: Command = Command {
    name: "crash",
    arguments: "[PART…] [--kills N] [--samples N] [--histories N] [--mutant NAME]… [--quick] [--list]",
    about: "Test the guarantees of docs/DURABILITY.md with crashes, I/O errors, kills, a real kernel and mutants.\n\
            Runs all parts, or only the named ones.\n\
            --kills N      kill the real recorder N times (default 1,000)\n\
            --samples N    check N random disk states per crash that has too many for all (default 10,000: an hour)\n\
            --histories N  run N random histories (default 20,000)\n\
            --mutant NAME  test only this mutant; may be repeated\n\
            --quick        run the shorter version of continuous integration\n\
            --list         list the parts",
    run: from_arguments,
};

/// Runs the shorter version of a part for continuous integration.
pub(crate) fn run_quickly(part: &str) -> Outcome {
    from_arguments(&["--quick".to_owned(), part.to_owned()])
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
        test: &["--release", "-p", "snapshot-io", "--test", "explorer"],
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
        test: &["--release", "-p", "snapshot-io", "--test", "concurrency"],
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
        test: &["--release", "-p", "snapshot-io", "--test", "machine"],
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

fn from_arguments(arguments: &[String]) -> Outcome {
    let (wanted, arguments) = take_mutants(arguments)?;
    let Some((volume, names)) = take_volume(&arguments)? else {
        for part in PARTS {
            println!("{:<13}{}", part.name, part.about);
        }
        println!("{MUTANTS:<13}{MUTANTS_ABOUT}");
        return Ok(());
    };
    let known = |name: &String| name == MUTANTS || PARTS.iter().any(|part| part.name == name);
    if let Some(unknown) = names.iter().find(|name| !known(name)) {
        return Err(format!("unknown part {unknown:?}; see `cargo xtask crash --list`").into());
    }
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
        if let Err(error) = mutants::run(&wanted, &mut summary) {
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

/// Splits the names after `--mutant` from the other arguments.
fn take_mutants(arguments: &[String]) -> Outcome<(Vec<String>, Vec<String>)> {
    let (mut wanted, mut others) = (Vec::new(), Vec::new());
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        if argument == "--mutant" {
            wanted.push(arguments.next().ok_or("--mutant needs a name")?.clone());
        } else {
            others.push(argument.clone());
        }
    }
    Ok((wanted, others))
}

/// Parses the volume and the names of parts; `None` if the parts are to be listed.
fn take_volume(arguments: &[String]) -> Outcome<Option<(Volume, Vec<String>)>> {
    let mut volume = FULL;
    if arguments.iter().any(|argument| argument == "--quick") {
        volume = QUICK;
    }
    let mut names = Vec::new();
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        let number = match argument.as_str() {
            "--list" => return Ok(None),
            "--quick" => continue,
            "--kills" => &mut volume.kills,
            "--samples" => &mut volume.samples,
            "--histories" => &mut volume.histories,
            option if option.starts_with('-') => {
                return Err(format!("unknown option {option:?}").into());
            }
            name => {
                names.push(name.to_owned());
                continue;
            }
        };
        let value = arguments.next().map(String::as_str).unwrap_or_default();
        *number = value
            .parse()
            .ok()
            .filter(|&number| number > 0)
            .ok_or_else(|| format!("{argument} needs a whole number from 1, not {value:?}"))?;
    }
    Ok(Some((volume, names)))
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
    use super::{FULL, QUICK, Volume, take_volume};

    fn check(arguments: &str, expect: Result<(Volume, &str), &str>) {
        let arguments: Vec<String> = arguments.split_whitespace().map(str::to_owned).collect();
        let outcome = take_volume(&arguments)
            .map(|taken| taken.map(|(volume, names)| (volume, names.join(" "))))
            .map_err(|error| error.to_string());
        let expect =
            expect.map(|(volume, names)| Some((volume, names.to_owned()))).map_err(str::to_owned);
        assert_eq!(outcome, expect, "{arguments:?}");
    }

    #[test]
    fn the_volume_is_parsed() {
        check("", Ok((FULL, "")));
        check("--quick kills", Ok((QUICK, "kills")));
        check("--kills 5 --quick faults", Ok((Volume { kills: 5, ..QUICK }, "faults")));
        check("--kills", Err("--kills needs a whole number from 1, not \"\""));
        check("--samples 0", Err("--samples needs a whole number from 1, not \"0\""));
        check("--lots", Err("unknown option \"--lots\""));
    }
}
