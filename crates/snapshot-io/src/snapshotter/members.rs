//! Recording members by name, with names and addresses of any kind.

use std::borrow::Cow;
use std::collections::HashSet;
use std::fmt;
use std::net::SocketAddr;

use snapshot_engine::{Event, InvalidMember, Member, Membership, Position};
use snapshot_format::formatting::Escaped;

use crate::Snapshotter;
use crate::report::{Loss, Report};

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

    /// Records that a node cannot be reached. It keeps its last address, at which a [`Rejoiner`](crate::Rejoiner) dials it.
    ///
    /// The snapshot does not change if the node is not recorded as alive.
    ///
    /// If your engine reports a leave and a failure with the same event, as the crate `memberlist` does, call this method
    /// for both. [`record_gone`](Self::record_gone) would make the host forget all its peers during an outage.
    ///
    /// # Errors
    /// As [`record_alive`](Self::record_alive).
    pub fn record_failed(&self, name: impl AsRef<[u8]>) -> Result<Position, InvalidMember> {
        let name = name.as_ref();
        let position = self.member(name, IGNORED).map(|member| self.fail(member.name()));
        self.rejoiners().member(name, Membership::Failed, self.callbacks());
        position
    }

    /// Records that a node has left on purpose, so that it is forgotten and no longer dialled.
    ///
    /// Do not call it when your engine forgets a failed node: that node may be running behind a partition.
    ///
    /// # Errors
    /// As [`record_alive`](Self::record_alive).
    pub fn record_gone(&self, name: impl AsRef<[u8]>) -> Result<Position, InvalidMember> {
        let name = name.as_ref();
        let position =
            self.member(name, IGNORED).map(|it| self.record_only(Event::MemberLeave(it)));
        self.rejoiners().member(name, Membership::Gone, self.callbacks());
        position
    }

    /// Records the whole set of live nodes, for an engine that reports sets instead of changes.
    ///
    /// Each node of the set is alive, and each other member of this run has failed, apart from the owner. A node of the file
    /// that was no member in this run stays as it is. If a name comes twice, as with two incarnations of a node that has
    /// restarted, its last address counts.
    ///
    /// Only changes are written, but each call takes time for all nodes.
    ///
    /// ```
    /// let log = snapshot_io::Snapshotter::in_memory();
    /// log.record_members([("web-1", "10.0.0.1:7946"), ("web-2", "10.0.0.2:7946")])?;
    /// log.record_members([("web-1", "10.0.0.1:7946")])?;
    /// assert_eq!(log.rejoin_candidates(9)[1].to_string(), "web-2 at 10.0.0.2:7946 (failed)");
    /// # Ok::<(), snapshot_io::InvalidMember>(())
    /// ```
    ///
    /// # Errors
    /// The [`InvalidMember`] of the first node that [`record_alive`](Self::record_alive) would refuse. All other nodes are
    /// recorded.
    pub fn record_members<'a>(
        &self,
        live: impl IntoIterator<Item = (impl AsRef<[u8]>, impl Into<Address<'a>>)>,
    ) -> Result<Position, InvalidMember> {
        let live: Vec<(_, Address<'_>)> =
            live.into_iter().map(|(name, addr)| (name, addr.into())).collect();
        let mut names = HashSet::with_capacity(live.len());
        let (mut events, mut refused) = (Vec::with_capacity(live.len()), None);
        for (name, addr) in live.iter().rev().filter(|(name, _)| names.insert(name.as_ref())) {
            match self.member(name.as_ref(), addr.as_bytes()) {
                Ok(member) => events.push(Event::MemberJoin(member)),
                Err(error) => refused = Some(error),
            }
        }
        events.reverse();
        let lost: Vec<_> = self.with_engine(|engine| {
            let owner = engine.policy().identity.node().map(|name| name.as_bytes().to_vec());
            let members = engine.members().map(|it| [it.name().as_bytes(), it.addr().as_bytes()]);
            let is_lost = |name| !names.contains(name) && owner.as_deref() != Some(name);
            members.filter(|[name, _]| is_lost(*name)).map(|it| it.map(<[u8]>::to_vec)).collect()
        });
        // The failures come last, so that a set that replaces all peers is no isolation.
        let lost = lost.iter().filter_map(|[name, addr]| Member::new(name, addr).ok());
        events.extend(lost.map(Event::MemberFailed));
        let position = self.record_all(&events);
        refused.map_or(Ok(position), Err)
    }

    /// Creates a member, and logs the loss of its event if it is invalid.
    #[inline]
    fn member<'a>(&self, name: &'a [u8], addr: &'a [u8]) -> Result<Member<'a>, InvalidMember> {
        Member::new(name, addr).inspect_err(|error| {
            self.shared().lock().reports.push_loss(Loss::Invalid(Report::shown(name), *error));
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
