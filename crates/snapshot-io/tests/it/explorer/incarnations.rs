//! Checks that no incarnation is returned twice (G10), after a crash at any call, with any failing call before it.

use std::collections::HashSet;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::{fmt, io, iter};

use snapshot_io::sim::{At, Call, Fault, SimStorage, SyncFailure, errno};
use snapshot_io::{IncarnationError, Options, Snapshotter, Storage};

use crate::common::hooks::{Hooked, Hooks};
use crate::common::{ADDR, DEADLINE, FAR, RENAME_NOT_FOUND, alive, read};
use crate::explorer::proof;

const PATH: &str = "/snap";
const FILE: &str = "/snap.incarnation";
const NEXT: &str = "/snap.incarnation.rewrite";

const EIO: Fault = Fault::error(errno::EIO);
const FAULTS: [Fault; 10] = [
    EIO,
    EIO.although_done(),
    EIO.leaving(14),
    EIO.lasting(),
    EIO.pages(SyncFailure::Retained),
    EIO.pages(SyncFailure::Zeroed),
    EIO.pages(SyncFailure::Reverted),
    EIO.pages(SyncFailure::Deferred),
    Fault::error(errno::ENOSPC),
    Fault::short(1),
];

/// A disk, and the highest number that any run on it has got.
#[derive(Clone)]
struct Node {
    disk: SimStorage,
    highest: u64,
    /// How this state came about, for the report of a failure.
    history: String,
}

/// Tries crashes, and remembers the states that they have left.
#[derive(Default)]
struct Explorer {
    /// The file, the temporary file and the highest number after each power cut.
    seen: HashSet<([Option<Vec<u8>>; 2], u64)>,
    states: u64,
}

impl Node {
    /// Returns a node with a snapshot, which has got this many numbers.
    fn new(numbers: u64) -> Self {
        let mut node = Self { disk: SimStorage::new(), highest: 0, history: String::new() };
        let log = node.open();
        (0..numbers).for_each(|_| assert!(node.request(&log, 0)));
        log.close().wait(DEADLINE).unwrap();
        node
    }

    /// Opens the snapshot and waits until its writer is idle, so that the next calls are those of the requests.
    fn open(&self) -> Snapshotter {
        let (log, _) = Options::new().storage(self.disk.clone()).open(PATH).unwrap();
        log.sync().wait(DEADLINE).unwrap();
        log
    }

    /// Requests a number, checks it, and returns whether there was one.
    fn request(&mut self, log: &Snapshotter, seen: u64) -> bool {
        match log.next_incarnation_above(FAR + seen).wait(DEADLINE) {
            Ok(number) => {
                let floor = self.highest.max(FAR + seen);
                assert!(number > floor, "{number} after {floor}\n{}", self.history);
                self.highest = number;
                true
            }
            Err(IncarnationError::Io { .. }) => false,
            Err(error) => panic!("{error}\n{}", self.history),
        }
    }

    /// Runs a process that gets a number for its start and one for a refutation, and is killed after `calls` calls.
    /// The fault has the number of its call. Returns the result, and whether the process wanted more calls.
    fn run(&self, calls: u64, fault: Option<(u64, Fault)>) -> (Self, bool) {
        let mut node = Self { disk: self.disk.process_crash(), ..self.clone() };
        let log = node.open();
        let start = node.disk.calls();
        node.disk.kill_after(start + calls);
        if let Some((call, fault)) = fault {
            node.disk.fail(At::Number(start + call), fault);
        }
        let is_first_good = node.request(&log, 0);
        node.disk.clear_faults();
        let is_second_good = node.request(&log, node.highest + 8);
        let has_died = node.disk.has_died();
        node.history += &node.disk.journal().to_string();
        assert!(has_died || is_second_good, "no recovery from the fault\n{}", node.history);
        assert!(has_died || is_first_good || fault.is_some(), "{}", node.history);
        // Closing must not add to what is durable.
        node.disk.kill_after(0);
        (node, has_died)
    }
}

impl Explorer {
    /// Kills a run after each call from the faulty one on, and checks the next start on each disk that can result.
    /// Returns these disks, but of those after power cuts only new ones.
    fn crash(&mut self, node: &Node, fault: Option<(u64, Fault)>) -> Vec<Node> {
        let mut found = Vec::new();
        for calls in fault.map_or(0, |(call, _)| call).. {
            let (node, has_died) = node.run(calls, fault);
            let cuts = node.disk.crash_images(calls, 100).filter(|image| {
                self.states += 1;
                let files = [FILE, NEXT].map(|path| image.storage.contents(path));
                self.seen.insert((files, node.highest))
            });
            let cuts = cuts.map(|image| (image.to_string(), image.storage));
            for (how, disk) in
                iter::once(("killed\n".into(), node.disk.process_crash())).chain(cuts)
            {
                let after =
                    Node { disk, highest: node.highest, history: node.history.clone() + &how };
                let mut next = Node { disk: after.disk.process_crash(), ..after.clone() };
                assert!(next.request(&next.open(), 0), "{}", next.history);
                assert_eq!(next.disk.contents(NEXT), None, "{}", next.history);
                found.push(after);
            }
            if !has_died {
                break;
            }
        }
        found
    }
}

