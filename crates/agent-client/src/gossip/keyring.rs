//! The keys of an encrypted cluster.

use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::file;
use crate::gossip::KeyringError;
use crate::gossip::cipher::Key;

/// The keys with which the agents of a cluster encrypt their gossip.
///
/// The default keyring is empty, which means no encryption.
/// Its `Debug` output does not contain the keys.
#[derive(Clone, Debug, Default)]
pub struct Keyring(Vec<Key>);

impl Keyring {
    /// Creates a keyring of base64 keys, such as the `encrypt` value of an agent's configuration.
    ///
    /// ```
    /// let keyring = agent_client::gossip::Keyring::new(["cg8StVXbQJ0gPvMd9o7yrg=="])?;
    /// # Ok::<(), agent_client::gossip::KeyringError>(())
    /// ```
    ///
    /// # Errors
    ///
    /// Each key must have 16, 24 or 32 bytes, and there must be one.
    pub fn new<T: AsRef<[u8]>>(
        base64_keys: impl IntoIterator<Item = T>,
    ) -> Result<Self, KeyringError> {
        let decode = |(index, text): (usize, T)| {
            let bytes = STANDARD.decode(text).ok();
            bytes.and_then(Key::new).ok_or(KeyringError::InvalidKey { number: index + 1 })
        };
        let keys =
            base64_keys.into_iter().enumerate().map(decode).collect::<Result<Vec<_>, _>>()?;
        if keys.is_empty() { Err(KeyringError::Empty) } else { Ok(Self(keys)) }
    }

    /// Reads a keyring file: a JSON array of base64 keys, or the text of one key.
    ///
    /// Consul keeps it as `serf/local.keyring` and `serf/remote.keyring` in its data directory, Nomad as
    /// `server/serf.keyring`. For Serf it is the file of `-keyring-file`.
    ///
    /// # Errors
    ///
    /// The error is always [`KeyringError::WithPath`].
    pub fn read_file(path: impl AsRef<Path>) -> Result<Self, KeyringError> {
        let path = path.as_ref();
        let with_path =
            |error| KeyringError::WithPath { path: path.into(), error: Box::new(error) };
        File::open(path).map_err(KeyringError::Io).and_then(Self::read).map_err(with_path)
    }

    /// Reads the text of a keyring file to its end, for example from standard input.
    ///
    /// # Errors
    ///
    /// The text must be as [`read_file`](Self::read_file) describes.
    pub fn read(source: impl Read) -> Result<Self, KeyringError> {
        let text = file::text(source, file::KEYRING_BYTES).map_err(|error| match error.kind() {
            ErrorKind::FileTooLarge => KeyringError::NotAKeyring,
            _ => KeyringError::Io(error),
        })?;
        match text.trim().as_bytes() {
            b"" => Err(KeyringError::Empty),
            json @ [b'[', ..] => {
                let keys: Vec<String> =
                    serde_json::from_slice(json).map_err(|_| KeyringError::NotAKeyring)?;
                Self::new(keys)
            }
            key => Self::new([key]),
        }
    }

    pub(crate) fn keys(&self) -> &[Key] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::Keyring;

    /// `expect` is the number of keys, or the error.
    fn check(keys: &[&str], expect: Result<usize, &str>) {
        let found = Keyring::new(keys).map(|keyring| keyring.keys().len());
        assert_eq!(found.map_err(|error| error.to_string()), expect.map_err(str::to_owned));
    }

    #[test]
    fn keys_have_a_length_of_aes() {
        let aes128 = "AAAAAAAAAAAAAAAAAAAAAA==";
        let aes192 = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
        let aes256 = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
        check(&[aes128, aes192, aes256], Ok(3));
        check(&[], Err("the keyring has no keys"));
        check(&[aes128, "AAAA"], Err("key 2 is not 16, 24 or 32 bytes in base64"));
        check(&["no base64"], Err("key 1 is not 16, 24 or 32 bytes in base64"));
    }

    #[test]
    fn a_file_has_an_array_of_keys_or_one_key() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("keyring");
        let key = "AAAAAAAAAAAAAAAAAAAAAA==";
        let long = " ".repeat(65_537);
        for (text, expect) in [
            (&*format!("[\"{key}\",\n \"{key}\"]\n"), Ok(2)),
            (&format!("{key}\n"), Ok(1)),
            ("", Err("the keyring has no keys")),
            ("[]", Err("the keyring has no keys")),
            ("[\"AAAA\"]", Err("key 1 is not 16, 24 or 32 bytes in base64")),
            ("{}", Err("key 1 is not 16, 24 or 32 bytes in base64")),
            (
                "[1]",
                Err(
                    "not a keyring: expected a JSON array of base64 keys, or one key, within 64 KiB",
                ),
            ),
            (
                &long,
                Err(
                    "not a keyring: expected a JSON array of base64 keys, or one key, within 64 KiB",
                ),
            ),
        ] {
            fs::write(&path, text).unwrap();
            let found = Keyring::read_file(&path).map(|keyring| keyring.keys().len());
            let expect = expect.map_err(|error| format!("{}: {error}", path.display()));
            assert_eq!(found.map_err(|error| error.to_string()), expect);
        }
        let error = Keyring::read_file(dir.path().join("none")).unwrap_err().to_string();
        assert!(error.contains("none: cannot read the keyring: "), "{error}");
    }

    #[test]
    fn keys_are_not_shown() {
        let keyring = Keyring::new(["c2VjcmV0IHNlY3JldCBzZQ=="]).unwrap();
        assert_eq!(format!("{keyring:?}"), "Keyring([Key])");
    }
}
