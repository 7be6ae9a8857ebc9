//! The self-check of the guard and its alerts, beside agents with ACLs, TLS and encryption.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use test_support::{Agent, Cluster, Pool, Product, command, has_programs};

use crate::common::{KillOnDrop, assert_code, serfsnap, stdout, wait_until};
use crate::guard::{Guard, state};

const BOTH: [&str; 2] = ["s1", "s2"];
const RULES: &str = include_str!("../../prometheus/serfsnap-guard.rules.yml");

/// Returns a new gossip key.
fn key(cluster: &Cluster) -> String {
    let keygen = cluster["s1"]
        .product
        .choose(&["keygen"][..], &["operator", "gossip", "keyring", "generate"]);
    cluster["s1"].run(keygen).trim().to_owned()
}

/// Writes a file beside the data directories, and returns its path.
fn file(cluster: &Cluster, name: &str, text: &str) -> String {
    let path = cluster.root().join(name);
    fs::write(&path, text).unwrap();
    path.display().to_string()
}

/// Returns the options with which a guard reaches the agent and has its certificates.
fn reach(cluster: &Cluster, name: &str) -> [String; 2] {
    let config =
        file(cluster, &format!("guarded-{name}.json"), &cluster[name].configuration().to_string());
    [
        format!("--{}={}", cluster[name].product.program(), cluster[name].url()),
        format!("--config={config}"),
    ]
}

/// Creates a token of Consul with these rules.
fn token_with(agent: &Agent, name: &str, rules: &str) -> String {
    let put = |path, body: Value| {
        let mut answer = Value::Null;
        wait_until("Consul creates it", || match agent.request("PUT", path, &body.to_string()) {
            Ok((200, text)) => serde_json::from_str(&text).map(|json| answer = json).is_ok(),
            _ => false,
        });
        answer
    };
    put("/v1/acl/policy", json!({ "Name": name, "Rules": rules }));
    let token = put("/v1/acl/token", json!({ "Policies": [{ "Name": name }] }));
    let secret = token["SecretID"].as_str().unwrap().to_owned();
    let mut holder = agent.remote();
    holder.token = Some(secret.clone());
    wait_until("the agent knows the token", || holder.ask("GET", "/v1/agent/self").is_some());
    secret
}

/// Runs `--check`, and asserts that this is its only problem: `failed ITEM`, `warning ITEM`, or none.
#[track_caller]
fn check(agent: &Agent, options: &[&str], expect: &str) {
    let mut command = serfsnap();
    command.args(["guard", "--check", "--state"]).arg(state(&agent.dir)).args(options);
    let output = command.output().unwrap();
    let printed = stdout(&output);
    let problems = printed.lines().filter(|line| line.starts_with(['f', 'w']));
    let problems: Vec<_> = problems.flat_map(|line| line.split_whitespace().take(2)).collect();
    assert_eq!(problems.join(" "), expect, "{output:?}");
    assert_code(&output, expect.contains("failed").into());
}

fn wait_for_samples(path: &Path, pool: &str, samples: &[(&str, u64)]) {
    wait_until(&format!("{} has {samples:?}", path.display()), || {
        let text = fs::read_to_string(path).unwrap_or_default();
        let line = |(name, value): &(&str, u64)| {
            format!("\nserfsnap_guard_{name}{{pool=\"{pool}\"}} {value}\n")
        };
        samples.iter().all(|sample| text.contains(&line(sample)))
    });
}

#[test]
fn whatever_keeps_a_guard_of_consul_from_acting_is_reported() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 2, 0) else { return };
    cluster.secure();
    let recovery = format!("00000002-0000-4000-8000-{:012}", std::process::id());
    let encrypt = key(&cluster);
    cluster.configure(&json!({ "encrypt": encrypt, "retry_join": [cluster["s1"].addr] }));
    cluster["s1"].configure(&json!({ "acl": { "tokens": { "agent_master": recovery } } }));
    cluster.form();
    let (agent, [api, config]) = (&cluster["s1"], reach(&cluster, "s1"));
    let token = file(&cluster, "token", &recovery);
    let good = [&*api, &config, "--token-file", &token];
    let with = |options: &[&str], expect| check(agent, &[&good, options].concat(), expect);
    with(&[], "");
    with(&["--wan"], "");
    with(&["--keyring", &file(&cluster, "keyring", &key(&cluster))], "failed gossip");
    with(&["--label", "blue"], "failed gossip");
    with(&["--state", "/proc/guard.snapshot"], "failed record");
    with(&["--token-file", &file(&cluster, "unknown", "unknown")], "failed api");
    for (name, right, nodes, expect) in [
        ("ordinary", "write", "", "warning token"),
        ("reader", "read", "", "failed token"),
        ("narrow", "write", "s1", "failed list warning token failed ids"),
    ] {
        let rules = format!(
            r#"agent_prefix "" {{ policy = "{right}" }} node_prefix "{nodes}" {{ policy = "read" }}"#
        );
        with(&["--token-file", &file(&cluster, name, &token_with(agent, name, &rules))], expect);
    }
    let socket = format!("unix://{}", agent.dir.join("http.sock").display());
    assert_eq!(agent.alive(Pool::Lan).len(), 2, "a check joins nothing");
    assert!(!state(&agent.dir).exists(), "a check leaves no record");

    follows_its_token(&cluster, &good, &token, &recovery);

    // Without certificates, and with an HTTP API that other hosts cannot reach, no server can be asked about Raft.
    let http = format!("{} {socket}", agent.addr);
    cluster["s1"].kill();
    check(&cluster["s1"], &good, "failed api");
    cluster["s1"].configure(&json!({ "addresses": { "http": http } }));
    cluster["s1"].start();
    cluster.assert_serves(&BOTH);
    check(&cluster["s1"], &[&format!("--consul={socket}"), "--token-file", &token], "failed raft");
}

