//! Runs the agent of the page on a disk that is full or hangs. Its standard error is full, too, and each panic aborts it.
#![cfg(target_os = "linux")]

use std::fs::File;
use std::sync::{Arc, LazyLock, mpsc};

use snapshot_io::LamportClock;
use snapshot_io::sim::SimStorage;
use test_support::{holds_within, wait_with_output};

use crate::common::gate::Gate;
use crate::common::{DEADLINE, child};

static DISK: LazyLock<(SimStorage, Gate)> = LazyLock::new(Default::default);

/// The block of the page. Only its `Options` and its engine are others.
mod agent {
    use super::{Engine, Heard};

    mod snapshot_io {
        pub(super) use ::snapshot_io::{Event, Identity};

        pub(super) struct Options;

        impl Options {
            #[expect(clippy::new_ret_no_self, reason = "it stands in for the real type")]
            pub(super) fn new() -> ::snapshot_io::Options {
                let (disk, gate) = &*crate::guide::full_disk::DISK;
                ::snapshot_io::Options::new().storage(gate.before(disk.clone()))
            }
        }
    }

    include!("agent.rs");

    /// Its snapshot is named like the first argument of the test program.
    pub(super) fn start() {
        main().unwrap();
    }
}

#[expect(dead_code, reason = "no node leaves")]
enum Heard {
    Joined(&'static str, &'static str),
    Failed(&'static str),
    Left(&'static str),
    User(u64),
}

/// Reports user events and then the loss of its peer. The process ends when that peer is dialled.
struct Engine {
    _events: mpsc::Sender<Heard>,
}

impl Engine {
    fn start(_: Arc<LamportClock>) -> (Self, mpsc::Receiver<Heard>) {
        let ((disk, gate), case) = (&*DISK, child::given().unwrap());
        if case == "hanging" {
            gate.shut();
        } else {
            disk.limit_space(Some(0));
        }
        let (sender, events) = mpsc::channel();
        let users = (1..=events_of(&case)).map(Heard::User);
        let all = [Heard::Joined("web-2", "10.0.0.2:7946")].into_iter().chain(users);
        all.chain([Heard::Failed("web-2")]).for_each(|it| sender.send(it).unwrap());
        (Self { _events: sender }, events)
    }

    #[expect(clippy::unused_self, reason = "the page calls a method")]
    fn contact(&mut self, addr: &str) -> bool {
        if addr == "10.0.0.2:7946" {
            std::process::exit(0);
        }
        false
    }
}

/// Returns the number of user events. The agent misses the deadline if each waits for seconds, or waits on a full disk at all.
fn events_of(case: &str) -> u64 {
    if case == "hanging" { 20 } else { 1000 }
}

#[test]
fn the_agent_handles_its_events_and_dials_a_lost_peer_whatever_its_disk_does() {
    if let Some(case) = child::given() {
        std::panic::set_hook(Box::new(|_| std::process::abort()));
        DISK.0.limit_space((case == "full at the start").then_some(0));
        return agent::start();
    }
    for case in ["full", "full at the start", "hanging"] {
        let mut command = child::command(&test_support::test_name(), case);
        command.stderr(File::options().write(true).open("/dev/full").unwrap());
        let mut agent = command.stdout(std::process::Stdio::piped()).spawn().unwrap();
        if !holds_within(DEADLINE, || agent.try_wait().unwrap().is_some()) {
            agent.kill().unwrap();
        }
        let output = wait_with_output(agent);
        let handled = String::from_utf8_lossy(&output.stdout).matches("handles event").count();
        assert_eq!((output.status.code(), handled as u64), (Some(0), events_of(case)), "{case}");
    }
}
