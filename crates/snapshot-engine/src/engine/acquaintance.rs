//! Whether the host has met another node.

use alloc::boxed::Box;

use crate::Instant;

/// When the host first saw another node alive. Serf and other engines also report the join of the host itself.
#[derive(Clone, Debug)]
pub(super) struct Acquaintance {
    /// The name of the host. If it is unknown, this is the first node that joined, which may be the host.
    own: Option<Box<[u8]>>,
    first_met: Option<Instant>,
}

impl Acquaintance {
    pub(super) fn new(own: Option<&[u8]>) -> Self {
        Self { own: own.map(Box::from), first_met: None }
    }

    /// Handles a node that is alive.
    pub(super) fn meet(&mut self, now: Instant, name: &[u8]) {
        if self.first_met.is_none() && **self.own.get_or_insert_with(|| name.into()) != *name {
            self.first_met = Some(now);
        }
    }

    pub(super) const fn first_met(&self) -> Option<Instant> {
        self.first_met
    }
}
