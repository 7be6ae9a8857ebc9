//! The files, folders and ports of Serf, Consul and Nomad, and what a path says about a file.
//!
//! No other module of the tool spells these names.
//!
//! ```text
//! data directory of Consul                 data directory of Nomad
//!   node-id                                  server/node-id
//!   raft/              only on servers       server/raft/
//!   serf/local.snapshot, local.keyring       server/serf/snapshot, server/serf.keyring
//!   serf/remote.snapshot, remote.keyring     client/ and alloc/, only on clients
//! ```
//!
//! Nomad's folder `server` can be anywhere, so it counts as a data directory of its own, too.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use cluster_recovery::Product;

pub const NODE_ID: &str = "node-id";
pub const RAFT: &str = "raft";
pub const RAFT_LOG: &str = "raft/raft.db";
pub const SERF: &str = "serf";
/// The folder in Nomad's data directory with the files of a server.
pub const SERVER: &str = "server";
pub const LAN_SNAPSHOT: &str = Product::Consul.snapshot();
pub const WAN_SNAPSHOT: &str = Product::WAN_SNAPSHOT;
/// The snapshot of Nomad, from its folder [`SERVER`].
pub const NOMAD_SNAPSHOT: &str = Product::Nomad.snapshot();
pub const LAN_KEYRING: &str = "serf/local.keyring";
pub const WAN_KEYRING: &str = "serf/remote.keyring";
/// The keyring of Nomad, from its folder [`SERVER`].
pub const NOMAD_KEYRING: &str = "serf.keyring";
/// The snapshots in a data directory.
pub const SNAPSHOTS: [&str; 4] = [LAN_SNAPSHOT, WAN_SNAPSHOT, NESTED_SNAPSHOT, NOMAD_SNAPSHOT];
/// The folders of a data directory with files that an agent replaces while it runs, the likeliest first.
pub(crate) const WRITTEN_FOLDERS: [&str; 5] = [RAFT, "server/raft", SERF, "server/serf", SERVER];
/// The file of a Raft archive, as `consul snapshot save` writes it, that has the data.
pub(crate) const RAFT_STATE: &str = "state.bin";

/// The folder in a data directory that has one folder for each recovery.
pub const UNDO_FOLDER: &str = "serfsnap-recover";
/// The file in such a folder with the facts from which its plan was made.
pub const JOURNAL: &str = "journal.json";

/// The default gossip ports.
pub const LAN_PORT: u16 = 8301;
pub const WAN_PORT: u16 = 8302;
pub const NOMAD_PORT: u16 = 4648;
pub const SERF_PORT: u16 = 7946;

/// The default ports of the HTTP APIs.
pub const CONSUL_API_PORT: u16 = 8500;
pub const NOMAD_API_PORT: u16 = 4646;
/// The default address of Serf's RPC.
pub const SERF_RPC_ADDRESS: &str = "127.0.0.1:7373";

/// The data directories of packages and container images, for agents that get `-data-dir` as a flag.
pub const USUAL_DIRECTORIES: [&str; 6] = {
    let ([a, b], [c, d, e]) = (CONSUL_DIRECTORIES, NOMAD_DIRECTORIES);
    [a, b, CONTAINER_DIRECTORY, c, d, e]
};
/// The folder in which Ansible's role and Puppet's module put the configuration of Consul.
pub const MANAGED_CONSUL_CONFIG: &str = "/etc/consul";
/// The data directory of Consul's container image.
pub const CONTAINER_DIRECTORY: &str = "/consul/data";
const CONSUL_DIRECTORIES: [&str; 2] = ["/opt/consul", "/var/lib/consul"];
const NOMAD_DIRECTORIES: [&str; 3] = ["/opt/nomad/data", "/opt/nomad", "/var/lib/nomad"];

/// The snapshots in a data directory, for messages.
pub(crate) const USUAL_PLACES: &str =
    "serf/local.snapshot, serf/remote.snapshot or server/serf/snapshot";

const LAN_NAME: &str = "local.snapshot";
const WAN_NAME: &str = "remote.snapshot";
const NOMAD_NAME: &str = "snapshot";
/// The names of the snapshots in the folder [`SERF`].
pub(crate) const SNAPSHOT_NAMES: [&str; 3] = [LAN_NAME, WAN_NAME, NOMAD_NAME];
const NESTED_SNAPSHOT: &str = "server/serf/snapshot";
const CLIENT: &str = "client";
const KEYSTORE: &str = "keystore";
const METADATA: &str = "server_metadata.json";
const SIGNATURE: &str = "checkpoint-signature";
/// The folder of a Nomad client with the files of its tasks.
const TASKS: &str = "alloc";
const LOST_AND_FOUND: &str = "lost+found";

