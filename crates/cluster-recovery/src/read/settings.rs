//! Collects the configuration of an agent from its files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use serde::de::IgnoredAny;

use super::hcl::{self, Document, Node, Value};
use super::setting_files::{self, MAX_FILE_BYTES, load};
use super::setting_types::{Decoder, MERGED_BLOCKS};
use crate::facts::Product;

/// The memory for the keys and values of all files. Long keys can need much more than their file.
const MAX_STORED_BYTES: usize = 16 << 20;
/// The memory that a value needs beside its text and its key, at most.
const OVERHEAD_BYTES: usize = 192;
/// The block that a later file of Nomad replaces as a whole, in place of merging its settings.
const REPLACED_BLOCK: &str = "server.raft_logstore";
const TOO_LARGE: &str = "the file is larger than 1 MiB";
/// Both agents exit at such a file. Only little-endian JSON without a byte order mark counts as empty for Nomad.
const UTF16: &str = "the file is in UTF-16, which the agent cannot read; save it as UTF-8";
const TOO_MANY_VALUES: &str = "the configuration has too many values";
const NOT_JSON: &str = "this is not JSON; check its commas, quotes and brackets";
const NOT_UTF8: &str = "the line is not in UTF-8; save the file as UTF-8";
const IGNORED: &str = "Nomad ignores the rest of the file, with settings that it needs; check the commas and brackets";

/// The configuration of a Consul or Nomad agent, with flat keys such as `server.retry_join`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings {
    values: BTreeMap<String, Values>,
    stored_bytes: usize,
    /// The first place that is readable, but that Consul refuses.
    refused_by_consul: Option<String>,
    /// The first place that is readable, but that Nomad refuses.
    refused_by_nomad: Option<String>,
    /// Whether a file of JSON ends too early, or has text that was not read.
    is_partial: bool,
    /// The places from which Nomad ignores a file of JSON, each with the text from there on.
    ignored: Vec<(Place, String)>,
}

/// The values of one key.
#[derive(Clone, Default, PartialEq, Eq)]
struct Values {
    all: Vec<String>,
    /// The place of each value.
    places: Vec<Place>,
    /// The position in `all` of the first value from the last file that has the key.
    last_file_at: usize,
}

