//! A plan under construction.

use super::order::Group;
use super::{Action, Cause, Circumstances, Kind, Member, Plan, Role, Step, Turn};
use crate::facts::{Config, Facts, Node, Product, host_of, short_hash};
use crate::log::{Log, Server};

/// The maximum number of names in a sentence.
const MAX_NAMES: usize = 7;

/// The agents as the steps so far leave them.
pub(super) struct Draft<'a> {
    pub(super) product: Product,
    pub(super) agents: Vec<Agent<'a>>,
    pub(super) circumstances: Circumstances<'a>,
    /// The entry after which the operator gives up all writes.
    pub(super) back_to: Option<u64>,
    pub(super) plan: Plan,
}

#[derive(Clone)]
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
    pub(super) rpc: Option<String>,
    /// Whether only its gossip address suggests that the RPC address has changed.
    pub(super) is_rpc_inferred: bool,
    pub(super) gossip: Option<String>,
    /// Whether it starts only after an election, although it has a log.
    pub(super) waits: bool,
}

impl<'a> Draft<'a> {
    pub(super) fn new(
        given: &[(&'a str, &'a Facts)],
        salvaged: &'a [Option<Log>],
        circumstances: Circumstances<'a>,
        back_to: Option<u64>,
    ) -> Result<Self, String> {
        let mut products = given.iter().filter_map(|(_, facts)| facts.product);
        let product =
            products.next().ok_or("no directory has files of an agent; check the paths")?;
        if products.any(|other| other != product) {
            return Err("these are directories of Consul and of Nomad; judge each alone".into());
        }
        let mut agents: Vec<_> = given.iter().enumerate().map(Agent::new).collect();
        for (agent, log) in agents.iter_mut().zip(salvaged) {
            agent.stored = agent.log.or(log.as_ref()).filter(|_| agent.facts.is_server);
        }
        agents.sort_by_key(|agent| (&agent.facts.host, &agent.facts.directory, &agent.facts.id));
        let plan = Plan { product: Some(product), ..Plan::default() };
        Ok(Self { product, agents, circumstances, back_to, plan })
    }

    pub(super) fn finish(mut self, refusal: Option<String>) -> Plan {
        let running = self.titles(|agent| agent.facts.is_running);
        self.plan.refusal = if running.is_empty() {
            refusal
        } else {
            Some(format!(
                "an agent still runs on {running}, so its files can change; if the cluster has no leader, stop all \
                 servers without a leave, and try again"
            ))
        };
        if !running.is_empty() {
            self.plan.unconfirmed_losses.clear();
            self.plan.unconfirmed_moves.clear();
            self.plan.sides.clear();
            self.plan.fallback = None;
        }
        if self.plan.refusal.is_some() {
            self.plan.steps.clear();
        }
        self.note_limits();
        // A server must not find a `peers.json` while a stale one still has its log.
        self.plan.steps.sort_by_key(|step| match step.action {
            Action::WritePeers { .. } => 1,
            Action::Join { .. } => 2,
            _ => 0,
        });
        self.plan.causes.sort_by_key(|cause| cause.kind);
        let member = |agent: &Agent<'_>| Member {
            agent: agent.number,
            title: agent.title().to_owned(),
            address: agent.rpc.clone(),
            turn: agent.turn(),
            id: agent.id.clone(),
            role: self.role(agent),
        };
        let with_steps = |agent: &Agent<'_>| {
            let own = self.plan.steps.iter().filter(|step| step.agent == agent.number);
            let actions: Vec<_> = own.map(|step| &step.action).collect();
            // A journal of version 0.2.0 must give the same id, so the details count only through the steps.
            serde_json::json!([agent.facts.without_details(), actions]).to_string()
        };
        let id = short_hash(self.agents.iter().map(with_steps).collect::<String>().as_bytes());
        Plan { id, agents: self.agents.iter().map(member).collect(), ..self.plan }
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

    /// Lets a server start without its Raft data. Nomad's `keystore` beside it must stay.
    pub(super) fn discard_log(&mut self, at: usize) {
        self.agents[at].log = None;
        self.move_away(at, "raft");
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
        let mut logs: Vec<_> = self.agents.iter().filter_map(|agent| agent.stored).collect();
        logs.sort_by_key(|log| std::cmp::Reverse(log.last));
        logs.into_iter().flat_map(Log::ever_known).collect()
    }

    /// Returns the node that the snapshots have at the host of an address, unless they have several.
    pub(super) fn node_at(&self, address: &str) -> Option<&'a Node> {
        let find = |with_former: bool| {
            let lists = self.agents.iter().map(|agent| &agent.facts.gossip);
            let nodes = lists.flat_map(|gossip| {
                let former = gossip.former.iter().filter(|_| with_former);
                gossip.alive.iter().chain(&gossip.owner).chain(former)
            });
            let mut there = nodes.filter(|node| host_of(&node.address) == host_of(address));
            there.next().filter(|first| there.all(|other| other.name == first.name))
        };
        find(false).or_else(|| find(true))
    }

    /// Returns the node of the server that Raft has at an address: the one there, or else the one at its new address.
    ///
    /// After an exchange of addresses, that can be another server. So a node does not count if an agent other than
    /// `own` has recorded it as itself. Nor does one at the new address, if that may still be its previous user.
    pub(super) fn node_of(&self, address: &str, own: Option<usize>) -> Option<&'a Node> {
        let is_free = |node: &&Node| {
            let mut others = self.agents.iter().enumerate().filter(|(at, _)| Some(*at) != own);
            !others.any(|(_, other)| {
                other.log.is_some()
                    && other.facts.gossip.owner.as_ref().is_some_and(|it| it.name == node.name)
            })
        };
        let there = self.node_at(address);
        there.filter(is_free).or_else(|| {
            let new = self.after_move(address);
            let is_shared =
                there.is_none() && self.ever_known().iter().any(|server| server.address == new);
            self.node_at(&new).filter(is_free).filter(|_| !is_shared)
        })
    }

    pub(super) fn after_move(&self, address: &str) -> String {
        (self.circumstances.moved)(address).unwrap_or_else(|| address.to_owned())
    }

    fn role(&self, agent: &Agent<'_>) -> Role {
        let mut servers = self.newest().map_or(&[][..], Log::servers).iter();
        match servers.find(|server| agent.has_id(&server.id)) {
            _ if !agent.facts.is_server => Role::Client,
            Some(server) if server.is_voter => Role::Voter,
            Some(_) => Role::NonVoter,
            None => Role::Unlisted,
        }
    }

    fn note_limits(&mut self) {
        for agent in &self.agents {
            let own = agent.facts.warnings.iter().map(|text| format!("{}: {text}", agent.title()));
            self.plan.warnings.extend(own);
        }
        let unseen = self.titles(|agent| agent.config().is_none());
        if !unseen.is_empty() {
            self.plan.not_checked.push(format!(
                "the configuration of {unseen}: an address that has changed needs --map"
            ));
        }
        let is_open = |config: &Config| config.rpc_address.is_none();
        let open = self.titles(|agent| agent.log.is_some() && agent.config().is_some_and(is_open));
        if !open.is_empty() {
            self.plan.not_checked.push(format!(
                "the address of {open}, which the configuration leaves open: if it has changed, add --map"
            ));
        }
        let rest = super::startup::limits(self);
        self.plan.not_checked.extend(rest);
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
            gossip: None,
            waits: false,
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

    pub(super) fn turn(&self) -> Turn {
        match self.log {
            Some(_) if self.waits => Turn::Later,
            Some(_) => Turn::First,
            None if self.facts.is_server => Turn::Later,
            None => Turn::Client,
        }
    }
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
