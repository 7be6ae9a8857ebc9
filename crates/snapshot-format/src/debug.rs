//! `Debug` for the types with buffers: it shows where they are in a file, instead of every byte.

use core::fmt;

use crate::formatting::Escaped;
use crate::{BlockCopies, Decoder, Line, LineSorter, Lines};

impl fmt::Debug for Decoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (number, offset) = self.position();
        f.debug_struct("Decoder")
            .field("number", &number)
            .field("offset", &offset)
            .field("at_end", &self.is_at_end())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { number, offset, len, bytes } = self;
        f.debug_struct("Line")
            .field("number", number)
            .field("offset", offset)
            .field("len", len)
            .field("bytes", &Escaped(bytes))
            .finish()
    }
}

impl fmt::Debug for Lines<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lines")
            .field("number", &self.number())
            .field("offset", &self.offset())
            .field("remainder", &Escaped(self.remainder()))
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for BlockCopies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BlockCopies")
            .field("blocks", &self.blocks().count())
            .field("bytes", &self.bytes())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for LineSorter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LineSorter").finish_non_exhaustive()
    }
}
