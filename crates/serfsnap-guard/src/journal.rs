//! Writes the messages, the file and the metrics of the guard.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use cluster_guard::{Guard, Notice, OwnList, Pool, Record, State};
use serfsnap_files::failure;
use serfsnap_files::output::stdio::print_error;

use super::agent::Agent;
use super::check::{self, Trusts};
use super::health::Item;
use super::store::Store;

/// What the guard leaves behind.
pub(crate) struct Journal {
    store: Store,
    agent: Arc<Agent>,
    trusts: Trusts,
    /// When the record was checked last.
    checked: Option<Instant>,
    /// Whether it has changed since.
    is_changed: bool,
    /// With `--once`, the nodes that were refused.
    refused: Option<BTreeSet<Vec<u8>>>,
    /// The exit code of `--once`.
    code: u8,
}

impl Journal {
    pub(crate) fn new(store: Store, agent: Arc<Agent>, trusts: Trusts, once: bool) -> Self {
        let refused = once.then(BTreeSet::new);
        Self {
            store,
            agent,
            trusts,
            checked: None,
            is_changed: false,
            refused,
            code: failure::CODE,
        }
    }

    /// Returns the exit code of `--once`. If the agent has never listed its members, the reason has been printed.
    pub(crate) const fn code(&self) -> u8 {
        self.code
    }

    /// Returns whether the agent lacks what `missing` does not count: a server, or a node that the guard gave up.
    fn is_cut_off(&self, list: &OwnList, refused: &BTreeSet<Vec<u8>>) -> bool {
        let is_alive = |name: &Vec<u8>| {
            list.members.named(name).is_some_and(|node| node.state == State::Alive)
        };
        let lacks_server = self.agent.api.pool() == Pool::Consul
            && !list.members.alive().any(|member| member.is_server);
        lacks_server || !refused.iter().all(is_alive)
    }
}

impl cluster_guard::Journal for Journal {
    fn save(&mut self, record: &Record) {
        self.store.save(record);
        self.is_changed = true;
    }

    fn set_aside(&mut self) {
        self.store.set_aside();
    }

    fn notice(&mut self, notice: &Notice) {
        if let Notice::Refused(refusal) = notice {
            self.agent.health.update(|values| values.refused += 1);
            if let Some(refused) = &mut self.refused {
                refused.insert(refusal.name.clone());
            }
        }
        match notice {
            // The host has said why.
            Notice::AgentSilent => {}
            Notice::AgentLeft => {
                let is_server = self.agent.seen().info.is_none_or(|info| info.is_server);
                let condition = check::join_condition(self.agent.api.pool(), is_server);
                print_error(&format_args!("{notice}{condition}"));
            }
            _ => print_error(notice),
        }
    }

    fn nodes_to_forget(&mut self) -> Vec<Vec<u8>> {
        self.store.read_request()
    }

    fn progress(&mut self, guard: &Guard) {
        self.store.maintain(guard.record());
        let (health, counts) = (&self.agent.health, guard.counts());
        health.update(|values| {
            values.is_isolated = guard.list().is_some_and(|list| !list.has_company());
            (values.known, values.members) = (counts.known, counts.alive);
            (values.missing, values.attempts) = (counts.missing, guard.joins());
            (values.blocked, values.missing_datacenters) = (counts.blocked, counts.missing_areas);
        });
        let Some(list) = guard.list() else { return };
        let is_due = self.checked.is_none_or(|at| at.elapsed() > check::INTERVAL);
        if is_due {
            self.checked = Some(Instant::now());
            health.report(Item::Record, check::record(self.store.problem()));
        }
        if std::mem::take(&mut self.is_changed) || is_due {
            health.report(Item::Ids, check::ids(&self.agent, guard.record(), self.trusts));
        }
        if let Some(refused) = &self.refused {
            self.code = u8::from(counts.missing > 0 || self.is_cut_off(list, refused));
        }
    }
}
