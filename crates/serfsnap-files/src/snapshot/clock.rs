//! The three Lamport clocks of a snapshot, and their names.

use std::fmt;

use snapshot_engine::{Clocks, LamportTime};
use snapshot_format::Record;

/// One of the clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Clock {
    /// The clock of membership messages.
    Member,
    /// The clock of user events.
    Event,
    /// The clock of queries.
    Query,
}

impl Clock {
    /// All clocks, in the order in which a compaction writes them.
    pub const ALL: [Self; 3] = [Self::Member, Self::Event, Self::Query];

    /// Returns the clock that a record sets, and the time.
    pub const fn of_record(record: &Record<'_>) -> Option<(Self, LamportTime)> {
        match *record {
            Record::Clock(time) => Some((Self::Member, time)),
            Record::EventClock(time) => Some((Self::Event, time)),
            Record::QueryClock(time) => Some((Self::Query, time)),
            _ => None,
        }
    }

    /// Returns the record that sets this clock.
    pub const fn record(self, time: LamportTime) -> Record<'static> {
        match self {
            Self::Member => Record::Clock(time),
            Self::Event => Record::EventClock(time),
            Self::Query => Record::QueryClock(time),
        }
    }

    /// Returns the time of this clock.
    pub const fn time(self, clocks: Clocks) -> LamportTime {
        match self {
            Self::Member => clocks.clock,
            Self::Event => clocks.event_clock,
            Self::Query => clocks.query_clock,
        }
    }

    /// Returns the name in a snapshot, which is also the flag of `set-clock`.
    pub const fn as_str(self) -> &'static str {
        ["clock", "event-clock", "query-clock"][self as usize]
    }

    /// Returns the name of its field in JSON.
    pub const fn field(self) -> &'static str {
        ["clock", "event_clock", "query_clock"][self as usize]
    }

    /// Returns the name in the report.
    pub const fn title(self) -> &'static str {
        ["clock", "event clock", "query clock"][self as usize]
    }
}

impl fmt::Display for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
