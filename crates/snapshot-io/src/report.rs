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
    /// A seed of the host was empty.
    EmptySeed,
}

/// Why an event was not recorded.
#[derive(Debug)]
pub(crate) enum Loss {
    Dropped(Dropped),
    /// It has the first bytes of the member's name.
    Invalid(Vec<u8>, InvalidMember),
}

impl Loss {
    /// Returns the loss of an event about the member with this name.
    pub(crate) fn of_member(name: &[u8], error: InvalidMember) -> Self {
        /// Enough for a host name, and for an id of 64 hexadecimal digits.
        const SHOWN_BYTES: usize = 120;
        Self::Invalid(name[..name.len().min(SHOWN_BYTES)].to_vec(), error)
    }
}
