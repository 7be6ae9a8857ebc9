//! What a guard knows of each node, and which of them are to be found again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use snapshot_engine::{Instant, Now};
use snapshot_format::UnixMillis;

pub use self::life::Files;
pub(crate) use self::life::Life;
use self::retention::Retention;
use crate::{AgentConfig, Member, OwnList, Pool, State};

mod life;
mod retention;

/// How long an agent may take to leave. Serf waits a few seconds, so that the others hear of it.
const LEAVE_TAKES: Duration = Duration::from_secs(15);

/// What is known of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the host creates it from a line of its file")]
pub struct Node {
    /// The name, which can be any bytes. A server whose name is unknown gets one that begins with its id, until it
    /// answers or is listed.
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

impl Node {
    /// Returns whether the node was a member when the agent last had news of it, or had only failed.
    pub(crate) const fn is_expected(&self) -> bool {
        matches!(self.status, Status::Member | Status::Failed)
    }

    /// Returns whether the name only stands in for the real one, because it begins with the id.
    pub(crate) fn has_stand_in_name(&self) -> bool {
        self.id.as_ref().is_some_and(|id| !id.is_empty() && self.name.starts_with(id.as_bytes()))
    }

    /// Returns whether this server of the WAN pool or of Nomad belongs to an area, with which its name then ends.
    pub(crate) fn is_in(&self, area: &str) -> bool {
        let place = area.split('/').next().unwrap_or(area);
        self.name.strip_suffix(place.as_bytes()).is_some_and(|name| name.ends_with(b"."))
    }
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
/// | not at all | failed | for 72 hours, or as [configured](crate::AgentConfig::reconnect_timeout) |
/// | not at all, but a new server: a server, and the agent is a client | removed | yes |
/// | not as alive, after it was [forgotten](Self::forget) | gone | no |
///
/// Autopilot of Consul and Nomad removes a failed server as an operator does, and only servers.
///
/// Servers are kept for longer while the agent has no leader, and while their whole datacenter or region is missing.
#[derive(Clone, Debug, Default)]
pub struct Record {
    own: Option<Vec<u8>>,
    nodes: BTreeMap<Vec<u8>, Node>,
    /// The servers that the last list had as failed. A node that the list had not at all may since have left on purpose.
    listed_as_failed: BTreeSet<Vec<u8>>,
    /// The names of the servers, so that the rules need not search thousands of clients for them.
    servers: Vec<Vec<u8>>,
    /// The number of nodes whose status is kept, including the agent.
    known: usize,
    retention: Retention,
    rejoins_after_leave: bool,
    /// The leave of the agent, as long as it may not have ended.
    leave: Option<Leave>,
    pub(crate) life: Life,
}

/// A leave of the guarded agent.
#[derive(Clone, Copy, Debug)]
struct Leave {
    /// Until when the agent may list itself as alive although it is leaving.
    until: Instant,
    /// Whether the agent was down since, or has listed itself as leaving.
    has_ended: bool,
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
    ///
    /// The nodes do not say whether the machine has had other files or another address. The [file](crate::file) does.
    #[must_use]
    pub fn new(own: Option<&[u8]>, nodes: impl IntoIterator<Item = Node>) -> Self {
        let nodes = nodes.into_iter().map(|node| (node.name.clone(), node)).collect();
        let mut record = Self { own: own.map(<[u8]>::to_vec), nodes, ..Self::default() };
        record.index();
        record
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
        self.update_keeping(now, list, &BTreeSet::new())
    }

    /// Updates the record, and keeps the nodes with these names beyond their time.
    pub(crate) fn update_keeping(
        &mut self,
        now: Now,
        list: &OwnList,
        blocked: &BTreeSet<Vec<u8>>,
    ) -> Changes {
        let mut changes = Changes::default();
        let Some(own) = list.own() else { return changes };
        if self.own().and_then(|name| self.node(name)).is_some_and(|old| old.addr != own.addr) {
            changes.is_changed = self.note_new_address(now.wall);
        }
        if self.own.as_ref() != Some(&list.name) {
            self.own = Some(list.name.clone());
            changes.is_changed = true;
        }
        changes.is_changed |= self.forget_old_names(list);
        let is_new = |server: &Member| {
            self.node(&server.name).is_none_or(|old| old.id.is_some() && old.id != server.id)
        };
        // A client that was away has not seen the removal of the servers that were replaced.
        let has_replacements = !own.is_server && list.members.servers().any(is_new);
        let stays_away = self.stays_away(now.instant, own, list.has_company());
        for member in list.members.iter().filter(|member| !stays_away || member.name != list.name) {
            self.update_one(now, member, &mut changes);
        }
        let failed =
            list.members.iter().filter(|member| member.is_server && member.state == State::Failed);
        self.listed_as_failed = failed.map(|member| member.name.clone()).collect();
        for node in self.nodes.values_mut().filter(|node| list.members.named(&node.name).is_none())
        {
            let status = match node.status {
                Status::Member | Status::Failed if node.is_server && has_replacements => {
                    Status::Removed
                }
                Status::Member => Status::Failed,
                status => status,
            };
            changes.is_changed |= status != node.status;
            node.status = status;
        }
        self.index();
        if self.expire(now, list, blocked) {
            changes.is_changed = true;
            self.index();
        }
        changes
    }

    /// Follows the configuration of the agent from the next list on.
    pub(crate) const fn configure(&mut self, pool: Pool, config: AgentConfig) {
        self.rejoins_after_leave = config.rejoin_after_leave;
        self.retention.configure(pool, config.reconnect_timeout);
    }

