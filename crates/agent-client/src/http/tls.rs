//! TLS for the HTTP APIs and the RPC ports, with the certificates and keys that their files have now.

mod authorities;
mod certificate;
mod connector;
mod p521;
mod verifier;

use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex, PoisonError};

use rustls::ClientConfig;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use self::authorities::Authorities;
pub(super) use self::connector::TlsConnector;
use self::verifier::Verifier;
pub(crate) use self::verifier::explain;
use super::{Options, OptionsError};
use crate::file::{Followed, PEM_BYTES};

/// The settings of TLS of one client.
#[derive(Debug)]
pub(crate) struct Tls {
    options: Options,
    hasher: RandomState,
    /// The last configuration, which has the sessions to resume, and the hash of its files.
    last: Mutex<Option<(u64, Arc<ClientConfig>)>>,
}

/// A file with the text that it had when it was read.
#[derive(Hash)]
struct Pem {
    path: std::path::PathBuf,
    text: String,
}

impl Tls {
    /// Reads nothing yet.
    pub(crate) fn new(options: Options) -> Self {
        Self { options, hasher: RandomState::new(), last: Mutex::default() }
    }

    /// Returns the configuration for a new connection.
    ///
    /// The files are read each time, which costs less than the handshake. Their times would not show every change.
    pub(crate) fn config(&self) -> Result<Arc<ClientConfig>, OptionsError> {
        let own = match (&self.options.client_cert, &self.options.client_key) {
            (Some(cert), Some(key)) => Some((Pem::read(cert)?, Pem::read(key)?)),
            (None, None) => None,
            _ => return Err(OptionsError::HalfClientCert),
        };
        let checks = !self.options.skip_verify;
        let authorities = checks.then(|| Authorities::read(&self.options)).transpose()?;
        let hash = self.hasher.hash_one((&own, &authorities));
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, config)) = last.as_ref().filter(|(last, _)| *last == hash) {
            return Ok(Arc::clone(config));
        }
        let provider = provider();
        let own = own.map(|(cert, key)| certified_key(&cert, &key, &provider)).transpose()?;
        let roots = authorities.as_ref().map(Authorities::certificates).transpose()?;
        let verifier = Verifier::new(roots, provider.signature_verification_algorithms);
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let config = Arc::new(match own {
            Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
            None => builder.with_no_client_auth(),
        });
        *last = Some((hash, Arc::clone(&config)));
        Ok(config)
    }

    /// Returns the name to expect at `host`, according to [`Options::server_name_from`].
    pub(crate) fn name(
        &self,
        host: ServerName<'static>,
    ) -> Result<ServerName<'static>, OptionsError> {
        let is_needed = self.options.server_name.is_none() && !self.options.skip_verify;
        let Some(file) = self.options.name_file.as_ref().filter(|_| is_needed) else {
            return Ok(host);
        };
        let chain = Pem::read(file)?.certificates()?;
        Ok(chain.first().and_then(|cert| certificate::other_name(cert, &host)).unwrap_or(host))
    }
}

impl Pem {
    fn read(file: &Followed) -> Result<Self, OptionsError> {
        Ok(Self { path: file.path().to_owned(), text: file.read(PEM_BYTES)? })
    }

    /// Returns at least one certificate.
    fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, OptionsError> {
        let certs = CertificateDer::pem_slice_iter(self.text.as_bytes());
        match certs.collect::<Result<Vec<_>, _>>() {
            Ok(certs) if certs.is_empty() => Err(self.error("it has no certificate in PEM")),
            Ok(certs) => Ok(certs),
            Err(_) => Err(self.error("its PEM is incomplete or damaged")),
        }
    }

    fn error(&self, why: impl Into<String>) -> OptionsError {
        OptionsError::File { path: self.path.clone(), why: why.into() }
    }
}

#[expect(
    deprecated,
    reason = "it lacks post-quantum key exchange, which agents do not need; the alternative takes minutes to build"
)]
fn provider() -> Arc<CryptoProvider> {
    let mut provider = ring::default_provider();
    provider.signature_verification_algorithms =
        p521::added_to(provider.signature_verification_algorithms);
    Arc::new(provider)
}

/// Pairs the client certificate with its key. The check of rustls would refuse a certificate of version 1.
fn certified_key(
    cert: &Pem,
    key: &Pem,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, OptionsError> {
    let chain = cert.certificates()?;
    let der = PrivateKeyDer::from_pem_slice(key.text.as_bytes()).map_err(|_| {
        key.error("it has no private key in PEM that is complete and not encrypted")
    })?;
    let loaded = p521::key(&der).map_or_else(|| provider.key_provider.load_private_key(der), Ok);
    let loaded = loaded.map_err(|_| {
        key.error("unsupported key; use ECDSA with P-256, P-384 or P-521, Ed25519, or RSA with 2048 to 4096 bits")
    })?;
    let certified = chain.first().and_then(certificate::public_key);
    let certified = certified.ok_or_else(|| cert.error("its certificate is damaged"))?;
    if loaded.public_key().is_some_and(|public| *public != *certified) {
        let cert = cert.path.display();
        return Err(key.error(format!("not the key of the client certificate {cert}")));
    }
    Ok(CertifiedKey::new(chain, loaded))
}
