//! How long the record keeps a node that the agent no longer lists.
//!
//! By default, Consul and Nomad forget a failed node after 72 hours, and Serf after 24. Only the record can heal a
//! longer partition. Time alone therefore drops no node that may still be needed:
//!
//! - a server of the agent's own datacenter or region, until the agent has had a leader without it,
//! - the servers of another one, as long as none of them is a member,
//! - a node that runs and is refused, because an operator has yet to decide about it.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use snapshot_engine::{Instant, Now};

use crate::{Node, OwnList, Pool, Record, Status};

/// How long a node that no list contains is kept after it was last alive. Consul and Nomad forget failed nodes after the
/// same time by default.
const RETENTION: Duration = Duration::from_secs(72 * 3600);
/// How long Consul and Nomad list a member that has left.
#[cfg(feature = "std")]
const TOMBSTONE: Duration = Duration::from_secs(24 * 3600);
/// How long the agent must have done without a node before it is dropped. After an outage of several days, the other
/// nodes have this time to return.
const COMPANY_BEFORE_DROP: Duration = Duration::from_secs(24 * 3600);
/// The maximum number of nodes that are kept beyond their time: enough for 200 datacenters of five servers.
const MAX_OVERDUE: usize = 1000;

/// Decides when a node is dropped.
#[derive(Clone, Debug, Default)]
pub(super) struct Retention {
    reconnect_timeout: Option<Duration>,
    /// `None` until a guard configures the record.
    pool: Option<Pool>,
    /// Whether the agent has a leader, if the host says it.
    pub(super) has_leader: Option<bool>,
    /// Since when the agent has known another member alive.
    company_since: Option<Instant>,
    /// Since when the agent has known a server alive, and another member.
    servers_since: Option<Instant>,
    /// Since when it has also had a leader.
    led_since: Option<Instant>,
}

impl Retention {
    pub(super) const fn configure(&mut self, pool: Pool, reconnect_timeout: Option<Duration>) {
        (self.pool, self.reconnect_timeout) = (Some(pool), reconnect_timeout);
    }

    /// Returns whether the time of a node is over.
    fn is_due(&self, now: Now, node: &Node) -> bool {
        // Clients that only see each other cannot know that a server is gone.
        let since = if node.is_server { self.servers_since } else { self.company_since };
        let retention = self.reconnect_timeout.map_or(RETENTION, |timeout| timeout.max(RETENTION));
        let is_old = unseen(now, node) >= retention && has_lasted(now, since, COMPANY_BEFORE_DROP);
        // The clients of Consul find their servers by themselves after any time.
        let is_client = self.pool == Some(Pool::Consul) && !node.is_server && node.is_expected();
        let is_given_up = self.reconnect_timeout.filter(|_| is_client).is_some_and(|timeout| {
            unseen(now, node) >= timeout && has_lasted(now, self.servers_since, timeout)
        });
        is_old || is_given_up
    }
}

impl Record {
    /// Drops the nodes that the list does not contain, if their time is over. Returns whether there were any.
    ///
    /// `blocked` are the names of those that run and are refused.
    pub(super) fn expire(&mut self, now: Now, list: &OwnList, blocked: &BTreeSet<Vec<u8>>) -> bool {
        let has_leader = self.retention.has_leader.unwrap_or_else(|| self.lists_majority(list));
        let since = |old: Option<Instant>, holds: bool| old.or(Some(now.instant)).filter(|_| holds);
        let (times, has_company) = (&mut self.retention, list.has_company());
        times.company_since = since(times.company_since, has_company);
        times.servers_since = since(times.servers_since, has_company && list.members.has_servers());
        times.led_since = since(times.led_since, times.servers_since.is_some() && has_leader);

        let is_led = has_lasted(now, self.retention.led_since, COMPANY_BEFORE_DROP);
        let missing_areas = self.missing_areas(list);
        let is_needed = |node: &&Node| match self.other_area(node, list) {
            _ if blocked.contains(&node.name) => true,
            _ if !node.is_server || !node.status.is_kept() => false,
            Some(area) => missing_areas.contains(area),
            None => !is_led && self.retention.pool != Some(Pool::Serf),
        };
        let unlisted = self.nodes().filter(|node| list.members.named(&node.name).is_none());
        let (mut needed, mut dropped): (Vec<_>, Vec<_>) =
            unlisted.filter(|node| self.retention.is_due(now, node)).partition(is_needed);
        needed.sort_by_key(|node| core::cmp::Reverse((node.is_server, node.last_seen)));
        dropped.extend(needed.into_iter().skip(MAX_OVERDUE));
        let names: Vec<_> = dropped.into_iter().map(|node| node.name.clone()).collect();
        for name in &names {
            self.nodes.remove(name);
        }
        !names.is_empty()
    }

    /// Returns the other datacenters or regions of which a server has failed, and none is a member.
    pub(crate) fn missing_areas(&self, list: &OwnList) -> BTreeSet<&[u8]> {
        let failed = self.servers().filter(|node| node.status == Status::Failed);
        let cut_off = failed.filter(|node| !list.members.servers().any(|it| node.is_in(&it.area)));
        cut_off.filter_map(|node| self.other_area(node, list)).collect()
    }

    /// Returns the datacenter or region of a server, unless it is that of the agent.
    pub(crate) fn other_area<'a>(&self, node: &'a Node, list: &OwnList) -> Option<&'a [u8]> {
        let is_federated = matches!(self.retention.pool, Some(Pool::ConsulWan | Pool::Nomad));
        let dot = node.name.iter().rposition(|byte| *byte == b'.')?;
        (is_federated && !node.is_in(&list.own()?.area)).then(|| &node.name[dot + 1..])
    }

    /// Returns whether a node has been away for so long that its agent may have dropped it by itself.
    #[cfg(feature = "std")]
    pub(crate) fn may_be_reaped(&self, now: Now, node: &Node) -> bool {
        // The agent counts from the failure, and the record from the list before it.
        let timeout = self.retention.reconnect_timeout.unwrap_or(RETENTION);
        let timeout = if node.status == Status::Removed { timeout.min(TOMBSTONE) } else { timeout };
        self.retention.pool != Some(Pool::Serf)
            && node.status != Status::Member
            && unseen(now, node) >= timeout
    }

    /// Returns whether most servers of the agent's own datacenter or region are alive, so that they can have a leader.
    fn lists_majority(&self, list: &OwnList) -> bool {
        let own = self.servers().filter(|node| self.other_area(node, list).is_none());
        let (alive, failed): (Vec<_>, Vec<_>) =
            own.filter(|node| node.is_expected()).partition(|node| node.status == Status::Member);
        alive.len() > failed.len()
    }
}

fn has_lasted(now: Now, since: Option<Instant>, time: Duration) -> bool {
    since.is_some_and(|at| at + time <= now.instant)
}

fn unseen(now: Now, node: &Node) -> Duration {
    Duration::from_millis(now.wall.0.saturating_sub(node.last_seen.0))
}
