//! Every mutant, sorted by the test that must fail.
//!
//! `old` is searched in the sources of all crates and must occur there exactly once, in whatever file.
//! It is one or more whole lines; their indentation does not matter.

/// One way to break the protocol.
pub(super) struct Mutant {
    pub(super) name: &'static str,
    /// What the broken protocol does wrong, as a sentence.
    pub(super) about: &'static str,
    /// The arguments of the `cargo test` that must fail.
    pub(super) test: &'static str,
    pub(super) old: &'static str,
    pub(super) new: &'static str,
}

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        name: "damaged-clock-accepted",
        about: "A clock is accepted although the checksum over it does not match.",
        test: "-p snapshot-engine --test it damage::",
        old: "|| (time <= self.policy.max_clock && !matches!(trust, Trust::Damaged(_)))",
        new: "|| time <= self.policy.max_clock",
    },
    Mutant {
        name: "leave-durable-too-early",
        about: "A leave is reported as durable before it is written.",
        test: "-p snapshot-engine --test it events::",
        old: "self.left = true;",
        new: "self.left = true; self.progress.durable = self.progress.accepted;",
    },
    Mutant {
        name: "append-to-stale-log",
        about: "New records are appended to a stale log while its replacement is written.",
        test: "-p snapshot-engine --test it failures::",
        old: "let effect = if stale { None } else { self.log_effect(now) };",
        new: "let effect = self.log_effect(now);",
    },
    Mutant {
        name: "overflow-during-commit-ignored",
        about: "The new file counts as complete although the write buffer overflowed during its commit.",
        test: "-p snapshot-engine --test it failures::",
        old: "self.has_overflowed = true;",
        new: "self.has_overflowed = false;",
    },
    Mutant {
        name: "overflow-during-scan-ignored",
        about: "A rewrite continues although the write buffer overflowed and records for it were dropped.",
        test: "-p snapshot-engine --test it failures::",
        old: "self.owes_one |= self.is_requested;\ntrue",
        new: "false",
    },
    Mutant {
        name: "records-lost-with-failed-rewrite",
        about: "After a failed rewrite, the old log does not get the records that only the new file had.",
        test: "-p snapshot-engine --test it failures::",
        old: "self.pending.put_back(piece, true);",
        new: "drop(piece);",
    },
    Mutant {
        name: "leave-not-synced",
        about: "A leave is written but not synced.",
        test: "-p snapshot-engine --test it flush::",
        old: "self.left = true;\nself.request_sync();",
        new: "self.left = true;",
    },
    Mutant {
        name: "no-flush-interval",
        about: "Records stay in memory until the write buffer is full or a sync is requested.",
        test: "-p snapshot-engine --test it flush::",
        old: "self.flush_at.get_or_insert(now.instant + wait);",
        new: "let _ = wait;",
    },
    Mutant {
        name: "seal-before-its-records",
        about: "The seal of a batch is written before the records that it covers.",
        test: "-p snapshot-engine --test it flush::",
        old: "sealer.seal(at).encode(&mut batch);\nbatch",
        new: "let mut sealed = Vec::new();
              sealer.seal(at).encode(&mut sealed);
              sealed.append(&mut batch);
              sealed",
    },
    Mutant {
        name: "sync-covers-buffered-records",
        about: "A sync reports records as durable that are still in the write buffer.",
        test: "-p snapshot-engine --test it flush::",
        old: "return Some((Effect::Sync(LogFile::Log), Some(self.progress.written)));",
        new: "return Some((Effect::Sync(LogFile::Log), Some(self.progress.accepted)));",
    },
    Mutant {
        name: "nodes-moved-during-scan",
        about: "Nodes are moved in memory while a rewrite still has to read them at their old place.",
        test: "-p snapshot-engine --test it rewrite::",
        old: "if self.scan.chunks.binary_search_by(|awaited| number.cmp(awaited)).is_err() {",
        new: "if true {",
    },
    Mutant {
        name: "records-before-older-slice",
        about: "The new file gets new records before a slice of nodes that was read earlier.",
        test: "-p snapshot-engine --test it rewrite::",
        old: "if self.rewrite.is_in_slice() {",
        new: "if self.rewrite.is_in_slice() && self.pending.bytes() == 0 {",
    },
    Mutant {
        name: "records-missing-from-new-file",
        about: "Records that arrive during a rewrite are written to the old log only.",
        test: "-p snapshot-engine --test it rewrite::",
        old: "self.queue.push_back(piece);",
        new: "drop(piece);",
    },
    Mutant {
        name: "incarnation-returned-after-failure",
        about: "An incarnation is returned although its file could not be replaced.",
        test: "-p snapshot-io --test it explorer::incarnations::",
        old: "replaced.map(drop)",
        new: "Ok(())",
    },
    Mutant {
        name: "failed-directory-sync-not-shared",
        about: "The log trusts its rename although the failed sync for an incarnation may have lost it.",
        test: "-p snapshot-io --test it explorer::incarnations::",
        old: "self.shared.has_failed |= replaced.is_err();",
        new: "self.shared.has_failed = false;",
    },
    Mutant {
        name: "directory-not-synced-on-open",
        about: "Opening a file does not make its name durable, which a crash during a rewrite may have left undone.",
        test: "-p snapshot-io --test it explorer::workloads::life",
        old: "if storage.sync_dir(parent(&path)).is_err() {",
        new: "if false {",
    },
    Mutant {
        name: "partial-file-kept-on-full-disk",
        about: "The unfinished new file keeps its space after the disk was full.",
        test: "-p snapshot-io --test faults",
        old: "match self.storage.remove(&self.next_path) {",
        new: "match Ok::<(), io::Error>(()) {",
    },
    Mutant {
        name: "dropped-event-durable",
        about: "An event that comes during a close gets a position that is reached.",
        test: "-p snapshot-io --test system dropped::",
        old: "Some(Dropped::Closed.into())",
        new: "Some(self.engine.progress().accepted)",
    },
    Mutant {
        name: "sync-without-the-file",
        about: "A sync or a close succeeds without a comparison of the path.",
        test: "-p snapshot-io --test system foreign::",
        old: "Self::AtPath { synced: engine.request_sync(), checks: engine.request_check() }",
        new: "Self::AtPath { synced: engine.request_sync(), checks: 0 }",
    },
    Mutant {
        name: "durable-in-a-deleted-file",
        about: "A sync makes records durable although their file was deleted after the write.",
        test: "-p snapshot-io --test system foreign::",
        old: "Ok(()) if self.is_gone_after(effect) => (Outcome::Gone, None),",
        new: "Ok(()) if self.is_gone_after(effect) => (Outcome::Done, None),",
    },
    Mutant {
        name: "rewrite-despite-another-lock",
        about: "A snapshotter that could not lock replaces the log of one that has locked it since.",
        test: "-p snapshot-io --test system read_only::",
        old: "return refuse(\"another snapshotter holds the lock; stop one of the two\");",
        new: "return Ok(());",
    },
    Mutant {
        name: "newer-log-replaced",
        about: "A snapshotter that gets its lock late writes its old state over the records of another one.",
        test: "-p snapshot-io --test system read_only::",
        old: "self.last_writer = LastWriter::Unknown;",
        new: "self.last_writer = LastWriter::This;",
    },
    Mutant {
        name: "wait-without-the-clock",
        about: "A wait for a member event succeeds before the clock is read.",
        test: "-p snapshot-io --test system slow_sources::",
        old: "self.next_event.get_or_insert(position);",
        new: "let _ = position;",
    },
    Mutant {
        name: "close-before-the-sources",
        about: "A close or a leave returns before the sources are read, so the host may have dropped its engine by then.",
        test: "-p snapshot-io --test system slow_sources::",
        old: "let Some(hold) = hold else { return };\nlet mut inner = self.lock();",
        new: "let Some(hold) = hold.filter(|_| false) else { return }; let mut inner = self.lock();",
    },
    Mutant {
        name: "replaced-without-its-copy",
        about: "A file with unknown text is replaced although the disk has refused its copy.",
        test: "-p snapshot-io --test it kept::",
        old: "lacks_copy = kept.add(options.file_mode).is_err();",
        new: "lacks_copy = kept.add(options.file_mode).is_err() && false;",
    },
    Mutant {
        name: "own-file-adopted",
        about: "A leftover file in our own format is adopted as a complete compaction of Serf.",
        test: "-p snapshot-io --test it serfs_faults::",
        old: "_ if is_ours => Self::Incomplete,",
        new: "_ if is_ours && false => Self::Incomplete,",
    },
    Mutant {
        name: "unsealed-file-continued",
        about: "A file that does not end with a seal is appended to, so that the next seal covers unchecked bytes.",
        test: "-p snapshot-io --test it serfs_faults::",
        old: "if report.is_wholly_sealed() { Self::Sealed { bytes } } else { Self::Unsealed { bytes } }",
        new: "Self::Sealed { bytes }",
    },
    Mutant {
        name: "every-join-after-a-leave-written",
        about: "After an ignored leave, each repeated join is written, so a host that polls grows its file.",
        test: "-p snapshot-io --test it returns::",
        old: "if self.state.apply(&record) || is_first {",
        new: "if self.state.apply(&record) || is_first || self.not_rejoined.is_some() {",
    },
    Mutant {
        name: "close-retried-without-the-lock",
        about: "A close rewrites the log after an earlier failure, although it lacks the lock.",
        test: "-p snapshot-io --test system close_attempts::",
        old: "self.is_locked() && self.last_writer == LastWriter::This",
        new: "self.last_writer == LastWriter::This",
    },
    Mutant {
        name: "close-retried-after-another-writer",
        about: "A close rewrites the log after an earlier failure, although another snapshotter may have written it.",
        test: "-p snapshot-io --test system close_attempts::",
        old: "self.is_locked() && self.last_writer == LastWriter::This",
        new: "self.is_locked()",
    },
    Mutant {
        name: "close-without-back-off",
        about: "A close requests a sync in each turn, and so rewrites the log without a pause.",
        test: "-p snapshot-io --test system close_attempts::",
        old: "let mut effect = inner.engine.poll_effect(now);",
        new: "if let Phase::Closing(_) = inner.phase { inner.engine.request_sync(); }\nlet mut effect = inner.engine.poll_effect(now);",
    },
];
