//! Tests which nodes `guard` forgets, beside a server on loopback that keeps its connections as an agent does.

use std::fs;
use std::net::SocketAddr;
use std::process::Output;
use std::sync::{Arc, Mutex};

use serde_json::json;
use tempfile::TempDir;
use test_support::http::respond;

use crate::common::gossip_agent::closed;
use crate::common::guard::Guard;
use crate::common::{assert_code, serfsnap, stderr, wait_until};

const RECORD: &str = "guard.snapshot";
const LOG: &str = "guard.log";
const ALIVE: u8 = 1;
const FAILED: u8 = 4;

struct Agent {
    members: Vec<(&'static str, u8)>,
    member_time: u64,
    reconnect_timeout: &'static str,
    /// Connections of earlier runs are closed.
    run: u64,
}

/// An agent `s1` with a guard that has recorded `s2` as alive, and `s3` and `s4.dc1` as failed.
struct Case {
    guard: Option<Guard>,
    agent: Arc<Mutex<Agent>>,
    root: TempDir,
}

impl Case {
    fn begin() -> Self {
        let members = vec![("s1", ALIVE), ("s2", ALIVE), ("s3", FAILED), ("s4.dc1", FAILED)];
        let agent = Arc::new(Mutex::new(Agent {
            members,
            member_time: 5,
            reconnect_timeout: "0s",
            run: 0,
        }));
        let addr = serve(Arc::clone(&agent));
        let mut case = Self { guard: None, agent, root: tempfile::tempdir().unwrap() };
        case.start_guard(addr);
        case.wait_for(RECORD, "# member: s3 ");
        case
    }

    fn start_guard(&mut self, agent: SocketAddr) {
        self.guard = None;
        self.guard = Some(Guard::start(self.root.path(), &["--consul", &agent.to_string()], &[]));
    }

    fn forget(&self, names: &[&str]) -> Output {
        let mut command = serfsnap();
        command.args(["guard", "--state", RECORD, "--forget"]).args(names);
        command.current_dir(&self.root).output().unwrap()
    }

    fn text(&self, file: &str) -> String {
        fs::read_to_string(self.root.path().join(file)).unwrap_or_default()
    }

    fn wait_for(&self, file: &str, text: &str) {
        wait_until(&format!("{file} has {text:?}"), || self.text(file).contains(text));
    }

    fn status(&self, name: &str) -> String {
        let record = self.text(RECORD);
        let (_, rest) = record.rsplit_once(&format!("# member: {name} ")).unwrap();
        rest.split(' ').nth(1).unwrap().to_owned()
    }
}

fn serve(agent: Arc<Mutex<Agent>>) -> SocketAddr {
    let gossip = closed();
    let member = move |&(name, status): &(&str, u8)| json!({ "Name": name, "Addr": gossip.ip(), "Port": gossip.port(), "Status": status, "Tags": { "id": name } });
    test_support::listen(move |stream| {
        let run = agent.lock().unwrap().run;
        respond(stream, usize::MAX, |request| {
            let agent = agent.lock().unwrap();
            let body = if request.line.contains("/members") {
                agent.members.iter().map(member).collect()
            } else {
                json!({
                    "Config": { "Datacenter": "dc1", "NodeName": "s1", "NodeID": "s1" },
                    "DebugConfig": { "ReconnectTimeoutLAN": agent.reconnect_timeout },
                    "Stats": { "serf_lan": { "encrypted": "false", "member_time": agent.member_time.to_string() } },
                })
            };
            (agent.run == run).then(|| (200, body.to_string()))
        });
    })
}

#[test]
fn only_a_pruned_node_is_forgotten_when_it_leaves_the_list() {
    // Pruned; given up after `reconnect_timeout`, also while another node joins; lost in a restart between two lists.
    let cases = [
        (6, "0s", 0, "gone"),
        (5, "0s", 0, "failed"),
        (6, "1ms", 0, "failed"),
        (6, "0s", 1, "failed"),
    ]
    .map(|(member_time, reconnect_timeout, run, expect)| {
        let case = Case::begin();
        let members = vec![("s1", ALIVE), ("s2", ALIVE), ("last", FAILED)];
        *case.agent.lock().unwrap() = Agent { members, member_time, reconnect_timeout, run };
        (case, expect)
    });
    for (case, expect) in cases {
        case.wait_for(RECORD, "# member: last ");
        assert_eq!(case.status("s3"), expect, "{}", case.text(LOG));
    }
}

#[test]
fn a_running_guard_forgets_nodes_that_are_not_alive() {
    let case = Case::begin();
    let output = case.forget(&["s2", "s3"]);
    assert_code(&output, 2);
    assert!(stderr(&output).contains(r#"not forgotten: ["s2"]"#), "{}", stderr(&output));
    assert_code(&case.forget(&["s3", "s4.dc1"]), 0);
    case.wait_for(LOG, "no node is missing");
    assert_eq!(["s2", "s3", "s4.dc1"].map(|name| case.status(name)), ["member", "gone", "gone"]);
    assert!(!case.root.path().join("guard.snapshot.forget").exists());
}

#[test]
fn nodes_are_forgotten_without_an_agent_and_without_a_guard() {
    let mut case = Case::begin();
    case.start_guard(closed());
    case.wait_for(LOG, "will ask again");
    assert_code(&case.forget(&["s2"]), 0);
    case.guard = None;
    assert_code(&case.forget(&["s3"]), 0);
    assert_eq!(["s2", "s3", "s4.dc1"].map(|name| case.status(name)), ["gone", "gone", "failed"]);
}

#[test]
fn a_wrong_name_forgets_nothing() {
    let case = Case::begin();
    for (name, expect) in [
        ("s1", "the guarded agent itself"),
        ("s4", r#"one is "s4.dc1""#),
        ("x", "no node is called"),
    ] {
        let output = case.forget(&["s3", name]);
        assert_code(&output, 2);
        assert!(stderr(&output).contains(expect), "{}", stderr(&output));
    }
    assert_eq!(case.status("s3"), "failed");
}

#[test]
fn a_change_is_appended_and_a_file_that_was_emptied_is_restored() {
    let case = Case::begin();
    let before = case.text(RECORD);
    assert_code(&case.forget(&["s3"]), 0);
    let after = case.text(RECORD);
    let added = after.strip_prefix(&before).unwrap();
    assert!(added.starts_with("# member: s3 ") && added.len() < 150, "{added}");
    fs::write(case.root.path().join(RECORD), "").unwrap();
    case.wait_for(RECORD, "# member: s4.dc1 ");
    assert_eq!(case.status("s3"), "gone");
}
