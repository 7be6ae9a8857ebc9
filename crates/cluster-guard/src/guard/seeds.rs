//! The configured addresses, which a client asks when no known server is left.

use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use rand::seq::SliceRandom;
use snapshot_engine::Instant;

use super::rate::Role;
use super::target::{FIRST_WAIT, LAST_WAIT, Outcome, Purpose, Target};
use super::targets::{Key, Lane};
use super::{Guard, LastList, Verified};
use crate::{Encryption, Notice, Pool, State};

/// Maximum number of addresses in one round, chosen at random. A DNS name can have any number.
const SEEDS_PER_ROUND: usize = 32;

/// The schedule of the rounds.
#[derive(Clone, Debug, Default)]
pub(super) struct Seeds {
    is_on: bool,
    pub(super) are_trusted: bool,
    request: Request,
    /// When the next round begins, and the back-off after it; `None` before the first round.
    next: Option<(Instant, Duration)>,
    /// Whether the last round had any address.
    had_any: Option<bool>,
}

/// How far the host is with resolving the addresses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Request {
    #[default]
    None,
    New,
    Taken,
}

impl Guard {
    /// Lets a Consul client without a server fall back on the addresses in the configuration of its agent.
    ///
    /// After each [`poll`](Self::poll), the host must then call [`take_seed_request`](Self::take_seed_request).
    ///
    /// The addresses are asked only while each known server is silent or refused, and also after the agent has left and
    /// runs again. An address says where to ask, not whom to trust: the [rules](crate::rules::check) for a missing node
    /// apply to its answer. But if it is the address of a new server, no known one need run there.
    #[must_use]
    pub const fn with_seeds(mut self) -> Self {
        self.seeds.is_on = true;
        self
    }

    /// Lets a client join new servers at a [configured address](Self::with_seeds) although they list none of our ids.
    ///
    /// If the address leads to another cluster while the old one still runs, the client merges the two.
    #[must_use]
    pub const fn with_trusted_seeds(mut self) -> Self {
        self.seeds.are_trusted = true;
        self
    }

    /// Returns whether the host should now resolve the configured addresses, and pass them to
    /// [`handle_seeds`](Self::handle_seeds).
    pub fn take_seed_request(&mut self) -> bool {
        let is_new = self.seeds.request == Request::New;
        if is_new {
            self.seeds.request = Request::Taken;
        }
        is_new
    }

    /// Handles the gossip addresses that the configuration names. There may be none.
    pub fn handle_seeds(&mut self, now: Instant, mut addrs: Vec<SocketAddr>) {
        self.seeds.request = Request::None;
        if !self.wants_seeds() {
            return;
        }
        let wait = self.seeds.next.map_or(FIRST_WAIT, |(_, wait)| wait);
        let due = now + self.cut(wait * self.share());
        self.seeds.next = Some((due, (wait * 2).min(LAST_WAIT)));
        addrs.sort_unstable();
        addrs.dedup();
        if self.seeds.had_any.replace(!addrs.is_empty()) != Some(!addrs.is_empty()) {
            self.notices.push_back(Notice::NoServer { seeds: addrs.len() });
        }
        self.targets.retain_seeds(|addr| addrs.binary_search(&addr).is_ok());
        addrs.shuffle(&mut self.random);
        for key in addrs.into_iter().take(SEEDS_PER_ROUND).map(Key::Seed) {
            if self.targets.get(&key).is_none() {
                self.targets.insert(key.clone(), Target::new(Lane::Seeds));
            }
            if !self.is_asking(&key) {
                self.targets.schedule(&key, now);
            }
        }
    }

    /// Begins a round if one is due.
    pub(super) fn poll_seeds(&mut self, now: Instant) {
        if self.seeds_due().is_some_and(|due| due <= now) {
            self.seeds.request = Request::New;
        }
    }

    /// Returns when the next round begins.
    pub(super) fn seeds_due(&self) -> Option<Instant> {
        if self.seeds.request != Request::None || !self.wants_seeds() {
            return None;
        }
        match self.seeds.next {
            None => Some(Instant::default()),
            Some((due, _)) => (!self.run.once).then_some(due),
        }
    }

    /// Returns whether the agent is a client that sees no server, and each known one is silent or refused.
    pub(super) fn wants_seeds(&self) -> bool {
        let is_open = |target: &Target| matches!(target.outcome, Outcome::Open | Outcome::Fit);
        self.may_use_seeds()
            && self.lists.last == LastList::Complete
            && !self.record.is_leaving()
            && self.list().and_then(|list| list.own()).is_some_and(|own| own.state == State::Alive)
            && !self.record.servers().filter_map(|node| self.targets.node(&node.name)).any(is_open)
    }

    /// Returns whether the agent is one that uses the configured addresses.
    pub(super) fn may_use_seeds(&self) -> bool {
        self.seeds.is_on
            && self.settings.pool == Pool::Consul
            && self.rate.role == Role::Stranded
            && self.settings.encryption != Encryption::KeyMissing
    }

    /// Returns whether each configured address was asked, or none is needed.
    pub(super) fn are_seeds_done(&self) -> bool {
        !self.wants_seeds()
            || self.seeds.next.is_some() && self.targets.seeds().all(|seed| seed.was_asked)
    }

    /// Ends the rounds. The next one begins without a back-off.
    pub(super) fn reset_seeds(&mut self) {
        self.targets.retain_seeds(|_| false);
        (self.seeds.next, self.seeds.had_any) = (None, None);
    }

    /// Handles the answer of a configured address.
    pub(super) fn handle_seed(&mut self, now: Instant, answer: Verified) {
        let lists_agent = self.is_listed_in(&answer.there);
        let name = answer.name().to_vec();
        let Some(target) = self.targets.get_mut(&answer.key) else { return };
        if target.purpose == Purpose::Watch && lists_agent {
            target.report(Notice::ListIsCut { name }, &mut self.notices);
        } else if answer.there.has_servers() {
            self.join_if_fresh(now, answer);
        }
    }
}
