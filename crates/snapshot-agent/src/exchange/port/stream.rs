//! TCP connections on which the engine reads only messages of a limited length, with limited memory for all of them.

use std::io;
use std::net::SocketAddr;

use memberlist_core::proto::ProtoReader;
use memberlist_core::transport::Connection;
use serf::net::stream_layer::{PromisedStream, StreamLayer};
use serf::tokio::TokioTcp;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::header;
use super::slots::Slot;

type Tcp = <TokioTcp as StreamLayer>::Stream;

/// Maximum length of a message of the engine. The longest is the state of a node, and this is enough for 100,000
/// members, or for a full buffer of user events.
const MAX_MESSAGE: u32 = 20 << 20;
/// Maximum length of a message that does not wait for memory. So slow senders of long messages delay no probe, and no
/// join of a cluster with some hundred members. The [slots](super::slots) limit the number of such messages.
const MAX_SHORT: u32 = 64 << 10;

/// The bytes for all long messages on connections that other hosts have opened.
static INCOMING: Semaphore = Semaphore::const_new(MAX_MESSAGE as usize);
/// The bytes for all long answers on connections of this agent. Other hosts cannot use them up by connecting.
static OUTGOING: Semaphore = Semaphore::const_new(MAX_MESSAGE as usize);

/// A connection. The exchange reads from it directly, and limits its messages itself. The engine splits it first.
pub(crate) struct Stream {
    tcp: Tcp,
    slot: Slot,
    memory: &'static Semaphore,
}

impl Stream {
    pub(crate) async fn connect(addr: SocketAddr) -> io::Result<Self> {
        let tcp = TokioTcp::new().connect(addr).await?;
        Ok(Self { tcp, slot: Slot::default(), memory: &OUTGOING })
    }

    pub(super) const fn accepted(tcp: Tcp, slot: Slot) -> Self {
        Self { tcp, slot, memory: &INCOMING }
    }
}

impl Connection for Stream {
    type Reader = Reader;
    type Writer = <Tcp as Connection>::Writer;

    fn split(self) -> (Reader, Self::Writer) {
        let Self { tcp, slot, memory } = self;
        let (tcp, writer) = tcp.split();
        (Reader { tcp, slot, memory, header: None, reserved: None }, writer)
    }

    async fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        self.slot.hold(self.tcp.read(buf)).await
    }

    async fn read_exact(&mut self, buf: &mut [u8]) -> io::Result<()> {
        self.slot.hold(self.tcp.read_exact(buf)).await
    }

    async fn peek(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        self.slot.hold(self.tcp.peek(buf)).await
    }

    async fn peek_exact(&mut self, buf: &mut [u8]) -> io::Result<()> {
        self.slot.hold(self.tcp.peek_exact(buf)).await
    }

    async fn write_all(&mut self, payload: &[u8]) -> io::Result<()> {
        self.tcp.write_all(payload).await
    }

    async fn flush(&mut self) -> io::Result<()> {
        self.tcp.flush().await
    }

    async fn close(&mut self) -> io::Result<()> {
        self.tcp.close().await
    }
}

impl PromisedStream for Stream {
    type Instant = <Tcp as PromisedStream>::Instant;

    fn local_addr(&self) -> SocketAddr {
        self.tcp.local_addr()
    }

    fn peer_addr(&self) -> SocketAddr {
        self.tcp.peer_addr()
    }
}

/// The half of a connection from which the engine reads one message. It gets the header only if there is memory for
/// the rest.
pub(crate) struct Reader {
    tcp: <Tcp as Connection>::Reader,
    slot: Slot,
    memory: &'static Semaphore,
    /// The bytes of the header that the engine has not read yet, or `None` before the header is checked.
    header: Option<Vec<u8>>,
    reserved: Option<SemaphorePermit<'static>>,
}

impl Reader {
    /// Returns the unread bytes of the header. The first call checks the length, and waits for the memory.
    async fn header(&mut self) -> io::Result<&mut Vec<u8>> {
        if self.header.is_none() {
            let mut bytes = Vec::new();
            let len = self.slot.hold(header::read(&mut self.tcp, &mut bytes)).await?;
            let Some(len) = u32::try_from(len).ok().filter(|len| *len <= MAX_MESSAGE) else {
                return Err(io::Error::other(format!(
                    "the message is too long: it has {len} bytes, and at most {MAX_MESSAGE} are allowed"
                )));
            };
            if len > MAX_SHORT {
                let memory = self.memory;
                let reserve = async { memory.acquire_many(len).await.map_err(io::Error::other) };
                self.reserved = Some(self.slot.hold(reserve).await?);
            }
            self.header = Some(bytes);
        }
        Ok(self.header.get_or_insert_default())
    }

    /// Moves unread bytes of the header to the start of `buf`, and returns their number.
    async fn read_header(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let len = self.peek(buf).await?;
        self.header().await?.drain(..len);
        Ok(len)
    }
}

impl ProtoReader for Reader {
    async fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        match self.read_header(buf).await? {
            0 => self.slot.hold(ProtoReader::read(&mut self.tcp, buf)).await,
            len => Ok(len),
        }
    }

    async fn read_exact(&mut self, buf: &mut [u8]) -> io::Result<()> {
        let len = self.read_header(buf).await?;
        self.slot.hold(ProtoReader::read_exact(&mut self.tcp, &mut buf[len..])).await
    }

    /// Peeks only at the header, so the engine cannot find a length that was not checked.
    async fn peek(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        io::Read::read(&mut self.header().await?.as_slice(), buf)
    }

    async fn peek_exact(&mut self, buf: &mut [u8]) -> io::Result<()> {
        io::Read::read_exact(&mut self.header().await?.as_slice(), buf)
    }
}
