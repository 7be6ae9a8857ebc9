//! Recording members by name, with names and addresses of any kind.

use std::borrow::Cow;
use std::fmt;
use std::net::SocketAddr;

use snapshot_engine::{Event, InvalidMember, Member, Membership, Position};
use snapshot_format::formatting::Escaped;

use crate::Snapshotter;
use crate::report::Loss;

/// Stands for the address of an event that ignores it.
const IGNORED: &[u8] = b"0.0.0.0:1";

/// An address as `host:port`, from text, bytes or a [`SocketAddr`].
///
/// This is the type to pass in, and [`record_alive`](Snapshotter::record_alive) converts to it by itself.
/// [`Addr`](crate::Addr) is the type that you get back from a record or from the state.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Address<'a>(Cow<'a, [u8]>);

impl Snapshotter {
    /// Records that a node joined, returned or changed its address.
    ///
    /// The name must be the same after each restart of that node, so leave its incarnation out.
    ///
    /// ```
    /// # use snapshot_io::Snapshotter;
    /// let log = Snapshotter::in_memory();
    /// log.record_alive("web-1", "10.0.0.1:7946")?;
    /// log.record_alive(b"web-2", std::net::SocketAddr::from(([10, 0, 0, 2], 7946)))?;
    /// log.record_failed("web-1")?;
    /// log.record_gone("web-2")?;
    /// assert_eq!(log.rejoin_candidates(9)[0].name, b"web-1", "a last resort");
    /// # Ok::<(), snapshot_io::InvalidMember>(())
    /// ```
    ///
    /// # Errors
    /// [`InvalidMember`] if the name or the address cannot be recorded, which the library also logs. The node is a
    /// member of the cluster all the same, but is forgotten at a restart. So write a binary id in hexadecimal, which is never refused.
    #[doc(alias = "processMemberEvent")]
    pub fn record_alive<'a>(
        &self,
        name: impl AsRef<[u8]>,
        addr: impl Into<Address<'a>>,
    ) -> Result<Position, InvalidMember> {
        let (name, Address(addr)) = (name.as_ref(), addr.into());
        let member = self.member(name, &addr).inspect_err(|_| {
            self.rejoiners().member(name, Membership::Alive, self.callbacks());
        })?;
        Ok(self.record(Event::MemberJoin(member)))
    }

    /// Records that a node cannot be reached. Its last address is kept as a last resort.
    ///
    /// The snapshot does not change if the node is not recorded as alive. But a [`Rejoiner`](crate::Rejoiner) that has got
    /// the node from the file contacts it again, even after [`record_gone`](Self::record_gone).
    ///
    /// Call it once for each failure, because each call sets the rejoiner's next contact with the node to a second after
    /// that call.
    ///
    /// If your engine reports a leave and a failure with the same event, as the crate `memberlist` does, call this method
    /// for both. [`record_gone`](Self::record_gone) would make the host forget all its peers during an outage.
    ///
    /// # Errors
    /// As [`record_alive`](Self::record_alive).
    pub fn record_failed(&self, name: impl AsRef<[u8]>) -> Result<Position, InvalidMember> {
        let name = name.as_ref();
        self.rejoiners().member(name, Membership::Failed, self.callbacks());
        Ok(self.fail(self.member(name, IGNORED)?.name()))
    }

    /// Records that a node left on purpose, or that the cluster has forgotten it.
    ///
    /// # Errors
    /// As [`record_alive`](Self::record_alive).
    pub fn record_gone(&self, name: impl AsRef<[u8]>) -> Result<Position, InvalidMember> {
        let name = name.as_ref();
        self.rejoiners().member(name, Membership::Gone, self.callbacks());
        Ok(self.record_only(Event::MemberLeave(self.member(name, IGNORED)?)))
    }

    /// Creates a member, and logs the loss of its event if it is invalid.
    #[inline]
    fn member<'a>(&self, name: &'a [u8], addr: &'a [u8]) -> Result<Member<'a>, InvalidMember> {
        Member::new(name, addr).inspect_err(|error| {
            self.shared().lock().reports.push_loss(Loss::of_member(name, *error));
        })
    }
}

impl Address<'_> {
    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl<'a> From<&'a [u8]> for Address<'a> {
    fn from(addr: &'a [u8]) -> Self {
        Self(addr.into())
    }
}

impl<'a, const N: usize> From<&'a [u8; N]> for Address<'a> {
    fn from(addr: &'a [u8; N]) -> Self {
        Self(addr.as_slice().into())
    }
}

impl<'a> From<&'a Vec<u8>> for Address<'a> {
    fn from(addr: &'a Vec<u8>) -> Self {
        Self(addr.into())
    }
}

impl<'a> From<&'a str> for Address<'a> {
    fn from(addr: &'a str) -> Self {
        Self(addr.as_bytes().into())
    }
}

impl<'a> From<&'a String> for Address<'a> {
    fn from(addr: &'a String) -> Self {
        Self(addr.as_bytes().into())
    }
}

impl From<String> for Address<'_> {
    fn from(addr: String) -> Self {
        Self(addr.into_bytes().into())
    }
}

impl From<SocketAddr> for Address<'_> {
    fn from(addr: SocketAddr) -> Self {
        addr.to_string().into()
    }
}

impl From<&SocketAddr> for Address<'_> {
    fn from(addr: &SocketAddr) -> Self {
        addr.to_string().into()
    }
}

impl fmt::Display for Address<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&Escaped(&self.0), f)
    }
}

impl fmt::Debug for Address<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Address").field(&Escaped(&self.0)).finish()
    }
}
