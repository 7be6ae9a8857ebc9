//! Chooses the group of the next attempt.

use super::groups::Group::{self, Earlier, Latest, Recent, Seed, Stored};
use crate::Instant;

/// What the host knows of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Situation {
    /// It has had no peer yet, and there are [`Stored`] nodes. `has_ranking` says whether earlier runs show which are promising.
    Starting { has_ranking: bool },
    /// It has a peer.
    Connected,
    /// It has no peer, and knows which nodes were alive last.
    Isolated,
}

/// A group, the number of turns that it takes in a row, and the number that it then leaves to the groups after it.
type Share = (Group, u8, u8);

/// Any ranking can be wrong, as after a whole pool was retired. So two of three attempts follow the random order of
/// [`Stored`], and a live node is reached at most 1.5 times later than in that order alone.
const STARTING: [Share; Group::COUNT] =
    [(Seed, 1, 1), (Stored, 2, 1), (Latest, 1, 2), (Recent, 1, 1), (Earlier, 1, 1)];

/// With a timeout of 10 s, each of the latest nodes is dialled every 80 s.
const LATEST_FIRST: [Share; Group::COUNT] =
    [(Latest, 1, 1), (Seed, 1, 1), (Recent, 1, 1), (Earlier, 1, 1), (Stored, 1, 1)];

/// Without a peer, the older nodes matter more. With a timeout of 10 s, each of the latest nodes is still dialled every 120 s,
/// and the seeds get half of all turns.
const ISOLATED: [Share; Group::COUNT] =
    [(Latest, 1, 2), (Seed, 3, 1), (Recent, 1, 1), (Earlier, 1, 1), (Stored, 1, 1)];

/// For each group, the number of turns since its [`Share`] began.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turns([u8; Group::COUNT]);

/// A node comes before the first seed, so that agents which start together do not all join at the same one.
impl Default for Turns {
    fn default() -> Self {
        let mut turns = [0; Group::COUNT];
        turns[Seed as usize] = 1;
        Self(turns)
    }
}

impl Turns {
    /// Returns the target of the next attempt. `first` returns the first target of a group if it is due, and since when.
    ///
    /// A group skips its turn while a more promising group has a node that has waited at least as long. So live nodes come
    /// first, and are dialled no less often.
    pub(super) fn take(
        &mut self,
        situation: Situation,
        first: impl Fn(Group) -> Option<(Instant, usize)>,
    ) -> Option<usize> {
        let has_older = [Recent, Earlier, Stored].into_iter().any(|group| first(group).is_some());
        let shares = match situation {
            Situation::Starting { .. } => STARTING,
            Situation::Isolated if has_older => ISOLATED,
            Situation::Connected | Situation::Isolated => LATEST_FIRST,
        };
        let ready = shares.map(|(group, ..)| {
            let (due, index) = first(group)?;
            let mut rivals = rivals(group, situation).iter().filter_map(|&rival| first(rival));
            rivals.all(|(at, _)| due < at).then_some(index)
        });
        for (place, (group, own, others)) in shares.into_iter().enumerate() {
            let turns = &mut self.0[group as usize];
            *turns = if *turns < own + others { *turns } else { 0 };
            let is_last = ready[place + 1..].iter().all(Option::is_none);
            if ready[place].is_some() && (*turns < own || is_last) {
                *turns = own.min(*turns + 1);
                return ready[place];
            }
            *turns += u8::from(*turns >= own);
        }
        None
    }
}

/// Returns the groups whose nodes are more promising than those of this group.
const fn rivals(group: Group, situation: Situation) -> &'static [Group] {
    match (group, situation) {
        // The first three groups then have only the failed nodes of the file.
        (Latest, Situation::Starting { has_ranking: false }) => &[Stored],
        (Recent, Situation::Starting { has_ranking: false }) => &[Stored, Latest],
        (Earlier, Situation::Starting { has_ranking: false }) => &[Stored, Latest, Recent],
        (Seed | Latest, _) | (Stored, Situation::Starting { .. }) => &[],
        (Recent | Stored, _) => &[Latest],
        (Earlier, _) => &[Latest, Recent],
    }
}
