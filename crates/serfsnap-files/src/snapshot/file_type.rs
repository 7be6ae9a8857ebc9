//! Recognises files that are not snapshots by their first bytes.

use std::io::Read;
use std::path::Path;

use snapshot_format::Record;
use snapshot_io::tools::FromUtf16;

use crate::layout;
use crate::lists::encoding::SAVE_AS_UTF_8;
use crate::snapshot::serf_crate;

/// The number of bytes that are checked.
pub(crate) const HEAD: usize = 512;

/// Returns the type of a file that is not a snapshot, and what to do next, to complete the sentence "this is …".
pub fn recognise(head: &[u8]) -> Option<&'static str> {
    let known = AT_START.iter().find(|(magic, _)| head.starts_with(magic));
    let known = known.map(|(_, what)| *what).or_else(|| other_compression(head));
    known.or_else(|| BY_SHAPE.iter().find(|(is, _)| is(head)).map(|(_, what)| *what))
}

/// Returns a compression that serfsnap does not unpack, as [`recognise`] does.
pub(crate) fn other_compression(head: &[u8]) -> Option<&'static str> {
    match head {
        [0x28, 0xb5, 0x2f, 0xfd, ..] => {
            Some("zstd data; unpack it first: zstdcat FILE | serfsnap …")
        }
        [0x04, 0x22, 0x4d, 0x18, ..] => Some("lz4 data; unpack it first: lz4cat FILE | serfsnap …"),
        _ if head.starts_with(b"\xfd7zXZ\0") => {
            Some("xz data; unpack it first: xzcat FILE | serfsnap …")
        }
        _ if head.starts_with(b"7z\xbc\xaf\x27\x1c") => Some("a 7z archive; unpack it first"),
        _ => is_bzip2(head).then_some("bzip2 data; unpack it first: bzcat FILE | serfsnap …"),
    }
}

/// Returns whether a file among others is probably a snapshot: it begins with records, or its name says so.
pub(crate) fn may_be_snapshot(path: &Path, head: &[u8]) -> bool {
    if recognise(head).is_some_and(|what| ![UTF_16, UNMARKED_UTF_16, UTF_32].contains(&what)) {
        return false;
    }
    let name = path.as_os_str().as_encoded_bytes();
    let mut text = Vec::new();
    let is_text = FromUtf16::new(head).read_to_end(&mut text).is_ok();
    let is_record = |line: &[u8]| {
        Record::parse(line.trim_ascii()).is_ok_and(|record| !matches!(record, Record::Comment(_)))
    };
    name.ends_with(b"snap")
        || name.ends_with(b"snapshot")
        || (is_text && text.split(|&byte| byte == b'\n').any(is_record))
}

/// Returns whether a text begins with a mark of UTF-32, even after [`FromUtf16`] has taken it for one of UTF-16.
pub(crate) fn is_utf32(head: &[u8]) -> bool {
    [b"\xff\xfe\0\0", b"\0\0\xfe\xff", b"\xef\xbb\xbf\0"].iter().any(|mark| head.starts_with(*mark))
}

/// Returns whether these bytes begin a tar archive, even if its first header is cut off or damaged.
pub(crate) fn begins_like_tar(head: &[u8]) -> bool {
    let Some((name, mode)) = head.get(..100).zip(head.get(100..108)) else { return false };
    let is_name = name[0] != 0 && !name.contains(&b'\n');
    let is_mode = mode[..6].iter().all(|byte| (b'0'..=b'7').contains(byte)) && mode[7] == 0;
    (is_name && is_mode) || is_tar(head)
}

/// Refuses a file whose first bytes show that it is not text, such as a compressed one, or has another encoding.
pub(crate) fn refuse_in_text(head: &[u8]) -> Result<(), String> {
    let encoding = match head {
        _ if is_utf32(head) => Some("UTF-32"),
        [1..=0x7f, 0, ..] | [0, 1..=0x7f, ..] => Some("UTF-16 without a byte-order mark"),
        _ => None,
    };
    if let Some(encoding) = encoding {
        return Err(format!("this is {encoding}; {SAVE_AS_UTF_8}"));
    }
    let known = AT_START.iter().find(|(magic, _)| head.starts_with(magic));
    let what = known.map(|(_, what)| *what).or_else(|| other_compression(head));
    let what = what.and_then(|what| what.split(['(', ';']).next());
    what.map_or(Ok(()), |what| Err(format!("this is {}, not text", what.trim_end())))
}

