//! What a guard knows of each node, and which of them are to be found again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use snapshot_engine::{Instant, Now};
use snapshot_format::UnixMillis;

use crate::{Member, OwnList, State};

/// How long a node that no list contains is kept after it was last alive. Consul and Nomad forget failed nodes after the
/// same time.
const RETENTION: Duration = Duration::from_secs(72 * 3600);
/// How long the agent must have known another member alive before nodes are dropped. After an outage of several days,
/// the other nodes have this time to return.
const COMPANY_BEFORE_DROP: Duration = Duration::from_secs(24 * 3600);
/// How long an agent may take to leave. Serf waits a few seconds, so that the others hear of it.
const LEAVE_TAKES: Duration = Duration::from_secs(15);

/// What is known of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the host creates it from a line of its file")]
pub struct Node {
    /// The name, which can be any bytes.
    pub name: Vec<u8>,
    /// The last address for gossip.
    pub addr: SocketAddr,
    /// The last node id. Serf has none, and neither has a node that was read from the snapshot of an agent.
    pub id: Option<String>,
    /// Whether it is a server of Consul or Nomad.
    pub is_server: bool,
    /// What became of it.
    pub status: Status,
    /// When it was last seen alive.
    pub last_seen: UnixMillis,
}

/// What became of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "a host must be able to write each to its file")]
pub enum Status {
    /// It is a member.
    Member,
    /// It failed, or the agent no longer lists it.
    Failed,
    /// It left on purpose, or an operator removed it.
    Left,
    /// It is a server that was removed by force after a failure, usually by autopilot.
    Removed,
    /// It is gone for good: it was found in another cluster, or an operator wants it [forgotten](Record::forget).
    Gone,
}

impl Status {
    /// Returns whether a node with this status is to be found again when it is not a member.
    #[must_use]
    pub const fn is_kept(self) -> bool {
        matches!(self, Self::Member | Self::Failed | Self::Removed)
    }
}

/// The nodes that were members of the cluster, updated from the lists of the guarded agent.
///
/// | the agent lists the node as | status | found again |
/// |---|---|---|
/// | alive | member | |
/// | failed | failed | yes |
/// | leaving, then left | left | no |
/// | failed, then left: a server | removed | yes |
/// | failed, then left: any other node | left | no |
/// | alive, then left: a server | left, until the guard knows the reason | if it was removed |
/// | not at all | failed | for 72 hours |
/// | not as alive, after it was [forgotten](Self::forget) | gone | no |
///
/// Autopilot of Consul and Nomad removes a failed server as an operator does, and only servers.
#[derive(Clone, Debug, Default)]
pub struct Record {
    own: Option<Vec<u8>>,
    nodes: BTreeMap<Vec<u8>, Node>,
    /// The nodes that the last list had as failed. A node that the list had not at all may since have left on purpose.
    listed_as_failed: BTreeSet<Vec<u8>>,
    /// Since when the agent has known another member alive.
    company_since: Option<Instant>,
    /// Until when the agent may list itself as alive although it is leaving.
    leaves_until: Option<Instant>,
}

/// What a list changed in the record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Changes {
    /// Whether the host should write its file. A later time of the same state does not count.
    pub is_changed: bool,
    /// Nodes with another id under a known name: a new disk, or two clusters that merge by themselves.
    pub new_ids: Vec<Vec<u8>>,
    /// Servers that left, and the list does not tell whether they were removed by force.
    pub unclear: Vec<Vec<u8>>,
}

impl Record {
    /// Creates a record of these nodes. `own` is the name of the guarded agent.
    #[must_use]
    pub fn new(own: Option<&[u8]>, nodes: impl IntoIterator<Item = Node>) -> Self {
        let nodes = nodes.into_iter().map(|node| (node.name.clone(), node)).collect();
        Self { own: own.map(<[u8]>::to_vec), nodes, ..Self::default() }
    }

