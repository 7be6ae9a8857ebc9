//! Requests that block until their answers have arrived.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

use super::{Change, Error, Incoming, Protocol, Stats};
use crate::members::{Member, Status};
use crate::secrets::is_local;

/// The beginning of an address to which a key may go over the network.
const PLAIN: &str = "tcp://";
/// Time limit for each connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for sending a request; an agent that does not read a few bytes in this time has stopped.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of changed members that wait to be read, which is a change of every member of a large cluster.
const MAX_CHANGED: usize = 100_000;

/// A connection to an agent.
///
/// After an error, create a new one; only after [`Error::NotJoined`] can it still be used.
#[derive(Debug)]
pub struct Client {
    stream: TcpStream,
    protocol: Protocol,
    timeout: Duration,
    /// Changes that arrived during other requests.
    changes: VecDeque<(Change, Vec<Member>)>,
    /// The number of members in `changes`.
    changed: usize,
}

impl Client {
    /// Connects to the agent at `host:port`, with its RPC key if it has one.
    ///
    /// The key goes to another host only if the address is `tcp://host:port`, see [`open_for_key`].
    /// `timeout` is the limit for each answer.
    ///
    /// # Errors
    ///
    /// Fails if the agent cannot be reached, is no agent of Serf, or refuses the key.
    pub fn connect(addr: &str, key: Option<String>, timeout: Duration) -> Result<Self, Error> {
        let stream = if key.as_ref().is_some_and(|key| !key.is_empty()) {
            open_for_key(addr)
        } else {
            open(addr)
        }?;
        let protocol = Protocol::new(key);
        let mut client = Self { stream, protocol, timeout, changes: VecDeque::new(), changed: 0 };
        let start = Instant::now();
        loop {
            client.protocol.poll()?;
            if !client.protocol.awaits_anything() {
                return Ok(client);
            }
            client.exchange(start, timeout)?.ok_or(Error::Silent(timeout))?;
        }
    }

    /// Returns the members that the agent knows, including itself.
    ///
    /// # Errors
    ///
    /// Fails if the agent does not answer.
    pub fn members(&mut self) -> Result<Vec<Member>, Error> {
        self.protocol.request_members();
        self.wait(|message| if let Incoming::Members(list) = message { Some(list) } else { None })
    }

    /// Returns the name and the clocks of the agent.
    ///
    /// # Errors
    ///
    /// Fails if the agent does not answer.
    pub fn stats(&mut self) -> Result<Stats, Error> {
        self.protocol.request_stats(None);
        self.wait(|message| if let Incoming::Stats(stats) = message { Some(stats) } else { None })
    }

    /// Returns whether the agent, which has this name, is about to leave its cluster.
    ///
    /// # Errors
    ///
    /// Fails if the agent does not answer.
    pub fn is_leaving(&mut self, own: &[u8]) -> Result<bool, Error> {
        // The request has a regular expression, which must be text.
        let Ok(own) = str::from_utf8(own) else { return Ok(false) };
        self.protocol.request_stats(Some(own));
        let is_leaving = self.wait(|message| {
            let Incoming::Own(members) = message else { return None };
            let leaves = |member: &Member| {
                member.name == own.as_bytes()
                    && matches!(member.status, Status::Leaving | Status::Left)
            };
            Some(members.iter().any(leaves))
        })?;
        self.wait(|message| matches!(message, Incoming::Stats(_)).then_some(()))?;
        Ok(is_leaving)
    }

    /// Lets the agent join the clusters of the agents at these gossip addresses, without their old events.
    ///
    /// Returns how many of them it has joined, which is at least 1.
    ///
    /// # Errors
    ///
    /// [`Error::NotJoined`] if it could not join any of them.
    pub fn join(&mut self, addrs: &[&str]) -> Result<u64, Error> {
        self.protocol.request_join(addrs);
        let joined =
            self.wait(
                |message| if let Incoming::Joined(joined) = message { Some(joined) } else { None },
            )?;
        joined.map_err(Error::NotJoined)
    }

    /// Subscribes to changes of members, which [`next_change`](Self::next_change) returns.
    ///
    /// # Errors
    ///
    /// Fails if the agent does not answer.
    pub fn subscribe(&mut self) -> Result<(), Error> {
        self.protocol.request_events();
        self.wait(|message| (message == Incoming::Subscribed).then_some(()))
    }

