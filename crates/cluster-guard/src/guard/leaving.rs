//! Members that run, and that an agent lists as leaving for good.
//!
//! An agent that restarts hears of a removed server from the others, and keeps that leave for five minutes. If the server
//! returns in that time, the agent lists it as leaving, and as a leader does not add it to Raft. Only a join that the
//! server makes itself ends that. A join by another agent does not, nor does the rejoin from its snapshot.
//!
//! So the guard of a returned server *announces* it: it lets the agent join a server that is a member already.
//! The guard beside the agent with the stale leave cannot mend it, and prints the command.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use rand::seq::IteratorRandom;
use snapshot_engine::Instant;

use super::joins::Attempt;
use super::target::{FIRST_WAIT, LAST_WAIT, Purpose};
use super::{Agent, Asked, Guard};
use crate::{Member, Members, Notice, OwnList, Pool, State};

/// How long a member may be listed as leaving. A leave takes a few seconds.
const LEAVE_IS_STALE: Duration = Duration::from_secs(30);
/// How long a server may see other servers and no leader before it is announced. An election takes less.
const ELECTION_TAKES: Duration = Duration::from_secs(20);

/// What the guard knows of stale leaves, of its agent and of other members.
#[derive(Clone, Debug, Default)]
pub(super) struct Leaving {
    /// Whether the agent has seen no other server, and has made no join since.
    was_alone: bool,
    /// Since when the agent has seen other servers and no leader.
    leaderless: Option<Period>,
    /// When the agent is announced next.
    pub(super) due: Option<Instant>,
    /// The other members that the agent lists as leaving.
    members: BTreeMap<Vec<u8>, Period>,
}

/// A state that the guard acts on once, when it has lasted long enough.
#[derive(Clone, Copy, Debug)]
struct Period {
    since: Instant,
    is_handled: bool,
}

impl Leaving {
    /// Notes that the agent has made a join, which announces it.
    pub(super) const fn note_join(&mut self) {
        (self.was_alone, self.due) = (false, None);
    }

    /// Returns the number of members that were reported, and are still listed as leaving.
    pub(super) fn stale(&self) -> usize {
        self.members.values().filter(|period| period.is_handled).count()
    }
}

impl Period {
    const fn new(since: Instant) -> Self {
        Self { since, is_handled: false }
    }

    /// Returns true once, when the state has lasted for this time.
    fn take_due(&mut self, now: Instant, time: Duration) -> bool {
        self.since + time <= now && !core::mem::replace(&mut self.is_handled, true)
    }
}

impl Guard {
    /// Reports the members that a new list still has as leaving.
    pub(super) fn report_stale_leaves(&mut self, now: Instant) {
        let Some((_, list)) = &self.list else { return };
        let Some(own) = list.own() else { return };
        let before = core::mem::take(&mut self.leaving.members);
        let is_leaving = |it: &&Member| it.state == State::Leaving && it.name != own.name;
        for Member { name, is_server, .. } in list.members.iter().filter(is_leaving) {
            let mut period = before.get(name).copied().unwrap_or(Period::new(now));
            if period.take_due(now, LEAVE_IS_STALE) {
                let command = self.settings.pool.join_command(own.addr);
                self.notices.push_back(Notice::StaleLeave { name: name.clone(), command });
            }
            // A check does not show a change from leaving to alive.
            self.lists.wants_whole |= *is_server && !period.is_handled;
            self.leaving.members.insert(name.clone(), period);
        }
    }

    /// Decides after a new list whether the agent must be announced.
    pub(super) fn plan_announcement(&mut self, now: Instant) {
        let Some((_, list)) = &self.list else { return };
        // A server that was ahead of the leader must not be helped into Raft.
        let may_announce = matches!(self.settings.pool, Pool::Consul | Pool::Nomad)
            && !(self.run.once || self.run.dry_run || self.record.has_left())
            && !self.record.was_ahead()
            && list.own().is_some_and(|own| own.is_server && own.state == State::Alive);
        let leaving = &mut self.leaving;
        if !may_announce || colleagues(list).next().is_none() {
            let has_joined = self.targets.nodes().any(|(_, it)| it.purpose != Purpose::Find);
            leaving.was_alone = may_announce && !has_joined && !self.missing.is_empty();
            (leaving.leaderless, leaving.due) = (None, None);
            return;
        }
        let period = leaving.leaderless.unwrap_or(Period::new(now));
        leaving.leaderless = (self.record.has_leader() == Some(false)).then_some(period);
        let leaderless = leaving.leaderless.as_mut();
        let is_stuck = leaderless.is_some_and(|period| period.take_due(now, ELECTION_TAKES));
        if core::mem::take(&mut leaving.was_alone) || is_stuck {
            leaving.due = Some(now);
        }
    }

    /// Returns the question that comes before an announcement, if one is due.
    pub(super) fn poll_announcement(&mut self, now: Instant) -> Option<(SocketAddr, Asked)> {
        self.leaving.due.filter(|due| *due <= now)?;
        self.leaving.due = Some(now + LAST_WAIT);
        let server = colleagues(&self.list.as_ref()?.1).choose(&mut self.random)?;
        Some((server.addr, Asked::Colleague(server.clone())))
    }

    /// Joins a server if it and the agent list each other as alive, so that the join connects nothing.
    pub(super) fn announce(&mut self, now: Instant, server: Member, there: &Members) {
        let has_server = |side: &Members| side.named(&server.name) == Some(&server);
        let are_connected = self.list().is_some_and(|list| has_server(&list.members))
            && has_server(there)
            && self.is_listed_in(there);
        if self.leaving.due.is_none() || !are_connected || self.record.has_left() {
            return;
        }
        if self.agent == Agent::Idle && self.may_ask() {
            self.agent = Agent::Ready(Attempt::of_member(server));
        } else {
            self.leaving.due = Some(now + FIRST_WAIT);
        }
    }
}

/// Returns the other alive servers of the agent's datacenter or region.
fn colleagues(list: &OwnList) -> impl Iterator<Item = &Member> {
    let own = list.own();
    let is_colleague =
        move |it: &&Member| own.is_some_and(|own| it.name != own.name && it.area == own.area);
    list.members.servers().filter(is_colleague)
}