    /// Creates a record from a snapshot, and from what else is known of its nodes, such as their ids.
    ///
    /// The snapshot decides which nodes are to be found again, so an edit by any tool counts. The other source adds the
    /// ids, and the nodes that are not to be found again. `now` is when the alive nodes were last seen if neither says
    /// it. Nodes with a host name as their address are ignored; agents write none.
    #[must_use]
    pub fn from_snapshot(
        own: Option<&[u8]>,
        snapshot: &snapshot_engine::State,
        lines: impl IntoIterator<Item = Node>,
        now: UnixMillis,
    ) -> Self {
        let mut lines = Self::new(own, lines).nodes;
        let alive = snapshot.alive().map(|(name, addr)| (name, addr, Status::Member, now));
        let failed = snapshot.failed().map(|(name, addr, at)| (name, addr, Status::Failed, at));
        let mut nodes = Vec::new();
        for (name, addr, status, last_seen) in alive.chain(failed) {
            let line = lines.remove(name.as_bytes());
            let text = core::str::from_utf8(addr.as_bytes()).ok();
            let Some(addr) = text.and_then(|text| text.parse().ok()) else { continue };
            let was_removed = line.as_ref().is_some_and(|line| line.status == Status::Removed);
            let last_seen = line.as_ref().map_or(last_seen, |line| line.last_seen);
            nodes.push(Node {
                name: name.as_bytes().to_vec(),
                addr,
                is_server: line.as_ref().is_some_and(|line| line.is_server),
                id: line.and_then(|line| line.id),
                status: if was_removed && status == Status::Failed {
                    Status::Removed
                } else {
                    status
                },
                last_seen,
            });
        }
        nodes.extend(lines.into_values().filter(|line| !line.status.is_kept()));
        Self::new(own, nodes)
    }

    /// Updates the record from a list that contains the agent itself; any other list is ignored.
    pub fn update(&mut self, now: Now, list: &OwnList) -> Changes {
        let mut changes = Changes::default();
        if list.own().is_none() {
            return changes;
        }
        if self.own.as_ref() != Some(&list.name) {
            self.own = Some(list.name.clone());
            changes.is_changed = true;
        }
        self.forget_old_names(list);
        let has_company = list.has_company();
        self.company_since =
            if has_company { self.company_since.or(Some(now.instant)) } else { None };
        for member in list.members.iter() {
            // An agent that left on purpose is alive again after its restart, but alone until another node joins it.
            let is_leaving = self.leaves_until.is_some_and(|until| now.instant < until);
            let stays_away =
                member.name == list.name && self.has_left() && (is_leaving || !has_company);
            if !stays_away {
                self.update_one(now, member, &mut changes);
            }
        }
        let failed = list.members.iter().filter(|member| member.state == State::Failed);
        self.listed_as_failed = failed.map(|member| member.name.clone()).collect();
        let may_drop = self.company_since.is_some_and(|at| at + COMPANY_BEFORE_DROP <= now.instant);
        self.nodes.retain(|name, node| {
            if list.members.named(name).is_some() {
                return true;
            }
            let unseen = Duration::from_millis(now.wall.0.saturating_sub(node.last_seen.0));
            let is_kept = !may_drop || unseen < RETENTION;
            let failed = node.status == Status::Member;
            if failed {
                node.status = Status::Failed;
            }
            changes.is_changed |= failed || !is_kept;
            is_kept
        });
        changes
    }

    /// Records that the guarded agent leaves on purpose, as its snapshot may show before its list does.
    pub(crate) fn leave(&mut self, now: Instant) {
        self.leaves_until = Some(now + LEAVE_TAKES);
        if let Some(own) = self.own.as_ref().and_then(|own| self.nodes.get_mut(own)) {
            own.status = Status::Left;
        }
    }

