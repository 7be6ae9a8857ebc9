//! Compaction: crashes, failed renames, and its frequency.

use std::time::Duration;

use snapshot_io::sim::{At, Call, Fault, SimStorage, errno};
use snapshot_io::{Durability, Event, Options, Warning};

use super::{NEXT, PATH, heal, names, record_durably, record_joins};
use crate::common::{alive, fail_next, join, member, policy, read, simulated, stepper};

#[test]
fn a_crash_anywhere_in_a_compaction_loses_nothing() {
    let calls_of_a_rewrite = {
        let storage = SimStorage::new();
        rewrite_until(&storage, u64::MAX)
    };
    assert!(calls_of_a_rewrite >= 8, "only {calls_of_a_rewrite} calls");
    for last in 0..=calls_of_a_rewrite {
        let storage = SimStorage::new();
        rewrite_until(&storage, last);
        let killed = storage.process_crash().contents(PATH).unwrap();
        assert_eq!(alive(&read(&killed)), names(4), "killed after {last} calls");
        for image in storage.crash_images(last, 300) {
            let file = image.storage.contents(PATH).unwrap_or_else(|| panic!("gone: {image}"));
            assert_eq!(alive(&read(&file)), names(4), "{image}");
        }
    }
}

/// Makes four nodes durable and rewrites the file, in a process that is killed after `last` calls. Returns the number
/// of calls.
fn rewrite_until(storage: &SimStorage, last: u64) -> u64 {
    let (mut stepper, _) = stepper(storage, PATH, Options::new());
    let names = names(4);
    record_durably(&mut stepper, &names.iter().map(|name| join(name)).collect::<Vec<_>>());
    let before = storage.calls();
    storage.kill_after(before.saturating_add(last));
    stepper.engine().request_rewrite();
    stepper.run();
    storage.calls() - before
}

#[test]
fn a_failed_rename_leaves_the_old_handle_in_use() {
    let faults = [
        (errno::EACCES, false),
        (errno::EIO, false),
        (errno::EBUSY, false),
        (errno::EXDEV, false),
        (errno::ENOENT, false),
        (errno::ENOSPC, false),
        (errno::EIO, true),
        (errno::ENOENT, true),
    ];
    for (error, done) in faults {
        let (storage, mut stepper) = simulated(Options::new());
        record_durably(&mut stepper, &[join("a")]);
        let nth = storage.journal().count(Call::Rename) as u64 + 1;
        let fault = Fault::error(error);
        let fault = if done { fault.although_done() } else { fault };
        storage.fail(At::Nth(Call::Rename, nth), fault);
        stepper.engine().request_rewrite();
        stepper.run();
        let what = format!("error {error}, done {done}");
        assert_eq!(storage.contents(NEXT), None, "{what}: the new file is let go");
        // After this, Serf panics at the very next event because of its nil handles.
        record_durably(
            &mut stepper,
            &[join("b"), Event::MemberLeave(member("a", crate::common::ADDR))],
        );
        assert_eq!(alive(&read(&storage.contents(PATH).unwrap())), ["b"], "{what}");
        let warnings: Vec<_> = stepper.engine().health().warnings().collect();
        if !done {
            // After `ENOENT` the rename is repeated, and after `ENOSPC` the log has since grown enough for a new rewrite.
            let is_rewritten = matches!(error, errno::ENOENT | errno::ENOSPC);
            assert_eq!(
                warnings,
                Vec::from_iter((!is_rewritten).then_some(Warning::RewriteFailed)),
                "{what}"
            );
        }
        stepper.engine().request_rewrite();
        heal(&storage, &mut stepper);
        assert_eq!(alive(&read(&storage.contents(PATH).unwrap())), ["b"], "{what}");
    }
}

#[test]
fn no_record_counts_as_stored_in_a_log_that_a_failed_rename_may_have_replaced() {
    for error in [errno::EIO, errno::ENOSPC, errno::EBUSY, errno::EXDEV, errno::ENOENT] {
        let (storage, mut stepper) = simulated(Options::new());
        record_durably(&mut stepper, &[join("a")]);
        fail_next(&storage, Call::Rename, Fault::error(error).although_done());
        // So no comparison can show that the path has another file.
        fail_next(&storage, Call::Compare, Fault::error(errno::EIO).lasting());
        stepper.engine().request_rewrite();
        stepper.run();
        record_durably(&mut stepper, &[join("b")]);
        assert_eq!(alive(&read(&storage.contents(PATH).unwrap())), ["a", "b"], "error {error}");
    }
}

