//! Systems that do not replace a file while it is open, such as Windows with some file systems.

use std::path::Path;
use std::time::Duration;

use snapshot_io::sim::SimStorage;
use snapshot_io::{Access, Options, Storage as _, Warning};

use crate::common::{alive, join, read, stepper};

#[test]
fn the_log_is_closed_before_it_is_replaced() {
    let storage = SimStorage::new();
    storage.keep_open_files(true);
    let (mut stepper, _) = stepper(&storage, "/snapshot", Options::new());
    for (round, name) in (1..).zip(["a", "b", "c"]) {
        stepper.record(join(name));
        stepper.engine().request_rewrite();
        stepper.run();
        assert_eq!(stepper.engine().stats().rewrites, round + 1, "and one that made the file");
        assert!(stepper.health().is_good(), "{}", stepper.health());
        assert_eq!(storage.open_files(), 2, "the log and its lock");
    }
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a", "b", "c"]);
}

#[test]
fn the_log_continues_while_another_program_has_it_open() {
    let storage = SimStorage::new();
    storage.keep_open_files(true);
    let (mut stepper, _) = stepper(&storage, "/snapshot", Options::new());
    stepper.record(join("a"));
    stepper.advance(Duration::from_secs(1));
    let reader = storage.open(Path::new("/snapshot"), Access::Read).unwrap();
    stepper.record(join("b"));
    stepper.engine().request_rewrite();
    stepper.run();
    assert_eq!(stepper.health().stale, None);
    assert_eq!(stepper.health().warnings().collect::<Vec<_>>(), [Warning::RewriteFailed]);
    stepper.record(join("c"));
    stepper.advance(Duration::from_millis(600));
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a", "b", "c"]);
    drop(reader);
    stepper.advance(Duration::from_secs(60));
    assert!(stepper.health().is_good(), "{}", stepper.health());
    assert_eq!(stepper.engine().stats().foreign_writes, 0);
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a", "b", "c"]);
}
