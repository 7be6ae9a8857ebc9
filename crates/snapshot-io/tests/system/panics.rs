//! Panics in code of the host: recording continues, or the health says that it has stopped.

use std::future::Future as _;
use std::io;
use std::path::Path;
use std::pin::pin;
use std::sync::{Arc, mpsc};
use std::task::{Context, Wake, Waker};

use snapshot_io::tools::OsStorage;
use snapshot_io::{Cause, Options, Snapshotter, Storage, Warning};

use crate::common::gate::Gate;
use crate::common::hooks::{Hooked, Hooks};
use crate::common::{DEADLINE, health_until, join, read_at};
use crate::place;

/// Panics without a message, which would fill the output of the tests.
fn mistake() -> ! {
    std::panic::resume_unwind(Box::new("a mistake of the host"))
}

/// Checks that the panic is reported, that a thousand nodes reach the file after it, and that the health recovers.
fn check(log: Snapshotter, path: &Path) {
    test_support::wait_until("the warning", || {
        log.health().warnings().any(|warning| warning == Warning::CallbackPanicked)
    });
    for number in 0..1000 {
        log.record(join(&format!("node-{number}")));
    }
    log.compact().wait(DEADLINE).unwrap();
    assert!(log.health().is_good() && log.stats().callback_panics > 0, "{:?}", log.health());
    log.close().wait(DEADLINE).unwrap();
    assert_eq!(read_at(path).alive.len(), 1001);
}

#[test]
fn recording_survives_a_panic_in_the_report_of_health() {
    let (_dir, path) = place();
    // The rewrite of this file changes the health.
    std::fs::write(&path, "alive: a 10.0.0.1:7946\n").unwrap();
    check(Options::new().on_health(|_| mistake()).open(&path).unwrap().0, &path);
}

#[test]
fn recording_survives_a_panic_in_a_waker() {
    struct Broken;
    impl Wake for Broken {
        fn wake(self: Arc<Self>) {
            mistake();
        }
    }
    let ((_dir, path), gate) = (place(), Gate::default());
    let (log, _) = Options::new().storage(gate.before(OsStorage)).open(&path).unwrap();
    gate.shut();
    log.record(join("a"));
    let (waker, mut sync) = (Waker::from(Arc::new(Broken)), pin!(log.sync()));
    assert!(sync.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    gate.open();
    check(log, &path);
}

/// The storage of the operating system, except that a rename panics.
#[derive(Debug)]
struct Broken;

impl Hooks for Broken {
    fn disk(&self) -> &dyn Storage {
        &OsStorage
    }

    fn rename(&self, _: &Path, _: &Path) -> io::Result<()> {
        mistake()
    }
}

#[test]
fn a_stopped_writer_is_never_good_and_ends_all_waits() {
    let (_dir, path) = place();
    let (log, _) = Options::new().open(&path).unwrap();
    log.clone().close().wait(DEADLINE).unwrap();
    assert_eq!(log.health().stale, Some(Cause::Closed));

    let (tell, changes) = mpsc::channel();
    let options =
        Options::new().storage(Hooked(Broken)).on_health(move |health| _ = tell.send(health));
    let (log, _) = options.open(&path).unwrap();
    let compaction = log.compact();
    health_until(&changes, |health| health.stale == Some(Cause::WriterStopped));
    assert_eq!(log.health().stale, Some(Cause::WriterStopped));
    let position = log.record(join("b"));
    for wait in [compaction, log.durable(position), log.sync(), log.leave(), log.clone().close()] {
        let error = wait.wait(DEADLINE).unwrap_err();
        assert_eq!(error.to_string(), "not durable: the writer thread has panicked");
    }
    Options::new().open(&path).expect("the lock is free");
}
