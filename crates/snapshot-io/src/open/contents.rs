//! Reads the file that `open` finds, and decides whether a rewrite would drop text that it does not understand.

use std::io;

use snapshot_engine::{FindingKind, Mode, Policy, Replay, Report, State};
use snapshot_format::{KEYWORDS, Line, Problem, Record, Seal, Trust};

use crate::disk::is_distinctive;
use crate::open::size_limit::read_within;
use crate::storage::StorageFile;
use crate::{SizeLimit, time};

/// What a file has.
#[derive(Debug)]
pub(crate) struct Contents {
    pub(crate) state: State,
    pub(crate) report: Report,
    pub(crate) last_seal: Option<Seal>,
    /// Whether the file has comments or invalid lines that we may not have written. It may be another document, of
    /// which a line looks like a record.
    pub(crate) has_unknown_text: bool,
}

impl Contents {
    pub(crate) fn read(
        file: Box<dyn StorageFile>,
        policy: &Policy,
        limit: SizeLimit,
    ) -> io::Result<Self> {
        let mut replay = Replay::new(Mode::Hardened, policy, time::seed());
        let (mut has_comment, mut last_seal) = (false, None);
        let decoder = read_within(file, limit, |block| {
            let seal = if let Trust::Sealed(seal) = block.trust { Some(seal) } else { None };
            last_seal = seal.filter(|seal| is_distinctive(*seal)).or(last_seal);
            replay.watch_block(block, &mut |_, line| {
                has_comment |= seal.is_none() && matches!(line.record(), Ok(Record::Comment(_)));
            });
            replay.state().held_nodes()
        })?;
        let (state, report) = replay.finish(decoder.torn());
        // Only records before it show that the last line is torn, and not text without a final newline.
        let has_records = report.records > 0 || report.is_sealed();
        let has_unknown_end =
            decoder.torn().is_some_and(|end| !has_records || !is_torn_record(&end));
        let has_unknown_text = has_comment || has_unknown_end || has_invalid_line(&report);
        Ok(Self { state, report, last_seal, has_unknown_text })
    }
}

/// Returns whether a complete line has a finding, in a file that is rewritten for it.
fn has_invalid_line(report: &Report) -> bool {
    use FindingKind::{ForeignCluster, OtherNode};
    let of_identity =
        report.findings.iter().filter(|it| matches!(it.kind, OtherNode | ForeignCluster));
    let harmless = of_identity.count() as u64 + u64::from(report.ends_in_zeros);
    report.findings_total > harmless && !report.is_wholly_sealed()
}

/// Returns whether a crash can leave this end: the start of a record, and perhaps the zeros of lost blocks.
fn is_torn_record(end: &Line<'_>) -> bool {
    let zeros = end.bytes.iter().rev().take_while(|byte| **byte == 0).count();
    let text = &end.bytes[..end.bytes.len() - zeros];
    let is_start = match Record::parse(text) {
        _ if KEYWORDS.iter().any(|keyword| keyword.starts_with(text)) => true,
        Ok(record) => !matches!(record, Record::Comment(_)),
        Err(error) => {
            error.problem == Problem::MissingAddress || text.starts_with(b"coordinate: {")
        }
    };
    // Of a line that is too long, only the first bytes are here.
    is_start && end.len == end.bytes.len() as u64
}
