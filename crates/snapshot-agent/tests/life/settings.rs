//! Tests settings from flags, variables and a file.

use std::fs;

use test_support::{temporary, wait_until};

use crate::agent::{Agent, program, program_after, refused};

#[test]
fn flags_win_over_variables_and_variables_over_the_file() {
    let (_dir, file) = temporary("agent.toml");
    fs::write(&file, "name = \"of-the-file\"\ncluster = \"c\"\nhttp = \"off\"\n").unwrap();
    let name = |variable: Option<&str>, flag: Option<&str>| {
        let mut command = program();
        command.arg("--config").arg(&file);
        command.envs(variable.map(|name| ("SNAPSHOT_AGENT_NAME", name)));
        command.args(flag.map(|name| format!("--name={name}")));
        Agent::run(command).name.clone()
    };
    assert_eq!(name(None, None), "of-the-file");
    assert_eq!(name(Some("of-a-variable"), None), "of-a-variable");
    assert_eq!(name(Some("of-a-variable"), Some("of-a-flag")), "of-a-flag");
}

#[test]
fn invalid_settings_are_reported_with_their_position() {
    let (_dir, file) = temporary("agent.toml");
    let config = ["--config", file.to_str().unwrap()];
    let check = |text: &str, args: &[&str], code: i32, expect: &str| {
        fs::write(&file, text).unwrap();
        let (found, message) = refused(program().args(config).args(args));
        assert!(
            found == Some(code) && message.contains(expect),
            "{args:?} {text:?}: {found:?} {message}"
        );
    };
    check("\nport = 1\n", &[], 2, "agent.toml: line 2: no setting is called `port`; there are");
    check(
        "durability = \"never\"\n",
        &[],
        2,
        "agent.toml: invalid value 'never' for '--durability",
    );
    check("", &["--http", "0.0.0.0:80"], 2, "only loopback addresses are allowed");
    check("", &["--join", "a"], 1, "--join \"a\": the member's address is not host:port");
    check("", &["--name", "a\nalive: b"], 1, "--name \"a\\nalive: b\"");
    check("", &["--log", "loud=="], 2, "'loud==' for '--log <FILTER>'");
    let cluster = "c".repeat(300);
    check("", &["--cluster", &cluster], 1, "--cluster \"ccc");
}

#[test]
fn a_snapshot_has_one_agent_and_a_broken_disk_stops_none() {
    let (dir, file) = temporary("snapshot");
    let a = Agent::start("a", &[&"--snapshot", &file]);
    assert_eq!(a.get("/v1/health").0, 200);
    let (code, message) = refused(program().arg("--snapshot").arg(&file));
    assert!(code == Some(1) && message.contains("is in use"), "{code:?} {message}");

    let mut command = program_after("ulimit -f 0");
    fs::write(dir.path().join("full"), "clock: 1\n").unwrap();
    command.arg("--snapshot").arg(dir.path().join("full"));
    let b = Agent::run(command);
    wait_until("a write has failed", || b.get("/v1/health").0 != 200);
    let (status, health) = b.get("/v1/health");
    assert_eq!((status, health.contains("\"status\":\"degraded\"")), (503, true), "{health}");
    b.send("all the same");
}

#[test]
fn a_missing_directory_is_created() {
    let dir = tempfile::tempdir().unwrap();
    for path in ["no/such/directory/snapshot", "snapshot"] {
        let mut command = program();
        command.current_dir(dir.path()).args(["--name", "a", "--snapshot", path]);
        let a = Agent::run(command);
        a.wait_for_join("a");
        assert_eq!(a.post("/v1/sync", "").0, 200);
        assert!(fs::read_to_string(dir.path().join(path)).unwrap().contains("alive: a "));
    }
}

#[test]
fn an_agent_does_not_start_without_its_snapshot() {
    let (dir, file) = temporary("file");
    fs::write(&file, "").unwrap();
    fs::create_dir(dir.path().join("directory")).unwrap();
    for (path, cause) in
        [("file/data/snapshot", "cannot create the directory"), ("directory", "see --snapshot")]
    {
        let (code, message) = refused(program().arg("--snapshot").arg(dir.path().join(path)));
        assert!(code == Some(1) && message.contains(cause), "{message}");
    }
}

#[test]
fn a_mistyped_cluster_name_changes_nothing() {
    let (_dir, file) = temporary("snapshot");
    let a = Agent::start("a", &[&"--snapshot", &file, &"--cluster", &"east"]);
    a.post("/v1/sync", "");
    a.kill();
    let before = fs::read(&file).unwrap();
    let (code, message) = refused(program().args(["--cluster", "eats", "--snapshot"]).arg(&file));
    let words = ["\"east\"", "\"eats\"", "--on-foreign-cluster"];
    assert!(code == Some(1) && words.iter().all(|word| message.contains(word)), "{message}");
    assert_eq!(fs::read(&file).unwrap(), before);
}

#[test]
fn the_disk_of_another_node_is_refused_without_the_name_of_its_cluster() {
    let (_dir, file) = temporary("snapshot");
    let a = Agent::start("a", &[&"--snapshot", &file, &"--cluster", &"east"]);
    a.post("/v1/sync", "");
    a.kill();
    let before = fs::read(&file).unwrap();
    let (code, message) = refused(program().args(["--snapshot"]).arg(&file));
    let words = ["node \"a\"", "\"east\"", "--cluster"];
    assert!(code == Some(1) && words.iter().all(|word| message.contains(word)), "{message}");
    assert_eq!(fs::read(&file).unwrap(), before);
}

#[test]
fn white_space_and_empty_seeds_stop_no_agent() {
    let a = Agent::start("a", &[]);
    let (_port, silent) = crate::gossip::silent_node();
    let start = |name: &str, seeds: &str| {
        let mut command = program();
        command.args(["--name", name]).env("SNAPSHOT_AGENT_JOIN", seeds);
        Agent::run(command)
    };
    for (name, seeds) in [("space", "SILENT, A"), ("comma", "A,"), ("return", "A\r")] {
        start(name, &seeds.replace("SILENT", &silent).replace('A', &a.addr)).wait_for_join("a");
    }
    let (status, answer) = start("empty", "").post("/v1/event", "{\"name\":\"n\"}");
    assert_eq!((status, answer), (200, serde_json::json!({ "ltime": 1 })), "it begins a cluster");
}

#[cfg(target_os = "linux")]
#[test]
fn an_agent_whose_log_is_on_a_full_disk_joins_its_cluster() {
    let a = Agent::start("a", &[]);
    let mut command = program_after("exec 2>/dev/full");
    command.args(["--name", "b", "--join", &a.addr]);
    let b = Agent::run(command);
    b.wait_for_join("a");
    b.send("all the same");
    assert_eq!(a.user_events("all the same"), ["all the same"]);
    b.terminate();
    assert!(b.end().success());
}
