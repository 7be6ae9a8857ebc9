//! The arguments of this process.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

/// Splits an argument at its first `=`.
pub fn split_at_equals(argument: &OsStr) -> Option<(&[u8], &Path)> {
    let bytes = argument.as_bytes();
    let at = memchr::memchr(b'=', bytes)?;
    Some((&bytes[..at], Path::new(OsStr::from_bytes(&bytes[at + 1..]))))
}
