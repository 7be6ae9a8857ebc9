//! Collects the configuration of an agent from its files.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};
use serde::de::IgnoredAny;

use super::hcl;
use crate::facts::Product;

/// The size of the largest file that is read. Configurations have a few KiB.
const MAX_FILE_BYTES: usize = 1 << 20;
/// The memory for the keys and values of all files. Long keys can need much more than their file.
const MAX_STORED_BYTES: usize = 16 << 20;
/// The memory that a value needs beside its text and its key, at most.
const OVERHEAD_BYTES: usize = 192;
const TOO_LARGE: &str = "the file is larger than 1 MiB";
/// Both agents exit at such a file. Only little-endian JSON without a byte order mark counts as empty for Nomad.
const UTF16: &str = "the file is in UTF-16, which the agent cannot read; save it as UTF-8";
const TOO_MANY_VALUES: &str = "the configuration has too many values";

/// The configuration of a Consul or Nomad agent, with flat keys such as `server.retry_join`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings {
    values: BTreeMap<String, Values>,
    stored_bytes: usize,
    /// The first place that is readable, but that both agents refuse.
    refused: Option<String>,
    /// The first place that is readable, but that Consul refuses.
    refused_by_consul: Option<String>,
}

/// The values of one key.
#[derive(Clone, Default, PartialEq, Eq)]
struct Values {
    all: Vec<String>,
    /// The position in `all` of the first value from the last file that has the key.
    last_file_at: usize,
}

/// The reason why a configuration cannot be read. It never has a value, which may be a secret.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SettingsError {
    /// A file is neither HCL nor JSON, or exceeds a limit.
    #[error("{}, line {line}: {cause}", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        /// What is wrong there.
        cause: &'static str,
    },
    /// The system refused to read a file or folder.
    #[error("cannot read {}: {error}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The error of the system.
        error: io::Error,
    },
}

impl SettingsError {
    /// Returns whether an agent fails too. It has none of this crate's limits, and may have other permissions.
    #[must_use]
    pub fn stops_agent(&self) -> bool {
        match self {
            Self::Invalid { cause, .. } => {
                ![TOO_LARGE, TOO_MANY_VALUES, hcl::TOO_DEEP].contains(cause)
            }
            Self::Io { .. } => false,
        }
    }
}

impl Settings {
    /// Reads files in HCL 1 or JSON, and the `*.hcl` and `*.json` files of folders in lexical order.
    ///
    /// # Errors
    ///
    /// Fails at the first file that is invalid or cannot be read.
    pub fn read(paths: &[PathBuf]) -> Result<Self, SettingsError> {
        let mut settings = Self::default();
        for path in paths {
            for path in
                files(path).map_err(|error| SettingsError::Io { path: path.clone(), error })?
            {
                let bytes = content(&path)
                    .map_err(|error| SettingsError::Io { path: path.clone(), error })?;
                settings.add(&path, &bytes)?;
            }
        }
        Ok(settings)
    }

    /// Returns the [`data_dir`](Self::data_dir) of a configuration that [`read`](Self::read) refuses, if it shows one.
    ///
    /// It passes over the faults, which `read` reports. After a syntax error, it looks for a line with that setting.
    #[must_use]
    pub fn data_dir_despite_faults(path: &Path) -> Option<String> {
        let (mut settings, mut lines) = (Self::default(), Self::default());
        for path in files(path).ok()? {
            let Ok(bytes) = content(&path) else { continue };
            let bytes = match utf16(&bytes) {
                Some(encoding) => encoding.decode(&bytes).0.into_owned().into_bytes(),
                None => bytes,
            };
            if settings.add(&path, &bytes).is_err() {
                let text = String::from_utf8_lossy(&bytes);
                for line in text.lines().filter(|line| line.contains("data_dir")) {
                    // A line of JSON is one of HCL, apart from its colon.
                    drop(lines.add(&path, line.replacen("\":", "\"=", 1).as_bytes()));
                }
            }
        }
        settings.data_dir().or_else(|| lines.data_dir()).map(Into::into)
    }

