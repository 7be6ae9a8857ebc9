//! A long log, and the crash of the leader while other servers copy it.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use test_support::{holds_within, in_parallel, pause};

use super::site::{QUORUM, Site};

/// The number of entries of a long log. Raft sends them in batches of 64.
const ENTRIES: usize = 900;
/// The number of keys that these entries write, which keeps a snapshot at a few megabytes.
const KEYS: usize = 200;
/// The size of each value, which both products accept.
const VALUE_BYTES: usize = 12_000;
/// The number of writes in flight, so that several share one fsync.
const WRITERS: usize = 8;
/// The growth of `raft` that shows that a server has begun to catch up. Heartbeats and votes cause less.
const GROWTH_BYTES: u64 = 200_000;
/// Limits the wait for an election and the first entries.
const BEGINNING: Duration = Duration::from_secs(40);
/// The time between two looks at the files. The whole copy takes less than a second.
const POLL: Duration = Duration::from_millis(2);
/// The time in which the other servers may elect one of them.
const VACANCY: Duration = Duration::from_secs(12);

/// The servers that lack most of the log, each with the size of its `raft` before its start.
#[derive(Debug)]
pub(super) struct Laggards(Vec<(&'static str, u64)>);

impl Laggards {
    /// Finds them among these stopped servers.
    pub(super) fn among(site: &Site<'_>, names: &[&'static str]) -> Self {
        let bytes = |name: &str| size_bytes(&site.cluster[name].raft_dir());
        let largest = site.servers().into_iter().map(bytes).max().unwrap_or_default();
        let sizes = names.iter().map(|name| (*name, bytes(name)));
        Self(sizes.filter(|(_, own)| own + GROWTH_BYTES < largest / 2).collect())
    }

    /// Kills the leader as soon as one of them receives data, lets the others try to go on, and starts it again.
    pub(super) fn crash_leader(&self, site: &mut Site<'_>) -> Result<(), String> {
        let Some(leader) = self.wait_for_data(site) else { return Ok(()) };
        site.cluster[leader].kill();
        site.leader_has_crashed = true;
        let ends: Vec<_> = self.0.iter().map(|(name, _)| site.cluster[name].last_index()).collect();
        let has_written = site.confirms_write_within(VACANCY);
        site.note(&format!("killed {leader} at {ends:?}, a write is confirmed: {has_written}"));
        site.start(leader).then_some(()).ok_or_else(|| format!("{leader} exits at its start"))
    }

    /// Returns the leader that sends the data. It reads only files, because a request would take too long.
    fn wait_for_data(&self, site: &Site<'_>) -> Option<&'static str> {
        let has_grown = |(name, size): &(&str, u64)| {
            size_bytes(&site.cluster[name].raft_dir()) > size + GROWTH_BYTES
        };
        let leads = |name: &&str| {
            let log = site.cluster[name].daemon().log_text();
            log.rfind("entering leader state") > log.rfind("entering follower state")
        };
        let started = Instant::now();
        while !self.0.is_empty() && started.elapsed() < BEGINNING {
            if self.0.iter().any(has_grown) {
                return site.running_servers().into_iter().find(leads);
            }
            pause(POLL);
        }
        None
    }
}

/// Writes many large entries, unless an earlier fault has taken the quorum.
pub(super) fn write_long_log(site: &Site<'_>) {
    let (server, value) = (&site.cluster[site.running_servers()[0]], "v".repeat(VALUE_BYTES));
    let write =
        |entry| holds_within(QUORUM, || server.put(&format!("bulk/{}", entry % KEYS), &value));
    let write_share = |writer| (writer..ENTRIES).step_by(WRITERS).all(write);
    let is_written = !in_parallel(0..WRITERS, WRITERS, write_share).contains(&false);
    assert!(is_written || !site.outage.is_named(), "the servers take no long log");
    site.write_keys();
}

/// Returns the size of the files in a folder and below it. An agent may remove them meanwhile.
fn size_bytes(folder: &Path) -> u64 {
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(file) if file.is_file() => file.len(),
        _ => size_bytes(&entry.path()),
    };
    fs::read_dir(folder).into_iter().flatten().flatten().map(size).sum()
}
