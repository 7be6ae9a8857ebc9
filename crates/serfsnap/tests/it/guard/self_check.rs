//! The self-check of the guard and its alerts, beside agents with ACLs, TLS and encryption.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::json;
use test_support::http::Server;
use test_support::{Agent, Cluster, Pool, Product, Release, command, gossip_key, has_programs};

use crate::common::guard::{Guard, has_metrics, state};
use crate::common::serf::Case;
use crate::common::{assert_code, serfsnap, stdout, wait_until};
use crate::guard::clusters::on_each_nomad;

const BOTH: [&str; 2] = ["s1", "s2"];
const RULES: &str = include_str!("../../../prometheus/serfsnap-guard.rules.yml");

/// Returns the options with which a guard reaches the agent and has its certificates.
fn reach(cluster: &Cluster, name: &str) -> [String; 2] {
    let config =
        cluster.write(&format!("guarded-{name}.json"), &cluster[name].configuration().to_string());
    [
        format!("--{}={}", cluster[name].product.program(), cluster[name].url()),
        format!("--config={config}"),
    ]
}

/// Creates a token of Consul with these rules.
fn token_with(agent: &Agent, name: &str, rules: &str) -> String {
    agent.create("PUT", "/v1/acl/policy", &json!({ "Name": name, "Rules": rules }));
    let token = agent.create("PUT", "/v1/acl/token", &json!({ "Policies": [{ "Name": name }] }));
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
        has_metrics(&fs::read_to_string(path).unwrap_or_default(), pool, samples)
    });
}

#[test]
fn whatever_keeps_a_guard_of_consul_from_acting_is_reported() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 2, 0) else { return };
    cluster.secure();
    let recovery = test_support::token(2);
    cluster.encrypt();
    cluster.configure(&json!({ "retry_join": [cluster["s1"].addr] }));
    cluster["s1"].configure(&json!({ "acl": { "tokens": { "agent_master": recovery } } }));
    cluster.form();
    let (agent, [api, config]) = (&cluster["s1"], reach(&cluster, "s1"));
    let token = cluster.write("token", &recovery);
    let good = [&*api, &config, "--token-file", &token];
    let with = |options: &[&str], expect| check(agent, &[&good, options].concat(), expect);
    with(&[], "");
    with(&["--wan"], "");
    with(&["--keyring", &cluster.write("keyring", &gossip_key())], "failed gossip");
    with(&["--label", "blue"], "failed gossip");
    with(&["--state", "/proc/guard.snapshot"], "failed record");
    with(&["--token-file", &cluster.write("unknown", "unknown")], "failed api");
    for (name, right, nodes, expect) in [
        ("ordinary", "write", "", "warning token"),
        ("reader", "read", "", "failed token"),
        ("narrow", "write", "s1", "failed list warning token failed ids"),
    ] {
        let rules = format!(
            r#"agent_prefix "" {{ policy = "{right}" }} node_prefix "{nodes}" {{ policy = "read" }}"#
        );
        with(&["--token-file", &cluster.write(name, &token_with(agent, name, &rules))], expect);
    }
    let socket = format!("unix://{}", agent.dir.join("http.sock").display());
    assert_eq!(agent.alive(Pool::Lan).len(), 2, "a check joins nothing");
    assert!(!state(&agent.dir).exists(), "a check leaves no record");

    follows_its_token(&cluster, &good, &token, &recovery);

    // Without certificates, and with an HTTP API that other hosts cannot reach, no server can be asked about Raft.
    cluster["s1"].kill();
    check(&cluster["s1"], &good, "failed api");
    cluster["s1"].add_socket();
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
    let umask = ["sh", "-c", r#"umask 077 && exec "$@""#, "sh"].map(str::to_owned);
    let metrics = ["--metrics", directory.to_str().unwrap()];
    let mut guard = Guard::start_after(&umask, &cluster["s1"].dir, options, &metrics);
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
    guard.hang_up();
    wait_for_samples(&prom, "consul", &[("agent_up", 1), ("able_to_join", 0)]);
    assert!(guard.process.0.try_wait().unwrap().is_none());
    fs::write(token, recovery).unwrap();
}

