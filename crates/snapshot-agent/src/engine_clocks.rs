//! Advances the Lamport clocks of the engine.
//!
//! The engine has no setter for them, but takes the clocks of another node if those are later. So it gets the state of a
//! node that has no members and no events. It could also read them from a snapshot in its own format, but with a
//! snapshot it drops events in a burst.

use memberlist_core::delegate::NodeDelegate;
use snapshot_io::Clocks;

use crate::engine::Engine;

/// The first byte of a node's state, and those of its three clocks.
const STATE: u8 = 0x13;
const CLOCK: u8 = 0x09;
const EVENT_CLOCK: u8 = 0x0c;
const QUERY_CLOCK: u8 = 0x0e;

/// Makes all clocks later than the times that a snapshot has stored.
pub(crate) async fn restore(engine: &Engine, seen: Clocks) {
    let times = [seen.clock, seen.event_clock, seen.query_clock];
    advance(engine, times.map(|time| time.0.saturating_add(1))).await;
}

/// Sets the time of the next user event, unless the engine has a later one.
pub(crate) async fn advance_events(engine: &Engine, time: u64) {
    // The engine ignores clocks that are 0.
    advance(engine, [0, time, 0]).await;
}

async fn advance(engine: &Engine, times: [u64; 3]) {
    let mut clocks = Vec::new();
    for (mark, mut rest) in [CLOCK, EVENT_CLOCK, QUERY_CLOCK].into_iter().zip(times) {
        clocks.push(mark);
        while rest >= 0x80 {
            clocks.push(rest.to_le_bytes()[0] | 0x80);
            rest >>= 7;
        }
        clocks.push(rest.to_le_bytes()[0]);
    }
    let len = u8::try_from(clocks.len()).unwrap_or(u8::MAX);
    if let Some(delegate) = engine.memberlist().delegate() {
        delegate.merge_remote_state(&[&[STATE, len], &clocks[..]].concat(), false).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::tests::start;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_engine_takes_a_later_time() {
        let (engine, _) = start("a", "127.0.0.1:0", "").await;
        for (time, expect) in [(100, 100), (5, 100), (1_000_000_000, 1_000_000_000)] {
            advance_events(&engine, time).await;
            assert_eq!(engine.stats().await.get_event_time(), expect);
        }
    }
}
