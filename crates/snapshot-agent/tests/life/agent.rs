//! An agent as a process. Tests follow its output instead of waiting for a fixed time.

use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::LazyLock;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Instant;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::NamedTempFile;
use test_support::{TIMEOUT, wait_until};

use crate::process::{self, Process};

pub(crate) struct Agent {
    process: Process,
    out: Receiver<Value>,
    log: Receiver<String>,
    pub(crate) name: String,
    pub(crate) addr: String,
    http: String,
}

/// The key of the agents in these tests.
pub(crate) const KEY: [u8; 32] = [1; 32];

/// A file with [`KEY`]. It is replaced in one step, because another test program may be reading it.
pub(crate) static KEY_FILE: LazyLock<PathBuf> = LazyLock::new(|| {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let mut file = NamedTempFile::new_in(directory).unwrap();
    file.write_all(STANDARD.encode(KEY).as_bytes()).unwrap();
    let path = directory.join("agent.key");
    file.persist(&path).unwrap();
    path
});

/// Returns a command that starts an agent that has [`KEY`], and needs no token.
pub(crate) fn program() -> Command {
    let mut command = insecure();
    command.arg("--key-file").arg(&*KEY_FILE);
    command
}

/// Returns a command that starts an agent that needs neither a key nor a token.
pub(crate) fn insecure() -> Command {
    let mut command = without_secrets();
    command.arg("--insecure");
    command
}

/// Returns a command for an agent on a free port, with the default settings for keys and tokens.
pub(crate) fn without_secrets() -> Command {
    let mut command = test_support::command(env!("CARGO_BIN_EXE_snapshot-agent"));
    command.args(["run", "--profile", "local", "--bind", "127.0.0.1:0", "--http", "127.0.0.1:0"]);
    command
}

/// Returns a command that starts an agent after this line of shell code.
pub(crate) fn program_after(line: &str) -> Command {
    let program = program();
    let mut command = test_support::command("sh");
    command.args(["-c", &format!("{line}; exec \"$0\" \"$@\"")]);
    command.arg(program.get_program()).args(program.get_args());
    command
}

