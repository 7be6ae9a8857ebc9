//! Whether the host has met another node.

use alloc::boxed::Box;

/// Whether the host has seen another node alive. Serf and other engines also report the join of the host itself.
#[derive(Clone, Debug, Default)]
pub(crate) struct Acquaintance {
    /// The name of the host. If it is unknown, this is the first node that joined, which may be the host.
    own: Option<Box<[u8]>>,
    has_met_another: bool,
}

impl Acquaintance {
    pub(crate) fn new(own: Option<&[u8]>) -> Self {
        Self { own: own.map(Box::from), has_met_another: false }
    }

    /// Handles a node that is alive.
    pub(crate) fn meet(&mut self, name: &[u8]) {
        if !self.has_met_another {
            self.has_met_another = **self.own.get_or_insert_with(|| name.into()) != *name;
        }
    }

    /// Handles that the host is the only member left.
    pub(crate) const fn forget_others(&mut self) {
        self.has_met_another = false;
    }

    /// Returns the name of the host, or of the node that may be the host.
    pub(crate) fn own(&self) -> Option<&[u8]> {
        self.own.as_deref()
    }

    pub(crate) const fn has_met_another(&self) -> bool {
        self.has_met_another
    }
}
