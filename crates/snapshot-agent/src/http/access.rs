//! Decides which requests are answered: none of web pages, and most others only with the token.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use subtle::ConstantTimeEq;

use super::Failure;
use crate::config::{Config, Token};
use crate::file::{SECRET_BYTES, read_text};

/// Maximum time until a client has sent the body of a request. Loopback needs milliseconds.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum length of a body. An event or a query has at most 1 KiB, and JSON may escape each byte with six.
const MAX_BODY: usize = 64 * 1024;
/// The paths that probes and collectors of metrics read without the token. They show no name or address of another node.
const OPEN_PATHS: [&str; 2] = ["/v1/health", "/metrics"];

/// The rules for requests.
#[derive(Clone, Debug)]
pub(crate) struct Access {
    /// Names of the endpoint besides those of loopback.
    names: Vec<String>,
    /// Needed by all requests, apart from those that read [`OPEN_PATHS`].
    token: Option<Token>,
    /// Whether all requests are answered if there is no token.
    is_insecure: bool,
}

impl Access {
    /// Takes the rules from the configuration, and the token from its file.
    ///
    /// # Errors
    /// The reason why there is no valid token, which must not start an agent without one.
    pub(crate) fn new(config: &Config) -> Result<Self, String> {
        let token = match &config.http_token_file {
            Some(file) => Some(
                read(file)
                    .map_err(|error| format!("--http-token-file {}: {error}", file.display()))?,
            ),
            None => config.http_token.clone(),
        };
        let is_valid = |token: &Token| {
            !token.0.is_empty() && token.0.bytes().all(|byte| byte.is_ascii_graphic())
        };
        if token.as_ref().is_some_and(|token| !is_valid(token)) {
            return Err("the HTTP token must be one word of ASCII characters".to_owned());
        }
        Ok(Self { names: config.http_name.clone(), token, is_insecure: config.insecure })
    }

    fn check(&self, request: &Request) -> Result<(), Failure> {
        let headers = request.headers();
        // Only browsers send these headers. Otherwise any open web page could make the agent leave.
        if headers.contains_key(header::ORIGIN) || headers.contains_key("sec-fetch-site") {
            return Err(Failure(
                StatusCode::FORBIDDEN,
                "requests from web pages are refused".into(),
            ));
        }
        if let Some(host) = hosts(request).find(|host| !self.is_own(host)) {
            let message = format!(
                "this agent is not called {host:?}; use an IP address or `localhost`, or add the name with --http-name"
            );
            return Err(Failure(StatusCode::FORBIDDEN, message));
        }
        let only_reads = request.method().is_safe();
        match &self.token {
            _ if only_reads && OPEN_PATHS.contains(&request.uri().path()) => Ok(()),
            Some(token) if !has_token(headers, token) => {
                let message = "this request needs the header `Authorization: Bearer TOKEN` with the agent's HTTP token";
                Err(Failure(StatusCode::UNAUTHORIZED, message.to_owned()))
            }
            // All users of the machine can reach loopback.
            None if !self.is_insecure => {
                let message = "this agent has no HTTP token, so it shows only its health and its metrics; start it with --http-token-file, or with --insecure to allow all requests for all users of this machine";
                Err(Failure(StatusCode::FORBIDDEN, message.to_owned()))
            }
            _ => Ok(()),
        }
    }

    /// Returns whether a client may use this name for the agent.
    ///
    /// A web page can let its own name point to loopback, and then the browser treats the agent as a part of the page.
    /// It cannot do so with an IP address or a name of loopback.
    fn is_own(&self, host: &str) -> bool {
        let Ok(authority) = host.parse::<Authority>() else { return false };
        let name = authority.host().trim_end_matches('.').to_ascii_lowercase();
        let addr = name.trim_start_matches('[').trim_end_matches(']');
        addr.parse::<IpAddr>().is_ok()
            || name == "localhost"
            || name.ends_with(".localhost")
            || self.names.iter().any(|own| own.eq_ignore_ascii_case(&name))
    }
}

/// Answers a request if the rules allow it and its body arrives in time.
pub(super) async fn check(
    State(access): State<Arc<Access>>,
    request: Request,
    next: Next,
) -> Response {
    if let Err(failure) = access.check(&request) {
        return failure.into_response();
    }
    let (parts, body) = request.into_parts();
    let failure = match tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, MAX_BODY)).await {
        Ok(Ok(body)) => return next.run(Request::from_parts(parts, Body::from(body))).await,
        Ok(Err(_)) => {
            let message = format!("the body is incomplete or longer than {MAX_BODY} bytes");
            Failure(StatusCode::PAYLOAD_TOO_LARGE, message)
        }
        Err(_) => {
            Failure(StatusCode::REQUEST_TIMEOUT, "the body did not arrive in time".to_owned())
        }
    };
    failure.into_response()
}

/// Returns the names by which a client calls the agent: normally one, and none with HTTP 1.0.
fn hosts(request: &Request) -> impl Iterator<Item = &str> {
    let headers = request.headers().get_all(header::HOST).into_iter();
    let headers = headers.map(|host| host.to_str().unwrap_or("not ASCII"));
    headers.chain(request.uri().authority().map(Authority::as_str))
}

fn has_token(headers: &HeaderMap, token: &Token) -> bool {
    let given = headers.get(header::AUTHORIZATION).map(HeaderValue::as_bytes);
    let given = given.and_then(|value| value.split_at_checked("Bearer ".len()));
    // The time of the comparison must not show how many bytes are right.
    given.is_some_and(|(scheme, given)| {
        scheme.eq_ignore_ascii_case(b"Bearer ") && bool::from(given.ct_eq(token.0.as_bytes()))
    })
}

fn read(file: &Path) -> Result<Token, String> {
    read_text(file, SECRET_BYTES).map(|text| Token(text.trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(host: &str, is_own: bool) {
        let access =
            Access { names: vec!["Agent.example".to_owned()], token: None, is_insecure: true };
        let request = Request::builder().header(header::HOST, host).body(Body::empty()).unwrap();
        assert_eq!(access.check(&request).is_ok(), is_own, "{host}");
    }

    #[test]
    fn only_names_that_no_web_page_controls_are_accepted() {
        for host in ["127.0.0.1:7373", "[::1]:7373", "10.0.0.1", "localhost", "LOCALHOST.:7373"] {
            check(host, true);
        }
        check("a.localhost:1", true);
        check("agent.example:7373", true);
        for host in
            ["evil.example", "localhost.evil.example:7373", "127.0.0.1.evil.example", "", "a b"]
        {
            check(host, false);
        }
        let request = Request::builder().uri("http://evil.example/").body(Body::empty()).unwrap();
        let access = Access { names: Vec::new(), token: None, is_insecure: true };
        assert!(access.check(&request).is_err());
    }

    #[test]
    fn only_reading_an_open_path_needs_no_token() {
        let access = Access {
            names: Vec::new(),
            token: Some(Token("secret".to_owned())),
            is_insecure: true,
        };
        let status = |method: &str, value: Option<&str>| {
            let mut request = Request::builder().method(method).uri("/v1/health");
            if let Some(value) = value {
                request = request.header(header::AUTHORIZATION, value);
            }
            access.check(&request.body(Body::empty()).unwrap()).is_ok()
        };
        assert!(status("GET", None) && status("POST", Some("Bearer secret")));
        assert!(status("POST", Some("bearer secret")));
        for value in [
            None,
            Some(""),
            Some("secret"),
            Some("Basic secret"),
            Some("Bearer secre"),
            Some("Bearer secret1"),
        ] {
            assert!(!status("POST", value), "{value:?}");
        }
    }
}
