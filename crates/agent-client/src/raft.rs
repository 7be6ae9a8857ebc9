//! Asks any server of Consul or Nomad for its leader and its Raft peers, without a token.
//!
//! The HTTP API of another machine is often out of reach: by default, Consul binds it to loopback.
//! But every agent can reach the RPC port of the servers, which gives the same answers, also with ACLs and without a
//! leader. The gossip tag `port` of a server has its number.
//!
//! ```no_run
//! use agent_client::raft::{Client, Group};
//!
//! let client = Client::new(&agent_client::consul::options_from_env()?);
//! let status = client.ask_rpc("10.0.0.2:8300".parse()?, Group::Consul("dc1"))?;
//! println!("follows {:?}, with the peers {:?}", status.leader, status.peers);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::deadline::Deadline;
use crate::http::{self, Options, OptionsError, Tls};
use crate::text::excerpt;

/// The maximum length of an answer, enough for a thousand peers.
const MAX_ANSWER_BYTES: u64 = 64 << 10;
/// Answers are flat, and each level of nesting takes stack.
const MAX_DEPTH: usize = 8;

/// Asks servers other than the own agent. It has the certificates and the time limit of its options, but neither the token
/// nor the password.
#[derive(Clone, Debug)]
pub struct Client {
    options: Options,
    /// For the RPC ports, whose certificates are always verified.
    tls: Arc<Tls>,
}

/// The servers that elect one leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group<'a> {
    /// A datacenter of Consul.
    Consul(&'a str),
    /// A region of Nomad.
    Nomad(&'a str),
}

/// A Raft group as one server knows it. Servers are named by `host:port` for Raft.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// The leader that the server follows, which may be itself.
    pub leader: Option<String>,
    /// The servers in its latest configuration, including those without a vote.
    pub peers: Vec<String>,
}

/// A server did not tell its status. Nothing has changed there.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The certificates cannot be used.
    #[error(transparent)]
    Options(#[from] OptionsError),
    /// The request to the HTTP API failed.
    #[error(transparent)]
    Http(#[from] http::Error),
    /// The server closed the connection without an answer, as it does if it requires TLS.
    #[error(
        "RPC to {0}: the connection was closed; if the server requires TLS, give the CA file and a client certificate"
    )]
    Closed(SocketAddr),
    /// The RPC failed in another way.
    #[error("RPC to {0}: {1}")]
    Rpc(SocketAddr, io::Error),
}

impl Client {
    /// Creates a client from the options for the own agent. This reads and sends nothing.
    #[must_use]
    pub fn new(options: &Options) -> Self {
        let options = options.clone().without_secrets();
        Self { tls: Arc::new(Tls::new(options.clone().skip_verify(false))), options }
    }

    /// Asks the RPC port of a server: with TLS if the options have certificates, and if that fails, without.
    ///
    /// # Errors
    ///
    /// Returns the error of the first attempt.
    pub fn ask_rpc(&self, addr: SocketAddr, group: Group<'_>) -> Result<Status, Error> {
        self.converse(addr, group, |stream| {
            let leader = call(stream, "Status.Leader", group)?;
            Ok(Status::new(leader, call(stream, "Status.Peers", group)?))
        })
    }

    /// Asks the RPC port of a server for the index of the last entry in its log, as autopilot does.
    ///
    /// The index is 0 if the server has all its entries in a snapshot.
    ///
    /// # Errors
    ///
    /// Returns the error of the first attempt, as [`ask_rpc`](Self::ask_rpc) does.
    pub fn ask_last_index(&self, addr: SocketAddr, group: Group<'_>) -> Result<u64, Error> {
        let ask = |stream: &mut Stream<'_>| call::<Stats>(stream, "Status.RaftStats", group);
        self.converse(addr, group, ask).map(|stats| stats.last_index)
    }

    /// Asks the HTTP API of a server, with the scheme and the port of the own agent.
    ///
    /// Nomad with `verify_server_hostname` accepts the certificate of an operator only there.
    ///
    /// # Errors
    ///
    /// Returns the error of the first attempt. It fails if the own agent is reached through a unix socket.
    pub fn ask_http(&self, ip: IpAddr, group: Group<'_>) -> Result<Status, Error> {
        let ask = |name: String| -> Result<Status, Error> {
            let options = self.options.clone().at_host(ip)?.server_name(name);
            Ok(match group {
                Group::Consul(_) => crate::consul::Client::new(&options)?.raft_status()?,
                Group::Nomad(_) => crate::nomad::Client::new(&options)?.raft_status()?,
            })
        };
        let is_about_tls = |result: &Result<_, _>| matches!(result, Err(Error::Http(error)) if matches!(error.cause, http::Cause::Tls(_)));
        let first = ask(group.server_name());
        if !is_about_tls(&first) {
            return first;
        }
        self.names(ip, group).into_iter().skip(1).map(ask).find(Result::is_ok).unwrap_or(first)
    }

