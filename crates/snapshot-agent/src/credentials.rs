//! What an agent needs to take part in its cluster: the name of the cluster, and its key.

use std::fmt;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use memberlist_core::proto::{EncryptionAlgorithm, Label, SecretKey};

use crate::config::Config;
use crate::file::{SECRET_BYTES, read_text};

const HOW: &str = "make a key with `(umask 077; openssl rand -base64 32 > key)`, and give the same file to all agents of the cluster";

/// The label and the key of all messages.
#[derive(Clone, Debug)]
pub(crate) struct Credentials {
    /// The name of the cluster, or empty.
    pub(crate) label: Label,
    /// `None` only with `--insecure`.
    pub(crate) key: Option<Key>,
}

impl Credentials {
    /// Reads the key. An agent without one starts only with `--insecure`, even on loopback, which all users share.
    pub(crate) fn new(config: &Config) -> Result<Self, String> {
        let cluster = config.cluster.as_deref().unwrap_or_default();
        let label =
            Label::try_from(cluster).map_err(|error| format!("--cluster {cluster:?}: {error}"))?;
        let key = match &config.key_file {
            // The message has no path, because a user may have put the key itself there.
            Some(file) => Some(Key::read(file).map_err(|why| format!("--key-file: {why}; {HOW}"))?),
            None if config.insecure => None,
            None => {
                return Err(format!(
                    "--key-file is missing, so any host could join, read the members and send events; {HOW}, or accept that with --insecure"
                ));
            }
        };
        Ok(Self { label, key })
    }

    /// Returns the algorithm and the key for messages of the engine. The algorithm is AES-GCM.
    pub(crate) fn of_engine(&self) -> Option<(EncryptionAlgorithm, SecretKey)> {
        self.key.as_ref().map(|key| (EncryptionAlgorithm::NoPadding, SecretKey::Aes256(key.0)))
    }
}

/// The secret that all agents of a cluster share.
#[derive(Clone)]
pub(crate) struct Key(pub(crate) [u8; 32]);

impl Key {
    /// Reads 32 bytes in base64. An error shows no part of the file.
    fn read(file: &Path) -> Result<Self, String> {
        let text = read_text(file, SECRET_BYTES)?;
        let word = match text.split_whitespace().collect::<Vec<_>>()[..] {
            [] => return Err("the file is empty".to_owned()),
            [word] => word,
            _ => return Err("the file has more than one word".to_owned()),
        };
        let bytes = STANDARD.decode(word).map_err(|_| {
            let len = word.chars().count();
            format!(
                "the {len} characters of the file are not base64; a key has 44, and ends with `=`"
            )
        })?;
        let len = bytes.len();
        let wrong_len = |_| format!("read as base64, the file has {len} bytes, but a key has 32");
        bytes.try_into().map(Self).map_err(wrong_len)
    }
}

impl fmt::Debug for Key {
    /// Does not show it, because debug output ends up in logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key")
    }
}