    /// Adds the content of one more file. Errors name it as `path`.
    ///
    /// # Errors
    ///
    /// Fails if the content is invalid. The values before the invalid line have been added.
    pub fn add(&mut self, path: &Path, bytes: &[u8]) -> Result<(), SettingsError> {
        let invalid = |(line, cause)| SettingsError::Invalid { path: path.to_owned(), line, cause };
        if utf16(bytes).is_some() {
            return Err(invalid((1, UTF16)));
        }
        if bytes.len() > MAX_FILE_BYTES {
            return Err(invalid((1, TOO_LARGE)));
        }
        let mut seen = BTreeSet::new();
        let mut store = |key: &str, value: String| {
            self.stored_bytes += key.len() + value.len() + OVERHEAD_BYTES;
            if self.stored_bytes > MAX_STORED_BYTES {
                return Err(TOO_MANY_VALUES);
            }
            let values = self.values.entry(key.to_ascii_lowercase()).or_default();
            if seen.insert(key.to_ascii_lowercase()) {
                values.last_file_at = values.all.len();
            }
            values.all.push(value);
            Ok(())
        };
        let text = String::from_utf8_lossy(bytes);
        let leniency = hcl::parse(&text, &mut store).map_err(invalid)?;
        // Only the name counts, because facts must not depend on how a path was typed.
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        // A file without values leaves the settings empty.
        if let Some((line, cause)) = leniency.filter(|_| !seen.is_empty()) {
            self.refused.get_or_insert_with(|| format!("{name}, line {line}: {cause}"));
        }
        // Consul reads such files with a strict parser, and Nomad with that of HCL.
        if path.extension().is_some_and(|extension| extension == "json")
            && !seen.is_empty()
            && let Err(error) = serde_json::from_str::<IgnoredAny>(&text)
        {
            let cause = "this is not JSON, which allows no comma before `}` or `]`, for example";
            self.refused_by_consul
                .get_or_insert_with(|| format!("{name}, line {}: {cause}", error.line()));
        }
        Ok(())
    }

    /// Returns the first place that an agent of this product refuses, although its values could be read.
    pub(super) fn refusal(&self, product: Product) -> Option<String> {
        let strict = self.refused_by_consul.as_ref().filter(|_| product == Product::Consul);
        self.refused.as_ref().or(strict).cloned()
    }

    /// Returns the last value of a key, in any case. Numbers and booleans are returned as written.
    #[must_use]
    pub fn text(&self, key: &str) -> Option<&str> {
        self.list(key).last().map(String::as_str)
    }

    /// Returns the values of a key, in any case, from all files. A single value counts as a list of one.
    #[must_use]
    pub fn list(&self, key: &str) -> &[String] {
        self.values.get(&key.to_ascii_lowercase()).map_or(&[], |values| &values.all)
    }

    /// Returns the values of a key in lower case from the last file that has any.
    pub(super) fn last_list(&self, key: &str) -> &[String] {
        self.values.get(key).map_or(&[], |values| &values.all[values.last_file_at..])
    }
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings").field("keys", &self.values.len()).finish_non_exhaustive()
    }
}

/// Returns the byte order of a file in UTF-16.
///
/// Such a file is refused with or without a mark. It is decoded only to learn which agent it would stop.
fn utf16(bytes: &[u8]) -> Option<&'static Encoding> {
    match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, 1..=0x7f, 0, ..] => Some(UTF_16LE),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, 0, 1..=0x7f, ..] => Some(UTF_16BE),
        _ => None,
    }
}

/// Returns the content of a file, or enough of it to show that it is too large.
fn content(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes).map(|_| bytes)
}

/// Returns the file itself, or the configuration files of a folder.
fn files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    for file in fs::read_dir(path)? {
        let file = file?;
        let (name, path) = (file.file_name(), file.path());
        // Emacs marks a file that it edits with a link whose name begins with `.#`.
        if path.extension().is_some_and(|extension| extension == "hcl" || extension == "json")
            && !name.as_encoded_bytes().starts_with(b".#")
            && fs::metadata(&path).map_or(true, |metadata| metadata.is_file())
        {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}
