//! Runs the build of `serfsnap` that is judged.

use std::env;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use test_support::command;

use super::outage::Feature;
use super::site::Site;
use crate::common::{serfsnap, stderr, stdout};

/// Runs the tool beside the data directories, and returns its exit code with its output or its error message.
///
/// If the last argument is the directory of an agent, the tool runs on the machine of that agent.
pub(super) fn run(site: &Site<'_>, words: &[&str], arguments: &[String]) -> (usize, String) {
    let machine =
        site.machines.iter().find(|name| arguments.last().is_some_and(|last| last == *name));
    let mut tool = match machine.filter(|_| site.outage.has(Feature::HostNames)) {
        Some(name) => on_host(&site.cluster[name].node_name),
        None => tool(),
    };
    tool.args(words).args(arguments).current_dir(site.cluster.root()).stdin(Stdio::null());
    let output = tool.output().unwrap();
    let (printed, errors) = (stdout(&output), stderr(&output));
    let code = output.status.code().unwrap();
    let line = format!("{} {}", words.join(" "), arguments.join(" "));
    site.note(&format!("$ serfsnap {line}\n{printed}{errors}exit code {code}"));
    (code.try_into().unwrap(), if printed.is_empty() { errors } else { printed })
}

/// Returns whether the tool has the flag `--any-order`, which releases up to 0.3.0 lack.
pub(super) fn has_any_order() -> bool {
    static HAS_FLAG: LazyLock<bool> = LazyLock::new(|| {
        stdout(&tool().args(["recover", "--help"]).output().unwrap()).contains("--any-order")
    });
    env::var_os("OUTAGES_TOOL").is_none() || *HAS_FLAG
}

fn on_host(name: &str) -> Command {
    let (mut unshare, tool) = (command("unshare"), tool());
    unshare.args((!rustix::process::geteuid().is_root()).then_some("--map-root-user"));
    unshare.args(["--uts", "sh", "-c", r#"hostname "$0" && exec "$@""#, name]);
    unshare.arg(tool.get_program()).args(tool.get_args());
    unshare
}

fn tool() -> Command {
    env::var_os("OUTAGES_TOOL").map_or_else(serfsnap, command)
}
