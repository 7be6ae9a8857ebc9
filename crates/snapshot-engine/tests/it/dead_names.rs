//! Contacts that reach another node than the expected one: a member with a new name, or the host itself.

use std::time::Duration;

use snapshot_engine::{Event, Identity, Instant, Next, Rejoin};

use crate::common::driver::{Driver, member};
use crate::common::{policy, sealed};

const OLD: &str = "10.0.0.1:7946";
const PEER: &str = "10.0.0.2:7946";
const DAY: Duration = Duration::from_secs(24 * 3600);

struct Host {
    rejoin: Rejoin,
    now: Instant,
}

impl Host {
    fn start(identity: Identity) -> Self {
        let file = sealed(format!("alive: old {OLD}\nalive: peer {PEER}\n").as_bytes());
        let mut driver = Driver::open(&policy(|policy| policy.identity = identity), &file);
        Self { rejoin: driver.engine.rejoin(driver.now, 7), now: driver.now.instant }
    }

    fn named() -> Self {
        Self::start(Identity::of_node("own").unwrap())
    }

    fn handle(&mut self, event: Event<'_>) {
        self.rejoin.handle_event(self.now, &event);
    }

    /// Makes the contacts of one day, and returns how many went to the old address and to the peer, which is silent.
    fn day(&mut self, old_answers: bool) -> [usize; 2] {
        let (end, mut counts) = (self.now + DAY, [0; 2]);
        while self.now < end {
            match self.rejoin.poll(self.now) {
                Next::Try { attempt, addr, .. } => {
                    let is_peer = addr == PEER.as_bytes();
                    counts[usize::from(is_peer)] += 1;
                    self.rejoin.handle_result(self.now, attempt, old_answers && !is_peer);
                }
                Next::Wait(at) => self.now = at.unwrap_or(end),
                Next::Done => unreachable!(),
            }
        }
        counts
    }
}

#[test]
fn a_host_without_a_name_that_reaches_itself_never_gives_up() {
    let mut host = Host::start(Identity::default());
    for _ in 0..3 {
        assert!(host.day(true)[1] > 1000);
    }
}

#[test]
fn a_host_whose_last_peer_has_failed_never_gives_up() {
    let mut host = Host::named();
    host.handle(Event::MemberJoin(member("peer", PEER)));
    host.handle(Event::MemberFailed(member("peer", PEER)));
    for _ in 0..3 {
        assert!(host.day(false)[1] > 1000);
    }
}

#[test]
fn a_dead_name_at_the_address_of_a_member_rests_until_the_host_is_alone() {
    for (name, answers) in [("new", true), ("new", false), ("own", true)] {
        let mut host = Host::named();
        host.handle(Event::MemberJoin(member("peer", PEER)));
        host.handle(Event::MemberJoin(member(name, OLD)));
        assert_eq!(host.day(answers)[0], 0, "{name}");
        for (name, addr) in [("peer", PEER), ("new", OLD)] {
            host.handle(Event::MemberFailed(member(name, addr)));
        }
        assert!(host.day(answers)[0] > 0);
    }
}

#[test]
fn a_dead_name_is_dialled_again_if_the_member_gives_up_the_address() {
    let (new, moved) = (member("new", OLD), member("new", "10.0.0.3:7946"));
    for event in [Event::MemberFailed(new), Event::MemberLeave(new), Event::MemberUpdate(moved)] {
        let mut host = Host::named();
        host.handle(Event::MemberJoin(member("peer", PEER)));
        host.handle(Event::MemberJoin(new));
        assert_eq!(host.day(true)[0], 0);
        host.handle(event);
        assert!(host.day(false)[0] > 1000, "{event:?}");
    }
}
