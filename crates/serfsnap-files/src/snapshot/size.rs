//! Applies the limit of a snapshot's bytes and nodes, which one flag lifts for the whole process.

use std::io::{self, Read, Seek, SeekFrom};
use std::sync::atomic::{AtomicBool, Ordering};

use snapshot_engine::{Mode, Replay};
use snapshot_format::Block;
use snapshot_io::SizeLimit;
use snapshot_io::tools::try_read_blocks;

use crate::hash_seed::random_seed;
use crate::snapshot::rules::policy;

/// The flag that lifts the limit, without its dashes.
pub const FLAG: &str = "no-size-limit";
/// What to do about a refusal.
pub(crate) const ADVICE: &str = "if it is a snapshot of this size, add --no-size-limit";

/// No line that adds a node is shorter, so a file of fewer bytes for each allowed node needs no count.
const MIN_NODE_BYTES: u64 = "alive: a \n".len() as u64;

static IS_LIFTED: AtomicBool = AtomicBool::new(false);

/// Lets this process read snapshots of any size.
pub fn lift() {
    IS_LIFTED.store(true, Ordering::Relaxed);
}

/// Returns the limit of this process.
pub fn limit() -> SizeLimit {
    if IS_LIFTED.load(Ordering::Relaxed) { SizeLimit::NONE } else { SizeLimit::DEFAULT }
}

/// Refuses a regular file that is past the limit, before its reader has spent time and memory on it. Rewinds the file.
pub fn check(file: &mut (impl Read + Seek)) -> io::Result<()> {
    let bytes = file.seek(SeekFrom::End(0))?;
    limit().check_bytes(bytes)?;
    file.rewind()?;
    if let Some(count) = NodeCount::if_needed(Some(bytes)) {
        count.read(&mut *file)?;
        file.rewind()?;
    }
    Ok(())
}

/// Counts the nodes of a file for a reader that is slower than a replay, or keeps more than one state.
///
/// Each mode takes nodes that the other one skips, and an agent that rejoins after a leave keeps the most.
pub(crate) struct NodeCount([Replay; 2]);

impl NodeCount {
    /// Returns `None` if a file of this size cannot have too many nodes. A pipe has no size.
    pub(crate) fn if_needed(bytes: Option<u64>) -> Option<Self> {
        let replay = |mode| Replay::new(mode, &policy(true), random_seed());
        let max_nodes = bytes.unwrap_or(u64::MAX) / MIN_NODE_BYTES;
        (max_nodes > limit().nodes as u64).then(|| Self([Mode::Serf, Mode::Hardened].map(replay)))
    }

    /// Fails if the blocks so far have too many nodes.
    pub(crate) fn block(&mut self, block: &Block<'_>) -> io::Result<()> {
        self.0.iter_mut().try_for_each(|replay| {
            replay.block(block.clone());
            limit().check_state(replay.state())
        })
    }

    /// Reads a file to its end, and fails if it has too many nodes.
    pub(crate) fn read(mut self, file: impl Read) -> io::Result<()> {
        try_read_blocks(file, |block| self.block(&block)).map(drop)
    }
}
