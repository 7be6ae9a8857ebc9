//! Computes the result of an outage with Serf's rules, from the files of the agents.
//!
//! Serf removes failed nodes from its snapshot. It flushes only while appending, if the last flush was half a second
//! ago or more, so an idle agent that is killed loses its last events. At its start it contacts each known node once,
//! and stops at the first success.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::Path;

use snapshot_engine::{Mode, Policy, Replay};
use snapshot_format::{Record, Trust};
use snapshot_io::tools::{read_blocks, replay};

/// Returns the addresses that Serf would have recovered from its own log of the same events.
pub(super) fn recovered(snapshot: &Path) -> io::Result<BTreeSet<SocketAddr>> {
    let log = fs::read(snapshot)?;
    let flushed = &log[..flushed(&log)?];
    let (state, _) = replay(flushed, Replay::new(Mode::Serf, &Policy::default(), 0))?;
    let addresses = state.alive().map(|(_, addr)| String::from_utf8_lossy(addr.as_bytes()).parse());
    Ok(addresses.filter_map(Result::ok).collect())
}

/// Returns how many bytes of the log Serf would have written before it was killed. Our seals have the time of each
/// record.
fn flushed(log: &[u8]) -> io::Result<usize> {
    /// The flush interval of Serf.
    const FLUSH_INTERVAL_MS: u64 = 500;
    let (mut flushed, mut at) = (0, None);
    read_blocks(log, |block| {
        let Trust::Sealed(seal) = block.trust else { return };
        let mut is_new_file = false;
        for line in block.lines {
            let end = line.offset + line.len + 1;
            let is_due = at.is_none_or(|at| seal.at.0 > at + FLUSH_INTERVAL_MS);
            match line.record() {
                // Serf's compaction writes the whole file at once.
                Ok(Record::Format(_)) => is_new_file = true,
                _ if is_new_file => flushed = end,
                Ok(
                    Record::Alive { .. }
                    | Record::NotAlive { .. }
                    | Record::Clock(_)
                    | Record::EventClock(_)
                    | Record::QueryClock(_),
                ) if is_due => (flushed, at) = (end, Some(seal.at.0)),
                _ => {}
            }
        }
    })?;
    Ok(usize::try_from(flushed).unwrap_or(log.len()))
}

/// Returns the order of starting these agents that leaves the most clusters with Serf's rules, and the number of
/// clusters.
///
/// `knows` has the nodes that each agent would contact. The agents in `running` are already one cluster.
pub(super) fn worst_order(
    knows: &[BTreeSet<usize>],
    running: &BTreeSet<usize>,
) -> (usize, Vec<usize>) {
    let mut worst = (0, Vec::new());
    for next in (0..knows.len()).filter(|next| !running.contains(next)) {
        // An agent that finds no other one starts a cluster. If it finds one, it joins only that, and clusters never
        // merge later.
        let is_alone = knows[next].is_disjoint(running);
        let mut running = running.clone();
        running.insert(next);
        let (clusters, mut order) = worst_order(knows, &running);
        let clusters = clusters + usize::from(is_alone);
        if clusters > worst.0 || worst.1.is_empty() {
            order.insert(0, next);
            worst = (clusters, order);
        }
    }
    worst
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use snapshot_format::{Record, Sealer, UnixMillis};

    use super::{flushed, worst_order};

    #[test]
    fn the_worst_order_is_the_order_of_stopping() {
        let check = |knows: &[&[usize]], running: &[usize], expect: (usize, &[usize])| {
            let knows: Vec<BTreeSet<usize>> =
                knows.iter().map(|known| known.iter().copied().collect()).collect();
            let (clusters, order) = worst_order(&knows, &running.iter().copied().collect());
            assert_eq!((clusters, &order[..]), expect, "{knows:?}");
        };
        // The first one to stop knows all others, the last one none.
        check(&[&[1, 2], &[2], &[]], &[], (3, &[0, 1, 2]));
        check(&[&[], &[0], &[0, 1]], &[], (3, &[2, 1, 0]));
        // All agents know each other, so any order works.
        check(&[&[1, 2], &[0, 2], &[0, 1]], &[], (1, &[0, 1, 2]));
        check(&[&[1], &[0]], &[0], (0, &[1]));
        check(&[&[1], &[]], &[0], (1, &[1]));
    }

    #[test]
    fn serf_flushes_while_appending_half_a_second_after_the_last_flush() {
        let batch = |records: &str, at: u64| {
            let mut sealer = Sealer::new();
            sealer.update(records.as_bytes());
            let mut batch = records.as_bytes().to_vec();
            Record::Seal(sealer.seal(UnixMillis(at))).encode(&mut batch);
            String::from_utf8(batch).unwrap()
        };
        let check = |batches: &[(&str, u64)], expect: &str| {
            let log: String = batches.iter().map(|(records, at)| batch(records, *at)).collect();
            let flushed = flushed(log.as_bytes()).unwrap();
            assert!(log[..flushed].ends_with(expect), "{log}: {}", &log[..flushed]);
            assert_eq!(flushed == 0, expect.is_empty());
        };
        let (a, b, clock) = ("alive: a 10.0.0.1:1\n", "alive: b 10.0.0.2:1\n", "clock: 2\n");
        check(&[("clock: x\n", 1000)], "");
        check(&[(&["#@format: 1\n", a, b].concat(), 1000), (clock, 1001)], clock);
        check(&[("#@format: 1\n", 1000), (a, 1001), (b, 1400), (clock, 1501)], a);
        check(&[(&[a, b].concat(), 1000), (clock, 1501)], clock);
        check(&[(a, 1000), (&[b, clock].concat(), 1501)], b);
    }
}
