//! Decides which removed nodes `revive` restores.
//!
//! A node that has left may run in another cluster by now, and an agent that dials it merges the two. So a node is
//! restored only if the file shows that it failed, or if the operator names it.

use std::collections::{BTreeMap, HashMap, HashSet};

use serfsnap_files::snapshot::rules::REJOIN_SETTINGS;
use snapshot_engine::Document;
use snapshot_format::{Addr, Name, Record};

use super::{Departures, How};
use crate::diagnosis::owner::{Owner, is_same_node};

/// The removed nodes that `revive` restores, by its arguments.
#[derive(Clone, Copy, Debug, Default)]
pub struct Revival<'a> {
    /// Only nodes that were removed at this line or later, and the chosen ones.
    pub since_line: u64,
    /// Also those of [`How::Failed`].
    pub with_failed: bool,
    /// Also those of [`How::Removed`].
    pub with_removed: bool,
    /// Also these, whatever became of them.
    pub chosen: &'a [Chosen<'a>],
}

/// A node that the operator has named.
#[derive(Clone, Copy, Debug)]
pub struct Chosen<'a> {
    pub name: Name<'a>,
    /// With its address, the node is restored even if an earlier edit has removed its lines.
    pub addr: Option<Addr<'a>>,
}

/// Why a node is not restored.
#[derive(Clone, Debug)]
pub enum Omission<'a> {
    /// It failed or left at this address.
    MayHaveLeft(Addr<'a>),
    Other(String),
}

/// The addresses that no further node may get, each with the reason.
pub(super) type Taken = HashMap<Box<[u8]>, String>;

impl<'a> Revival<'a> {
    /// Returns the document with the restored nodes, and the reason for each omitted node.
    pub fn apply(
        self,
        before: &Document,
        departures: &'a Departures,
        owner: &Owner,
    ) -> (Document, BTreeMap<Name<'a>, Omission<'a>>) {
        let mut document = before.clone();
        let mut omitted = BTreeMap::new();
        let mut choice = Choice::new(self.chosen);
        for rejoin_after_leave in REJOIN_SETTINGS {
            let restored = self.restore(
                before,
                departures,
                owner,
                &mut choice,
                &mut document,
                rejoin_after_leave,
            );
            omitted.extend(restored);
        }
        for (name, addr) in choice.not_found() {
            if document.state(true).addr_of(name).is_some() {
                continue;
            }
            match taken(&document, owner, true).remove(addr.as_bytes()) {
                Some(why) => _ = omitted.insert(name, Omission::Other(why)),
                None => revive(&mut document, false, name, addr),
            }
        }
        (document, omitted)
    }

    /// Restores the nodes for one setting of `rejoin_after_leave`. Returns the reason for each omitted node.
    fn restore(
        self,
        before: &Document,
        departures: &'a Departures,
        owner: &Owner,
        choice: &mut Choice<'a>,
        document: &mut Document,
        rejoin_after_leave: bool,
    ) -> BTreeMap<Name<'a>, Omission<'a>> {
        let state = before.state(rejoin_after_leave);
        let mut omitted = BTreeMap::new();
        let mut taken = taken(before, owner, rejoin_after_leave);
        // If several nodes had the same address, the latest one is restored.
        let mut departures: Vec<_> = departures.all(rejoin_after_leave).collect();
        departures.reverse();
        for (name, departure) in departures {
            // The address in the `#@failed` line is newer.
            let failed_at = state.failure_of(name).map(|(addr, _)| addr);
            let addrs = || [failed_at, departure.addr()].into_iter().flatten();
            // `find` marks what it has found, so it must see both addresses.
            let is_chosen = addrs().filter(|addr| choice.find(name, *addr)).count() > 0;
            if departure.line < self.since_line && !is_chosen {
                continue;
            }
            let free = addrs().find(|addr| !taken.contains_key(addr.as_bytes()));
            let why_taken = addrs().find_map(|addr| taken.get(addr.as_bytes())).cloned();
            let other = |why: &str| Some(Omission::Other(why.to_owned()));
            let omission = match departure.how {
                _ if is_chosen => None,
                How::Gone if free.is_some() => departure.addr().map(Omission::MayHaveLeft),
                // The state keeps a limited number of failed nodes, and drops the oldest ones.
                How::Failed if !self.with_failed || failed_at.is_none() => continue,
                How::Removed if !self.with_removed => {
                    other("it was removed after it had failed; use --with-removed to restore it")
                }
                How::Left => other("it left"),
                How::Gone | How::Down | How::Failed | How::Removed => None,
            };
            if let Some(addr) = free.filter(|_| omission.is_none()) {
                revive(document, rejoin_after_leave, name, addr);
            }
            // The other setting may have restored the node already, or know it at another address.
            let restored = document.state(rejoin_after_leave).addr_of(name);
            // An earlier node at the address of one that has left would lead the agent to the latter.
            let has_left = matches!(departure.how, How::Gone | How::Left);
            if let Some(addr) = restored.or_else(|| departure.addr().filter(|_| has_left)) {
                let why = || format!("{name} was at {addr} later");
                taken.entry(addr.as_bytes().into()).or_insert_with(why);
            }
            let omission = omission.or_else(|| why_taken.map(Omission::Other));
            omitted.extend(omission.filter(|_| restored.is_none()).map(|why| (name, why)));
        }
        omitted
    }
}

