//! Opens a text that an option names.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read};

use crate::failure::Failure;
use crate::snapshot::input::not_open;

/// Opens a file, a pipe, or standard input if `path` is `-`.
pub(super) fn open(path: &OsStr) -> Result<Box<dyn Read>, Failure> {
    if path == "-" {
        return Ok(Box::new(io::stdin()));
    }
    let file = File::open(path);
    Ok(Box::new(file.map_err(|error| not_open(path, error))?))
}