#[test]
fn no_incarnation_repeats_after_two_crashes() {
    let mut explorer = Explorer::default();
    for numbers in [0, 1] {
        let mut nodes = explorer.crash(&Node::new(numbers), None);
        // The content of the temporary file is never read.
        let mut kinds = HashSet::new();
        nodes.retain(|Node { disk, highest, .. }| {
            kinds.insert((disk.contents(FILE), disk.paths(), disk.unsynced(), *highest))
        });
        assert!(nodes.len() > 5, "{}", nodes.len());
        for node in &nodes {
            explorer.crash(node, None);
        }
    }
    proof(&format!("incarnations states={}", explorer.states));
}

#[test]
fn no_incarnation_repeats_after_a_failed_call_and_a_crash() {
    let (mut explorer, mut faults) = (Explorer::default(), 0);
    for node in [0, 1].map(Node::new) {
        let mut probe = Node { disk: node.disk.process_crash(), ..node.clone() };
        let log = probe.open();
        let start = probe.disk.calls();
        assert!(probe.request(&log, 0));
        for entry in probe.disk.journal().entries().iter().filter(|entry| entry.number > start) {
            let call = entry.number - start;
            let of_rename = RENAME_NOT_FOUND.into_iter().filter(|_| entry.call == Call::Rename);
            // The call shifts the choice, so that each fault has its turn.
            for (_, fault) in (call..)
                .zip(FAULTS.into_iter().chain(of_rename))
                .filter(|(number, _)| test_support::is_tried(*number))
            {
                explorer.crash(&node, Some((call, fault)));
                faults += 1;
            }
        }
    }
    proof(&format!("incarnations faults={faults} states={}", explorer.states));
}

#[test]
fn a_failed_sync_for_an_incarnation_loses_no_rename_of_the_log() {
    let storage = AfterRename::default();
    let (log, _) = Options::new().storage(Hooked(storage.clone())).open(PATH).unwrap();
    let (disk, clone) = (storage.disk.clone(), log.clone());
    storage.once(move || {
        disk.fail(At::Nth(Call::SyncDir, 1), EIO.lasting());
        let failed = clone.next_incarnation().wait(DEADLINE);
        disk.clear_faults();
        assert!(matches!(failed, Err(IncarnationError::Io { .. })), "{failed:?}");
    });
    // A first attempt may fail, and the writer then repeats it.
    let _ = log.compact().wait(DEADLINE);
    log.record_alive("web-1", ADDR).unwrap();
    log.sync().wait(DEADLINE).unwrap();
    for image in storage.disk.crash_images(1, 100) {
        assert_eq!(alive(&read(&image.storage.contents(PATH).unwrap())), ["web-1"], "{image}");
    }
}

#[test]
fn a_panic_of_the_storage_fails_only_its_request() {
    let storage = AfterRename::default();
    let (log, _) = Options::new().storage(Hooked(storage.clone())).open(PATH).unwrap();
    storage.once(|| panic!("on purpose"));
    let failed = log.next_incarnation_above(FAR).wait(DEADLINE);
    assert!(matches!(failed, Err(IncarnationError::Thread(_))), "{failed:?}");
    assert_eq!(log.next_incarnation().wait(DEADLINE).unwrap(), FAR + 2);
    log.close().wait(DEADLINE).unwrap();
}

type Action = Box<dyn FnOnce() + Send>;

/// A disk that runs an action directly after a rename, on the thread of that call.
#[derive(Clone, Default)]
struct AfterRename {
    disk: SimStorage,
    action: Arc<Mutex<Option<Action>>>,
}

impl AfterRename {
    fn once(&self, action: impl FnOnce() + Send + 'static) {
        *self.action.lock().unwrap() = Some(Box::new(action));
    }
}

impl fmt::Debug for AfterRename {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.disk.fmt(f)
    }
}

impl Hooks for AfterRename {
    fn disk(&self) -> &dyn Storage {
        &self.disk
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)?;
        let action = self.action.lock().unwrap().take();
        if let Some(action) = action {
            action();
        }
        Ok(())
    }
}
