//! Serde for the types that must be validated, or whose fields differ from their serialized form. The other types derive
//! it.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::hash::BuildHasher;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use snapshot_format::serialization::Bytes;
use snapshot_format::{Addr, Coordinate, Name, Record, UnixMillis};

use crate::{Cause, Clocks, Health, Identity, Member, State, Warning};

mod policy;
mod warning;

#[derive(Serialize, Deserialize)]
#[serde(rename = "State", bound(deserialize = "'de: 'a"))]
struct StateFields<'a> {
    alive: Vec<AliveFields<'a>>,
    failed: Vec<FailedFields<'a>>,
    max_failed: usize,
    clocks: Clocks,
    coordinate: Option<Coordinate>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Alive", bound(deserialize = "'de: 'a"))]
struct AliveFields<'a> {
    name: Bytes<'a>,
    addr: Bytes<'a>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Failed", bound(deserialize = "'de: 'a"))]
struct FailedFields<'a> {
    name: Bytes<'a>,
    addr: Bytes<'a>,
    at: UnixMillis,
}

/// Lists the nodes by name, so that the result does not depend on the order of the events.
impl Serialize for State {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let bytes = |bytes| Bytes(Cow::Borrowed(bytes));
        let alive = self.alive().map(|(name, addr)| AliveFields {
            name: bytes(name.as_bytes()),
            addr: bytes(addr.as_bytes()),
        });
        let mut alive: Vec<_> = alive.collect();
        alive.sort_unstable_by(|one, other| one.name.0.cmp(&other.name.0));
        let failed = self.failed().map(|(name, addr, at)| FailedFields {
            name: bytes(name.as_bytes()),
            addr: bytes(addr.as_bytes()),
            at,
        });
        StateFields {
            alive,
            failed: failed.collect(),
            max_failed: self.failed.max(),
            clocks: self.clocks(),
            coordinate: self.coordinate(),
        }
        .serialize(to)
    }
}

/// Fails if a node is listed twice, or if more nodes have failed than the state keeps.
impl<'de> Deserialize<'de> for State {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let StateFields { alive, failed, max_failed, clocks, coordinate } =
            Deserialize::deserialize(from)?;
        // No caller can pass a seed here. This one comes from addresses in memory, without a system call.
        let seed = foldhash::fast::RandomState::default().hash_one(0);
        let mut state = Self::with_room(max_failed, seed);
        for AliveFields { name, addr } in &alive {
            let (name, addr) = node(name, addr)?;
            state.apply(&Record::Alive { name, addr });
        }
        for FailedFields { name, addr, at } in &failed {
            let (name, addr) = node(name, addr)?;
            state.apply(&Record::Failed { name, addr, at: *at });
        }
        if (state.len(), state.failed_len()) != (alive.len(), failed.len()) {
            return Err(Error::custom(
                "a node is listed twice, or more than `max_failed` have failed",
            ));
        }
        state.clocks = clocks;
        state.extend(coordinate.map(Record::Coordinate));
        Ok(state)
    }
}

fn node<'a, E: Error>(name: &'a Bytes<'_>, addr: &'a Bytes<'_>) -> Result<(Name<'a>, Addr<'a>), E> {
    Ok((Name::new(&name.0).map_err(E::custom)?, Addr::new(&addr.0).map_err(E::custom)?))
}

#[derive(Deserialize)]
#[serde(rename = "Member", bound(deserialize = "'de: 'a"))]
struct MemberFields<'a> {
    name: Name<'a>,
    addr: Addr<'a>,
}

/// Borrows from the input as [`Name`] does, and validates as [`Member::new`] does.
impl<'de: 'a, 'a> Deserialize<'de> for Member<'a> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let MemberFields { name, addr } = Deserialize::deserialize(from)?;
        Self::new(name.as_bytes(), addr.as_bytes()).map_err(Error::custom)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Identity", deny_unknown_fields, bound(deserialize = "'de: 'a"))]
struct IdentityFields<'a> {
    cluster: Option<Bytes<'a>>,
    node: Option<Bytes<'a>>,
}

impl Serialize for Identity {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let cluster = self.cluster().map(|text| Bytes(text.as_bytes().into()));
        let node = self.node().map(|name| Bytes(name.as_bytes().into()));
        IdentityFields { cluster, node }.serialize(to)
    }
}

/// Validates as [`Identity::new`] does.
impl<'de> Deserialize<'de> for Identity {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let IdentityFields { cluster, node } = Deserialize::deserialize(from)?;
        let (cluster, node) = (cluster.map(|text| text.0), node.map(|name| name.0));
        Self::new(cluster.as_deref(), node.as_deref()).map_err(Error::custom)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Health")]
struct HealthFields {
    stale: Option<Cause>,
    warnings: Vec<Warning>,
}

impl Serialize for Health {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        HealthFields { stale: self.stale, warnings: self.warnings().collect() }.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Health {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let HealthFields { stale, warnings } = Deserialize::deserialize(from)?;
        Ok(warnings.into_iter().fold(Self::stale(stale), Self::with))
    }
}

/// For fields that may have a part of a line.
pub(crate) mod optional_text {
    use super::{Box, Deserialize, Deserializer, Serialize, Serializer};

    #[derive(Deserialize)]
    #[serde(transparent)]
    struct Owned(#[serde(with = "snapshot_format::serialization")] Box<[u8]>);

    #[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub(crate) fn serialize<S: Serializer>(
        text: &Option<Box<[u8]>>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        text.as_deref().map(|text| super::Bytes(text.into())).serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Box<[u8]>>, D::Error> {
        Ok(Option::deserialize(from)?.map(|Owned(text)| text))
    }
}
