//! A rejoin candidate that outlives the lock on the state.

use std::fmt;

use snapshot_engine::{Addr, Candidate, UnixMillis};
use snapshot_format::formatting::{Escaped, pad};

use crate::Address;

/// A node to contact after a restart, with owned strings.
///
/// Take this type with a [`Snapshotter`](crate::Snapshotter). [`Candidate`] is for code that borrows a
/// [`State`](crate::State) itself.
#[derive(Clone, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
#[doc(alias = "PreviousNode")]
pub struct OwnedCandidate {
    /// The name, which need not be UTF-8.
    #[cfg_attr(feature = "serde", serde(with = "snapshot_format::serialization"))]
    pub name: Vec<u8>,
    /// The last address as `host:port`.
    #[cfg_attr(feature = "serde", serde(deserialize_with = "valid_addr"))]
    pub addr: String,
    /// When the node failed, or `None` if it was alive. Failed nodes are a last resort.
    pub failed: Option<UnixMillis>,
}

impl From<Candidate<'_>> for OwnedCandidate {
    fn from(candidate: Candidate<'_>) -> Self {
        Self {
            name: candidate.name.as_bytes().to_vec(),
            // An address that can be dialled is ASCII.
            addr: String::from_utf8_lossy(candidate.addr.as_bytes()).into_owned(),
            failed: candidate.failed,
        }
    }
}

/// Lets the address of a [`Candidate`] be recorded again.
impl<'a> From<Addr<'a>> for Address<'a> {
    fn from(addr: Addr<'a>) -> Self {
        addr.as_bytes().into()
    }
}

/// Shows `NAME at ADDR`, and `(failed)` after a failed node. Control characters are escaped.
impl fmt::Display for OwnedCandidate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, addr) = (Escaped(&self.name), Escaped(self.addr.as_bytes()));
        let failed = if self.failed.is_some() { " (failed)" } else { "" };
        pad(f, format_args!("{name} at {addr}{failed}"))
    }
}

impl fmt::Debug for OwnedCandidate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, addr, failed } = self;
        f.debug_struct("OwnedCandidate")
            .field("name", &Escaped(name))
            .field("addr", addr)
            .field("failed", failed)
            .finish()
    }
}

#[cfg(feature = "serde")]
fn valid_addr<'de, D: serde::Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let addr: String = serde::Deserialize::deserialize(from)?;
    Addr::new(addr.as_bytes()).map_err(serde::de::Error::custom)?;
    Ok(addr)
}
