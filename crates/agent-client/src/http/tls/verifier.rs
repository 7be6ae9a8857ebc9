//! Verifies the certificate of an agent, and says why one is refused.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme,
};

use super::certificate::{check_time_and_purpose, is_of_connect};

/// Accepts what rustls accepts, and also a certificate that is itself among the trusted ones, as Go does.
#[derive(Debug)]
pub(super) struct Verifier {
    /// The trusted certificates, or `None` if any certificate is accepted.
    trusted: Option<(Vec<CertificateDer<'static>>, RootCertStore)>,
    algorithms: WebPkiSupportedAlgorithms,
}

/// The authority that is not trusted is none of those in the configuration of the agent.
#[derive(Debug, thiserror::Error)]
#[error(
    "the agent has its certificate from Consul's Connect CA, as with `auto_encrypt`: add the answer of a server to \
     `/v1/connect/ca/roots?pem=true` to a copy of the CA file, and name that in CONSUL_CACERT"
)]
struct ConnectCa;

impl Verifier {
    pub(super) fn new(
        trusted: Option<Vec<CertificateDer<'static>>>,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Self {
        let trusted = trusted.map(|certs| {
            let mut store = RootCertStore::empty();
            store.add_parsable_certificates(certs.iter().cloned());
            (certs, store)
        });
        Self { trusted, algorithms }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        cert: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some((certs, store)) = &self.trusted {
            let (parsed, all) = (ParsedCertificate::try_from(cert)?, self.algorithms.all);
            if certs.iter().any(|trusted| trusted == cert) {
                check_time_and_purpose(cert, now)?;
            } else {
                verify_server_cert_signed_by_trust_anchor(&parsed, store, intermediates, now, all)
                    .map_err(|error| name_authority(error, cert))?;
            }
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.trusted {
            Some(_) => verify_tls12_signature(message, cert, signature, &self.algorithms),
            None => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.trusted {
            Some(_) => verify_tls13_signature(message, cert, signature, &self.algorithms),
            None => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Replaces the error for an unknown authority if the certificate shows which one it is.
fn name_authority(error: Error, cert: &CertificateDer<'_>) -> Error {
    if error == CertificateError::UnknownIssuer.into() && is_of_connect(cert) {
        CertificateError::Other(OtherError(Arc::new(ConnectCa))).into()
    } else {
        error
    }
}

/// Returns the cause of a failed handshake in words. rustls has only the names of variants for some.
pub(crate) fn explain(error: &Error) -> String {
    use rustls::AlertDescription::{BadCertificate, CertificateRequired, UnknownCA};
    let why = match error {
        Error::AlertReceived(BadCertificate | CertificateRequired | UnknownCA) => {
            "the agent requires a valid client certificate from an authority that it trusts"
        }
        Error::InvalidCertificate(cause) => match cause {
            CertificateError::UnknownIssuer => {
                "no trusted authority has signed the agent's certificate"
            }
            CertificateError::InvalidPurpose => "the agent's certificate is not meant for servers",
            CertificateError::BadSignature => {
                "a signature is wrong, or is made with an RSA key of less than 2048 bits, which is not supported"
            }
            CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
                "a certificate has an unsupported signature, such as SHA-1, or SHA-512 with P-256: sign it with SHA-256"
            }
            CertificateError::Other(other) if other.0.is::<ConnectCa>() => {
                return ConnectCa.to_string();
            }
            CertificateError::Other(other) => match other.0.downcast_ref() {
                Some(webpki::Error::CaUsedAsEndEntity) => {
                    "the agent's certificate is marked as an authority: add it to the CA file, or issue it with CA:FALSE"
                }
                Some(webpki::Error::UnsupportedCertVersion) => {
                    "the agent's certificate has version 1, which has no names: issue it with a subjectAltName"
                }
                _ => return error.to_string(),
            },
            _ => return error.to_string(),
        },
        _ => return error.to_string(),
    };
    why.to_owned()
}
