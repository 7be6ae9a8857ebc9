//! A machine with an agent of Consul or Nomad: its files, its addresses and its process.

mod api;
mod product;
mod release;

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;

use serde_json::{Value, json};

pub use self::product::{Pool, Product};
pub use self::release::Release;
use crate::{Daemon, Signal, daemon, unused_host};

/// An agent of Consul or Nomad with the standard ports. Changes of its fields apply at the next start.
#[derive(Debug)]
pub struct Agent {
    /// The program that it runs.
    pub product: Product,
    /// Its name, without the region that Nomad appends.
    pub node_name: String,
    /// Its loopback address, without a port.
    pub addr: String,
    /// Its data directory. The configuration is in `etc` within it, and the logs are beside it.
    pub dir: PathBuf,
    /// The ACL token for the requests of the test.
    pub token: Option<String>,
    /// If the test cannot connect to the API itself: a command line of `curl`, whose last word is the URL of the agent.
    pub curl: Option<Vec<String>>,
    /// The version of the product.
    pub release: Release,
    /// The number of servers that elect the first leader; `None` for a client.
    servers: Option<usize>,
    settings: Value,
    daemon: Option<Daemon>,
    starts: usize,
}

impl Agent {
    /// Prepares an agent at an unused address: one of `servers` servers that elect the first leader, or a client.
    pub fn new(product: Product, name: &str, dir: PathBuf, servers: Option<usize>) -> Self {
        fs::create_dir_all(dir.join("etc")).unwrap();
        Self {
            product,
            node_name: name.to_owned(),
            addr: unused_host().to_string(),
            dir,
            token: None,
            curl: None,
            release: Release::usual(product),
            servers,
            settings: json!({}),
            daemon: None,
            starts: 0,
        }
    }

    /// Merges settings into the configuration for the next start. `null` takes back an earlier setting.
    pub fn configure(&mut self, settings: &Value) {
        merge(&mut self.settings, settings);
    }

    /// Merges settings that Consul has at the top of its configuration, and Nomad in `server`.
    pub fn configure_server(&mut self, settings: &Value) {
        self.configure(self.product.choose(settings, &json!({ "server": settings })));
    }

    /// Lets the agent try these addresses each second from its next start on. `null` takes them back.
    pub fn configure_retry_join(&mut self, addrs: &Value) {
        let consul = json!({ "retry_join": addrs, "retry_interval": "1s" });
        let nomad = json!({ "server_join": (!addrs.is_null()).then_some(&consul) });
        self.configure_server(self.product.choose(&consul, &nomad));
    }

    /// Returns the whole configuration for the next start.
    pub fn configuration(&self) -> Value {
        let mut config = self.product.identity(&self.node_name, &self.addr, self.servers);
        config["data_dir"] = json!(self.dir);
        merge(&mut config, &self.settings);
        merge(&mut config, &self.release.isolation());
        config
    }

    /// Lets Consul also serve HTTP at `http.sock` in its directory, from the next start on.
    pub fn add_socket(&mut self) {
        // Consul splits addresses at spaces, so the path begins at its working directory.
        let http =
            format!("{} unix://{}/http.sock", self.addr, self.dir.file_name().unwrap().display());
        self.configure(&json!({ "addresses": { "http": http } }));
    }

    /// Starts the agent, and waits until its API answers.
    #[track_caller]
    pub fn start(&mut self) {
        self.spawn();
        self.wait_until_ready();
    }

    /// Starts the agent without waiting for it.
    #[track_caller]
    pub fn spawn(&mut self) {
        assert!(!self.is_running(), "{} is already running", self.node_name);
        assert!(self.http_addr().ip().is_loopback(), "{} is not on loopback", self.addr);
        self.starts += 1;
        let (name, etc) = (self.product.program(), self.dir.join("etc"));
        fs::create_dir_all(&etc).unwrap();
        fs::write(etc.join(format!("{name}.json")), self.configuration().to_string()).unwrap();
        let flag = format!("{}={}", self.product.choose("-config-dir", "-config"), etc.display());
        self.daemon = Some(Daemon::start(&[], self.release.program(), &[flag], &self.log()));
    }

    /// Waits until a spawned agent has started.
    #[track_caller]
    pub fn wait_until_ready(&mut self) {
        let is_ready = self.becomes_ready();
        assert!(is_ready, "the agent has exited:\n{}", fs::read_to_string(self.log()).unwrap());
    }

    /// Waits until a spawned agent has started or exited, and returns whether it runs.
    #[must_use]
    #[track_caller]
    pub fn becomes_ready(&mut self) -> bool {
        let words = self.product.choose("Consul agent running!", "Nomad agent started!");
        let mut daemon = self.daemon.take().expect("the agent is running");
        let runs = daemon.becomes_ready(|daemon| {
            daemon.log_text().contains(words) && self.request("GET", "/v1/", "").is_ok()
        });
        self.daemon = runs.then_some(daemon);
        runs
    }

    /// Returns a copy without the process, with which another thread can send requests.
    #[must_use]
    pub fn remote(&self) -> Self {
        Self {
            node_name: self.node_name.clone(),
            addr: self.addr.clone(),
            dir: self.dir.clone(),
            token: self.token.clone(),
            curl: self.curl.clone(),
            settings: self.settings.clone(),
            daemon: None,
            ..*self
        }
    }

