//! Records, restarts and recovers, with the file `serf.snapshot` in the current directory.

use snapshot_io::{Event, Options};

pub(crate) fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (log, _) = Options::new().open("serf.snapshot")?;
    log.record_alive("web-2", "10.0.0.2:7946")?;
    log.record(Event::User(41.into()));
    drop(log); // The agent stops.

    let (log, _) = Options::new().open("serf.snapshot")?; // It starts again.
    assert_eq!(log.rejoin_candidates(1)[0].addr, "10.0.0.2:7946");
    assert!(log.is_old_event(41));
    Ok(())
}
