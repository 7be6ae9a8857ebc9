//! The guard in a container of its own beside the agent.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use test_support::manual::block;
use test_support::{Agent, Cluster, KillOnDrop, Pool, Product, Release, wait_for_exit, wait_until};

use crate::common::{assert_code, stdout};
use crate::guard::clusters::{on_each_nomad, strand};
use crate::recover::containers::{container, has_containers};

const BOTH: [&str; 2] = ["s1", "s2"];
const ALL: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn a_sidecar_survives_an_outage_and_ends_at_sigterm() {
    if !has_containers() {
        return;
    }
    let Some(mut cluster) = Cluster::new(Product::Consul, BOTH.len(), 0) else { return };
    cluster.encrypt();
    cluster.form();
    let sidecar = Sidecar::start(&cluster["s1"], "");
    sidecar.wait_for("known{pool=\"consul\"} 2");
    sidecar.wait_for("able_to_join{pool=\"consul\"} 1");
    sidecar.stop();

    cluster.kill(&BOTH);
    cluster.agents.iter().for_each(Agent::remove_snapshots);
    // The containers of a pod start in any order.
    let sidecar = Sidecar::start(&cluster["s1"], "");
    cluster.start(&BOTH);
    cluster["s2"].wait_alive(Pool::Lan, &BOTH);
    cluster.assert_serves(&BOTH);
    sidecar.stop();
}

#[test]
fn a_sidecar_brings_a_removed_consul_server_back() {
    check_removed(Release::Consul);
}

#[test]
fn a_sidecar_brings_a_removed_nomad_server_back() {
    on_each_nomad(check_removed);
}

/// Checks the sidecar of `s3` with TLS and ACLs, removes that server from Raft, and starts it alone.
fn check_removed(release: Release) {
    if !has_containers() {
        return;
    }
    let Some(mut cluster) = Cluster::of(release, ALL.len(), 0) else { return };
    let product = release.product();
    let access = form_secured(&mut cluster);
    let with = |name: &str| {
        format!("{access} --client-cert /state/{name}.pem --client-key /state/{name}-key.pem")
    };
    let of_server = with(product.choose("dc1-server-consul-0", "global-server-nomad"));
    let of_tool = product.choose(access.clone(), with("global-cli-nomad"));
    for (options, code, expect) in
        [(&of_tool, 1, "give it the server's own certificate"), (&of_server, 0, "peers and index")]
    {
        let output = command(&cluster["s3"], &format!("{options} --check")).output().unwrap();
        assert_code(&output, code);
        assert!(stdout(&output).contains(expect), "{output:?}");
    }
    let sidecar = Sidecar::start(&cluster["s3"], &of_server);
    sidecar.wait_for(&format!("members{{pool={:?}}} 3", product.program()));
    sidecar.stop();

    // The others keep running, because a server that they have forgotten may have been left out by a recovery.
    cluster.kill(&["s3"]);
    strand(&cluster["s3"], &cluster.agents);
    let force_leave =
        product.choose("/v1/agent/force-leave/s3", "/v1/agent/force-leave?node=s3.global");
    wait_until("s3 counts as left", || {
        cluster["s1"].ask("PUT", force_leave);
        BOTH.iter()
            .all(|name| cluster[name].members(Pool::Lan).contains(&("s3".to_owned(), "left")))
    });
    let peer = format!("/v1/operator/raft/peer?id={}", cluster["s3"].node_id());
    wait_until("s3 is removed", || {
        cluster["s1"].ask("DELETE", &peer);
        BOTH.iter().all(|name| cluster[name].voters().len() == BOTH.len())
    });
    cluster.start(&["s3"]);
    let sidecar = Sidecar::start(&cluster["s3"], &of_server);
    sidecar.wait_for_join();
    cluster["s1"].wait_alive(Pool::Lan, &ALL);
    cluster.assert_serves(&ALL);
    sidecar.stop();
}

/// Forms the cluster, and puts the token of the manual and all certificates into the volume of `s3`.
///
/// Returns the options that its guard needs besides a certificate.
fn form_secured(cluster: &mut Cluster) -> String {
    let (product, mut token) = (cluster["s3"].product, test_support::token(2));
    cluster.secure();
    cluster.encrypt();
    cluster.tls(&["cert", "create", "-cli"]);
    if product == Product::Consul {
        cluster["s3"].configure(&json!({ "acl": { "tokens": { "agent_master": token } } }));
        // Without a leader, s3 then refuses the token of the test.
        let first = json!([cluster["s1"].gossip_addr()]);
        cluster["s3"].configure_retry_join(&first);
    }
    cluster.form();
    cluster["s3"].configure_retry_join(&json!(null));
    let s3 = &cluster["s3"];
    if product == Product::Nomad {
        let policy = json!({ "Name": "guard", "Rules": block("nomad-policy").split('\'').nth(1) });
        s3.create("POST", "/v1/acl/policy/guard", &policy);
        let created =
            s3.create("POST", "/v1/acl/token", &json!({ "Type": "client", "Policies": ["guard"] }));
        created["SecretID"].as_str().unwrap().clone_into(&mut token);
        // A server that has a later write also has the token.
        cluster.assert_serves(&ALL);
    }
    fs::create_dir(volume(s3)).unwrap();
    fs::write(volume(s3).join("token"), token).unwrap();
    for file in fs::read_dir(cluster.root()).unwrap().map(Result::unwrap) {
        if file.path().extension().is_some_and(|extension| extension == "pem") {
            fs::copy(file.path(), volume(s3).join(file.file_name())).unwrap();
        }
    }
    let (name, config) = (product.program(), product.choose("", " --config /agent/etc"));
    format!("--token-file /state/token --ca-file /state/{name}-agent-ca.pem{config}")
}

/// A container that shares only its network with the agent.
struct Sidecar {
    process: KillOnDrop,
    volume: PathBuf,
    product: Product,
}

impl Sidecar {
    fn start(agent: &Agent, options: &str) -> Self {
        let log = File::options()
            .create(true)
            .append(true)
            .open(agent.dir.with_extension("log-sidecar"))
            .unwrap();
        let mut container = command(agent, options);
        container.stdin(Stdio::null()).stderr(log.try_clone().unwrap()).stdout(log);
        Self {
            process: KillOnDrop(container.spawn().unwrap()),
            volume: volume(agent),
            product: agent.product,
        }
    }

    #[track_caller]
    fn wait_for(&self, metric: &str) {
        wait_until(metric, || self.metrics().contains(metric));
    }

    #[track_caller]
    fn wait_for_join(&self) {
        let has_joined = |line: &str| line.contains("attempts_total{") && !line.ends_with(" 0");
        wait_until("the guard joins", || self.metrics().lines().any(has_joined));
    }

    fn metrics(&self) -> String {
        let path = self.volume.join(format!("serfsnap-guard-{}.prom", self.product.program()));
        fs::read_to_string(path).unwrap_or_default()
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

/// Returns the command of the manual with further options, in its container.
fn command(agent: &Agent, options: &str) -> Command {
    let consul = format!("{} {options}", block("sidecar").trim_end());
    let nomad = consul
        .replace("--consul", "--nomad")
        .replace("serf/local.keyring", "server/serf.keyring")
        .replace("serf/local.snapshot", "server/serf/snapshot");
    let mut command =
        container(&agent.dir, "ro", &volume(agent), &agent.product.choose(consul, nomad));
    command.env(agent.product.choose("CONSUL_HTTP_ADDR", "NOMAD_ADDR"), agent.url());
    command
}

fn volume(agent: &Agent) -> PathBuf {
    agent.dir.with_extension("volume")
}
