//! UTC times for messages and file names.

use std::fs::Metadata;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use snapshot_engine::UnixMillis;

/// Returns the time of the system clock, or 1970 if the clock is set to an earlier year.
pub fn now() -> UnixMillis {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    UnixMillis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// Returns when a file was last modified, if the file system says it and the time is not before 1970.
pub fn modified(file: &Metadata) -> Option<UnixMillis> {
    unix_millis(file.modified().ok()?)
}

/// Converts a time that is not before 1970.
pub fn unix_millis(time: SystemTime) -> Option<UnixMillis> {
    let since = time.duration_since(UNIX_EPOCH).ok()?;
    Some(UnixMillis(u64::try_from(since.as_millis()).ok()?))
}

/// Formats a time as `2025-11-23T03:03:20Z`. This format ends with the year 9999, so later times become its last second.
pub fn utc(at: UnixMillis) -> String {
    const LAST_SECOND: u64 = 253_402_300_799;
    let since = Duration::from_secs((at.0 / 1000).min(LAST_SECOND));
    humantime::format_rfc3339_seconds(UNIX_EPOCH + since).to_string()
}

/// Formats a time for a file name: `20251123T030320Z`.
pub fn compact(at: UnixMillis) -> String {
    utc(at).replace(['-', ':'], "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates() {
        let check = |ms, shown| assert_eq!(utc(UnixMillis(ms)), shown);
        check(0, "1970-01-01T00:00:00Z");
        check(951_782_399_999, "2000-02-28T23:59:59Z");
        check(951_782_400_000, "2000-02-29T00:00:00Z");
        check(1_763_867_000_000, "2025-11-23T03:03:20Z");
        check(4_107_542_400_000, "2100-03-01T00:00:00Z");
        check(32_503_680_000_000, "3000-01-01T00:00:00Z");
        check(u64::MAX, "9999-12-31T23:59:59Z");
    }
}