/// Magic numbers at the beginning of a file.
const AT_START: [(&[u8], &str); 17] = [
    (
        b"\x1f\x8b",
        "gzip data; unpack it first, because agents cannot read it and serfsnap does not edit, follow or import it; if it \
         comes from `consul snapshot save` or `nomad operator snapshot save`, it is a Raft archive without members: use \
         serf/local.snapshot in the agent's data directory",
    ),
    (
        b"PK\x03\x04",
        "a zip archive; unpack it first, because serfsnap does not edit, follow or import the files in it",
    ),
    (b"PK\x05\x06", "an empty zip archive"),
    (
        b"\x0d\x6b\xeb\x58",
        "a part of a Raft log, such as raft/wal/*.wal of Consul; use serf/local.snapshot in the agent's data directory",
    ),
    (b"SQLite format 3\0", "an SQLite database"),
    (b"LPKSHHRH", "a systemd journal; read it with journalctl --file FILE"),
    (b"\x7fELF", "a program (ELF)"),
    (b"\xcf\xfa\xed\xfe", "a program (Mach-O)"),
    (b"MZ\x90\0", "a program (Windows)"),
    (b"!<arch>\n", "a Debian package or another ar archive"),
    (b"\xed\xab\xee\xdb", "an RPM package"),
    (b"-----BEGIN ", "a certificate or a key (PEM)"),
    (b"<?xml", "an XML document"),
    (b"%PDF-", "a PDF document"),
    (b"\x89PNG\r\n", "a PNG image"),
    (b"GIF8", "a GIF image"),
    (b"\xff\xd8\xff", "a JPEG image"),
];

const UTF_16: &str = "UTF-16 text, as Notepad and PowerShell save it, which agents cannot read; convert it with `serfsnap repair`";

const UTF_32: &str = "UTF-32; save the file as UTF-8";

pub const UNMARKED_UTF_16: &str =
    "UTF-16 text without a byte-order mark, which agents cannot read; save the file as UTF-8";

pub(crate) const RAFT_ARCHIVE: &str = "a Raft archive of `consul snapshot save` or `nomad operator snapshot save`, which has no members; use serf/local.snapshot in the agent's data directory";

pub(crate) const HTML: &str = "an HTML page, probably an error or a login page instead of the file; look at it in a browser, then fetch the file again";

type Shape = fn(&[u8]) -> bool;

/// File types that are recognised by more than a magic number.
const BY_SHAPE: [(Shape, &str); 10] = [
    (is_utf32, UTF_32),
    (is_utf16, UTF_16),
    (is_unmarked_utf16, UNMARKED_UTF_16),
    (is_html, HTML),
    (
        has_only_returns,
        "text with carriage returns instead of newlines, which agents cannot read; convert it first: tr '\\r' '\\n' \
         < FILE",
    ),
    (
        is_bolt,
        "a BoltDB database, such as raft.db of Consul and Nomad; use serf/local.snapshot in the agent's data directory",
    ),
    (
        is_raft_archive,
        "an unpacked Raft archive of `consul snapshot save` or `nomad operator snapshot save`, which has no members; \
         use serf/local.snapshot in the agent's data directory",
    ),
    (
        is_tar,
        "a tar archive; unpack it first, because serfsnap does not edit, follow or import the files in it",
    ),
    (
        is_json,
        "a JSON document, such as local.keyring in an agent's data directory; use local.snapshot in the same directory",
    ),
    (
        serf_crate::is_likely,
        "a binary snapshot of the serf crate for Rust; convert it first: serfsnap import FILE -o OUT",
    ),
];

