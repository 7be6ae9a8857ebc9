//! The files of stopped servers, the changes that their agents would make, and an operator who asks `doctor`.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::fleet::Fleet;
use test_support::raft_db::{Entry, RaftDb};

use crate::common::offers::{filled_in, offered_if};
use crate::common::{append, assert_code, run_in, stdout};

/// The name of a node, and the last number of its host. Raft has the server `node-N` at the host `N + 1`.
pub(super) type Node = (String, usize);

/// Stopped servers of Consul.
pub(super) struct Site {
    root: TempDir,
    /// How each server last ran.
    pub(super) now: Vec<Node>,
    /// The arguments for the servers.
    pub(super) inputs: String,
    pub(super) meet_in_wan: bool,
}

pub(super) fn host(number: usize) -> String {
    format!("10.1.0.{number}")
}

/// Returns the nodes `NAME-0`, `NAME-1`, … at these hosts.
pub(super) fn named(name: &str, hosts: &[usize]) -> Vec<Node> {
    hosts.iter().enumerate().map(|(at, host)| (format!("{name}-{at}"), *host)).collect()
}

impl Site {
    pub(super) fn new(servers: usize) -> Self {
        let root = tempfile::tempdir().unwrap();
        Fleet { servers, directories: servers, nodes: servers }.write(root.path()).unwrap();
        let inputs = (0..servers).map(|at| format!("node-{at}")).collect::<Vec<_>>().join(" ");
        let mut site = Self { root, now: Vec::new(), inputs, meet_in_wan: true };
        for at in 0..servers {
            for file in ["local", "remote"] {
                fs::write(site.path().join(format!("node-{at}/serf/{file}.snapshot")), "").unwrap();
            }
        }
        site.run(named("node", &(1..=servers).collect::<Vec<_>>()));
        site
    }

    pub(super) fn path(&self) -> &Path {
        self.root.path()
    }

    /// Appends the joins of servers to both snapshots of one.
    pub(super) fn record(&self, at: usize, nodes: &[Node]) {
        // Servers can stop before they have met in the WAN.
        let in_wan = if self.meet_in_wan { nodes } else { &nodes[..1] };
        for (nodes, file, suffix, port) in
            [(nodes, "local", "", 8301), (in_wan, "remote", ".dc1", 8302)]
        {
            let line =
                |(name, number): &Node| format!("alive: {name}{suffix} {}:{port}\n", host(*number));
            let lines: String = nodes.iter().map(line).collect();
            let clock = if nodes.len() > 1 { "clock: 7\n" } else { "" };
            append(&self.path().join(format!("node-{at}/serf/{file}.snapshot")), &(lines + clock));
        }
    }

    /// Lets all servers start as these nodes, and find each other.
    pub(super) fn run(&mut self, nodes: Vec<Node>) {
        for at in 0..nodes.len() {
            self.record(at, &[&nodes[at..], &nodes[..at]].concat());
        }
        self.now = nodes;
    }

    /// Lets a leader give all servers their present addresses in Raft.
    pub(super) fn heal(&self) {
        let list = |index, hosts: Vec<usize>| {
            let ids = (0..).map(|at| format!("{at:08}-0000-0000-0000-000000000000"));
            let voters: Vec<_> =
                ids.zip(hosts).map(|(id, at)| (id, format!("{}:8300", host(at)))).collect();
            let voters: Vec<_> = voters.iter().map(|(id, at)| (id.as_str(), at.as_str())).collect();
            Entry::configuration(index, index, &voters)
        };
        let lists = [
            list(1, (1..=self.now.len()).collect()),
            list(2, self.now.iter().map(|it| it.1).collect()),
        ];
        let log = RaftDb { page_bytes: 4096, is_shuffled: false, term: 2 }.file(lists);
        for at in 0..self.now.len() {
            fs::write(self.path().join(format!("node-{at}/raft/raft.db")), &log).unwrap();
        }
    }

    /// Replaces the arguments with the facts of these servers, which are gathered on hosts with these names.
    pub(super) fn use_facts(&mut self, hosts: &[(usize, &str)], change: impl Fn(&mut Value)) {
        let write = |(at, name): &(usize, &str)| {
            let mut facts: Value =
                serde_json::from_slice(&run_in(self.path(), &format!("facts node-{at}")).stdout)
                    .unwrap();
            facts["host"] = json!(name);
            change(&mut facts);
            fs::write(self.path().join(format!("node-{at}.json")), facts.to_string()).unwrap();
            format!("node-{at}.json")
        };
        self.inputs = hosts.iter().map(write).collect::<Vec<_>>().join(" ");
    }

    pub(super) fn use_own_hosts(&mut self) {
        let now = self.now.clone();
        self.use_facts(
            &now.iter().map(|(name, _)| name.as_str()).enumerate().collect::<Vec<_>>(),
            |_| {},
        );
    }

    pub(super) fn doctor(&self, flags: &str) -> String {
        stdout(&run_in(self.path(), &format!("doctor {flags} {}", self.inputs)))
    }

    pub(super) fn plan(&self, flags: &str) -> Value {
        serde_json::from_str(&self.doctor(&format!("--json {flags}"))).unwrap()
    }

    /// Returns the name and the host of each server in a plan.
    pub(super) fn places(&self, flags: &str) -> Result<Vec<Node>, String> {
        let plan = self.plan(flags);
        let mut agents = plan["agents"].as_array().unwrap().clone();
        agents.sort_by_key(|agent| agent["agent"].to_string());
        let node = |agent: &Value| {
            let (_, number) = agent["address"]
                .as_str()
                .unwrap()
                .trim_end_matches(":8300")
                .rsplit_once('.')
                .unwrap();
            (agent["name"].as_str().unwrap().to_owned(), number.parse().unwrap())
        };
        plan["refusal"]
            .as_str()
            .map_or_else(|| Ok(agents.iter().map(node).collect()), |why| Err(why.to_owned()))
    }

    pub(super) fn hosts(&self, flags: &str) -> Result<Vec<usize>, String> {
        Ok(self.places(flags)?.into_iter().map(|(_, number)| number).collect())
    }

    /// Returns the flags with which an operator answers each question, if the servers will start at these hosts.
    pub(super) fn answers(&self, flags: &str, hosts: &[usize]) -> String {
        let address = |name: &str| {
            host(hosts[name.split(['-', '.']).nth(1).unwrap().parse::<usize>().unwrap()])
        };
        let output = self.doctor(flags);
        let offer = offered_if(&output, |(name, at)| address(name) == *at).into_iter().next();
        match offer
            .or_else(|| filled_in(&output, address))
            .filter(|_| output.starts_with("Cannot judge"))
        {
            Some(words) => self.answers(&flags_of(&words), hosts),
            None => flags.to_owned(),
        }
    }

    /// Recovers, after which the same flags must keep the servers at these hosts without a further change.
    #[track_caller]
    pub(super) fn recover(&self, flags: &str, hosts: &[usize]) {
        assert_code(
            &run_in(
                self.path(),
                &format!("recover --yes --assume-stopped {flags} {}", self.inputs),
            ),
            0,
        );
        assert_eq!(self.hosts(flags).as_deref(), Ok(hosts), "{flags}");
        assert_eq!(self.plan(flags)["machines"], json!([]), "{}", self.doctor(flags));
    }
}

pub(super) fn flags_of(words: &[String]) -> String {
    words.iter().filter(|word| word.starts_with("--")).cloned().collect::<Vec<_>>().join(" ")
}