#[test]
fn a_leftover_that_cannot_be_unlinked_stops_only_the_compaction() {
    let (storage, mut stepper) = simulated(Options::new());
    record_durably(&mut stepper, &[join("a")]);
    storage.plant(NEXT, "leftover");
    fail_next(&storage, Call::Remove, Fault::error(errno::EACCES).lasting());
    stepper.engine().request_rewrite();
    stepper.run();
    assert_eq!(stepper.engine().health().warnings().collect::<Vec<_>>(), [Warning::RewriteFailed]);
    record_durably(&mut stepper, &[join("b")]);
    assert_eq!(stepper.engine().health().stale, None);
    assert_eq!(alive(&read(&storage.contents(PATH).unwrap())), ["a", "b"]);
    stepper.engine().request_rewrite();
    heal(&storage, &mut stepper);
    assert_eq!(storage.contents(NEXT), None);
}

#[test]
fn long_names_do_not_compact_on_every_append() {
    for length in [4, 260, 1000] {
        let (_storage, mut stepper) = simulated(Options::new().durability(Durability::Os));
        let names: Vec<_> = (0..1000).map(|number| format!("{number:x<length$}")).collect();
        record_joins(&mut stepper, &names);
        stepper.advance(Duration::from_secs(1));
        let (mut appended, mut rewritten) = (0, stepper.engine().stats().rewrites);
        let live = stepper.engine().state().live_bytes();
        // Every node changes its address, and the log contains each of its lines.
        for round in 0..3 {
            for name in &names {
                let addr = format!("10.0.0.2:{}", 1000 + round);
                stepper.record(Event::MemberUpdate(member(name, &addr)));
                stepper.advance(Duration::from_millis(500));
                appended += 20 + length as u64;
                let stats = stepper.engine().stats();
                let most =
                    (2 * live + live / 10).max(stepper.engine().policy().min_compact_size) + 8192;
                assert!(
                    stats.log_bytes <= most,
                    "{} bytes in the log for {live} live ones",
                    stats.log_bytes
                );
            }
        }
        rewritten = stepper.engine().stats().rewrites - rewritten;
        assert!(rewritten > 0 || length < 260, "names of {length} bytes: never");
        assert!(
            rewritten * live <= 2 * appended,
            "names of {length} bytes: {rewritten} for {appended} bytes"
        );
    }
}

#[test]
fn a_small_file_is_not_compacted_at_all() {
    let (_storage, mut stepper) = simulated(Options::new());
    let name = "n".repeat(300);
    while stepper.engine().stats().log_bytes < 120 * 1024 {
        for event in [join(&name), Event::MemberLeave(member(&name, crate::common::ADDR))] {
            stepper.record(event);
            stepper.advance(Duration::from_millis(500));
        }
    }
    assert_eq!(stepper.engine().stats().rewrites, 1, "the creation is the only one");
}

#[test]
fn a_busy_writer_still_compacts() {
    // Data is always waiting to be written, but the rewrite must still get its turn.
    for durability in
        [Durability::Always, Durability::Interval(Duration::from_secs(5)), Durability::Os]
    {
        let storage = SimStorage::new();
        let options = Options::from(policy(|policy| {
            policy.durability = durability;
            policy.min_compact_size = 4096;
            policy.flush_interval = Duration::ZERO;
        }));
        let (mut stepper, _) = stepper(&storage, PATH, options);
        let mut largest = 0;
        for round in 0..6000_u32 {
            let addr = format!("10.0.0.1:{}", 1 + round % 60_000);
            stepper.record(Event::MemberUpdate(member("a", &addr)));
            stepper.step();
            largest = largest.max(stepper.engine().stats().log_bytes);
        }
        assert!(largest <= 2 * 4096, "{durability:?}: {largest} bytes for one node");
    }
}
