//! Keeps the clocks from falling below their sealed values.
//!
//! Neither Serf nor this project appends a lower clock without a `leave`. But after a power cut, the end of a file may
//! have old lines of an earlier file, even with their seal.

use snapshot_format::{LamportTime, Record};

use crate::Clocks;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SealedClocks {
    /// The highest values at a valid seal since the last `leave`.
    lowest: [LamportTime; 3],
    /// Whether each clock still has its value from before a `leave` that the reader has ignored. Such a value may fall.
    is_inherited: [bool; 3],
}

impl SealedClocks {
    /// Begins anew after a `leave`, whether the reader applies it or not.
    pub(super) fn leave(&mut self, clocks: &mut Clocks) {
        self.raise(clocks);
        *self = Self { lowest: Default::default(), is_inherited: [true; 3] };
    }

    /// Handles a record that was applied.
    pub(super) const fn handle(&mut self, record: &Record<'_>) {
        match record {
            Record::Clock(_) => self.is_inherited[0] = false,
            Record::EventClock(_) => self.is_inherited[1] = false,
            Record::QueryClock(_) => self.is_inherited[2] = false,
            _ => {}
        }
    }

    /// Handles the last values of the three clocks in some lines that were applied.
    pub(super) fn handle_times(&mut self, times: [Option<LamportTime>; 3]) {
        for (is_inherited, time) in self.is_inherited.iter_mut().zip(times) {
            *is_inherited &= time.is_none();
        }
    }

    /// Handles a valid seal.
    pub(super) fn seal(&mut self, clocks: &mut Clocks) {
        self.raise(clocks);
        for (at, time) in each(clocks).into_iter().enumerate() {
            if !self.is_inherited[at] {
                self.lowest[at] = *time;
            }
        }
    }

    /// Raises the clocks to their sealed values.
    pub(super) fn raise(&self, clocks: &mut Clocks) {
        for (time, lowest) in each(clocks).into_iter().zip(self.lowest) {
            *time = lowest.max(*time);
        }
    }
}

const fn each(clocks: &mut Clocks) -> [&mut LamportTime; 3] {
    [&mut clocks.clock, &mut clocks.event_clock, &mut clocks.query_clock]
}
