//! Finds the faults that only a comparison can show: of the files of a pool, or of the files and the running agents.

use std::collections::{HashMap, HashSet};

use agent_client::gossip::Client;
use serfsnap_files::layout;
use serfsnap_files::output::escape::shown_name;
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::clock::Clock;
use snapshot_format::Addr;

use crate::diagnosis::fault::{
    Fault, Kind, in_sentence, last_at, own_address, prune, recorded_last, set_clock,
};
use crate::diagnosis::pool::Pool;
use crate::diagnosis::probe::{self, Answer, Answers};
use crate::diagnosis::raft_data::data_directory;
use crate::fleet::advertised::Advertised;
use crate::fleet::agents::{Agent, Image};
use crate::fleet::contacts::Reused;
use crate::fleet::nodes::{Bits, Nodes};

/// A clock that is far ahead of the other agents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outlier {
    pub agent: usize,
    pub clock: Clock,
    pub time: u64,
    pub median: u64,
}

/// The results of the comparison from which faults are derived.
pub(crate) struct Evidence<'a> {
    pub agents: &'a [Agent],
    pub nodes: &'a Nodes,
    pub outliers: &'a [Outlier],
    pub clones: &'a [Vec<usize>],
    pub(crate) reused: &'a [Reused],
    /// Pairs of an agent and another node at its address, sorted by agent.
    pub(crate) aliases: &'a [(usize, usize)],
    /// Sorted by address.
    pub(crate) advertised: &'a [Advertised<'a>],
    /// The pool, which decides the names of settings.
    pub pool: &'a Pool,
    pub probed: &'a [Probed],
    /// The agents that answer at the addresses. They count more than the files.
    pub answers: &'a Answers,
    pub answered: &'a [Answered],
}

/// Maximum number of commands in one fix; a fault in more files needs a loop anyway.
const MAX_COMMANDS: usize = 20;

