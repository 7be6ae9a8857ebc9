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
/// A group that leaves none pays for its turns with [`CREDIT`].
type Share = (Group, u8, u8);

/// Any ranking can be wrong, as after a whole pool was retired. So two of three attempts follow the random order of
/// [`Stored`], and reaching a live node takes at most 1.5 times as long as in that order alone.
const STARTING: [Share; Group::COUNT] =
    [(Seed, 1, 1), (Stored, 2, 1), (Latest, 1, 2), (Recent, 1, 1), (Earlier, 1, 1)];

/// With a timeout of 10 s, each of the latest nodes is dialled every 80 s.
const CONNECTED: [Share; Group::COUNT] =
    [(Latest, 1, 1), (Seed, 1, 1), (Recent, 1, 1), (Earlier, 1, 1), (Stored, 1, 1)];

/// Without a peer, the seeds and the older nodes matter more. The latest nodes get only their [`CREDIT`].
const ISOLATED: [Share; Group::COUNT] =
    [(Seed, 1, 1), (Latest, 1, 0), (Recent, 1, 1), (Earlier, 1, 1), (Stored, 1, 1)];

/// What the latest nodes earn in each turn of any group, and what a turn costs them. Four of their turns then take at most
/// twelve in all, even if a seed delays the last one: two minutes with a timeout of 10 s.
const CREDIT: u8 = 4;
const COST: u8 = 11;

/// Which group is next.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turns {
    /// For each group, the number of turns since its [`Share`] began.
    taken: [u8; Group::COUNT],
    credit: u8,
}

/// A node comes before the first seed, so that agents which start together do not all join at the same one.
impl Default for Turns {
    fn default() -> Self {
        let mut taken = [0; Group::COUNT];
        taken[Seed as usize] = 1;
        Self { taken, credit: COST }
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
        let shares = match situation {
            Situation::Starting { .. } => STARTING,
            Situation::Connected => CONNECTED,
            Situation::Isolated => ISOLATED,
        };
        let ready = shares.map(|(group, ..)| {
            let (due, index) = first(group)?;
            let mut rivals = rivals(group, situation).iter().filter_map(|&rival| first(rival));
            rivals.all(|(at, _)| due < at).then_some(index)
        });
        self.credit = self.credit.min(COST + CREDIT - 1) + CREDIT;
        for (place, (group, own, others)) in shares.into_iter().enumerate() {
            let taken = &mut self.taken[group as usize];
            *taken = if *taken < own + others { *taken } else { 0 };
            let has_turn = *taken < own && (others > 0 || self.credit >= COST);
            let is_last = ready[place + 1..].iter().all(Option::is_none);
            if ready[place].is_some() && (has_turn || is_last) {
                *taken = own.min(*taken + 1);
                self.credit = self.credit.saturating_sub(if group == Latest { COST } else { 0 });
                return ready[place];
            }
            *taken += u8::from(*taken >= own);
        }
        None
    }
}

/// Returns the groups whose nodes are more promising than those of this group.
const fn rivals(group: Group, situation: Situation) -> &'static [Group] {
    match (group, situation) {
        // Without a ranking, these three groups have only the failed nodes of the file.
        (Latest, Situation::Starting { has_ranking: false }) => &[Stored],
        (Recent, Situation::Starting { has_ranking: false }) => &[Stored, Latest],
        (Earlier, Situation::Starting { has_ranking: false }) => &[Stored, Latest, Recent],
        (Seed | Latest, _) | (Stored, Situation::Starting { .. }) => &[],
        (Recent | Stored, _) => &[Latest],
        (Earlier, _) => &[Latest, Recent],
    }
}
