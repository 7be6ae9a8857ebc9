//! Recording in the middle of an event pipeline.

use std::ops::ControlFlow;

use crate::Snapshotter;

/// Forwards items unchanged and in order, each after it was recorded. Nothing is dropped.
///
/// If the consumer returns `ControlFlow::Break`, no further item is taken; the item it refused is already recorded. A
/// slow consumer causes back-pressure. Hosts that cannot allow that call [`Snapshotter::record`] where the event
/// arises.
///
/// ```
/// use std::ops::ControlFlow;
/// use snapshot_io::{Event, LamportTime, Snapshotter, tee};
///
/// let log = Snapshotter::in_memory();
/// let mut passed = Vec::new();
/// tee(&log, 1..=3, |log, time| { log.record(Event::User(LamportTime(*time))); }, |time| {
///     passed.push(time);
///     ControlFlow::Continue(())
/// });
/// assert_eq!((passed, log.clocks().event_clock), (vec![1, 2, 3], LamportTime(3)));
/// ```
#[doc(alias("teeStream", "outCh"))]
pub fn tee<T>(
    log: &Snapshotter,
    input: impl IntoIterator<Item = T>,
    record: impl Fn(&Snapshotter, &T),
    mut output: impl FnMut(T) -> ControlFlow<()>,
) {
    for item in input {
        record(log, &item);
        if output(item).is_break() {
            return;
        }
    }
}
