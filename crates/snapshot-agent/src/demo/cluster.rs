//! Several agents on this machine, and what each of them has printed.
//!
//! The demo and the process tests share this. It never sleeps: the output of the agents ends each wait.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fs::{self, File};
use std::io::Write;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tempfile::{NamedTempFile, TempPath};

use super::agent::{Event, Outcome, Process, TOKEN, health, send};

/// Time between checks for an interrupt by the user, or for a change of a file.
const LOOK: Duration = Duration::from_millis(100);
/// Number of log lines in the error about an agent that has ended.
const LOG_LINES: usize = 10;

/// A group of agents that are killed on drop.
pub(crate) struct Cluster {
    program: PathBuf,
    key_file: TempPath,
    pub(crate) nodes: Vec<Node>,
    /// Called after each line of an agent.
    pub(crate) on_change: OnChange,
    /// Ends all waits.
    pub(crate) interrupted: Arc<AtomicBool>,
    sender: Sender<Output>,
    outputs: Receiver<Output>,
}

pub(crate) type OnChange = Box<dyn FnMut(&[Node])>;

/// An agent across its restarts.
pub(crate) struct Node {
    pub(crate) name: String,
    pub(crate) snapshot: PathBuf,
    /// The address to listen on. The system chooses the port at the first start, and later starts reuse it.
    pub(crate) bind: SocketAddr,
    /// Words before its command line, to run it in another namespace.
    pub(crate) prefix: Vec<String>,
    /// Additional options.
    pub(crate) options: Vec<String>,
    pub(crate) process: Option<Process>,
    /// Whether more output may follow.
    talks: bool,
    /// Its HTTP endpoint, once it is ready.
    pub(crate) http: Option<SocketAddr>,
    /// The alive nodes that it knows, with their addresses.
    pub(crate) knows: BTreeMap<String, SocketAddr>,
    /// The delivered user events, with their number of deliveries over all runs.
    pub(crate) delivered: BTreeMap<String, u32>,
}

/// A line of one agent, or `None` at the end of its output.
struct Output {
    node: usize,
    event: Option<Event>,
}

impl Cluster {
    /// Creates agents with these names. Their new key, their snapshots and their logs are in the directory.
    pub(crate) fn new(program: &Path, directory: &Path, names: &[String]) -> Outcome<Self> {
        // Only its owner can read such a file.
        let mut key_file = NamedTempFile::new_in(directory)?;
        key_file.write_all(STANDARD.encode(rand::random::<[u8; 32]>()).as_bytes())?;
        let node = |(index, name): (usize, &String)| Node {
            name: name.clone(),
            snapshot: directory.join(format!("{name}.snap")),
            bind: SocketAddr::new(host(index), 0),
            prefix: Vec::new(),
            options: Vec::new(),
            process: None,
            talks: false,
            http: None,
            knows: BTreeMap::new(),
            delivered: BTreeMap::new(),
        };
        let nodes = names.iter().enumerate().map(node).collect();
        let (sender, outputs) = channel();
        let (on_change, interrupted) = (Box::new(|_: &[Node]| ()), Arc::default());
        let (program, key_file) = (program.to_owned(), key_file.into_temp_path());
        Ok(Self { program, key_file, nodes, on_change, interrupted, sender, outputs })
    }

    /// Starts an agent with these seed nodes and its snapshot, and waits until it listens.
    pub(crate) fn start(&mut self, node: usize, seeds: &[SocketAddr]) -> Outcome {
        self.spawn(node, seeds)?;
        self.wait("an agent listens", |cluster| cluster.nodes[node].http.is_some())?;
        Ok(())
    }

    /// Starts an agent without waiting.
    pub(crate) fn spawn(&mut self, node: usize, seeds: &[SocketAddr]) -> Outcome {
        let mut command = self.command(node)?;
        for seed in seeds {
            command.arg("--join").arg(seed.to_string());
        }
        let sender = self.sender.clone();
        // The receiver is gone once the cluster is dropped.
        let process =
            Process::start(&mut command, move |event| _ = sender.send(Output { node, event }))?;
        self.nodes[node].process = Some(process);
        self.nodes[node].talks = true;
        Ok(())
    }