#[test]
fn a_guard_that_would_not_join_or_cannot_see_the_files_fails() {
    let Some(cluster) = Cluster::running(Product::Consul, 1, 0) else { return };
    let (agent, [api, _]) = (&cluster["s1"], reach(&cluster, "s1"));
    let with = |options: &[&str], expect| check(agent, &[&[&*api], options].concat(), expect);
    let (away, root) = (cluster.root().join("away"), cluster.root().to_str().unwrap());
    let copy = cluster.write("copy", "");
    with(&[], "");
    with(&["--dry-run"], "failed options");
    // The guard would not start with these.
    with(&["--seed-from", away.to_str().unwrap()], "failed options");
    with(&["--metrics", agent.snapshot(Pool::Lan).to_str().unwrap()], "failed options");
    for path in [agent.snapshot(Pool::Lan), agent.raft_dir()] {
        fs::rename(&path, &away).unwrap();
        with(&[], "failed files");
        with(&["--seed-from", &copy], "failed files");
        fs::rename(&away, &path).unwrap();
    }

    let prom = cluster.root().join("serfsnap-guard-consul.prom");
    let guard = Guard::start(&agent.dir, &[&api], &["--metrics", root]);
    wait_for_samples(&prom, "consul", &[("able_to_join", 1)]);
    fs::rename(agent.snapshot(Pool::Lan), &away).unwrap();
    guard.hang_up();
    wait_for_samples(&prom, "consul", &[("able_to_join", 0)]);
    fs::rename(&away, agent.snapshot(Pool::Lan)).unwrap();
    guard.stop();

    fs::remove_file(&prom).unwrap();
    let _guard = Guard::start(&agent.dir, &[&api], &["--metrics", root, "--dry-run"]);
    wait_for_samples(&prom, "consul", &[("agent_up", 1)]);
    let metrics = || fs::read_to_string(&prom).unwrap();
    wait_until("the guard has checked itself", || {
        !metrics().contains("last_check_timestamp_seconds{pool=\"consul\"} 0")
    });
    assert!(metrics().contains("able_to_join{pool=\"consul\"} 0"), "{}", metrics());
}

#[test]
fn the_snapshot_of_serf_is_checked_only_if_it_is_named() {
    let Some(case) = Case::begin() else { return };
    let agent = case.start("n1", &case.path("n1.snap"), None);
    let (named, rpc) = (case.path("named"), agent.addresses.rpc.to_string());
    let check = |options: &[&str], expect: Option<&str>, code| {
        let mut command = serfsnap();
        command.args(["guard", "--check", "--trust-names", "--serf", &rpc]).args(options);
        let output = command.arg("--state").arg(case.path("record")).output().unwrap();
        let printed = stdout(&output);
        let line = printed.lines().find(|line| line.split_whitespace().nth(1) == Some("files"));
        assert_eq!(line.and_then(|line| line.split(' ').next()), expect, "{printed}");
        assert_code(&output, code);
    };
    let options = ["--seed-from", named.to_str().unwrap()];
    check(&[], None, 0);
    check(&options, Some("failed"), 1);
    fs::write(&named, "").unwrap();
    check(&options, Some("ok"), 0);
}

