//! Searches and compares texts of 16 to 64 bytes without a loop or a call.
//!
//! Most node names have this length, and a byte-by-byte search takes longer than the rest of the line.

use wide::u8x16;

/// Returns four parts that together cover a text of 16 to 64 bytes. They may overlap.
#[inline]
fn parts(text: &[u8]) -> Option<[u8x16; 4]> {
    if text.len() > 64 {
        return None;
    }
    let last = text.len().checked_sub(16)?;
    let second = last.min(16);
    Some([part(text, 0), part(text, second), part(text, last - second), part(text, last)])
}

/// Returns whether the text contains one of these bytes, or `None` if its length is not 16 to 64.
#[inline]
pub(crate) fn holds<const N: usize>(text: &[u8], bytes: [u8; N]) -> Option<bool> {
    // A byte is 0 if it equals one of those searched for.
    let differ = |least: u8x16, part: u8x16| {
        bytes.iter().fold(least, |least, &byte| least.min(part ^ u8x16::splat(byte)))
    };
    let least = parts(text)?.into_iter().fold(u8x16::splat(u8::MAX), differ);
    Some(least.simd_eq(u8x16::splat(0)).any())
}

/// Returns whether both texts are equal, or `None` if the length of the first is not 16 to 64.
#[inline]
pub(crate) fn are_same(one: &[u8], other: &[u8]) -> Option<bool> {
    let (one, other) = (parts(one)?, parts(other).filter(|_| one.len() == other.len()));
    let same = |other: [u8x16; 4]| {
        one.iter()
            .zip(other)
            .fold(u8x16::splat(u8::MAX), |all, (one, other)| all & one.simd_eq(other))
    };
    Some(other.is_some_and(|other| same(other).all()))
}

/// Returns the position of the last space. It needs no call if the last 32 bytes have one space, as in most `alive` lines.
#[inline]
pub(crate) fn last_space(text: &[u8]) -> Option<usize> {
    let Some(last) = text.len().checked_sub(16) else { return memchr::memrchr(b' ', text) };
    let spaces = |at: usize| part(text, at).simd_eq(u8x16::splat(b' ')).to_bitmask();
    // One bit for each byte from `first` on. The two parts may overlap.
    let first = last.saturating_sub(16);
    let bits = spaces(first) | spaces(last) << (last - first);
    // The lowest bit is found faster than the highest, and few names have a space.
    if bits.is_power_of_two() {
        Some(first + bits.trailing_zeros() as usize)
    } else {
        memchr::memrchr(b' ', text)
    }
}

/// Returns the 16 bytes from this position on.
#[inline]
fn part(text: &[u8], at: usize) -> u8x16 {
    u8x16::from(*text[at..].first_chunk().expect("the text has at least 16 bytes"))
}

#[cfg(test)]
mod tests {
    use super::{are_same, holds, last_space};

    #[test]
    fn the_last_space_is_found() {
        for len in 0..=70 {
            let text = [b'n'; 70];
            assert_eq!(last_space(&text[..len]), None);
            for last in 0..len {
                for other in 0..=last {
                    let mut text = text;
                    (text[other], text[last]) = (b' ', b' ');
                    assert_eq!(last_space(&text[..len]), Some(last), "{other} of {len}");
                }
            }
        }
    }

    #[test]
    fn every_byte_is_searched_and_compared() {
        let mut text = [b'n'; 70];
        for len in 0..=70 {
            let known = (16..=64).contains(&len);
            assert_eq!(holds(&text[..len], [b':', 0]), known.then_some(false));
            assert_eq!(are_same(&text[..len], &text[..len]), known.then_some(true));
            assert_eq!(are_same(&text[..len], &text[1..len.max(1)]), known.then_some(len == 0));
            for at in 0..len {
                let other = text;
                for odd in [b':', 0] {
                    text[at] = odd;
                    assert_eq!(
                        holds(&text[..len], [b':', 0]),
                        known.then_some(true),
                        "{at} of {len}"
                    );
                    assert_eq!(are_same(&text[..len], &other[..len]), known.then_some(false));
                }
                text = other;
            }
        }
    }
}
