//! The comments `# life:`, `# ahead:` and `# index-unknown:`, with the times at which the machine has changed.

use alloc::format;
use alloc::vec::Vec;

use snapshot_format::UnixMillis;

use crate::record::Life;

/// What the comments begin with, after the `#`.
const LIFE: &str = " life: ";
const AHEAD: &str = " ahead: ";
const INDEX_UNKNOWN: &str = " index-unknown: ";

/// Returns the comments. There are none if the machine has never changed.
pub(super) fn encode(life: Life) -> impl Iterator<Item = Vec<u8>> {
    let [files, address] = [life.files_since.0, life.address_since.0];
    let times = (files > 0 || address > 0).then(|| format!("{LIFE}{files} {address}"));
    let of_log = [(AHEAD, life.ahead_since.0), (INDEX_UNKNOWN, life.index_unknown_since.0)]
        .map(|(prefix, time)| (time > 0).then(|| format!("{prefix}{time}")));
    times.into_iter().chain(of_log.into_iter().flatten()).map(Into::into)
}

/// Returns the times after a comment, or `None` if it has none.
pub(super) fn parse(before: Life, comment: &[u8]) -> Option<Life> {
    let comment = core::str::from_utf8(comment).ok()?;
    let time = |text: &str| text.trim_ascii().parse().ok().map(UnixMillis);
    if let Some(ahead) = comment.strip_prefix(AHEAD) {
        return Some(Life { ahead_since: time(ahead)?, ..before });
    }
    if let Some(unknown) = comment.strip_prefix(INDEX_UNKNOWN) {
        return Some(Life { index_unknown_since: time(unknown)?, ..before });
    }
    let (files, address) = comment.strip_prefix(LIFE)?.trim_ascii().split_once(' ')?;
    Some(Life { files_since: time(files)?, address_since: time(address)?, ..before })
}
