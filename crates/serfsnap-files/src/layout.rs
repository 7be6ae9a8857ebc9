//! What the path of a file says about its role.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use cluster_recovery::Product;

/// The folder in a data directory that has one folder for each recovery.
pub const UNDO_FOLDER: &str = "serfsnap-recover";
/// The file in such a folder with the facts from which its plan was made.
pub const JOURNAL: &str = "journal.json";

/// The snapshots in a data directory, for messages.
pub(crate) const USUAL_PLACES: &str =
    "serf/local.snapshot, serf/remote.snapshot or server/serf/snapshot";

/// Returns whether a file is named as Serf, Consul or Nomad name their snapshots, also after it was compressed.
///
/// Such a file belongs to an agent whatever it contains, so it must not be skipped.
pub fn is_agents(path: &Path) -> bool {
    let unpacked = unpacked(path);
    let path = unpacked.as_deref().unwrap_or(path);
    let name = path.file_name().and_then(OsStr::to_str).unwrap_or_default();
    // Copies often have something before the name.
    ["local.snapshot", "remote.snapshot"].iter().any(|end| name.ends_with(end))
        || path.ends_with("serf/snapshot")
}

/// Returns whether a file has exactly the name that Consul or Nomad give to a snapshot.
pub(crate) fn is_usual(path: &Path) -> bool {
    ["local.snapshot", "remote.snapshot", "snapshot"].iter().any(|name| path.ends_with(name))
}

/// Returns whether a file is where Consul or Nomad would open it.
pub(crate) fn is_in_place(path: &Path) -> bool {
    is_usual(path) && path.parent().is_some_and(|directory| directory.ends_with("serf"))
}

/// Returns whether this is a backup, a lock, an incarnation or a temporary file, which no agent replays.
pub fn is_auxiliary(path: &Path) -> bool {
    const ENDS: [&str; 14] = [
        ".lock",
        ".rewrite",
        ".compact",
        ".tmp",
        ".temp",
        ".swp",
        ".part",
        ".bak",
        ".old",
        ".orig",
        ".foreign",
        ".newer",
        ".incarnation",
        "~",
    ];
    /// Followed by a time or a number.
    const MARKS: [&str; 4] = [".bak-", ".bak.", ".foreign.", ".newer."];
    let Some(name) = path.file_name().map(OsStr::to_string_lossy) else { return false };
    name.starts_with('.')
        || ENDS.iter().any(|end| name.ends_with(end))
        || MARKS.iter().any(|mark| name.contains(mark))
}

/// Returns whether this is the directory in which `recover` keeps the old files.
pub fn is_undo_data(path: &Path) -> bool {
    path.ends_with(UNDO_FOLDER)
}

/// Returns whether `doctor` may read a file below `top`, apart from the snapshots.
pub(crate) fn is_state(path: &Path, top: &Path) -> bool {
    // The deepest file is `raft/snapshots/ID/state.bin`.
    let inside = || path.ancestors().take_while(|above| *above != top);
    let is_below = |name: &str| inside().take(4).any(|above| above.ends_with(name));
    if inside().any(is_undo_data) {
        return path.ends_with(JOURNAL);
    }
    !is_agents(path)
        && (is_below("raft")
            || is_below("keystore")
            || path.ends_with("node-id")
            || path.ends_with("server_metadata.json")
            || path.extension().is_some_and(|extension| extension == "keyring"))
}

/// Returns the path that a file had before it was compressed.
pub fn unpacked(path: &Path) -> Option<PathBuf> {
    const EXTENSIONS: [&str; 6] = ["gz", "zst", "xz", "bz2", "lz4", "zip"];
    EXTENSIONS.contains(&path.extension()?.to_str()?).then(|| path.with_extension(""))
}

/// Returns where packages and container images have the configuration of an agent.
pub const fn usual_configs(product: Product) -> [&'static str; 3] {
    match product {
        Product::Consul => ["/etc/consul.d", "/consul/config", "/usr/local/etc/consul.d"],
        _ => ["/etc/nomad.d", "/etc/nomad", "/usr/local/etc/nomad.d"],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_locks_and_temporary_files_are_skipped() {
        for name in [
            "a.lock",
            "a.rewrite",
            "a.compact",
            "a.bak-20251123T030320Z",
            "a.foreign.1",
            ".a.swp",
            "a~",
            "a.bak-20251123T030320Z.1",
            "a.newer",
            "a.incarnation",
        ] {
            assert!(is_auxiliary(&Path::new("dir.bak-1").join(name)), "{name}");
        }
        for name in ["a", "a.snap", "local.snapshot", "a.bakery", "lock", "foreign.snap"] {
            assert!(!is_auxiliary(&Path::new("dir.lock").join(name)), "{name}");
        }
    }
}
