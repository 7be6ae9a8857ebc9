//! Reads the files with tokens, keys and certificates.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// The maximum length of a token file. A token is a UUID, or a JWT of a few KiB.
pub(crate) const TOKEN_BYTES: usize = 64 << 10;
/// The maximum length of a keyring. A cluster has a few keys, and each takes less than 50 bytes.
pub(crate) const KEYRING_BYTES: usize = 64 << 10;
/// The maximum length of a PEM file, and of the certificates of a directory. All public authorities take 250 KiB.
pub(crate) const PEM_BYTES: usize = 4 << 20;

/// Reads the text of a file. An error is a sentence without the path.
pub(crate) fn read(path: &Path, max_bytes: usize) -> Result<String, String> {
    File::open(path).and_then(|file| text(file, max_bytes)).map_err(|error| match error.kind() {
        ErrorKind::NotFound => "there is no such file".to_owned(),
        _ => error.to_string(),
    })
}

/// Reads UTF-8 or UTF-16, with or without a byte-order mark. Fails with `FileTooLarge` at the limit.
pub(crate) fn text(source: impl Read, max_bytes: usize) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(max_bytes as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > max_bytes {
        return Err(too_large(max_bytes));
    }
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let units: Vec<_> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16_lossy(&units)
    };
    // These texts begin with ASCII, which has a zero byte in UTF-16.
    let text = match bytes[..] {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf16(u16::from_be_bytes),
        _ => String::from_utf8_lossy(&bytes).into_owned(),
    };
    // Joined files have a mark in the middle, too.
    Ok(text.replace('\u{feff}', ""))
}

pub(crate) fn too_large(max_bytes: usize) -> io::Error {
    let why =
        format!("it has more than {} KiB; check that this is the right file", max_bytes >> 10);
    io::Error::new(ErrorKind::FileTooLarge, why)
}