/// Returns whether a file begins with a byte-order mark of UTF-16.
pub const fn is_utf16(head: &[u8]) -> bool {
    matches!(head, [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
}

/// Returns whether a file begins with two characters of ASCII in UTF-16. The zeros that a crash leaves do not match.
pub const fn is_unmarked_utf16(head: &[u8]) -> bool {
    matches!(head, [1..=0x7f, 0, 1..=0x7f, 0, ..] | [0, 1..=0x7f, 0, 1..=0x7f, ..])
}

/// Returns whether these are lines of a snapshot that end in carriage returns only.
fn has_only_returns(head: &[u8]) -> bool {
    let mut lines = head.split(|&byte| byte == b'\r');
    let begins =
        |line: &[u8]| Record::parse(line).is_ok_and(|record| !matches!(record, Record::Comment(_)));
    !head.contains(&b'\n') && lines.clone().count() > 1 && lines.next().is_some_and(begins)
}

pub(crate) fn is_html(head: &[u8]) -> bool {
    let text = head.trim_ascii_start().to_ascii_lowercase();
    text.starts_with(b"<!doctype html") || text.starts_with(b"<html")
}

fn is_bzip2(head: &[u8]) -> bool {
    head.starts_with(b"BZh") && head.get(4..10) == Some(b"1AY&SY")
}

/// Checks the magic number, which follows 16 bytes of header in the byte order of the machine.
pub(crate) fn is_bolt(head: &[u8]) -> bool {
    let magic = 0xed0c_daed_u32;
    head.get(16..20).is_some_and(|at| at == magic.to_le_bytes() || at == magic.to_be_bytes())
}

/// Checks the checksum of the header block: the sum of its bytes in octal, with spaces in place of the checksum.
fn is_tar(head: &[u8]) -> bool {
    let Some(block) = head.first_chunk::<512>() else { return false };
    let written = block[148..156].iter().skip_while(|byte| **byte == b' ');
    let written = written
        .take_while(|byte| (b'0'..=b'7').contains(byte))
        .fold(0, |sum: u32, digit| sum * 8 + u32::from(digit - b'0'));
    let sum = |bytes: &[u8]| bytes.iter().map(|byte| u32::from(*byte)).sum::<u32>();
    let found = sum(&block[..148]) + 8 * u32::from(b' ') + sum(&block[156..]);
    block[0] != 0 && written == found
}

/// Returns whether this is a tar archive whose first file belongs to a Raft snapshot.
fn is_raft_archive(head: &[u8]) -> bool {
    let name = head.split(|&byte| byte == 0).next().unwrap_or_default();
    [&b"meta.json"[..], layout::RAFT_STATE.as_bytes(), b"SHA256SUMS"].contains(&name)
        && is_tar(head)
}

/// Returns whether these bytes begin a JSON array or object and have no line of a snapshot.
///
/// A snapshot whose first block was overwritten with JSON can still be read.
fn is_json(head: &[u8]) -> bool {
    let text = head.trim_ascii_start();
    let inside = text.get(1..).unwrap_or_default().trim_ascii_start();
    let begins = match text.first() {
        Some(b'{') => inside.first().is_some_and(|byte| b"\"}".contains(byte)),
        Some(b'[') => inside.first().is_some_and(|byte| b"\"{[]".contains(byte)),
        _ => false,
    };
    let is_record = |line: &[u8]| Record::parse(line).is_ok();
    begins && !head.split(|&byte| byte == b'\n').any(is_record)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_files_are_recognised_by_their_first_bytes() {
        let check = |head: &[u8], what: &str| {
            let said = recognise(head).unwrap_or_default();
            assert!(said.contains(what), "{head:?}: {said:?}");
        };
        check(b"\x1f\x8b\x08\0\0", "Raft archive");
        check(b"\x28\xb5\x2f\xfd\0", "zstd");
        check(b"\r\n<!DOCTYPE HTML><html>", "HTML page");
        check(b"PK\x03\x04\x14", "zip");
        check(b"SQLite format 3\0\x10", "SQLite");
        check(b"\x7fELF\x02", "ELF");
        check(b"BZh91AY&SY", "bzip2");
        let mut bolt = [0; 64];
        bolt[16..20].copy_from_slice(b"\xed\xda\x0c\xed");
        check(&bolt, "BoltDB");
        check(b"\x0d\x6b\xeb\x58\0\0\0\0", "Raft log");
        check(b"LPKSHHRH\0", "journalctl");
        check(b"-----BEGIN CERTIFICATE-----\n", "certificate");
        check(b"!<arch>\ndebian-binary   ", "Debian");
        check(b"[\"c2VjcmV0IG9mIDMyIGJ5dGVzIGZvciBhIGtleS4=\"]", "local.keyring");
        check(b"\n { \"retry_join\" : [] }\n", "JSON");
        check(b"[]\n", "JSON");
        check(b"\xff\xfea\0", "serfsnap repair");
        check(b"a\0l\0", "without a byte-order mark");
        check(b"\0a\0l", "without a byte-order mark");
        check(b"clock: 1\rclock: 2\r", "carriage returns");
        check(b"\x02\x05\0\0\0\0\0\0\0\x03", "serf crate");
    }

    #[test]
    fn a_tar_archive_is_recognised_by_its_checksum() {
        let mut block = [0; 512];
        block[..9].copy_from_slice(b"meta.json");
        block[257..262].copy_from_slice(b"ustar");
        block[148..156].copy_from_slice(b"        ");
        let sum: u32 = block.iter().map(|byte| u32::from(*byte)).sum();
        block[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
        assert!(recognise(&block).is_some_and(|what| what.contains("an unpacked Raft archive")));
        block[0] = b'M';
        assert_eq!(recognise(&block), None, "the checksum is wrong");
    }

    #[test]
    fn other_text_is_not_refused() {
        for text in [
            "",
            "alive: a 1.1.1.1:1\n",
            "\u{feff}clock: 1\n",
            "BZh bees\n",
            "PK\n",
            "[server]\n",
            "{x}",
        ] {
            assert_eq!(recognise(text.as_bytes()), None, "{text}");
        }
        let overwritten = b"{\"level\":\"error\"}\nalive: a 1.1.1.1:1\n";
        assert_eq!(recognise(overwritten), None, "it contains a record");
        assert_eq!(recognise(b"\x02\x05 control characters"), None);
        assert_eq!(recognise(b"a\0\0\0"), None, "zeros after the first byte");
        assert_eq!(recognise(&[0; HEAD]), None, "a lost block leaves zeros");
    }
}
