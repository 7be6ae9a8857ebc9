//! The latest user events of the cluster, and a digest to compare them with those of another agent.

use std::collections::BTreeMap;
use std::hash::Hasher;

/// Number of Lamport times whose events are kept: enough for an absence of some seconds at full load.
pub(crate) const LEN: u64 = 16 * 1024;
/// Number of Lamport times that share a part of the digest. Smaller parts would make the digest longer, and larger ones
/// the answer to a difference.
const PART: u64 = 64;

/// A user event as it is sent: the payload has its ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Event {
    pub(crate) time: u64,
    pub(crate) name: String,
    pub(crate) payload: Vec<u8>,
}

impl Event {
    /// Returns a number that is the same for all agents and differs between events.
    fn hash(&self) -> u64 {
        let mut hash = Fnv::default();
        hash.write(&self.time.to_le_bytes());
        hash.write(self.name.as_bytes());
        hash.write(&self.payload);
        hash.finish()
    }
}

/// The events after a Lamport time, for a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    /// The time before the first event. Earlier events are not wanted.
    pub(crate) after: u64,
    /// The time of the next event.
    pub(crate) clock: u64,
}

impl Span {
    /// Returns the span that two agents can compare.
    pub(crate) fn common(self, other: Self) -> Self {
        let clock = self.clock.max(other.clock);
        Self { after: self.after.max(other.after).max(clock.saturating_sub(LEN)), clock }
    }

    /// Returns whether a window with this span ignores events with this time.
    pub(crate) const fn is_old(self, time: u64) -> bool {
        time <= self.after || time.saturating_add(LEN) < self.clock
    }
}

#[derive(Debug)]
pub(crate) struct Window {
    /// The events by time and hash.
    events: BTreeMap<(u64, u64), Event>,
    /// The combined hashes of the events of each part.
    digest: BTreeMap<u64, u64>,
    span: Span,
}

/// What happened to an event that was offered to a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Offer {
    New,
    /// The window has it already.
    Known,
    /// It is from before this run, or too old to know whether it was here.
    Old,
}

impl Window {
    /// Creates an empty window for the events after this time.
    pub(crate) const fn new(after: u64) -> Self {
        let span = Span { after, clock: after.saturating_add(1) };
        Self { events: BTreeMap::new(), digest: BTreeMap::new(), span }
    }

    pub(crate) const fn span(&self) -> Span {
        self.span
    }

    /// Advances the clock to this time, if it is later. Returns whether it was.
    pub(crate) fn witness(&mut self, clock: u64) -> bool {
        let is_later = clock > self.span.clock;
        self.span.clock = self.span.clock.max(clock);
        is_later
    }

    pub(crate) fn insert(&mut self, event: Event) -> Offer {
        let time = event.time;
        if self.span.is_old(time) {
            return Offer::Old;
        }
        let hash = event.hash();
        if self.events.contains_key(&(time, hash)) {
            return Offer::Known;
        }
        self.events.insert((time, hash), event);
        *self.digest.entry(time / PART).or_default() ^= hash;
        self.witness(time.saturating_add(1));
        let first = self.span.clock.saturating_sub(LEN);
        while let Some(oldest) = self.events.first_entry().filter(|oldest| oldest.key().0 < first) {
            oldest.remove();
        }
        while let Some(oldest) =
            self.digest.first_entry().filter(|part| part.key() + 1 < first / PART)
        {
            oldest.remove();
        }
        Offer::New
    }

    /// Returns one number for each part of a span. They are equal if two agents have the same events.
    pub(crate) fn digest(&self, span: Span) -> Vec<u64> {
        let first = span.after / PART;
        // Of the first part, only some events belong to the span.
        let beginning = self.part(span, first).fold(0, |sum, event| sum ^ event.hash());
        let rest = first + 1..=span.clock.max(span.after) / PART;
        let rest = rest.map(|part| self.digest.get(&part).copied().unwrap_or_default());
        std::iter::once(beginning).chain(rest).collect()
    }

    /// Returns the events of a span in the parts where two digests differ.
    pub(crate) fn differing(&self, span: Span, a: &[u64], b: &[u64]) -> Vec<&Event> {
        let parts = a.iter().zip(b).zip(span.after / PART..);
        let parts = parts.filter(|((a, b), _)| a != b);
        parts.flat_map(|(_, part)| self.part(span, part)).collect()
    }

    fn part(&self, span: Span, part: u64) -> impl Iterator<Item = &Event> {
        let first = (part * PART).max(span.after.saturating_add(1));
        let end = part.saturating_add(1).saturating_mul(PART);
        self.events.range((first.min(end), 0)..(end, 0)).map(|(_, event)| event)
    }
}

/// The hash function FNV-1a. Unlike those of the standard library, it is the same in all versions.
struct Fnv(u64);

impl Default for Fnv {
    fn default() -> Self {
        Self(0xcbf2_9ce4_8422_2325)
    }
}

impl Hasher for Fnv {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(time: u64) -> Event {
        Event { time, name: "deploy".to_owned(), payload: time.to_le_bytes().to_vec() }
    }

    /// Lets two windows compare their events, and returns the times that each of them sends.
    fn compare(a: &Window, b: &Window) -> [Vec<u64>; 2] {
        let span = a.span().common(b.span());
        let digests = [a.digest(span), b.digest(span)];
        [a, b].map(|window| {
            let events = window.differing(span, &digests[0], &digests[1]);
            events.iter().map(|event| event.time).collect()
        })
    }

    #[test]
    fn equal_windows_send_nothing_and_others_what_is_missing() {
        for after in [0, 5, 63, 64, 100, 1_000_000] {
            let [mut a, mut b] = [Window::new(0), Window::new(after)];
            for time in (1..after + 1000).rev().take(3000).collect::<Vec<_>>().into_iter().rev() {
                a.insert(event(time));
                b.insert(event(time));
            }
            assert_eq!(compare(&a, &b), [Vec::<u64>::new(), Vec::new()], "{after}");
            let missing = after + 1000;
            a.insert(event(missing));
            let [from_a, from_b] = compare(&a, &b);
            assert!(from_a.contains(&missing) && !from_b.contains(&missing), "{after}");
            assert!(from_a.len() <= 64 && from_a.iter().all(|time| *time > after), "{from_a:?}");
        }
    }

    #[test]
    fn a_window_forgets_old_events_and_takes_none_twice() {
        let mut window = Window::new(0);
        for time in 1..=100_000 {
            assert_eq!(window.insert(event(time)), Offer::New);
        }
        assert_eq!(window.insert(event(100_000)), Offer::Known);
        assert_eq!(window.insert(event(100_000 - LEN)), Offer::Old);
        assert!(window.events.len() as u64 <= LEN + 1, "{}", window.events.len());
        assert!(window.digest.len() as u64 <= LEN / PART + 3, "{}", window.digest.len());
    }
}
