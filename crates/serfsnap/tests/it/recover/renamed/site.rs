//! The files of stopped servers, the changes that their agents would make, and an operator who asks `doctor`.

use std::fs;
use std::path::{Path, PathBuf};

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
    /// The number in the node id of each server.
    ids: Vec<usize>,
    /// The id and the host of each voter in Raft's lists, the oldest list first.
    lists: Vec<Vec<(usize, usize)>>,
}

pub(super) fn host(number: usize) -> String {
    format!("10.1.0.{number}")
}

fn id(number: usize) -> String {
    format!("{number:08}-0000-0000-0000-000000000000")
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
        let (ids, lists) = ((0..servers).collect(), vec![(0..servers).zip(1..).collect()]);
        let mut site = Self { root, now: Vec::new(), inputs, meet_in_wan: true, ids, lists };
        (0..servers).for_each(|at| site.renew(at, at));
        site.run(named("node", &(1..=servers).collect::<Vec<_>>()));
        site
    }

    pub(super) fn path(&self) -> &Path {
        self.root.path()
    }

    /// Returns the path of the `local` or the `remote` snapshot of a server.
    pub(super) fn snapshot(&self, at: usize, pool: &str) -> PathBuf {
        self.path().join(format!("node-{at}/serf/{pool}.snapshot"))
    }

    pub(super) fn id_of(&self, at: usize) -> String {
        id(self.ids[at])
    }

    /// Gives a server empty snapshots, and the node id with this number.
    pub(super) fn renew(&mut self, at: usize, number: usize) {
        for pool in ["local", "remote"] {
            fs::write(self.snapshot(at, pool), "").unwrap();
        }
        fs::write(self.path().join(format!("node-{at}/node-id")), id(number)).unwrap();
        self.ids[at] = number;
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
            append(&self.snapshot(at, file), &(lines + clock));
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
    pub(super) fn heal(&mut self) {
        self.heal_and_keep(usize::MAX);
    }

    /// Corrects Raft as [`heal`](Self::heal) does, and keeps at most this many of the earlier lists.
    pub(super) fn heal_and_keep(&mut self, earlier: usize) {
        self.lists.drain(..self.lists.len().saturating_sub(earlier));
        self.lists.push(self.ids.iter().zip(&self.now).map(|(id, now)| (*id, now.1)).collect());
        let entry = |(list, index): (&Vec<(usize, usize)>, u64)| {
            let voters: Vec<_> = list
                .iter()
                .map(|&(number, at)| (id(number), format!("{}:8300", host(at))))
                .collect();
            let voters: Vec<_> = voters.iter().map(|(id, at)| (id.as_str(), at.as_str())).collect();
            Entry::configuration(index, index.min(2), &voters)
        };
        let entries = self.lists.iter().zip(1..).map(entry);
        let log = RaftDb { page_bytes: 4096, is_shuffled: false, term: 2 }.file(entries);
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

    /// Returns the LAN snapshots of all servers, for the message of a failed test.
    pub(super) fn snapshots(&self) -> String {
        let read = |at| fs::read_to_string(self.snapshot(at, "local")).unwrap();
        (0..self.now.len()).map(read).collect::<Vec<_>>().join("\n")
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
        // The name of a client has no number of a server, so no condition about it is true.
        let address = |name: &str| {
            let at = name.split(['-', '.']).nth(1).map(|at| at.parse::<usize>().unwrap());
            at.map(|at| host(hosts[at])).unwrap_or_default()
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

/// Gives the facts a configuration in which the node has the name of its host.
pub(super) fn configure_host_name(facts: &mut Value) {
    let mut config = cluster_recovery::Config::default();
    config.name = facts["host"].as_str().map(str::to_owned);
    facts["config"] = json!(config);
}