#[test]
fn a_running_guard_follows_the_configuration_of_its_agent() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 2, 0) else { return };
    // Each generation has another authority, certificate, gossip key and port.
    let renew = |cluster: &mut Cluster, port: u16| {
        cluster.secure();
        let mut settings = json!({
            "acl": null,
            "ports": { "https": port },
            "verify_incoming_https": true,
            "encrypt": gossip_key(),
            "disable_keyring_file": true,
        });
        for name in ["ca_file", "cert_file", "key_file"] {
            let path = cluster.root().join(format!("{name}-{port}"));
            fs::rename(cluster["s1"].configuration()[name].as_str().unwrap(), &path).unwrap();
            settings[name] = json!(path);
        }
        fs::remove_file(cluster.root().join("consul-agent-ca-key.pem")).unwrap();
        cluster.configure(&settings);
    };
    // The test itself needs the port without TLS.
    let publish = |cluster: &Cluster| {
        let mut settings = cluster["s1"].configuration();
        settings["ports"]["http"] = json!(-1);
        cluster.write("guarded.json", &settings.to_string())
    };
    renew(&mut cluster, 18501);
    cluster.form();
    let (config, root) = (publish(&cluster), cluster.root().to_owned());
    let options = ["--config", &config, "--metrics", root.to_str().unwrap()];
    let guard = Guard::start(&cluster["s1"].dir, &["--consul"], &options);
    let prom = root.join("serfsnap-guard-consul.prom");
    let wait_for_able = |value| wait_for_samples(&prom, "consul", &[("able_to_join", value)]);
    wait_for_able(1);

    // The connection that the guard keeps still works, but a join needs a new one.
    fs::rename(root.join("ca_file-18501"), root.join("renamed")).unwrap();
    guard.hang_up();
    guard.wait_for("a join needs a new connection");
    guard.wait_for("cannot ask them about Raft");
    wait_for_able(0);
    cluster.configure(&json!({ "ca_file": root.join("renamed") }));
    publish(&cluster);
    guard.hang_up();
    wait_for_able(1);

    // A configuration that is broken, or that the agent does not have yet, replaces none that works.
    fs::write(&config, "{").unwrap();
    guard.hang_up();
    guard.wait_for("guarded.json, line 1");
    cluster.configure(&json!({ "ports": { "https": 18502 } }));
    publish(&cluster);
    guard.hang_up();
    guard.wait_for("18502/v1/agent/self: connection refused");
    assert_eq!(guard.printed().matches("follows the new configuration").count(), 1);

    cluster.kill(&BOTH);
    wait_for_able(0);
    renew(&mut cluster, 18503);
    cluster.start(&BOTH);
    publish(&cluster);
    wait_for_able(1);
}

/// Stands in for versions of Nomad that cannot be run here. It answers a join as their source does.
fn later_nomad(requires_token: bool) -> String {
    let member = json!({ "Name": "s1.global", "Addr": "127.0.0.1", "Port": 1, "Status": "alive" });
    let config = json!({ "Region": "global", "Datacenter": "dc1", "ACL": { "Enabled": true } });
    let server = Server::keeping_connections(move |request| {
        let address = request.line.split('=').nth(1);
        let is_writer = request.headers.iter().any(|header| header.contains("writer"));
        let (status, body) = match request.line.split(['?', ' ']).nth(1) {
            Some("/v1/agent/self") => (200, json!({ "config": config, "member": member })),
            Some("/v1/agent/members") => (200, json!({ "Members": [member] })),
            _ if is_writer => (200, json!({ "num_joined": 0, "error": address })),
            _ if requires_token => (403, json!("Permission denied")),
            _ => (200, json!({ "num_joined": 0, "error": address, "warning": "deprecated" })),
        };
        (status, body.to_string())
    });
    format!("--nomad=http://{}", server.addr)
}

#[test]
fn the_right_that_later_versions_of_nomad_need_for_a_join_is_checked() {
    let directory = tempfile::tempdir().unwrap();
    for (requires_token, token, word, expect) in [
        (false, "writer", "ok", "may join"),
        (false, "reader", "warning", "`agent:write`"),
        (true, "reader", "failed", "`agent:write`"),
        (true, "writer", "warning", "until there is a leader"),
    ] {
        let mut command = serfsnap();
        command.args(["guard", "--check", &later_nomad(requires_token), "--state"]);
        command.arg(state(directory.path())).env("NOMAD_TOKEN", token);
        let printed = stdout(&command.output().unwrap());
        let line = printed.lines().find(|line| line.split_whitespace().nth(1) == Some("token"));
        assert!(
            line.is_some_and(|line| line.starts_with(word) && line.contains(expect)),
            "{printed}"
        );
    }
}

#[test]
fn nomad_with_acls_is_joined_although_it_refuses_every_token() {
    on_each_nomad(check_leaderless_join);
}

fn check_leaderless_join(release: Release) {
    let Some(mut cluster) = Cluster::of(release, 2, 0) else { return };
    cluster.secure();
    cluster.encrypt();
    for agent in &mut cluster.agents {
        let elsewhere = agent.dir.join("elsewhere");
        agent.configure(&json!({ "server": { "data_dir": elsewhere } }));
    }
    cluster.form();
    let token = cluster.write("token", cluster["s1"].token.as_ref().unwrap());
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
