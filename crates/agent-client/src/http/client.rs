//! Sends requests and classifies the answers.

use std::fmt::Write as _;
use std::io::{self, ErrorKind, Read};
use std::time::Duration;

use serde::de::DeserializeOwned;
use ureq::config::Config;
use ureq::http::header::LOCATION;
use ureq::http::{HeaderValue, Method, Request, Response, StatusCode, Uri};
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{Connector, DefaultConnector, NextTimeout};
use ureq::{Agent, Body};

use super::address::Address;
use super::counter::Counter;
use super::{Cause, Error, Options, OptionsError, tls, unix};
use crate::members::{Member, parse_json};
use crate::text::excerpt;

/// The maximum length of an answer, enough for a hundred thousand members of Consul with their tags.
const MAX_ANSWER_BYTES: u64 = 64 << 20;
/// The text of an error is shorter.
const MAX_ERROR_BYTES: u64 = 4096;
/// How long a kept connection may be idle: longer than a slow request on another one.
const MAX_IDLE: Duration = Duration::from_secs(120);

/// The differences between the APIs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Product {
    /// The header with the token.
    pub(crate) token: &'static str,
}

/// Sends requests to one agent.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    agent: Agent,
    /// The URL before the path. Its host can be the name in the certificate.
    base: String,
    /// The address as the user knows it.
    shown: String,
    token: Option<(&'static str, HeaderValue)>,
    timeout: Duration,
    connections: Counter,
}

/// A successful answer.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) response: Response<()>,
    pub(crate) body: Vec<u8>,
}

impl Client {
    pub(crate) fn new(options: &Options, product: Product) -> Result<Self, OptionsError> {
        let config = Agent::config_builder()
            .http_status_as_error(false)
            // Neither a proxy nor a redirect may see the token.
            .proxy(None)
            .max_redirects(0)
            .max_redirects_will_error(false)
            .max_idle_connections(options.keep_connection.into())
            .max_idle_age(MAX_IDLE)
            .timeout_global(Some(options.timeout));
        let connections = Counter::default();
        let address = Address::parse(&options.addr, options.use_tls)?;
        let (agent, base, shown) = match address {
            Address::Socket(path) => {
                let shown = format!("unix://{}", path.display());
                (
                    unix::agent(config.build(), path, connections.clone())?,
                    "http://localhost".to_owned(),
                    shown,
                )
            }
            Address::Url(uri) => {
                let is_https = uri.scheme_str() == Some("https");
                let config =
                    if is_https { config.tls_config(tls::config(options)?) } else { config };
                let shown = uri.to_string().trim_end_matches('/').to_owned();
                let base = match &options.server_name {
                    Some(name) if is_https => renamed(&uri, name)?,
                    _ => shown.clone(),
                };
                let connector = DefaultConnector::default().chain(connections.clone());
                (Agent::with_parts(config.build(), connector, OneHost::new(uri)), base, shown)
            }
        };
        let token = options.token.as_ref().map(|token| HeaderValue::from_str(&token.0)).transpose();
        let token = token.map_err(|_| OptionsError::Token)?.map(|mut value| {
            value.set_sensitive(true);
            (product.token, value)
        });
        Ok(Self { agent, base, shown, token, timeout: options.timeout, connections })
    }

    pub(crate) fn connections(&self) -> u64 {
        self.connections.count()
    }

    /// Requests JSON. `right` is what the token needs.
    pub(crate) fn get<T: DeserializeOwned>(
        &self,
        path: &str,
        right: &'static str,
    ) -> Result<T, Error> {
        let answer = self.send(&Method::GET, path, right)?;
        self.parse(&Method::GET, path, &answer.body)
    }

    /// Requests the members, which are never none, and returns the answer, too.
    pub(crate) fn members(&self, path: &str) -> Result<(Vec<Member>, Answer), Error> {
        let answer = self.send(&Method::GET, path, "node:read")?;
        let failed = |cause| self.error(&Method::GET, path, cause);
        let list = parse_json(&answer.body);
        let list = list.map_err(|error| failed(Cause::Malformed(error.to_string())))?;
        if list.members.is_empty() {
            Err(failed(Cause::NoMembers))
        } else {
            Ok((list.members, answer))
        }
    }

    /// Sends a request without a body.
    pub(crate) fn send(
        &self,
        method: &Method,
        path: &str,
        right: &'static str,
    ) -> Result<Answer, Error> {
        let before = self.connections();
        let answer = match self.exchange(method, path, right) {
            // The agent closed a kept connection just as it was used.
            Err(Cause::CutShort) if method == Method::GET && self.connections() == before => {
                self.exchange(method, path, right)
            }
            answer => answer,
        };
        answer.map_err(|cause| self.error(method, path, cause))
    }

