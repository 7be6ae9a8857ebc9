//! Makes up the data directories of a large cluster of Consul.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::raft_db::{Entry, RaftDb};

/// A healthy cluster that has stopped. Its nodes are `node-0`, `node-1`, … in 10.1.0.0/16, and the first are the servers.
#[derive(Clone, Copy, Debug)]
pub struct Fleet {
    /// The number of servers.
    pub servers: usize,
    /// The number of nodes that have a directory.
    pub directories: usize,
    /// The number of nodes, which all know each other.
    pub nodes: usize,
}

impl Fleet {
    /// Writes a directory for each agent, named like its node, and returns their paths.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(self, root: &Path) -> io::Result<Vec<PathBuf>> {
        let id = |node: usize| format!("{node:08}-0000-0000-0000-000000000000");
        let voters: Vec<_> = (0..self.servers)
            .map(|node| (id(node), format!("{}:8300", Self::host(node))))
            .collect();
        let voters: Vec<_> = voters.iter().map(|(id, at)| (id.as_str(), at.as_str())).collect();
        let command = Entry { index: 2, term: 2, kind: 0, data: b"x".to_vec() };
        let log = RaftDb { page_bytes: 4096, is_shuffled: false, term: 2 }
            .file([Entry::configuration(1, 1, &voters), command]);
        let lines: Vec<_> = (0..self.nodes).map(Self::alive).collect();
        let mut paths = Vec::new();
        for node in 0..self.directories {
            let path = root.join(format!("node-{node}"));
            fs::create_dir_all(path.join("serf"))?;
            fs::write(path.join("node-id"), id(node))?;
            // An agent records itself first.
            let (before, from_own) = lines.split_at(node);
            let snapshot = [from_own.concat(), before.concat(), "clock: 7\n".into()].concat();
            fs::write(path.join("serf/local.snapshot"), snapshot)?;
            if node < self.servers {
                fs::create_dir_all(path.join("raft"))?;
                fs::write(path.join("raft/raft.db"), &log)?;
                fs::write(path.join("raft/peers.info"), "")?;
            }
            paths.push(path);
        }
        Ok(paths)
    }

    /// Returns the line with which a snapshot records a node.
    #[must_use]
    pub fn alive(node: usize) -> String {
        format!("alive: node-{node} {}:8301\n", Self::host(node))
    }

    fn host(node: usize) -> String {
        format!("10.1.{}.{}", node / 250, node % 250 + 1)
    }
}
