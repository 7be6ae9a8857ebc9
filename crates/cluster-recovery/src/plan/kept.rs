//! The facts of servers as they are with only one of their snapshots, and the changes that lead there.

use std::collections::BTreeMap;

use crate::details::{RaftDetails, Reading};
use crate::facts::{Facts, Raft};
use crate::log::Position;

const NO_LOG: &str = "its terms have begun again, and its log continues no snapshot that stays";

/// The decision about servers whose terms have begun again. A second draft judges their facts after it.
pub(super) struct Lowering {
    /// The servers that change, by number.
    pub(super) kept: BTreeMap<usize, Kept>,
    pub(super) cause: String,
    /// What the operator has given up.
    pub(super) warning: Option<String>,
}

/// What a server keeps of its `raft`.
pub(super) struct Kept {
    pub(super) facts: Facts,
    /// The folders of the snapshots that move away.
    pub(super) moved: Vec<String>,
    /// The folder of the snapshot whose term is lowered, and its new folder.
    pub(super) lowered: Option<(String, String)>,
}

impl Kept {
    /// Keeps neither the log nor a snapshot, so that a later stage moves the whole `raft` away.
    pub(super) fn nothing(facts: &Facts) -> Self {
        let old = &facts.details.raft;
        let details =
            RaftDetails { store: old.store, ballot: old.ballot.clone(), ..RaftDetails::default() };
        let kept = Self::with(facts, details);
        if matches!(facts.raft, Raft::Damaged(_)) { kept } else { kept.without_log() }
    }

    /// Keeps the log and the snapshot of one reading.
    pub(super) fn only(facts: &Facts, reading: &Reading) -> Self {
        let mut kept = Self::with(facts, reading.details.clone());
        let all = facts.details.raft.restart.iter().flat_map(|restart| &restart.readings);
        let others = all.filter(|other| other.folder != reading.folder);
        kept.moved = others.filter_map(|other| other.folder.clone()).collect();
        match &reading.log {
            Some(log) => kept.facts.raft = Raft::Log(log.clone()),
            None => kept = kept.without_log(),
        }
        kept
    }

    /// Gives up the entries.
    pub(super) fn without_log(mut self) -> Self {
        self.facts.raft = Raft::Damaged(NO_LOG.to_owned());
        self.facts.details.raft.has_deposed_tail = false;
        self
    }

    /// Gives the snapshot the lowest term.
    pub(super) fn lowered(mut self) -> Self {
        let details = &mut self.facts.details.raft;
        let Some(snapshot) = details.snapshot.as_mut().filter(|it| !it.at.is_lowered()) else {
            return self;
        };
        let (old, new) = (snapshot.at, Position { term: Position::FIRST_TERM, ..snapshot.at });
        // The name ends with the time at which the snapshot was made.
        let time = snapshot.folder.rsplit(['-', '/']).next().unwrap_or_default();
        let folder = format!("raft/snapshots/{}-{}-{time}", new.term, new.index);
        self.lowered = Some((std::mem::replace(&mut snapshot.folder, folder.clone()), folder));
        snapshot.at = new;
        (details.has_low_term, details.before_low_term) = (false, None);
        if let Raft::Log(log) = &mut self.facts.raft {
            let lists = log.configurations.iter_mut().map(|list| &mut list.at);
            let ends = lists.chain([&mut log.last]).chain(&mut log.snapshot);
            ends.filter(|end| **end == old).for_each(|end| *end = new);
        }
        self
    }

    fn with(facts: &Facts, mut details: RaftDetails) -> Self {
        let mut facts = facts.clone();
        (details.emptied, details.oversized) =
            (facts.details.raft.emptied.take(), facts.details.raft.oversized.take());
        facts.details.raft = details;
        Self { facts, moved: Vec::new(), lowered: None }
    }
}
