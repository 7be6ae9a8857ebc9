//! Encrypts and authenticates the messages of an exchange with AES-256-GCM. A message is its nonce, its encrypted
//! content and its tag.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, MAX_TAG_LEN, NONCE_LEN, Nonce};
use ring::error::Unspecified;
use ring::hkdf::{HKDF_SHA256, Salt};

use crate::credentials::Key;

/// Number of bytes that encryption adds to a message.
pub(super) const OVERHEAD: usize = NONCE_LEN + MAX_TAG_LEN;

/// The key for exchanges, or `None` with `--insecure`, in which case messages stay as they are.
#[derive(Debug)]
pub(super) struct Cipher(Option<LessSafeKey>);

impl Cipher {
    /// Derives a key from that of the cluster, so that no message of the engine is valid in an exchange.
    pub(super) fn new(key: Option<&Key>) -> Self {
        Self(key.map(|key| {
            let secret = Salt::new(HKDF_SHA256, &[]).extract(&key.0);
            let derived = secret.expand(&[b"snapshot-agent exchange"], &AES_256_GCM);
            LessSafeKey::new(derived.expect("HKDF can make 32 bytes").into())
        }))
    }

    /// Encrypts a message. It can be decrypted only with the same `kind`.
    pub(super) fn encrypt(&self, kind: &str, mut message: Vec<u8>) -> Result<Vec<u8>, Unspecified> {
        let Some(key) = &self.0 else { return Ok(message) };
        // All agents share the key, so a counter would repeat. This generator is cryptographically secure.
        let nonce: [u8; NONCE_LEN] = rand::random();
        let unique = Nonce::assume_unique_for_key(nonce);
        key.seal_in_place_append_tag(unique, Aad::from(kind), &mut message)?;
        Ok([&nonce[..], &message].concat())
    }

    /// Decrypts a message in place. Fails if it has another key or kind, or was changed.
    pub(super) fn decrypt<'a>(
        &self,
        kind: &str,
        message: &'a mut [u8],
    ) -> Result<&'a [u8], Unspecified> {
        let Some(key) = &self.0 else { return Ok(message) };
        let (nonce, rest) = message.split_first_chunk_mut().ok_or(Unspecified)?;
        Ok(key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(kind), rest)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unchanged_message_with_the_same_key_and_kind_is_read() {
        let [ours, theirs] = [1, 2].map(|byte| Cipher::new(Some(&Key([byte; 32]))));
        let text = b"an event that is longer than the overhead";
        let encrypt = |cipher: &Cipher| cipher.encrypt("batch", text.to_vec()).unwrap();
        let read = |kind, message: &[u8]| ours.decrypt(kind, &mut message.to_vec()).map(Vec::from);
        let message = encrypt(&ours);
        assert_eq!(read("batch", &message).unwrap(), text);
        assert_eq!(message.len(), text.len() + OVERHEAD);
        assert_ne!(message, encrypt(&ours));
        assert!(!message.windows(text.len()).any(|part| part == text));
        read("hello", &message).unwrap_err();
        read("batch", &encrypt(&theirs)).unwrap_err();
        read("batch", &encrypt(&Cipher::new(None))).unwrap_err();
        for at in 0..message.len() {
            let mut changed = message.clone();
            changed[at] ^= 1;
            read("batch", &changed).unwrap_err();
            read("batch", &message[..at]).unwrap_err();
        }
    }
}
