//! Compiles and runs the code of crates/snapshot-io/EMBEDDING.md that keeps an agent in its cluster.
//!
//! The tests of snapshot-io check that the page shows this code.
#![expect(unreachable_pub, reason = "the page shows functions as a host's crate has them")]

mod agent;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};

use cluster_guard::{Agents, Journal, Member, Members, Notice, OwnList, Record, State};

/// The gossip engine of the node `a`, whose only peer is `b`.
#[derive(Debug)]
pub struct Engine {
    knows_b: Arc<AtomicBool>,
    joined: Mutex<Sender<SocketAddr>>,
}

impl Agents for Engine {
    fn list(&self) -> Option<OwnList> {
        let names = if self.knows_b.load(Ordering::SeqCst) { &["a", "b"][..] } else { &["a"] };
        let members = names.iter().map(|name| member(name)).collect();
        Some(OwnList { name: b"a".to_vec(), members })
    }

    fn ask(&self, addr: SocketAddr) -> Option<Members> {
        (addr == member("b").addr).then(|| [member("b")].into_iter().collect())
    }

    fn join(&self, addr: SocketAddr) -> bool {
        self.joined.lock().unwrap().send(addr).unwrap();
        true
    }
}

fn member(name: &str) -> Member {
    Member {
        name: name.into(),
        addr: SocketAddr::from(([10, 0, 0, name.as_bytes()[0]], 7946)),
        id: None,
        is_server: false,
        area: String::new(),
        state: State::Alive,
    }
}

/// Reports the number of nodes in each record.
struct Reporter(Sender<usize>);

impl Journal for Reporter {
    fn save(&mut self, record: &Record) {
        let _ = self.0.send(record.nodes().count());
    }

    fn set_aside(&mut self) {}

    fn notice(&mut self, _notice: &Notice) {}
}

#[test]
fn a_lost_member_is_joined_again() {
    test_support::watch();
    let knows_b = Arc::new(AtomicBool::new(true));
    let (joined, joins) = channel();
    let (recorded, records) = channel();
    let engine = Engine { knows_b: Arc::clone(&knows_b), joined: Mutex::new(joined) };
    let handle = agent::guard(engine, Reporter(recorded));
    assert_eq!(records.recv().unwrap(), 2);
    knows_b.store(false, Ordering::SeqCst);
    handle.members_changed();
    assert_eq!(joins.recv().unwrap(), member("b").addr);
    handle.stop();
    // The guard ends, and with it its journal.
    while records.recv().is_ok() {}
}
