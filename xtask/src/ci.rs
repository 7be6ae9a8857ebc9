//! The steps of continuous integration.

mod head_start;
mod run;

use std::path::PathBuf;
use std::{env, process};

use clap::builder::PossibleValuesParser;

use self::Scope::{Full, Gate};
use self::head_start::HeadStart;
use crate::process::{ALL_ROUNDS, cargo, root, run, run_in, run_tests, rustup};
use crate::skip::{is_strict, skip_missing};
use crate::{
    Outcome, bench, crash, demo, dist, docker, fuzz, instructions, interop, newcomer, package,
    readme, soak, tidy, windows,
};

/// Run the gate of continuous integration, all steps, or only the named ones.
///
/// Stops at the first step that fails. The later steps run at the same time, and print when they end.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// Run only these steps.
    #[arg(value_name = "STEP", value_parser = PossibleValuesParser::new(steps().map(|step| step.name)))]
    names: Vec<String>,
    /// Run all steps and all random cases, as before a release.
    #[arg(long, conflicts_with = "names")]
    full: bool,
    /// The time for each fuzz target (default 30).
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: Option<u64>,
    /// List the steps, and which of them are in the gate.
    #[arg(long)]
    list: bool,
}

/// Steps that run one after another: fast ones, and tests with time limits, which other work would slow down.
const ALONE: &[Step] = &[
    Step { name: "fmt", scope: Gate, about: "the code is formatted", run: fmt },
    Step { name: "tidy", scope: Gate, about: "the house rules hold", run: |_| tidy::tidy() },
    Step { name: "clippy", scope: Gate, about: "clippy has no warnings", run: clippy },
    Step {
        name: "test",
        scope: Gate,
        about: "the README's `cargo test` passes: the libraries, their oracle and the quickstart",
        run: |options| run(&mut as_user(&readme::commands()?.test, options)),
    },
    Step {
        name: "workspace",
        scope: Gate,
        about: "the README's tests of all crates pass, without those of `manual` and `soak`",
        run: workspace,
    },
    Step {
        name: "manual",
        scope: Full,
        about: "the runbook and the rarer recoveries work on real Consul and Nomad",
        run: |_| run_tests(|| cargo(["test", "--workspace", "--test", "it"]), &MANUAL, &[]),
    },
    Step {
        name: "demo",
        scope: Full,
        about: "the demo of the agent prints what its README shows",
        run: |_| demo::demo(false),
    },
    Step {
        name: "chitchat",
        scope: Full,
        about: "the example for chitchat finds its cluster after each mishap",
        run: chitchat,
    },
    Step {
        name: "tour",
        scope: Gate,
        about: "the quickstart and the tour of the README run",
        run: tour,
    },
    Step {
        name: "docker",
        scope: Full,
        about: "the recipes for Docker bring real containers back",
        run: |_| docker::test(),
    },
];

/// Steps that run at the same time. Most are builds, which cannot use all cores to their end.
///
/// Long ones come first, so that no core is idle at the end. `bench`, `instructions` and `fleet` use what `dist` builds.
const BESIDE: &[Step] = &[
    Step {
        name: "dist",
        scope: Full,
        about: "the release package installs, runs and uninstalls",
        run: |_| dist::try_out(),
    },
    Step {
        name: "newcomer",
        scope: Full,
        about: "the commands of the README work on a desktop, without privileges, in paths with spaces and quotes",
        run: |_| newcomer::check(),
    },
    Step {
        name: "released",
        scope: Gate,
        about: "the programs in the docs of the last release still build",
        run: |_| package::released(),
    },
    Step {
        name: "deny",
        scope: Gate,
        about: "dependencies, licences and sources are allowed",
        run: deny,
    },
    Step {
        name: "doc",
        scope: Full,
        about: "the documentation builds, with and without private items",
        run: |_| doc(&["--document-private-items"]).and_then(|()| doc(&[])),
    },
    Step {
        name: "windows",
        scope: Full,
        about: "the tests for Windows pass under wine",
        run: |_| windows::test(),
    },
    Step {
        name: "mutants",
        scope: Full,
        about: "the tests notice every mutant of the protocol",
        run: mutants,
    },
    Step {
        name: "soak",
        scope: Full,
        about: "agents work the same after two minutes of failures",
        run: |_| soak::soak(2),
    },
    Step {
        name: "sites",
        scope: Full,
        about: "agents of the foca example heal a real partition in which 40 of them are killed",
        run: |_| run(cargo(["test"]).args(SITES).args(["--", "--nocapture"])),
    },
    Step {
        name: "package",
        scope: Full,
        about: "the published crates install and embed outside the checkout",
        run: |_| package::package(false),
    },
    Step { name: "fuzz", scope: Full, about: "no fuzz target fails", run: fuzz_all },
    Step {
        name: "oldest-rust",
        scope: Full,
        about: "the published crates build with the oldest promised Rust",
        run: |_| package::oldest_rust(),
    },
    Step {
        name: "platforms",
        scope: Full,
        about: "the crates compile for macOS and FreeBSD, and the tests for macOS and Windows",
        run: |_| windows::platforms(),
    },
    Step {
        name: "model",
        scope: Gate,
        about: "every interleaving of recording threads and writer is correct",
        run: model,
    },
    Step {
        name: "interop",
        scope: Gate,
        about: "the real Serf library reads and writes the same",
        run: interop,
    },
    Step {
        name: "bare-metal",
        scope: Gate,
        about: "format, engine and cluster-guard build without std",
        run: bare_metal,
    },
    Step {
        name: "test-core",
        scope: Full,
        about: "the tests of format and engine pass without std",
        run: test_core,
    },
    Step { name: "bench", scope: Full, about: "every benchmark runs", run: every_bench },
    Step {
        name: "instructions",
        scope: Full,
        about: "no hot path executes more instructions than before",
        run: instructions,
    },
    Step {
        name: "fleet",
        scope: Full,
        about: "`serfsnap fleet` reads 2,000 files within a minute",
        run: large_fleet,
    },
];

