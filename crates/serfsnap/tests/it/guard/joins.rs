//! Tests `guard` with servers on loopback that answer as a Consul agent does, or in other ways.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::Output;
use std::sync::{Arc, Mutex};
use std::thread;

use snapshot_io::{Exclusive, OpenError};

use crate::common::gossip_agent::closed;
use crate::common::{KillOnDrop, assert_code, inspect, nodes, serfsnap, stderr, wait_until};

/// The ids of the agent and of the other node.
const OWN: &str = "11111111";
pub(crate) const OTHER: &str = "22222222";

/// A server that answers the requests to an agent, and records them.
pub(crate) struct Agent {
    addr: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Agent {
    /// `answer` returns the status and the body for a request, such as `GET /v1/agent/self`.
    fn start(answer: impl Fn(&str) -> (u16, String) + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        let requests = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&requests);
        thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.unwrap();
                let (mut bytes, mut chunk) = (Vec::new(), [0; 4096]);
                while !bytes.ends_with(b"\r\n\r\n") {
                    let Ok(read @ 1..) = stream.read(&mut chunk) else { break };
                    bytes.extend_from_slice(&chunk[..read]);
                }
                let text = String::from_utf8(bytes).unwrap();
                let request = text.split(" HTTP/1.1").next().unwrap().to_owned();
                let (status, body) = answer(&request);
                log.lock().unwrap().push(request);
                let length = body.len();
                let answer = format!(
                    "HTTP/1.1 {status} X\r\nLocation: http://{}/\r\nContent-Length: {length}\r\n\r\n{body}",
                    closed()
                );
                // The client may have closed the connection.
                let _ = stream.write_all(answer.as_bytes());
            }
        });
        Self { addr, requests }
    }

    /// Starts a server that answers any number of requests on each connection, with status 200.
    fn keeping_connections(answer: impl Fn(&str) -> String + Clone + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let agent = Self { addr: listener.local_addr().unwrap(), requests: Arc::default() };
        let log = Arc::clone(&agent.requests);
        thread::spawn(move || {
            for stream in listener.incoming().map(Result::unwrap) {
                let (answer, log) = (answer.clone(), Arc::clone(&log));
                thread::spawn(move || {
                    let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                    for request in
                        lines.filter_map(|line| Some(line.strip_suffix(" HTTP/1.1")?.to_owned()))
                    {
                        let body = answer(&request);
                        log.lock().unwrap().push(request);
                        let answer = format!(
                            "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}",
                            body.len()
                        );
                        // The client may have closed the connection.
                        let _ = (&stream).write_all(answer.as_bytes());
                    }
                });
            }
        });
        agent
    }

    fn joins(&self) -> Vec<String> {
        let requests = self.requests.lock().unwrap();
        requests.iter().filter(|request| request.starts_with("PUT ")).cloned().collect()
    }

    /// Runs a guard that ends when no node is missing.
    pub(crate) fn guard(&self, state: &Path, options: &[&str]) -> Output {
        let mut command = serfsnap();
        command.args(["guard", "--once", "--consul", &self.addr.to_string()]).args(options);
        command.arg("--state").arg(state).output().unwrap()
    }
}

fn itself() -> String {
    format!(
        r#"{{"Config":{{"Datacenter":"dc1","NodeName":"s1","NodeID":"{OWN}","Server":true}},
            "Stats":{{"serf_lan":{{"encrypted":"false"}}}}}}"#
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
fn answer(id: &'static str) -> impl Fn(SocketAddr) -> Vec<u8> {
    let member = |name: &str, ip: [u8; 4], port: u16, id: &str| {
        let tags = [("role", "consul"), ("dc", "dc1"), ("id", id)];
        let mut meta = vec![255, 0x80 + 3];
        for text in tags.iter().flat_map(|(name, value)| [name, value]) {
            meta.push(0xa0 + u8::try_from(text.len()).unwrap());
            meta.extend_from_slice(text.as_bytes());
        }
        let length = u8::try_from(meta.len()).unwrap();
        let fields: [&[u8]; 9] = [
            b"\x86\xa4Addr\xa4",
            &ip,
            b"\xa4Port\xcd",
            &port.to_be_bytes(),
            b"\xabIncarnation\x01\xa5State\0\xa4Name\xa2",
            name.as_bytes(),
            b"\xa4Meta\xc4",
            &[length],
            &meta,
        ];
        fields.concat()
    };
    move |addr| {
        let header = b"\x06\x83\xa5Nodes\x02\xa4Join\xc2\xacUserStateLen\0";
        let itself = member("s2", [127, 0, 0, 1], addr.port(), id);
        [&header[..], &itself, &member("s1", [10, 0, 0, 1], 8301, OWN)].concat()
    }
}

