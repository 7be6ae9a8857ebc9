//! Reports the health and the errors to the host and its operator.
//!
//! Listeners and loggers are code of the host, which may block or panic. So a `Report` goes through the `queue` to a thread
//! of its own, on which the `reporter` calls the listeners and writes the `log`.

use snapshot_engine::{Dropped, Health, InvalidMember};

use crate::report::reporter::Listeners;
use crate::{NotDurable, Recovery};

pub(crate) mod callbacks;
mod log;
pub(crate) mod metrics;
pub(crate) mod queue;
pub(crate) mod reporter;

/// Something that the host or its operator should know.
#[derive(Debug)]
pub(crate) enum Report {
    /// What `open` has found, and the health at that time.
    Opened(Box<Recovery>, Health),
    /// The health, the failure that has caused it, and the functions that get both.
    Health(Health, Option<NotDurable>, Listeners),
    /// An event that was not recorded, and the number of those with this kind of cause.
    Lost(Loss, u64),
    /// The first bytes of a seed that is not `host:port`.
    OddSeed(Vec<u8>),
    /// A round of contacts has ended without a peer. The contacts count from the beginning of the isolation.
    Isolated { contacts: u64, missing: usize, seeds: usize },
    /// The isolation of which the log has warned is over.
    HasPeer { contacts: u64 },
}

impl Report {
    /// Returns whether something that can repeat without end is reported this time: the first, the tenth, the hundredth, and
    /// so on.
    pub(crate) const fn is_due(count: u64) -> bool {
        count == 10_u64.pow(count.ilog10())
    }

    /// Returns the bytes of a name or an address that a report shows.
    pub(crate) fn shown(text: &[u8]) -> Vec<u8> {
        /// Enough for a host name, and for an id of 64 hexadecimal digits.
        const SHOWN_BYTES: usize = 120;
        text[..text.len().min(SHOWN_BYTES)].to_vec()
    }
}

/// Why an event was not recorded.
#[derive(Debug)]
pub(crate) enum Loss {
    Dropped(Dropped),
    /// It has the first bytes of the member's name.
    Invalid(Vec<u8>, InvalidMember),
}