    /// Returns the names that the certificate of a server may have, first the usual one.
    fn names(&self, ip: IpAddr, group: Group<'_>) -> Vec<String> {
        // Agents may share one certificate. If the file of the own one cannot be read, the other names are tried.
        let own = self.tls.name(ip.into()).ok().map(|name| name.to_str().into_owned());
        let given = self.options.expected_name().map(str::to_owned);
        let mut names = vec![group.server_name()];
        for name in [given, Some(ip.to_string()), own].into_iter().flatten() {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        names
    }

    /// Makes some calls on a new connection, with each name of the certificate and then without TLS.
    fn converse<T>(
        &self,
        addr: SocketAddr,
        group: Group<'_>,
        calls: impl Fn(&mut Stream<'_>) -> io::Result<T>,
    ) -> Result<T, Error> {
        let names = self.options.has_certificates().then(|| self.names(addr.ip(), group));
        let names = names.into_iter().flatten().map(Some);
        let deadline = Deadline::after(self.options.time_limit());
        let mut first = None;
        for name in names.chain([None]) {
            match self.try_rpc(addr, group, name, &deadline, &calls) {
                Ok(answer) => return Ok(answer),
                Err(error) => first = first.or(Some(error)),
            }
        }
        Err(first.unwrap_or(Error::Closed(addr)))
    }

    fn try_rpc<T>(
        &self,
        addr: SocketAddr,
        group: Group<'_>,
        tls_name: Option<String>,
        deadline: &Deadline,
        calls: impl Fn(&mut Stream<'_>) -> io::Result<T>,
    ) -> Result<T, Error> {
        let begin = |stream: &mut dyn Connection| {
            stream.write_all(&[group.rpc_byte()])?;
            calls(&mut BufReader::new(stream))
        };
        let config = tls_name.as_ref().map(|_| self.tls.config()).transpose()?;
        let answer = deadline.connect(addr).and_then(|mut stream| {
            let Some((config, name)) = config.zip(tls_name) else { return begin(&mut stream) };
            let name = ServerName::try_from(name).map_err(io::Error::other)?;
            let tls = ClientConnection::new(config, name).map_err(io::Error::other)?;
            stream.write_all(&[group.tls_byte()])?;
            begin(&mut StreamOwned::new(tls, stream))
        });
        answer.map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof
            | ErrorKind::BrokenPipe
            | ErrorKind::ConnectionAborted
            | ErrorKind::ConnectionReset => Error::Closed(addr),
            ErrorKind::WouldBlock => Error::Rpc(addr, ErrorKind::TimedOut.into()),
            _ => match error.get_ref().and_then(|inner| inner.downcast_ref()) {
                Some(tls) => Error::Rpc(
                    addr,
                    io::Error::other(format!("TLS failed: {}", http::explain(tls))),
                ),
                None => Error::Rpc(addr, error),
            },
        })
    }
}

impl Group<'_> {
    /// Returns the name that the certificates of servers have by default.
    fn server_name(self) -> String {
        match self {
            Self::Consul(datacenter) => format!("server.{datacenter}.consul"),
            Self::Nomad(region) => format!("server.{region}.nomad"),
        }
    }

    /// Returns the first byte of a connection for requests.
    const fn rpc_byte(self) -> u8 {
        match self {
            Self::Consul(_) => 0,
            Self::Nomad(_) => 1,
        }
    }

    /// Returns the first byte of a connection that goes on with TLS, and begins anew inside it.
    const fn tls_byte(self) -> u8 {
        match self {
            Self::Consul(_) => 3,
            Self::Nomad(_) => 4,
        }
    }
}

impl Status {
    /// Servers send an empty text for no leader, and nil for no peers.
    pub(crate) fn new(leader: String, peers: Option<Vec<String>>) -> Self {
        Self {
            leader: Some(leader).filter(|leader| !leader.is_empty()),
            peers: peers.unwrap_or_default(),
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct RequestHeader<'a> {
    service_method: &'a str,
    seq: u8,
}

/// Without these, Nomad passes the request on to its leader. Consul ignores them.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Arguments<'a> {
    region: &'a str,
    allow_stale: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AnswerHeader {
    error: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Stats {
    last_index: u64,
}

/// A connection, with or without TLS.
trait Connection: Read + Write {}

impl<T: Read + Write> Connection for T {}

type Stream<'a> = BufReader<&'a mut dyn Connection>;

/// Makes a call of Go's `net/rpc`: a header and a body in `MessagePack`, in both directions.
fn call<T: DeserializeOwned>(
    stream: &mut Stream<'_>,
    service_method: &str,
    group: Group<'_>,
) -> io::Result<T> {
    let (Group::Consul(region) | Group::Nomad(region)) = group;
    let header = rmp_serde::to_vec_named(&RequestHeader { service_method, seq: 0 });
    let body = rmp_serde::to_vec_named(&Arguments { region, allow_stale: true });
    let request = [header.map_err(io::Error::other)?, body.map_err(io::Error::other)?].concat();
    stream.get_mut().write_all(&request)?;
    let AnswerHeader { error } = read(stream)?;
    if error.is_empty() { read(stream) } else { Err(io::Error::other(excerpt(error.as_bytes()))) }
}

fn read<T: DeserializeOwned>(stream: &mut impl Read) -> io::Result<T> {
    use rmp_serde::decode::Error::{InvalidDataRead, InvalidMarkerRead};
    let mut limited = stream.take(MAX_ANSWER_BYTES);
    let mut decoder = rmp_serde::Deserializer::new(&mut limited);
    decoder.set_max_depth(MAX_DEPTH);
    T::deserialize(&mut decoder).map_err(|error| match error {
        _ if limited.limit() == 0 => io::Error::other("the answer is too long"),
        InvalidMarkerRead(error) | InvalidDataRead(error) => error,
        _ => io::Error::other("the answer is not that of a server of Consul or Nomad"),
    })
}
