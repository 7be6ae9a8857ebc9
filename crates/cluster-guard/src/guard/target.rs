//! A node that the guard looks for.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use snapshot_engine::Instant;

use super::targets::Lane;
use crate::{Notice, Reason};

/// The first and the longest back-off of a node. It doubles with each question. A question with a wrong key leaves an
/// error in the log of the node, so it must not come often.
pub(super) const FIRST_WAIT: Duration = Duration::from_secs(1);
pub(super) const LAST_WAIT: Duration = Duration::from_secs(30);
/// How long after a join the node is first asked whether it lists the agent.
pub(super) const FIRST_CONFIRMATION: Duration = Duration::from_secs(5);

/// A missing node, one whose join is not yet confirmed, or a configured address.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) purpose: Purpose,
    /// The lane in which it waits for a regular question.
    pub(super) lane: Lane,
    /// The back-off after the next question.
    pub(super) wait: Duration,
    /// Whether a question about the current purpose has ended.
    pub(super) was_asked: bool,
    pub(super) outcome: Outcome,
    /// The last notice about it. It is not repeated.
    reported: Option<Box<Notice>>,
    /// Since when it answers pings.
    pub(super) runs_since: Option<Instant>,
    /// Since when a member has two addresses.
    pub(super) conflict_since: Option<Instant>,
    /// The servers that are asked about Raft with the next question.
    pub(super) servers_to_ask: Vec<SocketAddr>,
}

/// Why a node is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To find out whether it may be joined.
    Find,
    /// To find out whether it lists the agent that has joined it.
    Confirm,
    /// It lists the agent, but is missing in the list of the agent, which must be cut. It is joined only if it no longer
    /// lists the agent.
    Watch,
}

/// The last result about a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// There is none yet.
    Open,
    /// It may be joined.
    Fit,
    /// It did not answer until this time.
    Silent(Instant),
    /// It breaks a rule whatever it answers, so it is not asked until that changes.
    Barred,
    /// Its answer broke a rule.
    Refused,
    /// It answered from what may be another cluster.
    Elsewhere,
}

impl Target {
    pub(super) const fn new(lane: Lane) -> Self {
        Self {
            purpose: Purpose::Find,
            lane,
            wait: FIRST_WAIT,
            was_asked: false,
            outcome: Outcome::Open,
            reported: None,
            runs_since: None,
            conflict_since: None,
            servers_to_ask: Vec::new(),
        }
    }

    /// Changes the purpose. The back-off starts with `wait`.
    pub(super) const fn begin(&mut self, purpose: Purpose, wait: Duration) {
        (self.purpose, self.wait, self.was_asked) = (purpose, wait, false);
    }

    /// Returns the current back-off and doubles it.
    pub(super) fn back_off(&mut self) -> Duration {
        let wait = self.wait;
        self.wait = (wait * 2).min(LAST_WAIT);
        wait
    }

    /// Returns whether the last notice had this reason, and the node has not fallen silent since.
    pub(super) fn is_refused_for(&self, reason: &Reason) -> bool {
        !matches!(self.outcome, Outcome::Silent(_))
            && matches!(self.reported.as_deref(), Some(Notice::Refused(refusal)) if refusal.reason == *reason)
    }

    /// Adds a notice unless it is the last one about this node.
    pub(super) fn report(&mut self, notice: Notice, notices: &mut VecDeque<Notice>) {
        if self.reported.as_deref() != Some(&notice) {
            self.reported = Some(Box::new(notice.clone()));
            notices.push_back(notice);
        }
    }
}
