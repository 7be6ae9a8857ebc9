//! The nodes to contact after a restart.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::fmt;

use rand::SeedableRng;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use snapshot_format::formatting::pad;
use snapshot_format::{Addr, Name, UnixMillis};

use crate::State;
use crate::nodes::Ranked;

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

/// The nodes that earlier runs have seen, the most promising first.
pub(crate) struct Ranking<'a> {
    pub(crate) nodes: Vec<Ranked<'a>>,
    /// Whether the other alive nodes are less promising than these.
    pub(crate) is_reliable: bool,
}

impl State {
    /// Returns the nodes to contact after a restart, without `own`.
    ///
    /// Alive nodes come first, in random order so that agents do not all start with the same one. Every third of them is
    /// instead the most promising node that earlier runs have [seen](Self::seen). Failed nodes follow, the newest first.
    /// The shuffle takes time and 4 bytes for each alive node, however few the caller uses.
    pub fn rejoin_candidates(
        &self,
        own: Option<Name<'_>>,
        seed: u64,
    ) -> impl Iterator<Item = Candidate<'_>> {
        self.candidates(own, seed, &self.contact_ranking(own, seed).nodes)
    }

    /// Returns the candidates, with the alive nodes of this ranking in every third place.
    ///
    /// Any ranking can be wrong, as after a whole pool was retired. With a third of the places, it delays the first live
    /// node by at most a half.
    pub(crate) fn candidates<'a>(
        &'a self,
        own: Option<Name<'_>>,
        seed: u64,
        ranking: &[Ranked<'a>],
    ) -> impl Iterator<Item = Candidate<'a>> + use<'a> {
        let own = own.map(|own| own.as_bytes().to_vec());
        let is_other = move |name: Name<'_>| own.as_deref() != Some(name.as_bytes());
        let mut order: Vec<_> = self.alive.places().collect();
        order.shuffle(&mut SmallRng::seed_from_u64(seed));
        let is_peer = is_other.clone();
        let random = order.into_iter().filter_map(|place| self.alive.at(place));
        let mut random = random.filter(move |&(name, _)| is_peer(name));
        let ranked = ranking.iter().filter_map(|it| Some((it.name, self.addr_of(it.name)?)));
        let mut ranked: VecDeque<_> = ranked.collect();
        let mut taken = BTreeSet::new();
        let alive = (1_usize..).map_while(move |place| {
            if place % 3 == 0
                && let Some(node) = ranked.pop_front()
            {
                taken.insert(node.0);
                return Some(node);
            }
            let node = random.find(|(name, _)| !taken.contains(name))?;
            ranked.retain(|other| other.0 != node.0);
            Some(node)
        });
        let alive = alive.map(|(name, addr)| Candidate { name, addr, failed: None });
        let failed = self.failed.newest_first().filter(move |node| is_other(node.name));
        alive.chain(failed.map(|node| Candidate {
            name: node.name,
            addr: node.addr,
            failed: Some(node.failure.at),
        }))
    }

    /// Returns the nodes that earlier runs have seen, without `own`.
    ///
    /// Only a node that has returned shows that the host records the nodes that it knows. Without one, its real peers may
    /// have no rank, so only a few nodes get an early place.
    pub(crate) fn contact_ranking(&self, own: Option<Name<'_>>, seed: u64) -> Ranking<'_> {
        const ON_TRIAL: usize = 4;
        let mut nodes = self.ranking(|nodes| nodes.shuffle(&mut SmallRng::seed_from_u64(!seed)));
        nodes.retain(|it| Some(it.name) != own);
        // Without the name of the host, one of the nodes may be the host.
        let returned = nodes.iter().filter(|it| it.has_returned()).count();
        let is_reliable = returned > usize::from(own.is_none());
        if !is_reliable {
            nodes.truncate(ON_TRIAL);
        }
        Ranking { nodes, is_reliable }
    }
}
