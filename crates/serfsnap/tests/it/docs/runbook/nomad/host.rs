//! A machine of the runbook with a Nomad server.

use std::fs;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};

use serde_json::json;
use test_support::{Agent, Pool, Product};

use crate::common::inspect;
use crate::docs::runbook::scenario::{Machine, home};

/// A server that leaves at SIGTERM. Its service stops it with SIGINT, as that of Nomad's packages does.
#[derive(Debug)]
pub(crate) struct Host(Agent);

impl Machine for Host {
    const SERVICE: &str = "nomad";
    const HOME: &str = "/opt/nomad/data";
    const CONFIGURATION: &str = "/etc/nomad.d";
    const RETRIED: &[&str] = &["nomad server members"];

    fn name(&self) -> &str {
        &self.node_name
    }

    fn dir(&self) -> &Path {
        &self.dir
    }

    fn journal(&self) -> PathBuf {
        self.log()
    }

    fn agent_address(&self) -> (&'static str, String) {
        ("NOMAD_ADDR", self.url())
    }

    /// Returns when the server answers and has tried the nodes of its snapshot.
    #[track_caller]
    fn start(&mut self) {
        let rejoins = self.configuration()["server"]["rejoin_after_leave"] == true;
        let rejoin = format!("--rejoin-after-leave={rejoins}");
        let state = inspect(&self.file(), &["--as", "nomad", &rejoin]).unwrap_or_default();
        let has_nodes = state["alive"].as_array().is_some_and(|nodes| !nodes.is_empty());
        self.0.start();
        self.daemon().wait_for_rejoins(has_nodes.into());
    }

    #[track_caller]
    fn stop(&mut self) {
        self.0.stop();
    }
}

impl Host {
    /// Returns a machine whose server has not run yet, with a node ID that ends with its number.
    pub(crate) fn new(root: &Path, name: &str, addr: String, number: u8, servers: usize) -> Self {
        let mut agent = Agent::new(Product::Nomad, name, home(root, name), Some(servers));
        agent.addr = addr;
        fs::create_dir(agent.dir.join("server")).unwrap();
        fs::write(agent.node_id_file(), format!("00000000-0000-0000-0000-{number:012}")).unwrap();
        agent.configure(&json!({
            "leave_on_terminate": true,
            // New servers vote after 1 second instead of 10.
            "autopilot": { "server_stabilization_time": "1s" },
        }));
        Self(agent)
    }

    /// Returns the path of the snapshot.
    pub(crate) fn file(&self) -> PathBuf {
        self.snapshot(Pool::Lan)
    }
}

impl Deref for Host {
    type Target = Agent;

    fn deref(&self) -> &Agent {
        &self.0
    }
}

impl DerefMut for Host {
    fn deref_mut(&mut self) -> &mut Agent {
        &mut self.0
    }
}
