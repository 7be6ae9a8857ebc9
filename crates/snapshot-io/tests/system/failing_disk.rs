//! A disk that keeps failing: how often it is tried, and what the host learns.

use std::sync::mpsc;
use std::time::{Duration, Instant};

use snapshot_io::Options;
use snapshot_io::sim::{Call, Fault, SimStorage, errno};

use crate::common::{DEADLINE, alive, fail_next, join, read, simulated};

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn waiters_cause_one_rewrite_a_second() {
    let disk = SimStorage::new();
    let (log, _) = Options::new().storage(disk.clone()).open("/snapshot").unwrap();
    disk.limit_space(Some(0));
    let (before, start) = (disk.journal().count(Call::Create), Instant::now());
    let position = log.record(join("a"));
    for round in 0..6 {
        let request = match round % 3 {
            0 => log.written(position),
            1 => log.durable(position),
            _ => log.sync(),
        };
        assert_eq!(request.wait(DEADLINE).unwrap_err().source.raw_os_error(), Some(errno::ENOSPC));
    }
    let rewrites = (disk.journal().count(Call::Create) - before) as u64;
    // A slow machine only raises the bound.
    assert!(rewrites <= 2 + start.elapsed().as_secs(), "{rewrites}");
}

#[test]
fn a_request_shortens_the_longest_back_off_to_a_second_and_a_leave_ends_it() {
    for leaves in [false, true] {
        let (disk, mut log) = simulated(Options::new().flush_interval(Duration::ZERO));
        log.engine().pace_requests(true);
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
