//! The blocks of a file in memory.

use core::fmt;

use crate::{Block, Decoder, Line, Lines};

/// Iterates over the blocks of a whole file in memory, and checks their seals.
///
/// It gives the same lines with the same trust as a [`Decoder`], which reads a file in pieces.
///
/// ```
/// use snapshot_format::{Blocks, Record, Trust};
///
/// let file = b"#@format: 1\n#@seal: 12 1763867000000 aef6d179\nalive: web-1 10.0.0.1:7946\nclo";
/// let mut blocks = Blocks::new(file);
/// let sealed = blocks.next().unwrap();
/// assert!(matches!(sealed.trust, Trust::Sealed(_)));
/// let mut unsealed = blocks.next().unwrap();
/// assert_eq!(unsealed.trust, Trust::Unsealed);
/// assert!(matches!(unsealed.lines.next().unwrap().record(), Ok(Record::Alive { .. })));
/// assert!(blocks.next().is_none());
/// assert_eq!(blocks.torn().unwrap().bytes, b"clo");
/// ```
#[derive(Clone)]
pub struct Blocks<'a> {
    file: &'a [u8],
    /// Number of bytes that the decoder has received.
    read: usize,
    decoder: Decoder,
}

impl<'a> Blocks<'a> {
    /// Creates an iterator that starts at the first byte of `file`.
    #[must_use]
    pub fn new(file: &'a [u8]) -> Self {
        Self { file, read: 0, decoder: Decoder::new() }
    }

    /// Returns the bytes after the last newline, once the iterator has returned `None`. They are a torn record, even if
    /// they look complete.
    #[must_use]
    pub fn torn(&self) -> Option<Line<'a>> {
        let torn = self.decoder.torn().filter(|_| self.decoder.is_at_end())?;
        Some(Line::new(torn.number, torn.offset, self.from(torn.offset)))
    }

    fn from(&self, offset: u64) -> &'a [u8] {
        usize::try_from(offset).ok().and_then(|at| self.file.get(at..)).unwrap_or_default()
    }
}

impl<'a> Iterator for Blocks<'a> {
    type Item = Block<'a>;

    fn next(&mut self) -> Option<Block<'a>> {
        loop {
            let (number, offset) = self.decoder.position();
            if let Some(trust) = self.decoder.next_block().map(|block| block.trust) {
                let len = self.decoder.position().1 - offset;
                let bytes = self.from(offset);
                let bytes = usize::try_from(len).ok().and_then(|len| bytes.get(..len));
                let lines = Lines::part(bytes.unwrap_or_default(), number, offset);
                return Some(Block { trust, lines });
            }
            if self.decoder.is_at_end() {
                return None;
            }
            let (space, rest) = (self.decoder.space(), &self.file[self.read..]);
            let len = space.len().min(rest.len());
            space[..len].copy_from_slice(&rest[..len]);
            self.decoder.filled(len);
            self.read += len;
        }
    }
}

impl fmt::Debug for Blocks<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Blocks")
            .field("file_bytes", &self.file.len())
            .field("decoder", &self.decoder)
            .finish_non_exhaustive()
    }
}
