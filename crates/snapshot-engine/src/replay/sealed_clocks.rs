//! Keeps the clocks from falling below their sealed values.
//!
//! Neither Serf nor this project appends a lower clock without a `leave`. But after a power cut, the end of a file may
//! have old lines of an earlier file, even with their seal.

use snapshot_format::LamportTime;

use crate::Clocks;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SealedClocks {
    /// The highest values at a valid seal since the last `leave`.
    lowest: Clocks,
    /// The values after the last `leave`. If the reader ignores that line, they are from before it, and may fall.
    after_leave: Clocks,
}

impl SealedClocks {
    /// Begins anew after a `leave` that has left the clocks at these values.
    pub(super) fn after_leave(clocks: Clocks) -> Self {
        Self { lowest: Clocks::default(), after_leave: clocks }
    }

    /// Handles a valid seal.
    pub(super) fn seal(&mut self, clocks: &mut Clocks) {
        self.raise(clocks);
        let sealed = |time, old| if time == old { LamportTime(0) } else { time };
        self.lowest = combine(self.lowest, combine(*clocks, self.after_leave, sealed), Ord::max);
    }

    /// Raises the clocks to their sealed values.
    pub(super) fn raise(&self, clocks: &mut Clocks) {
        *clocks = combine(*clocks, self.lowest, Ord::max);
    }
}

fn combine(a: Clocks, b: Clocks, with: impl Fn(LamportTime, LamportTime) -> LamportTime) -> Clocks {
    Clocks {
        clock: with(a.clock, b.clock),
        event_clock: with(a.event_clock, b.event_clock),
        query_clock: with(a.query_clock, b.query_clock),
    }
}
