//! Serde for [`Policy`]. Without [`Policy::fail_missing_after`], it has the form that releases without that field read and
//! write.
//!
//! A text format leaves the field out. A binary format may have neither names nor a count of fields, so it cannot tell
//! whether a further field follows. There the value is stored in a further variant of the first field.

use alloc::string::String;
use core::fmt;
use core::time::Duration;

use serde::de::{EnumAccess, Error, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use snapshot_format::LamportTime;

use crate::{Durability, Identity, Policy};

#[derive(Serialize, Deserialize)]
#[serde(rename = "Policy", expecting = "struct Policy", default, deny_unknown_fields)]
struct Fields<D: From<Durability>> {
    durability: D,
    flush_interval: Duration,
    min_compact_size: u64,
    max_pending: usize,
    rejoin_after_leave: bool,
    max_clock: LamportTime,
    failed_retention: Duration,
    max_failed: usize,
    check_interval: Duration,
    identity: Identity,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "only_in_text")]
    fail_missing_after: Option<Duration>,
}

/// The first field in a binary format. The first three variants are those of [`Durability`].
#[derive(Serialize, Deserialize)]
#[serde(rename = "Durability", rename_all = "kebab-case")]
enum Binary {
    Always,
    Interval(Duration),
    Os,
    FailMissingAfter(Duration, Durability),
}

/// The first field if the deserializer reports a text format.
///
/// Serde reports that for every format inside a tagged enum or a flattened struct, so this reads all variants of
/// [`Binary`]. Its errors name only those of [`Durability`], because users should write no other.
struct MaybeText(Binary);

/// The variants that the errors of [`MaybeText`] name.
const DURABILITIES: &[&str] = &["always", "interval", "os"];

/// The name of a variant of [`Binary`]. Only a field identifier can have a variant for all other names.
#[derive(Deserialize)]
#[serde(field_identifier, rename_all = "kebab-case", expecting = "variant identifier")]
enum Variant {
    Always,
    Interval,
    Os,
    FailMissingAfter,
    Other(UnknownVariant),
}

/// A name that is always refused.
enum UnknownVariant {}

impl Serialize for Policy {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if to.is_human_readable() {
            return Fields::<Durability>::from(self.clone()).serialize(to);
        }
        let mut fields = Fields::<Binary>::from(self.clone());
        if let Some(after) = fields.fail_missing_after.take() {
            fields.durability = Binary::FailMissingAfter(after, self.durability);
        }
        fields.serialize(to)
    }
}

/// A field that is left out has its default, and an unknown field is an error.
impl<'de> Deserialize<'de> for Policy {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        if from.is_human_readable() {
            Fields::<MaybeText>::deserialize(from).map(Fields::into_policy)
        } else {
            Fields::<Binary>::deserialize(from).map(Fields::into_policy)
        }
    }
}

impl<D: From<Durability> + Into<Binary>> Fields<D> {
    fn into_policy(self) -> Policy {
        let (durability, fail_missing_after) = match self.durability.into() {
            Binary::Always => (Durability::Always, None),
            Binary::Interval(interval) => (Durability::Interval(interval), None),
            Binary::Os => (Durability::Os, None),
            Binary::FailMissingAfter(after, durability) => (durability, Some(after)),
        };
        Policy {
            durability,
            flush_interval: self.flush_interval,
            min_compact_size: self.min_compact_size,
            max_pending: self.max_pending,
            rejoin_after_leave: self.rejoin_after_leave,
            max_clock: self.max_clock,
            failed_retention: self.failed_retention,
            max_failed: self.max_failed,
            check_interval: self.check_interval,
            identity: self.identity,
            fail_missing_after: fail_missing_after.or(self.fail_missing_after),
        }
    }
}

impl<D: From<Durability>> From<Policy> for Fields<D> {
    fn from(policy: Policy) -> Self {
        Self {
            durability: policy.durability.into(),
            flush_interval: policy.flush_interval,
            min_compact_size: policy.min_compact_size,
            max_pending: policy.max_pending,
            rejoin_after_leave: policy.rejoin_after_leave,
            max_clock: policy.max_clock,
            failed_retention: policy.failed_retention,
            max_failed: policy.max_failed,
            check_interval: policy.check_interval,
            identity: policy.identity,
            fail_missing_after: policy.fail_missing_after,
        }
    }
}

impl<D: From<Durability>> Default for Fields<D> {
    fn default() -> Self {
        Policy::default().into()
    }
}

impl From<Durability> for Binary {
    fn from(durability: Durability) -> Self {
        match durability {
            Durability::Always => Self::Always,
            Durability::Interval(interval) => Self::Interval(interval),
            Durability::Os => Self::Os,
        }
    }
}

impl From<Durability> for MaybeText {
    fn from(durability: Durability) -> Self {
        Self(durability.into())
    }
}

impl From<MaybeText> for Binary {
    fn from(field: MaybeText) -> Self {
        field.0
    }
}

impl<'de> Deserialize<'de> for MaybeText {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_enum("Durability", DURABILITIES, MaybeTextVisitor).map(Self)
    }
}

struct MaybeTextVisitor;

impl<'de> Visitor<'de> for MaybeTextVisitor {
    type Value = Binary;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("enum Durability")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, from: A) -> Result<Binary, A::Error> {
        let (variant, value) = from.variant()?;
        match variant {
            Variant::Always => value.unit_variant().map(|()| Binary::Always),
            Variant::Interval => value.newtype_variant().map(Binary::Interval),
            Variant::Os => value.unit_variant().map(|()| Binary::Os),
            Variant::FailMissingAfter => {
                let (after, durability) = value.newtype_variant()?;
                Ok(Binary::FailMissingAfter(after, durability))
            }
            Variant::Other(unknown) => match unknown {},
        }
    }
}

impl<'de> Deserialize<'de> for UnknownVariant {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Err(Error::unknown_variant(&String::deserialize(from)?, DURABILITIES))
    }
}

/// Reads a value in a text format. In a binary format it reads a unit, which has no bytes.
fn only_in_text<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    if from.is_human_readable() {
        Option::deserialize(from)
    } else {
        <()>::deserialize(from).map(|()| None)
    }
}
