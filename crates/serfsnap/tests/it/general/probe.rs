//! Tests `--probe`, which asks at the addresses in a snapshot which agents answer.

use std::fs;
use std::net::TcpListener;

use test_support::quoted;

use crate::common::gossip_agent::{alone, closed, recorded, start, start_with};
use crate::common::{assert_code, inspect, run_with_input, serfsnap, stderr, stdout, temporary};
use serde_json::{Value, json};

#[test]
fn inspect_asks_every_peer_except_the_agent_itself() {
    let bind = |addr: &str| TcpListener::bind((addr, 0)).unwrap();
    let (silent, own) = (bind("127.0.63.5"), bind("127.0.63.6"));
    let at = |listener: &TcpListener| listener.local_addr().unwrap();
    let (port, closed) = (at(&silent).port(), closed());
    let nodes = [
        ("own", at(&own).to_string()),
        ("silent", at(&silent).to_string()),
        ("web-1", start_with(alone("web-1")).to_string()),
        ("secret", start(recorded("encrypted-128.bin")).to_string()),
        ("http", start(b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()).to_string()),
        ("nowhere", format!("no-such-host.invalid:{port}")),
    ];
    let alive = nodes.map(|(name, addr)| format!("alive: {name} {addr}\n")).concat();
    let (_directory, path) = temporary("own.snap");
    fs::write(&path, format!("{alive}#@failed: closed {closed} 1763867000000\n")).unwrap();

    let object = inspect(&path, &["--probe"]).unwrap();
    let probe = |of: &str, name: &str| {
        let nodes = object[of].as_array().unwrap();
        let mut probe = nodes.iter().find(|node| node["name"] == name).unwrap()["probe"].clone();
        // The time differs in each run.
        let ms = probe.as_object_mut().and_then(|probe| probe.remove("ms"));
        assert_eq!(ms.is_some(), probe["result"] == "connected", "{name}: {probe}");
        probe
    };
    let connected = |reply: &str| json!({ "result": "connected", "reply": reply });
    let agent =
        json!({ "result": "connected", "reply": "agent", "agent": "web-1", "id": "id-of-web-1" });
    assert_eq!(probe("alive", "web-1"), agent);
    assert_eq!(probe("alive", "secret"), connected("key-needed"));
    assert_eq!(probe("alive", "http"), connected("not-an-agent"));
    assert_eq!(probe("alive", "silent"), connected("silent"));
    assert_eq!(probe("alive", "nowhere"), json!({ "result": "unresolved" }));
    assert_eq!(probe("failed", "closed"), json!({ "result": "refused" }));
    assert_eq!(probe("alive", "own"), Value::Null, "no agent asks itself");
    own.set_nonblocking(true).unwrap();
    assert!(own.accept().is_err());

    let output = serfsnap().args(["inspect", "--probe"]).arg(&path).output().unwrap();
    let printed = stdout(&output);
    let row =
        |name: &str| printed.lines().find(|line| line.trim_start().starts_with(name)).unwrap();
    assert!(row("web-1").contains("  answers in "), "{printed}");
    assert!(row("closed").ends_with("refused"), "{printed}");
    assert!(printed.ends_with("Probe: 2 of 6 answer\n"), "{printed}");
}

#[test]
fn inspect_names_the_command_against_a_node_that_was_replaced() {
    let (_directory, path) = temporary("own.snap");
    let (web, db) = (start_with(alone("web-1")), start_with(alone("db-1")));
    // The log alone would take old-2 for the current node at its address.
    let file = format!(
        "alive: own 127.0.63.6:1\nalive: web-1 {web}\nalive: old-1 {db}\nalive: db-1 {db}\nalive: old-2 {db}\n"
    );
    fs::write(&path, file).unwrap();
    let object = inspect(&path, &["--probe"]).unwrap();
    let [trouble] = &object["troubles"].as_array().unwrap()[..] else { panic!("{object}") };
    assert_eq!(trouble["kind"], "foreign-address");
    let text =
        format!("old-1 is outdated: its address {db} now belongs to db-1, and 1 more such node");
    assert_eq!(trouble["text"], text);
    let fix = trouble["fix"].as_str().unwrap();
    let words = ["serfsnap", "prune", "--name=old-1", "--name=old-2", path.to_str().unwrap()];
    assert_eq!(shlex::split(fix).unwrap(), words);

    let output = serfsnap().args(["inspect", "--probe"]).arg(&path).output().unwrap();
    let printed = stdout(&output);
    assert!(printed.contains(&format!("\nAct: {text}; fix: `{fix}`\n")), "{printed}");
    assert!(printed.contains("  OTHER NODE: db-1, ID id-of-db-1\n"), "{printed}");
    assert!(printed.ends_with("Probe: 4 of 4 answer, 2 of them under another name\n"), "{printed}");

    let mut prune = serfsnap();
    prune.args(["prune", "--yes", "--name=old-1", "--name=old-2"]).arg(&path);
    assert_code(&prune.output().unwrap(), 0);
    assert_eq!(inspect(&path, &["--probe"]).unwrap()["troubles"], json!([]));
}

