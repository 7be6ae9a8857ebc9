//! A plan under construction.
//!
//! The stages of a plan use these words:
//!
//! | word | meaning |
//! |---|---|
//! | `at` | the index of an agent in [`Draft::agents`], which is sorted |
//! | number | the index of an agent in the given facts, which the finished plan uses |
//! | fresh | a server whose log ends at the newest entry of all logs |
//! | stale | a server whose log ends before that entry |
//! | holder | the agent that has the id of a server of Raft, and will start with a log |
//! | salvaged | a server whose log is damaged, and whose snapshot stands in for it |
//! | emptied | a server that starts with an empty log, and takes the data of the leader |
//! | title | the node name of an agent, or else its label |

use std::collections::BTreeSet;

use super::kept::Lowering;
use super::{Action, Cause, Choices, Circumstances, Kind, Plan, Refusal, Restored, Step, Turn};
use crate::details::Emptied;
use crate::facts::{Config, Facts, Gossip, Node, Product, Raft, at_host_of, host_of};
use crate::log::{Log, Server};

/// The maximum number of names in a sentence.
const MAX_NAMES: usize = 7;

/// Servers, each by its place in the draft.
pub(super) type Group = BTreeSet<usize>;

/// The agents as the steps so far leave them.
pub(super) struct Draft<'a> {
    pub(super) product: Product,
    pub(super) agents: Vec<Agent<'a>>,
    pub(super) circumstances: Circumstances<'a>,
    pub(super) choices: Choices,
    /// The plan whose outcome is judged, if this is the second judgement.
    pub(super) first: Option<&'a FirstJudgement>,
    /// What the servers keep, if their terms have begun again. This draft then ends, and a second one goes on.
    pub(super) lowering: Option<Lowering>,
    /// That decision, in the second draft.
    pub(super) lowered: Option<&'a Lowering>,
    pub(super) plan: Plan,
}

/// What the second judgement takes over from the plan whose outcome it judges, because no file shows it.
pub(super) struct FirstJudgement {
    /// What that plan has found of each agent, by number.
    pub(super) agents: Vec<Judged>,
    /// The ids of the servers that the operator has given up.
    pub(super) lost_ids: BTreeSet<String>,
    pub(super) restored: Option<Restored>,
}

/// What the first judgement has found of an agent. The fields are those of [`Agent`], apart from the last.
pub(super) struct Judged {
    pub(super) name: Option<String>,
    pub(super) rpc: Option<String>,
    pub(super) gossip: Option<String>,
    pub(super) waits: bool,
    /// The servers of Raft that the agent was taken for. Only the map may have shown that.
    pub(super) servers: Vec<Server>,
}

#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "each is the result of another stage")]
pub(super) struct Agent<'a> {
    /// Its place among the given facts.
    pub(super) number: usize,
    pub(super) label: &'a str,
    pub(super) facts: &'a Facts,
    pub(super) name: Option<String>,
    pub(super) id: Option<String>,
    /// The log of a server, or else the one that its snapshot would give.
    pub(super) stored: Option<&'a Log>,
    /// The log with which it will start.
    pub(super) log: Option<&'a Log>,
    /// The RPC address with which it will start.
    pub(super) rpc: Option<String>,
    /// Whether only its gossip address suggests that the RPC address has changed.
    pub(super) is_rpc_inferred: bool,
    /// Whether one of the operator's moves has given it its addresses.
    pub(super) is_mapped: bool,
    /// The gossip address with which it will start.
    pub(super) gossip: Option<String>,
    /// Whether it starts only after an election, although it has a log.
    pub(super) waits: bool,
    /// Whether it may start before an election, although it has no log.
    pub(super) is_early: bool,
    /// Whether its `raft` moves away.
    pub(super) is_discarded: bool,
    /// The trace of the recovery that has emptied it, or of this one.
    pub(super) emptied: Option<Emptied>,
}

impl<'a> Draft<'a> {
    /// Begins a plan. `stand_ins` has, for each given agent, the log to judge in place of the one in its facts.
    pub(super) fn new(
        given: &[(&'a str, &'a Facts)],
        stand_ins: &'a [Option<Log>],
        circumstances: Circumstances<'a>,
        choices: Choices,
    ) -> Result<Self, Refusal> {
        let mut products = given.iter().filter_map(|(_, facts)| facts.product);
        let product = products
            .next()
            .ok_or_else(|| Refusal::new("no directory has files of an agent; check the paths"))?;
        if products.any(|other| other != product) {
            return Err(Refusal::new(
                "these are directories of Consul and of Nomad; judge each alone",
            ));
        }
        let mut agents: Vec<_> = given.iter().enumerate().map(Agent::new).collect();
        for (agent, log) in agents.iter_mut().zip(stand_ins) {
            agent.stored = log.as_ref().or(agent.log).filter(|_| agent.facts.is_server);
            agent.log = agent.log.and(agent.stored);
        }
        // Each machine may get the facts in another order, and must still break every tie in the same way.
        agents.sort_by_key(|agent| (&agent.facts.host, &agent.facts.directory, &agent.facts.id));
        let plan =
            Plan { product: Some(product), is_any_order: choices.any_order, ..Plan::default() };
        Ok(Self {
            product,
            agents,
            circumstances,
            choices,
            first: None,
            lowering: None,
            lowered: None,
            plan,
        })
    }

