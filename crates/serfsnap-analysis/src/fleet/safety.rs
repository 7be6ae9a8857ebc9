//! Decides whether the agents of a pool may be told to find each other.
//!
//! | the files show | advice |
//! |---|---|
//! | an [`Obstacle`] | no join, no `revive` and no start order |
//! | a pool without Raft, or only clients outside one island | the plain advice |
//! | anything else | the advice with its [condition](cluster_guard::Pool::join_condition) |

use std::collections::{BTreeMap, HashSet};
use std::path::PathBuf;

use cluster_recovery::{Facts, Plan, read};
use serfsnap_files::output::escape::{shown, shown_name};
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::shell::{Command, Sentence};
use serfsnap_files::{archive, tree};

use crate::diagnosis::pool::Pool;
use crate::diagnosis::raft_data::{data_directory, doctor_command, is_of_client};
use crate::fleet::advertised::Advertised;
use crate::fleet::agents::Agent;
use crate::fleet::graph::Islands;
use crate::fleet::nodes::{Bits, Nodes};
use crate::fleet::pools::area;

/// Why contact between the agents would do harm, or would not help.
pub enum Obstacle {
    /// The logs of Raft beside the files may not be of one history: why, and the command that shows the sides.
    SeparateRaft(String, Command),
    /// Agents at different addresses have this name. When they meet, they exit.
    SameName(Vec<u8>),
    /// Several agents advertise one address, such as 172.17.0.1, so a join would reach only the agent itself.
    WrongAddress,
}

impl Obstacle {
    /// Returns the most serious obstacle. The agents are sorted by name.
    pub(crate) fn find(pool: &Pool, agents: &[Agent], shared: &[Advertised<'_>]) -> Option<Self> {
        let are_clones =
            |pair: &&[Agent]| pair[0].node == pair[1].node && pair[0].addr != pair[1].addr;
        let has_wrong_address = shared.iter().any(|shared| shared.successor.is_none());
        separate_raft(pool, agents)
            .or_else(|| Some(Self::SameName(agents.windows(2).find(are_clones)?[0].node.clone())))
            .or(has_wrong_address.then_some(Self::WrongAddress))
    }

    /// Returns the word in JSON.
    pub(crate) const fn as_str(&self) -> &'static str {
        match self {
            Self::SeparateRaft(..) => "separate-raft",
            Self::SameName(_) => "same-name",
            Self::WrongAddress => "advertise-address",
        }
    }

    pub(crate) fn sentence(&self) -> Sentence {
        match self {
            Self::SeparateRaft(why, doctor) => Sentence::new(
                format!("Do not join these agents, and start none, or one side can lose its data: {why}. "),
                doctor.clone(),
                " shows the sides, once the servers are stopped.",
            ),
            Self::SameName(name) => format!(
                "Agents at different addresses have the name {}, and can exit when they meet, so no join is \
                 suggested. Rename them first, or leave out the old files of an agent that has moved.",
                shown_name(name)
            )
            .into(),
            Self::WrongAddress => {
                "No start order or edit will help until the advertise address is corrected.".to_owned().into()
            }
        }
    }
}

/// Returns whether all agents outside one island are clients, and know no further node, which could be a server.
pub(crate) fn adds_only_clients(agents: &[Agent], islands: &Islands, nodes: &Nodes) -> bool {
    if islands.len() < 2 {
        return false;
    }
    let has_server =
        |island: &&Vec<usize>| island.iter().any(|at| !is_of_client(&agents[*at].path));
    let mut with_servers = islands.members.iter().filter(has_server);
    let largest = || islands.members.iter().max_by_key(|island| island.len());
    let Some(main) = with_servers.next().or_else(largest).filter(|_| with_servers.next().is_none())
    else {
        return false;
    };
    let mut known = Bits::new(nodes.len());
    main.iter().flat_map(|at| agents[*at].alive.iter()).for_each(|node| _ = known.add(node));
    let given: HashSet<_> = agents.iter().map(|agent| agent.node.as_slice()).collect();
    let mut all = agents.iter().flat_map(|agent| agent.alive.iter());
    all.all(|node| known.has(node) || given.contains(nodes.name(node)))
}

/// Compares the logs of each datacenter or region as `doctor` does.
fn separate_raft(pool: &Pool, agents: &[Agent]) -> Option<Obstacle> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for agent in agents {
        let Some(directory) = data_directory(&agent.path) else { continue };
        groups.entry(area(pool, agent)).or_default().push((agent, directory));
    }
    groups.values().filter(|servers| servers.len() > 1).find_map(|servers| {
        let all = read_logs(servers);
        let why =
            Plan::fork(&all.iter().map(|(name, facts)| (&**name, facts)).collect::<Vec<_>>())?;
        let doctor = doctor_command(servers.iter().map(|(agent, _)| agent.path.as_path()))?;
        Some(Obstacle::SeparateRaft(shown(why.as_bytes()), doctor))
    })
}

/// Returns the names and facts of the servers whose directories can be read, and reports the first error.
///
/// The advice then has its condition, as it has without any log.
fn read_logs(servers: &[(&Agent, PathBuf)]) -> Vec<(String, Facts)> {
    // So far, only the snapshots of an archive were unpacked.
    let loaded = servers.iter().try_for_each(|(_, path)| archive::load_directories(path).map(drop));
    let (mut all, mut problem) = (Vec::new(), loaded.err().map(|failure| failure.to_string()));
    for (agent, path) in servers {
        match read::directory_in(tree::of(path), path, None) {
            Ok(facts) => all.push((String::from_utf8_lossy(&agent.name).into_owned(), facts)),
            Err(error) => _ = problem.get_or_insert_with(|| shown(error.to_string().as_bytes())),
        }
    }
    if let Some(problem) = problem {
        print_error(&format_args!("warning: not all Raft data was compared: {problem}"));
    }
    all
}
