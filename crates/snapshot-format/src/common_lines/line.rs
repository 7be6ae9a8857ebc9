//! Decides which lines are common.

use crate::grammar::{self, Digits, run};
use crate::{Addr, LamportTime, MAX_NAME, Name};

/// A line without anything unusual: [`Record::parse`](crate::Record::parse) returns the record of the same name.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a reader must handle each")]
pub enum CommonLine<'a> {
    /// A name of at most [`MAX_NAME`] bytes that [is plain](Name::is_plain), and an address that
    /// [is dialable](Addr::is_dialable).
    Alive {
        /// The node.
        name: Name<'a>,
        /// Its address.
        addr: Addr<'a>,
    },
    /// A name of at most [`MAX_NAME`] bytes that neither starts nor ends with a space or control character.
    NotAlive {
        /// The node.
        name: Name<'a>,
    },
    /// `clock: N`
    Clock(LamportTime),
    /// `event-clock: N`
    EventClock(LamportTime),
    /// `query-clock: N`
    QueryClock(LamportTime),
}

impl<'a> CommonLine<'a> {
    /// The highest time that a common line can have.
    pub const MAX_TIME: LamportTime = LamportTime(99_999_999);

    /// Returns whether an `alive` line with this name and address is a common line.
    #[must_use]
    #[inline]
    pub fn is_node(name: Name<'_>, addr: Addr<'_>) -> bool {
        (1..=MAX_NAME).contains(&name.as_bytes().len()) && name.is_plain() && addr.is_dialable()
    }

    /// Returns whether a `not-alive` line with this name is a common line.
    #[must_use]
    #[inline]
    pub fn is_removed(name: Name<'_>) -> bool {
        has_visible_ends(name.as_bytes()) && name.as_bytes().len() <= MAX_NAME
    }

    /// Parses a line, given without its newline, if it is a common one. `None` does not mean that it is invalid.
    #[must_use]
    #[inline]
    pub fn read(line: &'a [u8]) -> Option<Self> {
        // The bytes need not come from a file, and a name must not have a newline.
        if memchr::memchr(b'\n', line).is_some() {
            return None;
        }
        let time = |digits: Digits<'_>| is_short(digits).then(|| digits.time());
        match line.first()? {
            b'a' => {
                let (name, addr) = run(grammar::alive, line).ok()?;
                Self::is_node(name, addr).then_some(Self::Alive { name, addr })
            }
            b'n' => {
                let name = run(grammar::not_alive, line).ok()?;
                Self::is_removed(name).then_some(Self::NotAlive { name })
            }
            b'c' => time(run(grammar::clock, line).ok()?).map(Self::Clock),
            b'e' => time(run(grammar::event_clock, line).ok()?).map(Self::EventClock),
            b'q' => time(run(grammar::query_clock, line).ok()?).map(Self::QueryClock),
            _ => None,
        }
    }
}

/// Returns whether a clock has no more digits than [`CommonLine::MAX_TIME`].
#[inline]
pub(super) const fn is_short(digits: Digits<'_>) -> bool {
    digits.count() <= CommonLine::MAX_TIME.0.ilog10() as usize + 1
}

/// Returns whether the name neither starts nor ends with a space or control character.
#[inline]
fn has_visible_ends(name: &[u8]) -> bool {
    matches!((name.first(), name.last()), (Some(first), Some(last)) if *first.min(last) > b' ')
}
