//! Recognises a log that another snapshotter has written while we lacked the lock.
//!
//! That snapshotter may have reported events as durable, which our older state must not undo. Each of its writes ends
//! with a seal that we do not know.

use std::io;
use std::path::Path;

use snapshot_format::{Record, Seal, Trust};

use crate::open::orphan::open_if_regular;
use crate::storage::Storage;
use crate::tools::offline::read_blocks;

/// The newest seals that we have read or tried to write.
#[derive(Debug, Default)]
pub(super) struct OwnSeals {
    /// All have the same time.
    newest: Vec<Seal>,
    /// Whether we had the lock at the start, or have written. An earlier seal is then our own or that of a restored
    /// backup. Otherwise it counts as that of a snapshotter whose wall clock is behind.
    has_owned_file: bool,
}

impl OwnSeals {
    /// Starts with the last seal of the file that was opened.
    pub(super) fn new(last: Option<Seal>, is_locked: bool) -> Self {
        Self { newest: last.into_iter().collect(), has_owned_file: is_locked }
    }

    /// Handles a batch before it is written, since even a failed write may store it.
    pub(super) fn handle_batch(&mut self, batch: &[u8]) {
        let last_line = batch.rsplit(|byte| *byte == b'\n').nth(1).unwrap_or_default();
        let Ok(Record::Seal(seal)) = Record::parse(last_line) else { return };
        self.has_owned_file = true;
        if !is_distinctive(seal) {
            return;
        }
        match self.newest.first() {
            Some(newest) if seal.at < newest.at => return,
            Some(newest) if seal.at > newest.at => self.newest.clear(),
            _ => {}
        }
        self.newest.push(seal);
    }

    /// Returns whether the last seal of the file at `path` is that of another snapshotter.
    pub(super) fn are_superseded_at(&self, storage: &dyn Storage, path: &Path) -> io::Result<bool> {
        let Some(file) = open_if_regular(storage, path)? else { return Ok(false) };
        let mut last = None;
        read_blocks(file, |block| {
            if let Trust::Sealed(seal) = block.trust
                && is_distinctive(seal)
            {
                last = Some(seal);
            }
        })?;
        let Some(last) = last else { return Ok(false) };
        let is_older =
            self.has_owned_file && self.newest.first().is_some_and(|own| last.at < own.at);
        Ok(!is_older && !self.newest.contains(&last))
    }
}

/// Returns whether a seal shows who has written it. That of an empty batch depends only on the time.
pub(crate) const fn is_distinctive(seal: Seal) -> bool {
    seal.len > 0
}
