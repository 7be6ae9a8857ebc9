//! A model of `reconnect` in Serf 0.9.4, with its default settings.

use super::history::{DAY, History};
use crate::Rng;

/// Serf's `ReconnectInterval`, and its `ReconnectTimeout`, after which it reaps a failed node.
const INTERVAL: u64 = 30;
const RETENTION: u64 = DAY;

/// Returns the seconds from the end of the partition until this server heals it, or `limit`.
///
/// After each interval, Serf dials one random failed node, with the chance of the failed nodes divided by the alive ones. It
/// knows only the failures of its present run: a start dials the alive nodes of the snapshot once.
pub(super) fn seconds(history: &History, server: usize, limit: u64) -> u64 {
    let (mut random, partition) = (Rng::new(history.seed_of(server)), &history.partition);
    let started = history.restarts.last().copied().unwrap_or(0);
    if started >= partition.start {
        return limit;
    }
    let end = (partition.end + limit).min(partition.start + RETENTION);
    let mut members = history.memberships(server);
    members.retain(|it| it.time.end >= started.max(partition.end.saturating_sub(RETENTION)));
    let mut now = partition.end + random.below(INTERVAL + history.timeout);
    while now < end {
        let remembered = now.saturating_sub(RETENTION)..=now;
        let failed: Vec<_> =
            members.iter().filter(|it| remembered.contains(&it.time.end)).collect();
        let alive = members.iter().filter(|it| it.time.contains(&now)).count();
        if random.index(alive) < failed.len() {
            if history.heals(server, failed[random.index(failed.len())].node, now) {
                return now - partition.end;
            }
            now += history.timeout;
        }
        now += INTERVAL;
    }
    limit
}
