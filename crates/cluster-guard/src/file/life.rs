//! The comments `# life: FILES_MS ADDRESS_MS` and `# ahead: MS`, with the times at which the machine has changed.

use alloc::format;
use alloc::vec::Vec;

use snapshot_format::UnixMillis;

use crate::record::Life;

/// What the comments begin with, after the `#`.
const LIFE: &str = " life: ";
const AHEAD: &str = " ahead: ";

/// Returns the comments. There are none if the machine has never changed.
pub(super) fn encode(life: Life) -> impl Iterator<Item = Vec<u8>> {
    let [files, address, ahead] =
        [life.files_since, life.address_since, life.ahead_since].map(|time| time.0);
    let times = (files > 0 || address > 0).then(|| format!("{LIFE}{files} {address}"));
    times.into_iter().chain((ahead > 0).then(|| format!("{AHEAD}{ahead}"))).map(Into::into)
}

/// Returns the times after a comment, or `None` if it has none.
pub(super) fn parse(before: Life, comment: &[u8]) -> Option<Life> {
    let comment = core::str::from_utf8(comment).ok()?;
    let time = |text: &str| text.trim_ascii().parse().ok().map(UnixMillis);
    if let Some(ahead) = comment.strip_prefix(AHEAD) {
        return Some(Life { ahead_since: time(ahead)?, ..before });
    }
    let (files, address) = comment.strip_prefix(LIFE)?.trim_ascii().split_once(' ')?;
    Some(Life { files_since: time(files)?, address_since: time(address)?, ..before })
}
