//! The steps of continuous integration.

mod head_start;
mod run;

use std::process;

use self::head_start::HeadStart;
use crate::process::{cargo, run, rustup};
use crate::skip::skip_missing;
use crate::{
    Command, Outcome, bench, crash, demo, dist, fleet, fuzz, instructions, interop, package,
    readme, semver, soak, tidy, windows,
};

pub(crate) const COMMAND: Command = Command {
    name: "ci",
    arguments: "[STEP…] [--seconds N] [--list]",
    about: "Run all steps of continuous integration, or only the named ones.\n\
            Stops at the first step that fails. The later steps run at the same time, and print when they end.\n\
            --seconds N  run each fuzz target for N seconds (default 30)\n\
            --list       list the steps",
    run: from_arguments,
};

/// Steps that run one after another: fast ones, and tests with time limits, which other work would slow down.
const ALONE: &[Step] = &[
    Step { name: "fmt", about: "the code is formatted", run: fmt },
    Step { name: "tidy", about: "the house rules hold", run: |_| tidy::tidy() },
    Step { name: "clippy", about: "clippy has no warnings", run: clippy },
    Step { name: "test", about: "the test command of the README passes", run: test },
    Step { name: "agent", about: "the tests of the reference agent pass", run: agent },
    Step {
        name: "demo",
        about: "the demo of the agent prints what its README shows",
        run: |_| demo::demo(false),
    },
    Step { name: "tour", about: "the tour prints what the README shows", run: tour },
];

/// Steps that run at the same time. Most are builds, which cannot use all cores to their end.
///
/// Long ones come first, so that no core is idle at the end. `bench`, `instructions` and `fleet` use what `dist` builds.
const BESIDE: &[Step] = &[
    Step {
        name: "dist",
        about: "the release package installs, runs and uninstalls",
        run: |_| dist::try_out(),
    },
    Step { name: "deny", about: "dependencies, licences and sources are allowed", run: deny },
    Step { name: "doc", about: "the documentation builds, including private items", run: doc },
    Step {
        name: "bare-metal",
        about: "format, engine and cluster-guard build without std",
        run: bare_metal,
    },
    Step {
        name: "windows",
        about: "the tests for Windows pass under wine",
        run: |_| windows::test(),
    },
    Step { name: "mutants", about: "the tests notice every mutant of the protocol", run: mutants },
    Step {
        name: "soak",
        about: "agents work the same after two minutes of failures",
        run: |_| soak::soak(2),
    },
    Step {
        name: "package",
        about: "the published crates install and embed outside the checkout",
        run: |_| package::try_out(),
    },
    Step { name: "fuzz", about: "no fuzz target fails", run: fuzz_all },
    Step { name: "semver", about: "released programs still compile", run: |_| semver::check() },
    Step {
        name: "oldest-rust",
        about: "the published crates build with the oldest promised Rust",
        run: |_| package::oldest_rust(),
    },
    Step {
        name: "model",
        about: "every interleaving of recording threads and writer is correct",
        run: model,
    },
    Step {
        name: "interop",
        about: "the real Serf library reads and writes the same",
        run: interop,
    },
    Step {
        name: "platforms",
        about: "the crates compile for macOS and FreeBSD",
        run: |_| windows::platforms(),
    },
    Step {
        name: "test-core",
        about: "the tests of format and engine pass without std",
        run: test_core,
    },
    Step { name: "bench", about: "every benchmark runs", run: |_| bench::try_out() },
    Step {
        name: "instructions",
        about: "no hot path executes more instructions than before",
        run: instructions,
    },
    Step {
        name: "fleet",
        about: "`serfsnap fleet` reads 2,000 files within a minute",
        run: large_fleet,
    },
];

/// A target without an operating system, for which there is no std.
const BARE_METAL: &str = "thumbv7m-none-eabi";

struct Step {
    name: &'static str,
    about: &'static str,
    run: fn(&Options) -> Outcome,
}

struct Options {
    fuzz_seconds: u64,
}

fn steps() -> impl Iterator<Item = &'static Step> {
    ALONE.iter().chain(BESIDE)
}