/// Runs a guard whose token file changes, and which gets SIGHUP.
fn follows_its_token(cluster: &Cluster, options: &[&str], token: &str, recovery: &str) {
    let directory = cluster.root().join("metrics");
    fs::create_dir(&directory).unwrap();
    let prom = directory.join("serfsnap-guard-consul.prom");
    fs::write(token, "unknown").unwrap();
    let mut guard = command("sh");
    guard.args(["-c", r#"umask 077 && exec "$@""#, "sh", env!("CARGO_BIN_EXE_serfsnap"), "guard"]);
    guard
        .args(options)
        .arg("--state")
        .arg(state(&cluster["s1"].dir))
        .arg("--metrics")
        .arg(&directory);
    let guard = guard.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut guard = KillOnDrop(guard.spawn().unwrap());
    wait_for_samples(&prom, "consul", &[("agent_up", 1), ("able_to_join", 0)]);
    assert_eq!(fs::metadata(&prom).unwrap().permissions().mode() & 0o777, 0o644);

    fs::write(token, recovery).unwrap();
    wait_for_samples(
        &prom,
        "consul",
        &[("able_to_join", 1), ("servers_alive", 2), ("has_leader", 1)],
    );
    let text = fs::read_to_string(&prom).unwrap();
    let words = RULES.split(|c: char| !c.is_ascii_lowercase() && c != '_');
    for name in words.filter(|word| word.starts_with("serfsnap_guard_")) {
        assert!(text.contains(&format!("\n{name}{{")), "an alert needs {name}: {text}");
    }
    check(&cluster["s1"], options, "");

    // This token can list, so only a thorough check finds the fault.
    fs::copy(cluster.root().join("reader"), token).unwrap();
    kill_process(Pid::from_child(&guard.0), Signal::HUP).unwrap();
    wait_for_samples(&prom, "consul", &[("agent_up", 1), ("able_to_join", 0)]);
    assert!(guard.0.try_wait().unwrap().is_none());
    fs::write(token, recovery).unwrap();
}

#[test]
fn nomad_with_acls_is_joined_although_it_refuses_every_token() {
    let Some(mut cluster) = Cluster::new(Product::Nomad, 2, 0) else { return };
    cluster.secure();
    let encrypt = key(&cluster);
    for agent in &mut cluster.agents {
        let elsewhere = agent.dir.join("elsewhere");
        agent.configure(&json!({ "server": { "encrypt": encrypt, "data_dir": elsewhere } }));
    }
    cluster.form();
    let token = file(&cluster, "token", cluster["s1"].token.as_ref().unwrap());
    let [api, config] = reach(&cluster, "s1");
    let options = [&*api, &config, "--token-file", &token];
    check(&cluster["s1"], &options, "");
    check(&cluster["s1"], &options[..2], "failed api");
    let guard = Guard::start(&cluster["s1"].dir, &options, &[]);
    guard.wait_for("no node is missing");
    assert!(guard.printed().contains("elsewhere/serf/snapshot"), "{}", guard.printed());
    guard.stop();

    cluster.kill(&BOTH);
    for agent in &cluster.agents {
        fs::remove_file(agent.dir.join("elsewhere/serf/snapshot")).unwrap();
    }
    // Raft needs no gossip, so two servers would soon elect a leader.
    cluster.start(&["s1"]);
    check(&cluster["s1"], &[&api, "--token-file", &token], "failed api");
    check(&cluster["s1"], &options, "warning token");
    let guard = Guard::start(&cluster["s1"].dir, &options, &[]);
    guard.wait_for("1 node is missing");
    cluster.start(&["s2"]);
    guard.wait_for("joined s2.global");
    cluster.assert_serves(&BOTH);
}

#[test]
fn each_alert_fires_for_its_problem_alone() {
    if has_programs(&["promtool"]) {
        let mut promtool = command("promtool");
        promtool.args(["test", "rules", "serfsnap-guard.test.yml"]);
        promtool.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("prometheus"));
        assert_code(&promtool.output().unwrap(), 0);
    }
}
