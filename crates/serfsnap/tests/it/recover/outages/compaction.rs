//! Lets Consul compact a gossip snapshot, in which a client then looks like the server itself.

use std::fs;

use test_support::{Pool, Signal, wait_until};

use super::site::Site;
use crate::common::append;

/// The size above which Serf compacts the snapshot of a small cluster.
const LIMIT_BYTES: usize = 128 * 1024;
/// What is left of that size for the lines of a start, which must come before the compaction.
const ROOM_BYTES: usize = 1024;

/// Leaves the snapshot of a server with its nodes, three clock lines, and the client `c1` again.
pub(super) fn let_client_return(site: &mut Site<'_>, name: &'static str) {
    let file = site.cluster[name].snapshot(Pool::Lan);
    // The file is missing for a moment while Serf replaces it.
    let text = || fs::read_to_string(&file).unwrap_or_default();
    let others: Vec<_> = site.servers().into_iter().filter(|other| *other != name).collect();
    site.end(&[name], Signal::INT);
    site.end(&["c1"], Signal::TERM);
    wait_until("the other servers have seen the leave", || {
        others.iter().all(|other| !site.cluster[other].alive(Pool::Lan).contains(&"c1".into()))
    });
    // These lines stand for the gossip of months.
    let old = text();
    let clock = old.split_inclusive('\n').rfind(|line| line.starts_with("clock: ")).unwrap();
    append(&file, &clock.repeat((LIMIT_BYTES - ROOM_BYTES - old.len()) / clock.len()));
    site.cluster[name].start();
    for other in &others {
        site.cluster[name].wait_join(&site.cluster[other]);
    }
    // Each event adds a line, which also makes Serf write its buffer.
    let holds_after_event = |site: &Site<'_>, holds: &dyn Fn(&str) -> bool| {
        site.cluster[name].ask("PUT", "/v1/event/fire/flush");
        holds(&text())
    };
    wait_until("the server compacts its snapshot", || {
        holds_after_event(site, &|text| (1..LIMIT_BYTES / 2).contains(&text.len()))
    });
    site.cluster["c1"].start();
    site.cluster["c1"].wait_join(&site.cluster[name]);
    wait_until("the snapshot has the client twice", || {
        holds_after_event(site, &|text| text.matches("alive: c1 ").count() == 2)
    });
    site.end(&["c1"], Signal::KILL);
    site.write_keys();
}