/// The chosen nodes, and whether the removed nodes of the file include them.
struct Choice<'a> {
    names: HashSet<&'a [u8]>,
    by_addr: BTreeMap<&'a [u8], (Name<'a>, Addr<'a>, bool)>,
}

impl<'a> Choice<'a> {
    fn new(chosen: &[Chosen<'a>]) -> Self {
        let mut choice = Self { names: HashSet::new(), by_addr: BTreeMap::new() };
        for &Chosen { name, addr } in chosen {
            match addr {
                Some(addr) => _ = choice.by_addr.insert(addr.as_bytes(), (name, addr, false)),
                None => _ = choice.names.insert(name.as_bytes()),
            }
        }
        choice
    }

    /// Returns whether a removed node is chosen. Beside its address, the name may lack its domain or datacenter.
    fn find(&mut self, name: Name<'_>, addr: Addr<'_>) -> bool {
        match self.by_addr.get_mut(addr.as_bytes()) {
            Some((chosen, _, is_found)) if is_same_node(chosen.as_bytes(), name.as_bytes()) => {
                *is_found = true;
                true
            }
            _ => self.names.contains(name.as_bytes()),
        }
    }

    fn not_found(self) -> impl Iterator<Item = (Name<'a>, Addr<'a>)> {
        self.by_addr
            .into_values()
            .filter_map(|(name, addr, found)| (!found).then_some((name, addr)))
    }
}

/// Returns the addresses of the alive nodes and of the agent itself.
pub(super) fn taken(document: &Document, owner: &Owner, rejoin_after_leave: bool) -> Taken {
    let alive = document.state(rejoin_after_leave).alive();
    let alive = alive.map(|(name, addr)| (addr, format!("{name} has its address {addr} now")));
    let own = owner.own_addr().and_then(|addr| Addr::new(addr).ok());
    let own = own.map(|addr| (addr, format!("the agent itself has its address {addr}")));
    alive.chain(own).map(|(addr, why)| (addr.as_bytes().into(), why)).collect()
}

/// Restores a node, either for all agents or only for those with `rejoin_after_leave`.
fn revive(document: &mut Document, rejoin_after_leave: bool, name: Name<'_>, addr: Addr<'_>) {
    if document.state(rejoin_after_leave).addr_of(name).is_some() || !addr.is_dialable() {
        return;
    }
    if rejoin_after_leave {
        document.apply_before_leave(&Record::Alive { name, addr });
    } else {
        // A file can have only one address for a node, so the one that the other agents see is kept.
        let known: Option<Box<[u8]>> =
            document.state(true).addr_of(name).map(|addr| addr.as_bytes().into());
        let addr = known.as_deref().and_then(|known| Addr::new(known).ok()).unwrap_or(addr);
        document.apply(&Record::Alive { name, addr });
    }
}
