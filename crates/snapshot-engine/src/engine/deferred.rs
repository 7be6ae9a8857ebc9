//! Member events of a burst, deferred so that they are handled together.
//!
//! Most of the time of an event goes to cache misses on its node. When many records wait for the disk anyway, the next
//! members are deferred for a moment, so that their nodes can be prefetched together. Callers cannot notice: whatever
//! looks at the state handles the deferred events first.
//!
//! Deferred events also need no reading of the time, which takes a tenth of an event.

use alloc::vec::Vec;
use core::ops::Range;

use snapshot_format::{Addr, Name};

use super::recorder::Recorder;
use crate::{Event, Member, Now, Position};

/// Number of records waiting for the disk from which on events are deferred. The write that is due will handle them
/// soon.
const BURST: u64 = 16;

/// Positions reserved for each deferred event: one for its own record, the others for failed nodes that it drops.
/// Unused ones are skipped.
const RESERVED: u64 = 8;

/// Maximum number of deferred events: enough to prefetch their nodes together, few enough not to delay the last caller.
const MAX_EVENTS: usize = 16;

/// Maximum length of all deferred names and addresses, in bytes.
const MAX_TEXT: usize = 16 * 1024;

/// Events that have a position but are not handled yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Deferred {
    /// The last time that the engine was given.
    pub(super) now: Now,
    /// Names and addresses, one after another.
    text: Vec<u8>,
    members: Vec<DeferredMember>,
}

/// A member whose address follows its name in the text.
#[derive(Clone, Debug)]
struct DeferredMember {
    name: Range<usize>,
    addr_end: usize,
    is_alive: bool,
}

impl Deferred {
    /// Defers an event if it belongs to a burst, and returns whether it did.
    #[inline]
    pub(super) fn push(&mut self, recorder: &Recorder, event: &Event<'_>) -> bool {
        // While nodes are missing, the time at which the first peer joins or the last one goes must be exact.
        let is_barred = recorder.left || recorder.missing.is_some();
        if self.end(recorder).0 - recorder.progress.written.0 < BURST || is_barred {
            return false;
        }
        let (member, is_alive) = match event {
            Event::MemberJoin(member) | Event::MemberUpdate(member) => (member, true),
            Event::MemberLeave(member) => (member, false),
            _ => return false,
        };
        let name_start = self.text.len();
        self.text.extend_from_slice(member.name().as_bytes());
        let name = name_start..self.text.len();
        self.text.extend_from_slice(member.addr().as_bytes());
        let addr_end = self.text.len();
        self.members.push(DeferredMember { name, addr_end, is_alive });
        true
    }

    /// Returns the position after all events, deferred ones included.
    #[inline]
    pub(super) const fn end(&self, recorder: &Recorder) -> Position {
        Position(recorder.progress.accepted.0 + RESERVED * self.members.len() as u64)
    }

    #[inline]
    pub(super) const fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Returns whether the deferred events must be handled now.
    #[inline]
    pub(super) const fn is_full(&self) -> bool {
        self.members.len() >= MAX_EVENTS || self.text.len() > MAX_TEXT
    }

    /// Returns whether another event can be deferred without handling them.
    #[inline]
    pub(super) const fn has_room(&self) -> bool {
        self.members.len() < MAX_EVENTS - 1 && self.text.len() <= MAX_TEXT
    }

    /// Handles all deferred events, in their order.
    pub(super) fn handle(&mut self, recorder: &mut Recorder) {
        let Self { now, text, members } = self;
        recorder.prefetch(members.iter().map(|member| &text[member.name.clone()]));
        for DeferredMember { name, addr_end, is_alive } in members.iter() {
            let addr = Addr::unchecked(&text[name.end..*addr_end]);
            let member = Member::trusted(Name::unchecked(&text[name.clone()]), addr);
            let end = Position(recorder.progress.accepted.0 + RESERVED);
            let event =
                if *is_alive { Event::MemberJoin(member) } else { Event::MemberLeave(member) };
            recorder.handle_event(*now, event);
            debug_assert!(recorder.progress.accepted <= end, "more records than reserved");
            recorder.progress.accepted = end;
        }
        text.clear();
        members.clear();
    }
}
