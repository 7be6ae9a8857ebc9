//! Tests `guard` with servers on loopback that answer as a Consul agent does, or in other ways.

use std::fs;
use std::io::{Read, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::process::Output;
use std::sync::{Arc, Mutex};

use snapshot_io::OpenError;
use snapshot_io::tools::Exclusive;
use test_support::http::Server;

use crate::common::gossip_agent::{self, closed};
use crate::common::guard::{Guard, state};
use crate::common::{assert_code, inspect, nodes, serfsnap, stderr, temporary, wait_until};

/// The ids of the agent and of the other node.
const OWN: &str = "11111111";
pub(crate) const OTHER: &str = "22222222";

/// A server that answers the requests to an agent.
pub(crate) struct Agent(Server);

impl Agent {
    /// Starts an agent that describes itself in this way. `answer` returns the status and the body for other requests.
    fn start(
        itself: String,
        answer: impl Fn(&str) -> (u16, String) + Send + Sync + 'static,
    ) -> Self {
        Self(Server::start(move |request| match &*request.line {
            "GET /v1/agent/self" => (200, itself.clone()),
            line => answer(line),
        }))
    }

    fn joins(&self) -> Vec<String> {
        self.0.requests("PUT ").into_iter().map(|request| request.line).collect()
    }

    /// Runs a guard that ends when no node is missing.
    pub(crate) fn guard(&self, state: &Path, options: &[&str]) -> Output {
        let mut command = serfsnap();
        command.args(["guard", "--once", "--consul", &self.0.addr.to_string()]).args(options);
        command.arg("--state").arg(state).output().unwrap()
    }
}

fn itself() -> String {
    format!(
        r#"{{"Config":{{"Datacenter":"dc1","NodeName":"s1","NodeID":"{OWN}","Server":true}},
            "Stats":{{"raft":{{"applied_index":"7"}},"serf_lan":{{"encrypted":"false"}}}}}}"#
    )
}

/// A member of the list: 1 is alive, and 4 has failed.
fn member(name: &str, addr: SocketAddr, id: &str, status: u8) -> String {
    format!(
        r#"{{"Name":"{name}","Addr":"{}","Port":{},"Status":{status},
            "Tags":{{"role":"consul","dc":"dc1","id":"{id}"}}}}"#,
        addr.ip(),
        addr.port()
    )
}

/// The answer of the gossip port of `s2`, which has this id and knows the agent.
fn answer(id: &'static str, own: SocketAddr, rpc_port: u16) -> impl Fn(SocketAddr) -> Vec<u8> {
    let member = move |name, addr, id| {
        let port = rpc_port.to_string();
        gossip_agent::member(
            name,
            addr,
            &[("role", "consul"), ("dc", "dc1"), ("id", id), ("port", &port)],
        )
    };
    move |addr| gossip_agent::list(&[member("s2", addr, id), member("s1", own, OWN)])
}

/// Starts the RPC port of a server that follows the leader `a`, and returns its number.
fn rpc_port() -> u16 {
    const ANSWERS: [(&[u8], &[u8]); 3] = [
        (b"Status.Leader", b"\xa1a"),
        (b"Status.Peers", b"\x91\xa1a"),
        (b"Status.RaftStats", b"\x81\xa9LastIndex\x07"),
    ];
    let addr = test_support::listen(|mut stream| {
        let (mut read, mut byte) = (Vec::new(), [0]);
        while stream.read_exact(&mut byte).is_ok() {
            read.extend(byte);
            if let Some((_, body)) = ANSWERS.iter().find(|(method, _)| read.ends_with(method)) {
                // The guard may have ended.
                let _ = stream.write_all(&[b"\x81\xa5Error\xa0", *body].concat());
            }
        }
    });
    addr.port()
}

/// Starts an agent that lists `s2` as failed until it has joined it. The server at the address of `s2` has this id.
pub(crate) fn agent_with_missing_node(id: &'static str) -> Agent {
    described_agent_with_missing_node(itself(), id)
}

