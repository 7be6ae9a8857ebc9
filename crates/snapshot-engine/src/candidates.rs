//! The nodes to contact after a restart.

use alloc::vec::Vec;
use core::fmt;

use rand::SeedableRng;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use snapshot_format::formatting::pad;
use snapshot_format::{Addr, Name, UnixMillis};

use crate::State;

/// A node to contact after a restart.
///
/// It borrows from a [`State`]. With the `Snapshotter` of snapshot-io, take that crate's `OwnedCandidate` instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(bound(deserialize = "'de: 'a")))]
#[non_exhaustive]
pub struct Candidate<'a> {
    /// The name of the node.
    pub name: Name<'a>,
    /// Its last known address.
    pub addr: Addr<'a>,
    /// When it failed; `None` if it was alive.
    pub failed: Option<UnixMillis>,
}

/// Shows `NAME at ADDR`, and `(failed)` after a failed node.
impl fmt::Display for Candidate<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let failed = if self.failed.is_some() { " (failed)" } else { "" };
        pad(f, format_args!("{} at {}{failed}", self.name, self.addr))
    }
}

impl State {
    /// Returns the nodes to contact after a restart, without `own`.
    ///
    /// Alive nodes come first, in random order so that agents do not all start with the same one. Failed nodes follow,
    /// the newest first. The shuffle takes time and 4 bytes for each alive node, however few the caller uses.
    pub fn rejoin_candidates(
        &self,
        own: Option<Name<'_>>,
        seed: u64,
    ) -> impl Iterator<Item = Candidate<'_>> {
        let own = own.map(|own| own.as_bytes().to_vec());
        let mut order: Vec<_> = self.alive.places().collect();
        order.shuffle(&mut SmallRng::seed_from_u64(seed));
        let alive = order.into_iter().filter_map(|place| self.alive.at(place));
        let alive = alive.map(|(name, addr)| Candidate { name, addr, failed: None });
        let failed = self.failed.newest_first();
        let failed = failed.map(|node| Candidate {
            name: node.name,
            addr: node.addr,
            failed: Some(node.failure.at),
        });
        alive
            .chain(failed)
            .filter(move |candidate| own.as_deref() != Some(candidate.name.as_bytes()))
    }
}
