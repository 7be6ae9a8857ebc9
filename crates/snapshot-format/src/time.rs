//! The two kinds of time in a snapshot.

use core::fmt;
use core::num::ParseIntError;
use core::str::FromStr;

/// A Lamport time: a counter that every message of the cluster advances.
///
/// A snapshot has the highest time that its owner has *seen*: a clock at `t` is written as `t - 1`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(transparent))]
pub struct LamportTime(pub u64);

/// Wall clock time in milliseconds since 1970-01-01T00:00:00Z.
///
/// It is shown to people and orders failures. Recovery does not depend on it, since system clocks may jump.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(transparent))]
pub struct UnixMillis(pub u64);

macro_rules! number {
    ($type:ident) => {
        impl From<u64> for $type {
            fn from(time: u64) -> Self {
                Self(time)
            }
        }

        impl From<$type> for u64 {
            fn from(time: $type) -> Self {
                time.0
            }
        }

        impl FromStr for $type {
            type Err = ParseIntError;

            fn from_str(digits: &str) -> Result<Self, ParseIntError> {
                digits.parse().map(Self)
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number!(LamportTime);
number!(UnixMillis);
