//! The address of an HTTP API, in the forms that the agents' tools accept.

use std::fmt;
use std::path::PathBuf;

use ureq::http::Uri;

use super::OptionsError;
use crate::without_secrets;

/// Where an agent listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Address {
    /// A URL without a path at its end, such as `https://10.0.0.1:8501`.
    Url(Uri),
    /// A unix socket.
    Socket(PathBuf),
}

impl Address {
    /// Parses `host:port`, a URL, or `unix://` and a path. `use_tls` turns HTTP into HTTPS, as in Consul's tool.
    pub(super) fn parse(text: &str, use_tls: bool) -> Result<Self, OptionsError> {
        let invalid = || OptionsError::Address(without_secrets(text));
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let scheme = match scheme {
            "unix" if rest.is_empty() => return Err(invalid()),
            "unix" => return Ok(Self::Socket(rest.into())),
            "http" if use_tls => "https",
            "http" | "https" => scheme,
            _ => return Err(invalid()),
        };
        let uri: Uri =
            format!("{scheme}://{}", rest.trim_end_matches('/')).parse().map_err(|_| invalid())?;
        let authority = uri.authority().ok_or_else(invalid)?;
        let (host, port) = (authority.host(), authority.port());
        let port = port.map(|port| format!(":{port}")).unwrap_or_default();
        // Otherwise there is a user name, or a port that is no number.
        let is_valid = !host.is_empty()
            && *authority == *format!("{host}{port}")
            && uri.query().is_none()
            && !rest.contains(['#', '@']);
        if is_valid { Ok(Self::Url(uri)) } else { Err(invalid()) }
    }
}

/// An address as the user has typed it, which may have a password.
#[derive(Clone)]
pub(super) struct Typed(pub(super) String);

impl fmt::Debug for Typed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&without_secrets(&self.0), f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_in_all_forms() {
        let check = |text: &str, use_tls, expect: Option<&str>| {
            let url = Address::parse(text, use_tls).ok().map(|address| match address {
                Address::Url(url) => url.to_string(),
                Address::Socket(path) => path.display().to_string(),
            });
            assert_eq!(url.as_deref(), expect, "{text}");
        };
        check("127.0.0.1:8500", false, Some("http://127.0.0.1:8500/"));
        check("[::1]:8500", true, Some("https://[::1]:8500/"));
        check("http://web-1:8500/", true, Some("https://web-1:8500/"));
        check("https://web-1/consul/", false, Some("https://web-1/consul"));
        check("unix:///run/consul.sock", true, Some("/run/consul.sock"));
        for text in [
            "",
            "unix://",
            "ftp://a",
            "http://",
            "http://a:b@c",
            "a:1/b@c",
            "a?b",
            "a b",
            "a:99999999",
        ] {
            check(text, false, None);
        }
    }
}