    /// Records that a node no longer belongs to the cluster. It is gone until the agent lists it as alive.
    ///
    /// Returns whether that is new. The guarded agent itself cannot be forgotten.
    pub fn forget(&mut self, name: &[u8]) -> bool {
        let is_new = self.own() != Some(name)
            && self.node(name).is_some_and(|node| node.status != Status::Gone);
        if is_new {
            self.set_status(name, Status::Gone);
        }
        is_new
    }

    /// Records that a server that left did so by force. Returns whether that is new.
    pub(crate) fn set_removed(&mut self, name: &[u8]) -> bool {
        let has_left = self.node(name).is_some_and(|node| node.status == Status::Left);
        if has_left {
            self.set_status(name, Status::Removed);
        }
        has_left
    }

    /// Returns the name of the guarded agent.
    #[must_use]
    pub fn own(&self) -> Option<&[u8]> {
        self.own.as_deref()
    }

    /// Returns whether the guarded agent left on purpose, and no other node has joined it since.
    #[must_use]
    pub fn has_left(&self) -> bool {
        let own = self.own().and_then(|own| self.node(own));
        own.is_some_and(|own| own.status == Status::Left)
    }

    /// Returns what is known of a node.
    #[must_use]
    pub fn node(&self, name: &[u8]) -> Option<&Node> {
        self.nodes.get(name)
    }

    /// Returns all nodes, ordered by name and including the agent itself.
    pub fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values()
    }

    /// Returns the other nodes that are to be found again when they are not members.
    pub fn kept(&self) -> impl Iterator<Item = &Node> {
        self.nodes().filter(|node| node.status.is_kept() && self.own() != Some(&node.name))
    }

    /// Removes the nodes that are members under a new name. Under the old one, they would be missing.
    fn forget_old_names(&mut self, list: &OwnList) {
        let is_new = |member: &&Member| !self.nodes.contains_key(&member.name);
        let renamed: BTreeSet<_> =
            list.members.alive().filter(is_new).filter_map(|member| member.id.as_ref()).collect();
        if !renamed.is_empty() {
            self.nodes.retain(|_, node| node.id.as_ref().is_none_or(|id| !renamed.contains(id)));
        }
    }

    fn update_one(&mut self, now: Now, member: &Member, changes: &mut Changes) {
        let old = self.nodes.get(&member.name);
        let old_status = old.map(|old| old.status);
        let had_failed = self.listed_as_failed.contains(&member.name);
        let status = match (member.state, old_status) {
            (State::Alive, _) => Status::Member,
            // The agent lists a node of another cluster as failed until it forgets it.
            (_, Some(Status::Gone)) => Status::Gone,
            (State::Failed, _) => Status::Failed,
            (State::Left, Some(Status::Removed)) => Status::Removed,
            (State::Left, _) if had_failed && member.is_server => Status::Removed,
            (State::Leaving | State::Left, _) => Status::Left,
        };
        let was_kept = old_status.is_some_and(Status::is_kept);
        if was_kept && status == Status::Left && member.state == State::Left && member.is_server {
            changes.unclear.push(member.name.clone());
        }
        // What the agent knows of a dead node may be older than the record.
        let last = old.filter(|_| status != Status::Member);
        let node = Node {
            name: member.name.clone(),
            addr: last.map_or(member.addr, |last| last.addr),
            id: last.and_then(|last| last.id.clone()).or_else(|| member.id.clone()),
            is_server: member.is_server,
            status,
            last_seen: last.map_or(now.wall, |last| last.last_seen),
        };
        if old.is_some_and(|old| old.id.is_some() && old.id != node.id) {
            changes.new_ids.push(member.name.clone());
        }
        let is_same = |old: &Node| Node { last_seen: node.last_seen, ..old.clone() } == node;
        changes.is_changed |= !old.is_some_and(is_same);
        self.nodes.insert(member.name.clone(), node);
    }

    fn set_status(&mut self, name: &[u8], status: Status) {
        if let Some(node) = self.nodes.get_mut(name) {
            node.status = status;
        }
    }
}