/// What only a data directory has. A folder named `raft` or `client` is not enough: operators name theirs alike.
const STATE: [&str; 6] =
    [NODE_ID, RAFT_LOG, "raft/wal", "raft/peers.info", "client/client-id", "client/state.db"];
/// The files of gossip, which operators also copy without the rest of their data directory.
const GOSSIP: [&str; 4] = [LAN_SNAPSHOT, WAN_SNAPSHOT, LAN_KEYRING, WAN_KEYRING];

/// The files and folders that agents keep in a data directory, or in Nomad's folders `server` and `client`.
const DATA: [&str; 14] = [
    "acl-tokens.json",
    "auto-config.json",
    SIGNATURE,
    "checks",
    "client-id",
    KEYSTORE,
    NODE_ID,
    RAFT,
    "secret-id",
    NOMAD_KEYRING,
    UNDO_FOLDER,
    METADATA,
    "services",
    "state.db",
];

/// The agent and the pool that the name of a snapshot shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotKind {
    Lan,
    Wan,
    Nomad,
}

/// Returns whether a folder is a data directory. `has` says whether a path exists in it.
pub(crate) fn is_data_directory(has: impl Fn(&str) -> bool) -> bool {
    let in_server = |name: &str| has(&format!("{SERVER}/{name}"));
    // In `backup/server/serf/local.snapshot`, `server` is the name of a Consul agent.
    let has_nomad_server = has(SERVER)
        && !GOSSIP.into_iter().any(in_server)
        && (has_state(in_server)
            || [NOMAD_SNAPSHOT, NOMAD_KEYRING, KEYSTORE].into_iter().any(in_server));
    has_state(&has) || GOSSIP.into_iter().any(&has) || has_nomad_server
}

/// Returns whether a folder is a data directory with more than the files of gossip.
pub(crate) fn has_state(has: impl Fn(&str) -> bool) -> bool {
    STATE.into_iter().any(has)
}

/// Returns whether a search enters only those folders in a folder that [lead to snapshots](leads_to_snapshots).
///
/// The rest of a data directory can be large, and the tasks of Nomad may be agents of other clusters.
pub(crate) fn ends_search(has: impl Fn(&str) -> bool) -> bool {
    has(TASKS) || has_state(has)
}

/// Returns whether one of the [`USUAL_DIRECTORIES`] is in use. Only root may see more of it than its folders.
pub fn is_in_use(has: impl Fn(&str) -> bool) -> bool {
    [NODE_ID, SERF, SERVER, CLIENT].into_iter().any(has)
}

/// Returns whether a folder may have files that an agent needs. This is the widest test, because it prevents writes.
pub(crate) fn may_have_data(has: impl Fn(&str) -> bool) -> bool {
    // Nomad's folder `client` is no data directory, but has the secret of its node.
    has("client-id") || is_data_directory(has)
}

/// Returns whether a path from a data directory is the agent's. Operators keep their own files there, too.
pub(crate) fn is_data(below: &Path) -> bool {
    DATA.iter().any(|name| below.starts_with(name))
}

/// Returns whether a folder is named like one that an agent creates at the top of its data directory.
pub(crate) fn is_agents_folder(path: &Path) -> bool {
    [RAFT, SERF, SERVER, CLIENT].iter().any(|name| path.ends_with(name))
}

/// Returns whether a folder of a data directory leads to its snapshots.
pub(crate) fn leads_to_snapshots(folder: &Path) -> bool {
    folder.ends_with(SERF) || folder.ends_with(SERVER)
}

/// Returns whether no search enters a folder.
pub(crate) fn is_never_searched(folder: &Path) -> bool {
    // The copies of `recover` would count as further agents, and only root can read lost+found.
    is_undo_data(folder) || folder.ends_with(LOST_AND_FOUND) || folder.ends_with("__MACOSX")
}

/// Returns whether a data directory can have this file or folder although it was wiped.
pub(crate) fn survives_wipe(path: &Path) -> bool {
    is_never_searched(path) || path.ends_with(SIGNATURE) || name(path).starts_with('.')
}

/// Returns whether this is Nomad's folder `server` after an operator has renamed it, as to `server.bak`.
pub(crate) fn is_set_aside(folder: &Path) -> bool {
    name(folder).split('.').next() == Some(SERVER) && is_auxiliary(folder)
}

/// Returns the files beside [`RAFT`] that a running server writes, and on which its place in the cluster depends.
pub const fn server_files(product: Product) -> &'static [&'static str] {
    match product {
        Product::Nomad => &[NODE_ID, KEYSTORE, NOMAD_KEYRING, NOMAD_SNAPSHOT],
        _ => &[NODE_ID, LAN_KEYRING, LAN_SNAPSHOT, WAN_KEYRING, WAN_SNAPSHOT, METADATA],
    }
}