impl Evidence<'_> {
    /// Returns all faults, most urgent first.
    pub(super) fn faults(&self) -> Vec<Fault> {
        let of_files = self.agents.iter().flat_map(|agent| agent.faults.clone());
        let clocks = self.outliers.iter().map(|outlier| self.clock(outlier));
        // Several backups of one agent's file are not clones.
        let has_names = |clones: &&Vec<usize>| {
            let node = |at: &usize| &self.agents[*at].node;
            clones.iter().any(|at| node(at) != node(&clones[0]))
        };
        let clones = self.clones.iter().filter(has_names).map(|clones| self.clone_of_disk(clones));
        let is_open = |reused: &&Reused| {
            self.answers.agent_at(self.nodes.addr(reused.node)).is_none()
                && !self.is_advertised(reused.node)
        };
        let reused = self.reused.iter().filter(is_open).map(
            |&Reused { node, now, ref known_by, is_foreign }| {
                self.replaced(node, &self.agents[now].name, known_by, is_foreign)
            },
        );
        let answered = self.answered.iter().filter(|answered| !self.is_advertised(answered.node));
        let answered = answered.map(|answered| {
            self.replaced(answered.node, &answered.now, &answered.known_by, answered.is_foreign)
        });
        let advertised =
            self.advertised.iter().map(|advertised| self.advertise_address(advertised));
        advertised
            .chain(of_files)
            .chain(clocks)
            .chain(clones)
            .chain(self.wrong_key())
            .chain(answered)
            .chain(reused)
            .chain(self.own_addresses())
            .chain(self.same_addresses())
            .collect()
    }

    /// Returns whether a node is at an address that several agents advertise. Then it is not outdated.
    fn is_advertised(&self, node: usize) -> bool {
        self.advertised.binary_search_by_key(&self.nodes.addr(node), |it| it.addr).is_ok()
    }

    fn advertise_address(&self, advertised: &Advertised<'_>) -> Fault {
        let setting = match self.pool {
            Pool::Nomad => "serf in the block advertise",
            Pool::Wan => "advertise_addr_wan",
            Pool::Serf => "advertise",
            Pool::Lan | Pool::Datacenter(_) | Pool::Segment(_) => "advertise_addr",
        };
        let (names, addr) =
            (in_sentence(advertised.nodes.iter().copied()), shown_name(advertised.addr));
        if let Some(successor) = advertised.successor {
            return Fault {
                kind: Kind::SameAddress,
                text: format!(
                    "{names} advertise {addr}, but only {} has peers there: leave out the file of the replaced machine, or, if \
                     both exist, set {setting} to each machine's own address and restart them",
                    shown_name(successor)
                ),
                fix: None,
            };
        }
        Fault {
            kind: Kind::AdvertiseAddress,
            text: format!(
                "the advertise address is wrong: {names} advertise {addr}, so they cannot reach each other; set \
                 {setting} to each machine's own address and restart them, or leave out the files of replaced machines"
            ),
            fix: None,
        }
    }

    fn wrong_key(&self) -> Option<Fault> {
        let refusing = self.probed.iter().filter(|node| node.answer.has_other_key());
        let names: Vec<_> = refusing.map(|node| node.name.as_slice()).collect();
        (!names.is_empty()).then(|| Fault {
            kind: Kind::WrongKey,
            text: format!(
                "no key fits at {}: agents with this keyring cannot gossip there; give all agents the same keyring, or \
                 correct --keyring and --label",
                in_sentence(names.into_iter())
            ),
            fix: None,
        })
    }

    /// Reports agents that know other names at their own address, such as their old names.
    fn own_addresses(&self) -> impl Iterator<Item = Fault> {
        self.aliases.chunk_by(|one, other| one.0 == other.0).filter_map(|aliases| {
            let agent = &self.agents[aliases[0].0];
            let numbers = aliases.iter().map(|(_, node)| *node);
            let numbers =
                numbers.filter(|node| agent.alive.has(*node) && !self.is_advertised(*node));
            let mut names: Vec<_> = numbers.map(|node| self.nodes.name(node).to_vec()).collect();
            names.sort_unstable();
            own_address(
                agent.argument(),
                (&agent.name, agent.addr.as_deref()?),
                &names,
                names.len(),
            )
        })
    }

    fn clock(&self, outlier: &Outlier) -> Fault {
        let agent = &self.agents[outlier.agent];
        let (name, Outlier { clock, time, median, .. }) = (shown_name(&agent.name), *outlier);
        Fault {
            kind: Kind::PoisonedClock,
            text: format!(
                "{name}: {clock} {time} is far ahead of the median {median}, so this agent ignores new events"
            ),
            fix: set_clock(agent.argument(), clock, Some(median)),
        }
    }

    fn clone_of_disk(&self, clones: &[usize]) -> Fault {
        let is_original = |agent: &&Agent| {
            agent.image.as_ref().and_then(Image::first_node) == Some(agent.node.as_slice())
        };
        let all = clones.iter().map(|at| &self.agents[*at]);
        let (originals, agents): (Vec<_>, Vec<_>) = all.partition(is_original);
        let remove = |agent: &&Agent| {
            // The image also contained the node ID of the Consul agent, which must be unique.
            let id = agent
                .path
                .parent()
                .and_then(|serf| serf.parent())
                .map(|data| data.join(layout::NODE_ID));
            let id = id.filter(|_| agent.path.ends_with(layout::LAN_SNAPSHOT));
            Command::remove([&*agent.path].into_iter().chain(id.as_deref()))
        };
        let names = in_sentence(agents.iter().map(|agent| agent.name.as_slice()));
        let (are, each) =
            if agents.len() == 1 { ("is a clone", "the") } else { ("are clones", "each") };
        let of = match originals[..] {
            [original] => shown_name(&original.name),
            _ => "one disk image".to_owned(),
        };
        // With a new id and a peer, a server would bring the log of the image into that cluster.
        let has_log = agents.iter().any(|agent| data_directory(&agent.path).is_some());
        let then = if has_log {
            "and ask `serfsnap doctor`, because it may have copied Raft data, too"
        } else {
            "remove its copied files, and start it with the address of a peer"
        };
        Fault {
            kind: Kind::Clones,
            text: format!(
                "{names} {are} of {of}: their files begin with the same lines; stop {each} clone, {then}"
            ),
            fix: joined(agents.iter().map(remove)).filter(|_| !has_log),
        }
    }

    /// Reports a node whose address now belongs to another agent.
    fn replaced(&self, node: usize, now: &[u8], known_by: &[usize], is_foreign: bool) -> Fault {
        let old = self.nodes.name(node);
        let who = in_sentence(known_by.iter().map(|at| self.agents[*at].name.as_slice()));
        let know = if known_by.len() == 1 { "knows" } else { "know" };
        let (addr, now) = (shown_name(self.nodes.addr(node)), shown_name(now));
        let foreign =
            if is_foreign { ", possibly of another cluster: do not join them" } else { "" };
        let commands =
            known_by.iter().map(|at| prune(self.agents[*at].argument(), [old].into_iter()));
        Fault {
            kind: Kind::ForeignAddress,
            text: format!(
                "{who} {know} {} at {addr}, but the agent there is {now} now{foreign}",
                shown_name(old)
            ),
            fix: joined(commands),
        }
    }

    /// Returns nodes that share an address, if neither a file nor an answer shows which agent has it.
    fn same_addresses(&self) -> Vec<Fault> {
        let has_file: HashSet<&[u8]> =
            self.agents.iter().filter_map(|agent| agent.addr.as_deref()).collect();
        let mut present = Bits::new(self.nodes.len());
        for agent in self.agents {
            agent.alive.iter().for_each(|number| _ = present.add(number));
        }
        let mut by_addr: HashMap<&[u8], Vec<usize>> = HashMap::new();
        for number in (0..self.nodes.len()).filter(|number| present.has(*number)) {
            by_addr.entry(self.nodes.addr(number)).or_default().push(number);
        }
        let is_known =
            |addr: &[u8]| has_file.contains(addr) || self.answers.agent_at(addr).is_some();
        by_addr.retain(|addr, numbers| numbers.len() > 1 && !is_known(addr));
        let mut same: Vec<_> = by_addr.into_iter().collect();
        same.sort_unstable();
        same.iter()
            .take(MAX_COMMANDS)
            .map(|(addr, numbers)| self.same_address(addr, numbers))
            .collect()
    }

    fn same_address(&self, addr: &[u8], numbers: &[usize]) -> Fault {
        let mut names: Vec<_> = numbers.iter().map(|number| self.nodes.name(*number)).collect();
        names.sort_unstable();
        let holds_all = |agent: &&Agent| agent.alive.common(numbers).len() == numbers.len();
        // In a file with all of them, the last record is the current one.
        let last = self
            .agents
            .iter()
            .find(holds_all)
            .map(|agent| last_at(agent.argument(), &[addr]))
            .transpose();
        let last = last.as_ref().map(|last| last.as_ref()?.get(addr).map(Vec::as_slice));
        let who = recorded_last(last);
        Fault {
            kind: Kind::SameAddress,
            text: format!(
                "{} have the same address {}{who}",
                in_sentence(names.into_iter()),
                shown_name(addr)
            ),
            fix: last.ok().flatten().and_then(|last| self.prune_all_but(last, numbers)),
        }
    }

    /// Returns the commands that remove these nodes from all files, except for the one with this name.
    fn prune_all_but(&self, kept: &[u8], numbers: &[usize]) -> Option<Command> {
        joined(self.agents.iter().filter_map(|agent| {
            let there = agent.alive.common(numbers).into_iter();
            let mut old =
                there.map(|number| self.nodes.name(number)).filter(|name| *name != kept).peekable();
            old.peek()?;
            Some(prune(agent.argument(), old))
        }))
    }
}

/// Joins commands into one line; `None` if one of them cannot be written for a shell.
fn joined(commands: impl Iterator<Item = Option<Command>>) -> Option<Command> {
    Command::all(commands.take(MAX_COMMANDS))
}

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
    let foreign: HashSet<_> = reused.iter().filter(|it| it.is_foreign).map(|it| it.node).collect();
    for answered in &mut all {
        answered.is_foreign = !names.contains(&*answered.now) || foreign.contains(&answered.node);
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