    fn command(&self, node: usize) -> Outcome<Command> {
        let Node { name, snapshot, bind, prefix, options, .. } = &self.nodes[node];
        let mut command = if let [program, arguments @ ..] = &prefix[..] {
            let mut command = Command::new(program);
            command.args(arguments).arg(&self.program);
            command
        } else {
            Command::new(&self.program)
        };
        command.args(["run", "--die-with-parent", "--profile", "local", "--http", "127.0.0.1:0"]);
        // The user's variables may have the seeds and the secrets of a real agent.
        for (variable, _) in env::vars_os() {
            if variable.to_string_lossy().starts_with("SNAPSHOT_AGENT_") {
                command.env_remove(variable);
            }
        }
        command.env("SNAPSHOT_AGENT_HTTP_TOKEN", &*TOKEN).arg("--key-file").arg(&self.key_file);
        command.arg("--name").arg(name);
        command.arg("--bind").arg(bind.to_string()).arg("--snapshot").arg(snapshot).args(options);
        let log = File::options().create(true).append(true).open(snapshot.with_extension("log"))?;
        command.stderr(log);
        Ok(command)
    }

    /// Kills an agent and handles its remaining output.
    pub(crate) fn kill(&mut self, node: usize) -> Outcome {
        if let Some(process) = self.nodes[node].process.take() {
            process.kill()?;
            self.wait("its output ends", |cluster| !cluster.nodes[node].talks)?;
        }
        Ok(())
    }

    /// Kills all running agents at the same time.
    pub(crate) fn kill_all(&mut self) -> Outcome {
        // Kills all of them before it waits for the first one to end.
        let processes: Vec<_> =
            self.nodes.iter_mut().filter_map(|node| node.process.take()).collect();
        processes.into_iter().try_for_each(Process::kill)?;
        self.wait("their output ends", |cluster| !cluster.nodes.iter().any(|node| node.talks))?;
        Ok(())
    }

    /// Sends a user event through an agent.
    pub(crate) fn send(&self, node: usize, payload: &str) -> Outcome {
        send(self.nodes[node].http.ok_or("an agent that does not run sends nothing")?, payload)
    }

    /// Waits until all running agents are one cluster. Returns the time that took.
    pub(crate) fn wait_whole(&mut self) -> Outcome<Duration> {
        self.wait("the agents are one cluster", Self::is_whole)
    }

    /// Waits until all running agents have the same time for the next user event.
    ///
    /// After an outage the clock of one agent may be ahead. Until the others know its time, it ignores their events as
    /// old.
    pub(crate) fn wait_for_one_time(&mut self) -> Outcome {
        let is_one = |cluster: &Self| {
            let running = cluster.nodes.iter().filter_map(|node| node.http);
            let times: Vec<_> = running
                .map(|http| health(http).map(|health| health["event_clock"].clone()).ok())
                .collect();
            times.windows(2).all(|pair| pair[0].is_some() && pair[0] == pair[1])
        };
        self.wait("the agents agree on the time", is_one)?;
        Ok(())
    }

    /// Waits until the condition holds. Returns the time that took.
    ///
    /// # Errors
    /// The condition that did not become true, or an agent that ended unexpectedly.
    pub(crate) fn wait(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> Outcome<Duration> {
        /// Far longer than any condition takes on a busy machine.
        const TIMEOUT: Duration = Duration::from_secs(60);
        let started = Instant::now();
        while !holds(self) {
            if started.elapsed() > TIMEOUT {
                return Err(
                    format!("this did not happen in time: {what}\n{}", self.describe()).into()
                );
            }
            self.listen(LOOK)?;
        }
        Ok(started.elapsed())
    }

    /// Waits until no agent has printed anything for this time.
    pub(crate) fn wait_for_silence(&mut self, silence: Duration) -> Outcome {
        while self.listen(silence)? {}
        Ok(())
    }

    /// Handles the next line. Returns `false` if there is none within `patience`.
    pub(crate) fn listen(&mut self, timeout: Duration) -> Outcome<bool> {
        if self.interrupted.load(Ordering::Relaxed) {
            return Err("interrupted".into());
        }
        let Output { node, event } = match self.outputs.recv_timeout(timeout) {
            Ok(output) => output,
            Err(RecvTimeoutError::Timeout) => return Ok(false),
            Err(error) => return Err(error.into()),
        };
        self.nodes[node].handle(event)?;
        (self.on_change)(&self.nodes);
        Ok(true)
    }

    /// Returns the agents that are running.
    pub(crate) fn running(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|&node| self.nodes[node].process.is_some()).collect()
    }

