//! Finds out whether agents would form one cluster if all of them started now.
//!
//! A [`Fleet`] is all agents whose files were given. It has a [`Comparison`] for each gossip pool. These are the steps:
//!
//! | module | step |
//! |---|---|
//! | `paths`, `read` | find the files, and read them in parallel; `nodes` numbers the nodes in them |
//! | `agents`, `advertised` | decide who the agent of each file is, and which agents share an address |
//! | `pools` | group the agents by pool |
//! | `comparison` | run the next four steps for one pool |
//! | `places`, `contacts`, `graph` | draw an edge from each agent to those that it would dial, and find the islands |
//! | `safety` | decide whether the islands may be connected |
//! | `hints` | find the addresses that would connect the islands, and a start order |
//! | `faults`, `findings` | say what else is wrong |
//! | `pools` | merge the start orders of all pools |
//! | `sentences`, `json` | put the result into words |
//!
//! | word | meaning |
//! |---|---|
//! | node | a name with an address, as a file lists it; it may be outdated |
//! | agent | the owner of one of the given files |
//! | island | agents that all reach each other: a strongly connected component of the graph |
//! | sink | an island that knows no other. It cannot join anything, so two sinks are a split in any start order |
//! | hint | an address that an agent must learn, by `revive` or by a join |
//! | fault | something that harms the cluster whatever the verdict is, such as a poisoned clock; it needs action |
//! | finding | a remark about a given file, such as that it is unreadable or that its agent left |

mod advertised;
mod agents;
pub mod comparison;
mod contacts;
pub mod faults;
pub mod findings;
mod graph;
mod hints;
pub mod json;
pub mod nodes;
mod paths;
mod places;
mod pools;
mod read;
mod safety;
pub mod sentences;

pub(crate) use self::agents::{Ending, Evidence, weigh};
pub use self::comparison::{Assumptions, Comparison, Connectivity};
pub(crate) use self::contacts::reach;
pub(crate) use self::nodes::{Ids, NodeInterner};
pub(crate) use self::read::map_in_parallel;
pub use self::sentences::{
    advice, caution, finds, gaps, headline, join_command, not_checked, revive_command, sentence,
    verdict,
};

use std::collections::HashSet;
use std::ffi::OsString;

use agent_client::gossip::Client;
use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::count;
use serfsnap_files::shell::Command;

use self::agents::agents;
use self::faults::probe_peers;
use self::findings::{Finding, Kind};
use self::paths::Sources;
use self::pools::{StartOrder, area, group, start_order};
use self::safety::Obstacle;
use crate::diagnosis::fault::Fault;
use crate::diagnosis::owner::SharedByPool;
use crate::diagnosis::raft_data::doctor_commands;

/// The result for a fleet, with at least one pool.
pub struct Fleet {
    pub pools: Vec<Comparison>,
    pub start_order: StartOrder,
    /// Findings about files that belong to no pool.
    pub findings: Vec<Finding>,
    /// Number of backups, locks and temporary files.
    pub skipped: u64,
    /// Number of other files in the directories that are no snapshots.
    pub others: u64,
}

impl Fleet {
    /// Reads and compares all files that the arguments name.
    pub fn read(paths: &[OsString], assumptions: Assumptions) -> Result<Self, Failure> {
        Self::read_and_probe(paths, assumptions, None)
    }

