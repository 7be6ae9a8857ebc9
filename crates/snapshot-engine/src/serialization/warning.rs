//! Serde for [`Warning`]. Binary formats store the index of a variant, so each variant keeps its place.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::Warning;

#[derive(Serialize, Deserialize)]
#[serde(rename = "Warning", rename_all = "kebab-case")]
enum Stored {
    Unlocked,
    /// Up to 0.6.9, a rewrite that failed because the file was a mount point.
    MountTheDirectory,
    CheckOff,
    NoSpace,
    RewriteFailed,
    CallbackPanicked,
    Stalled,
    ClockTooHigh,
}

impl Serialize for Warning {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let stored = match self {
            Self::Unlocked => Stored::Unlocked,
            Self::CheckOff => Stored::CheckOff,
            Self::NoSpace => Stored::NoSpace,
            Self::RewriteFailed => Stored::RewriteFailed,
            Self::CallbackPanicked => Stored::CallbackPanicked,
            Self::Stalled => Stored::Stalled,
            Self::ClockTooHigh => Stored::ClockTooHigh,
        };
        stored.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Warning {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(match Stored::deserialize(from)? {
            Stored::Unlocked => Self::Unlocked,
            Stored::CheckOff => Self::CheckOff,
            Stored::NoSpace => Self::NoSpace,
            Stored::RewriteFailed | Stored::MountTheDirectory => Self::RewriteFailed,
            Stored::CallbackPanicked => Self::CallbackPanicked,
            Stored::Stalled => Self::Stalled,
            Stored::ClockTooHigh => Self::ClockTooHigh,
        })
    }
}
