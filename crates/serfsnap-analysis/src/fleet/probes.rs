//! Asks which agents answer at the addresses in the files of a fleet.

use std::collections::{HashMap, HashSet};

use agent_client::gossip::Client;
use snapshot_format::Addr;

use crate::diagnosis::probe::{self, Answer, Answers};
use crate::fleet::agent::Agent;
use crate::fleet::contacts::Reused;
use crate::fleet::ids::Bits;
use crate::fleet::nodes::Nodes;

/// A node of the files and what answers at its address.
pub struct Probed {
    pub name: Vec<u8>,
    pub addr: Vec<u8>,
    pub answer: Answer,
}

/// A node at whose address an agent with another name answers.
pub(crate) struct Answered {
    /// The number of the node.
    pub node: usize,
    /// The name of the agent that answers.
    pub now: Vec<u8>,
    /// The agents that know the node at this address.
    pub(crate) known_by: Vec<usize>,
    /// Whether the agent that answers may be in another cluster, so that no join may be suggested.
    pub(crate) is_foreign: bool,
}

/// Asks at the address of each node that an agent has in its file, except for itself.
pub fn probe_peers(client: &Client, agents: &[Agent], nodes: &Nodes) -> Answers {
    let peers = known_by_any(agents, nodes);
    probe::probe(client, peers.filter_map(|number| Addr::new(nodes.addr(number)).ok()))
}

/// Returns the answers for the agents of one pool, by name.
pub fn probed_nodes(agents: &[Agent], nodes: &Nodes, answers: &Answers) -> Vec<Probed> {
    let probed = known_by_any(agents, nodes).filter_map(|number| {
        let (name, addr) = (nodes.name(number).to_vec(), nodes.addr(number).to_vec());
        let answer = answers.of(&addr)?.clone();
        Some(Probed { name, addr, answer })
    });
    let mut all: Vec<_> = probed.collect();
    all.sort_unstable_by(|one, other| (&one.name, &one.addr).cmp(&(&other.name, &other.addr)));
    all
}

/// Returns the nodes at whose addresses agents with other names answer, by name.
pub(crate) fn answered_nodes(
    agents: &[Agent],
    nodes: &Nodes,
    answers: &Answers,
    reused: &[Reused],
) -> Vec<Answered> {
    let other = |number: &usize| {
        let now = answers.agent_at(nodes.addr(*number))?;
        (now != nodes.name(*number)).then_some(now)
    };
    let mut found: HashMap<usize, Answered> = HashMap::new();
    for node in known_by_any(agents, nodes) {
        if let Some(now) = other(&node) {
            let (now, known_by) = (now.to_vec(), Vec::new());
            found.insert(node, Answered { node, now, known_by, is_foreign: false });
        }
    }
    if found.is_empty() {
        return Vec::new();
    }
    for (at, agent) in agents.iter().enumerate() {
        for number in known(agent, nodes) {
            if let Some(answered) = found.get_mut(&number) {
                answered.known_by.push(at);
            }
        }
    }
    let names: HashSet<&[u8]> = (0..nodes.len()).map(|number| nodes.name(number)).collect();
    let mut all: Vec<_> = found.into_values().collect();
    for answered in &mut all {
        let is_reused = |reused: &Reused| reused.node == answered.node && reused.is_foreign;
        answered.is_foreign = !names.contains(&*answered.now) || reused.iter().any(is_reused);
    }
    all.sort_unstable_by_key(|answered| (nodes.name(answered.node), nodes.addr(answered.node)));
    all
}

/// Returns the numbers of all nodes that agents know besides themselves.
fn known_by_any(agents: &[Agent], nodes: &Nodes) -> impl Iterator<Item = usize> {
    let mut present = Bits::new(nodes.len());
    for agent in agents {
        known(agent, nodes).for_each(|number| _ = present.add(number));
    }
    (0..nodes.len()).filter(move |number| present.has(*number))
}

/// Returns the numbers of the nodes that an agent knows besides itself.
fn known<'a>(agent: &'a Agent, nodes: &'a Nodes) -> impl Iterator<Item = usize> {
    let ids = agent.alive.iter().chain(agent.failed.iter());
    ids.filter(|number| nodes.name(*number) != agent.node)
}
