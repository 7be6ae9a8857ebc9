//! Checks that the guard can see the files of its agent, which show a leave and what an operator has done to Raft.

use std::fs;
use std::io;
use std::path::Path;

use serfsnap_files::output::escape::shown_path;

use crate::files::open_snapshot;
use crate::health::Finding;
use crate::itself::Itself;

const ADVICE: &str = "run the guard as the user of the agent; if it has the data directory at another path, give --seed-from";

pub(super) fn check(itself: &Itself) -> Finding {
    let Some(snapshot) = &itself.snapshot else {
        return Finding::Failed(
            "the agent reports no data directory, so the guard cannot see a leave: set `data_dir`"
                .to_owned(),
        );
    };
    let failed = |what: &str, path: &Path, error: io::Error| {
        Finding::Failed(format!("{what}: {}: {error}; {ADVICE}", shown_path(path)))
    };
    if let Err(error) = open_snapshot(snapshot) {
        let what = "the guard cannot read the agent's snapshot, so it misses a leave and refuses some joins";
        return failed(what, snapshot, error);
    }
    let Some(data_dir) = itself.data_dir.as_ref().filter(|_| itself.is_server) else {
        return Finding::Ok("the guard can read the agent's snapshot".to_owned());
    };
    let raft = data_dir.join("raft");
    if let Err(error) = searchable(&raft) {
        let what =
            "the guard cannot see whether Raft's data was replaced, so it refuses some joins";
        return failed(what, &raft, error);
    }
    Finding::Ok("the guard can read the agent's snapshot, and see Raft's files".to_owned())
}

fn searchable(raft: &Path) -> io::Result<()> {
    fs::metadata(raft)?;
    raft.join("raft.db").try_exists().map(drop)
}