/// Returns whether `cargo xtask ci NAME` is valid.
pub(crate) fn has_step(name: &str) -> bool {
    steps().any(|step| step.name == name)
}

fn from_arguments(arguments: &[String]) -> Outcome {
    if arguments.iter().any(|argument| argument == "--list") {
        for step in steps() {
            println!("{:<14}{}", step.name, step.about);
        }
        return Ok(());
    }
    let (fuzz_seconds, names) = fuzz::take_seconds(arguments)?;
    if let Some(unknown) = names.iter().find(|name| !has_step(name)) {
        return Err(format!("unknown step {unknown:?}; see `cargo xtask ci --list`").into());
    }
    let chosen = |steps: &'static [Step]| -> Vec<&Step> {
        let is_chosen =
            |step: &&Step| names.is_empty() || names.iter().any(|name| name == step.name);
        steps.iter().filter(is_chosen).collect()
    };
    let _builds = names.is_empty().then(|| HeadStart::new(dist::builds()?)).transpose()?;
    run::run(&chosen(ALONE), &chosen(BESIDE), &Options { fuzz_seconds })
}

fn fmt(_: &Options) -> Outcome {
    run(&mut cargo(["fmt", "--all", "--check"]))
}

fn clippy(_: &Options) -> Outcome {
    let workspace = ["clippy", "--workspace"];
    let deny_warnings = ["--", "-D", "warnings"];
    run(cargo(workspace).args(["--all-targets", "--all-features"]).args(deny_warnings))?;
    // Code that only a feature uses is dead code in a build without features. Tests use some of it, too.
    run(cargo(workspace).args(deny_warnings))
}

fn test(_: &Options) -> Outcome {
    run(&mut cargo(readme::commands()?.test.iter().map(String::as_str)))
}

/// Not part of plain `cargo test`, because the dependencies of the agent take longer to build than everything else.
fn agent(_: &Options) -> Outcome {
    // The step `soak` runs this test for a longer time.
    run(&mut cargo(["test", "-p", "snapshot-agent", "--", "--skip", soak::TEST]))
}

fn tour(_: &Options) -> Outcome {
    run(&mut cargo(readme::commands()?.tour.iter().map(String::as_str)))
}

/// Tests both crates alone, because together with the others they are built with the feature `std`.
fn test_core(_: &Options) -> Outcome {
    run(&mut cargo(["test", "-p", "snapshot-format", "-p", "snapshot-engine"]))
}

fn model(_: &Options) -> Outcome {
    crash::run_quickly("model")
}

fn mutants(_: &Options) -> Outcome {
    crash::run_quickly("mutants")
}

fn doc(_: &Options) -> Outcome {
    let workspace = ["doc", "--workspace", "--no-deps", "--all-features"];
    let deny_warnings =
        |command: &mut process::Command| run(command.env("RUSTDOCFLAGS", "-D warnings"));
    // First without private items: a link from a public to a private item is broken only there.
    deny_warnings(&mut cargo(workspace))?;
    deny_warnings(cargo(workspace).arg("--document-private-items"))
}

fn bare_metal(_: &Options) -> Outcome {
    rustup(["target", "add", BARE_METAL])?;
    let core = ["-p", "snapshot-format", "-p", "snapshot-engine", "-p", "cluster-guard"];
    run(cargo(["build", "--target", BARE_METAL]).args(core))
}

fn deny(_: &Options) -> Outcome {
    run(&mut cargo(["deny", "check", "-D", "warnings", "bans", "licenses", "sources"]))
}

fn interop(_: &Options) -> Outcome {
    /// Takes half a minute. `cargo xtask interop` compares ten times as many files.
    const FILES: u64 = 20_000;
    if let Some(missing) = interop::missing() {
        return skip_missing(&missing);
    }
    interop::interop(FILES, interop::SEED)
}

fn large_fleet(_: &Options) -> Outcome {
    fleet::measure(2000, 2000)
}

fn instructions(_: &Options) -> Outcome {
    if let Some(missing) = instructions::missing() {
        return skip_missing(&missing);
    }
    instructions::count(false)
}

fn fuzz_all(options: &Options) -> Outcome {
    fuzz::fuzz(&[], options.fuzz_seconds)
}