/// A line of a file. Only the name of the file counts, because facts must not depend on how a path was typed.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Place {
    file: Arc<str>,
    line: usize,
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
        for loaded in paths.iter().flat_map(|path| load(path)) {
            let (path, bytes) = loaded?;
            settings.add(&path, &bytes)?;
        }
        Ok(settings)
    }

    /// Returns the files that [`read`](Self::read) opens for these paths, without those of a folder that cannot be listed.
    #[must_use]
    pub fn files(paths: &[PathBuf]) -> Vec<PathBuf> {
        paths.iter().flat_map(|path| setting_files::paths(path).unwrap_or_default()).collect()
    }

    /// Adds the content of one more file. Errors name it as `path`.
    ///
    /// # Errors
    ///
    /// Fails if the content is invalid. The values before the invalid line have been added.
    pub fn add(&mut self, path: &Path, bytes: &[u8]) -> Result<(), SettingsError> {
        let invalid = |(line, cause)| SettingsError::Invalid { path: path.to_owned(), line, cause };
        if is_utf16(bytes) {
            return Err(invalid((1, UTF16)));
        }
        if bytes.len() > MAX_FILE_BYTES {
            return Err(invalid((1, TOO_LARGE)));
        }
        let text = String::from_utf8_lossy(bytes);
        let file: Arc<str> = path.file_name().unwrap_or_default().to_string_lossy().into();
        let place = |line| Place { file: Arc::clone(&file), line };
        // Consul reads such files with a strict parser, unless they are empty, and Nomad with that of HCL.
        let is_named_json = path.extension().is_some_and(|it| it == "json") && !bytes.is_empty();
        let strict = is_named_json.then(|| serde_json::from_str::<IgnoredAny>(&text));
        let is_strict = matches!(strict, Some(Ok(_)));
        let is_cut = matches!(&strict, Some(Err(error)) if error.is_eof());
        let Document { mut nodes, is_json, error, objection, ignored } =
            hcl::parse(&text, is_strict);
        // Consul takes `null` for an object without settings.
        let (objection, error) =
            if is_strict && text.trim() == "null" { (error, None) } else { (objection, error) };
        let read = ignored.map_or(usize::MAX, |(line, _)| line);
        let objection = objection.or(line_not_in_utf8(bytes).filter(|(line, _)| *line <= read));
        let refusal = |product, is_strict, syntax: Option<hcl::Fault>, nodes: &[Node]| {
            let (line, cause) = match syntax {
                Some((line, cause)) => (line, cause.to_owned()),
                None => Decoder { product, is_json, is_strict }.check(nodes, "").err()?,
            };
            Some(format!("{}: {cause}", place(line)))
        };
        let by_nomad = refusal(Product::Nomad, false, objection, &nodes);
        if is_strict {
            drop_replaced(&mut nodes);
        }
        let for_consul = strict.map_or(objection, |strict| {
            strict.err().map(|error| objection.unwrap_or((error.line().max(1), NOT_JSON)))
        });
        let by_consul = refusal(Product::Consul, is_strict, for_consul, &nodes);
        self.refused_by_nomad = self.refused_by_nomad.take().or(by_nomad);
        self.refused_by_consul = self.refused_by_consul.take().or(by_consul);
        self.is_partial |= is_json && (is_cut || ignored.is_some());
        self.ignored.extend(ignored.map(|(line, text)| (place(line), text.to_owned())));
        let stored = self.store(&nodes, "", &file);
        error.map_or(stored, Err).map_err(invalid)
    }

    /// Adds the values of these nodes of a file, which are in the block or list with the key `outer`.
    fn store(&mut self, nodes: &[Node], outer: &str, file: &Arc<str>) -> Result<(), hcl::Fault> {
        for Node { name, line, value } in nodes {
            let dot = if outer.is_empty() || name.is_empty() { "" } else { "." };
            let text = value.scalar();
            self.stored_bytes +=
                outer.len() + name.len() + text.map_or(0, |it| it.len() + OVERHEAD_BYTES);
            if self.stored_bytes > MAX_STORED_BYTES {
                return Err((*line, TOO_MANY_VALUES));
            }
            let key = format!("{outer}{dot}{}", name.to_ascii_lowercase());
            if let Value::List(nodes) | Value::Block(nodes) = value {
                if key == REPLACED_BLOCK {
                    self.forget_backend(file);
                }
                self.store(nodes, &key, file)?;
            } else if let Some(text) = text {
                let values = self.values.entry(key).or_default();
                // Files in two folders can have the same name.
                if !values.places.last().is_some_and(|last| Arc::ptr_eq(&last.file, file)) {
                    values.last_file_at = values.all.len();
                }
                values.all.push(text.to_owned());
                values.places.push(Place { file: Arc::clone(file), line: *line });
            }
        }
        Ok(())
    }

    /// Drops the backend that an earlier file has set. No other setting of [`REPLACED_BLOCK`] matters for a plan.
    fn forget_backend(&mut self, file: &Arc<str>) {
        let key = format!("{REPLACED_BLOCK}.backend");
        let place = self.values.get(&key).and_then(|values| values.places.first());
        if place.is_some_and(|place| !Arc::ptr_eq(&place.file, file)) {
            self.values.remove(&key);
        }
    }

    /// Returns whether no file has a value.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Returns the first place that an agent of this product refuses, although its values could be read.
    #[must_use]
    pub fn refusal(&self, product: Product) -> Option<String> {
        let in_file = product.choose(&self.refused_by_consul, &self.refused_by_nomad).clone();
        let is_on = |key| self.switch(Product::Nomad, key) == Some(true);
        let is_needed = |text: &str| {
            let has = |name| text.contains(&format!("\"{name}\""));
            let lacks_role =
                !is_on("server.enabled") && (has("server") || !is_on("client.enabled"));
            (has("data_dir") && self.text("data_dir").is_none()) || (has("enabled") && lacks_role)
        };
        let cut =
            self.ignored.iter().find(|(_, text)| product == Product::Nomad && is_needed(text));
        in_file
            .or_else(|| cut.map(|(place, _)| format!("{place}: {IGNORED}")))
            .or_else(|| self.wrong_value(product))
    }

    /// Returns the fault of a file of JSON that was read only in part, unless this product reads the same part.
    #[must_use]
    pub fn partial_file(&self, product: Product) -> Option<&str> {
        self.refused_by_consul.as_deref().filter(|_| self.is_partial && product == Product::Consul)
    }

    /// Returns the last place at which a key in lower case has this value.
    pub(super) fn place(&self, key: &str, value: &str) -> Option<&Place> {
        let values = self.values.get(key)?;
        values.places.get(values.all.iter().rposition(|own| own == value)?)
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

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, line {}", self.file, self.line)
    }
}

/// Returns whether a file is in UTF-16, with or without a byte order mark.
fn is_utf16(bytes: &[u8]) -> bool {
    matches!(
        bytes,
        [0xff, 0xfe, ..]
            | [0xfe, 0xff, ..]
            | [1..=0x7f, 0, 1..=0x7f, 0, ..]
            | [0, 1..=0x7f, 0, 1..=0x7f, ..]
    )
}

/// Returns the first line with bytes that are not UTF-8.
fn line_not_in_utf8(bytes: &[u8]) -> Option<hcl::Fault> {
    let valid = &bytes[..str::from_utf8(bytes).err()?.valid_up_to()];
    Some((valid.split(|byte| *byte == b'\n').count(), NOT_UTF8))
}

/// Drops the members of JSON objects that a later one with the same name replaces.
fn drop_replaced(nodes: &mut Vec<Node>) {
    let mut later = BTreeSet::new();
    nodes.reverse();
    nodes.retain_mut(|Node { name, value, .. }| {
        let is_merged = matches!(value, Value::Block(_)) && MERGED_BLOCKS.contains(&name.as_str());
        if let Value::List(nodes) | Value::Block(nodes) = value {
            drop_replaced(nodes);
        }
        name.is_empty() || later.insert(name.clone()) || is_merged
    });
    nodes.reverse();
}