    /// Reads and compares all files, and with a client also asks which agents answer.
    pub fn read_and_probe(
        paths: &[OsString],
        assumptions: Assumptions,
        client: Option<&Client>,
    ) -> Result<Self, Failure> {
        let sources = Sources::new(paths);
        let shared = SharedByPool::new(sources.files.iter().map(|source| source.path.as_path()));
        let readings =
            read::read(&sources.files, &shared, assumptions.rules, assumptions.with_failed);
        let others = readings.files.iter().filter(|file| file.is_none()).count() as u64;
        let mut findings = findings::of_paths(&sources);
        let nodes = &readings.nodes;
        let agents = agents(&sources.files, &shared, readings.files, nodes, &mut findings);
        findings::sort(&mut findings);
        if agents.is_empty() {
            return Err(no_agents(&findings, others + sources.skipped));
        }
        let answers = client.map(|client| probe_peers(client, &agents, nodes));
        let mut pools = Vec::new();
        for (pool, agents) in group(agents, nodes) {
            let paths: HashSet<_> = agents.iter().map(|agent| &agent.path).collect();
            let of_pool = |finding: &mut Finding| paths.contains(&finding.path);
            let own = findings.extract_if(.., of_pool).collect();
            pools.push(Comparison::new(pool, agents, nodes, assumptions, own, answers.as_ref()));
        }
        Ok(Self {
            start_order: start_order(&pools),
            pools,
            findings,
            skipped: sources.skipped,
            others,
        })
    }

    /// Returns the worst verdict of all pools.
    pub fn verdict(&self) -> Connectivity {
        self.pools.iter().map(Comparison::verdict).max().unwrap_or(Connectivity::Whole)
    }

    /// Returns whether a start could do harm in any pool. The pools share agents, so they then have no common order.
    pub fn forbids_start(&self) -> bool {
        let mut obstacles = self.pools.iter().filter_map(|pool| pool.obstacle.as_ref());
        obstacles.any(|obstacle| !matches!(obstacle, Obstacle::WrongAddress))
    }

    pub fn faults(&self) -> impl Iterator<Item = &Fault> {
        self.pools.iter().flat_map(|pool| &pool.faults)
    }

    /// Returns the findings of all pools, most serious first.
    pub fn findings(&self) -> Vec<&Finding> {
        let of_pools = self.pools.iter().flat_map(|pool| &pool.findings);
        let mut all: Vec<_> = self.findings.iter().chain(of_pools).collect();
        all.sort_by(|a, b| (a.kind, &a.path).cmp(&(b.kind, &b.path)));
        all
    }

    /// Returns whether a file was left out because it could not be read or its owner is unknown.
    pub fn is_partial(&self) -> bool {
        self.left_out() > 0
    }

    /// Returns the number of files that could not be read or whose owner is unknown.
    pub fn left_out(&self) -> usize {
        let is_missing = |kind| matches!(kind, Kind::Unreadable | Kind::UnknownOwner);
        self.findings.iter().filter(|finding| is_missing(finding.kind)).count()
    }

    /// Returns the commands that judge the Raft data beside the files: one for each product and datacenter or region.
    pub fn doctor_commands(&self) -> Vec<Command> {
        let agents = self.pools.iter().flat_map(|comparison| {
            comparison
                .agents
                .iter()
                .map(|agent| (agent.path.as_path(), area(&comparison.pool, agent)))
        });
        let left_out = self.findings.iter().map(|finding| (finding.path.as_path(), None));
        doctor_commands(agents.chain(left_out))
    }

    pub fn files(&self) -> usize {
        self.pools.iter().map(|pool| pool.agents.len()).sum()
    }

    pub fn nodes(&self) -> u64 {
        self.pools.iter().map(|pool| pool.nodes).sum()
    }
}

/// Returns the error for a fleet without any agent.
fn no_agents(findings: &[Finding], others: u64) -> Failure {
    match findings.first() {
        Some(finding) if finding.kind == Kind::UnknownOwner => {
            let path = serfsnap_files::output::escape::shown_path(&finding.path);
            Failure::new(format!("{path}: {}", finding.text))
        }
        Some(finding) => Failure::new(finding.text.to_string()),
        None if others > 0 => Failure::new(format!(
            "no snapshots found in {}; backups, locks and temporary files are not read",
            count(others, "file")
        )),
        None => Failure::new("no files found; name snapshots, or directories with snapshots"),
    }
}

#[cfg(test)]
mod tests;
