//! Clients of Consul that see no server. No server can say to which cluster they belong.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use snapshot_format::UnixMillis;

use super::Sides;
use crate::{Node, OwnList, Pool, Reason, Record, State, Status};

impl Sides<'_> {
    /// Checks that an agent without a server is no copy of a client.
    ///
    /// A disk snapshot keeps all files, so only the address shows it. The original may be down, so that none lists it.
    /// A guard that has kept running while the address changed is on the original machine.
    pub(super) fn check_own_address(self) -> Result<(), Reason> {
        let is_lone_client = self.pool == Pool::Consul && !self.list.members.has_servers();
        let may_be_copy = self.last_met().is_some_and(|met| met < self.watch.address_since);
        if is_lone_client && may_be_copy { Err(Reason::NewAddress) } else { Ok(()) }
    }

    /// Checks that a missing client without a server has not departed unseen.
    ///
    /// A client that was moved is alone until its new cluster answers, and a join in that time connects the clusters.
    /// The guard misses a leave while it is stopped, and while its agent is down or cut off.
    pub(super) fn check_departure(self, node: &Node) -> Result<(), Reason> {
        if self.pool != Pool::Consul || self.there.has_servers() {
            return Ok(());
        }
        if self.there.is_blank() && !self.watch.crashed.contains(&node.name) {
            return Err(Reason::Blank);
        }
        // An agent forgets its failed members at a restart, so this one has only been cut off.
        let mut ours = self.record.servers().chain(self.record.node(&self.list.name));
        let misses_us = ours.any(|known| {
            let entry = self.there.named(&known.name).filter(|it| it.state == State::Failed);
            known.is_expected() && entry.is_some_and(|it| it.id.is_none() || it.id == known.id)
        });
        let is_in_doubt = self.watch.missed.contains(&node.name) && !misses_us;
        if is_in_doubt { Err(Reason::Unwatched) } else { Ok(()) }
    }
}

/// What has happened while a guard or its agent was stopped.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watch {
    /// The clients that went missing in a gap of a client, until the agent lists them.
    missed: BTreeSet<Vec<u8>>,
    /// The clients that went missing in an outage that has cost the agent its snapshot, so they may have lost theirs.
    crashed: BTreeSet<Vec<u8>>,
    /// When the agent last got another address before the start of the guard.
    address_since: UnixMillis,
}

/// What has kept a guard from seeing the members before a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gap {
    /// Whether this is the first list since the guard was started.
    pub(crate) was_stopped: bool,
    /// Whether the agent has not answered.
    pub(crate) was_down: bool,
    /// Whether the agent has lost its snapshot.
    pub(crate) is_snapshot_lost: bool,
}

impl Watch {
    /// Returns the state of a guard that has missed no departure, and has seen no change of the address.
    pub(super) const fn of(record: &Record) -> Self {
        Self {
            missed: BTreeSet::new(),
            crashed: BTreeSet::new(),
            address_since: record.life.address_since,
        }
    }

    /// Notes the clients that may have departed in a gap, given the record that the list has not updated yet.
    ///
    /// A gap of a server counts as an outage of all servers, in which the clients need this guard. Its list cannot tell
    /// that from its own restart, because servers that boot together meet before their guards ask them.
    pub(crate) fn before_update(&mut self, gap: Gap, list: &OwnList, record: &Record) {
        let is_on_server = list.own().is_some_and(|own| own.is_server);
        if !(gap.was_stopped || gap.was_down || gap.is_snapshot_lost) {
            return;
        }
        // A guard that has run all the time has seen the earlier failures, and they are no part of an outage.
        let is_new =
            |node: &&Node| (gap.was_stopped && !is_on_server) || node.status == Status::Member;
        let clients = record.kept().filter(|node| !node.is_server).filter(is_new);
        let unlisted = clients.filter(|node| list.members.named(&node.name).is_none());
        let names = unlisted.map(|node| node.name.clone());
        if !is_on_server {
            self.missed.extend(names);
        } else if gap.is_snapshot_lost {
            self.crashed.extend(names);
        }
    }

    /// Follows the record that the list has updated.
    pub(crate) fn after_update(&mut self, gap: Gap, list: &OwnList, record: &Record) {
        for names in [&mut self.missed, &mut self.crashed] {
            names.retain(|name| list.members.named(name).is_none() && record.node(name).is_some());
        }
        let since = record.life.address_since;
        // The record may have been set aside.
        self.address_since = if gap.was_stopped { since } else { since.min(self.address_since) };
    }
}