/// The tests that the step `workspace` leaves to the step `manual`, because they wait for agents for minutes.
const MANUAL: [&str; 7] = [
    "docs::runbook::consul::",
    "docs::runbook::nomad::",
    "docs::walk_through::cloned::",
    "docs::walk_through::deleted::",
    "docs::walk_through::next_boot::",
    "docs::walk_through::notify::",
    "docs::walk_through::restore::",
];

/// The arguments of Cargo that select the test of the step `sites`, which `cargo test` and `--all-targets` leave out.
const SITES: [&str; 2] = ["--test", "sites"];

/// A target without an operating system, for which there is no std.
const BARE_METAL: &str = "thumbv7m-none-eabi";

/// A set of steps. Each includes the one before it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// The steps for every change.
    Gate,
    /// All steps.
    Full,
}

struct Step {
    name: &'static str,
    /// The smallest set that has this step.
    scope: Scope,
    about: &'static str,
    run: fn(&Options) -> Outcome,
}

struct Options {
    fuzz_seconds: u64,
    /// Whether the tests draw all their random cases.
    is_full: bool,
    /// The file to which tests and tasks write their skips.
    skip_log: PathBuf,
    /// Whether a skip that is not expected fails its step.
    is_strict: bool,
}

fn steps() -> impl Iterator<Item = &'static Step> {
    ALONE.iter().chain(BESIDE)
}

/// Returns whether `cargo xtask ci NAME` is valid.
pub(crate) fn has_step(name: &str) -> bool {
    steps().any(|step| step.name == name)
}

/// Runs or lists the steps.
pub(crate) fn ci(flags: &Flags) -> Outcome {
    if flags.list {
        for (scope, title) in [(Gate, "The gate:"), (Full, "\nOnly with --full, or by name:")] {
            println!("{title}");
            for step in steps().filter(|step| step.scope == scope) {
                println!("  {:<14}{}", step.name, step.about);
            }
        }
        return Ok(());
    }
    let options = flags.options(run::skip_log()?);
    let _builds = HeadStart::new(flags.early_builds()?)?;
    run::run(&flags.choose(ALONE), &flags.choose(BESIDE), &options)
}

impl Flags {
    fn options(&self, skip_log: PathBuf) -> Options {
        let fuzz_seconds = self.seconds.unwrap_or(fuzz::SECONDS);
        Options { fuzz_seconds, is_full: self.full, skip_log, is_strict: is_strict() }
    }

