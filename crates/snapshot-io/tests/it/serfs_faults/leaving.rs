//! Leaving on purpose: the node must not rejoin by accident.

use std::time::Duration;

use snapshot_io::sim::{Call, Fault, SimStorage, errno};
use snapshot_io::{Durability, Event, LamportTime, Options};
use snapshot_model::{Rules, replay};

use super::{PATH, names, record_joins};
use crate::common::{ADDR, alive, fail_next, join, member, simulated, stepper};

#[test]
fn a_leave_is_durable_after_all_earlier_events() {
    let levels = [Durability::Always, Durability::Interval(Duration::from_secs(5)), Durability::Os];
    // A good log, and a stale one that must be rewritten first.
    for (durability, old) in levels.iter().flat_map(|level| [(*level, false), (*level, true)]) {
        let storage = SimStorage::new();
        let mut expected = names(50);
        if old {
            storage.plant(PATH, "alive: old 10.0.0.9:7946\n");
            expected.push("old".to_owned());
        }
        // Only the other setting shows the events before the leave.
        let options = Options::new().durability(durability).rejoin_after_leave(true);
        let (mut stepper, _) = stepper(&storage, PATH, options);
        record_joins(&mut stepper, &expected[..50]);
        expected.sort();
        stepper.record(Event::Clock(LamportTime(12)));
        let position = stepper.record(Event::Leave);
        // The leaves of other members arrive too late to count.
        stepper.record(Event::MemberLeave(member("node-0", ADDR)));
        stepper.record(join("too-late"));
        // Checks at every step that the leave is not reported as durable too early.
        loop {
            let said = stepper.engine().progress().durable >= position;
            for image in (0..40).map(|seed| storage.crash_image(seed)) {
                let Some(file) = image.storage.contents(PATH) else { continue };
                let without = replay(&file, &Rules::hardened(false));
                let left = without.alive.is_empty() && without.clock == 11;
                assert!(left || !said, "durable, and then: {image}");
                if left {
                    let with = replay(&file, &Rules::hardened(true));
                    assert_eq!((alive(&with), with.clock), (expected.clone(), 11), "{image}");
                }
            }
            if said {
                break;
            }
            stepper.step().expect("it goes on until the leave is durable");
        }
    }
}

#[test]
fn a_failed_attempt_to_leave_is_repeated_until_it_is_durable() {
    for call in [Call::Write, Call::Sync] {
        let (storage, mut stepper) = simulated(Options::new());
        record_joins(&mut stepper, &names(3));
        stepper.run();
        fail_next(&storage, call, Fault::error(errno::EIO).lasting());
        let position = stepper.record(Event::Leave);
        stepper.advance(Duration::from_secs(100));
        assert!(stepper.engine().progress().durable < position, "{call}");
        super::heal(&storage, &mut stepper);
        assert!(stepper.engine().progress().durable >= position, "{call}");
        for image in storage.crash_images(1, 40) {
            let found = replay(&image.storage.contents(PATH).unwrap(), &Rules::hardened(false));
            assert!(found.alive.is_empty(), "{call}: {image}");
        }
    }
}

#[test]
fn after_the_leave_only_higher_clocks_are_recorded() {
    for rejoin in [false, true] {
        let (storage, mut stepper) = simulated(Options::new().rejoin_after_leave(rejoin));
        record_joins(&mut stepper, &names(2));
        stepper.record(Event::Clock(LamportTime(5)));
        stepper.record(Event::Leave);
        let left = stepper.engine().progress().accepted;
        for event in [
            join("c"),
            Event::MemberFailed(member("node-0", ADDR)),
            Event::User(LamportTime(9)),
            Event::Query(LamportTime(9)),
        ] {
            assert_eq!(stepper.record(event).dropped(), Some(snapshot_io::Dropped::Left));
        }
        for event in [Event::Clock(LamportTime(5)), Event::Leave] {
            assert_eq!(stepper.record(event), left, "{event:?}");
        }
        assert!(stepper.record(Event::Clock(LamportTime(6))) > left);
        stepper.advance(Duration::from_secs(6));
        let nodes = if rejoin { names(2) } else { vec![] };
        // Repeats this from a rewritten file.
        for _ in 0..2 {
            let found = replay(&storage.contents(PATH).unwrap(), &Rules::hardened(rejoin));
            assert_eq!((alive(&found), found.clock, found.event_clock), (nodes.clone(), 5, 0));
            let other = replay(&storage.contents(PATH).unwrap(), &Rules::hardened(false));
            assert_eq!((alive(&other), other.clock), (vec![], 5), "a node that does not rejoin");
            stepper.engine().request_rewrite();
            stepper.run();
        }
    }
}
