//! How long the record keeps a node that the agent no longer lists.

use core::time::Duration;

use snapshot_engine::{Instant, Now};

use crate::{Node, OwnList, Pool};

/// How long a node that no list contains is kept after it was last alive. Consul and Nomad forget failed nodes after the
/// same time by default.
const RETENTION: Duration = Duration::from_secs(72 * 3600);
/// How long the agent must have known another member alive before nodes are dropped. After an outage of several days,
/// the other nodes have this time to return.
const COMPANY_BEFORE_DROP: Duration = Duration::from_secs(24 * 3600);

/// Decides when a node is dropped.
#[derive(Clone, Debug, Default)]
pub(super) struct Retention {
    reconnect_timeout: Option<Duration>,
    /// Whether the pool has clients, which find their servers by themselves after any time.
    has_clients: bool,
    /// Since when the agent has known another member alive.
    company_since: Option<Instant>,
    /// Since when the agent has known a server alive, and another member.
    servers_since: Option<Instant>,
}

impl Retention {
    pub(super) const fn configure(&mut self, pool: Pool, reconnect_timeout: Option<Duration>) {
        self.reconnect_timeout = reconnect_timeout;
        self.has_clients = matches!(pool, Pool::Consul);
    }

    pub(super) fn update(&mut self, now: Instant, list: &OwnList) {
        let since = |old: Option<Instant>, holds: bool| old.or(Some(now)).filter(|_| holds);
        let has_company = list.has_company();
        self.company_since = since(self.company_since, has_company);
        self.servers_since = since(self.servers_since, has_company && list.members.has_servers());
    }

    /// Returns whether a node that the last list did not contain is kept.
    pub(super) fn keeps(&self, now: Now, node: &Node) -> bool {
        let has_lasted =
            |since: Option<Instant>, time| since.is_some_and(|at| at + time <= now.instant);
        let unseen = Duration::from_millis(now.wall.0.saturating_sub(node.last_seen.0));
        // Clients that only see each other cannot know that a server is gone.
        let since = if node.is_server { self.servers_since } else { self.company_since };
        let retention = self.reconnect_timeout.map_or(RETENTION, |timeout| timeout.max(RETENTION));
        let is_old = unseen >= retention && has_lasted(since, COMPANY_BEFORE_DROP);
        let timeout = self
            .reconnect_timeout
            .filter(|_| self.has_clients && !node.is_server && node.is_expected());
        let is_given_up = timeout
            .is_some_and(|timeout| unseen >= timeout && has_lasted(self.servers_since, timeout));
        !is_old && !is_given_up
    }
}
