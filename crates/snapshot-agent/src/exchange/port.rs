//! Shares the TCP port of the engine with the exchange of user events, so that an agent needs only one port.
//!
//! Any host can connect to it, and the key is checked only after a whole message. So the number of connections and the
//! memory for their messages are limited.

mod header;
mod slots;
mod stream;

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use memberlist_core::transport::Connection;
use serf::net::stream_layer::{Listener, StreamLayer};
use serf::tokio::TokioTcp;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::sync::{Mutex, watch};
use tracing::debug;

use self::slots::Slots;
pub(crate) use self::stream::Stream;
use crate::system::process::max_files;

/// The first byte of an exchange. No message of the engine starts with it.
pub(super) const MARK: u8 = 0xe5;
/// Maximum time until a new connection has sent its first byte. The engine allows this time, too.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of new connections that wait for the engine.
const MAX_WAITING: usize = 16;

/// The TCP layer of the engine, without the connections for exchanges.
#[derive(Clone, Debug)]
pub(crate) struct SharedPort {
    /// Receives the connections for exchanges.
    pub(crate) exchanges: Sender<Stream>,
    /// Connections wait until the engine has its clocks, because it sends them to each node that joins.
    pub(crate) is_ready: watch::Receiver<bool>,
}

impl StreamLayer for SharedPort {
    type Runtime = <TokioTcp as StreamLayer>::Runtime;
    type Listener = Sorter;
    type Stream = Stream;
    type Options = Self;

    async fn new(port: Self) -> io::Result<Self> {
        Ok(port)
    }

    async fn connect(&self, addr: SocketAddr) -> io::Result<Stream> {
        Stream::connect(addr).await
    }

    async fn bind(&self, addr: SocketAddr) -> io::Result<Sorter> {
        let port = TokioTcp::new().bind(addr).await?;
        let (to_engine, for_engine) = channel(MAX_WAITING);
        let (for_engine, slots) = (Mutex::new(for_engine), Mutex::new(Slots::new(max_files())));
        Ok(Sorter { port, shared: self.clone(), to_engine, for_engine, slots })
    }

    fn is_secure() -> bool {
        false
    }
}

/// A listener that sorts connections by their first byte.
pub(crate) struct Sorter {
    port: <TokioTcp as StreamLayer>::Listener,
    shared: SharedPort,
    to_engine: Sender<(Stream, SocketAddr)>,
    for_engine: Mutex<Receiver<(Stream, SocketAddr)>>,
    slots: Mutex<Slots>,
}

impl Listener for Sorter {
    type Stream = Stream;

    /// Returns the next connection for the engine.
    async fn accept(&self) -> io::Result<(Stream, SocketAddr)> {
        let mut for_engine = self.for_engine.lock().await;
        let mut slots = self.slots.lock().await;
        loop {
            tokio::select! {
                Some(connection) = for_engine.recv() => return Ok(connection),
                accepted = self.port.accept() => {
                    let (tcp, from) = accepted?;
                    let mut slot = slots.take();
                    let stream = Stream::accepted(tcp, slot.clone());
                    let sorted = sort(stream, from, self.shared.clone(), self.to_engine.clone());
                    tokio::spawn(async move {
                        if let Err(error) = slot.hold(sorted).await {
                            debug!(%from, %error, "closed a connection before its first message");
                        }
                    });
                }
            }
        }
    }

    fn local_addr(&self) -> SocketAddr {
        self.port.local_addr()
    }

    async fn shutdown(&self) -> io::Result<()> {
        self.port.shutdown().await
    }
}

/// Waits for the first byte of a connection, and passes it to the exchange or to the engine.
async fn sort(
    mut stream: Stream,
    from: SocketAddr,
    SharedPort { exchanges, mut is_ready }: SharedPort,
    to_engine: Sender<(Stream, SocketAddr)>,
) -> io::Result<()> {
    is_ready.wait_for(|is_ready| *is_ready).await.map_err(io::Error::other)?;
    let mut first = [0];
    tokio::time::timeout(TIMEOUT, stream.peek_exact(&mut first)).await??;
    // If a receiver is gone, the agent ends.
    match first {
        [MARK] => _ = exchanges.send(stream).await,
        _ => _ = to_engine.send((stream, from)).await,
    }
    Ok(())
}
