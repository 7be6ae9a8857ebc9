//! Tests settings from flags, variables and a file.

use std::fs;

use test_support::temporary;

use crate::agent::{Agent, program, refused};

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

    let b = Agent::start("b", &[&"--snapshot", &dir.path().join("no/such/directory")]);
    b.log_line("the snapshot is kept in memory only");
    let (status, health) = b.get("/v1/health");
    assert_eq!((status, health.contains("\"status\":\"degraded\"")), (503, true), "{health}");
    b.send("all the same");
}
