//! Shares the TCP port of the engine with the exchange of user events, so that an agent needs only one port.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use memberlist_core::transport::Connection;
use serf::net::stream_layer::{Listener, StreamLayer};
use serf::tokio::TokioTcp;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::sync::{Mutex, watch};

pub(crate) type Stream = <TokioTcp as StreamLayer>::Stream;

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
        TokioTcp::new().connect(addr).await
    }

    async fn bind(&self, addr: SocketAddr) -> io::Result<Sorter> {
        let port = TokioTcp::new().bind(addr).await?;
        let (to_engine, for_engine) = channel(MAX_WAITING);
        Ok(Sorter { port, shared: self.clone(), to_engine, for_engine: Mutex::new(for_engine) })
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
}

impl Listener for Sorter {
    type Stream = Stream;

    /// Returns the next connection for the engine.
    async fn accept(&self) -> io::Result<(Stream, SocketAddr)> {
        let mut for_engine = self.for_engine.lock().await;
        loop {
            tokio::select! {
                Some(connection) = for_engine.recv() => return Ok(connection),
                accepted = self.port.accept() => {
                    let (mut stream, from) = accepted?;
                    let SharedPort { exchanges, mut is_ready } = self.shared.clone();
                    let to_engine = self.to_engine.clone();
                    tokio::spawn(async move {
                        if is_ready.wait_for(|is_ready| *is_ready).await.is_err() {
                            return;
                        }
                        let mut first = [0];
                        let peeked = tokio::time::timeout(TIMEOUT, stream.peek_exact(&mut first)).await;
                        // If a receiver is gone, the agent ends.
                        match (peeked, first) {
                            (Ok(Ok(())), [MARK]) => _ = exchanges.send(stream).await,
                            (Ok(Ok(())), _) => _ = to_engine.send((stream, from)).await,
                            _ => {}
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