/// Starts an agent that lists `s2` as failed until it has joined it. The server at the address of `s2` has this id.
pub(crate) fn agent_with_missing_node(id: &'static str) -> Agent {
    let other = crate::common::gossip_agent::start_with(answer(id));
    let has_joined = Mutex::new(false);
    Agent::start(move |request| {
        let mut has_joined = has_joined.lock().unwrap();
        if request.starts_with("PUT /v1/agent/join/") {
            *has_joined = true;
        }
        let own = member("s1", "10.0.0.1:8301".parse().unwrap(), OWN, 1);
        let status = if *has_joined { 1 } else { 4 };
        match request {
            "GET /v1/agent/self" => (200, itself()),
            "GET /v1/agent/members" => {
                (200, format!("[{own},{}]", member("s2", other, OTHER, status)))
            }
            _ => (200, String::new()),
        }
    })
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
    let directory = tempfile::tempdir().unwrap();
    let state = directory.path().join("f");
    let agent = agent_with_missing_node("33333333");
    let output = agent.guard(&state, &[]);
    assert_code(&output, 1);
    let printed = stderr(&output);
    assert!(printed.contains("the node there has another id than before"), "{printed}");
    assert!(printed.contains("run `consul join 127.0.0.1:"), "{printed}");
    assert_eq!(agent.joins(), [""; 0]);
}

#[test]
fn answers_without_a_list_lead_to_no_join() {
    let directory = tempfile::tempdir().unwrap();
    let state = directory.path().join("f");
    let other = member("s2", closed(), OTHER, 1);
    for (status, body, expect) in [
        (403, "Permission denied", "the token needs `node:read`"),
        (429, "", "too many requests"),
        (500, "No cluster leader", "the agent reports an error (500): No cluster leader"),
        (302, "", "which was not contacted"),
        (200, "[]", "the list of members is empty: the token needs `node:read`"),
        (200, "[{", "unexpected answer"),
    ] {
        let agent = Agent::start(move |request| match request {
            "GET /v1/agent/self" => (200, itself()),
            _ => (status, body.to_owned()),
        });
        let output = agent.guard(&state, &[]);
        assert_code(&output, 2);
        assert!(stderr(&output).contains(expect), "{}", stderr(&output));
        assert_eq!(agent.joins(), [""; 0]);
        assert!(!state.exists());
    }
    // The token may not see the agent itself.
    let agent = Agent::start(move |request| match request {
        "GET /v1/agent/self" => (200, itself()),
        _ => (200, format!("[{other}]")),
    });
    let output = agent.guard(&state, &[]);
    assert_code(&output, 2);
    assert!(stderr(&output).contains("the agent does not list itself"), "{}", stderr(&output));
}

