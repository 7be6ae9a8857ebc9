//! The guard in a container of its own beside the agent.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use test_support::{Agent, Cluster, KillOnDrop, Pool, Product, wait_for_exit, wait_until};

use super::block;
use crate::recover::containers::{container, has_containers};

const BOTH: [&str; 2] = ["s1", "s2"];

#[test]
fn a_sidecar_survives_an_outage_and_ends_at_sigterm() {
    if !has_containers() {
        return;
    }
    let Some(mut cluster) = Cluster::new(Product::Consul, BOTH.len(), 0) else { return };
    cluster.encrypt();
    cluster.form();
    let sidecar = Sidecar::start(&cluster["s1"]);
    sidecar.wait_for("known{pool=\"consul\"} 2");
    sidecar.wait_for("able_to_join{pool=\"consul\"} 1");
    sidecar.stop();

    cluster.kill(&BOTH);
    cluster.agents.iter().for_each(Agent::remove_snapshots);
    // The containers of a pod start in any order.
    let sidecar = Sidecar::start(&cluster["s1"]);
    cluster.start(&BOTH);
    cluster["s2"].wait_alive(Pool::Lan, &BOTH);
    cluster.assert_serves(&BOTH);
    sidecar.stop();
}

/// A container that shares only its network with the agent.
struct Sidecar {
    process: KillOnDrop,
    volume: PathBuf,
}

impl Sidecar {
    fn start(agent: &Agent) -> Self {
        let volume = agent.dir.with_extension("volume");
        let log = File::options()
            .create(true)
            .append(true)
            .open(agent.dir.with_extension("log-sidecar"))
            .unwrap();
        let mut container = container(&agent.dir, "ro", &volume, &block("sidecar"));
        container.env("CONSUL_HTTP_ADDR", agent.url());
        container.stdin(Stdio::null()).stderr(log.try_clone().unwrap()).stdout(log);
        Self { process: KillOnDrop(container.spawn().unwrap()), volume }
    }

    #[track_caller]
    fn wait_for(&self, metric: &str) {
        let path = self.volume.join("serfsnap-guard-consul.prom");
        wait_until(metric, || fs::read_to_string(&path).is_ok_and(|text| text.contains(metric)));
    }

    /// Sends SIGTERM, which the first process of a container ignores unless it has a handler.
    fn stop(mut self) {
        let id = fs::read_to_string(self.volume.with_extension("volume.pid")).unwrap();
        let status = fs::read_to_string(format!("/proc/{}/status", id.trim())).unwrap();
        assert!(status.contains("Name:\tserfsnap\n") && status.contains("Uid:\t100\t"), "{status}");
        kill_process(Pid::from_raw(id.trim().parse().unwrap()).unwrap(), Signal::TERM).unwrap();
        assert!(wait_for_exit(&mut self.process.0).success());
    }
}
