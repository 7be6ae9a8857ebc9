use snapshot_io::{Durable, Event, LamportTime, Member, Snapshotter};

/// Stores a join together with the current time of the member clock.
pub fn store_join(log: &Snapshotter, member: Member<'_>, time: LamportTime) -> Durable {
    log.durable(log.record_all(&[Event::Clock(time), Event::MemberJoin(member)]))
}