    /// Parses the body of an answer.
    pub(crate) fn parse<T: DeserializeOwned>(
        &self,
        method: &Method,
        path: &str,
        body: &[u8],
    ) -> Result<T, Error> {
        let parsed = serde_json::from_slice(body);
        parsed.map_err(|error| self.error(method, path, Cause::Malformed(error.to_string())))
    }

    pub(crate) fn error(&self, method: &Method, path: &str, cause: Cause) -> Error {
        Error { request: format!("{method} {}{path}", self.shown), cause }
    }

    fn exchange(&self, method: &Method, path: &str, right: &'static str) -> Result<Answer, Cause> {
        let mut request = Request::builder().method(method).uri(format!("{}{path}", self.base));
        if let Some((name, value)) = &self.token {
            request = request.header(*name, value);
        }
        let request = request.body(()).map_err(|error| Cause::Io(io::Error::other(error)))?;
        let response = self.agent.run(request).map_err(|error| self.cause(error))?;
        let (head, body) = response.into_parts();
        if head.status == StatusCode::OK {
            let body = self.read(body, MAX_ANSWER_BYTES)?;
            return Ok(Answer { response: Response::from_parts(head, ()), body });
        }
        if head.status.is_redirection() {
            let location = head.headers.get(LOCATION).map(HeaderValue::as_bytes);
            return Err(Cause::Redirected(excerpt(location.unwrap_or_default())));
        }
        // The status says enough if the text is missing.
        let text = excerpt(&self.read(body, MAX_ERROR_BYTES).unwrap_or_default());
        Err(match head.status {
            StatusCode::FORBIDDEN => Cause::Forbidden { right, text },
            StatusCode::TOO_MANY_REQUESTS => Cause::TooManyRequests(text),
            StatusCode::BAD_REQUEST if text.contains("HTTP request to an HTTPS server") => {
                Cause::HttpsNeeded
            }
            status => Cause::Status { status, text },
        })
    }

    fn read(&self, mut body: Body, limit: u64) -> Result<Vec<u8>, Cause> {
        let mut bytes = Vec::new();
        // One more byte shows that the answer is too long.
        let read = body.as_reader().take(limit + 1).read_to_end(&mut bytes);
        read.map_err(|error| self.cause(error.into()))?;
        if bytes.len() as u64 > limit { Err(Cause::TooLong) } else { Ok(bytes) }
    }

    fn cause(&self, error: ureq::Error) -> Cause {
        match error {
            ureq::Error::Timeout(_) => Cause::TimedOut(self.timeout),
            ureq::Error::Protocol(_)
            | ureq::Error::LargeResponseHeader(..)
            | ureq::Error::BodyStalled => Cause::NotHttp,
            ureq::Error::Rustls(error) => tls_cause(&error),
            ureq::Error::Io(error) => io_cause(error),
            error => Cause::Io(io::Error::other(error)),
        }
    }
}

fn io_cause(error: io::Error) -> Cause {
    if let Some(error) = error.get_ref().and_then(|inner| inner.downcast_ref()) {
        return tls_cause(error);
    }
    match error.kind() {
        ErrorKind::ConnectionRefused => Cause::Refused,
        ErrorKind::UnexpectedEof
        | ErrorKind::BrokenPipe
        | ErrorKind::ConnectionAborted
        | ErrorKind::ConnectionReset => Cause::CutShort,
        _ => Cause::Io(error),
    }
}

fn tls_cause(error: &rustls::Error) -> Cause {
    match error {
        rustls::Error::InvalidMessage(_) => Cause::NotHttps,
        error => Cause::Tls(error.to_string()),
    }
}

/// Replaces the host of a URL by the name in the certificate.
fn renamed(uri: &Uri, name: &str) -> Result<String, OptionsError> {
    let invalid = || OptionsError::ServerName(name.to_owned());
    rustls::pki_types::ServerName::try_from(name).map_err(|_| invalid())?;
    let port = uri.port().map(|port| format!(":{port}")).unwrap_or_default();
    let path = uri.path().trim_end_matches('/');
    let name = if name.contains(':') { format!("[{name}]") } else { name.to_owned() };
    Ok(format!("https://{name}{port}{path}"))
}

/// Escapes text for a path or a query.
pub(crate) fn percent_encode(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~:".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            // Writing to a string cannot fail.
            let _ = write!(encoded, "%{byte:02X}");
        }
    }
    encoded
}

/// Resolves every URL to the addresses of one host, so that no other can be contacted.
#[derive(Debug)]
struct OneHost {
    uri: Uri,
    resolver: DefaultResolver,
}

impl OneHost {
    fn new(uri: Uri) -> Self {
        Self { uri, resolver: DefaultResolver::default() }
    }
}

impl Resolver for OneHost {
    fn resolve(
        &self,
        _uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        self.resolver.resolve(&self.uri, config, timeout)
    }
}
