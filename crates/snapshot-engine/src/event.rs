//! The events of a cluster that the host reports.

use core::fmt;

use snapshot_format::formatting::pad;
use snapshot_format::{Addr, Coordinate, InvalidText, LamportTime, MAX_NAME, Name};

use crate::Policy;
use crate::replay::has_nul_run;

/// An event that the host reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case", bound(deserialize = "'de: 'a")))]
#[non_exhaustive]
pub enum Event<'a> {
    /// The member joined.
    MemberJoin(Member<'a>),
    /// The member changed its tags or its address. This has the same effect as a join, since Serf merges a join and an
    /// update into an update.
    MemberUpdate(Member<'a>),
    /// The member failed. Its address is kept as a last resort.
    MemberFailed(Member<'a>),
    /// The member left on purpose, and is forgotten. Its address is ignored.
    MemberLeave(Member<'a>),
    /// The gossip engine has forgotten the member, which may still run behind a partition. So a failed node stays, and an
    /// alive one fails. The address in the event is ignored.
    MemberReap(Member<'a>),
    /// A user event with this Lamport time was handled. Ignored unless it is newer than the last one.
    User(LamportTime),
    /// A query with this Lamport time was handled. Ignored unless it is newer than the last one.
    Query(LamportTime),
    /// The current Lamport clock of membership, which the next message would carry.
    Clock(LamportTime),
    /// The owner's network coordinate.
    Coordinate(Coordinate),
    /// The owner leaves the cluster on purpose. Only higher [`Clock`](Self::Clock)s are recorded afterwards.
    Leave,
}

impl<'a> Event<'a> {
    /// Returns the member that the event is about, if there is one.
    #[must_use]
    pub const fn member(&self) -> Option<Member<'a>> {
        match *self {
            Self::MemberJoin(member)
            | Self::MemberUpdate(member)
            | Self::MemberFailed(member)
            | Self::MemberLeave(member)
            | Self::MemberReap(member) => Some(member),
            _ => None,
        }
    }
}

/// A member with a valid name and address. Input from the network is validated here and nowhere else.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Member<'a> {
    name: Name<'a>,
    addr: Addr<'a>,
}

/// Why a member cannot be recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidMember {
    /// The name contains a newline, with which a hostile member could inject lines.
    #[error("the member's name: {0}")]
    Name(InvalidText),
    /// The name is empty.
    #[error("the member's name is empty")]
    EmptyName,
    /// The name is longer than 16 KiB.
    #[error("the member's name has {len} bytes, more than the maximum of {MAX_NAME}")]
    LongName {
        /// Its length in bytes.
        len: usize,
    },
    /// The name contains `alive: `, which looks like the start of a record in a damaged file.
    #[error("the member's name contains `alive: `, which starts a record")]
    KeywordInName,
    /// The name contains 8 zero bytes in a row, which look like a lost disk block.
    #[error("the member's name contains a run of zero bytes")]
    NulRun,
    /// The address is not `host:port`.
    #[error("the member's address is not host:port")]
    Address,
}

/// Why an event cannot be recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidEvent {
    /// The clock is higher than [`Policy::max_clock`]. After a restart, the node would ignore all later events.
    #[error("Lamport time {0} is beyond the highest that is believed")]
    ClockTooHigh(LamportTime),
}

impl<'a> Member<'a> {
    /// Creates a member if a reader of the file would accept it.
    ///
    /// # Errors
    /// [`InvalidMember`] if the name or the address cannot be recorded.
    pub fn new(name: &'a [u8], addr: &'a [u8]) -> Result<Self, InvalidMember> {
        if name.is_empty() {
            return Err(InvalidMember::EmptyName);
        }
        if name.len() > MAX_NAME {
            return Err(InvalidMember::LongName { len: name.len() });
        }
        // Nearly all names are plain, so the slow check is rare.
        let name = Name::plain(name).map_or_else(|| odd(name), Ok)?;
        let addr = Addr::dialable(addr).ok_or(InvalidMember::Address)?;
        Ok(Self { name, addr })
    }

    /// Does what [`new`](Self::new) does, for text or bytes.
    ///
    /// ```
    /// # use snapshot_engine::Member;
    /// let (name, addr) = (String::from("web-1"), "10.0.0.1:7946");
    /// assert_eq!(Member::of(&name, addr), Member::new(b"web-1", b"10.0.0.1:7946"));
    /// ```
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn of(
        name: &'a (impl AsRef<[u8]> + ?Sized),
        addr: &'a (impl AsRef<[u8]> + ?Sized),
    ) -> Result<Self, InvalidMember> {
        Self::new(name.as_ref(), addr.as_ref())
    }

    /// Creates a member from parts that were validated before.
    pub(crate) const fn trusted(name: Name<'a>, addr: Addr<'a>) -> Self {
        Self { name, addr }
    }

    /// Returns the name.
    #[must_use]
    pub const fn name(&self) -> Name<'a> {
        self.name
    }

    /// Returns the address.
    #[must_use]
    pub const fn addr(&self) -> Addr<'a> {
        self.addr
    }
}

/// Shows `NAME at ADDR`.
impl fmt::Display for Member<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        pad(f, format_args!("{} at {}", self.name, self.addr))
    }
}

/// Gives the kind `InvalidInput`, and keeps the error inside.
#[cfg(feature = "std")]
impl From<InvalidMember> for std::io::Error {
    fn from(error: InvalidMember) -> Self {
        Self::new(std::io::ErrorKind::InvalidInput, error)
    }
}

/// Gives the kind `InvalidInput`, and keeps the error inside.
#[cfg(feature = "std")]
impl From<InvalidEvent> for std::io::Error {
    fn from(error: InvalidEvent) -> Self {
        Self::new(std::io::ErrorKind::InvalidInput, error)
    }
}

/// Validates a name that may contain part of a record.
fn odd(name: &[u8]) -> Result<Name<'_>, InvalidMember> {
    const ALIVE: &[u8] = b"alive: ";
    let valid = Name::new(name).map_err(InvalidMember::Name)?;
    if name.windows(ALIVE.len()).any(|window| window == ALIVE) {
        return Err(InvalidMember::KeywordInName);
    }
    if has_nul_run(name) {
        return Err(InvalidMember::NulRun);
    }
    Ok(valid)
}

impl Policy {
    /// Returns whether [`Engine::handle_event`](crate::Engine::handle_event) would record this event.
    ///
    /// # Errors
    /// [`InvalidEvent`] if it would refuse the event, and count it in [`Stats::refused`](crate::Stats::refused).
    pub fn admit(&self, event: &Event<'_>) -> Result<(), InvalidEvent> {
        let (time, seen) = match *event {
            Event::User(time) | Event::Query(time) => (time, time.0),
            Event::Clock(time) => (time, time.0.saturating_sub(1)),
            _ => return Ok(()),
        };
        if seen > self.max_clock.0 { Err(InvalidEvent::ClockTooHigh(time)) } else { Ok(()) }
    }
}