/// Returns the configurations that this machine has where packages and container images put them.
pub fn usual_configs(product: Product) -> impl Iterator<Item = &'static Path> {
    let places = match product {
        Product::Consul => [package_config(product), "/consul/config", "/usr/local/etc/consul.d"],
        _ => [package_config(product), "/etc/nomad", "/usr/local/etc/nomad.d"],
    };
    places.into_iter().map(Path::new).filter(|path| path.exists())
}

/// Returns the folder in which the Linux packages of a product have its configuration.
pub const fn package_config(product: Product) -> &'static str {
    match product {
        Product::Consul => "/etc/consul.d",
        _ => "/etc/nomad.d",
    }
}

/// Returns the data directories of the Linux packages of a product.
pub const fn package_directories(product: Product) -> &'static [&'static str] {
    match product {
        Product::Consul => &CONSUL_DIRECTORIES,
        _ => &NOMAD_DIRECTORIES,
    }
}

/// Returns whose snapshot the path names. Copies often have something before `local.snapshot`.
pub fn snapshot_kind(path: &Path) -> Option<SnapshotKind> {
    let name = name(path);
    let name = name.strip_suffix(".gz").unwrap_or(name);
    if name.ends_with(LAN_NAME) {
        Some(SnapshotKind::Lan)
    } else if name.ends_with(WAN_NAME) {
        Some(SnapshotKind::Wan)
    } else {
        path.ends_with(NESTED_SNAPSHOT).then_some(SnapshotKind::Nomad)
    }
}

/// Returns whether a file is named as Serf, Consul or Nomad name their snapshots, also after it was compressed.
///
/// Such a file belongs to an agent whatever it contains, so it must not be skipped.
pub fn is_agents(path: &Path) -> bool {
    let unpacked = unpacked(path);
    let path = unpacked.as_deref().unwrap_or(path);
    // Copies often have something before the name.
    [LAN_NAME, WAN_NAME].iter().any(|end| name(path).ends_with(end))
        || path.ends_with(NOMAD_SNAPSHOT)
}

/// Returns whether a file has exactly the name that Consul or Nomad give to a snapshot.
pub fn is_usual(path: &Path) -> bool {
    SNAPSHOT_NAMES.iter().any(|name| path.ends_with(name))
}

/// Returns whether a file has exactly the name that Consul gives to a snapshot.
pub fn is_consuls(path: &Path) -> bool {
    path.ends_with(LAN_NAME) || path.ends_with(WAN_NAME)
}

/// Returns whether a file is where Consul or Nomad would open it.
pub(crate) fn is_in_place(path: &Path) -> bool {
    is_usual(path) && path.parent().is_some_and(|directory| directory.ends_with(SERF))
}

/// Returns whether this is a backup, a lock, an incarnation or a temporary file, which no agent replays.
pub fn is_auxiliary(path: &Path) -> bool {
    const ENDS: [&str; 15] = [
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
        ".kept",
        ".incarnation",
        "~",
    ];
    /// Followed by a time or a number.
    const MARKS: [&str; 5] = [".bak-", ".bak.", ".foreign.", ".newer.", ".kept."];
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
        && (is_below(RAFT)
            || is_below(KEYSTORE)
            || path.ends_with(NODE_ID)
            || path.ends_with(METADATA)
            || path.extension().is_some_and(|extension| extension == "keyring"))
}

/// Returns the path that a file had before it was compressed.
pub fn unpacked(path: &Path) -> Option<PathBuf> {
    const EXTENSIONS: [&str; 6] = ["gz", "zst", "xz", "bz2", "lz4", "zip"];
    EXTENSIONS.contains(&path.extension()?.to_str()?).then(|| path.with_extension(""))
}

fn name(path: &Path) -> &str {
    path.file_name().and_then(OsStr::to_str).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_a_search_takes_for_a_data_directory_is_protected_from_writes() {
        let check = |files: &[&str], expect: bool| {
            let has = |name: &str| files.iter().any(|file| Path::new(file).starts_with(name));
            assert_eq!(is_data_directory(has), expect, "{files:?}");
            assert!(may_have_data(has) || !expect, "{files:?}");
        };
        for file in STATE.into_iter().chain(GOSSIP).chain([NESTED_SNAPSHOT, "server/node-id"]) {
            check(&[file], true);
        }
        // The folder above a Consul agent that is named `server`.
        check(&["server/node-id", "server/serf/local.snapshot"], false);
        check(&["raft/notes.txt", "client/s1.json", "alloc/lib.rs"], false);
        assert!(may_have_data(|name| name == "client-id"));
    }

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
            "a.kept",
            "a.kept.1",
            "a.incarnation",
        ] {
            assert!(is_auxiliary(&Path::new("dir.bak-1").join(name)), "{name}");
        }
        for name in ["a", "a.snap", "local.snapshot", "a.bakery", "lock", "foreign.snap"] {
            assert!(!is_auxiliary(&Path::new("dir.lock").join(name)), "{name}");
        }
    }
}
