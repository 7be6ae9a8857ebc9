//! Turns a draft into the plan: sorts its steps, lists its limits and its members, and computes its id.

use std::collections::HashSet;

use super::draft::{Agent, Draft};
use super::{Action, Member, Plan, Refusal, Role, any_order, startup};
use crate::facts::short_hash;
use crate::log::Log;

impl Draft<'_> {
    /// Returns the plan, which has no steps if it is refused.
    pub(super) fn finish(mut self, refusal: Option<Refusal>) -> Plan {
        if let Some(refusal) = refusal {
            self.plan.refuse(refusal);
        }
        self.refuse_if_running();
        self.note_limits();
        // A repeated argument, or a fault in both keyrings of an agent, gives the same warning again.
        let mut seen = HashSet::new();
        self.plan.warnings.retain(|text| seen.insert(text.clone()));
        if self.choices.any_order {
            any_order::sort_steps(&mut self);
        }
        self.plan.steps.sort_by_key(|step| phase(&step.action));
        self.plan.causes.sort_by_key(|cause| cause.kind);
        let agents = (0..self.agents.len()).map(|at| self.member(at)).collect();
        Plan { id: self.id(), agents, ..self.plan }
    }

    /// Replaces any other refusal if an agent runs, and so withdraws its question.
    ///
    /// The answers rest on files that may have changed since. For example, a log that is being written can look damaged, and
    /// the operator must not be asked to give it up.
    fn refuse_if_running(&mut self) {
        let running = self.titles(|agent| agent.facts.is_running);
        if running.is_empty() {
            return;
        }
        let has_client = self.agents.iter().any(|it| !it.facts.is_server && !it.facts.is_running);
        let or_else = if has_client { "; to repair a client, give only its directory" } else { "" };
        self.plan.withdraw(Refusal::new(format!(
            "an agent still runs on {running}, so its files can change; if the cluster has no leader, stop all \
             servers without a leave, and try again{or_else}"
        )));
    }

    /// Returns a hash of each agent's facts and actions. Labels and sentences are no part of it.
    fn id(&self) -> String {
        let mut text = String::new();
        for agent in &self.agents {
            let own = self.plan.steps.iter().filter(|step| step.agent == agent.number);
            let actions: Vec<_> = own.map(|step| &step.action).collect();
            text += &serde_json::json!([agent.facts.comparable(), actions]).to_string();
        }
        short_hash(text.as_bytes())
    }

    fn member(&self, at: usize) -> Member {
        let agent = &self.agents[at];
        Member {
            agent: agent.number,
            title: agent.title().to_owned(),
            address: agent.rpc.clone(),
            turn: agent.turn(),
            id: agent.id.clone(),
            role: self.role(agent),
            emptied: agent.emptied.clone(),
            raft_address: self.in_raft(at).map(str::to_owned),
            is_mapped: agent.is_mapped,
            gossip_address: agent.gossip.clone(),
        }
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

    /// Adds the warnings of each agent's facts, and lists what the facts do not show.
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
        let open = self.titles(|agent| {
            agent.log.is_some() && agent.config().is_some_and(|config| config.rpc_address.is_none())
        });
        if !open.is_empty() {
            self.plan.open_addresses = Some(format!(
                "the address of {open}, which the configuration leaves open: if it has changed, add --map"
            ));
        }
        let rest = startup::limits(self);
        self.plan.not_checked.extend(rest);
    }
}

/// Returns a key that sorts the steps. Those with equal keys keep the order in which the stages have added them.
fn phase(action: &Action) -> u8 {
    match action {
        // If `recover` is interrupted, no server may find a `peers.json` while a stale one still has its log.
        Action::WritePeers { .. } => 1,
        // A join needs running agents, and so comes after all changes of files.
        Action::Join { .. } => 2,
        _ => 0,
    }
}
