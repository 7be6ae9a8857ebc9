//! A record belongs to one life of one machine.

use snapshot_format::UnixMillis;

use crate::{Node, Record};

/// What the host has found in the data directory of the agent, see [`Guard::handle_files`](crate::Guard::handle_files).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Files {
    /// The snapshot has a leave, or names another node.
    Kept {
        /// When an operator may last have replaced the snapshot or the Raft log, or applied a `peers.json`.
        since: UnixMillis,
    },
    /// The snapshot is new: it names only the agent itself.
    SnapshotLost,
    /// The files cannot be read.
    Unreadable,
}

/// When the machine last changed in a way that an ordinary restart does not cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_field_names, reason = "the suffix says that each is a time")]
pub(crate) struct Life {
    /// When the record was begun, or the snapshot of the agent was lost.
    pub(crate) files_since: UnixMillis,
    /// When the agent got another address.
    pub(crate) address_since: UnixMillis,
    /// When the agent was found to have applied entries that the leader of the other servers lacks.
    pub(crate) ahead_since: UnixMillis,
    /// When the log of the agent could not be compared with that of the leader of the other servers.
    pub(crate) index_unknown_since: UnixMillis,
}

impl Record {
    /// Returns a record with these nodes, which come from the files of the agent and not from its lists.
    ///
    /// Until the agent lists them, they do not justify the return of a server that was removed.
    #[must_use]
    pub fn with_inferred_nodes(
        &self,
        own: &[u8],
        nodes: impl IntoIterator<Item = Node>,
        now: UnixMillis,
    ) -> Self {
        let mut record = Self { life: self.life, ..Self::new(Some(own), nodes) };
        record.note_new_files(now);
        record
    }

    /// Notes that the files of the machine are new. Returns whether that changes the record.
    pub(crate) fn note_new_files(&mut self, now: UnixMillis) -> bool {
        let since = self.after_all_seen(self.life.files_since, now);
        since.inspect(|since| self.life.files_since = *since).is_some()
    }

    /// Notes that the agent has another address. Returns whether that changes the record.
    pub(super) fn note_new_address(&mut self, now: UnixMillis) -> bool {
        let since = self.after_all_seen(self.life.address_since, now);
        since.inspect(|since| self.life.address_since = *since).is_some()
    }

    /// Notes that the agent also runs elsewhere, so that its files may have been copied when its address changed.
    ///
    /// Returns whether that changes the record.
    pub(crate) fn note_twin(&mut self) -> bool {
        let since = self.life.files_since.max(self.life.address_since);
        core::mem::replace(&mut self.life.files_since, since) != since
    }

    /// Notes that the agent has entries that the leader lacks. Returns whether that changes the record.
    pub(crate) fn note_ahead(&mut self) -> bool {
        let since = self.after_all_seen(self.life.ahead_since, UnixMillis(0));
        since.inspect(|since| self.life.ahead_since = *since).is_some()
    }

    /// Notes that the agent may have entries that the leader lacks. Returns whether that changes the record.
    pub(crate) fn note_index_unknown(&mut self) -> bool {
        let since = self.after_all_seen(self.life.index_unknown_since, UnixMillis(0));
        since.inspect(|since| self.life.index_unknown_since = *since).is_some()
    }

    /// Returns whether the agent was ever found to have entries that the leader lacked.
    pub(crate) const fn was_ahead(&self) -> bool {
        self.life.ahead_since.0 > 0
    }

    /// Returns a time after which no other node was seen, or `None` if `since` is one. The clock may have gone back.
    fn after_all_seen(&self, since: UnixMillis, now: UnixMillis) -> Option<UnixMillis> {
        let others = self.nodes().filter(|node| self.own() != Some(&node.name));
        let last = others.map(|node| node.last_seen).max().filter(|last| *last >= since)?;
        Some(now.max(UnixMillis(last.0.saturating_add(1))))
    }
}