    pub(super) fn cause(&mut self, kind: Kind, text: String) {
        self.plan.causes.push(Cause { kind, text });
    }

    pub(super) fn step(&mut self, at: usize, action: Action, text: String) {
        let agent = self.agents[at].number;
        self.plan.steps.push(Step { agent, action, text, empty_log_term: None });
    }

    pub(super) fn move_away(&mut self, at: usize, file: &str) {
        let file = self.path(at, file);
        self.step(at, Action::MoveAway { file: file.clone() }, format!("Move {file} away"));
    }

    pub(super) fn copy(&mut self, at: usize, from: usize, file: &str) {
        let (file, source) = (self.path(at, file), self.path(from, file));
        let text = format!("Copy {file} from {}", self.title(from));
        self.step(at, Action::Copy { file, from: self.agents[from].number, source }, text);
    }

    /// Plans a `raft.db` that has nothing but this term.
    pub(super) fn write_empty_log(&mut self, at: usize, term: u64) {
        let file = self.path(at, "raft/raft.db");
        let text = format!("Write {file} as an empty log of term {term}");
        let (agent, action) = (self.agents[at].number, Action::Create { file });
        self.plan.steps.push(Step { agent, action, text, empty_log_term: Some(term) });
    }

    /// Lets a server start without its Raft data. Nomad's `keystore` beside it must stay.
    pub(super) fn discard_log(&mut self, at: usize) {
        (self.agents[at].log, self.agents[at].is_discarded) = (None, true);
        self.move_away(at, "raft");
    }

    /// Plans that an agent gets a new id at its next start.
    pub(super) fn renew_id(&mut self, at: usize) {
        if self.agents[at].config().is_some_and(|config| config.id.is_some()) {
            self.step(at, Action::Configure, "Give it a new node_id in its configuration".into());
        } else {
            self.move_away(at, "node-id");
        }
    }

    pub(super) fn path(&self, at: usize, file: &str) -> String {
        self.agents[at].facts.path(self.product, file)
    }

    pub(super) fn title(&self, at: usize) -> String {
        self.agents[at].title().to_owned()
    }

    /// Lists the titles of some agents for a sentence.
    pub(super) fn titles(&self, is_meant: impl Fn(&Agent<'a>) -> bool) -> String {
        listed(self.agents.iter().filter(|agent| is_meant(agent)).map(Agent::title))
    }

    /// Returns the index of each agent, by number.
    pub(super) fn places(&self) -> Vec<usize> {
        let mut places: Vec<_> = (0..self.agents.len()).collect();
        places.sort_by_key(|at| self.agents[*at].number);
        places
    }

    /// Returns the servers that will start with a log.
    pub(super) fn logs(&self) -> Vec<(usize, &'a Log)> {
        self.agents.iter().enumerate().filter_map(|(at, agent)| Some((at, agent.log?))).collect()
    }

    /// Returns the log that wins an election. The current term does not count.
    pub(super) fn newest(&self) -> Option<&'a Log> {
        self.agents.iter().filter_map(|agent| agent.log).max_by_key(|log| log.last)
    }

    /// Returns the servers with the newest log.
    pub(super) fn fresh(&self) -> Group {
        let newest = self.newest().map(|log| log.last);
        self.logs()
            .into_iter()
            .filter(|(_, log)| Some(log.last) == newest)
            .map(|(at, _)| at)
            .collect()
    }

