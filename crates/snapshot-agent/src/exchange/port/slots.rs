//! Limits the number of connections that other hosts have opened.
//!
//! A new connection replaces the oldest one. If it had to wait instead, a few idle connections would keep all peers out.

use std::collections::VecDeque;
use std::future::pending;
use std::io;

use tokio::sync::watch;

/// Maximum number of connections. That of a peer lasts for milliseconds.
const MAX_CONNECTIONS: u64 = 256;
/// The part of the file descriptors that connections may use: one of this number.
const SHARE: u64 = 4;

/// The slots of the open connections, oldest first.
#[derive(Debug)]
pub(super) struct Slots {
    open: VecDeque<watch::Sender<()>>,
    max: usize,
}

impl Slots {
    /// Creates the slots for a process with this limit of file descriptors.
    pub(super) fn new(files: Option<u64>) -> Self {
        let max = files.map_or(MAX_CONNECTIONS, |files| (files / SHARE).clamp(1, MAX_CONNECTIONS));
        Self { open: VecDeque::new(), max: usize::try_from(max).unwrap_or(1) }
    }

    /// Returns a slot for a new connection. If none is free, the oldest connection loses its slot.
    pub(super) fn take(&mut self) -> Slot {
        self.open.retain(|slot| !slot.is_closed());
        if self.open.len() >= self.max {
            self.open.pop_front();
        }
        let (sender, receiver) = watch::channel(());
        self.open.push_back(sender);
        Slot(Some(receiver))
    }
}

/// The right of a connection to stay open. The default is for connections of this agent, which never lose it.
#[derive(Clone, Debug, Default)]
pub(super) struct Slot(Option<watch::Receiver<()>>);

impl Slot {
    /// Waits for an operation on the connection. Fails if the slot is lost before the operation ends.
    pub(super) async fn hold<T>(
        &mut self,
        operation: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        let lost = async {
            match &mut self.0 {
                Some(receiver) => _ = receiver.changed().await,
                None => pending().await,
            }
        };
        tokio::select! {
            biased;
            outcome = operation => outcome,
            () = lost => Err(io::Error::other("too many newer connections are open")),
        }
    }
}
