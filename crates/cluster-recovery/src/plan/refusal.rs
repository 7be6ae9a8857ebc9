//! Why there is no plan, and which answer of the operator would lead on.

use std::fmt;

use crate::log::{Position, Store};

/// Why there is no safe plan.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refusal {
    /// The question that only the operator can answer. Without one, the way on is a step by hand.
    pub question: Option<Question>,
    /// The fault and the way on, for people. It quotes names from files, so escape it for a terminal.
    pub text: String,
}

/// The first open question of a plan, with its possible answers. An answer can raise another question.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Question {
    /// Are these servers gone for good? Each is a word for [`Circumstances::lost`](crate::Circumstances::lost).
    Losses(Vec<String>),
    /// Which history counts? The logs may have forked.
    Side(Vec<Side>),
    /// At which of the places that the files show will the agents start?
    Moves(Vec<MoveAnswer>),
    /// Have the agents made the moves of a map in which a new address is also an old one?
    ///
    /// The moves of each answer take the place of those entries. Only the caller sees all entries, and so asks this.
    ChainedMap(Vec<MoveAnswer>),
    /// Where will these servers start? No file shows it.
    ///
    /// Each has its number, and the old host for its move: its node id, or else its host in Raft.
    Addresses(Vec<(usize, String)>),
    /// Where will these servers start? Their machines cannot use the planned addresses.
    ///
    /// The entries are those of [`Addresses`](Self::Addresses). Only the caller sees the machines, and so asks this.
    UnusableAddresses(Vec<(usize, String)>),
    /// May the plan have the opposite value of [`Choices::any_order`](crate::Choices::any_order)?
    OtherStart,
    /// May the cluster go back to an entry, and lose all later writes?
    BackTo {
        /// The newest snapshot, or the newest log if a damaged header has shortened it.
        fallback: Box<Fallback>,
        /// The choice against that snapshot, if the servers have taken other writes since their terms began again.
        give_up: Option<GiveUp>,
    },
    /// Were the facts collected after their servers last ran? Only the caller knows their age, and so asks this.
    NewFacts {
        /// The entry for the answer yes, if their times say no. Otherwise that answer is the choice of any order.
        back_to: Option<u64>,
    },
    /// Is the newest log gone? Then the agents with these numbers need an undo, because a recovery has kept their logs.
    KeptLogs(Vec<usize>),
}

/// Moves that would end a refusal, and the case in which they are right.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MoveAnswer {
    /// A sentence for people, which names the addresses. It quotes names from files, so escape it for a terminal.
    pub condition: String,
    /// The old and new hosts. An old one may be a node id or a name; see [`Circumstances::moved`](crate::Circumstances::moved).
    pub moves: Vec<(String, String)>,
}

/// One of two histories, and the arguments that choose it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Side {
    /// The numbers of the agents whose data stays.
    pub keep: Vec<usize>,
    /// The words to add to [`Circumstances::lost`](crate::Circumstances::lost).
    pub lost: Vec<String>,
    /// The index for [`Plan::back_to`](crate::Plan::back_to), if one is needed.
    pub back_to: Option<u64>,
}

/// A snapshot of Raft to which a cluster can go back.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Fallback {
    /// The number of an agent that has it.
    pub agent: usize,
    /// Its folder; see [`Facts::path`](crate::Facts::path).
    pub folder: String,
    /// Its last entry, whose index [`Plan::back_to`](crate::Plan::back_to) takes.
    pub at: Position,
    /// The Unix time, in seconds, at which it was made.
    pub time: Option<u64>,
    /// The format of the damaged log. Nomad's `raft/wal` cannot be replaced.
    pub store: Store,
}

/// Snapshots whose writes the operator can give up, to keep those since the terms began again.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GiveUp {
    /// A sentence for people, which names the writes. It quotes names from files, so escape it for a terminal.
    pub condition: String,
    /// The value for [`Choices::give_up_snapshot`](crate::Choices::give_up_snapshot).
    pub index: u64,
}

impl Refusal {
    /// Returns a refusal without a question.
    pub fn new(text: impl Into<String>) -> Self {
        Self { question: None, text: text.into() }
    }

    /// Adds the question whose answer would lead on.
    #[must_use]
    pub fn asking(self, question: Question) -> Self {
        Self { question: Some(question), ..self }
    }
}

impl MoveAnswer {
    /// Returns an answer to a question that the caller asks.
    #[must_use]
    pub const fn new(condition: String, moves: Vec<(String, String)>) -> Self {
        Self { condition, moves }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
