//! The rules by which a file is read.

use snapshot_engine::{LamportTime, Mode, Policy};

/// Both settings of an agent's `rejoin_after_leave`: without it, and with it.
///
/// A file does not show which one its agent has. After a `leave` line they recover different nodes, so whatever edits
/// a file must consider both.
pub const REJOIN_SETTINGS: [bool; 2] = [false, true];

/// The highest time that an agent can reach if it counts its events: nine years of a million events a second.
const MAX_COUNTED: LamportTime = LamportTime(1 << 48);

/// The rules by which a file is read.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rules {
    pub reader: Reader,
    /// The agent's setting, if the user has given it.
    pub rejoin_after_leave: Option<bool>,
}

/// The agent whose rules apply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reader {
    /// An agent that uses snapshot-io.
    #[default]
    Ours,
    Serf,
    Consul,
    Nomad,
}

impl Rules {
    pub const fn new(reader: Reader, rejoin_after_leave: bool) -> Self {
        Self { reader, rejoin_after_leave: Some(rejoin_after_leave) }
    }

    pub fn rejoins(self) -> bool {
        self.rejoin_after_leave.unwrap_or(false)
    }

    pub fn policy(self) -> Policy {
        policy(self.rejoins())
    }
}

impl Reader {
    pub fn mode(self) -> Mode {
        match self {
            Self::Ours => Mode::Hardened,
            Self::Serf | Self::Consul | Self::Nomad => Mode::Serf,
        }
    }

    /// Returns the highest time that is not poisoned. A program that embeds a library may use the date as its clock.
    pub fn max_clock(self) -> LamportTime {
        match self {
            Self::Ours | Self::Serf => Policy::default().max_clock,
            Self::Consul | Self::Nomad => MAX_COUNTED,
        }
    }

    /// Returns the name on the command line and in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ours => "ours",
            Self::Serf => "serf",
            Self::Consul => "consul",
            Self::Nomad => "nomad",
        }
    }
}

/// Returns the default policy with this setting of `rejoin_after_leave`.
pub fn policy(rejoin_after_leave: bool) -> Policy {
    let mut policy = Policy::default();
    policy.rejoin_after_leave = rejoin_after_leave;
    policy
}
