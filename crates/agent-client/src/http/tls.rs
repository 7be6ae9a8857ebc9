//! Certificates and keys for HTTPS.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore};
use ureq::tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig};

use super::{Options, OptionsError};
use crate::file::{PEM_BYTES, too_large};

/// Reads all certificates and keys, so that a later request cannot fail because of them.
pub(super) fn config(options: &Options) -> Result<TlsConfig, OptionsError> {
    let provider = provider();
    let mut config = TlsConfig::builder()
        .client_cert(client_cert(options, &provider)?)
        .unversioned_rustls_crypto_provider(provider)
        .disable_verification(options.skip_verify);
    if !options.skip_verify {
        let roots = roots(options)?;
        let roots = roots.iter().map(|cert| Certificate::from_der(cert).to_owned());
        config = config.root_certs(RootCerts::from(roots));
    }
    Ok(config.build())
}

/// Prepares TLS without HTTP. The certificate of the server is always verified.
pub(crate) fn stream_config(options: &Options) -> Result<ClientConfig, OptionsError> {
    let mut store = RootCertStore::empty();
    store.add_parsable_certificates(roots(options)?);
    let builder =
        ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let builder =
        builder.expect("ring supports the default versions").with_root_certificates(store);
    let (Some(cert), Some(path)) = (&options.client_cert, &options.client_key) else {
        return Ok(builder.with_no_client_auth());
    };
    let config =
        builder.with_client_auth_cert(certificates(cert)?, private_key(path, &read(path)?)?);
    config.map_err(|error| file(path, &format!("not the key of the client certificate: {error}")))
}

#[expect(
    deprecated,
    reason = "it lacks post-quantum key exchange, which agents do not need; the alternative takes minutes to build"
)]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

fn private_key(path: &Path, pem: &[u8]) -> Result<PrivateKeyDer<'static>, OptionsError> {
    PrivateKeyDer::from_pem_slice(pem)
        .map_err(|error| file(path, &format!("no private key in PEM: {error}")))
}

/// Returns the certificate authorities to trust. The agents' tools have the same order of priority.
fn roots(options: &Options) -> Result<Vec<CertificateDer<'static>>, OptionsError> {
    if let Some(path) = &options.ca_file {
        return certificates(path);
    }
    let Some(directory) = &options.ca_path else {
        let roots = system_roots()?;
        return if roots.is_empty() { Err(OptionsError::NoSystemRoots) } else { Ok(roots) };
    };
    let (mut roots, mut bytes) = (Vec::new(), 0);
    for path in files(directory)? {
        let found = certificates(&path)?;
        bytes += found.iter().map(|cert| cert.len()).sum::<usize>();
        if bytes > PEM_BYTES {
            return Err(file(directory, &too_large(PEM_BYTES).to_string()));
        }
        roots.extend(found);
    }
    if roots.is_empty() { Err(file(directory, "it has no certificates")) } else { Ok(roots) }
}

/// Returns the authorities of the system. The file of `SSL_CERT_FILE` is read here, because the crate has no limit.
fn system_roots() -> Result<Vec<CertificateDer<'static>>, OptionsError> {
    let Some(path) = env::var_os("SSL_CERT_FILE").map(PathBuf::from).filter(|path| path.exists())
    else {
        return Ok(rustls_native_certs::load_native_certs().certs);
    };
    let mut roots: Vec<_> = CertificateDer::pem_slice_iter(&read(&path)?).flatten().collect();
    for directory in env::var_os("SSL_CERT_DIR").iter().flat_map(env::split_paths) {
        roots.extend(rustls_native_certs::load_certs_from_paths(None, Some(&directory)).certs);
    }
    Ok(roots)
}

/// Returns the regular files of a directory, not of those below it.
fn files(directory: &Path) -> Result<Vec<PathBuf>, OptionsError> {
    let entries = fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let entries = entries.map_err(|error| file(directory, &error.to_string()))?;
    Ok(entries.into_iter().map(|entry| entry.path()).filter(|path| path.is_file()).collect())
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, OptionsError> {
    let certs = CertificateDer::pem_slice_iter(&read(path)?).collect::<Result<Vec<_>, _>>();
    let certs = certs.map_err(|error| file(path, &error.to_string()))?;
    if certs.is_empty() { Err(file(path, "it has no certificate in PEM")) } else { Ok(certs) }
}

fn client_cert(
    options: &Options,
    provider: &CryptoProvider,
) -> Result<Option<ClientCert>, OptionsError> {
    let (cert_path, key_path) = match (&options.client_cert, &options.client_key) {
        (Some(cert), Some(key)) => (cert, key),
        (None, None) => return Ok(None),
        _ => return Err(OptionsError::HalfClientCert),
    };
    let chain = certificates(cert_path)?;
    let pem = read(key_path)?;
    let key = private_key(key_path, &pem)?;
    // ureq panics if they do not belong together.
    CertifiedKey::from_der(chain.clone(), key.clone_key(), provider).map_err(|error| {
        file(key_path, &format!("not the key of the client certificate: {error}"))
    })?;
    let key = PrivateKey::from_pem(&pem).map_err(|error| file(key_path, &error.to_string()))?;
    let chain: Vec<_> = chain.iter().map(|cert| Certificate::from_der(cert).to_owned()).collect();
    Ok(Some(ClientCert::new_with_certs(&chain, key)))
}

fn read(path: &Path) -> Result<Vec<u8>, OptionsError> {
    crate::file::read(path, PEM_BYTES).map(String::into_bytes).map_err(|why| file(path, &why))
}

fn file(path: &Path, why: &str) -> OptionsError {
    OptionsError::File { path: path.to_owned(), why: why.to_owned() }
}
