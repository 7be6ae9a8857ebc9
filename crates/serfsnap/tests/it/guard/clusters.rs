//! Clusters of Consul and Nomad with a guard beside each agent, and what these do to the data.

mod configured;
mod removals;
mod secured;
mod splits;
mod staggered;

use std::process::Output;
use std::thread;

use test_support::{Agent, Cluster, Pool, Product, Release, test_name};

use crate::common::guard::{Guard, state};
use crate::common::{append, assert_code, serfsnap, stderr};

const THREE: [&str; 3] = ["s1", "s2", "s3"];
const FIVE: [&str; 5] = ["s1", "s2", "s3", "s4", "s5"];

/// Runs a check on both versions of Nomad. They run at the same time, because a check mostly waits.
pub(crate) fn on_each_nomad(check: impl Fn(Release) + Sync) {
    thread::scope(|scope| {
        for release in [Release::Nomad, Release::CurrentNomad] {
            let (thread, check) = (
                thread::Builder::new().name(format!("{} {}", test_name(), release.word())),
                &check,
            );
            thread.spawn_scoped(scope, move || check(release)).unwrap();
        }
    });
}

/// Returns the flag with which a guard reaches the agent.
fn api(agent: &Agent) -> String {
    let socket = agent.dir.join("http.sock");
    let addr = if socket.exists() { format!("unix://{}", socket.display()) } else { agent.url() };
    format!("--{}={addr}", agent.product.program())
}

/// Lets guards of Consul use a unix socket. Then they cannot reach the HTTP API of others, as with Consul's defaults.
fn hide_http(cluster: &mut Cluster) {
    for agent in cluster.agents.iter_mut().filter(|agent| agent.product == Product::Consul) {
        agent.add_socket();
    }
}

/// Starts a guard beside each agent, and waits until each has recorded all of them.
fn guards(cluster: &Cluster, options: &[&str]) -> Vec<Guard> {
    let start = |agent: &Agent| Guard::start(&agent.dir, &[&api(agent)], options);
    let guards: Vec<_> = cluster.agents.iter().map(start).collect();
    for guard in &guards {
        guard.wait_for("no node is missing");
    }
    guards
}

/// Runs `serfsnap guard` with the record of this agent until it ends.
fn run(agent: &Agent, options: &[&str]) -> Output {
    serfsnap().arg("guard").args(options).arg("--state").arg(state(&agent.dir)).output().unwrap()
}

/// Checks that a guard asks each missing node, joins none, and gives this reason.
#[track_caller]
fn assert_refuses(agent: &Agent, options: &[&str], reason: &str) {
    let output = run(agent, &[&[&*api(agent), "--once"], options].concat());
    let printed = stderr(&output);
    assert!(printed.contains(reason) && !printed.contains("serfsnap: joined"), "{printed}");
    assert_code(&output, 1);
}

/// Adds to the snapshots of a stopped agent that these agents have failed. It is then alone, but has lost no file.
pub(crate) fn strand(agent: &Agent, others: &[Agent]) {
    for other in others.iter().filter(|other| other.dir != agent.dir) {
        append(&agent.snapshot(Pool::Lan), &format!("not-alive: {}\n", gossip_name(other)));
        if agent.product == Product::Consul && agent.is_server() {
            append(&agent.snapshot(Pool::Wan), &format!("not-alive: {}.dc1\n", gossip_name(other)));
        }
    }
}

/// Returns the name of an agent in its gossip pool.
pub(crate) fn gossip_name(agent: &Agent) -> String {
    format!("{}{}", agent.node_name, agent.product.choose("", ".global"))
}
