use std::path::Path;
use std::sync::{Arc, Mutex};

use snapshot_io::{Coordinate, OpenError, Options, Snapshotter};

/// Opens the snapshot before the engine starts. The engine keeps its coordinate in `current`.
pub fn open(
    options: Options,
    path: &Path,
    current: &Arc<Mutex<Coordinate>>,
) -> Result<Snapshotter, OpenError> {
    let source = Arc::clone(current);
    let (log, recovery) = options.coordinate_source(move || *source.lock().unwrap()).open(path)?;
    if let Some(stored) = recovery.coordinate {
        *current.lock().unwrap() = stored;
    }
    Ok(log)
}
