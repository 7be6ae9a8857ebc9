//! Runs a guard with the settings of the README, beside an engine with ids.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};

use cluster_guard::{
    Agents, Encryption, Handle, Journal, Member, Members, Notice, OwnList, Pool, Record, Run,
    Runner, Settings, State,
};

/// The gossip engine of the node `a`, whose only peer is `b`.
#[derive(Debug)]
struct Engine {
    /// The id of the node that answers at the address of `b`.
    id_there: &'static str,
    knows_b: Arc<AtomicBool>,
    joined: Mutex<Sender<Result<SocketAddr, String>>>,
}

impl Agents for Engine {
    fn list(&self) -> Option<OwnList> {
        let names = if self.knows_b.load(Ordering::SeqCst) { &["a", "b"][..] } else { &["a"] };
        let members = names.iter().map(|name| member(name)).collect();
        Some(OwnList { name: b"a".to_vec(), members })
    }

    fn ask(&self, addr: SocketAddr) -> Option<Members> {
        let there = Member { id: Some(self.id_there.to_owned()), ..member("b") };
        (addr == there.addr).then(|| [there].into_iter().collect())
    }

    fn join(&self, addr: SocketAddr) -> bool {
        self.joined.lock().unwrap().send(Ok(addr)).unwrap();
        true
    }
}

fn member(name: &str) -> Member {
    Member {
        name: name.into(),
        addr: SocketAddr::from(([10, 0, 0, name.as_bytes()[0]], 7946)),
        id: Some(format!("id-{name}")),
        is_server: false,
        area: String::new(),
        state: State::Alive,
    }
}

/// Reports the number of nodes in each record, and each refusal.
struct Reporter(Sender<usize>, Sender<Result<SocketAddr, String>>);

impl Journal for Reporter {
    fn save(&mut self, record: &Record) {
        let _ = self.0.send(record.nodes().count());
    }

    fn set_aside(&mut self) {}

    fn notice(&mut self, notice: &Notice) {
        if let Notice::Refused(refusal) = notice {
            let _ = self.1.send(Err(format!("{:?}", refusal.reason)));
        }
    }
}

fn start(engine: Engine, mut journal: Reporter) -> Handle {
    let settings = Settings { pool: Pool::Consul, encryption: Encryption::Off, trust_names: false };
    let shown =
        format!("{settings:?}").replace("Consul", "Pool::Consul").replace("Off", "Encryption::Off");
    assert!(include_str!("../../README.md").contains(&shown));
    let runner = Runner::new(settings, Run::default(), Record::default());
    let handle = runner.handle();
    std::thread::spawn(move || runner.run(engine, &mut journal));
    handle
}

#[test]
fn a_lost_member_is_joined_again_and_a_stranger_with_its_name_and_address_is_not() {
    test_support::watch();
    for (id_there, expect) in [("id-b", Ok(member("b").addr)), ("other", Err("OtherId".to_owned()))]
    {
        let knows_b = Arc::new(AtomicBool::new(true));
        let ((joined, joins), (recorded, records)) = (channel(), channel());
        let journal = Reporter(recorded, joined.clone());
        let engine = Engine { id_there, knows_b: Arc::clone(&knows_b), joined: Mutex::new(joined) };
        let handle = start(engine, journal);
        assert_eq!(records.recv().unwrap(), 2);
        knows_b.store(false, Ordering::SeqCst);
        handle.members_changed();
        assert_eq!(joins.recv().unwrap(), expect);
        handle.stop();
        // The guard ends, and with it its journal.
        while records.recv().is_ok() {}
    }
}
