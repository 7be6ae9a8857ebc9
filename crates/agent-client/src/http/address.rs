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
    ///
    /// The result lacks the [credentials](Typed::credentials).
    pub(super) fn parse(text: &str, use_tls: bool) -> Result<Self, OptionsError> {
        let invalid = || OptionsError::Address(without_secrets(text));
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let scheme = match &*scheme.to_ascii_lowercase() {
            "unix" if rest.is_empty() => return Err(invalid()),
            "unix" => return Ok(Self::Socket(rest.into())),
            "http" if use_tls => "https",
            "http" => "http",
            "https" => "https",
            _ => return Err(invalid()),
        };
        let (_, rest) = split_user(rest);
        // Go dials the own machine if an address has only a port.
        let host = if rest.starts_with(':') { "127.0.0.1" } else { "" };
        let uri: Uri = format!("{scheme}://{host}{}", rest.trim_end_matches('/'))
            .parse()
            .map_err(|_| invalid())?;
        let authority = uri.authority().ok_or_else(invalid)?;
        let (host, port) = (authority.host(), authority.port());
        let port = port.map(|port| format!(":{port}")).unwrap_or_default();
        // Otherwise the port is no number, or a password has a character that ends the host.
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

impl Typed {
    /// Returns the `user:password` before the host, which Nomad's tool sends as basic authentication.
    pub(super) fn credentials(&self) -> Option<String> {
        let rest = self.0.split_once("://").map_or(&*self.0, |(_, rest)| rest);
        let user = split_user(rest).0.filter(|_| !self.has_scheme("unix"))?;
        let (user, password) = user.split_once(':').unwrap_or((user, ""));
        Some(format!("{}:{}", percent_decode(user), percent_decode(password)))
    }

    pub(super) fn has_scheme(&self, wanted: &str) -> bool {
        self.0.split_once("://").is_some_and(|(scheme, _)| scheme.eq_ignore_ascii_case(wanted))
    }
}

impl fmt::Debug for Typed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&without_secrets(&self.0), f)
    }
}

/// Returns the name in a certificate without a port after it, which Consul's tool ignores.
pub(super) fn without_port(name: &str) -> &str {
    let is_port = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
    match name.rsplit_once(':').filter(|(_, port)| is_port(port)) {
        Some((host, _)) if !host.contains(':') => host,
        Some((host, _)) => {
            host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(name)
        }
        None => name,
    }
}

/// Splits a URL without its scheme into the user with the password, and the rest.
fn split_user(text: &str) -> (Option<&str>, &str) {
    let authority = text.split(['/', '?', '#']).next().unwrap_or_default();
    authority.rfind('@').map_or((None, text), |at| (Some(&text[..at]), &text[at + 1..]))
}

/// Replaces each `%` with two hexadecimal digits by its byte.
fn percent_decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let digits = part.get(..2).filter(|digits| !digits.starts_with('+'));
        let byte = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        bytes.push(byte.unwrap_or(b'%'));
        bytes.extend(part.bytes().skip(if byte.is_some() { 2 } else { 0 }));
    }
    String::from_utf8_lossy(&bytes).into_owned()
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
        check("HTTPS://web-1", false, Some("https://web-1/"));
        check(":8500", false, Some("http://127.0.0.1:8500/"));
        check("http://me:w@rd@web-1:4646", false, Some("http://web-1:4646/"));
        for text in [
            "",
            "unix://",
            "ftp://a",
            "http://",
            "http://a:b@",
            "a:1/b@c",
            "a?b",
            "a b",
            "a:99999999",
        ] {
            check(text, false, None);
        }
    }

    #[test]
    fn credentials_are_decoded() {
        let check = |text: &str, expect| {
            assert_eq!(Typed(text.to_owned()).credentials().as_deref(), expect, "{text}");
        };
        check("http://me:w%2Fo%25r@d%@web-1/a", Some("me:w/o%r@d%"));
        check("https://me@web-1", Some("me:"));
        check("http://web-1/a@b", None);
        check("unix://a@b", None);
    }

    #[test]
    fn a_server_name_loses_only_its_port() {
        for (name, expect) in [
            ("a.b:8501", "a.b"),
            ("a.b", "a.b"),
            ("[::1]:1", "::1"),
            ("::1", "::1"),
            ("a:b", "a:b"),
        ] {
            assert_eq!(without_port(name), expect);
        }
    }
}
