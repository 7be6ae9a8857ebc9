//! Mistakes in the settings are reported, and the reports have no secrets.

use std::fs;

use test_support::temporary;

use crate::agent::{Agent, program, refused};
use crate::gossip::{ask, encode, join};

#[test]
fn no_log_filter_hides_a_fatal_error() {
    for filter in ["warning", "off", "", "serf_core", "serf_core=debug", "info,snapshot_agent=off"]
    {
        let (code, message) = refused(program().args(["--log", filter, "--join", "a"]));
        assert!(code == Some(1) && message.contains("not host:port"), "{filter}: {message}");
    }
    let (code, message) = refused(program().args(["--log", "verbose"]));
    assert!(code == Some(2) && message.contains("`verbose` is not a level"), "{message}");
}

#[test]
fn a_filter_for_one_module_keeps_the_errors_of_the_others() {
    // The refusal of a message is an error of the engine's gossip layer.
    let agent = Agent::start("a", &[&"--log", &"serf_core=warning"]);
    ask(&agent, &encode(join(&[], agent.addr.parse().unwrap()), None));
    let line = agent.log_line("memberlist_core");
    assert!(line.contains("ERROR"), "{line}");
}

#[test]
fn errors_do_not_show_the_token() {
    let (_dir, file) = temporary("agent.toml");
    for text in [
        "http-token = hidden",
        "http-token = \"hidden",
        "http-token: hidden",
        "http-token = \"hidden\\q\"",
        "http-token = \"a\"\nhttp-token = \"hidden\"",
        "http_token = \"hidden\"",
        "hidden",
    ] {
        fs::write(&file, text).unwrap();
        let (code, message) = refused(program().arg("--config").arg(&file));
        assert!(code == Some(2) && message.contains("agent.toml: line "), "{text}: {message}");
        assert!(!message.contains("hidden"), "{message}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn endless_settings_keys_and_tokens_are_refused() {
    for (flag, expect, limit) in [
        ("--config", 2, "1024 KiB"),
        ("--key-file", 1, "64 KiB"),
        ("--http-token-file", 1, "64 KiB"),
    ] {
        // Each thread takes address space.
        let mut command = crate::agent::program_after("ulimit -v 524288");
        let (code, message) =
            refused(command.env("TOKIO_WORKER_THREADS", "1").args([flag, "/dev/zero"]));
        assert!(code == Some(expect) && message.contains(limit), "{flag}: {message}");
    }
}
