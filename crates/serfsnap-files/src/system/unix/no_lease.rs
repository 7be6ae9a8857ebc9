//! The functions of `lease` for systems without leases.

use std::fs::File;
use std::io;

pub(super) fn has_writer(_file: &File) -> io::Result<bool> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(super) const fn is_remote(_file: &File) -> bool {
    false
}
