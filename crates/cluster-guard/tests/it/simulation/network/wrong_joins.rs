//! Judges the joins of guards by what operators intend, and not by what guards know.

use std::time::Duration;

use cluster_guard::State;

use super::Network;
use super::operations::{LEAVE_BEFORE_MOVE, Operation};

/// A join of a guard between hosts with different homes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WrongJoin {
    /// What has deceived the guard, if the manual lists it.
    pub(crate) deception: Option<Deception>,
    /// The last operation that took one of the two hosts out of its cluster.
    pub(crate) after: Option<Operation>,
}

/// The entries of "What can deceive a guard" in the manual that operations can cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Deception {
    /// A side has got new members between the answer and the join.
    Race,
    /// The guard has missed the departure of servers without a leader, and reaches no leader that could know of it.
    MissedRemoval,
    /// The guard has missed the departure of a client, which is alone and answers as it would after a crash.
    MissedMove,
    /// The guard of a moved client has missed its leave, and so have the members there.
    MissedOwnLeave,
}

impl Deception {
    /// Returns whether the manual has the entries for this deception.
    pub(crate) fn is_in_manual(self) -> bool {
        let entries: &[&str] = match self {
            Self::Race => &["A node joins another cluster"],
            Self::MissedRemoval => &["A server was taken out unseen"],
            Self::MissedMove => &["A client was moved unseen"],
            Self::MissedOwnLeave => &["A client has left and lost its snapshot"],
        };
        let mut sections = include_str!("../../../../../../docs/GUARD.md").split("\n## ");
        let list =
            sections.find(|section| section.starts_with("What can deceive a guard")).unwrap();
        entries.iter().all(|entry| list.contains(&format!("\n- {entry}")))
    }
}

/// When a guard was last shown a host.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Seen {
    alive: Duration,
    left: Duration,
    failed: Duration,
}

impl Network {
    /// Notes which hosts the list of an agent shows to its guard.
    pub(super) fn note_seen(&mut self, host: usize) {
        let Some(group) = self.hosts[host].group else { return };
        for (other, entry) in &self.groups[&group] {
            if !self.knows(host, entry) {
                continue;
            }
            let seen = self.hosts[host].seen.entry(*other).or_default();
            match (entry.member.state, entry.down_since) {
                (State::Left, _) => seen.left = self.now,
                (_, None) => seen.alive = self.now,
                (_, Some(_)) => seen.failed = self.now,
            }
        }
        let is_server = |other: &usize| self.hosts[*other].is_server;
        if self.members(group).into_iter().filter(is_server).eq([host]) {
            self.hosts[host].was_only_server = self.now;
        }
    }

    /// Notes that the guard of a host has been told of its leave.
    pub(super) fn note_own_leave(&mut self, host: usize) {
        self.hosts[host].seen.entry(host).or_default().left = self.now;
    }

    /// Judges a join that is about to happen. After the first mixture of homes, nothing can be judged.
    pub(super) fn note_wrong_join(&mut self, host: usize, target: usize) {
        let sides = [host, target].map(|side| &self.hosts[side]);
        if !self.is_mixed && sides[0].home != sides[1].home {
            let last = sides.iter().filter_map(|side| side.taken_out).max_by_key(|(_, at)| *at);
            let after = last.map(|(operation, _)| operation);
            self.wrong_join = Some(WrongJoin { deception: self.deception(host, target), after });
        }
    }

    fn deception(&self, host: usize, target: usize) -> Option<Deception> {
        let (own, group) = (&self.hosts[host], self.hosts[target].group?);
        let theirs = self.members(group);
        let taken_out = own.taken_out.map(|(_, at)| at);
        let departure = self.hosts[target].taken_out.map(|(_, at)| at);
        let seen = own.seen.get(&target);
        let has_missed =
            seen.is_some_and(|seen| seen.left <= seen.alive && Some(seen.alive) <= departure);
        let servers =
            || theirs.iter().map(|other| &self.hosts[*other]).filter(|other| other.is_server);
        let reaches_leader = self.hosts.iter().any(|other| {
            (other.home == own.home && other.zone == own.zone)
                && (other.group.is_some() && other.leader.is_some())
                && own
                    .disk
                    .record
                    .nodes()
                    .any(|node| node.addr == other.addr && node.status.is_kept())
        });
        let has_servers = servers().next().is_some();
        let is_unprovable = !reaches_leader && servers().all(|server| server.leader.is_none());
        // After a failure that the guard has seen, or any gap of a server, an innocent client answers the same.
        // Only the loss of the guard's own snapshot in an outage explains that the client has none.
        let is_loss_shared = |seen: &Seen| seen.alive < own.disk.changed.min(own.was_only_server);
        let looks_crashed = (self.hosts[target].disk.snapshot.names_others
            || seen.is_some_and(is_loss_shared))
            && (own.is_server || seen.is_some_and(|seen| seen.alive < seen.failed));
        let has_missed_leave =
            |at| own.seen.get(&host).is_none_or(|seen| seen.left + LEAVE_BEFORE_MOVE < at);
        let is_dialled =
            self.groups[&group].get(&host).is_some_and(|entry| entry.member.state == State::Alive);
        [
            (Deception::Race, self.is_race(host, target)),
            (Deception::MissedRemoval, has_missed && has_servers && is_unprovable),
            (Deception::MissedMove, has_missed && !has_servers && looks_crashed),
            (
                Deception::MissedOwnLeave,
                !own.is_server
                    && taken_out.is_some_and(has_missed_leave)
                    && has_servers
                    && is_dialled,
            ),
        ]
        .into_iter()
        .find_map(|(deception, applies)| applies.then_some(deception))
    }
}
