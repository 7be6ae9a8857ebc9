//! How often one guard asks, so that thousands of guards together open few connections.

use core::time::Duration;

use snapshot_engine::Instant;

use crate::{OwnList, Pool};

/// If more guards look for the same node, each asks less often, so that the node gets no more questions than from this
/// number of guards.
const GUARDS_AT_FULL_RATE: u32 = 32;
/// The longest such delay, as a multiple: in a large cluster with few guards, nodes must still be found soon.
const SLOWEST_RATE: u32 = 10;
/// Clients that see a server are in no hurry. Together they ask a missing server as often as this number of guards.
const CLIENTS_AT_FULL_RATE: u32 = 2;
/// The time between two questions to missing clients, from all guards of one island together.
const ISLAND_GAP: Duration = Duration::from_millis(40);
/// The shortest time between two questions of a server to clients. A join and its list take longer anyway.
const SERVER_GAP: Duration = Duration::from_millis(500);
/// The shortest time between two questions of a client without a server to other clients. Thousands may be alone.
const STRANDED_GAP: Duration = Duration::from_secs(5);
/// The shortest time between two questions of an agent of Serf, which has no servers to prefer.
const PEER_GAP: Duration = Duration::from_millis(250);
/// How far a guard may run ahead of these gaps, so that a few missing nodes are asked at once.
pub(super) const BURST: Duration = Duration::from_secs(3);

/// The place of the agent in its island, from which the rates follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rate {
    pub(super) role: Role,
    /// How many members of the island have this role, and so look for the same nodes.
    guards: u32,
}

/// Which nodes an agent needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A server. It looks for all nodes.
    Server,
    /// A client that sees a server. It looks only for servers.
    Client,
    /// A client that sees no server. It looks for servers, and slowly for clients that may know one.
    Stranded,
    /// An agent of Serf. It looks for all nodes.
    Peer,
}

impl Rate {
    /// The rate until the agent has listed its members.
    pub(super) const ALONE: Self = Self { role: Role::Peer, guards: 1 };

    pub(super) fn of(pool: Pool, list: &OwnList, alive: usize) -> Self {
        let servers = list.members.servers().count();
        let (role, guards) = match list.own() {
            _ if pool == Pool::Serf => (Role::Peer, alive),
            Some(own) if own.is_server => (Role::Server, servers),
            _ if servers > 0 => (Role::Client, alive.saturating_sub(servers)),
            _ => (Role::Stranded, alive),
        };
        Self { role, guards: u32::try_from(guards).unwrap_or(u32::MAX) }
    }

    /// Returns the factor by which each guard asks a node less often, because others ask it, too.
    pub(super) fn share(self) -> u32 {
        match self.role {
            Role::Client => (self.guards / CLIENTS_AT_FULL_RATE).max(1),
            _ => (self.guards / GUARDS_AT_FULL_RATE).clamp(1, SLOWEST_RATE),
        }
    }

    /// Returns the time between two questions to nodes that are no servers.
    pub(super) fn gap(self) -> Duration {
        let shortest = match self.role {
            Role::Server => SERVER_GAP,
            Role::Client | Role::Stranded => STRANDED_GAP,
            Role::Peer => PEER_GAP,
        };
        (ISLAND_GAP * self.guards).max(shortest)
    }

    /// Returns whether waits that were chosen at an earlier rate are far too long now.
    pub(super) fn is_more_urgent_than(self, earlier: Self) -> bool {
        self.role == Role::Stranded && earlier.role != Role::Stranded
            || self.share() < earlier.share().div_ceil(2)
            || self.gap() < earlier.gap() / 2
    }
}

/// A token bucket, as the time at which all calls so far are paid for.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Budget(Instant);

impl Budget {
    /// Returns when the next call may start, if the calls may run ahead by `burst`.
    pub(super) const fn allows_at(self, burst: Duration) -> Instant {
        Instant(self.0.0.saturating_sub(burst))
    }

    pub(super) fn spend(&mut self, now: Instant, cost: Duration) {
        self.0 = self.0.max(now) + cost;
    }
}
