//! Records, restarts and recovers, with the file `serf.snapshot` in the current directory.

use snapshot_io::{Event, Identity, Options};

pub(crate) fn main() -> Result<(), Box<dyn std::error::Error>> {
    let options = Options::new().identity(Identity::of_node("web-1")?.in_cluster("prod")?);

    // The agent web-1 records what its gossip engine reports.
    let (log, _) = options.clone().open("serf.snapshot")?;
    log.record_alive("web-2", "10.0.0.2:7946")?;
    log.record(Event::User(41.into())); // A user event with the Lamport time 41.
    drop(log);

    // After a restart, it knows which peers to contact, and which events are old.
    let (log, _) = options.open("serf.snapshot")?;
    assert_eq!(log.rejoin_candidates(3)[0].addr, "10.0.0.2:7946");
    assert!(log.is_old_event(41));
    Ok(())
}
