//! Reads the fields of a certificate that rustls does not show.

use std::net::IpAddr;

use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error};
use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::oid::db::rfc5280::{ANY_EXTENDED_KEY_USAGE, ID_KP_SERVER_AUTH};
use x509_cert::der::{Decode, Encode};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{ExtendedKeyUsage, SubjectAltName};

/// Returns the public key with its algorithm, in DER.
pub(super) fn public_key(cert: &CertificateDer<'_>) -> Option<Vec<u8>> {
    parse(cert)?.tbs_certificate().subject_public_key_info().to_der().ok()
}

/// Returns a name for which the certificate is valid, unless it is valid for `host`.
pub(super) fn other_name(
    cert: &CertificateDer<'_>,
    host: &ServerName<'_>,
) -> Option<ServerName<'static>> {
    let parsed = ParsedCertificate::try_from(cert).ok()?;
    let fits = |name: &ServerName<'_>| verify_server_name(&parsed, name).is_ok();
    if fits(host) {
        return None;
    }
    let (_, names) = parse(cert)?.tbs_certificate().get_extension::<SubjectAltName>().ok()??;
    let names = names.0.iter().filter_map(|name| match name {
        // Any label stands for a wildcard.
        GeneralName::DnsName(name) => name.as_str().replace('*', "agent").try_into().ok(),
        GeneralName::IpAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes.as_bytes()).map(IpAddr::from);
            let v6 = <[u8; 16]>::try_from(bytes.as_bytes()).map(IpAddr::from);
            v4.or(v6).ok().map(ServerName::from)
        }
        _ => None,
    });
    names.into_iter().find(fits)
}

/// Returns whether the certificate has the name that Consul's Connect CA gives to a client agent.
pub(super) fn is_of_connect(cert: &CertificateDer<'_>) -> bool {
    let is_of_client = |name: &GeneralName| {
        matches!(name, GeneralName::UniformResourceIdentifier(uri)
            if uri.as_str().starts_with("spiffe://") && uri.as_str().contains("/agent/client/dc/"))
    };
    let names = parse(cert)
        .and_then(|cert| cert.tbs_certificate().get_extension::<SubjectAltName>().ok().flatten());
    names.is_some_and(|(_, names)| names.0.iter().any(is_of_client))
}

/// Checks that a server may use the certificate at this time.
pub(super) fn check_time_and_purpose(
    cert: &CertificateDer<'_>,
    time: UnixTime,
) -> Result<(), Error> {
    let cert = parse(cert).ok_or(CertificateError::BadEncoding)?;
    let validity = cert.tbs_certificate().validity();
    let [not_before, not_after] = [validity.not_before, validity.not_after]
        .map(|limit| UnixTime::since_unix_epoch(limit.to_unix_duration()));
    if time < not_before {
        return Err(CertificateError::NotValidYetContext { time, not_before }.into());
    }
    if time > not_after {
        return Err(CertificateError::ExpiredContext { time, not_after }.into());
    }
    let purposes = cert.tbs_certificate().get_extension::<ExtendedKeyUsage>();
    let may_serve = purposes.map_err(|_| CertificateError::BadEncoding)?.is_none_or(|(_, ids)| {
        ids.0.contains(&ID_KP_SERVER_AUTH) || ids.0.contains(&ANY_EXTENDED_KEY_USAGE)
    });
    if may_serve { Ok(()) } else { Err(CertificateError::InvalidPurpose.into()) }
}

/// `Raw` allows the long serial numbers that the agents allow.
fn parse(cert: &CertificateDer<'_>) -> Option<CertificateInner<Raw>> {
    CertificateInner::from_der(cert).ok()
}