fn described_agent_with_missing_node(itself: String, id: &'static str) -> Agent {
    let (own, port) = ("127.0.0.1:8301".parse().unwrap(), rpc_port());
    let other = gossip_agent::start_with(answer(id, own, port));
    let own = member("s1", own, OWN, 1).replace(r#""dc""#, &format!(r#""port":"{port}","dc""#));
    let has_joined = Mutex::new(false);
    Agent::start(itself, move |request| {
        let mut has_joined = has_joined.lock().unwrap();
        if request.starts_with("PUT /v1/agent/join/") {
            *has_joined = true;
        }
        let status = if *has_joined { 1 } else { 4 };
        match request {
            "GET /v1/agent/members" => {
                (200, format!("[{own},{}]", member("s2", other, OTHER, status)))
            }
            "GET /v1/status/leader?stale" => (200, r#""a""#.to_owned()),
            "GET /v1/status/peers?stale" => (200, r#"["a"]"#.to_owned()),
            _ => (200, String::new()),
        }
    })
}

#[test]
fn a_list_with_hidden_members_leads_to_no_join() {
    let (_directory, state) = temporary("f");
    let itself = itself().replace(r#""encrypted""#, r#""members":"3","encrypted""#);
    let agent = described_agent_with_missing_node(itself, OTHER);
    let output = agent.guard(&state, &[]);
    assert_eq!(agent.joins(), [""; 0]);
    assert!(stderr(&output).contains("ACLs hide members"), "{}", stderr(&output));
    assert_code(&output, 2);
}

#[test]
fn a_missing_node_with_its_old_id_is_joined() {
    let directory = tempfile::tempdir().unwrap();
    let (state, metrics) = (directory.path().join("f"), directory.path().join("m.prom"));
    let agent = agent_with_missing_node(OTHER);
    let output = agent.guard(&state, &["--dry-run"]);
    assert_code(&output, 1);
    assert!(stderr(&output).contains("would join s2 at 127.0.0.1:"), "{}", stderr(&output));
    assert_eq!(agent.joins(), [""; 0]);

    let output = agent.guard(&state, &["--metrics", metrics.to_str().unwrap()]);
    assert_code(&output, 0);
    let end = "serfsnap: no node is missing\n\
        serfsnap: the agent reports no data directory, so the guard cannot see a leave: set `data_dir`\n";
    assert!(stderr(&output).ends_with(end), "{}", stderr(&output));
    assert_eq!(agent.joins().len(), 1);
    let members = nodes(&inspect(&state, &[]).unwrap(), "alive");
    assert_eq!(members.len(), 2, "{members:?}");
    let text = fs::read_to_string(metrics).unwrap();
    for sample in [
        "isolated 0",
        "known 2",
        "members 2",
        "missing 0",
        "attempts_total 1",
        "refused_total 0",
        "last_success_timestamp_seconds 1",
    ] {
        assert!(text.contains(&format!("\nserfsnap_guard_{sample}")), "{sample}: {text}");
    }
}

#[test]
fn another_node_at_the_address_is_not_joined() {
    let (_directory, state) = temporary("f");
    let agent = agent_with_missing_node("33333333");
    let output = agent.guard(&state, &[]);
    assert_code(&output, 1);
    let printed = stderr(&output);
    assert!(printed.contains("the node there has a different id than before"), "{printed}");
    assert!(printed.contains("run `consul join 127.0.0.1:"), "{printed}");
    assert_eq!(agent.joins(), [""; 0]);
}

#[test]
fn answers_without_a_list_lead_to_no_join() {
    let (_directory, state) = temporary("f");
    let other = member("s2", closed(), OTHER, 1);
    for (status, body, expect) in [
        (403, "Permission denied", "the token needs `node:read`"),
        (429, "", "too many requests"),
        (500, "No cluster leader", "the agent reports an error (500): No cluster leader"),
        (302, &*format!("http://{}/", closed()), "which was not contacted"),
        (200, "[]", "the list of members is empty: the token needs `node:read`"),
        (200, "[{", "unexpected answer"),
    ] {
        let body = body.to_owned();
        let agent = Agent::start(itself(), move |_| (status, body.clone()));
        let output = agent.guard(&state, &[]);
        assert_code(&output, 2);
        assert!(stderr(&output).contains(expect), "{}", stderr(&output));
        assert_eq!(agent.joins(), [""; 0]);
        assert!(!state.exists());
    }
    // The token may not see the agent itself.
    let agent = Agent::start(itself(), move |_| (200, format!("[{other}]")));
    let output = agent.guard(&state, &[]);
    assert_code(&output, 2);
    assert!(stderr(&output).contains("the agent does not list itself"), "{}", stderr(&output));
}

#[test]
fn nodes_of_the_agents_snapshot_are_recorded_at_once() {
    let directory = tempfile::tempdir().unwrap();
    let (state, snapshot) = (directory.path().join("f"), directory.path().join("local.snapshot"));
    fs::write(&snapshot, "alive: s1 10.0.0.1:8301\nalive: s2 10.0.0.2:8301\n").unwrap();
    let agent = Agent::start(itself(), move |_| (500, String::new()));
    assert_code(&agent.guard(&state, &["--seed-from", snapshot.to_str().unwrap()]), 2);
    assert_eq!(nodes(&inspect(&state, &[]).unwrap(), "alive").len(), 2);
}

#[test]
fn only_a_file_of_its_own_is_written() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().display().to_string();
    let own = directory.path().join("serf/local.snapshot");
    fs::create_dir(own.parent().unwrap()).unwrap();
    fs::write(&own, "alive: s1 10.0.0.1:8301\n").unwrap();
    let itself = itself().replacen('{', &format!(r#"{{"DebugConfig":{{"DataDir":"{data}"}},"#), 1);
    let agent = Agent::start(itself.clone(), move |_| (200, itself.clone()));
    let output = agent.guard(&own, &[]);
    assert_code(&output, 2);
    assert!(stderr(&output).contains("the snapshot of the agent itself"), "{}", stderr(&output));
    let notes = directory.path().join("notes");
    fs::write(&notes, "buy milk\n").unwrap();
    assert_code(&agent.guard(&notes, &[]), 2);
    assert_eq!(fs::read_to_string(&notes).unwrap(), "buy milk\n");
}

/// Starts a guard of a whole cluster in a directory, and waits until it has written its file.
fn idle_guard(directory: &Path) -> Guard {
    let members = [("s1", "127.0.0.1:8301", OWN), ("s2", "127.0.0.2:8301", OTHER)];
    let members = members.map(|(name, addr, id)| member(name, addr.parse().unwrap(), id, 1));
    let agent = Agent::start(itself(), move |_| (200, format!("[{}]", members.join(","))));
    let guard = Guard::start(directory, &["--consul", &agent.0.addr.to_string()], &[]);
    wait_until("the guard has written its file", || state(directory).exists());
    guard
}

#[test]
fn the_lock_and_the_file_return_in_a_new_directory() {
    let root = tempfile::tempdir().unwrap();
    let [directory, old] = ["d", "old"].map(|name| root.path().join(name));
    let state = state(&directory);
    fs::create_dir(&directory).unwrap();
    let _guard = idle_guard(&directory);
    fs::rename(&directory, old).unwrap();
    fs::create_dir(&directory).unwrap();
    wait_until("both files are back", || {
        state.exists() && state.with_extension("snapshot.lock").exists()
    });
    assert!(matches!(Exclusive::lock(&state), Err(OpenError::Locked { .. })));
    assert_eq!(nodes(&inspect(&state, &[]).unwrap(), "alive").len(), 2);
}

#[test]
fn a_lock_that_another_process_has_taken_is_a_warning() {
    let root = tempfile::tempdir().unwrap();
    let (state, other) = (state(root.path()), root.path().join("other"));
    let guard = idle_guard(root.path());
    // A rename leaves no moment in which the guard could take the lock itself.
    let _lock = Exclusive::lock(&other).unwrap();
    fs::rename(other.with_extension("lock"), state.with_extension("snapshot.lock")).unwrap();
    guard.wait_for("cannot be locked");
}

#[test]
fn once_fails_for_a_client_without_a_server() {
    let directory = tempfile::tempdir().unwrap();
    let own = member("s1", closed(), OWN, 1).replace(r#""role":"consul""#, r#""role":"node""#);
    let agent = Agent::start(itself().replace("true", "false"), move |_| (200, format!("[{own}]")));
    let output = agent.guard(&directory.path().join("f"), &[]);
    assert_code(&output, 1);
    assert!(stderr(&output).contains("or with retry_join"), "{}", stderr(&output));
}

/// Starts an agent that lists `s2` at this address as failed.
fn agent_that_misses(other: SocketAddr) -> Agent {
    let members = [member("s1", closed(), OWN, 1), member("s2", other, OTHER, 4)].join(",");
    Agent::start(itself(), move |_| (200, format!("[{members}]")))
}

#[test]
fn once_fails_after_a_node_was_given_up() {
    let directory = tempfile::tempdir().unwrap();
    let elsewhere = |addr| {
        let mut bytes = answer(OTHER, closed(), 0)(addr);
        let at = bytes.windows(3).position(|text| text == b"dc1").unwrap();
        bytes[at + 2] = b'2';
        bytes
    };
    let agent = agent_that_misses(gossip_agent::start_with(elsewhere));
    let output = agent.guard(&directory.path().join("f"), &[]);
    assert!(stderr(&output).contains("has the member s2 of dc2"), "{}", stderr(&output));
    assert_code(&output, 1);
}

#[test]
fn questions_have_the_label_and_their_errors_are_printed() {
    let directory = tempfile::tempdir().unwrap();
    let addr = test_support::listen(|mut stream| {
        let mut request = Vec::new();
        stream.read_to_end(&mut request).unwrap();
        if request.starts_with(b"\xf4\x04blue") {
            stream
                .write_all(&answer("33333333", closed(), 0)(stream.local_addr().unwrap()))
                .unwrap();
        }
    });
    let agent = agent_that_misses(addr);
    for (label, expect) in [("blue", "has a different id"), ("red", "the label is wrong")] {
        let output = agent.guard(&directory.path().join("f"), &["--label", label]);
        assert!(stderr(&output).contains(expect), "{}", stderr(&output));
    }
}

#[test]
fn the_list_is_requested_only_if_its_numbers_change() {
    let root = tempfile::tempdir().unwrap();
    let failed = Arc::new(Mutex::new(0));
    let (own, other, count) = (closed(), closed(), Arc::clone(&failed));
    let agent = Server::keeping_connections(move |request| {
        let failed = *count.lock().unwrap();
        let members = [member("s1", own, OWN, 1), member("s2", other, OTHER, 1 + 3 * failed)];
        let numbers = format!(r#""members":"2","failed":"{failed}","encrypted""#);
        match &*request.line {
            "GET /v1/agent/self" => (200, itself().replace(r#""encrypted""#, &numbers)),
            _ => (200, format!("[{}]", members.join(","))),
        }
    });
    let guard = Guard::start(root.path(), &["--consul", &agent.addr.to_string()], &[]);
    guard.wait_for("no node is missing");
    let count = |path| agent.requests(path).len();
    let (lists, first) = (count("/members"), count("/self"));
    wait_until("the guard asks twice more", || count("/self") >= first + 2);
    assert_eq!(count("/members"), lists);
    *failed.lock().unwrap() = 1;
    guard.wait_for("1 node is missing");
}
