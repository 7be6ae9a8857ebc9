//! The log at the snapshot's path, as far as the recorder must know it.

use alloc::collections::VecDeque;

use crate::{Instant, Position};

/// After this many new files in a row have disappeared at once, the next one will hardly stay.
const MAX_LOST_FILES: u32 = 3;

/// The log at the path.
#[derive(Clone, Debug)]
pub(super) struct Log {
    pub(super) bytes: u64,
    /// When accepted records must be synced, although no sync was requested.
    pub(super) sync_at: Option<Instant>,
    /// When to compare the path with the open file. It is also compared before each write.
    pub(super) check_at: Option<Instant>,
    /// The accepted position at the last comparison; `None` if the log was written to since.
    pub(super) checked: Option<Position>,
    /// The number of comparisons that have begun, that have ended, and that were requested.
    pub(super) checks_begun: u64,
    pub(super) checks_ended: u64,
    pub(super) checks_wanted: u64,
    /// Whether a rename over the log failed but may have happened.
    pub(super) in_doubt: bool,
    /// When other programs were last found to have changed the file.
    pub(super) foreign: VecDeque<Instant>,
    /// The number of new files in a row that were missing right after their rename.
    pub(super) lost_files: u32,
}

/// The effect that is in progress.
#[derive(Clone, Debug)]
pub(super) struct RunningCall {
    /// The position that a write or a sync reaches.
    pub(super) end: Option<Position>,
    pub(super) bytes: usize,
}

impl Log {
    pub(super) const fn new(bytes: u64) -> Self {
        Self {
            bytes,
            sync_at: None,
            check_at: None,
            checked: None,
            checks_begun: 0,
            checks_ended: 0,
            checks_wanted: 0,
            in_doubt: false,
            foreign: VecDeque::new(),
            lost_files: 0,
        }
    }

    /// Returns whether another program deletes each new file as soon as it has the name of the log.
    pub(super) const fn loses_new_files(&self) -> bool {
        self.lost_files >= MAX_LOST_FILES
    }
}
