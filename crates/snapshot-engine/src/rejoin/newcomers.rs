//! The nodes that a host has first met in this run. They are dialled only after it has ended up alone.

use alloc::boxed::Box;

use snapshot_format::{Addr, Name, Record, UnixMillis};

use super::Membership;
use crate::{Candidate, Instant, Policy, State};

/// Keeps the nodes as a snapshot does: all that are alive, and a limited number of failed ones.
#[derive(Clone)]
pub(super) struct Newcomers {
    state: State,
    owner: Option<Box<[u8]>>,
}

impl Newcomers {
    pub(super) fn new(seed: u64) -> Self {
        Self { state: State::new(&Policy::default(), seed), owner: None }
    }

    pub(super) fn set_owner(&mut self, name: &[u8]) {
        self.owner = Some(name.into());
    }

    /// Handles a change of a node. `addr` is the address in its event, if there is one.
    pub(super) fn handle(
        &mut self,
        now: Instant,
        name: &[u8],
        addr: Option<Addr<'_>>,
        membership: Membership,
    ) {
        let Ok(name) = Name::new(name) else { return };
        match membership {
            Membership::Alive => self.state.extend(addr.map(|addr| Record::Alive { name, addr })),
            Membership::Gone => _ = self.state.apply(&Record::NotAlive { name }),
            Membership::Failed if self.state.failure_of(name).is_some() => {}
            Membership::Failed => {
                // A failed node keeps the address that has worked.
                let Some(addr) = self.state.addr_of(name).or(addr) else { return };
                let addr = addr.as_bytes().to_vec();
                // The time only orders the failures.
                let at = UnixMillis(u64::try_from(now.0.as_millis()).unwrap_or(u64::MAX));
                let failed = Record::Failed { name, addr: Addr::unchecked(&addr), at };
                self.state.extend([Record::NotAlive { name }, failed]);
            }
        }
    }

    /// Returns the nodes to dial, without the host itself.
    pub(super) fn candidates(&self, seed: u64) -> impl Iterator<Item = Candidate<'_>> {
        let owner = self.owner.as_deref().and_then(|name| Name::new(name).ok());
        self.state.rejoin_candidates(owner, seed)
    }

    pub(super) fn contains(&self, name: &[u8]) -> bool {
        let is_known =
            |name| self.state.addr_of(name).is_some() || self.state.failure_of(name).is_some();
        Name::new(name).is_ok_and(is_known)
    }

    pub(super) fn has_member_at(&self, addr: &[u8]) -> bool {
        self.state.alive().any(|(_, at)| at.as_bytes() == addr)
    }
}
