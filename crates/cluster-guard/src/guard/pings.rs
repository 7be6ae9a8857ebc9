//! In a large cluster, a server pings a missing client before it asks for its members.
//!
//! The list of the server can be up to a minute old, so the client has often returned by itself. A ping costs little,
//! while the answer of the client would have thousands of members.

use snapshot_engine::Instant;

use super::lists::LIST_SLOWLY;
use super::rate::Role;
use super::target::{FIRST_WAIT, Outcome, Purpose};
use super::targets::Lane;
use super::{Asked, Guard, Question};

impl Guard {
    /// Returns whether a question needs the members of its node.
    ///
    /// If not, the host may find out in a cheaper way whether an agent runs there, and pass that to
    /// [`handle_ping`](Self::handle_ping).
    #[must_use]
    pub fn needs_whole_answer(&self, question: Question) -> bool {
        let Some(Asked::Target { key, servers, .. }) = self.questions.get(&question) else {
            return true;
        };
        let (Some(target), Some((listed, _))) = (self.targets.get(key), &self.list) else {
            return true;
        };
        let is_still_missing = |since: Instant| !self.lists.is_behind || since < *listed;
        self.run.once
            || !servers.is_empty()
            || self.lists.is_cheap()
            || (self.rate.role, target.lane) != (Role::Server, Lane::Others)
            || target.purpose != Purpose::Find
            || target.runs_since.is_some_and(is_still_missing)
    }

    /// Handles whether an agent runs at the address of a question, instead of its answer.
    pub fn handle_ping(&mut self, now: Instant, question: Question, runs: bool) {
        if !runs {
            return self.handle_answer(now, question, None);
        }
        let Some(Asked::Target { key, .. }) = self.questions.remove(&question) else { return };
        let Some(target) = self.targets.get_mut(&key) else { return };
        target.runs_since.get_or_insert(now);
        target.outcome = Outcome::Open;
        // By then, a check has shown whether the list is still right.
        self.targets.schedule(&key, now + LIST_SLOWLY + FIRST_WAIT);
    }
}