#[test]
fn nodes_of_the_agents_snapshot_are_recorded_at_once() {
    let directory = tempfile::tempdir().unwrap();
    let (state, snapshot) = (directory.path().join("f"), directory.path().join("local.snapshot"));
    fs::write(&snapshot, "alive: s1 10.0.0.1:8301\nalive: s2 10.0.0.2:8301\n").unwrap();
    let agent = Agent::start(move |request| match request {
        "GET /v1/agent/self" => (200, itself()),
        _ => (500, String::new()),
    });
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
    let agent = Agent::start(move |_| {
        (200, itself().replacen('{', &format!(r#"{{"DebugConfig":{{"DataDir":"{data}"}},"#), 1))
    });
    let output = agent.guard(&own, &[]);
    assert_code(&output, 2);
    assert!(stderr(&output).contains("the snapshot of the agent itself"), "{}", stderr(&output));
    let notes = directory.path().join("notes");
    fs::write(&notes, "buy milk\n").unwrap();
    assert_code(&agent.guard(&notes, &[]), 2);
    assert_eq!(fs::read_to_string(&notes).unwrap(), "buy milk\n");
}

/// Starts a guard of a whole cluster that prints to `log`, and waits until it has written its file.
fn idle_guard(state: &Path, log: &Path) -> KillOnDrop {
    let members = [("s1", "127.0.0.1:8301", OWN), ("s2", "127.0.0.2:8301", OTHER)];
    let members = members.map(|(name, addr, id)| member(name, addr.parse().unwrap(), id, 1));
    let agent = Agent::start(move |request| match request {
        "GET /v1/agent/self" => (200, itself()),
        _ => (200, format!("[{}]", members.join(","))),
    });
    let mut command = serfsnap();
    command.args(["guard", "--consul", &agent.addr.to_string(), "--state"]).arg(state);
    let guard = KillOnDrop(command.stderr(fs::File::create(log).unwrap()).spawn().unwrap());
    wait_until("the guard has written its file", || state.exists());
    guard
}

#[test]
fn the_lock_and_the_file_return_in_a_new_directory() {
    let root = tempfile::tempdir().unwrap();
    let [directory, old, state, log] =
        ["d", "old", "d/f", "log"].map(|name| root.path().join(name));
    fs::create_dir(&directory).unwrap();
    let _guard = idle_guard(&state, &log);
    fs::rename(&directory, old).unwrap();
    fs::create_dir(&directory).unwrap();
    wait_until("both files are back", || state.exists() && state.with_extension("lock").exists());
    assert!(matches!(Exclusive::lock(&state), Err(OpenError::Locked { .. })));
    assert_eq!(nodes(&inspect(&state, &[]).unwrap(), "alive").len(), 2);
}

#[test]
fn a_lock_that_another_process_has_taken_is_a_warning() {
    let root = tempfile::tempdir().unwrap();
    let [state, other, log] = ["f", "other", "log"].map(|name| root.path().join(name));
    let _guard = idle_guard(&state, &log);
    // A rename leaves no moment in which the guard could take the lock itself.
    let _lock = Exclusive::lock(&other).unwrap();
    fs::rename(other.with_extension("lock"), state.with_extension("lock")).unwrap();
    wait_until("the guard warns", || {
        fs::read_to_string(&log).unwrap().contains("cannot be locked")
    });
}

#[test]
fn once_fails_for_a_client_without_a_server() {
    let directory = tempfile::tempdir().unwrap();
    let own = member("s1", closed(), OWN, 1).replace(r#""role":"consul""#, r#""role":"node""#);
    let agent = Agent::start(move |request| match request {
        "GET /v1/agent/self" => (200, itself().replace("true", "false")),
        _ => (200, format!("[{own}]")),
    });
    let output = agent.guard(&directory.path().join("f"), &[]);
    assert_code(&output, 1);
    assert!(stderr(&output).contains("or with retry_join"), "{}", stderr(&output));
}

/// Starts an agent that lists `s2` at this address as failed.
fn agent_that_misses(other: SocketAddr) -> Agent {
    let members = [member("s1", closed(), OWN, 1), member("s2", other, OTHER, 4)].join(",");
    Agent::start(move |request| match request {
        "GET /v1/agent/self" => (200, itself()),
        _ => (200, format!("[{members}]")),
    })
}

#[test]
fn once_fails_after_a_node_was_given_up() {
    let directory = tempfile::tempdir().unwrap();
    let elsewhere = |addr| {
        let mut bytes = answer(OTHER)(addr);
        let at = bytes.windows(3).position(|text| text == b"dc1").unwrap();
        bytes[at + 2] = b'2';
        bytes
    };
    let agent = agent_that_misses(crate::common::gossip_agent::start_with(elsewhere));
    let output = agent.guard(&directory.path().join("f"), &[]);
    assert!(stderr(&output).contains("has the member s2 of dc2"), "{}", stderr(&output));
    assert_code(&output, 1);
}

#[test]
fn questions_have_the_label_and_their_errors_are_printed() {
    let directory = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let mut request = Vec::new();
            stream.read_to_end(&mut request).unwrap();
            if request.starts_with(b"\xf4\x04blue") {
                stream.write_all(&answer("33333333")(addr)).unwrap();
            }
        }
    });
    let agent = agent_that_misses(addr);
    for (label, expect) in [("blue", "has another id"), ("red", "the label is wrong")] {
        let output = agent.guard(&directory.path().join("f"), &["--label", label]);
        assert!(stderr(&output).contains(expect), "{}", stderr(&output));
    }
}

#[test]
fn the_list_is_requested_only_if_its_numbers_change() {
    let root = tempfile::tempdir().unwrap();
    let failed = Arc::new(Mutex::new(0));
    let (own, other, count) = (closed(), closed(), Arc::clone(&failed));
    let agent = Agent::keeping_connections(move |request| {
        let failed = *count.lock().unwrap();
        let members = [member("s1", own, OWN, 1), member("s2", other, OTHER, 1 + 3 * failed)];
        let numbers = format!(r#""members":"2","failed":"{failed}","encrypted""#);
        match request {
            "GET /v1/agent/self" => itself().replace(r#""encrypted""#, &numbers),
            _ => format!("[{}]", members.join(",")),
        }
    });
    let (state, log) = (root.path().join("f"), root.path().join("log"));
    let mut command = serfsnap();
    command.args(["guard", "--consul", &agent.addr.to_string(), "--state"]).arg(state);
    let _guard = KillOnDrop(command.stderr(fs::File::create(&log).unwrap()).spawn().unwrap());
    let has_printed = |text| fs::read_to_string(&log).unwrap().contains(text);
    wait_until("the guard has a list", || has_printed("no node is missing"));
    let count =
        |path| agent.requests.lock().unwrap().iter().filter(|get| get.ends_with(path)).count();
    let (lists, first) = (count("/members"), count("/self"));
    wait_until("the guard asks twice more", || count("/self") >= first + 2);
    assert_eq!(count("/members"), lists);
    *failed.lock().unwrap() = 1;
    wait_until("the guard sees the failure", || has_printed("1 node is missing"));
}
