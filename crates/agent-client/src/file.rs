//! Reads the files with tokens, keys and certificates.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use encoding_rs::UTF_8;

use crate::http::OptionsError;

/// The maximum length of a token file. A token is a UUID, or a JWT of a few KiB.
pub(crate) const TOKEN_BYTES: usize = 64 << 10;
/// The maximum length of a keyring. A cluster has a few keys, and each takes less than 50 bytes.
pub(crate) const KEYRING_BYTES: usize = 64 << 10;
/// The maximum length of a PEM file, and of the certificates of a directory. All public authorities take 250 KiB.
pub(crate) const PEM_BYTES: usize = 4 << 20;

/// A file that is read each time that it is needed, because operators replace it while programs run.
#[derive(Clone)]
pub(crate) struct Followed {
    path: PathBuf,
    /// The text of a pipe, which can be read only once.
    piped: Arc<OnceLock<String>>,
}

impl Followed {
    pub(crate) fn new(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into(), piped: Arc::default() }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the text that the file has now.
    pub(crate) fn read(&self, max_bytes: usize) -> Result<String, OptionsError> {
        if let Some(text) = self.piped.get() {
            return Ok(text.clone());
        }
        let read = File::open(&self.path).and_then(|file| {
            let text = text(&file, max_bytes)?;
            let is_regular = file.metadata().is_ok_and(|metadata| metadata.is_file());
            Ok(if is_regular { text } else { self.piped.get_or_init(|| text).clone() })
        });
        read.map_err(|error| match error.kind() {
            ErrorKind::NotFound => self.error("there is no such file"),
            _ => self.error(&error.to_string()),
        })
    }

    pub(crate) fn error(&self, why: &str) -> OptionsError {
        OptionsError::File { path: self.path.clone(), why: why.to_owned() }
    }
}

/// The text is a secret.
impl std::fmt::Debug for Followed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.path.fmt(f)
    }
}

/// Reads UTF-8, or UTF-16 with a byte-order mark. Fails with `FileTooLarge` at the limit.
pub(crate) fn text(source: impl Read, max_bytes: usize) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(max_bytes as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > max_bytes {
        return Err(too_large(max_bytes));
    }
    let refused = match bytes[..] {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Some("UTF-32"),
        [1..=0x7f, 0, 1..=0x7f, 0, ..] | [0, 1..=0x7f, 0, 1..=0x7f, ..] => {
            Some("UTF-16 without a byte-order mark")
        }
        _ => None,
    };
    if let Some(encoding) = refused {
        let why = format!("it is {encoding}; save the file as UTF-8");
        return Err(io::Error::new(ErrorKind::InvalidData, why));
    }
    // A mark at the start chooses the encoding.
    let (text, ..) = UTF_8.decode(&bytes);
    // Joined files have a mark in the middle, too.
    Ok(text.replace('\u{feff}', ""))
}

pub(crate) fn too_large(max_bytes: usize) -> io::Error {
    let why =
        format!("it has more than {} KiB; check that this is the right file", max_bytes >> 10);
    io::Error::new(ErrorKind::FileTooLarge, why)
}
