//! Seals: the checksum and time of a batch of lines.

use alloc::vec::Vec;

use crate::UnixMillis;
use crate::checksum::Crc32c;
use crate::record::decimal;

/// Maximum length of a batch in bytes, including its seal line. A reader holds the whole batch and checks it before it
/// applies the first line. A longer run of lines counts as unsealed.
pub const MAX_BATCH: usize = 256 * 1024;

/// Maximum length of a seal line that is written, in bytes, including its newline: two numbers of 20 digits and a
/// checksum.
pub const MAX_SEAL_LINE: usize = "#@seal: ".len() + 20 + 1 + 20 + 1 + 8 + 1;

/// The contents of a seal line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Seal {
    /// Number of bytes covered, directly before the seal line.
    pub len: u64,
    /// When they were written.
    pub at: UnixMillis,
    /// CRC-32C of these bytes and of the seal line up to the space before the checksum.
    pub crc: u32,
}

/// Why a seal is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[expect(
    clippy::exhaustive_enums,
    reason = "a seal has only a length and a checksum that can be wrong"
)]
pub enum SealFault {
    /// It does not start directly after the previous seal or at the start of the file, or covers more than a batch may
    /// have.
    #[error("it does not start directly after the previous seal")]
    Length,
    /// The bytes differ from those that were sealed.
    #[error("the checksum does not match")]
    Checksum,
}

impl Seal {
    /// Appends the line, including its newline.
    pub(crate) fn encode(self, out: &mut Vec<u8>) {
        self.encode_numbers(out);
        out.push(b' ');
        for shift in (0..8).rev() {
            out.push(b"0123456789abcdef"[(self.crc >> (4 * shift)) as usize & 0xf]);
        }
        out.push(b'\n');
    }

    /// Appends the part of the line that the checksum covers.
    fn encode_numbers(self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"#@seal: ");
        out.extend_from_slice(decimal(self.len, &mut [0; 20]));
        out.push(b' ');
        out.extend_from_slice(decimal(self.at.0, &mut [0; 20]));
    }

    /// Checks this seal against its run. `run_and_line` ends with the seal line of `line_len` bytes, including its
    /// newline.
    pub(crate) fn judge(self, run_and_line: &[u8], line_len: usize) -> Result<(), SealFault> {
        /// The space, the checksum and the newline are not covered.
        const UNCOVERED: usize = 1 + 8 + 1;
        let run = run_and_line.len() - line_len;
        if run_and_line.len() > MAX_BATCH || self.len != run as u64 {
            return Err(SealFault::Length);
        }
        let mut checksum = Crc32c::default();
        checksum.update(&run_and_line[..run_and_line.len() - UNCOVERED]);
        if checksum.value() == self.crc { Ok(()) } else { Err(SealFault::Checksum) }
    }
}

/// Appends the seal to the lines of a batch, each of which ends with its newline.
#[must_use]
pub fn seal_batch(mut batch: Vec<u8>, at: UnixMillis) -> Vec<u8> {
    let mut sealer = Sealer::new();
    sealer.update(&batch);
    sealer.seal(at).encode(&mut batch);
    batch
}

/// Computes the seal of a batch while it is written.
#[derive(Clone, Debug, Default)]
pub struct Sealer {
    checksum: Crc32c,
    len: usize,
}

impl Sealer {
    /// Creates a sealer for a new batch.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the next bytes of the batch.
    pub fn update(&mut self, bytes: &[u8]) {
        self.checksum.update(bytes);
        self.len += bytes.len();
    }

    /// Returns the seal of all bytes since the last one, and starts a new batch.
    pub fn seal(&mut self, at: UnixMillis) -> Seal {
        let mut seal = Seal { len: self.len as u64, at, crc: 0 };
        let mut numbers = Vec::with_capacity(MAX_SEAL_LINE);
        seal.encode_numbers(&mut numbers);
        let mut sealer = core::mem::take(self);
        sealer.checksum.update(&numbers);
        seal.crc = sealer.checksum.value();
        seal
    }

    /// Returns whether `more` bytes fit the batch together with its seal.
    #[must_use]
    pub const fn fits(&self, more: usize) -> bool {
        self.len + more + MAX_SEAL_LINE <= MAX_BATCH
    }
}