    /// Notes whether the agent has a leader, for the next list.
    pub(crate) const fn set_leader(&mut self, has_leader: bool) {
        self.retention.has_leader = Some(has_leader);
    }

    /// Returns whether the agent has a leader, if the host says it.
    pub(crate) const fn has_leader(&self) -> Option<bool> {
        self.retention.has_leader
    }

    /// Records that the guarded agent leaves on purpose, as its snapshot may show before its list does.
    pub(crate) fn leave(&mut self, now: Instant) {
        self.leave = Some(Leave { until: now + LEAVE_TAKES, has_ended: false });
        if let Some(own) = self.own.clone() {
            self.set_status(&own, Status::Left);
        }
    }

    /// Records that the guarded agent does not run, so that a leave is over.
    pub(crate) const fn agent_is_down(&mut self) {
        if let Some(leave) = &mut self.leave {
            leave.has_ended = true;
        }
    }

    /// Returns whether the agent may still have been leaving at the last list.
    pub(crate) const fn is_leaving(&self) -> bool {
        self.leave.is_some()
    }

    /// Gives a node the name under which it has answered, unless a node with another id has it. Returns whether it did.
    pub(crate) fn rename(&mut self, old: &[u8], new: &[u8]) -> bool {
        let id = self.node(old).and_then(|node| node.id.as_ref());
        let is_taken = |other: &Node| {
            other.status == Status::Gone || other.id.is_some() && other.id.as_ref() != id
        };
        if self.own() == Some(new) || self.node(new).is_some_and(is_taken) {
            return false;
        }
        let Some(node) = self.nodes.remove(old) else { return false };
        self.nodes.insert(new.to_vec(), Node { name: new.to_vec(), ..node });
        self.index();
        true
    }

    /// Drops the missing nodes that the list does not contain, because they may belong to another cluster.
    pub(crate) fn drop_unlisted(&mut self, list: &OwnList) {
        self.nodes
            .retain(|name, node| !node.status.is_kept() || list.members.named(name).is_some());
        self.index();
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

    /// Returns the servers with any status, including the agent.
    pub(crate) fn servers(&self) -> impl Iterator<Item = &Node> {
        self.servers.iter().filter_map(|name| self.node(name))
    }

    /// Returns the number of nodes that have neither left nor are gone, including the agent.
    pub(crate) const fn known(&self) -> usize {
        self.known
    }

    /// Returns whether the agent keeps the status of one that left.
    ///
    /// Such an agent is alive again after its restart, but alone until another node joins it.
    fn stays_away(&mut self, now: Instant, own: &Member, has_company: bool) -> bool {
        let is_alive = own.state == State::Alive;
        self.leave
            .take_if(|leave| leave.until <= now || leave.has_ended && is_alive && !has_company);
        if !is_alive {
            self.agent_is_down();
            return false;
        }
        self.has_left() && (self.is_leaving() || (!has_company && !self.rejoins_after_leave))
    }

    /// Removes the nodes that are listed under a new name. Under the old one, they would be missing.
    ///
    /// Returns whether there were any.
    fn forget_old_names(&mut self, list: &OwnList) -> bool {
        let is_new = |member: &&Member| !self.nodes.contains_key(&member.name);
        let renamed: BTreeSet<_> =
            list.members.alive().filter(is_new).filter_map(|member| member.id.as_ref()).collect();
        let is_listed = |node: &Node| {
            list.members.iter().any(|member| member.id == node.id && member.name != node.name)
        };
        let before = self.nodes.len();
        self.nodes.retain(|_, node| {
            let is_renamed = node.id.as_ref().is_some_and(|id| renamed.contains(id));
            let is_replaced = || node.is_server && node.has_stand_in_name() && is_listed(node);
            !is_renamed && !is_replaced()
        });
        self.nodes.len() < before
    }

    fn update_one(&mut self, now: Now, member: &Member, changes: &mut Changes) {
        let old = self.nodes.get_mut(&member.name);
        let old_status = old.as_ref().map(|old| old.status);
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
        let Some(node) = old else {
            let Member { name, addr, id, is_server, .. } = member.clone();
            let node = Node { name, addr, id, is_server, status, last_seen: now.wall };
            self.nodes.insert(member.name.clone(), node);
            changes.is_changed = true;
            return;
        };
        // What the agent knows of a dead node may be older than the record.
        let is_alive = status == Status::Member;
        if (is_alive || node.id.is_none()) && node.id != member.id {
            if node.id.is_some() {
                changes.new_ids.push(member.name.clone());
            }
            node.id.clone_from(&member.id);
            changes.is_changed = true;
        }
        let addr = if is_alive { member.addr } else { node.addr };
        let new = (addr, member.is_server, status);
        changes.is_changed |= (node.addr, node.is_server, node.status) != new;
        (node.addr, node.is_server, node.status) = new;
        if is_alive {
            node.last_seen = now.wall;
        }
    }

    fn set_status(&mut self, name: &[u8], status: Status) {
        if let Some(node) = self.nodes.get_mut(name) {
            self.known += usize::from(status.is_kept());
            self.known -= usize::from(node.status.is_kept());
            node.status = status;
        }
    }

    /// Finds the servers and counts the nodes after a change.
    fn index(&mut self) {
        self.servers =
            self.nodes().filter(|node| node.is_server).map(|node| node.name.clone()).collect();
        self.known = self.nodes().filter(|node| node.status.is_kept()).count();
    }
}
