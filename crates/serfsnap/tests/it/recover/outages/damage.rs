//! Damage to the files of a data directory.

use std::fs;
use std::path::{Path, PathBuf};

use test_support::{Agent, Pool, Rng};

use super::remains::{PAGE_BYTES, snapshots};

/// The files that are damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Id,
    Keyring,
    /// Serf's snapshot.
    Gossip,
    /// The keys of Nomad's variables. Nomad 1.11 has them in Raft instead.
    KeyFiles,
    /// `raft.db`.
    Log,
    /// `state.bin` of Raft's newest snapshot.
    State,
    /// `state.bin` of all snapshots.
    States,
    /// `meta.json` of Raft's newest snapshot.
    Meta,
    /// Any one file that the agent has written.
    AnyFile,
}

/// What happens to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Harm {
    Cut,
    Empty,
    Zero,
    /// One bit changes where a checksum covers it. A file without a checksum is cut instead.
    Flip,
    Remove,
}

impl Part {
    pub(super) fn may_be_of_raft(self) -> bool {
        self >= Self::Log
    }

    /// Returns the files that exist; an earlier fault may have removed some.
    pub(super) fn files(self, agent: &Agent, rng: &mut Rng) -> Vec<PathBuf> {
        let snapshots = snapshots(&agent.raft_dir());
        let newest_first = |name| snapshots.iter().rev().map(move |folder| folder.join(name));
        let mut files = match self {
            Self::Id => vec![agent.node_id_file()],
            Self::Keyring => vec![agent.keyring(Pool::Lan)],
            Self::Gossip => vec![agent.snapshot(Pool::Lan)],
            Self::KeyFiles => files_below(&agent.dir.join("server/keystore")),
            Self::Log => vec![agent.raft_dir().join("raft.db")],
            Self::State => newest_first("state.bin").take(1).collect(),
            Self::States => newest_first("state.bin").collect(),
            Self::Meta => newest_first("meta.json").take(1).collect(),
            Self::AnyFile => {
                let mut files = files_below(&agent.dir);
                let others = ["etc", "serfsnap-recover"].map(|name| agent.dir.join(name));
                files.retain(|file| !others.iter().any(|folder| file.starts_with(folder)));
                vec![files.swap_remove(rng.index(files.len()))]
            }
        };
        files.retain(|file| file.exists());
        files
    }
}

impl Harm {
    pub(super) fn apply(self, file: &Path, rng: &mut Rng) {
        let mut bytes = fs::read(file).unwrap();
        let (is_log, length) = (file.ends_with("raft.db"), bytes.len());
        match self {
            Self::Remove => return fs::remove_file(file).unwrap(),
            Self::Empty => bytes.clear(),
            Self::Zero => bytes.fill(0),
            // Only the two headers of a log have a checksum, which covers 56 bytes.
            Self::Flip if is_log && length >= 2 * PAGE_BYTES => {
                bytes[rng.index(2) * PAGE_BYTES + 16 + rng.index(56)] ^= 1;
            }
            Self::Flip if file.ends_with("state.bin") && length > 0 => {
                bytes[rng.index(length)] ^= 1;
            }
            // The second half of a log may be unused.
            Self::Cut | Self::Flip if is_log => bytes.truncate((2 + rng.index(3)) * PAGE_BYTES),
            Self::Cut | Self::Flip => bytes.truncate(length / 3),
        }
        fs::write(file, bytes).unwrap();
    }
}

/// Returns the files in a folder and below it, sorted.
fn files_below(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let below = |path: PathBuf| if path.is_dir() { files_below(&path) } else { vec![path] };
    let mut files: Vec<_> = paths.flat_map(below).collect();
    files.sort();
    files
}