    /// Returns the agents of [`fresh`](Self::fresh).
    pub(super) fn fresh_agents(&self) -> impl Iterator<Item = &Agent<'a>> {
        self.fresh().into_iter().map(|at| &self.agents[at])
    }

    /// Returns the servers with an older log.
    pub(super) fn stale(&self) -> Group {
        let fresh = self.fresh();
        self.logs().into_iter().map(|(at, _)| at).filter(|at| !fresh.contains(at)).collect()
    }

    /// Returns the agent that has the id of a server, and a log.
    pub(super) fn holder(&self, server: &Server) -> Option<usize> {
        self.agents.iter().position(|agent| agent.log.is_some() && agent.has_id(&server.id))
    }

    /// Returns the servers of every configuration in the facts, those of newer logs first.
    pub(super) fn ever_known(&self) -> Vec<&'a Server> {
        self.each_ever_known().collect()
    }

    /// Returns [`ever_known`](Self::ever_known) one by one. Their number is the square of that of the servers.
    fn each_ever_known(&self) -> impl Iterator<Item = &'a Server> {
        let mut logs: Vec<_> = self.agents.iter().filter_map(|agent| agent.stored).collect();
        logs.sort_by_key(|log| std::cmp::Reverse(log.last));
        logs.into_iter().flat_map(Log::ever_known)
    }

    /// Returns the RPC address that the newest log has for an agent, or that a log had before a recovery set it aside.
    pub(super) fn in_raft(&self, at: usize) -> Option<&'a str> {
        let agent = &self.agents[at];
        let known = self.each_ever_known().find(|server| agent.has_id(&server.id));
        // An agent without a log may have copied the id of a server.
        known
            .filter(|known| {
                agent.facts.is_server && (agent.log.is_some() || self.holder(known).is_none())
            })
            .map(|known| known.address.as_str())
            .or_else(|| agent.facts.details.raft.emptied.as_ref()?.address.as_deref())
            .or_else(|| self.by_kept_name(at))
    }

    /// Returns the RPC address of the server whose name an agent without a log has, as a recovery has noted it.
    ///
    /// Without that, nothing shows that the snapshot of an agent without an id has moved, and an exchange would move it back.
    fn by_kept_name(&self, at: usize) -> Option<&'a str> {
        let agent = &self.agents[at];
        let owner = agent.facts.gossip.owner.as_ref().filter(|_| agent.lacks_log())?;
        let names = &agent.facts.details.gossip.server_names;
        let known = self.each_ever_known().find(|it| names.get(&it.id) == Some(&owner.name));
        known.filter(|known| self.holder(known).is_none()).map(|known| known.address.as_str())
    }

    /// Returns the node that the gossip snapshots have at the host of an address, unless they have several.
    ///
    /// Only the hosts are compared, because Raft and gossip use different ports. Former nodes count only if no alive
    /// one is there. For example, s4 has taken over the host of s2, which has left: the answer is s4.
    pub(super) fn node_at(&self, address: &str) -> Option<&'a Node> {
        let snapshots = self.agents.iter().map(|agent| &agent.facts.gossip);
        let with_former =
            snapshots.clone().flat_map(|gossip| present(gossip).chain(&gossip.former));
        only_node_at(address, snapshots.flat_map(present))
            .or_else(|| only_node_at(address, with_former))
    }

    /// Returns the node of the server that Raft has at an address: the one there, or else the one at its new address.
    ///
    /// `own` is the agent of that server, if it is known. After an exchange of addresses, either node can be that of
    /// another server, so neither counts if [another agent claims it](Self::is_claimed).
    pub(super) fn node_of(&self, address: &str, own: Option<usize>) -> Option<&'a Node> {
        let at_old = self.node_at(address);
        if at_old.is_some_and(|node| !self.is_claimed(node, own)) {
            return at_old;
        }
        let new = self.after_move(address);
        // For example, s1 moves to the address that Raft has for s2, and the snapshots have no node at the old one of
        // s1. Nothing shows that they were written after the move, so the node at the new address may still be s2.
        if at_old.is_none() && self.each_ever_known().any(|server| server.address == new) {
            return None;
        }
        self.node_at(&new).filter(|node| !self.is_claimed(node, own))
    }

    /// Returns the new form of an address, which is the old one unless the operator has named a move.
    pub(super) fn after_move(&self, address: &str) -> String {
        (self.circumstances.moved)(address).unwrap_or_else(|| address.to_owned())
    }

    /// Returns the new address of the node with this name, which is at `address`, if a move has that name.
    pub(super) fn moved_by_name(&self, name: &str, address: &str) -> Option<String> {
        (self.circumstances.moved)(&at_host_of(address, &format!("@{name}:")))
    }

    /// Returns the address of a node after the moves.
    pub(super) fn node_after_move(&self, Node { name, address }: &Node) -> String {
        self.moved_by_name(name, address).unwrap_or_else(|| self.after_move(address))
    }

    /// Turns a name of Consul's WAN, such as `s2.dc1`, into the node name, if the given servers are of that datacenter.
    pub(super) fn without_datacenter<'n>(&self, whole: &'n str) -> &'n str {
        let is_of = |agent: &Agent<'_>, datacenter: &str| {
            let recorded = agent.facts.wan_gossip.owner.as_ref();
            let recorded = recorded.and_then(|own| Some(own.name.rsplit_once('.')?.1));
            recorded.or_else(|| agent.config()?.details.datacenter.as_deref()) == Some(datacenter)
        };
        match whole.rsplit_once('.').filter(|_| self.product == Product::Consul) {
            Some((name, datacenter)) if self.agents.iter().any(|it| is_of(it, datacenter)) => name,
            _ => whole,
        }
    }

    /// Returns whether a server of Raft, other than `own`, has recorded this node as itself.
    fn is_claimed(&self, node: &Node, own: Option<usize>) -> bool {
        // An agent without a log may have copied its id from one that has.
        let is_known = |agent: &Agent<'_>| {
            let mut known = self.each_ever_known();
            known.any(|server| agent.has_id(&server.id) && self.holder(server).is_none())
        };
        self.agents.iter().enumerate().any(|(at, agent)| {
            let owner = agent.facts.gossip.owner.as_ref();
            Some(at) != own
                && owner.is_some_and(|owner| owner.name == node.name)
                && (agent.log.is_some() || is_known(agent))
        })
    }
}

