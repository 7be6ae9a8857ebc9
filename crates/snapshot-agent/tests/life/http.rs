//! Tests the HTTP endpoint as used by operators and collectors of metrics.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;

use serde_json::{Value, json};

use crate::agent::{
    Agent, KEY_FILE, client, program, program_after, read, refused, without_secrets,
};

#[test]
fn invalid_requests_get_an_explanation() {
    let a = Agent::start("a", &[]);
    let check = |path: &str, body: &str, status: u16, expect: &str| {
        let (found, answer) = a.post(path, body);
        let error = answer["error"].as_str().unwrap_or_default();
        assert!(found == status && error.contains(expect), "{path} {body}: {found} {answer}");
    };
    check("/v1/events", "{}", 404, "/v1/event, ");
    check("/v1/members", "{}", 405, "GET reads");
    check("/v1/event", "{", 400, "EOF while parsing");
    check("/v1/event", "{\"payload\":\"v1\"}", 422, "missing field `name`");
    check("/v1/event", "{\"name\":\"a\",\"ltime\":1}", 422, "unknown field `ltime`");
    check("/v1/event", "{\"name\":\"\"}", 400, "name and payload have 0 bytes, 1 to 1024");
    let long = |len| json!({ "name": "n", "payload": "p".repeat(len) }).to_string();
    check("/v1/event", &long(1024), 400, "have 1025 bytes");
    assert_eq!(a.post("/v1/event", &long(1023)), (200, json!({ "ltime": 1 })));
    check("/v1/query", &long(2000), 400, "");
    // Without a snapshot, nothing can be durable.
    check("/v1/sync", "", 503, "kept in memory only");
    let page =
        client().post(a.url("/v1/leave")).header("Origin", "https://example.com").send_empty();
    assert_eq!(read(page).0, 403);
    assert_eq!(a.get_json("/v1/health")["status"], "ok");
}

#[test]
fn members_queries_and_metrics_are_returned() {
    let dir = tempfile::tempdir().unwrap();
    let a = Agent::start("a", &[&"--snapshot", &dir.path().join("a")]);
    let b = Agent::start("b", &[&"--join", &a.addr]);
    a.wait_for_join("b");
    b.wait_for_join("a");
    let members = json!([
        { "name": "a", "addr": a.addr, "status": "alive" },
        { "name": "b", "addr": b.addr, "status": "alive" },
    ]);
    assert_eq!(a.get_json("/v1/members"), json!({ "schema": 1, "members": members }));
    let (_, answer) = a.post("/v1/query", "{\"name\":\"health\",\"timeout_ms\":30000}");
    let mut from: Vec<_> =
        answer["responses"].as_array().unwrap().iter().map(|one| one["from"].as_str()).collect();
    from.sort_unstable();
    assert_eq!(from, [Some("a"), Some("b")]);
    assert_eq!(b.wait_for("query")["name"], "health");
    assert_eq!(a.post("/v1/sync", ""), (200, json!({ "durable": true })));

    let (_, figures) = a.get("/metrics");
    let value = |name: &str| {
        let lines = figures.lines().filter_map(|line| line.rsplit_once(' '));
        let found = lines.filter(|(found, _)| *found == name).map(|(_, value)| value).next();
        found.unwrap_or_else(|| panic!("no {name} in\n{figures}")).parse::<f64>().unwrap()
    };
    // Two members and a query.
    assert!(value("serf_snapshot_appendLine_count") >= 3.0);
    assert!(value("serf_snapshot_appendLine_sum") > 0.0);
    assert!(value("serf_snapshot_compact_count") >= 1.0);
    for (name, expect) in [("members", 2.0), ("healthy", 1.0), ("failures_total", 0.0)] {
        assert!((value(&format!("serfsnap_{name}")) - expect).abs() < 0.5, "{name}\n{figures}");
    }
}

#[test]
fn idle_clients_take_no_file_descriptors_from_gossip_and_the_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = program_after("ulimit -n 64");
    command.args(["--name", "a", "--snapshot"]).arg(dir.path().join("a"));
    let a = Agent::run(command);
    let http = a.url("").replace("http://", "");
    let idle: Vec<_> = (0..100).map(|_| TcpStream::connect(&http).unwrap()).collect();
    // This needs a connection between the agents.
    let b = Agent::start("b", &[&"--join", &a.addr]);
    a.wait_for_join("b");
    b.wait_for_join("a");
    b.send("v1");
    assert_eq!(a.user_events("v1"), ["v1"]);
    drop(idle);
    assert_eq!(a.post("/v1/sync", ""), (200, json!({ "durable": true })));
}

