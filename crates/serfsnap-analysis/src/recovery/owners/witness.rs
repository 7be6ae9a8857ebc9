//! What the files of all agents say about the owner of one server's log.
//!
//! | word | meaning |
//! |---|---|
//! | owner | the node that the server is taken for so far |
//! | listed | at the host that Raft has for the server's id |
//! | successor | a node that was recorded last at an address which another node had before |
//! | suspect | a new name in the server's log that Raft does not show to be a peer |

use std::borrow::Cow;
use std::cmp::Reverse;

use cluster_recovery::{Facts, Log, Node, Product, Server, host_of};

use super::super::arrivals::{Servers, without_suffix};
use super::super::mapping::as_address;
use super::super::view::Moved;

/// The servers of Raft in all given files.
pub(super) struct Raft {
    /// Those of all lists, the newest first.
    known: Vec<Server>,
    /// The number of servers in the newest log. Without entries it is unknown, because a snapshot may be old.
    pub(super) size: usize,
    /// The number of intact logs.
    pub(super) logs: usize,
}

/// One server beside all agents.
#[derive(Clone, Copy)]
pub(super) struct Witness<'a> {
    /// Its position among the agents.
    pub(super) at: usize,
    facts: &'a Facts,
    all: &'a [Cow<'a, Facts>],
    raft: &'a Raft,
}

impl Raft {
    pub(super) fn of(all: &[Cow<'_, Facts>]) -> Self {
        let servers = || all.iter().filter(|facts| facts.is_server);
        let mut logs: Vec<&Log> = servers().filter_map(|facts| facts.log()).collect();
        // Each machine may have the facts in another order.
        logs.sort_by_key(|log| (Reverse(log.last), log.servers()));
        let mut snapshots: Vec<_> =
            servers().filter_map(|it| it.details.raft.snapshot.as_ref()).collect();
        snapshots.sort_by_key(|snapshot| (Reverse(snapshot.at), &snapshot.servers));
        let lists = logs.iter().flat_map(|log| &log.configurations).map(|list| &list.servers);
        let lists: Vec<_> =
            lists.chain(snapshots.iter().map(|snapshot| &snapshot.servers)).collect();
        let with_entries = logs.first().filter(|log| !log.terms.is_empty());
        let size = with_entries.map_or(usize::MAX, |log| log.servers().len());
        Self { known: lists.into_iter().flatten().cloned().collect(), size, logs: logs.len() }
    }

    /// Returns the RPC address of a server.
    pub(super) fn listed(&self, facts: &Facts) -> Option<&str> {
        let own = self.known.iter().find(|server| Some(server.id.as_str()) == id(facts));
        own.map(|server| server.address.as_str())
    }

    fn has_host_of(&self, node: &Node) -> bool {
        self.known.iter().any(|server| host_of(&server.address) == host_of(&node.address))
    }

    /// Returns the answers of the servers that have a log or an address in Raft, each with its position.
    pub(super) fn ask<'a, T>(
        &'a self,
        all: &'a [Cow<'a, Facts>],
        question: impl Fn(Witness<'a>) -> Option<T>,
    ) -> Vec<(usize, T)> {
        let counts = |facts: &Facts| {
            facts.is_server && (facts.log().is_some() || self.listed(facts).is_some())
        };
        let servers = all.iter().enumerate().filter(|(_, facts)| counts(facts));
        servers
            .filter_map(|(at, facts)| Some((at, question(Witness { at, facts, all, raft: self })?)))
            .collect()
    }
}

