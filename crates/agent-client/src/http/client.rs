//! Sends requests and classifies the answers.

use std::fmt::Write as _;
use std::io::{self, ErrorKind, Read};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::ServerName;
use serde::de::DeserializeOwned;
use ureq::http::header::{AUTHORIZATION, LOCATION};
use ureq::http::{HeaderValue, Method, Request, Response, StatusCode, Uri};
use ureq::unversioned::transport::{Connector, TcpConnector};
use ureq::{Agent, Body};

use super::address::Address;
use super::counter::Counter;
use super::resolver::OneHost;
use super::tls::{Tls, TlsConnector, explain};
use super::token::{Secret, Token};
use super::{Cause, Error, Options, OptionsError, unix};
use crate::members::{Member, read_json};
use crate::secrets::{HIDDEN, without_secrets};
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
    /// What a request for the servers of the Raft group needs.
    pub(crate) raft_right: &'static str,
    /// The end of the message for [`Cause::Forbidden`].
    pub(crate) if_forbidden: &'static str,
    /// The end of the message for [`Cause::NoMembers`].
    pub(crate) if_no_members: &'static str,
}

/// Sends requests to one agent.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    agent: Agent,
    /// Sends the requests with a token or a password, if these must stay on this machine.
    local_agent: Option<Agent>,
    /// The URL before the path. Its host can be the name in the certificate.
    base: String,
    /// The address as the user knows it.
    shown: String,
    product: Product,
    token: Token,
    basic_auth: Option<Secret>,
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
            .timeout_global(Some(options.timeout))
            .build();
        let connections = Counter::default();
        let (mut local_agent, credentials) = (None, options.credentials_in_address());
        let (agent, base, shown) = match options.address()? {
            Address::Socket(path) => {
                let shown = format!("unix://{}", path.display());
                (
                    unix::agent(config, path, connections.clone())?,
                    "http://localhost".to_owned(),
                    shown,
                )
            }
            Address::Url(uri) => {
                let url = uri.to_string().trim_end_matches('/').to_owned();
                let user = if credentials.is_some() { format!("{HIDDEN}@") } else { String::new() };
                let shown = url.replacen("://", &format!("://{user}"), 1);
                let tcp = || ().chain(TcpConnector::default());
                if uri.scheme_str() == Some("https") {
                    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
                    let name = options.server_name.as_deref().unwrap_or(host);
                    let host = ServerName::try_from(name.to_owned())
                        .map_err(|_| OptionsError::ServerName(without_secrets(name)))?;
                    let tls = TlsConnector::new(Tls::new(options.clone()), host)?;
                    let connector = tcp().chain(tls).chain(connections.clone());
                    let resolver = OneHost::new(uri.clone());
                    (Agent::with_parts(config, connector, resolver), renamed(&uri, name), shown)
                } else {
                    let agent = |resolver: OneHost| {
                        Agent::with_parts(
                            config.clone(),
                            tcp().chain(connections.clone()),
                            resolver,
                        )
                    };
                    if !options.allows_plain_secrets() {
                        local_agent = Some(agent(OneHost::new(uri.clone()).only_local()));
                    }
                    (agent(OneHost::new(uri)), url, shown)
                }
            }
        };
        let token = options.token.clone();
        let basic_auth = credentials.or_else(|| options.basic_auth.clone());
        if !token.texts_are(|text| secret(text).is_ok()) {
            return Err(OptionsError::Token);
        }
        let timeout = options.timeout;
        Ok(Self {
            agent,
            local_agent,
            base,
            shown,
            product,
            token,
            basic_auth,
            timeout,
            connections,
        })
    }

    /// Returns a client for the same agent that sends no token.
    pub(crate) fn anonymous(&self) -> Self {
        Self { token: Token::default(), ..self.clone() }
    }

    pub(super) const fn product(&self) -> &Product {
        &self.product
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

    /// Requests the members, which are never none, and returns the answer without its body, too.
    pub(crate) fn members(&self, path: &str) -> Result<(Vec<Member>, Answer), Error> {
        let read = |body| self.read(body, MAX_ANSWER_BYTES, |source| read_json(source));
        let (response, list) = self.request(&Method::GET, path, "node:read", read)?;
        let failed = |cause| self.error(&Method::GET, path, cause);
        let list = list.map_err(|error| failed(Cause::Malformed(error.to_string())))?;
        if list.members.is_empty() {
            Err(failed(Cause::NoMembers))
        } else {
            Ok((list.members, Answer { response, body: Vec::new() }))
        }
    }

    /// Sends a request without a body.
    pub(crate) fn send(
        &self,
        method: &Method,
        path: &str,
        right: &'static str,
    ) -> Result<Answer, Error> {
        let read = |body| self.read(body, MAX_ANSWER_BYTES, to_end);
        self.request(method, path, right, read).map(|(response, body)| Answer { response, body })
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
        let advice = match cause {
            Cause::Forbidden { .. } => self.product.if_forbidden,
            Cause::NoMembers => self.product.if_no_members,
            _ => "",
        };
        Error { request: format!("{method} {}{path}", self.shown), cause, advice }
    }

    /// Sends a request, and lets `read` take the body of a successful answer.
    fn request<T>(
        &self,
        method: &Method,
        path: &str,
        right: &'static str,
        read: impl Fn(Body) -> Result<T, Cause>,
    ) -> Result<(Response<()>, T), Error> {
        let attempt = || {
            let (head, body) = self.exchange(method, path, right)?;
            Ok((head, read(body)?))
        };
        let before = self.connections();
        let answer = match attempt() {
            // The agent closed a kept connection just as it was used.
            Err(Cause::CutShort) if method == Method::GET && self.connections() == before => {
                attempt()
            }
            answer => answer,
        };
        answer.map_err(|cause| self.error(method, path, cause))
    }

    fn exchange(
        &self,
        method: &Method,
        path: &str,
        right: &'static str,
    ) -> Result<(Response<()>, Body), Cause> {
        let mut request = Request::builder().method(method).uri(format!("{}{path}", self.base));
        let token = self.token.current().map_err(Cause::Options)?;
        if let Some(token) = &token {
            request = request.header(self.product.token, secret(token)?);
        }
        let auth = self.basic_auth.as_ref().map(|Secret(auth)| STANDARD.encode(auth));
        if let Some(auth) = &auth {
            request = request.header(AUTHORIZATION, secret(&format!("Basic {auth}"))?);
        }
        let secrets = || token.iter().chain(&auth);
        let agent = self.local_agent.as_ref().filter(|_| secrets().next().is_some());
        let request = request.body(()).map_err(|error| Cause::Io(io::Error::other(error)))?;
        let response =
            agent.unwrap_or(&self.agent).run(request).map_err(|error| self.cause(error))?;
        // A proxy may quote the request.
        let quote = |text: &[u8]| {
            let text = String::from_utf8_lossy(text).into_owned();
            excerpt(secrets().fold(text, |text, secret| text.replace(secret, HIDDEN)).as_bytes())
        };
        let (head, body) = response.into_parts();
        if head.status == StatusCode::OK {
            return Ok((Response::from_parts(head, ()), body));
        }
        if head.status.is_redirection() {
            let location = head.headers.get(LOCATION).map(HeaderValue::as_bytes);
            return Err(Cause::Redirected(without_secrets(&quote(location.unwrap_or_default()))));
        }
        // The status says enough if the text is missing.
        let text = quote(&self.read(body, MAX_ERROR_BYTES, to_end).unwrap_or_default());
        Err(match head.status {
            StatusCode::FORBIDDEN => Cause::Forbidden { right, text },
            StatusCode::TOO_MANY_REQUESTS => Cause::TooManyRequests(text),
            StatusCode::BAD_REQUEST if text.contains("HTTP request to an HTTPS server") => {
                Cause::HttpsNeeded
            }
            status => Cause::Status { status, text },
        })
    }

    fn read<T>(
        &self,
        mut body: Body,
        limit: u64,
        consume: impl FnOnce(&mut dyn Read) -> io::Result<T>,
    ) -> Result<T, Cause> {
        // One more byte shows that the answer is too long.
        let mut source = body.as_reader().take(limit + 1);
        let value = consume(&mut source).map_err(|error| self.cause(error.into()))?;
        if source.limit() == 0 { Err(Cause::TooLong) } else { Ok(value) }
    }

    fn cause(&self, error: ureq::Error) -> Cause {
        match error {
            ureq::Error::Timeout(_) => Cause::TimedOut(self.timeout),
            ureq::Error::Protocol(_)
            | ureq::Error::LargeResponseHeader(..)
            | ureq::Error::BodyStalled => Cause::NotHttp,
            ureq::Error::Io(error) => io_cause(error),
            error => Cause::Io(io::Error::other(error)),
        }
    }
}

fn to_end(source: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.read_to_end(&mut bytes).map(|_| bytes)
}

/// Returns the value of a header that is never printed.
fn secret(text: &str) -> Result<HeaderValue, Cause> {
    let mut value = HeaderValue::from_str(text).map_err(|_| Cause::Options(OptionsError::Token))?;
    value.set_sensitive(true);
    Ok(value)
}

fn io_cause(error: io::Error) -> Cause {
    if let Some(error) = error.get_ref().and_then(|inner| inner.downcast_ref::<OptionsError>()) {
        return Cause::Options(error.clone());
    }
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
        error => Cause::Tls(explain(error)),
    }
}

/// Replaces the host of a URL by the name in the certificate.
fn renamed(uri: &Uri, name: &str) -> String {
    let port = uri.port().map(|port| format!(":{port}")).unwrap_or_default();
    let path = uri.path().trim_end_matches('/');
    let name = if name.contains(':') { format!("[{name}]") } else { name.to_owned() };
    format!("https://{name}{port}{path}")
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
