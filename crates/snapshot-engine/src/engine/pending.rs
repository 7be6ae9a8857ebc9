//! The write buffer: records in sealed pieces, and the open piece that takes the next record.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use snapshot_format::{MAX_SEAL_LINE, Record, UnixMillis, seal_batch};

use crate::Position;

/// Maximum size of a piece in bytes, with its seal. Each piece is one batch of the file and one write.
pub(super) const PIECE: usize = 64 * 1024;

/// A sealed batch.
#[derive(Clone, Debug)]
pub(super) struct Piece {
    pub(super) bytes: Vec<u8>,
    /// The position of its last record.
    pub(super) end: Position,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Pending {
    open: Vec<u8>,
    open_end: Position,
    sealed: VecDeque<Piece>,
    /// The length of all sealed pieces.
    sealed_bytes: usize,
    /// Written pieces, kept to be filled again: allocating costs more than encoding.
    spare: Vec<Vec<u8>>,
}

/// Maximum number of spare pieces. A disk that keeps up never has more of them in use.
const SPARE: usize = 4;

impl Pending {
    /// Appends a record. Seals the open piece first if the record does not fit.
    pub(super) fn push(&mut self, record: &Record<'_>, wall: UnixMillis, end: Position) {
        let start = self.open.len();
        record.encode(&mut self.open);
        if start > 0 && self.open.len() + MAX_SEAL_LINE > PIECE {
            self.open.truncate(start);
            self.seal(wall);
            self.open.reserve(PIECE);
            record.encode(&mut self.open);
        }
        self.open_end = end;
    }

    /// Moves the end of the buffer to this position, after events that wrote nothing. Returns whether it has any
    /// records.
    pub(super) fn reach(&mut self, end: Position) -> bool {
        if !self.open.is_empty() {
            self.open_end = end;
        } else if let Some(last) = self.sealed.back_mut() {
            last.end = end;
        } else {
            return false;
        }
        true
    }

    /// Seals the open piece unless `bytes` more bytes fit into it.
    pub(super) fn make_room(&mut self, bytes: usize, wall: UnixMillis) {
        if self.open.len() + bytes + MAX_SEAL_LINE > PIECE {
            self.seal(wall);
        }
    }

    /// Seals the open piece.
    pub(super) fn seal(&mut self, wall: UnixMillis) {
        if !self.open.is_empty() {
            let next = self.spare.pop().unwrap_or_default();
            let bytes = seal_batch(core::mem::replace(&mut self.open, next), wall);
            self.put_back(Piece { bytes, end: self.open_end }, false);
        }
    }

    /// Removes the oldest sealed piece.
    pub(super) fn pop(&mut self) -> Option<Piece> {
        let piece = self.sealed.pop_front()?;
        self.sealed_bytes -= piece.bytes.len();
        Some(piece)
    }

    /// Returns the position of the oldest sealed piece.
    pub(super) fn first_end(&self) -> Option<Position> {
        self.sealed.front().map(|piece| piece.end)
    }

    /// Puts a piece before all others, or after the sealed ones.
    pub(super) fn put_back(&mut self, piece: Piece, in_front: bool) {
        self.sealed_bytes += piece.bytes.len();
        if in_front {
            self.sealed.push_front(piece);
        } else {
            self.sealed.push_back(piece);
        }
    }

    /// Keeps the memory of a written piece, unless there is enough.
    pub(super) fn reuse(&mut self, mut bytes: Vec<u8>) {
        if (PIECE..2 * PIECE).contains(&bytes.capacity()) && self.spare.len() < SPARE {
            bytes.clear();
            self.spare.push(bytes);
        }
    }

    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    pub(super) fn bytes(&self) -> usize {
        self.sealed_bytes + self.open.len()
    }

    pub(super) fn has_sealed(&self) -> bool {
        !self.sealed.is_empty()
    }
}