impl<'a> Witness<'a> {
    fn owner(self) -> Option<&'a Node> {
        self.facts.gossip.owner.as_ref()
    }

    pub(super) fn is_owner(self, node: &Node) -> bool {
        self.owner().is_some_and(|owner| owner.name == node.name)
    }

    pub(super) fn listed(self) -> Option<&'a str> {
        self.raft.listed(self.facts).map(host_of)
    }

    pub(super) fn is_at_raft_address(self) -> bool {
        self.owner().is_some_and(|owner| self.is_listed(owner))
    }

    /// Returns whether a node is at the host that Raft has for this server.
    fn is_listed(self, node: &Node) -> bool {
        Some(host_of(&node.address)) == self.listed()
    }

    fn arrivals(self) -> &'a [Node] {
        self.facts.details.gossip.arrivals.as_deref().unwrap_or_default()
    }

    /// Returns whether the owner is not the name with which the log begins.
    pub(super) fn has_new_name(self) -> bool {
        self.arrivals().iter().any(|node| self.is_owner(node))
    }

    /// Returns whether the log shows no owner, or ends with a node that no other log has.
    pub(super) fn may_have_new_name(self) -> bool {
        self.owner().is_none() || self.facts.details.gossip.doubtful_name.is_some()
    }

    /// Returns the other agents, without copies of this one.
    fn others(self) -> impl Iterator<Item = Self> {
        let others = self.all.iter().enumerate().filter(move |(at, facts)| {
            *at != self.at && id(facts).is_none_or(|other| Some(other) != id(self.facts))
        });
        others.map(move |(at, facts)| Self { at, facts, ..self })
    }

    /// Returns whether this is the owner of another agent's log, and more than a guess.
    fn is_claimed(self, node: &Node) -> bool {
        let is_certain = |other: Self| match other.facts.details.gossip.arrivals {
            Some(_) => !other.has_new_name(),
            None => !other.facts.is_server || other.is_at_raft_address(),
        };
        self.others().any(|other| other.is_owner(node) && is_certain(other))
    }

    fn is_successor(self, node: &Node) -> bool {
        let (details, alive) = (&self.facts.details.gossip, &self.facts.gossip.alive);
        match details.arrivals {
            // A kill can lose the line of the old node in one log.
            Some(_) => self.all.iter().any(|it| it.details.gossip.successors.contains(&node.name)),
            None => {
                alive.iter().any(|other| other.address == node.address && other.name != node.name)
            }
        }
    }

    /// Returns whether Raft has had another server at the host of a node, which has not taken that address over.
    fn is_peer(self, node: &Node) -> bool {
        let is_there = |server: &Server| {
            Some(server.id.as_str()) != id(self.facts)
                && host_of(&server.address) == host_of(&node.address)
        };
        self.raft.known.iter().any(is_there) && !self.is_successor(node)
    }

    /// Returns the new names that may be those of this server, in their order.
    fn suspects(self) -> Vec<&'a Node> {
        self.arrivals().iter().filter(|node| !self.is_peer(node)).collect()
    }

    /// Returns the node with the name of the configuration or the host, unless the order of the lines rules it out.
    ///
    /// A name that another agent has, too, is that of a template, or of the machine to which directories were copied.
    fn namesake(self) -> Option<&'a Node> {
        let expected = |facts: &'a Facts| {
            facts.config.as_ref().and_then(|it| it.name.as_ref()).unwrap_or(&facts.host)
        };
        let name = expected(self.facts);
        if self.others().any(|other| expected(other.facts) == name || other.facts.host == *name) {
            return None;
        }
        let is_nomad = self.facts.product == Some(Product::Nomad);
        let has_name =
            |node: &&Node| node.name == *name || (is_nomad && without_suffix(&node.name) == name);
        let servers = Servers::of(self.facts, &[]);
        // Without the order, the name at Raft's address may be from before a start at an address that Raft lacks.
        let may_be_last = |node: &&Node| {
            let is_outdated = |own| self.is_listed(node) && !self.raft.has_host_of(own);
            servers.as_ref().is_none_or(|servers| servers.have(&node.name))
                && self.owner().is_none_or(|own| {
                    self.facts.details.gossip.arrivals.is_none() && !is_outdated(own)
                })
        };
        let unordered = self.facts.gossip.alive.iter().filter(has_name).find(may_be_last);
        self.owner().into_iter().chain(self.arrivals()).find(has_name).or(unordered)
    }

    /// Returns the [`namesake`](Self::namesake), if the files agree that it may be this server.
    pub(super) fn named(self) -> Option<&'a Node> {
        let fits = |node| (self.is_listed(node) || !self.is_peer(node)) && !self.is_claimed(node);
        self.namesake().filter(|node| self.is_owner(node) || fits(*node))
    }

    /// Returns the node for which a recovery has taken this server. Its log may have needed no edit.
    pub(super) fn named_by_recovery(self) -> Option<&'a Node> {
        let name = self.facts.details.gossip.applied_map.as_ref()?.names.get(id(self.facts)?)?;
        let mut nodes = self.facts.gossip.alive.iter().chain(self.arrivals());
        nodes.find(|node| node.name == *name && !self.is_owner(node))
    }

    /// Returns the position of the suspect that Raft has for this server, unless it has taken its address over.
    fn listed_suspect(self) -> Option<usize> {
        self.suspects().iter().position(|node| {
            self.is_listed(node) && !self.is_successor(node) && !self.is_claimed(node)
        })
    }

    /// Returns the new name at whose address Raft has this server, if Raft also shows that the supposed owner is wrong.
    ///
    /// A new log of a server that has exchanged its address also has such a name. Then Raft has another server at the
    /// owner's address, or it has never changed the address, and the log of that name's server is missing.
    pub(super) fn corrected_by_raft(self) -> Option<&'a Node> {
        let (suspects, at, owner) = (self.suspects(), self.listed_suspect()?, self.owner()?);
        let there =
            self.raft.known.iter().find(|it| host_of(&it.address) == host_of(&owner.address));
        let has_left_it = there.is_some_and(|server| Some(server.id.as_str()) == id(self.facts));
        let is_wrong = if self.has_new_name() {
            let is_earlier = suspects[..at].iter().any(|node| self.is_owner(node));
            !self.is_settled() && (self.is_peer(owner) || (has_left_it && is_earlier))
        } else {
            has_left_it || (there.is_none() && self.raft.logs > 1)
        };
        (is_wrong && !self.is_at_raft_address()).then_some(suspects[at])
    }

    /// Returns the last of several nodes at Raft's address, if the log shows no owner and nothing is in doubt.
    pub(super) fn successor_at_raft_address(self) -> Option<&'a Node> {
        let details = &self.facts.details.gossip;
        let is_last =
            |node: &&Node| self.is_listed(node) && details.successors.contains(&node.name);
        let last = self.facts.gossip.alive.iter().find(is_last)?;
        let is_open = self.owner().is_none() && !details.is_owner_doubtful;
        (is_open && !self.others().any(|other| other.is_owner(last))).then_some(last)
    }

    /// Returns whether the owner needs no order of lines: its name, its configured address or a plan confirms it.
    pub(super) fn is_settled(self) -> bool {
        let configured =
            self.facts.config.as_ref().and_then(|config| config.gossip_address.as_ref());
        let details = &self.facts.details.gossip;
        let planned = details.applied_map.as_ref().and_then(|it| it.addresses.get(id(self.facts)?));
        details.is_owner_doubtful
            || self
                .owner()
                .zip(planned)
                .is_some_and(|(owner, at)| host_of(&owner.address) == host_of(at))
            || self.named().is_some_and(|node| self.is_owner(node))
            || (self.owner().is_some_and(|owner| Some(&owner.address) == configured)
                && !self.has_new_name())
    }

    /// Returns whether other evidence contradicts an owner that is not settled, or it is only one of several new names.
    pub(super) fn is_misread(self) -> bool {
        let Some(owner) = self.owner() else { return false };
        let is_shared =
            self.facts.log().is_some() && self.others().any(|other| other.owner() == Some(owner));
        // A single directory may have been copied to the machine of a peer.
        if self.named().is_some() || (self.raft.logs > 1 && self.namesake().is_some()) {
            return true;
        } else if self.listed().is_none() || !self.has_new_name() {
            return is_shared && self.listed().is_some() && !self.is_at_raft_address();
        }
        // A server records its own new name before those of its peers.
        let later = self.suspects().split_off(self.listed_suspect().map_or(0, |at| at + 1));
        let first = later.first().copied();
        if self.is_at_raft_address() {
            let has_left_first =
                self.is_successor(owner) && first.is_some_and(|it| !self.raft.has_host_of(it));
            return has_left_first || (is_shared && !self.is_claimed(owner));
        }
        // A peer would be in its own log, too.
        let is_only_here = later.contains(&owner)
            && self.raft.logs >= self.raft.size
            && self
                .others()
                .all(|other| !other.facts.is_server || !other.facts.gossip.alive.contains(owner));
        // Once a leader has corrected the addresses, one that Raft knows may be that of a peer under its new name.
        let is_first = first == Some(owner)
            && (self.listed_suspect().is_none() || !self.raft.has_host_of(owner));
        is_shared || !(is_first || is_only_here)
    }

    /// Returns the suspects after the owner that are no other agent.
    pub(super) fn unexplained(self) -> Vec<&'a Node> {
        let mut suspects = self.suspects();
        let own = suspects.iter().position(|node| self.is_owner(node));
        suspects.drain(..own.or_else(|| self.listed_suspect()).map_or(0, |at| at + 1));
        let is_other =
            |other: Self, node| other.is_owner(node) && (other.is_settled() || !other.is_misread());
        suspects.retain(|node| !self.others().any(|other| is_other(other, node)));
        suspects
    }

    /// Returns the address that the map has for the id of this server, or for its address in Raft.
    pub(super) fn mapped(self, moved: Moved<'_>) -> Option<String> {
        moved(&as_address(id(self.facts)?)).or_else(|| moved(self.raft.listed(self.facts)?))
    }

    /// Returns the suspect that was recorded last at a host, unless the files show it to be another server.
    pub(super) fn last_run_at(self, host: &str) -> Option<&'a Node> {
        let is_first = |it: Self, node: &Node| it.suspects().first() == Some(&node);
        let there = self.suspects().into_iter().filter(|node| host_of(&node.address) == host);
        let last = there.max_by_key(|node| self.is_successor(node))?;
        let has_it = |other: Self| {
            (other.is_owner(last) && other.is_settled())
                || (is_first(other, last) && !is_first(self, last))
        };
        (!self.others().any(has_it)).then_some(last)
    }

    /// Returns a name that this server has had. Its peers reach it by its address, whatever its name is now.
    pub(super) fn earlier_self(self) -> Option<&'a Node> {
        let first =
            self.raft.known.iter().rfind(|server| Some(server.id.as_str()) == id(self.facts));
        let Some(first) = first else { return self.owner() };
        let was_there = |node: &&Node| {
            host_of(&node.address) == host_of(&first.address)
                && !self.is_successor(node)
                && !self.is_claimed(node)
        };
        let certain = self.owner().filter(|_| !self.has_new_name() && !self.is_misread());
        certain.or_else(|| self.facts.gossip.alive.iter().find(was_there))
    }
}

fn id(facts: &Facts) -> Option<&str> {
    facts.config.as_ref().and_then(|config| config.id.as_deref()).or(facts.id.as_deref())
}
