//! Keeps the long lists of nodes that clients have in little memory.
//!
//! 500 clients with 5,000 nodes each have 2.5 million entries, but only about 5,000 different ones. So each node is
//! stored once, a list is a set of numbers, and the facts have only its key in `Gossip::alive_key`.
//! Such facts are *packed*. They can be compared as they are, but must be unpacked before they are stored or planned with.

use std::borrow::Cow;
use std::sync::{Mutex, PoisonError};

use cluster_recovery::{Facts, Node};

use crate::fleet::{Ids, NodeInterner};

/// The maximum length of a list that stays in the facts. Such lists take 10 kB each.
const MAX_SHORT: usize = 100;

/// The store of the lists, which several threads may fill. A key has a meaning only in the store that gave it.
#[derive(Default)]
pub struct LongLists {
    nodes: NodeInterner,
    /// The different lists. The key of a list is its place.
    lists: Mutex<Vec<Ids>>,
}

impl LongLists {
    /// Packs the facts of a client with a long list.
    pub(super) fn pack(&self, facts: &mut Facts) {
        let nodes = facts.gossip.alive.iter();
        // No snapshot has a space in an address, but facts may have been edited.
        if nodes.clone().all(|node| !node.address.contains(' '))
            && let Some(key) =
                self.key(facts, nodes.map(|node| (node.name.as_str(), node.address.as_str())))
        {
            (facts.gossip.alive, facts.gossip.alive_key) = (Vec::new(), Some(key));
        }
    }

    /// Stores the names and addresses of a list, and returns its key. Returns `None` if the list belongs in the facts.
    pub(super) fn key<'a>(
        &self,
        facts: &Facts,
        nodes: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Option<usize> {
        // Servers are few, and the plan needs all their nodes.
        if facts.is_server || facts.log().is_some() {
            return None;
        }
        let nodes: Vec<_> = nodes.map(|(name, addr)| (name.as_bytes(), addr.as_bytes())).collect();
        if nodes.len() <= MAX_SHORT {
            return None;
        }
        let list = self.nodes.numbers_of(nodes.into_iter());
        let mut lists = self.lists.lock().unwrap_or_else(PoisonError::into_inner);
        lists.iter().position(|other| *other == list).or_else(|| {
            lists.push(list);
            Some(lists.len() - 1)
        })
    }

    /// Returns the facts with all their nodes.
    pub(super) fn unpacked<'a>(&self, facts: &'a Facts) -> Cow<'a, Facts> {
        if facts.gossip.alive_key.is_none() {
            return Cow::Borrowed(facts);
        }
        let lists = self.so_far();
        Cow::Owned(lists.with(facts, lists.numbers(facts)))
    }

    /// Returns the different nodes that packed facts have, which `Gossip::alive` does not show.
    pub(super) fn packed_nodes<'a>(&self, all: impl Iterator<Item = &'a Facts>) -> Vec<Node> {
        let lists = self.so_far();
        let mut is_used = vec![false; lists.nodes.len()];
        all.flat_map(|facts| lists.numbers(facts)).for_each(|number| is_used[number] = true);
        lists
            .nodes
            .into_iter()
            .zip(is_used)
            .filter_map(|(node, used)| used.then_some(node))
            .collect()
    }

    /// Returns a copy in which nodes can be looked up by number.
    pub(super) fn so_far(&self) -> ListTable {
        let lists = self.lists.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let all = self.nodes.so_far();
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        let node = |number| Node { name: text(all.name(number)), address: text(all.addr(number)) };
        ListTable { nodes: (0..all.len()).map(node).collect(), lists }
    }
}

/// All nodes and lists that have been packed so far.
pub(super) struct ListTable {
    /// The nodes by number. Numbers depend on which file was read first, so no result may depend on their order.
    pub nodes: Vec<Node>,
    lists: Vec<Ids>,
}

impl ListTable {
    /// Returns the numbers of the nodes of packed facts, and none for other facts.
    pub(super) fn numbers(&self, facts: &Facts) -> impl Iterator<Item = usize> + use<'_> {
        facts.gossip.alive_key.and_then(|key| self.lists.get(key)).into_iter().flat_map(Ids::iter)
    }

    /// Returns the alive nodes of any facts, in no particular order.
    pub(super) fn alive<'a>(&'a self, facts: &'a Facts) -> impl Iterator<Item = &'a Node> {
        facts.gossip.alive.iter().chain(self.numbers(facts).map(|number| &self.nodes[number]))
    }

    /// Returns facts that have the nodes with these numbers in place of their key.
    pub(super) fn with(&self, facts: &Facts, numbers: impl Iterator<Item = usize>) -> Facts {
        let mut facts = facts.clone();
        facts.gossip.alive_key = None;
        facts.gossip.alive.extend(numbers.map(|number| self.nodes[number].clone()));
        facts.gossip.alive.sort_unstable();
        facts
    }
}
