//! The recipe of docs/CONTAINERS.md for Kubernetes, pasted into a shell whose `kubectl` is a stand-in with real servers.
//!
//! The program `tests/docker` has the recipes for Docker.

mod container;
mod kubernetes;
mod servers;
mod terminal;

use std::fs;

use serde_json::{Value, json};
use test_support::{Product, Signal, is_tried};

pub(crate) use self::container::{container, has_containers};
use self::kubernetes::Kubernetes;
use self::servers::{NEWEST_KEY, Servers, shell};
use self::terminal::{Pasted, Terminal};

const ALL_STEPS: [&str; 3] = ["stop", "doctor", "recover"];
const PODS: [&str; 3] = ["consul-server-0", "consul-server-1", "consul-server-2"];

#[test]
fn kubernetes_recovers_restored_volumes_with_the_names_of_the_page() {
    let Some(mut servers) = Servers::running(Product::Consul, &PODS) else { return };
    servers.restore_all_but_last();
    let mut terminal = Terminal::new(Kubernetes::new(&servers, "consul", "consul"), "dash");
    fail_each_call(&mut terminal, &mut servers);
}

#[test]
fn kubernetes_recovers_the_only_replica_of_another_release() {
    let Some(mut servers) = Servers::running(Product::Consul, &["blue-consul-server-0"]) else {
        return;
    };
    servers.write(NEWEST_KEY);
    let mut terminal = Terminal::new(Kubernetes::new(&servers, "mesh", "blue"), "bash");
    let names = [("NAMESPACE", "mesh"), ("SET", "blue-consul-server"), ("REPLICAS", "1")];
    for (name, value) in names {
        terminal.set(name, value);
    }
    let pasted = terminal.paste(&mut servers, &["stop", "recover"]);
    assert_eq!(pasted.codes, [0, 0]);
    servers.assert_serve();
}

#[test]
fn kubernetes_copies_running_servers_before_they_leave() {
    let Some(mut servers) = Servers::running(Product::Consul, &PODS) else { return };
    servers.write(NEWEST_KEY);
    servers.cluster.agents[0].end(Signal::KILL);
    let mut terminal = Terminal::new(Kubernetes::new(&servers, "consul", "consul"), "dash");
    let (folder, volume) = (terminal.folder(), servers.volume(PODS[2]).unwrap());
    let mut refuse = |terminal: &mut Terminal, why| {
        let pasted = terminal.paste(&mut servers, &["stop"]);
        assert_refused(&pasted, "no copy of consul-server-2 is whole");
        assert_refused(&pasted, why);
        assert_eq!(terminal.runtime.set["spec"]["replicas"], 3);
        assert!(!folder.join("consul-server-2.running.tar.gz").exists(), "it looks whole");
        terminal.begin_again();
    };

    // A copy that is cut off, and one of the wrong directory.
    let definitions = terminal.definitions.clone();
    terminal.definitions += r#"kubectl() { case "$*" in *"exec consul-server-2"*) cat spoilt;; *) command kubectl "$@";; esac; }
"#;
    for (spoil, why) in [
        ("mkdir raft; tar -cz ./raft | head -c -9", "unexpected end of file"),
        ("mkdir serf; tar -cz ./serf", "has a folder raft"),
    ] {
        shell(&format!("cd \"$0\"; {spoil} >spoilt"), folder.parent().unwrap());
        refuse(&mut terminal, why);
    }
    terminal.definitions = definitions;
    shell("ln -s gone \"$0/old-link\"", &volume);
    refuse(&mut terminal, "old-link");
    fs::remove_file(volume.join("old-link")).unwrap();

    assert_eq!(terminal.paste(&mut servers, &["stop", "recover"]).codes, [0, 0]);
    servers.assert_serve();
    assert_eq!(shell("stat -c %a \"$0\"", &folder), "700\n");
    let assert_copied = |pod: &str, key: &str| {
        let search = format!("tar -xzOf \"$0\" ./raft/raft.db | grep -qa {key}");
        shell(&search, &folder.join(format!("{pod}.running.tar.gz")));
    };
    for pod in &PODS[1..] {
        let has_left = |name| {
            let copy = folder.join(format!("{pod}.{name}"));
            shell("tar -xzOf \"$0\" ./serf/local.snapshot", &copy).contains("leave")
        };
        assert_eq!(["running.tar.gz", "tar.gz"].map(has_left), [false, true], "{pod}");
        assert_copied(pod, NEWEST_KEY);
    }

    // The copies of this outage must not count for the next one.
    servers.write("between-outages");
    servers.give_files_to_owner();
    fs::rename(&folder, folder.with_extension("old")).unwrap();
    assert_eq!(terminal.paste(&mut servers, &["stop"]).codes, [0]);
    for pod in PODS {
        assert_copied(pod, "between-outages");
    }
}

#[test]
fn kubernetes_scales_up_although_a_helper_is_missing() {
    let Some(mut servers) = Servers::running(Product::Consul, &PODS[..1]) else { return };
    servers.stop(Signal::KILL);
    let mut terminal = Terminal::new(Kubernetes::new(&servers, "consul", "consul"), "dash");
    terminal.set("REPLICAS", "1");
    terminal.definitions += "(set -eu; start_servers)\n";
    terminal.paste(&mut servers, &[]);
    assert!(servers.is_any_running());
}