#[test]
fn fleet_reports_agents_that_answer_for_others() {
    let directory = tempfile::tempdir().unwrap();
    let (a, b) = (start_with(alone("a")), start_with(alone("b")));
    let (old, closed) = (start_with(alone("new")), closed());
    let [a, b] = [format!("alive: a {a}\n"), format!("alive: b {b}\n")];
    let others = format!("alive: old {old}\nalive: down {closed}\n");
    let paths = ["a.snap", "b.snap"].map(|name| directory.path().join(name));
    // Equal files would be clones.
    for (path, own) in paths.iter().zip([&a, &b]) {
        let other = if own == &a { &b } else { &a };
        fs::write(path, format!("{own}{other}{others}")).unwrap();
    }
    let fleet =
        |options: &[&str]| serfsnap().arg("fleet").args(options).args(&paths).output().unwrap();
    assert_code(&fleet(&[]), 0);

    let output = fleet(&["--probe", "--json"]);
    assert_code(&output, 1);
    let object: Value = serde_json::from_slice(&output.stdout).unwrap();
    let [trouble] = &object["troubles"].as_array().unwrap()[..] else { panic!("{object}") };
    assert_eq!(trouble["kind"], "foreign-address");
    let text = format!(
        "a and b know old at {old}, but the agent there is new now, possibly of another cluster: do not join them"
    );
    assert_eq!(trouble["text"], text);
    let prune = paths.each_ref().map(|path| format!("serfsnap prune --name=old {}", quoted(path)));
    assert_eq!(shlex::split(trouble["fix"].as_str().unwrap()), shlex::split(&prune.join(" && ")));
    let probed = object["probed"].as_array().unwrap();
    let found = probed.iter().map(|node| (&node["name"], &node["probe"]["agent"]));
    let found: Vec<_> =
        found.map(|(name, agent)| (name.as_str().unwrap(), agent.as_str())).collect();
    assert_eq!(found, [("a", Some("a")), ("b", Some("b")), ("down", None), ("old", Some("new"))]);

    let output = fleet(&["--probe"]);
    assert_code(&output, 1);
    let printed = stdout(&output);
    let (_, probe) = printed.split_once("\nProbe: ").unwrap();
    let lines: Vec<_> = probe.lines().collect();
    assert_eq!(lines[0], "3 of 4 answer, 1 of them under another name");
    assert!(lines[2].ends_with("  OTHER NODE: new, ID id-of-new"), "{printed}");
    assert!(lines[3].ends_with("  refused"), "{printed}");
}

#[test]
fn an_encrypted_agent_needs_its_keyring() {
    let (_directory, path) = temporary("own.snap");
    let secret = start(recorded("encrypted-128.bin"));
    fs::write(&path, format!("alive: own 127.0.63.6:1\nalive: secret {secret}\n")).unwrap();
    let ask = |options: &[&str], keyring: &str| {
        let mut command = serfsnap();
        command.args(["inspect", "--json"]).args(options).arg(&path);
        run_with_input(&mut command, keyring.as_bytes())
    };
    let check = |keyring: &str, expect: &str| {
        let output = ask(&["--probe", "--keyring", "-"], keyring);
        let object: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(object["alive"][1]["probe"]["reply"], expect);
    };
    check("AAECAwQFBgcICQoLDA0ODw==", "agent");
    check("/////////////////////w==", "wrong-key");
    for option in ["--keyring", "--label"] {
        let output = ask(&[option, "-"], "");
        assert_code(&output, 2);
        assert!(stderr(&output).contains("--probe"), "{}", stderr(&output));
    }
}

#[test]
fn fleet_counts_a_key_that_does_not_fit_as_a_fault() {
    let (_directory, path) = temporary("own.snap");
    let secret = start(recorded("encrypted-128.bin"));
    fs::write(&path, format!("alive: own 127.0.63.6:1\nalive: secret {secret}\n")).unwrap();
    let kinds = |keyring: &str| {
        let mut command = serfsnap();
        command.args(["fleet", "--json", "--probe", "--keyring", "-"]).arg(&path);
        let output = run_with_input(&mut command, keyring.as_bytes());
        let object: Value = serde_json::from_slice(&output.stdout).unwrap();
        let troubles = object["troubles"].as_array().unwrap();
        assert_code(&output, (!troubles.is_empty()).into());
        troubles.iter().map(|trouble| trouble["kind"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(kinds("/////////////////////w=="), ["wrong-key"]);
    assert!(!kinds("AAECAwQFBgcICQoLDA0ODw==").contains(&json!("wrong-key")));
}
