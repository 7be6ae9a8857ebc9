//! Starts, queries and stops agents of Serf.

use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::{Daemon, Signal, daemon, has_programs, http, unused_host};

/// A running agent, which is killed when the test ends.
#[derive(Debug)]
pub struct Agent {
    /// Its process.
    pub daemon: Daemon,
    /// Where it listens.
    pub addresses: Addresses,
    /// The file in which it records its members.
    pub snapshot: PathBuf,
}

impl Agent {
    /// Starts an agent, and waits until it runs.
    ///
    /// `prefix` are words before the command line, for an agent in its own namespace.
    #[track_caller]
    pub fn start(
        prefix: &[String],
        name: &str,
        snapshot: &Path,
        addresses: Addresses,
        flags: &[String],
        log: &Path,
    ) -> Self {
        // It uses the default profile: with the one for loopback, an agent stops joining and exits if the other does not
        // answer within a second.
        let own = [
            format!("-node={name}"),
            format!("-snapshot={}", snapshot.display()),
            format!("-bind={}", addresses.bind),
            format!("-rpc-addr={}", addresses.rpc),
        ];
        let mut daemon = Daemon::start(prefix, "serf", &[&own, flags].concat(), log);
        // Serf prints this after it has joined the addresses of its flags.
        daemon.wait_until_ready(|daemon| daemon.log_text().contains("Log data will now stream"));
        Self { daemon, addresses, snapshot: snapshot.to_owned() }
    }

    /// Returns the address of its RPC server.
    pub fn rpc(&self) -> String {
        self.addresses.rpc.to_string()
    }

    /// Returns its name and address as in a snapshot.
    pub fn node(&self, name: &str) -> String {
        format!("{name} {}", self.addresses.bind)
    }

    /// Runs a command of Serf on the agent. Returns its output, or `None` if it failed.
    pub fn serf(&self, command: &str, arguments: &[&str]) -> Option<String> {
        let mut client = daemon::client("serf");
        client.arg(command).arg(format!("-rpc-addr={}", self.rpc())).args(arguments);
        let output = client.output().unwrap();
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    }

    /// Returns whether exactly these members are alive, as the agent sees it.
    pub fn knows(&self, names: &[&str]) -> bool {
        self.lists(names, &["-status=alive"])
    }

    /// Returns whether the agent lists exactly these members with these filters.
    pub fn lists(&self, names: &[&str], filters: &[&str]) -> bool {
        let printed = self.serf("members", &[filters, &["-format=json"]].concat());
        let list: Option<Value> = printed.map(|printed| serde_json::from_str(&printed).unwrap());
        list.is_some_and(|list| http::names(&list["members"], "name", |_| true) == names)
    }

    /// Returns the last time of each of its three clocks; Serf reports the next one.
    pub fn clocks(&self) -> [u64; 3] {
        let info: Value =
            serde_json::from_str(&self.serf("info", &["-format=json"]).unwrap()).unwrap();
        ["member_time", "event_time", "query_time"].map(|key| {
            let time: u64 = info["serf"][key].as_str().unwrap().parse().unwrap();
            time - 1
        })
    }

    /// Returns whether the agent has printed these words.
    pub fn has_logged(&self, words: &str) -> bool {
        self.daemon.log_text().contains(words)
    }

    /// Stops the agent without a leave. It writes its whole snapshot first.
    #[track_caller]
    pub fn stop(self) -> Addresses {
        self.end(Signal::TERM)
    }

    /// Kills the agent, which loses what it has not written.
    #[track_caller]
    pub fn kill(self) -> Addresses {
        self.end(Signal::KILL)
    }

    /// Sends a signal, and waits until the agent exits.
    #[track_caller]
    pub fn end(self, signal: Signal) -> Addresses {
        self.daemon.signal(signal);
        self.wait_for_exit()
    }

    /// Waits until the agent exits.
    #[track_caller]
    pub fn wait_for_exit(self) -> Addresses {
        self.daemon.wait_for_exit();
        self.addresses
    }
}

/// The addresses of an agent.
#[derive(Clone, Copy, Debug)]
pub struct Addresses {
    /// The address for gossip.
    pub bind: SocketAddrV4,
    /// The address for commands.
    pub rpc: SocketAddrV4,
}

impl Addresses {
    /// Returns unused addresses.
    pub fn unused() -> Self {
        Self::with_bind(SocketAddrV4::new(unused_host(), 17946))
    }

    /// Returns the gossip address that a snapshot names, and an unused one for RPC.
    pub fn with_bind(bind: SocketAddrV4) -> Self {
        Self { bind, rpc: SocketAddrV4::new(unused_host(), 17373) }
    }
}

/// Returns whether agents can run here; if not, calls [`skip_missing`](crate::skip_missing).
#[must_use]
#[track_caller]
pub fn can_run() -> bool {
    has_programs(&["serf", "setpriv", "timeout"])
}