/// The servers run at first, and leave at the same time when they are scaled down.
#[test]
fn kubernetes_scales_up_only_after_all_mistakes_are_corrected() {
    let Some(mut servers) = Servers::running(Product::Consul, &PODS) else { return };
    servers.write(NEWEST_KEY);
    let mut terminal = Terminal::new(Kubernetes::new(&servers, "consul", "consul"), "bash");
    let mut refuse = |terminal: &mut Terminal, why, replicas| {
        assert_refused(&terminal.paste(&mut servers, &ALL_STEPS), why);
        assert_eq!(terminal.runtime.set["spec"]["replicas"], replicas, "{why}");
        terminal.begin_again();
    };
    let policy = "persistentVolumeClaimRetentionPolicy";
    terminal.runtime.set["spec"][policy] = json!({ "whenScaled": "Delete" });
    refuse(&mut terminal, "would delete the volumes", 3);
    terminal.runtime.set["spec"][policy] = json!({ "whenScaled": "Retain" });
    terminal.set("REPLICAS", "4");
    refuse(&mut terminal, "claim data-consul-consul-server-3 not found", 3);
    terminal.set("REPLICAS", "3");
    // The wait seems to succeed, but the servers still run.
    let definitions = terminal.definitions.clone();
    terminal.definitions += r#"kubectl() { case "$*" in *"--for delete"*) ;; *) command kubectl "$@";; esac; }
"#;
    refuse(&mut terminal, "an agent runs here", 0);
    terminal.definitions = definitions;
    terminal.set("REPLICAS", "2");
    refuse(&mut terminal, "there is no plan", 0);
    terminal.set("REPLICAS", "3");

    assert_eq!(terminal.paste(&mut servers, &["stop", "recover"]).codes, [0, 0]);
    servers.assert_serve();
}

#[test]
fn nothing_starts_after_a_refusal() {
    let Some(mut servers) = Servers::running(Product::Consul, &PODS) else { return };
    servers.restore_all_but_last();
    let mut terminal = Terminal::new(Kubernetes::new(&servers, "consul", "consul"), "bash");
    assert_eq!(terminal.paste(&mut servers, &["stop"]).codes, [0]);

    // A second paste must keep the first copies.
    let pasted = terminal.paste(&mut servers, &["stop"]);
    assert_eq!((pasted.codes, pasted.calls), (vec![1], vec![]));
    let copy = shell("tar -tzf \"$0\"", &terminal.folder().join("consul-server-2.tar.gz"));
    assert!(copy.contains("./raft/raft.db\n"), "{copy}");

    // One run seems to succeed, but changes nothing.
    let definitions = terminal.definitions.clone();
    terminal.definitions += r#"kubectl() { case "$*" in *server-2*recover*) cat >/dev/null;; *) command kubectl "$@";; esac; }
"#;
    assert_refused(&terminal.paste(&mut servers, &["recover"]), "the new facts need more");
    terminal.definitions = definitions;

    // The last volume changes after its facts were taken.
    let snapshot = servers.volume(PODS[2]).unwrap().join("serf/local.snapshot");
    let before = fs::read(&snapshot).unwrap();
    fs::write(&snapshot, "").unwrap();
    assert_refused(&terminal.paste(&mut servers, &["recover"]), "no longer match");
    fs::write(&snapshot, before).unwrap();

    // Facts have no keys, so a keyring must be copied by hand.
    fs::write(servers.volume(PODS[2]).unwrap().join("serf/local.keyring"), "[").unwrap();
    terminal.begin_again();
    assert_refused(&terminal.paste(&mut servers, &ALL_STEPS), "Not started: do the rest");
    assert!(!servers.is_any_running());
}

/// Lets each call of each step fail in turn, which must end the step. The last attempt must recover the restored servers.
fn fail_each_call(terminal: &mut Terminal, servers: &mut Servers) {
    let mut calls = Vec::new();
    for step in ["stop", "recover"] {
        let before = terminal.runtime.clone();
        for failing in (0..).filter(|number| is_tried(*number)) {
            terminal.runtime = before.clone();
            terminal.failing_call = Some(failing);
            let pasted = terminal.paste(servers, &[step]);
            if pasted.calls.len() <= failing {
                assert_eq!(pasted.codes, [0]);
                calls = pasted.calls;
                break;
            }
            assert_eq!((pasted.codes, pasted.calls.len()), (vec![1], failing + 1));
            assert!(!servers.is_any_running());
            if step == "stop" {
                terminal.begin_again();
            }
        }
    }
    let plan = fs::read(terminal.folder().join("plan.json")).unwrap();
    let plan: Value = serde_json::from_slice(&plan).unwrap();
    let machines = plan["machines"].as_array().unwrap();
    assert_eq!(machines.len(), servers.names.len(), "{plan}");
    for (call, machine) in calls.iter().zip(machines) {
        assert!(
            call.contains(&format!("{} ", machine.as_str().unwrap())),
            "{calls:?} {machines:?}"
        );
    }
    servers.assert_serve();
}

/// Asserts that the last step has failed for this reason.
#[track_caller]
fn assert_refused(pasted: &Pasted, why: &str) {
    assert!(pasted.codes.last() != Some(&0) && pasted.screen.contains(why), "{why}: {pasted:?}");
}