    /// Returns whether each running agent knows exactly the running agents.
    pub(crate) fn is_whole(&self) -> bool {
        let running = || self.nodes.iter().filter(|node| node.process.is_some());
        let names: BTreeSet<&String> = running().map(|node| &node.name).collect();
        running().all(|node| node.knows.keys().eq(names.iter().copied()))
    }

    /// Returns the number of repeated deliveries of user events.
    pub(crate) fn delivered_again(&self) -> u32 {
        self.nodes.iter().flat_map(|node| node.delivered.values()).map(|times| times - 1).sum()
    }

    /// Describes what each agent knows, to find the cause of a failure.
    fn describe(&self) -> String {
        let line = |node: &Node| {
            let names: Vec<_> = node.knows.keys().map(String::as_str).collect();
            format!("  {} knows {}", node.name, names.join(" "))
        };
        self.nodes.iter().map(line).collect::<Vec<_>>().join("\n")
    }
}

impl Node {
    /// Lets the system choose another port for the next start, if the last one is in use. Returns whether it is.
    ///
    /// Any program may get the port of a killed agent, and Wine sometimes keeps the sockets of a killed process open.
    pub(crate) fn give_up_taken_port(&mut self) -> bool {
        let is_taken = self.bind.port() != 0
            && (UdpSocket::bind(self.bind).is_err() || TcpListener::bind(self.bind).is_err());
        if is_taken {
            self.bind.set_port(0);
        }
        is_taken
    }

    fn handle(&mut self, event: Option<Event>) -> Outcome {
        match event {
            None => {
                (self.talks, self.http) = (false, None);
                self.knows.clear();
                if self.process.is_some() {
                    let (name, log) = (&self.name, self.end_of_log(LOG_LINES)?);
                    return Err(format!("{name} has ended; its log ends with:\n{log}").into());
                }
            }
            Some(Event::Ready { addr, http }) => {
                (self.bind, self.http) = (addr, Some(http));
            }
            Some(Event::MemberJoin { members } | Event::MemberUpdate { members }) => {
                let known = members.into_iter();
                self.knows.extend(known.map(|m| (m.name, SocketAddr::new(m.addr, m.port))));
            }
            Some(
                Event::MemberLeave { members }
                | Event::MemberFailed { members }
                | Event::MemberReap { members },
            ) => self.knows.retain(|name, _| members.iter().all(|gone| gone.name != *name)),
            Some(Event::User { payload }) => *self.delivered.entry(payload).or_default() += 1,
            Some(Event::Other) => {}
        }
        Ok(())
    }

    /// Returns the last lines of the log. Its directory is temporary, so an error cannot refer to the file.
    pub(crate) fn end_of_log(&self, count: usize) -> Outcome<String> {
        let log = fs::read(self.snapshot.with_extension("log"))?;
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<_> = log.lines().collect();
        Ok(lines[lines.len().saturating_sub(count)..].join("\n"))
    }
}

/// Returns a separate loopback address for each agent of a large cluster. No outgoing connection uses such an address,
/// so the port of a killed agent stays free.
fn host(node: usize) -> IpAddr {
    // Other systems have only one loopback address.
    let has_many = cfg!(any(target_os = "linux", windows));
    let own = u8::try_from(node + 2).ok().filter(|_| has_many);
    own.map_or(Ipv4Addr::LOCALHOST, |own| Ipv4Addr::new(127, 0, 0, own)).into()
}
