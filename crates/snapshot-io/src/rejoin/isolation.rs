//! Decides when the log says that the host has no peer, and that it has one again.

use std::time::Duration;

use snapshot_engine::Instant;

use crate::report::Report;

/// A round has a contact for each target, but at most this many. They reach each of the nodes that were lost last, and take
/// two minutes with a timeout of 10 s.
const LONGEST_ROUND: usize = 12;

/// A round lasts at least this long. A host that only sends datagrams ends its contacts before an answer can arrive.
const SHORTEST_ROUND: Duration = Duration::from_secs(1);

/// The contacts since the start of the host, or since it has lost its last peer.
#[derive(Debug, Default)]
pub(super) struct Isolation {
    contacts: u64,
    /// The number of rounds that have ended.
    rounds: u64,
    round_start: Instant,
    in_round: usize,
}

impl Isolation {
    /// Handles that a contact begins without a peer, which may end a round. Returns a warning for the first round, the tenth,
    /// the hundredth, and so on.
    pub(super) fn handle_contact(
        &mut self,
        now: Instant,
        missing: usize,
        seeds: usize,
    ) -> Option<Report> {
        let ends_round = self.in_round >= (missing + seeds).min(LONGEST_ROUND)
            && self.round_start + SHORTEST_ROUND <= now;
        if ends_round || self.contacts == 0 {
            (self.round_start, self.in_round) = (now, 0);
        }
        let report = Report::Isolated { contacts: self.contacts, missing, seeds };
        self.rounds += u64::from(ends_round);
        self.contacts += 1;
        self.in_round += 1;
        (ends_round && Report::is_due(self.rounds)).then_some(report)
    }

    /// Handles that the host has a peer. Returns a report if there was a warning.
    pub(super) fn end(&mut self) -> Option<Report> {
        let Self { contacts, rounds, .. } = std::mem::take(self);
        (rounds > 0).then_some(Report::HasPeer { contacts })
    }
}
