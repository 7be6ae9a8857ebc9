//! Errors of requests and options.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use ureq::http::StatusCode;

/// A request failed.
///
/// Its text is one sentence with the request, the cause and what to do.
#[derive(Debug, thiserror::Error)]
#[error("{request}: {cause}{advice}")]
#[non_exhaustive]
pub struct Error {
    /// The method and the URL, such as `GET http://127.0.0.1:8500/v1/agent/members`.
    pub request: String,
    /// What went wrong.
    pub cause: Cause,
    /// The end of the text, if what to do depends on the product.
    pub(super) advice: &'static str,
}

/// Why a request failed.
///
/// Unless the variant says otherwise, the agent may have carried out the request.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Cause {
    /// No program listens at the address. Nothing was sent.
    #[error("connection refused: check that the agent runs and that this is its HTTP address")]
    Refused,
    /// The time limit was reached before the answer was complete. The agent may be alive: they are slow in elections.
    #[error("no complete answer within {0:?}: the agent is busy, or a firewall blocks this port")]
    TimedOut(Duration),
    /// A call to the operating system failed, for example because the host name is unknown.
    #[error("connection failed: {0}")]
    Io(io::Error),
    /// The connection was closed before the answer was complete.
    #[error(
        "the connection was closed before the answer was complete: try again, and check that this is the HTTP port"
    )]
    CutShort,
    /// The answer is not HTTP.
    #[error(
        "the answer is not HTTP: use the HTTP port, which is usually 8500 for Consul and 4646 for Nomad"
    )]
    NotHttp,
    /// The agent expects HTTPS. It did nothing.
    #[error("the agent expects HTTPS: begin its address with https://")]
    HttpsNeeded,
    /// The agent does not speak TLS. Nothing was sent.
    #[error("this port does not speak TLS: begin the address with http://, or use the HTTPS port")]
    NotHttps,
    /// The certificates do not fit together. Nothing was sent.
    #[error("TLS failed: {0}; check the CA file, the server name and the client certificate")]
    Tls(String),
    /// The token may not do this.
    #[error("permission denied ({text}): {}", needs(right))]
    Forbidden {
        /// The missing right, such as `agent:read`, or words such as `a management token`.
        right: &'static str,
        /// The text of the agent.
        text: String,
    },
    /// The agent limits the rate of requests, and did nothing.
    #[error("too many requests: ask less often, or raise the limit of the agent: {0}")]
    TooManyRequests(String),
    /// The answer refers to another URL, which was not contacted.
    #[error("redirected to {0:?}, which was not contacted: use the address of the agent itself")]
    Redirected(String),
    /// The agent reports another error.
    #[error("the agent reports an error ({}): {text}", status.as_u16())]
    Status {
        /// The status of HTTP.
        status: StatusCode,
        /// The text of the agent.
        text: String,
    },
    /// The agent did not join any other.
    #[error("not joined: {0}; check the address, and that the agent there runs")]
    NotJoined(String),
    /// The list is empty, although an agent lists at least itself.
    #[error("the list of members is empty")]
    NoMembers,
    /// The answer is longer than 64 MiB.
    #[error("the answer is longer than 64 MiB: check that this is the HTTP port of an agent")]
    TooLong,
    /// The answer is not what such an agent sends.
    #[error("unexpected answer: {0}; check that this is the HTTP port of the right kind of agent")]
    Malformed(String),
    /// A file with a token, certificates or a key cannot be used at the moment. The request was not sent.
    #[error(transparent)]
    Options(OptionsError),
}

/// Options cannot be used. No request was sent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OptionsError {
    /// The address has an unknown form. The text has neither its password nor its query.
    #[error(
        "{0:?} is not an address: use host:port, http://host:port, https://host:port or unix:///path"
    )]
    Address(String),
    /// An environment variable has an invalid value.
    #[error("{name} is invalid: expected {expected}")]
    Variable {
        /// The name of the variable.
        name: String,
        /// What it must be.
        expected: &'static str,
    },
    /// The token has characters that HTTP does not allow.
    #[error("the token has invalid characters: check for line breaks")]
    Token,
    /// The server name is not a host name.
    #[error(
        "{0:?} is not a server name: use the name in the agent's certificate, such as server.dc1.consul"
    )]
    ServerName(String),
    /// A file with certificates, a key or a token cannot be used.
    #[error("{}: {why}", path.display())]
    File {
        /// The file or directory.
        path: PathBuf,
        /// What is wrong with it.
        why: String,
    },
    /// There is a client certificate without a key, or a key without a certificate.
    #[error("the client certificate and its key must be given together")]
    HalfClientCert,
    /// The system has no certificate authorities.
    #[error("the system has no certificate authorities: give the CA file of the cluster")]
    NoSystemRoots,
    /// The address is a unix socket, and this system is Windows.
    #[error(
        "unix://{}: unix sockets are not available on Windows: use the HTTP port of the agent, host:port",
        _0.display()
    )]
    NoUnixSockets(PathBuf),
    /// The address of the own agent has no port, so that of another agent is unknown.
    #[error("the HTTP port of other agents is unknown, because {0:?} has none")]
    NoPort(String),
    /// A token or a password would go to another host without TLS, and the options do not clearly ask for that.
    #[error(
        "the token or password was not sent, because it would go to another host without TLS: begin the address \
         with https://, or with http:// and without options for certificates if the network is trusted"
    )]
    PlainText,
}

impl Error {
    /// Agents report with status 500 that they could not join another.
    pub(crate) fn of_join(mut self) -> Self {
        if let Cause::Status { status: StatusCode::INTERNAL_SERVER_ERROR, text } = &mut self.cause {
            self.cause = Cause::NotJoined(std::mem::take(text));
        }
        self
    }
}

/// Says what a refused request needs.
fn needs(right: &str) -> String {
    match right {
        "no right" => "any token that the servers know will do".to_owned(),
        _ if right.contains(':') => format!("the token needs `{right}`"),
        _ => format!("the request needs {right}"),
    }
}
