//! A disk that keeps failing: how often it is tried, and what the host learns.

use std::sync::mpsc;
use std::time::{Duration, Instant};

use snapshot_io::sim::{Call, Fault, SimStorage, errno};
use snapshot_io::{Durable, Options, Position, Snapshotter};

use crate::common::{DEADLINE, alive, fail_next, join, read, simulated};

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn waiters_cause_one_rewrite_a_second() {
    type Wait = fn(&Snapshotter, Position) -> Durable;
    // With 100 bytes, each rewrite gets beyond its header.
    let cases: [(Wait, u64, bool); 5] = [
        (Snapshotter::written, 0, false),
        (Snapshotter::written, 100, false),
        (Snapshotter::durable, 100, false),
        (|log, _| log.sync(), 100, false),
        (|log, _| log.sync(), 100, true),
    ];
    test_support::in_parallel(cases, cases.len(), |(wait, free_bytes, needs_copy)| {
        let (disk, mut file) = (SimStorage::new(), format!("alive: {} h:1\n", "a".repeat(200)));
        if needs_copy {
            file += "# A comment.\n";
            fail_next(&disk, Call::Link, Fault::error(errno::EPERM).lasting());
        }
        disk.limit_space(Some(file.len() as u64 + free_bytes));
        disk.plant("/snapshot", file);
        let start = Instant::now();
        let (log, _) = Options::new().storage(disk.clone()).open("/snapshot").unwrap();
        let position = log.record(join("b"));
        for _ in 0..4 {
            let error = wait(&log, position).wait(DEADLINE).unwrap_err();
            if needs_copy {
                let full = std::io::Error::from_raw_os_error(errno::ENOSPC);
                assert!(error.to_string().ends_with(&format!("snapshot.kept: {full}")), "{error}");
            } else {
                assert_eq!(error.source.raw_os_error(), Some(errno::ENOSPC));
            }
        }
        // `open` itself tries the copy once.
        let rewrites = disk.journal().count(Call::Create) as u64 - u64::from(needs_copy);
        // A slow machine only raises the bound.
        assert!(rewrites <= 2 + start.elapsed().as_secs(), "{rewrites}");
    });
}

#[test]
fn a_request_shortens_the_longest_back_off_to_a_second_and_a_leave_ends_it() {
    for leaves in [false, true] {
        let (disk, mut log) = simulated(Options::new().flush_interval(Duration::ZERO));
        disk.limit_space(Some(0));
        log.record(join("a"));
        // The last attempt fails at the end of this time.
        log.advance((1 + 2 + 4 + 8 + 16) * SECOND);
        disk.limit_space(None);
        log.engine().request_write();
        log.advance(SECOND / 2);
        assert!(!log.health().is_good());
        if leaves {
            log.record(snapshot_io::Event::Leave);
            log.run();
        } else {
            log.advance(SECOND / 2);
            assert_eq!(alive(&read(&disk.contents("/snapshot").unwrap())), ["a"]);
        }
        assert!(log.health().is_good(), "{}", log.health());
    }
}

#[test]
#[cfg(unix)]
fn a_timeout_of_the_disk_is_a_failed_attempt() {
    // The comment needs a copy, whose error has another form.
    for file in ["clock: 1\n", "clock: 1\n# A comment.\n"] {
        for call in [Call::Create, Call::Write, Call::Sync, Call::Rename, Call::SyncDir] {
            let disk = SimStorage::new();
            disk.plant("/snapshot", file);
            for call in [Call::Link, call] {
                fail_next(&disk, call, Fault::error(libc::ETIMEDOUT).lasting());
            }
            let (log, _) = Options::new().storage(disk).open("/snapshot").unwrap();
            let error = log.compact().wait(DEADLINE).unwrap_err();
            assert_eq!(error.source.kind(), std::io::ErrorKind::TimedOut, "{call}: {error}");
            assert!(!error.is_timeout(), "{call}: {error}");
        }
    }
}

#[test]
fn the_host_gets_each_new_error_once() {
    use errno::{EIO, EROFS};
    let (tell, errors) = mpsc::channel();
    let options = Options::new().on_error(move |error| tell.send(error.raw_os_error()).unwrap());
    let (disk, mut log) = simulated(options);
    for (name, faults) in [("a", [EIO, EROFS]), ("b", [EROFS, EIO])] {
        log.record(join(name));
        for error in faults {
            fail_next(&disk, Call::Write, Fault::error(error).lasting());
            log.advance(100 * SECOND);
            disk.clear_faults();
        }
        log.advance(100 * SECOND);
        assert_eq!(errors.try_iter().collect::<Vec<_>>(), faults.map(Some));
    }
}
