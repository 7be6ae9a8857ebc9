//! The comment `# life: FILES_MS ADDRESS_MS`, with the times since which the machine has its files and its address.

use alloc::format;
use alloc::vec::Vec;

use snapshot_format::UnixMillis;

use crate::record::Life;

/// What the comment begins with, after the `#`.
const KEYWORD: &str = " life: ";

/// Returns the comment, or `None` if the machine has never changed.
pub(super) fn encode(life: Life) -> Option<Vec<u8>> {
    let Life { files_since, address_since } = life;
    (life != Life::default())
        .then(|| format!("{KEYWORD}{} {}", files_since.0, address_since.0).into_bytes())
}

pub(super) fn parse(comment: &[u8]) -> Option<Life> {
    let times = core::str::from_utf8(comment).ok()?.strip_prefix(KEYWORD)?;
    let (files, address) = times.trim_ascii().split_once(' ')?;
    let time = |text: &str| text.parse().ok().map(UnixMillis);
    Some(Life { files_since: time(files)?, address_since: time(address)? })
}
