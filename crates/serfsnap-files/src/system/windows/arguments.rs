//! The arguments of this process.

use std::ffi::OsStr;
use std::path::Path;

/// Splits an argument at its first `=`. Does not split one that is not valid Unicode.
pub fn split_at_equals(argument: &OsStr) -> Option<(&[u8], &Path)> {
    let (before, after) = argument.to_str()?.split_once('=')?;
    Some((before.as_bytes(), Path::new(after)))
}
