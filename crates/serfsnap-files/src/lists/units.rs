//! Parses durations and sizes with units.

use std::time::Duration;

use bytesize::ByteSize;

/// Parses a number with its unit: `500ms`, `5s`, `2m`, `1h`.
pub fn duration(text: &str) -> Result<Duration, String> {
    // humantime reads `5M` as five months. A time above the limit would overflow a deadline.
    let is_usable = |time: &Duration| !text.contains('M') && time.as_millis() <= u64::MAX.into();
    let time = humantime::parse_duration(text).ok().filter(is_usable);
    time.ok_or_else(|| "expected a number with its unit, such as 500ms, 5s, 2m or 1h".to_owned())
}

/// Parses a number of bytes, with or without a unit: `4096`, `128KiB`, `8MiB`, `1GiB`.
pub fn size(text: &str) -> Result<u64, String> {
    // bytesize returns the maximum for any larger number.
    let is_exact = |size: &u64| *size < u64::MAX || text.parse() == Ok(*size);
    let size = text.parse().ok().map(|ByteSize(size)| size).filter(is_exact);
    size.ok_or_else(|| "expected a number of bytes, such as 4096, 128KiB or 8MiB".to_owned())
}

/// Parses the size of a buffer in memory.
pub fn memory(text: &str) -> Result<usize, String> {
    usize::try_from(size(text)?).map_err(|_| "too large for the memory of this machine".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations() {
        for (text, ms) in [("500ms", 500), ("5s", 5000), ("2m", 120_000), ("1h", 3_600_000)] {
            assert_eq!(duration(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for (text, ms) in [("0s", 0), ("1.5s", 1500), ("5 s", 5000), ("1m30s", 90_000)] {
            assert_eq!(duration(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for text in ["", "5", "s", "-1s", "5S", "5M", "18446744073709551615s"] {
            assert!(duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn sizes() {
        for (text, bytes) in
            [("0", 0), ("4096", 4096), ("128KiB", 131_072), ("8MiB", 8_388_608), ("1MB", 1_000_000)]
        {
            assert_eq!(size(text), Ok(bytes), "{text}");
        }
        for (text, bytes) in [("7B", 7), ("2kB", 2000), ("1GiB", 1 << 30), ("1.5 kib", 1536)] {
            assert_eq!(size(text), Ok(bytes), "{text}");
        }
        assert_eq!(size("18446744073709551615"), Ok(u64::MAX));
        for text in ["", "KiB", "-1", "1,5KiB", "99999999999999999999"] {
            assert!(size(text).is_err(), "{text}");
        }
    }
}