#[test]
fn a_web_page_whose_name_points_to_loopback_is_refused() {
    let a = Agent::start("a", &[&"--http-name", &"agent.example"]);
    let status =
        |host: &str| read(client().post(a.url("/v1/sync")).header("Host", host).send_empty()).0;
    assert_eq!(status("evil.example:7373"), 403);
    // They are accepted, but there is no snapshot.
    assert_eq!([status("localhost:7373"), status("agent.example")], [503, 503]);
}

#[test]
fn without_a_token_nothing_can_be_changed_and_no_member_read() {
    let mut command = without_secrets();
    command.arg("--key-file").arg(&*KEY_FILE);
    let a = Agent::run(command);
    for path in ["/v1/event", "/v1/query", "/v1/sync", "/v1/leave"] {
        let (status, answer) = a.post(path, "{\"name\":\"n\"}");
        let error = answer["error"].as_str().unwrap_or_default();
        assert!(status == 403 && error.contains("--http-token-file"), "{path}: {status} {answer}");
    }
    assert_eq!([a.get("/v1/members").0, a.get("/metrics").0], [403, 200]);
    let health = a.get_json("/v1/health");
    assert_eq!((&health["status"], &health["event_clock"]), (&json!("ok"), &json!(1)));
}

#[test]
fn a_token_protects_the_names_and_addresses_of_members() {
    let dir = tempfile::tempdir().unwrap();
    let peer = Agent::start("secret-name", &[]);
    let mut command = program();
    command.env("SNAPSHOT_AGENT_HTTP_TOKEN", "secret").args(["--name", "a", "--join", &peer.addr]);
    command.arg("--snapshot").arg(dir.path().join("a"));
    let a = Agent::run(command);
    a.wait_for_join(&peer.name);
    let get = |path: &str, token: &str| {
        read(client().get(a.url(path)).header("Authorization", format!("Bearer {token}")).call())
    };
    let (status, members) = get("/v1/members", "secret");
    assert!(status == 200 && members.contains(&peer.addr), "{status} {members}");
    assert_eq!(get("/v1/members", "other").0, 401);
    assert_eq!(read(client().head(a.url("/v1/members")).call()).0, 401);
    // The answer for an unknown path lists all paths.
    let unknown: Value = serde_json::from_str(&get("/", "secret").1).unwrap();
    let paths = unknown["error"].as_str().unwrap().split([' ', ',']);
    let mut open = Vec::new();
    for path in paths.filter(|word| word.starts_with('/')) {
        let (status, text) = a.get(path);
        assert!(!text.contains(&peer.name) && !text.contains("127.0.0.1"), "{path}: {text}");
        open.extend((status != 401).then_some((path, status)));
    }
    assert_eq!(open, [("/v1/health", 200), ("/metrics", 200)]);
}

#[test]
fn other_users_cannot_read_the_members_in_a_new_snapshot() {
    let (_dir, file) = test_support::temporary("a");
    let mut command = program_after("umask 022");
    command.arg("--snapshot").arg(&file);
    let a = Agent::run(command);
    assert_eq!(a.post("/v1/sync", "").0, 200);
    assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, 0o600);
}

#[test]
fn a_token_protects_changes() {
    let dir = tempfile::tempdir().unwrap();
    let [file, config] = ["token", "agent.toml"].map(|name| dir.path().join(name));
    fs::write(&file, "secret\n").unwrap();
    fs::write(&config, "http-token = \"secret\"\n").unwrap();
    let mut with_file = program();
    with_file.arg("--http-token-file").arg(&file);
    let mut with_config = program();
    with_config.arg("--config").arg(&config);
    let mut with_variable = program();
    with_variable.env("SNAPSHOT_AGENT_HTTP_TOKEN", "secret");
    for command in [with_file, with_config, with_variable] {
        let a = Agent::run(command);
        let (status, answer) = a.post("/v1/event", "{\"name\":\"n\"}");
        assert!(status == 401 && answer["error"].as_str().unwrap().contains("Bearer"), "{answer}");
        let event = || client().post(a.url("/v1/event")).content_type("application/json");
        let authorized = |token| event().header("Authorization", token).send("{\"name\":\"n\"}");
        assert_eq!(read(authorized("Bearer other")).0, 401);
        assert_eq!(read(authorized("Bearer secret")).0, 200);
    }
    let (code, message) = refused(program().args(["--http-token", "secret"]));
    assert!(code == Some(2) && message.contains("other users can read"), "{message}");
    fs::write(&file, "\n").unwrap();
    let (code, message) = refused(program().arg("--http-token-file").arg(&file));
    assert!(code == Some(1) && message.contains("must be one word"), "{message}");
}
