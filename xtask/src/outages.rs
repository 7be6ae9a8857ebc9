//! Causes outages on real clusters, and recovers them with `serfsnap` or lets guards end them.

use crate::process::{cargo, run};
use crate::{Command, Outcome};

pub(crate) const COMMAND: Command = Command {
    name: "outages",
    arguments: "[--bless] [--no-control] [--tool PATH] [--jobs N] [--random N [--seed S] | [--guard] NAME...]",
    about: "Cause outages on real Consul and Nomad servers, and check `doctor` and `recover` by starting the agents.\n\
            Runs all named outages, or those that have a NAME in their name, such as nomad-all_moved; $ ends a name.\n\
            --random N  runs N random outages under write load instead, with the seeds S, S+1, ... (default 1).\n\
            --guard     runs outages that must end without an operator instead, each with retry_join, with guards and\n\
            \x20           with both, such as nomad1.11-staggered-guard. It prints a table, and keeps all logs.\n\
            --jobs N    sets the number of clusters that run at the same time (default 8).\n\
            --no-control  does not first start the agents of a named outage without the fix.\n\
            --tool PATH  judges another build of serfsnap, such as a released one.\n\
            --bless     stores the facts and plans of the named outages, which `cargo test` checks without agents.\n\
            A failed or refused outage keeps its directories and logs in target/tmp/outages.\n\
            Needs consul, nomad and nomad-1.11 on the PATH; see CONTRIBUTING.md.",
    run: from_arguments,
};

/// The names of the tests, without and with `--guard`.
const TEST: &str = "recover::outages::clusters_serve_after_outages";
const GUARD_TEST: &str = "guard::outages::clusters_serve_without_an_operator";

fn from_arguments(arguments: &[String]) -> Outcome {
    let mut test = cargo(["test", "--package", "serfsnap", "--test", "it", "--"]);
    let name = if arguments.iter().any(|word| word == "--guard") { GUARD_TEST } else { TEST };
    test.args([name, "--exact", "--nocapture"]).env("SERFSNAP_REQUIRE_PROGRAMS", "1");
    run(test.envs(variables(arguments)?))
}

/// Returns the environment variables that pass the arguments to the test.
fn variables(arguments: &[String]) -> Outcome<Vec<(&'static str, String)>> {
    let (mut variables, mut names) = (Vec::new(), Vec::new());
    let mut is_guard = false;
    let mut arguments = arguments.iter().map(String::as_str);
    while let Some(argument) = arguments.next() {
        let variable = match argument {
            "--random" => "OUTAGES_RANDOM",
            "--seed" => "OUTAGES_SEED",
            "--jobs" => "OUTAGES_JOBS",
            "--bless" => {
                variables.push(("OUTAGES_BLESS", "1".to_owned()));
                continue;
            }
            "--no-control" => {
                variables.push(("OUTAGES_NO_CONTROL", "1".to_owned()));
                continue;
            }
            "--tool" => {
                // The test runs the tool in another directory.
                let tool = std::path::absolute(arguments.next().ok_or("--tool needs a path")?)?;
                variables.push(("OUTAGES_TOOL", tool.display().to_string()));
                continue;
            }
            "--guard" => {
                is_guard = true;
                continue;
            }
            name if !name.starts_with('-') => {
                names.push(name);
                continue;
            }
            _ => return Err(format!("unknown {argument}; see `cargo xtask outages --help`").into()),
        };
        let number = arguments.next().and_then(|number| number.parse::<u32>().ok());
        let number = number.filter(|number| *number > 0);
        let number = number.ok_or_else(|| format!("{argument} needs a number above 0"))?;
        variables.push((variable, number.to_string()));
    }
    let has = |name: &str| variables.iter().any(|(variable, _)| *variable == name);
    if has("OUTAGES_TOOL") && has("OUTAGES_BLESS") {
        return Err("--bless stores only the plans of this build, not those of --tool".into());
    }
    if is_guard {
        for (variable, _) in &mut variables {
            match *variable {
                "OUTAGES_JOBS" => {}
                "OUTAGES_TOOL" => *variable = "SERFSNAP_PROGRAM",
                _ => return Err("--guard takes only names, --jobs and --tool".into()),
            }
        }
        variables.push(("OUTAGES_GUARD", names.join(",")));
    } else if has("OUTAGES_RANDOM") {
        if has("OUTAGES_BLESS") || !names.is_empty() {
            return Err("--bless and names are for the named outages, not for --random".into());
        }
    } else if has("OUTAGES_SEED") {
        return Err("--seed needs --random N".into());
    } else {
        variables.push(("OUTAGES_NAMED", names.join(",")));
    }
    Ok(variables)
}

#[cfg(test)]
mod tests {
    use super::variables;

    #[test]
    fn arguments_become_variables() {
        let check = |text: &str, expect: Option<&str>| {
            let arguments: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
            let found = variables(&arguments).ok().map(|variables| {
                let words = variables.iter().map(|(name, value)| format!("{name}={value}"));
                words.collect::<Vec<_>>().join(" ")
            });
            assert_eq!(found.as_deref(), expect, "{text}");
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