    /// Waits for the next change of members, or returns `None` after this time.
    ///
    /// # Errors
    ///
    /// Fails if the connection is closed.
    pub fn next_change(
        &mut self,
        patience: Duration,
    ) -> Result<Option<(Change, Vec<Member>)>, Error> {
        let start = Instant::now();
        loop {
            while let Some(message) = self.protocol.poll()? {
                self.keep(message)?;
            }
            if let Some((change, members)) = self.changes.pop_front() {
                self.changed -= members.len();
                return Ok(Some((change, members)));
            }
            if self.exchange(start, patience)?.is_none() {
                return Ok(None);
            }
        }
    }

    /// Waits for the message that `pick` returns.
    fn wait<T>(&mut self, pick: impl Fn(Incoming) -> Option<T>) -> Result<T, Error> {
        let start = Instant::now();
        loop {
            while let Some(message) = self.protocol.poll()? {
                if matches!(message, Incoming::Changed(..)) {
                    self.keep(message)?;
                } else if let Some(answer) = pick(message) {
                    return Ok(answer);
                }
            }
            self.exchange(start, self.timeout)?.ok_or(Error::Silent(self.timeout))?;
        }
    }

    fn keep(&mut self, message: Incoming) -> Result<(), Error> {
        if let Incoming::Changed(change, members) = message {
            self.changed += members.len();
            if self.changed > MAX_CHANGED {
                return Err(Error::TooManyEvents);
            }
            self.changes.push_back((change, members));
        }
        Ok(())
    }

    /// Sends requests and waits for bytes. Returns `None` if none arrive until `timeout` after `start`.
    fn exchange(&mut self, start: Instant, timeout: Duration) -> Result<Option<()>, Error> {
        use io::ErrorKind::{Interrupted, TimedOut, WouldBlock};
        self.stream.write_all(&self.protocol.take_output())?;
        let remaining = timeout.saturating_sub(start.elapsed());
        if remaining.is_zero() {
            return Ok(None);
        }
        self.stream.set_read_timeout(Some(remaining))?;
        match self.stream.read(self.protocol.space()) {
            Ok(0) => return Err(Error::Closed),
            Ok(read) => self.protocol.filled(read),
            // The next call notices that the time is over.
            Err(error) if matches!(error.kind(), Interrupted | TimedOut | WouldBlock) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(Some(()))
    }
}

/// Opens a connection for a [`Protocol`] without a key to `host:port`, with time limits for connecting and sending.
///
/// # Errors
///
/// [`Error::Io`] is the error of the last address of the host.
pub fn open(addr: &str) -> Result<TcpStream, Error> {
    connect(resolve(addr)?)
}

/// Opens a connection for a [`Protocol`] with a key, as [`open`] does.
///
/// Serf's RPC has no TLS, so the network can read the key. Another host is contacted only as `tcp://host:port`.
///
/// # Errors
///
/// [`Error::PlainText`] if the address is that of another host, and does not begin with `tcp://`.
pub fn open_for_key(addr: &str) -> Result<TcpStream, Error> {
    if addr.starts_with(PLAIN) {
        return open(addr);
    }
    let local: Vec<_> = resolve(addr)?.filter(|addr| is_local(*addr)).collect();
    if local.is_empty() { Err(Error::PlainText) } else { connect(local) }
}

fn resolve(addr: &str) -> io::Result<impl Iterator<Item = SocketAddr>> {
    let addr = addr.strip_prefix(PLAIN).unwrap_or(addr);
    // A name server must not get the password of a URL.
    if addr.contains(['@', '/', '?']) {
        return Err(io::Error::other("expected host:port, such as 127.0.0.1:7373"));
    }
    addr.to_socket_addrs()
}

fn connect(addrs: impl IntoIterator<Item = SocketAddr>) -> Result<TcpStream, Error> {
    let mut last = io::Error::other("no such host");
    for addr in addrs {
        match TcpStream::connect_timeout(&addr, CONNECT_TIMEOUT) {
            Ok(stream) => {
                stream.set_nodelay(true)?;
                stream.set_write_timeout(Some(SEND_TIMEOUT))?;
                return Ok(stream);
            }
            Err(error) => last = error,
        }
    }
    Err(last.into())
}
