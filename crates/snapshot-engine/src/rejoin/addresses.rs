//! Lets a missing node rest while a member with another name has its address.
//!
//! Each contact with such a node would be a full join with that member.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;

use super::targets::Phase;
use super::{FIRST_WAIT, Rejoin};
use crate::Instant;

/// The nodes that rest for this reason, each with its address.
pub(super) type Displaced = BTreeSet<(Box<[u8]>, usize)>;

impl Rejoin {
    /// Lets a node rest after an attempt if a member or the host itself has its address. An isolated host tries everything.
    ///
    /// Without an answer, the node gets a second attempt, because the member may just have gone.
    pub(super) fn rest_if_displaced(&mut self, index: usize) {
        let target = &self.targets[index];
        if !self.has_other_member() || !target.has_answered && target.wait <= 2 * FIRST_WAIT {
            return;
        }
        let addr = self.targets[index].addr.clone();
        if self.is_own_address(&addr) || self.targets.has_member_at(&addr) {
            self.enter(index, Phase::Resting);
            self.displaced.insert((addr, index));
        }
    }

    /// Returns the address of a member or of the host, if nodes may rest because of it.
    pub(super) fn held_address(&self, name: &[u8]) -> Option<Box<[u8]>> {
        if self.displaced.is_empty() {
            return None;
        }
        if self.is_owner(name) {
            return self.owner.as_ref()?.addr.clone();
        }
        let target = &self.targets[*self.nodes.get(name)?];
        (target.phase == Phase::Found).then(|| target.addr.clone())
    }

    /// Resumes the nodes that rest at this address, unless it is still in use.
    pub(super) fn resume_displaced(&mut self, now: Instant, addr: Option<Box<[u8]>>) {
        let Some(addr) = addr else { return };
        if self.is_own_address(&addr) || self.targets.has_member_at(&addr) {
            return;
        }
        let at_addr = (addr.clone(), 0)..=(addr, usize::MAX);
        while let Some(entry) = self.displaced.range(at_addr.clone()).next().cloned() {
            self.displaced.remove(&entry);
            let (addr, index) = entry;
            let target = &self.targets[index];
            if target.phase == Phase::Resting && target.is_sought && target.addr == addr {
                self.targets.change(index, |it| (it.phase, it.since) = (Phase::Due(now), None));
            }
        }
    }

    pub(super) fn is_own_address(&self, addr: &[u8]) -> bool {
        self.owner.as_ref().is_some_and(|owner| owner.addr.as_deref() == Some(addr))
    }
}
