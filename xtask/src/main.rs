//! The project's own tasks: `cargo xtask --help`.
//!
//! Each variant of [`Task`] has a module of the same name.

#![forbid(unsafe_code)]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "printing is what tasks are for")]

mod bench;
mod ci;
mod command;
mod crash;
mod demo;
mod dist;
mod docker;
mod fuzz;
mod instructions;
mod interop;
mod judge;
mod newcomer;
mod outages;
mod package;
mod process;
mod readme;
mod skip;
mod soak;
mod tidy;
mod tour;
mod windows;
mod workspace;

use std::process::ExitCode;

use clap::{Args, Parser, value_parser};

use command::Outcome;

/// The project's own tasks.
#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Task {
    /// Show what the project does on real files.
    ///
    /// Fails if the output differs from xtask/tour.md or the tool's README, apart from dates and times.
    Tour(Bless),
    Bench(bench::Flags),
    Ci(ci::Flags),
    Crash(crash::Flags),
    /// Kill real agents in three ways and check that their cluster recovers.
    ///
    /// Fails if the output differs from the README of the agent, apart from the values of numbers.
    Demo(Bless),
    /// Build the release packages in target/dist, with their checksums in SHA256SUMS.
    ///
    /// .tar.gz  any Linux: static binary, manual pages, completions, systemd service, alert rules
    /// .deb     Debian and Ubuntu; needs cargo-deb
    /// .rpm     Fedora and openSUSE; needs cargo-generate-rpm
    /// .zip     Windows; needs mingw-w64 and the Rust target `x86_64-pc-windows-gnu`
    ///
    /// A package whose tools are missing is skipped, except in CI.
    /// `SOURCE_DATE_EPOCH` sets the time of all files (default: that of the commit).
    #[command(verbatim_doc_comment)]
    Dist,
    /// Run the fuzz targets, one per core at a time.
    ///
    /// New inputs are saved in target/fuzz-corpus, failing inputs in fuzz/artifacts.
    /// Needs cargo-fuzz: `cargo install cargo-fuzz --locked`.
    Fuzz {
        /// Run only these of `fuzz/fuzz_targets`.
        targets: Vec<String>,
        /// The time for each target.
        #[arg(long, default_value_t = fuzz::SECONDS, value_parser = value_parser!(u64).range(1..))]
        seconds: u64,
    },
    /// Count the instructions of the hot paths and of `serfsnap inspect` with Valgrind.
    ///
    /// Fails if a path executes over 3 % more instructions than the committed count.
    Instructions {
        /// Accept the new counts and write them to the file.
        #[arg(long)]
        bless: bool,
    },
    /// Check that this project and the real Serf library read and write files alike.
    ///
    /// Needs Debian's packages golang-go and golang-github-hashicorp-serf-dev to build the judge.
    Interop {
        /// The number of generated files; other comparisons grow in proportion.
        #[arg(long, default_value_t = interop::FILES)]
        files: u64,
        /// The seed of the generated files.
        #[arg(long, default_value_t = interop::SEED)]
        seed: u64,
    },
    /// Run a program on every edge case of the corpus and compare its output with what Serf recovers.
    ///
    /// Runs `COMMAND… --rejoin-after-leave=BOOL FILE`, which must print one JSON object as described in
    /// testing/snapshot-interop/README.md.
    Judge {
        /// The program and its arguments (default: serfsnap).
        #[arg(trailing_var_arg = true)]
        command: Vec<String>,
    },
    Outages(outages::Flags),
    /// Package the published crates, and print the order in which to publish them.
    ///
    /// Before that, installs the tool from its package and from git, and builds programs that use the libraries.
    /// Includes changes that are not committed.
    Package(Bless),
    /// Run ten agents while they are killed, partitioned and out of disk space.
    ///
    /// Prints missed and repeated deliveries, memory, file sizes and log lines of the first tenth and the last.
    /// The last quarter of the time also restarts the whole cluster.
    /// Fails if a running agent misses an event or gets one twice.
    Soak {
        /// The duration; the run ends early after a million user events.
        #[arg(long, default_value_t = 10)]
        minutes: u64,
    },
    /// Check the house rules of CONTRIBUTING.md that other tools cannot check.
    Tidy,
    /// Run the tests for Windows under Wine.
    ///
    /// Needs Debian's packages mingw-w64, wine64 and wine64-preloader.
    Windows,
}

#[derive(Args)]
struct Bless {
    /// Write the output to the pages that show it, like `UPDATE_GOLDEN=1`.
    #[arg(long)]
    bless: bool,
}

fn main() -> ExitCode {
    let blesses = |Bless { bless }| bless || readme::updates_golden();
    command::exit_code(match Task::parse() {
        Task::Tour(flag) => tour::tour(blesses(flag)),
        Task::Bench(flags) => bench::bench(&flags),
        Task::Ci(flags) => ci::ci(&flags),
        Task::Crash(flags) => crash::crash(&flags),
        Task::Demo(flag) => demo::demo(blesses(flag)),
        Task::Dist => dist::dist(),
        Task::Fuzz { targets, seconds } => fuzz::fuzz(&targets, seconds),
        Task::Instructions { bless } => instructions::count(bless),
        Task::Interop { files, seed } => interop::interop(files, seed),
        Task::Judge { command } if command.is_empty() => judge::serfsnap(),
        Task::Judge { command } => judge::judge(&command),
        Task::Outages(flags) => outages::outages(&flags),
        Task::Package(flag) => package::package(blesses(flag)),
        Task::Soak { minutes } => soak::soak(minutes),
        Task::Tidy => tidy::tidy(),
        Task::Windows => windows::test(),
    })
}

/// Parses a command line without `cargo xtask`; `None` if it is refused.
#[cfg(test)]
fn parse(line: &str) -> Option<Task> {
    Task::try_parse_from(["xtask"].into_iter().chain(line.split_whitespace())).ok()
}

#[cfg(test)]
mod tests {
    use super::{Task, parse};

    #[test]
    fn times_are_whole_numbers_with_a_default() {
        let time = |line| match parse(line)? {
            Task::Fuzz { targets, seconds } => Some((seconds, targets.len())),
            Task::Soak { minutes } => Some((minutes, 0)),
            _ => None,
        };
        let good = ["fuzz", "fuzz parse --seconds 5 replay", "soak", "soak --minutes 90"];
        assert_eq!(good.map(time), [(30, 0), (5, 2), (10, 0), (90, 0)].map(Some));
        assert_eq!(["fuzz --seconds", "fuzz --seconds 0", "fuzz --minutes 5"].map(time), [None; 3]);
        assert_eq!(["soak --minutes", "soak --minutes x", "soak 90"].map(time), [None; 3]);
    }
}
