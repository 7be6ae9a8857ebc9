//! Finds all newlines of a buffer.
//!
//! Lines are short: starting a search for each newline takes longer than the search itself.

use alloc::vec::Vec;
use core::ops::Deref;

use wide::u8x16;

/// Number of bytes that are compared together: each has one bit in the result.
const CHUNK: usize = u64::BITS as usize;

/// The positions of the newlines in a buffer, in ascending order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Newlines {
    /// The first `len` entries are valid. The others are spare, so that no entry needs its own check for space.
    places: Vec<u32>,
    len: usize,
}

impl Deref for Newlines {
    type Target = [u32];

    #[inline]
    fn deref(&self) -> &[u32] {
        &self.places[..self.len]
    }
}

impl Newlines {
    /// Appends the positions of all newlines in `buffer[from..]`.
    ///
    /// # Panics
    /// If `from` is after the end, or if the buffer is longer than 4 GiB.
    pub(crate) fn find(&mut self, buffer: &[u8], from: usize) {
        let position = |at: usize| u32::try_from(at).expect("a buffer is shorter than 4 GiB");
        let mut start = position(from);
        position(buffer.len());
        let (chunks, rest) = buffer[from..].as_chunks::<CHUNK>();
        for chunk in chunks {
            let mut bits = newlines(chunk);
            let room = self.room();
            // Few chunks have more than three newlines. Their number is unpredictable, so the first three are written
            // without a branch.
            let mut count = 0;
            for place in &mut room[..3] {
                *place = start + bits.trailing_zeros();
                count += usize::from(bits != 0);
                bits &= bits.wrapping_sub(1);
            }
            while bits != 0 {
                room[count % CHUNK] = start + bits.trailing_zeros();
                count += 1;
                bits &= bits - 1;
            }
            self.len += count;
            start += u64::BITS;
        }
        for (place, _) in (start..).zip(rest).filter(|(_, byte)| **byte == b'\n') {
            self.room()[0] = place;
            self.len += 1;
        }
    }

    /// Returns space for the newlines of one chunk.
    #[inline]
    fn room(&mut self) -> &mut [u32; CHUNK] {
        if self.places.len() < self.len + CHUNK {
            self.places.resize(2 * self.places.len() + CHUNK, 0);
        }
        self.places[self.len..].first_chunk_mut().expect("the vector was just extended")
    }

    /// Removes the first `count` newlines and adjusts the others after `bytes` bytes were removed from the start of the
    /// buffer.
    pub(crate) fn forget(&mut self, count: usize, bytes: usize) {
        #[expect(clippy::cast_possible_truncation, reason = "the buffer is far shorter than 4 GiB")]
        let bytes = bytes as u32;
        self.places.copy_within(count..self.len, 0);
        self.len -= count;
        for place in &mut self.places[..self.len] {
            *place -= bytes;
        }
    }
}

/// Returns a bit for each byte that is a newline; the lowest bit belongs to the first byte.
fn newlines(chunk: &[u8; CHUNK]) -> u64 {
    let (parts, _) = chunk.as_chunks::<16>();
    parts.iter().rev().fold(0, |bits, part| {
        let equal = u8x16::from(*part).simd_eq(u8x16::splat(b'\n'));
        (bits << 16) | u64::from(equal.to_bitmask())
    })
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::Newlines;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn every_newline_is_found(
            buffer in vec(prop_oneof![Just(b'\n'), Just(b'\x0b'), Just(0x8a), any::<u8>()], 0..300),
            from in any::<prop::sample::Index>(),
        ) {
            let from = from.index(buffer.len() + 1);
            let mut found = Newlines::default();
            found.find(b"\n", 0);
            found.find(&buffer, from);
            let newlines = buffer.iter().enumerate().skip(from).filter(|(_, byte)| **byte == b'\n');
            let expected: Vec<_> = newlines.map(|(at, _)| u32::try_from(at).unwrap()).collect();
            prop_assert_eq!(&found[1..], &expected);
        }
    }
}
