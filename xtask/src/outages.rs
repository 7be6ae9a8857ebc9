//! Causes outages on real clusters, and recovers them with `serfsnap` or lets guards end them.

use std::num::NonZeroU32;
use std::path::{self, PathBuf};

use crate::Outcome;
use crate::process::{cargo, run_tests};

/// Cause outages on real Consul and Nomad servers, and check `doctor` and `recover` by starting the agents.
///
/// A failed or refused outage keeps its directories and logs in target/tmp/outages.
/// Needs consul, nomad and nomad-1.11 on the PATH; see CONTRIBUTING.md.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// Run only the outages that have one of these in their name, such as `nomad-all_moved`; $ ends a name.
    names: Vec<String>,
    /// Run this many random outages under write load instead of the named ones.
    #[arg(long, conflicts_with_all = ["names", "bless"])]
    random: Option<NonZeroU32>,
    /// The seed of the first random outage (default 1).
    #[arg(long, requires = "random", conflicts_with_all = ["names", "bless"])]
    seed: Option<NonZeroU32>,
    /// Run outages that must end without an operator, such as nomad1.11-staggered-guard.
    ///
    /// Each runs with `retry_join`, with guards and with both. Prints a table, and keeps all logs.
    #[arg(long, conflicts_with_all = ["random", "seed", "bless", "no_control"])]
    guard: bool,
    /// The number of clusters that run at the same time (default 8).
    #[arg(long)]
    jobs: Option<NonZeroU32>,
    /// Do not first start the agents of a named outage without the fix.
    #[arg(long)]
    no_control: bool,
    /// Judge another build of serfsnap, such as a released one.
    #[arg(long, conflicts_with = "bless")]
    tool: Option<PathBuf>,
    /// Store the facts and plans of the named outages, which a test checks without agents.
    #[arg(long)]
    bless: bool,
}

/// The names of the tests, without and with `--guard`.
const TEST: &str = "recover::outages::clusters_serve_after_outages";
const GUARD_TEST: &str = "guard::outages::clusters_serve_without_an_operator";

/// Runs the test that causes the outages.
pub(crate) fn outages(flags: &Flags) -> Outcome {
    let variables = variables(flags)?;
    let test = || {
        let mut test = cargo(["test", "--package", "serfsnap", "--test", "it"]);
        test.env("SERFSNAP_REQUIRE_PROGRAMS", "1").envs(variables.clone());
        test
    };
    run_tests(test, &[if flags.guard { GUARD_TEST } else { TEST }], &["--exact", "--nocapture"])
}

/// Returns the environment variables that pass the flags to the test.
fn variables(flags: &Flags) -> Outcome<Vec<(&'static str, String)>> {
    let (tool_variable, names_variable) = if flags.guard {
        ("SERFSNAP_PROGRAM", "OUTAGES_GUARD")
    } else {
        ("OUTAGES_TOOL", "OUTAGES_NAMED")
    };
    // The test runs the tool in another directory.
    let tool = flags.tool.as_ref().map(path::absolute).transpose()?;
    let variables = [
        ("OUTAGES_RANDOM", flags.random.map(|count| count.to_string())),
        ("OUTAGES_SEED", flags.seed.map(|seed| seed.to_string())),
        ("OUTAGES_JOBS", flags.jobs.map(|jobs| jobs.to_string())),
        ("OUTAGES_BLESS", flags.bless.then(|| "1".to_owned())),
        ("OUTAGES_NO_CONTROL", flags.no_control.then(|| "1".to_owned())),
        (tool_variable, tool.map(|tool| tool.display().to_string())),
        (names_variable, flags.random.is_none().then(|| flags.names.join(","))),
    ];
    Ok(variables.into_iter().filter_map(|(name, value)| Some((name, value?))).collect())
}

#[cfg(test)]
mod tests {
    use super::variables;
    use crate::{Task, parse};

    #[test]
    fn arguments_become_variables() {
        let check = |text: &str, expect: Option<&str>| {
            let Some(Task::Outages(flags)) = parse(&format!("outages {text}")) else {
                return assert_eq!(None, expect, "{text}");
            };
            let variables = variables(&flags).unwrap();
            let words: Vec<_> =
                variables.iter().map(|(name, value)| format!("{name}={value}")).collect();
            assert_eq!(Some(&*words.join(" ")), expect, "{text}");
        };
        check("", Some("OUTAGES_NAMED="));
        check("a --bless b", Some("OUTAGES_BLESS=1 OUTAGES_NAMED=a,b"));
        check("--random 5 --seed 7", Some("OUTAGES_RANDOM=5 OUTAGES_SEED=7"));
        check("--guard --jobs 2 a", Some("OUTAGES_JOBS=2 OUTAGES_GUARD=a"));
        check("--guard --bless", None);
        let old = std::path::absolute("old").unwrap();
        let expect = format!("SERFSNAP_PROGRAM={} OUTAGES_GUARD=", old.display());
        check("--guard --tool old", Some(&expect));
        check("--no-control a", Some("OUTAGES_NO_CONTROL=1 OUTAGES_NAMED=a"));
        check("--tool old --bless", None);
        check("--tool", None);
        for wrong in
            ["--random", "--jobs 0", "--seed 1", "--random 1 a", "--random 1 --bless", "-x"]
        {
            check(wrong, None);
        }
    }
}
