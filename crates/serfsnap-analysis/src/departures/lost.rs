//! Finds the peers that only the older lines of a file have, and that every rewrite therefore drops.

use snapshot_engine::Document;
use snapshot_format::{Addr, Name};

use super::revival::taken;
use super::{Departures, How};
use crate::diagnosis::owner::Owner;

impl Departures {
    /// Returns the nodes that `revive` can restore only from older lines, the latest loss first.
    ///
    /// That leaves out a node that is known to have left, one whose `#@failed` line a rewrite keeps, and one whose
    /// address belongs to another node or to the agent itself.
    pub fn lost_peers(
        &self,
        document: &Document,
        owner: &Owner,
        rejoin_after_leave: bool,
    ) -> Vec<(Name<'_>, Addr<'_>)> {
        let departures: Vec<_> = self.all(rejoin_after_leave).collect();
        // The addresses of all alive nodes cost time, and many files have lost no peer.
        if departures.is_empty() {
            return Vec::new();
        }
        let mut taken = taken(document, owner, rejoin_after_leave);
        let state = document.state(rejoin_after_leave);
        let mut lost = Vec::new();
        for (name, departure) in departures.into_iter().rev() {
            let Some(addr) = departure.addr().filter(Addr::is_dialable) else { continue };
            let is_kept = departure.how == How::Failed || state.failure_of(name).is_some();
            // `recover` removes the agent itself from its file, which then lacks the agent's address.
            let is_peer = name.as_bytes() != owner.name && !taken.contains_key(addr.as_bytes());
            if is_peer && !is_kept && departure.how != How::Left {
                lost.push((name, addr));
            }
            if matches!(departure.how, How::Gone | How::Left) {
                taken.entry(addr.as_bytes().into()).or_default();
            }
        }
        lost
    }
}