    fn choose(&self, steps: &'static [Step]) -> Vec<&'static Step> {
        let is_chosen = |step: &&Step| match self.names.as_slice() {
            [] => self.full || step.scope == Gate,
            names => names.iter().any(|name| name == step.name),
        };
        steps.iter().filter(is_chosen).collect()
    }

    /// Returns the builds that get a head start. None uses `target/debug`, whose lock the tests would wait for.
    fn early_builds(&self) -> Outcome<Vec<process::Command>> {
        if !self.names.is_empty() {
            return Ok(Vec::new());
        }
        let mut builds = vec![crash::build_quickly("model")?];
        if self.full {
            builds.push(fuzz::build());
            builds.extend(dist::builds()?);
        }
        Ok(builds)
    }
}

fn fmt(_: &Options) -> Outcome {
    run(&mut cargo(["fmt", "--all", "--check"]))
}

fn clippy(_: &Options) -> Outcome {
    let workspace = ["clippy", "--workspace"];
    let deny_warnings = ["--", "-D", "warnings"];
    run(cargo(workspace).args(["--all-targets", "--all-features"]).args(deny_warnings))?;
    run(cargo(workspace)
        .args(docker::TESTS)
        .args(SITES)
        .arg("--all-features")
        .args(deny_warnings))?;
    // Code that only a feature uses is dead code in a build without features. Tests use some of it, too.
    run(cargo(workspace).args(deny_warnings))
}

fn workspace(options: &Options) -> Outcome {
    // The step `soak` runs its test for a longer time.
    let skipped = MANUAL.into_iter().chain([soak::TEST]).flat_map(|prefix| ["--skip", prefix]);
    run(as_user(&readme::commands()?.test_all, options).arg("--").args(skipped))
}

/// Returns a test command of the README, which draws all random cases only with `--full`.
fn as_user(arguments: &[String], options: &Options) -> process::Command {
    let mut test = cargo(arguments.iter().map(String::as_str));
    if !options.is_full {
        // A user may set the variable, too.
        test.env(ALL_ROUNDS, env::var_os(ALL_ROUNDS).unwrap_or_else(|| "0".into()));
    }
    test
}

/// The example has a workspace of its own, which the other steps do not reach.
fn chitchat(_: &Options) -> Outcome {
    let task = |args: &[&str]| {
        let mut command = cargo(args.iter().copied());
        run_in(
            &root().join("examples/chitchat"),
            command.env("CARGO_TARGET_DIR", root().join("target/chitchat")),
        )
    };
    task(&["fmt", "--check"])?;
    task(&["clippy", "--all-targets", "--", "-D", "warnings"])?;
    // Its tests mostly wait.
    task(&["test", "--", "--test-threads", "7"])
}

fn tour(_: &Options) -> Outcome {
    run(&mut cargo(readme::commands()?.quickstart.iter().map(String::as_str)))?;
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

fn doc(flags: &[&str]) -> Outcome {
    let mut doc = cargo(["doc", "--workspace", "--no-deps", "--all-features"]);
    run(doc.args(flags).env("RUSTDOCFLAGS", "-D warnings"))
}

fn bare_metal(_: &Options) -> Outcome {
    rustup(["target", "add", BARE_METAL])?;
    let core = ["-p", "snapshot-format", "-p", "snapshot-engine", "-p", "cluster-guard"];
    let serde = ["--features", "snapshot-engine/serde"];
    run(cargo(["build", "--target", BARE_METAL]).args(core).args(serde))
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

fn every_bench(_: &Options) -> Outcome {
    bench::bench(&bench::Flags { quick: true, ..bench::Flags::default() })
}

fn large_fleet(_: &Options) -> Outcome {
    bench::bench(&bench::Flags { only: vec!["fleet".to_owned()], ..bench::Flags::default() })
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

#[cfg(test)]
mod tests {
    use cargo_metadata::MetadataCommand;

    use super::*;
    use crate::{Task, parse};

    /// Checks the chosen steps, the seconds of fuzzing, and whether a release package is built early.
    #[track_caller]
    fn check(line: &str, names: &str, seconds: u64, builds_package: bool) {
        let Some(Task::Ci(flags)) = parse(&format!("ci {line}")) else { panic!("{line}") };
        let chosen = [flags.choose(ALONE), flags.choose(BESIDE)].concat();
        assert_eq!(chosen.iter().map(|step| step.name).collect::<Vec<_>>().join(" "), names);
        assert_eq!(flags.options(PathBuf::new()).fuzz_seconds, seconds);
        let is_package =
            |build: &process::Command| build.get_args().any(|word| word == dist::PROFILE);
        assert_eq!(flags.early_builds().unwrap().iter().any(is_package), builds_package);
    }

    #[test]
    fn plain_cargo_test_builds_nothing_of_the_tool() {
        let metadata = MetadataCommand::new().current_dir(root()).no_deps().exec().unwrap();
        let mut names: Vec<_> =
            metadata.workspace_default_packages().iter().map(|it| it.name.as_str()).collect();
        names.sort_unstable();
        assert_eq!(
            names.join(" "),
            "quickstart snapshot-engine snapshot-format snapshot-io snapshot-model"
        );
    }

    #[test]
    fn every_step_runs_with_full_or_by_name() {
        let gate = "fmt tidy clippy test workspace tour released deny model interop bare-metal";
        let all = steps().map(|step| step.name).collect::<Vec<_>>().join(" ");
        check("", gate, 30, false);
        check("--full", &all, 30, true);
        check("--seconds 5 --full", &all, 5, true);
        check("soak fmt", "fmt soak", 30, false);
        for bad in ["--full fmt", "--ful", "pray"] {
            assert!(parse(&format!("ci {bad}")).is_none(), "{bad}");
        }
    }
}
