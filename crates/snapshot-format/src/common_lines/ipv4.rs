//! Checks the usual form of an address without a loop.

use wide::u8x16;

/// Returns whether this is a host of 8 to 16 digits and dots, a colon, and a valid port of four or five digits.
#[inline]
pub(crate) fn is_v4(addr: &[u8]) -> bool {
    let Some((front, last)) = addr.split_last_chunk() else { return false };
    let host = match front {
        [host @ .., b':'] if last != b"0000" => host,
        [host @ .., b':', b'1'..=b'5'] => host,
        [host @ .., b':', b'6'] if last <= b"5535" => host,
        _ => return false,
    };
    are_digits(*last) && is_host(host)
}

/// Returns whether the text consists of 8 to 16 digits and dots.
#[inline]
fn is_host(host: &[u8]) -> bool {
    let (Some(first), Some(last)) = (host.first_chunk::<8>(), host.last_chunk::<8>()) else {
        return false;
    };
    let mut both = [0; 16];
    both[..8].copy_from_slice(first);
    both[8..].copy_from_slice(last);
    let both = u8x16::from(both);
    let values = both - u8x16::splat(b'0');
    let digits = values.min(u8x16::splat(9)).simd_eq(values);
    host.len() <= 16 && (digits | both.simd_eq(u8x16::splat(b'.'))).all()
}

/// Returns whether all four bytes are digits.
#[inline]
const fn are_digits(bytes: [u8; 4]) -> bool {
    let values = u32::from_ne_bytes(bytes) ^ 0x3030_3030;
    // Adding 0x76 sets the highest bit of a value above nine.
    (values.wrapping_add(0x7676_7676) | values) & 0x8080_8080 == 0
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use core::cmp::Ordering;

    use super::is_v4;

    #[test]
    fn only_valid_ports_are_accepted() {
        for port in 0..=100_000_u32 {
            let addr = format!("10.0.0.1:{port:04}");
            assert_eq!(is_v4(addr.as_bytes()), (1..=65_535).contains(&port), "{addr}");
        }
    }

    #[test]
    fn every_byte_is_checked() {
        for (len, port) in (0..40).flat_map(|len| [(len, "7946"), (len, "17946"), (len, "61000")]) {
            let addr = format!("{}:{port}", "1".repeat(len)).into_bytes();
            assert_eq!(is_v4(&addr), (8..=16).contains(&len), "{len}");
            for at in 0..addr.len() {
                let may_stay = |byte: &u8| match at.cmp(&len) {
                    Ordering::Less => byte.is_ascii_digit() || *byte == b'.',
                    Ordering::Equal => *byte == b':',
                    Ordering::Greater => byte.is_ascii_digit(),
                };
                for byte in (0..=u8::MAX).filter(|byte| !may_stay(byte)) {
                    let mut addr = addr.clone();
                    addr[at] = byte;
                    assert!(!is_v4(&addr), "{}", addr.escape_ascii());
                }
            }
        }
    }
}