/// Starts an agent that must refuse to start. Returns its exit code and error message.
#[track_caller]
pub(crate) fn refused(command: &mut Command) -> (Option<i32>, String) {
    let command = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    // It ends without output, or reports that it is ready.
    if let Ok(line) = lines(child.stdout.take()).recv_timeout(TIMEOUT) {
        child.kill().unwrap();
        panic!("it runs: {line}");
    }
    let output = test_support::wait_with_output(child);
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

impl Agent {
    #[track_caller]
    pub(crate) fn start(name: &str, args: &[&dyn AsRef<OsStr>]) -> Self {
        let mut command = program();
        command.args(["--name", name]).args(args.iter().map(AsRef::as_ref));
        Self::run(command)
    }

    /// Starts the agent and waits until it listens.
    #[track_caller]
    pub(crate) fn run(mut command: Command) -> Self {
        let (sender, out) = channel();
        // The receiver is gone once the agent is dropped.
        let send = move |event: Option<Value>| _ = event.map(|event| sender.send(event));
        let mut process = Process::start(command.stderr(Stdio::piped()), send).unwrap();
        let log = lines(process.0.stderr.take());
        let text = String::new;
        let mut agent = Self { process, out, log, name: text(), addr: text(), http: text() };
        let ready = agent.wait_for("ready");
        let text = |key: &str| ready[key].as_str().unwrap_or_default().to_owned();
        (agent.name, agent.addr, agent.http) = (text("name"), text("addr"), text("http"));
        agent
    }

    /// Waits for the next event of this kind and skips others.
    #[track_caller]
    pub(crate) fn wait_for(&self, kind: &str) -> Value {
        self.events_until(|event| event["event"] == kind).pop().unwrap()
    }

    /// Returns all events up to the one that matches.
    #[track_caller]
    pub(crate) fn events_until(&self, mut is_last: impl FnMut(&Value) -> bool) -> Vec<Value> {
        let mut events = Vec::new();
        while !events.last().is_some_and(&mut is_last) {
            match self.out.recv_timeout(TIMEOUT) {
                Ok(event) => events.push(event),
                Err(error) => {
                    panic!("{error}: {events:#?}\n{:#?}", self.log.try_iter().collect::<Vec<_>>())
                }
            }
        }
        events
    }

    /// Waits until the agent reports this node as a member.
    #[track_caller]
    pub(crate) fn wait_for_join(&self, name: &str) {
        let is_it = |event: &Value| {
            let members = event["members"].as_array();
            event["event"] == "member-join" && members.is_some_and(|all| all[0]["name"] == name)
        };
        self.events_until(is_it);
    }

    /// Returns the names of all members that the agent lists, alive or not.
    #[track_caller]
    pub(crate) fn members(&self) -> Vec<String> {
        let list = self.get_json("/v1/members");
        let members = list["members"].as_array().unwrap().iter();
        members.map(|member| member["name"].as_str().unwrap().to_owned()).collect()
    }

    /// Asks the agent until its next user event would have at least this Lamport time.
    #[track_caller]
    pub(crate) fn wait_for_event_clock(&self, time: u64) {
        let clock = || self.get_json("/v1/health")["event_clock"].as_u64().unwrap();
        wait_until("the event clock has reached the time", || clock() >= time);
    }

    /// Returns the payloads of the user events up to this one.
    #[track_caller]
    pub(crate) fn user_events(&self, last: &str) -> Vec<String> {
        let events =
            self.events_until(|event| event["event"] == "user" && event["payload"] == last);
        let events = events.iter().filter(|event| event["event"] == "user");
        events.map(|event| event["payload"].as_str().unwrap().to_owned()).collect()
    }

    /// Waits for the next log line with these words.
    #[track_caller]
    pub(crate) fn log_line(&self, words: &str) -> String {
        let end = Instant::now() + TIMEOUT;
        loop {
            match self.log.recv_timeout(end.saturating_duration_since(Instant::now())) {
                Ok(line) if line.contains(words) => return line,
                Ok(_) => {}
                Err(error) => panic!("{error}: no log line with {words:?}"),
            }
        }
    }

    /// Returns status and body.
    #[track_caller]
    pub(crate) fn get(&self, path: &str) -> (u16, String) {
        read(client().get(self.url(path)).call())
    }

    #[track_caller]
    pub(crate) fn get_json(&self, path: &str) -> Value {
        serde_json::from_str(&self.get(path).1).unwrap()
    }

    #[track_caller]
    pub(crate) fn post(&self, path: &str, body: &str) -> (u16, Value) {
        let request = client().post(self.url(path)).content_type("application/json");
        let (status, text) = read(request.send(body));
        (status, serde_json::from_str(&text).unwrap())
    }

    /// Sends a user event and returns its Lamport time.
    #[track_caller]
    pub(crate) fn send(&self, payload: &str) -> u64 {
        let body = serde_json::json!({ "name": "deploy", "payload": payload });
        let (status, answer) = self.post("/v1/event", &body.to_string());
        assert_eq!(status, 200, "{answer}");
        answer["ltime"].as_u64().unwrap()
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.http)
    }

    /// Returns the highest resident memory that the agent has had.
    #[cfg(target_os = "linux")]
    pub(crate) fn peak_memory_kib(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.process.0.id()));
        let status = status.unwrap();
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
        peak.trim().trim_end_matches(" kB").parse().unwrap()
    }

    /// Returns the number of the agent's file descriptors.
    #[cfg(target_os = "linux")]
    pub(crate) fn open_files(&self) -> usize {
        std::fs::read_dir(format!("/proc/{}/fd", self.process.0.id())).unwrap().count()
    }

    /// Kills the agent with SIGKILL.
    pub(crate) fn kill(self) {
        self.process.kill().unwrap();
    }

    pub(crate) fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process.0), signal).unwrap();
    }

    /// Waits until the agent has ended.
    #[track_caller]
    pub(crate) fn end(mut self) -> ExitStatus {
        // Its output ends with it.
        while self.out.recv_timeout(TIMEOUT).is_ok() {}
        test_support::wait_for_exit(&mut self.process.0)
    }
}

pub(crate) fn client() -> &'static ureq::Agent {
    static CLIENT: LazyLock<ureq::Agent> = LazyLock::new(|| process::client(TIMEOUT));
    &CLIENT
}

#[track_caller]
pub(crate) fn read(answer: Result<ureq::http::Response<ureq::Body>, ureq::Error>) -> (u16, String) {
    let mut answer = answer.unwrap();
    (answer.status().as_u16(), answer.body_mut().read_to_string().unwrap())
}

fn lines(source: Option<impl Read + Send + 'static>) -> Receiver<String> {
    let (sender, lines) = channel();
    let source = BufReader::new(source.unwrap());
    thread::spawn(move || {
        source.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
    });
    lines
}
