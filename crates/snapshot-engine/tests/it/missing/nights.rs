//! An agent without seeds, whose peers change while it is off. It has one thread for its contacts.

use std::time::Duration;

use snapshot_engine::{Event, Instant, Next, Policy, Rejoin};

use super::{ADDR, file_with, join, with_rule};
use crate::common::driver::{Driver, START, member};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3600);

/// The time after which a contact without an answer fails.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The one peer that keeps its name and its address. A contact with it makes the cluster whole.
const STAYS: &str = "node-0";

fn without_rule() -> Policy {
    with_rule(|policy| policy.fail_missing_after = None)
}

/// Makes contacts from `now` on until [`STAYS`] answers, which it does from the time `answers`. Returns when that is.
fn reach(rejoin: &mut Rejoin, mut now: Instant, answers: Instant) -> Instant {
    loop {
        match rejoin.poll(now) {
            Next::Try { name, .. } if name == STAYS.as_bytes() && now >= answers => return now,
            Next::Try { attempt, .. } => {
                now = now + TIMEOUT;
                rejoin.handle_result(now, attempt, false);
            }
            Next::Wait(Some(at)) => now = at,
            next => panic!("{next:?}"),
        }
    }
}

/// Gives nine of ten peers new names in each of 60 nights. Returns the highest number of alive nodes that a start finds,
/// and the longest time from a start until the cluster is whole.
fn sixty_nights(policy: &Policy) -> (usize, Duration) {
    let (mut file, mut wall) = (file_with(10), START);
    let (mut alive, mut longest) = (0, Duration::ZERO);
    for day in 0..=60 {
        let mut driver = Driver::open(policy, &file).without_ledger();
        driver.now.wall = wall;
        alive = alive.max(driver.engine.state().len());
        let start = driver.now.instant;
        let whole = reach(&mut driver.engine.rejoin(driver.now, day), start, start);
        longest = longest.max(whole.0);
        driver.advance(whole.0);
        for name in (0..9).map(|n| format!("day-{day}-{n}")).chain(["own".into(), STAYS.into()]) {
            driver.join(&name, ADDR);
        }
        driver.advance(10 * MINUTE);
        file = driver.disk.at_path().unwrap().to_vec();
        driver.wait_until(start + 24 * HOUR);
        wall = driver.now.wall;
    }
    (alive, longest)
}

#[test]
fn after_sixty_nights_the_file_has_only_the_last_peers() {
    let (alive, longest) = sixty_nights(&with_rule(|_| {}));
    assert_eq!(alive, 11);
    assert!(longest <= 2 * MINUTE, "{longest:?}");

    let (alive, longest) = sixty_nights(&without_rule());
    assert_eq!(alive, 11 + 60 * 9);
    assert!(longest <= 2 * MINUTE, "{longest:?}");
}

/// Returns how long the agent stays alone after an outage of a minute, ten days after a stop in which 300 nodes have gone.
fn heals_after(policy: &Policy) -> Duration {
    let mut driver = Driver::open(policy, &file_with(301));
    let (mut rejoin, mut now) = (driver.engine.rejoin(driver.now, 7), driver.now.instant);
    join(&mut rejoin, now, STAYS);
    for _ in 0..10 * 24 {
        now = now + HOUR;
        while let Next::Try { attempt, .. } = rejoin.poll(now) {
            rejoin.handle_result(now, attempt, false);
        }
    }
    rejoin.handle_event(now, &Event::MemberFailed(member(STAYS, ADDR)));
    let end = now + MINUTE;
    reach(&mut rejoin, now, end).0.saturating_sub(end.0)
}

#[test]
fn nodes_that_went_long_ago_do_not_delay_the_end_of_an_outage() {
    let time = heals_after(&without_rule());
    assert!(time <= MINUTE, "{time:?}");
}
