//! Signatures with the curve P-521, which the agents accept and ring lacks.

use std::sync::{Arc, OnceLock};

use p521::ecdsa::signature::Signer as _;
use p521::ecdsa::signature::hazmat::PrehashVerifier;
use p521::ecdsa::{Signature, VerifyingKey};
use ring::digest::{self, SHA256, SHA384, SHA512};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, PrivateKeyDer, SignatureVerificationAlgorithm,
    SubjectPublicKeyInfoDer, alg_id,
};
use rustls::sign::{Signer, SigningKey, public_key_to_spki};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};

const SCHEME: SignatureScheme = SignatureScheme::ECDSA_NISTP521_SHA512;

/// Handshakes use the first. OpenSSL signs certificates with the last by default.
static ALGORITHMS: [&dyn SignatureVerificationAlgorithm; 3] = [
    &Verification(&SHA512, alg_id::ECDSA_SHA512),
    &Verification(&SHA384, alg_id::ECDSA_SHA384),
    &Verification(&SHA256, alg_id::ECDSA_SHA256),
];

/// Returns the algorithms of ring with those of this curve. `of_ring` is the same at each call.
pub(super) fn added_to(of_ring: WebPkiSupportedAlgorithms) -> WebPkiSupportedAlgorithms {
    static ALL: OnceLock<WebPkiSupportedAlgorithms> = OnceLock::new();
    *ALL.get_or_init(|| WebPkiSupportedAlgorithms {
        all: [of_ring.all, &ALGORITHMS].concat().leak(),
        mapping: [of_ring.mapping, &[(SCHEME, &ALGORITHMS[..1])]].concat().leak(),
    })
}

/// Returns the key of a client certificate, or `None` if it is of another kind.
pub(super) fn key(der: &PrivateKeyDer<'_>) -> Option<Arc<dyn SigningKey>> {
    let secret = p521::SecretKey::from_der(der.secret_der()).ok()?;
    Some(Arc::new(Key(secret.into())))
}

/// Verifies signatures with one hash function.
#[derive(Debug)]
struct Verification(&'static digest::Algorithm, AlgorithmIdentifier);

#[derive(Clone, Debug)]
struct Key(p521::ecdsa::SigningKey);

impl SignatureVerificationAlgorithm for Verification {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        // ECDSA reads the hash as a number, and the crate wants more digits than SHA-256 has.
        let mut hash = vec![0; SHA512.output_len() - self.0.output_len()];
        hash.extend_from_slice(digest::digest(self.0, message).as_ref());
        let key = VerifyingKey::from_sec1_bytes(public_key).map_err(|_| InvalidSignature)?;
        let signature = Signature::from_der(signature).map_err(|_| InvalidSignature)?;
        key.verify_prehash(&hash, &signature).map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.1
    }
}

impl SigningKey for Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered.contains(&SCHEME).then(|| Box::new(self.clone()) as _)
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        Some(public_key_to_spki(&alg_id::ECDSA_P521, self.0.verifying_key().to_sec1_point(false)))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature: Signature =
            self.0.try_sign(message).map_err(|error| Error::General(error.to_string()))?;
        Ok(signature.to_der().as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SCHEME
    }
}