    /// Stops an agent of a [`Cluster`](crate::Cluster) cleanly. The others see it fail.
    #[track_caller]
    pub fn stop(&mut self) {
        self.end(Signal::INT);
    }

    /// Lets an agent of a [`Cluster`](crate::Cluster) leave and exit.
    #[track_caller]
    pub fn leave(&mut self) {
        self.end(Signal::TERM);
    }

    /// Kills the agent, which loses what it has not written.
    #[track_caller]
    pub fn kill(&mut self) {
        self.end(Signal::KILL);
    }

    /// Sends a signal, and waits until the agent exits.
    #[track_caller]
    pub fn end(&mut self, signal: Signal) {
        self.daemon().signal(signal);
        self.wait_for_exit();
    }

    /// Waits until the agent exits.
    #[track_caller]
    pub fn wait_for_exit(&mut self) {
        self.daemon.take().expect("the agent is running").wait_for_exit();
    }

    /// Returns the process of a running agent.
    #[track_caller]
    pub fn daemon(&self) -> &Daemon {
        self.daemon.as_ref().expect("the agent is running")
    }

    /// Returns whether the agent was started and not ended since.
    pub fn is_running(&self) -> bool {
        self.daemon.is_some()
    }

    /// Returns whether the agent is a server.
    pub fn is_server(&self) -> bool {
        self.servers.is_some()
    }

    /// Runs a command of the product on the agent, in its directory, and returns the standard output.
    pub fn run(&self, arguments: &[&str]) -> String {
        let mut command = daemon::client(self.release.program());
        command.env(self.product.choose("CONSUL_HTTP_ADDR", "NOMAD_ADDR"), self.url());
        let token = self.product.choose("CONSUL_HTTP_TOKEN", "NOMAD_TOKEN");
        command.envs(self.token.iter().map(|value| (token, value)));
        let output = command.args(arguments).current_dir(&self.dir).output().unwrap();
        print!("{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// Returns the URL of the HTTP API.
    pub fn url(&self) -> String {
        format!("http://{}", self.http_addr())
    }

    /// Returns the address of the HTTP API.
    pub fn http_addr(&self) -> SocketAddr {
        self.at_port(self.product.choose(8500, 4646))
    }

    /// Returns the gossip address; for Consul, that of the LAN pool.
    pub fn gossip_addr(&self) -> SocketAddr {
        self.at_port(self.product.choose(8301, 4648))
    }

    /// Returns the address of a server in its Raft group.
    pub fn raft_addr(&self) -> SocketAddr {
        self.at_port(self.product.choose(8300, 4647))
    }

    /// Returns the file with the log since the last start.
    pub fn log(&self) -> PathBuf {
        self.dir.with_extension(format!("log-{}", self.starts))
    }

    /// Returns the directory with the Raft log of a server.
    pub fn raft_dir(&self) -> PathBuf {
        self.dir.join(self.product.choose("raft", "server/raft"))
    }

    /// Returns the file with the node ID.
    pub fn node_id_file(&self) -> PathBuf {
        self.dir.join(self.product.choose("node-id", "server/node-id"))
    }

    /// Returns the node ID of an agent that has run.
    pub fn node_id(&self) -> String {
        fs::read_to_string(self.node_id_file()).unwrap().trim().to_owned()
    }

    /// Returns Serf's snapshot of a pool.
    pub fn snapshot(&self, pool: Pool) -> PathBuf {
        self.dir.join(self.product.choose(pool.file(), "server/serf/snapshot"))
    }

    /// Removes the snapshots of a stopped agent, so that Serf itself dials no old address.
    pub fn remove_snapshots(&self) {
        fs::remove_file(self.snapshot(Pool::Lan)).unwrap();
        if self.product == Product::Consul && self.is_server() {
            fs::remove_file(self.snapshot(Pool::Wan)).unwrap();
        }
    }

    /// Returns the file with the gossip keys of a pool.
    pub fn keyring(&self, pool: Pool) -> PathBuf {
        let consul = self.snapshot(pool).with_extension("keyring");
        self.product.choose(consul, self.dir.join("server/serf.keyring"))
    }

    /// Writes `peers.json`, which makes these servers the voters at the next start.
    pub fn write_peers(&self, voters: &[&Self]) {
        let peer = |voter: &&Self| json!({ "id": voter.node_id(), "address": voter.raft_addr() });
        let peers: Value = voters.iter().map(peer).collect();
        fs::write(self.raft_dir().join("peers.json"), peers.to_string()).unwrap();
    }

    fn at_port(&self, port: u16) -> SocketAddr {
        SocketAddr::new(self.addr.parse().unwrap(), port)
    }
}

fn merge(target: &mut Value, changes: &Value) {
    let (Some(fields), Some(updates)) = (target.as_object_mut(), changes.as_object()) else {
        return target.clone_from(changes);
    };
    for (name, value) in updates {
        if value.is_null() {
            fields.remove(name);
        } else {
            merge(fields.entry(name).or_insert_with(|| json!({})), value);
        }
    }
}
