//! The request for the members, with its keys, label and time limit.

use std::borrow::Cow;
use std::convert::identity;
use std::net::{SocketAddr, TcpStream};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use crate::deadline::Deadline;
use crate::gossip::connection::exchange;
use crate::gossip::{Answer, Cause, Error, Keyring, Member, State, answer, cipher, message};

/// Agents drop such a connection after 10 s by default, so a longer wait gains nothing.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// The length of a label is sent as one byte.
const MAX_LABEL_BYTES: usize = u8::MAX as usize;

/// Asks agents for the members that they know.
///
/// One client can ask any number of agents, also from several threads at once.
#[derive(Clone, Debug)]
pub struct Client {
    keyring: Keyring,
    label: Vec<u8>,
    timeout: Duration,
    sends_unencrypted: bool,
    accepts_unencrypted: bool,
}

impl Client {
    /// Creates a client without keys and label that waits at most 10 seconds for each agent.
    #[must_use]
    pub fn new() -> Self {
        Self {
            keyring: Keyring::default(),
            label: Vec::new(),
            timeout: DEFAULT_TIMEOUT,
            sends_unencrypted: false,
            accepts_unencrypted: false,
        }
    }

    /// Encrypts requests, and accepts only answers that are encrypted with one of these keys.
    #[must_use]
    pub fn keyring(mut self, keyring: Keyring) -> Self {
        self.keyring = keyring;
        self
    }

    /// Sends requests without encryption although there are keys, as an agent with `encrypt_verify_outgoing = false` does.
    #[must_use]
    pub const fn send_unencrypted(mut self, yes: bool) -> Self {
        self.sends_unencrypted = yes;
        self
    }

    /// Also accepts answers without encryption, as an agent with `encrypt_verify_incoming = false` does.
    ///
    /// Anyone on the network can forge them.
    #[must_use]
    pub const fn accept_unencrypted(mut self, yes: bool) -> Self {
        self.accepts_unencrypted = yes;
        self
    }

    /// Sets the label of the cluster, at most 255 bytes. Agents drop requests with another label.
    #[must_use]
    pub fn label(mut self, label: impl Into<Vec<u8>>) -> Self {
        self.label = label.into();
        self
    }

    /// Limits the time for one agent: connecting, trying keys and receiving the answer.
    ///
    /// Decoding is not included. It takes milliseconds for a usual answer, and about a second for the longest.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Returns the members that the agent at this address knows, in its order and including itself.
    ///
    /// This blocks until the answer is complete or the time limit is reached.
    /// The agent does not add this client to its members.
    /// It logs the connection at debug level, or as an error if the key or the label is wrong.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no list.
    pub fn members(&self, addr: SocketAddr) -> Result<Vec<Member>, Error> {
        self.ask(addr).map(|answer| answer.members)
    }

    /// Does what [`members`](Self::members) does, and also returns the names of former members.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer.
    pub fn ask(&self, addr: SocketAddr) -> Result<Answer, Error> {
        self.ask_with(addr, identity)
    }

    /// Does what [`ask`](Self::ask) does, and keeps of each member only what `convert` returns.
    ///
    /// In a large cluster, this saves the memory for the metadata of all members.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer.
    pub fn ask_with<M>(
        &self,
        addr: SocketAddr,
        convert: impl Fn(Member) -> M,
    ) -> Result<Answer<M>, Error> {
        let parse = |message: &[u8]| answer::parse(message, &convert);
        self.request(addr, None, &message::request(), parse).map_err(|cause| Error { addr, cause })
    }

    /// Checks that the agent with this name answers at this address, with our keys and label.
    ///
    /// Any agent answers to an empty name. This costs the same in a cluster of any size.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer. It is [`Cause::NoAnswer`] if the agent has another name.
    pub fn ping(&self, addr: SocketAddr, name: &[u8]) -> Result<(), Error> {
        let ping = message::ping(str::from_utf8(name).unwrap_or_default());
        self.request(addr, None, &ping, answer::parse_ack).map_err(|cause| Error { addr, cause })
    }

    /// Returns the agent that answers at this address, over an open connection to it.
    ///
    /// It is the alive member with this address in its own list.
    /// The result is `None` if there is no such member, for example because the address is translated on the way, or if
    /// there are several, as shortly after the agent has got another name.
    ///
    /// Only one thread at a time decodes an answer, so many requests at once need little more memory than their answers.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why the agent is unknown.
    pub fn identify(
        &self,
        addr: SocketAddr,
        connection: TcpStream,
    ) -> Result<Option<Member>, Error> {
        static DECODER: Mutex<()> = Mutex::new(());
        let parse = |message: &[u8]| {
            let _alone = DECODER.lock().unwrap_or_else(PoisonError::into_inner);
            answer::parse(message, identity).map(|answer| alive_at(addr, answer.members))
        };
        self.request(addr, Some(connection), &message::request(), parse)
            .map_err(|cause| Error { addr, cause })
    }

    fn request<T>(
        &self,
        addr: SocketAddr,
        open: Option<TcpStream>,
        request: &[u8],
        parse: impl Fn(&[u8]) -> Result<T, Cause>,
    ) -> Result<T, Cause> {
        if self.label.len() > MAX_LABEL_BYTES {
            return Err(Cause::LabelTooLong);
        }
        let deadline = Deadline::after(self.timeout);
        let first = self.keyring.keys().first().filter(|_| !self.sends_unencrypted);
        let bytes = exchange(addr, open, &self.encode(request, first)?, &deadline)?;
        let (message, key) = self.decrypt(&bytes)?;
        match parse(&message) {
            // An agent that lacks the first key reports an error. It does have the key that encrypts this error.
            Err(Cause::Rejected(_)) if key != first => {
                let bytes = exchange(addr, None, &self.encode(request, key)?, &deadline)?;
                parse(&self.decrypt(&bytes)?.0)
            }
            outcome => outcome,
        }
    }

    fn decrypt<'a>(&self, bytes: &'a [u8]) -> Result<(Cow<'a, [u8]>, Option<&cipher::Key>), Cause> {
        match answer::decrypt(bytes, self.keyring.keys(), &self.label) {
            Err(Cause::NotEncrypted) if self.accepts_unencrypted => Ok((bytes.into(), None)),
            decrypted => decrypted,
        }
    }

    fn encode(&self, request: &[u8], key: Option<&cipher::Key>) -> Result<Vec<u8>, Cause> {
        let mut bytes = message::label_header(&self.label);
        match key {
            Some(key) => bytes.extend(cipher::encrypt(key, request, &self.label)?),
            None => bytes.extend(request),
        }
        Ok(bytes)
    }
}

/// Returns the only alive member at an address.
fn alive_at(addr: SocketAddr, members: Vec<Member>) -> Option<Member> {
    let place = (addr.ip().to_canonical(), addr.port());
    let is_there =
        |member: &Member| member.state == State::Alive && (member.addr, member.port) == place;
    let mut there = members.into_iter().filter(is_there);
    there.next().filter(|_| there.next().is_none())
}

impl Default for Client {
    fn default() -> Self {
        Self::new()
    }
}
