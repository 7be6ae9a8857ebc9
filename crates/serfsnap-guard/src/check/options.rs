//! Finds options with which a guard would not act, however well its agent works.

use std::collections::BTreeSet;
use std::env;
use std::fs::{self, File};

use cluster_guard::{Pool, Record};
use serfsnap_files::failure::Failure;
use serfsnap_files::snapshot::input::not_open;

use crate::Options;
use crate::health::{Finding, Health, Item};
use crate::metrics::Metrics;

/// How the names of the variables begin that a guard or its service reads.
const VARIABLES: [&str; 5] = ["GUARD_", "CONSUL_", "NOMAD_", "SERF", "SSL_CERT_"];

/// Reports the first problem, if there is one. `record` is `None` if it cannot be used.
pub(crate) fn report(health: &Health, options: &Options, pool: Pool, record: Option<&Record>) {
    let problem = if options.dry_run {
        Some("with --dry-run, the guard joins nothing".to_owned())
    } else if options.check {
        let refusal = refusal(options, pool, record);
        refusal.map(|why| format!("the guard would not start: {why}")).or_else(stale_service)
    } else {
        None
    };
    if let Some(problem) = problem {
        health.report(Item::Options, Finding::Failed(problem));
    }
}

/// Says why a guard would end at its start, because of options that `--check` does not use otherwise.
fn refusal(options: &Options, pool: Pool, record: Option<&Record>) -> Option<String> {
    if let Err(failure) = Metrics::new(options.metrics.as_deref(), pool) {
        return Some(failure.to_string());
    }
    let is_new = record.is_some_and(|record| record.nodes().next().is_none());
    // Opening a pipe would wait for a writer.
    let path =
        options.seed_from.as_ref().filter(|path| is_new && (path.is_file() || !path.exists()))?;
    File::open(path).err().map(|error| not_open(path, error).to_string())
}

/// During a reload of the service, says why this check does not speak for the guard that runs.
///
/// systemd reads the unit's variables anew for each command, but the guard keeps those of its start.
fn stale_service() -> Option<String> {
    env::var_os("GUARD_AGENT")?;
    let guard = env::var("MAINPID").ok()?;
    // The unit names this directory after its instance. The pool can differ, because options override it.
    let directory = env::var("STATE_DIRECTORY").unwrap_or_default();
    let instance = directory.rsplit_once("/serfsnap/").map_or("INSTANCE", |(_, name)| name);
    match differences(&guard) {
        Ok(names) if names.is_empty() => None,
        Ok(names) => Some(format!(
            "the running guard was started with other settings ({}): run `systemctl restart serfsnap-guard@{instance}`",
            Vec::from_iter(names).join(", ")
        )),
        Err(why) => Some(format!("the settings of the running guard are unknown: {why}")),
    }
}

/// Returns the names of the variables in which a process differs from this one. The values may be secrets.
fn differences(process: &str) -> Result<BTreeSet<String>, Failure> {
    let variables = |process| -> Result<BTreeSet<_>, Failure> {
        let is_read = |entry: &String| VARIABLES.iter().any(|start| entry.starts_with(start));
        Ok(entries(process, "environ")?.into_iter().filter(is_read).collect())
    };
    let (theirs, ours) = (variables(process)?, variables("self")?);
    let names = theirs.symmetric_difference(&ours).filter_map(|entry| entry.split('=').next());
    let mut names: BTreeSet<_> = names.map(str::to_owned).collect();
    let arguments = |process| -> Result<Vec<_>, Failure> {
        let words = entries(process, "cmdline")?.into_iter().skip(1);
        Ok(words.filter(|word| word != "--check").collect())
    };
    let theirs = arguments(process)?;
    // The process may be a script that has started the guard.
    if theirs.first().is_some_and(|word| word == "guard") && theirs != arguments("self")? {
        names.insert("its command line".to_owned());
    }
    Ok(names)
}

/// Reads a list of a process. The kernel limits its length.
fn entries(process: &str, file: &str) -> Result<Vec<String>, Failure> {
    let path = format!("/proc/{process}/{file}");
    let bytes = fs::read(&path).map_err(|error| Failure::at(&path, error))?;
    Ok(String::from_utf8_lossy(&bytes).split_terminator('\0').map(str::to_owned).collect())
}
