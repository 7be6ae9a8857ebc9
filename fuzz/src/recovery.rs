//! Properties of the parsers of cluster-recovery.

use std::path::Path;

use cluster_recovery::Log;
use cluster_recovery::read::{self, RaftError, Settings, SettingsError};
use snapshot_model::crc32c;

/// The bytes of a BoltDB header that its checksum covers. The checksum follows them.
const BOLT_HEADER: std::ops::Range<usize> = 16..72;
/// The size of the header of a segment.
const SEGMENT_HEADER_BYTES: usize = 32;

/// Checks that any `raft.db` gives a consistent log or is refused.
///
/// The input is the file. It is also read with a right checksum in its first header, which a fuzzer cannot guess.
///
/// # Panics
/// If the property is violated.
pub fn raft_db(input: &[u8]) {
    check(read::raft_db_bytes(input));
    let mut file = input.to_vec();
    if let Some(sum) = file.get_mut(BOLT_HEADER.end..BOLT_HEADER.end + 8) {
        let fnv = |sum: u64, &byte| (sum ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3);
        sum.copy_from_slice(
            &input[BOLT_HEADER].iter().fold(0xCBF2_9CE4_8422_2325, fnv).to_le_bytes(),
        );
        check(read::raft_db_bytes(&file));
    }
}

/// Checks that any write-ahead log gives a consistent log or is refused.
///
/// The first line of the input is the JSON list of segments, and the rest is the file of each.
/// It is also read with right checksums in its commit frames, which a fuzzer cannot guess.
///
/// # Panics
/// If the property is violated.
pub fn raft_wal(input: &[u8]) {
    let mut parts = input.splitn(2, |&byte| byte == b'\n');
    let (list, mut file) =
        (parts.next().unwrap_or_default(), parts.next().unwrap_or_default().to_vec());
    check(read::wal_bytes(list, &file));
    let (mut batch, mut at) = (0, SEGMENT_HEADER_BYTES);
    while let Some(&[kind, _, _, _, a, b, c, d]) = file.get(at..).and_then(<[u8]>::first_chunk) {
        if kind == 3 {
            let sum = crc32c(&file[batch..at]);
            file[at + 4..at + 8].copy_from_slice(&sum.to_le_bytes());
            batch = at + 8;
        } else {
            at += file.len().min(u32::from_le_bytes([a, b, c, d]) as usize).next_multiple_of(8);
        }
        at += 8;
    }
    check(read::wal_bytes(list, &file));
}

/// Checks that any configuration is read or refused at one of its lines, and that any string can be written in it.
///
/// The input is the file.
///
/// # Panics
/// If the property is violated.
pub fn settings(input: &[u8]) {
    let parse = |bytes: &[u8]| {
        let mut settings = Settings::default();
        settings.add(Path::new("agent.hcl"), bytes).map(|()| settings)
    };
    if let Err(SettingsError::Invalid { line, .. }) = parse(input) {
        assert!((1..=input.split(|&byte| byte == b'\n').count()).contains(&line));
    }
    // The escaped text stays within the limit for a file.
    let text = String::from_utf8_lossy(&input[..input.len().min(1 << 16)]);
    let json = serde_json::json!({ "a": [{ "b": text }] }).to_string();
    assert_eq!(parse(json.as_bytes()).expect("it is JSON").text("a.b"), Some(&*text));
}

fn check(result: Result<Option<Log>, RaftError>) {
    let log = match result {
        Ok(Some(log)) => log,
        Err(error @ RaftError::Io { .. }) => panic!("memory can always be read: {error}"),
        _ => return,
    };
    assert!(log.last.term <= log.current_term);
    assert!(log.terms.is_sorted_by(|a, b| a.term < b.term && a.index < b.index));
    assert_eq!(log.terms.last().map(|first| first.term), Some(log.last.term));
    assert!((1..=16).contains(&log.configurations.len()) && log.terms.len() <= 64);
    assert!(log.configurations.is_sorted_by(|a, b| a.at.index > b.at.index));
    assert!(log.configurations.iter().all(|c| c.at <= log.last && c.servers.is_sorted()));
    assert!(log.blocks.iter().any(|block| block.last == log.last));
    for block in &log.blocks {
        let len = block.last.index - block.first + 1;
        assert!(len.is_power_of_two() && block.last.index.is_multiple_of(len));
        assert!(block.last <= log.last && (log.last.index - block.last.index) / len < 2);
    }
}
