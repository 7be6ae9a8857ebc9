//! The token of a client, which can change in its file while the program runs.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::OptionsError;
use crate::file::{Followed, TOKEN_BYTES};
use crate::secrets::HIDDEN;

/// The places that may have the token. The first that has one counts.
#[derive(Clone, Debug, Default)]
pub(super) struct Token(Vec<Source>);

#[derive(Clone, Debug)]
enum Source {
    Text(Secret),
    /// A file that must exist. The flag says whether it has had a token.
    File(Followed, Arc<AtomicBool>),
    /// A file that may be missing or empty at any time.
    OptionalFile(Followed),
}

/// Text that messages must not contain.
#[derive(Clone)]
pub(super) struct Secret(pub(super) String);

impl Token {
    pub(super) fn text(text: String) -> Self {
        Self(vec![Source::Text(Secret(text))])
    }

    /// Reads the file for the first time.
    pub(super) fn file(path: PathBuf) -> Result<Self, OptionsError> {
        let token = Self(vec![Source::File(Followed::new(path), Arc::default())]);
        token.current().map(|_| token)
    }

    pub(super) fn optional_file(path: PathBuf) -> Self {
        Self(vec![Source::OptionalFile(Followed::new(path))])
    }

    /// Appends places that count while these have no token.
    pub(super) fn or(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    /// Returns whether a token that is not in a file passes this test.
    pub(super) fn texts_are(&self, is_valid: impl Fn(&str) -> bool) -> bool {
        self.0.iter().all(|source| !matches!(source, Source::Text(text) if !is_valid(&text.0)))
    }

    /// Returns the token as it is now. Reading a small file costs less than the request that needs it.
    pub(super) fn current(&self) -> Result<Option<String>, OptionsError> {
        for source in &self.0 {
            let token = match source {
                Source::Text(text) => text.0.clone(),
                Source::File(file, had_token) => {
                    let token = read(file)?;
                    // A file is empty while it is rewritten. Without a token, Consul would hide members and not say so.
                    if had_token.fetch_or(!token.is_empty(), Ordering::Relaxed) && token.is_empty()
                    {
                        return Err(file.error("it has become empty; save the token in it"));
                    }
                    token
                }
                Source::OptionalFile(file) if matches!(file.path().try_exists(), Ok(false)) => {
                    continue;
                }
                Source::OptionalFile(file) => read(file)?,
            };
            if !token.is_empty() {
                return Ok(Some(token));
            }
        }
        Ok(None)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HIDDEN)
    }
}

fn read(file: &Followed) -> Result<String, OptionsError> {
    let is_wrong =
        |character: char| character.is_control() || character == char::REPLACEMENT_CHARACTER;
    let text = file.read(TOKEN_BYTES)?;
    if text.trim().contains(is_wrong) {
        return Err(file.error("it is not one line of text; save only the token in it"));
    }
    Ok(text.trim().to_owned())
}
