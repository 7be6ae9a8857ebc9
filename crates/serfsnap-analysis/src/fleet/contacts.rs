//! Builds the graph of contacts: an edge leads from each agent to the agents at the addresses that it would contact.

use std::collections::HashMap;
use std::path::PathBuf;

use cluster_recovery::Product;
use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::snapshot::rules::{Reader, policy};
use snapshot_engine::{Clocks, State, Verdict};
use snapshot_format::{Addr, Name, Record};

use crate::diagnosis::owner::{By, Owner, is_same_node};
use crate::diagnosis::peers::Dialling;
use crate::diagnosis::pool::Pool;
use crate::fleet::agents::Agent;
use crate::fleet::graph::{Graph, root, unite};
use crate::fleet::nodes::{Ids, NodeInterner, Nodes};
use crate::fleet::places::Places;

/// The graph, and the addresses that now belong to other agents.
pub(crate) struct Contacts {
    pub graph: Graph,
    pub(crate) reused: Vec<Reused>,
    /// Pairs of an agent and a node with another name that it knows at its own address.
    pub(crate) aliases: Vec<(usize, usize)>,
}

/// A node that agents know at an address which now belongs to another agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reused {
    /// The number of the node.
    pub node: usize,
    /// The agent that has the address now.
    pub now: usize,
    /// The agents that know the node at this address.
    pub(crate) known_by: Vec<usize>,
    /// Whether they may be in different clusters: no file shows a connection, so no join may be suggested.
    pub(crate) is_foreign: bool,
}

pub(crate) fn contacts(agents: &[Agent], nodes: &Nodes, pool: &Pool, reader: Reader) -> Contacts {
    connect(agents, nodes, pool, reader, |agent| agent.dialled.as_ref().unwrap_or(&agent.alive))
}

/// Returns the graph once nothing blocks an agent from the nodes of its file: agents that left have
/// `rejoin_after_leave`, and misread files are repaired. Returns `None` if no such agent has a contact then.
pub(crate) fn unblocked(
    agents: &[Agent],
    nodes: &Nodes,
    pool: &Pool,
    reader: Reader,
) -> Option<Graph> {
    let is_blocked = |at: &usize| agents[*at].rejoining.is_some() || agents[*at].dialled.is_some();
    let mut blocked = (0..agents.len()).filter(is_blocked).peekable();
    blocked.peek()?;
    let Contacts { graph, .. } = connect(agents, nodes, pool, reader, |agent| {
        agent.rejoining.as_ref().unwrap_or(&agent.alive)
    });
    blocked.any(|at| graph.successors(at).next().is_some()).then_some(graph)
}

fn connect(
    agents: &[Agent],
    nodes: &Nodes,
    pool: &Pool,
    reader: Reader,
    alive: fn(&Agent) -> &Ids,
) -> Contacts {
    let mut aliases = Vec::new();
    let places = Places::new(agents, nodes, reader);
    let mut clusters = None;
    let mut reused: HashMap<(usize, usize), Reused> = HashMap::new();
    let mut rows = Vec::with_capacity(agents.len());
    for (at, agent) in agents.iter().enumerate() {
        let mut row = Vec::new();
        let (name, addr) = (agent.node.clone(), agent.addr.clone());
        let owner =
            Owner { name, by: By::Path, addr, former: None, newcomer: None, is_guess: false };
        let dialling = Dialling::new(reader, &owner, pool);
        for number in alive(agent).iter().chain(agent.failed.iter()) {
            let Some(place) = places.of(number, &dialling) else { continue };
            // An agent skips itself, by name and by address.
            if places.is_own(place, at) {
                if !place.has_name {
                    aliases.push((at, number));
                }
                continue;
            }
            let found = places.agents(place);
            if !place.is_renamed {
                row.extend_from_slice(found);
                continue;
            }
            if nodes.name(number) == agent.node {
                continue;
            }
            let clusters = clusters.get_or_insert_with(|| Clusters::new(agents, nodes));
            for other in found {
                let now = *other as usize;
                let is_same_cluster = clusters.share(at, now);
                if is_same_cluster {
                    row.push(*other);
                }
                if !is_same_node(nodes.name(number), &agents[now].node) {
                    let new =
                        || Reused { node: number, now, known_by: Vec::new(), is_foreign: false };
                    let reused = reused.entry((number, now)).or_insert_with(new);
                    reused.known_by.push(at);
                    reused.is_foreign |= !is_same_cluster;
                }
            }
        }
        rows.push(Ids::new(row));
    }
    let mut reused: Vec<_> = reused.into_values().collect();
    // Node numbers depend on which file was read first, so the output is sorted by name.
    let key = |reused: &Reused| (nodes.name(reused.node), nodes.addr(reused.node), reused.now);
    reused.sort_unstable_by(|one, other| key(one).cmp(&key(other)));
    Contacts { graph: Graph::new(rows), reused, aliases }
}

/// The clusters that the files show: agents that know each other by name, directly or through others.
struct Clusters(Vec<usize>);

impl Clusters {
    fn new(agents: &[Agent], nodes: &Nodes) -> Self {
        let mut by_name: HashMap<&[u8], Vec<usize>> = HashMap::new();
        for (at, agent) in agents.iter().enumerate() {
            for name in [&agent.node].into_iter().chain(&agent.old_name) {
                by_name.entry(name).or_default().push(at);
            }
        }
        let mut parents: Vec<usize> = (0..agents.len()).collect();
        for (at, agent) in agents.iter().enumerate() {
            for number in agent.alive.iter().chain(agent.failed.iter()) {
                let Some(named) = by_name.get_mut(nodes.name(number)) else { continue };
                for other in &*named {
                    unite(&mut parents, at, *other);
                }
                // They are in one cluster now, so the first stands for all.
                named.truncate(1);
            }
        }
        for at in 0..parents.len() {
            parents[at] = root(&mut parents, at);
        }
        Self(parents)
    }

    fn share(&self, one: usize, other: usize) -> bool {
        self.0[one] == self.0[other]
    }
}

/// Returns for each agent the agents that it would reach when it starts.
pub(crate) fn reach(product: Product, given: &[cluster_recovery::Contacts<'_>]) -> Vec<Vec<usize>> {
    let reader = if product == Product::Nomad { Reader::Nomad } else { Reader::Consul };
    let interner = NodeInterner::default();
    let agent = |given: &cluster_recovery::Contacts<'_>| {
        let mut state = State::new(&policy(false), random_seed());
        for node in &given.nodes {
            if let (Ok(name), Ok(addr)) =
                (Name::new(node.name.as_bytes()), Addr::new(node.address.as_bytes()))
            {
                state.apply(&Record::Alive { name, addr });
            }
        }
        Agent {
            name: given.name.into(),
            node: given.name.into(),
            by: By::Argument,
            path: PathBuf::new(),
            pool: None,
            addr: given.address.map(Vec::from),
            former: None,
            alive: interner.alive(&state),
            dialled: None,
            failed: Ids::new(Vec::new()),
            rejoining: None,
            has_removed_nodes: false,
            newcomer: None,
            old_name: None,
            clocks: Clocks::default(),
            verdict: Verdict::Clean,
            image: None,
            left_at: None,
            faults: Vec::new(),
            is_regular: false,
            cluster: None,
        }
    };
    let agents: Vec<_> = given.iter().map(agent).collect();
    let graph = contacts(&agents, &interner.finish(), &Pool::Serf.or_of(reader), reader).graph;
    (0..agents.len()).map(|agent| graph.successors(agent).collect()).collect()
}
