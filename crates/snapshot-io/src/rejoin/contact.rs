//! One attempt to reach a node or a seed.

use std::fmt;
use std::net::SocketAddr;

use snapshot_engine::Attempt;
use snapshot_format::formatting::Escaped;

use super::Rejoiner;

/// A node or a seed to contact now, from [`Rejoiner::poll_contact`].
///
/// Keep it while the contact is in progress. Dropping it counts as a failure, so the node is tried again after a panic,
/// too.
pub struct Contact {
    rejoiner: Rejoiner,
    attempt: Attempt,
    name: Vec<u8>,
    addr: String,
    success: bool,
}

impl Contact {
    pub(super) fn new(rejoiner: Rejoiner, attempt: Attempt, name: &[u8], addr: &[u8]) -> Self {
        let addr = String::from_utf8_lossy(addr).into_owned();
        Self { rejoiner, attempt, name: name.to_vec(), addr, success: false }
    }

    /// Ends the contact, and reports whether the other side has answered.
    ///
    /// An answer does not make a node a member; the event that the host records for it does.
    pub fn finish(mut self, success: bool) {
        self.success = success;
        if success {
            self.rejoiner.note_seen(&self.name);
        }
    }

    /// Returns the name of the node, which is empty for a seed.
    #[must_use]
    pub fn name(&self) -> &[u8] {
        &self.name
    }

    /// Returns the address to dial.
    #[must_use]
    pub fn addr(&self) -> &str {
        &self.addr
    }

    /// Returns the address to dial if it is an IP address with a port, and `None` for a host name.
    #[must_use]
    pub fn socket_addr(&self) -> Option<SocketAddr> {
        self.addr.parse().ok()
    }
}

impl Drop for Contact {
    fn drop(&mut self) {
        self.rejoiner.change(|it, now| it.rejoin.handle_result(now, self.attempt, self.success));
    }
}

impl fmt::Debug for Contact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Contact")
            .field("name", &Escaped(&self.name))
            .field("addr", &self.addr)
            .finish_non_exhaustive()
    }
}
