//! Fails the nodes that went while the host was off, by [`Policy::fail_missing_after`].
//!
//! No event reports such a node, so it would stay alive in the file for ever.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use snapshot_format::{Addr, Name};

use super::recorder::Recorder;
use crate::nodes::Table;
use crate::time::LONGEST_WAIT;
use crate::{Instant, Member, Now, Policy, State};

/// Number of nodes failed before others may use the state, which takes some tens of microseconds.
const STRIDE: usize = 32;

/// The nodes that the file had as alive, and that no event of this run was about. It exists only while there are any.
#[derive(Clone, Debug)]
pub(super) struct Missing {
    /// A copy of these nodes, each of which is also alive in the state. A scan of the copy marks how far they are failed.
    nodes: Table,
    /// For how long the host must still have a peer, counted from `has_peer_since`.
    remaining: Duration,
    /// The time of the last member event, if the host has a peer.
    has_peer_since: Option<Instant>,
}

impl Missing {
    /// Returns the alive nodes of a recovered state without the owner, if the policy has the rule and there are any.
    pub(super) fn new(policy: &Policy, state: &State) -> Option<Box<Self>> {
        let remaining = policy.fail_missing_after.filter(|after| *after <= LONGEST_WAIT)?;
        let mut missing = Self { nodes: state.alive.clone(), remaining, has_peer_since: None };
        if let Some(owner) = policy.identity.node() {
            missing.remove(owner);
        }
        missing.nodes.arena_mut().begin_scan();
        (missing.nodes.len() > 0).then(|| Box::new(missing))
    }

    /// Returns for how much longer the host must have a peer.
    fn remaining(&self, now: Instant) -> Duration {
        let passed = self.has_peer_since.map(|since| now.0.saturating_sub(since.0));
        self.remaining.saturating_sub(passed.unwrap_or_default())
    }

    fn remove(&mut self, name: Name<'_>) {
        self.nodes.change_one(&self.nodes.to(name, None));
    }

    /// Takes the next node of the scan, unless an event has removed it. `text` gets its name and address.
    fn take_next<'a>(&mut self, text: &'a mut Vec<u8>) -> Option<Member<'a>> {
        text.clear();
        self.nodes.arena_mut().scan(1, |node| {
            text.extend_from_slice(node);
            true
        });
        // An address has no space.
        let space = text.iter().rposition(|&byte| byte == b' ')?;
        let name = Name::unchecked(&text[..space]);
        self.remove(name);
        Some(Member::trusted(name, Addr::unchecked(&text[space + 1..])))
    }
}

impl Recorder {
    /// Handles that an event about this node was recorded: the node is not missing, and the host may have gained its first
    /// peer or lost its last one.
    #[cold]
    pub(super) fn handle_reported(&mut self, now: Instant, name: Name<'_>) {
        let Some(missing) = &mut self.missing else { return };
        missing.remove(name);
        let joined = self.state.len() - missing.nodes.len();
        // Without the name of the host, one of the nodes that have joined may be the host.
        let has_host =
            self.policy.identity.node().is_none_or(|it| self.state.addr_of(it).is_some());
        missing.remaining = missing.remaining(now);
        missing.has_peer_since = (joined > usize::from(has_host)).then_some(now);
        self.missing.take_if(|missing| missing.nodes.len() == 0);
    }

    /// Returns when to fail the next missing nodes.
    ///
    /// They wait while a full piece waits for the disk, so that their records never overflow the write buffer.
    pub(super) fn missing_due_at(&self) -> Option<Instant> {
        let missing = self.missing.as_ref().filter(|_| !self.pending.has_sealed())?;
        Some(missing.has_peer_since? + missing.remaining)
    }

    /// Fails some missing nodes if they are due, and returns whether they were.
    pub(super) fn fail_missing(&mut self, now: Now) -> bool {
        let is_due =
            |recorder: &Self| recorder.missing_due_at().is_some_and(|at| at <= now.instant);
        if !is_due(self) {
            return false;
        }
        let mut text = Vec::new();
        for _ in 0..STRIDE {
            if let Some(member) = self.missing.as_mut().and_then(|it| it.take_next(&mut text)) {
                self.fail(now, member);
            }
            self.missing.take_if(|missing| missing.nodes.len() == 0);
            // The buffer may be smaller than a piece. Most of it stays free for the events of the host.
            if self.pending.bytes() > self.policy.max_pending / 4 {
                self.pending.seal(now.wall);
            }
            if !is_due(self) {
                break;
            }
        }
        self.check_overflow(now);
        true
    }
}
