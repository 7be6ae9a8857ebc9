//! A snapshot without a disk: the host can leave and stop, and learns that nothing is kept.

use std::error::Error;
use std::io::ErrorKind;
use std::iter;
use std::time::Duration;

use snapshot_io::{Cause, Event, OpenError, Options, Snapshotter};

#[test]
fn a_host_without_a_disk_can_leave_and_stop() {
    let log = Snapshotter::in_memory();
    assert_eq!(log.health().stale, Some(Cause::Disabled));
    log.record_alive("a", "10.0.0.1:7946").unwrap();
    assert_eq!(log.rejoin_candidates(9).len(), 1);
    let position = log.record(Event::User(7.into()));
    for kept in [log.durable(position), log.written(position), log.sync(), log.compact()] {
        let error = kept.wait(Duration::ZERO).unwrap_err();
        assert_eq!(error.source.kind(), ErrorKind::Unsupported, "{error}");
    }
    log.leave().wait(Duration::ZERO).unwrap();
    assert!(log.rejoin_candidates(9).is_empty());
    log.clone().close().wait(Duration::ZERO).unwrap();
    log.close().wait(Duration::ZERO).unwrap();
}

#[test]
fn a_close_and_a_drop_end_the_rejoin() {
    let (closed, dropped) = (Snapshotter::in_memory(), Snapshotter::in_memory());
    let rejoiners = [&closed, &dropped].map(|log| log.rejoin().with_seeds(["seed:1"]));
    assert!(rejoiners.iter().all(|it| it.poll_timeout().is_some()));
    drop((closed.close(), dropped));
    assert_eq!(rejoiners.map(|it| it.poll_contact().is_some()), [false; 2]);
}

/// Returns the messages of an error and of its causes.
fn chain(error: &(dyn Error + 'static)) -> Vec<String> {
    iter::successors(Some(error), |&error| error.source()).map(ToString::to_string).collect()
}

#[test]
fn an_error_names_its_cause_once() {
    let error = Snapshotter::in_memory().sync().wait(Duration::ZERO).unwrap_err();
    assert_eq!(chain(&error), ["not durable: the snapshot is kept in memory only"]);
    let directory = tempfile::tempdir().unwrap();
    let error = Options::new().open(directory.path()).unwrap_err();
    let OpenError::Io { source, .. } = &error else { panic!("{error}") };
    let messages = chain(&error);
    assert_eq!(messages.len(), 1, "{messages:?}");
    assert!(messages[0].ends_with(&format!(": {source}")), "{messages:?}");
}