impl<'a> Agent<'a> {
    fn new((number, &(label, facts)): (usize, &(&'a str, &'a Facts))) -> Self {
        let config = facts.config.as_ref();
        let recorded = facts.gossip.owner.as_ref().map(|owner| &owner.name);
        Self {
            number,
            label,
            facts,
            name: config.and_then(|config| config.name.as_ref()).or(recorded).cloned(),
            id: config.and_then(|config| config.id.as_ref()).or(facts.id.as_ref()).cloned(),
            stored: None,
            log: facts.log().filter(|_| facts.is_server),
            rpc: None,
            is_rpc_inferred: false,
            is_mapped: false,
            gossip: None,
            waits: false,
            is_early: false,
            is_discarded: false,
            emptied: facts.details.raft.emptied.clone(),
        }
    }

    pub(super) fn title(&self) -> &str {
        self.name.as_deref().unwrap_or(self.label)
    }

    pub(super) fn config(&self) -> Option<&'a Config> {
        self.facts.config.as_ref()
    }

    pub(super) fn has_id(&self, id: &str) -> bool {
        self.id.as_deref() == Some(id)
    }

    /// Returns whether it will start with this RPC address.
    pub(super) fn is_at(&self, address: &str) -> bool {
        self.rpc.as_deref() == Some(address)
    }

    /// Returns whether it starts from a snapshot instead of its damaged log.
    pub(super) fn is_salvaged(&self) -> bool {
        self.log.is_some() && self.facts.log().is_none()
    }

    /// Returns whether it is a server that will start without a log.
    pub(super) fn lacks_log(&self) -> bool {
        self.facts.is_server && self.log.is_none()
    }

    /// Returns the term of a store without entries that stays, or 0.
    pub(super) fn stored_term(&self) -> u64 {
        let ballot = self.facts.details.raft.ballot.as_ref();
        let stays = self.facts.raft == Raft::Empty && !self.is_discarded;
        ballot.filter(|_| stays).map_or(0, |ballot| ballot.term)
    }

    /// Says how its address can show its id.
    pub(super) fn advice_on_address(&self) -> &'static str {
        if self.config().is_some_and(|config| config.rpc_address.is_some()) {
            "name its move with --map OLD=NEW if its data was written at another address"
        } else {
            "give its address with --config, and with --map OLD=NEW if that address is new"
        }
    }

    pub(super) fn turn(&self) -> Turn {
        match self.log {
            Some(_) if self.waits => Turn::Later,
            Some(_) => Turn::First,
            None if self.is_early => Turn::First,
            None if self.facts.is_server => Turn::Later,
            None => Turn::Client,
        }
    }
}

/// Returns the alive nodes of a gossip snapshot, and its owner.
fn present(gossip: &Gossip) -> impl Iterator<Item = &Node> {
    gossip.alive.iter().chain(&gossip.owner)
}

/// Returns the first node at the host of an address, if all nodes there have its name.
fn only_node_at<'a>(address: &str, nodes: impl Iterator<Item = &'a Node>) -> Option<&'a Node> {
    let mut there = nodes.filter(|node| host_of(&node.address) == host_of(address));
    let first = there.next()?;
    there.all(|other| other.name == first.name).then_some(first)
}

/// Joins names as in "a, b and c".
pub(super) fn listed(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut names: Vec<String> = names.into_iter().map(|name| name.as_ref().to_owned()).collect();
    if names.len() > MAX_NAMES {
        let more = names.drain(MAX_NAMES - 1..).count();
        names.push(format!("{more} more"));
    }
    match names.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}
