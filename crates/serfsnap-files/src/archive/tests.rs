use std::io::{Seek, SeekFrom, Write};

use flate2::Compression;
use flate2::write::GzEncoder;
use tar::EntryType;
use zip::write::SimpleFileOptions;

use super::*;
use crate::limits::ArchiveLimit;

const LINES: &[u8] = b"alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\n";

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// Returns an entry of a tar archive. The builder of the library would refuse some of the names.
fn entry(kind: EntryType, name: &str, link: &str, data: &[u8]) -> Vec<u8> {
    let mut header = tar::Header::new_gnu();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.set_link_name_literal(link).unwrap();
    header.set_entry_type(kind);
    header.set_mode(0o644);
    header.set_size(data.len() as u64);
    header.set_cksum();
    let mut bytes = [header.as_bytes(), data].concat();
    bytes.resize(bytes.len().next_multiple_of(512), 0);
    bytes
}

fn file(name: &str, data: &[u8]) -> Vec<u8> {
    entry(EntryType::Regular, name, "", data)
}

fn tar(entries: &[Vec<u8>]) -> Vec<u8> {
    [entries.concat(), vec![0; 1024]].concat()
}

fn zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut writer = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, data) in files {
        writer.start_file(*name, SimpleFileOptions::default()).unwrap();
        writer.write_all(data).unwrap();
    }
    writer.finish().unwrap().into_inner()
}

/// Reads an archive as a file and as a pipe, and lists its members with the content of the snapshots.
fn unpack(bytes: &[u8], limit: ArchiveLimit) -> Result<Vec<String>, String> {
    let format = Format::of(&bytes[..bytes.len().min(file_type::HEAD)]).ok_or("no archive")?;
    let describe = |(path, member): (PathBuf, Member)| {
        let what = match member {
            Member::Snapshot(stored) => io::read_to_string(stored).unwrap(),
            Member::State(_) | Member::Directory | Member::Other => "other".to_owned(),
            Member::Unreadable(what) => what.split(' ').nth(1).unwrap().to_owned(),
        };
        let what = what.replace(str::from_utf8(LINES).unwrap(), "lines");
        format!("{} {what}", path.display()).replace('\\', "/")
    };
    let list = |all: Unpacked| all.members.into_iter().map(describe).collect::<Vec<_>>();
    let unpacker = || Unpacker::new(Path::new("x"), Wanted::Snapshots, limit);
    let from_file = unpacker()
        .file(format, Cursor::new(bytes))
        .map(list)
        .map_err(|failure| failure.to_string());
    assert_eq!(unpacker().pipe(format, bytes).map(list).ok(), from_file.clone().ok());
    from_file
}

#[track_caller]
fn check(bytes: &[u8], expect: &[&str]) {
    assert_eq!(unpack(bytes, ARCHIVE).unwrap(), expect);
}

#[track_caller]
fn check_refused(bytes: &[u8], limit: ArchiveLimit, expect: &str) {
    let why = unpack(bytes, limit).unwrap_err();
    assert!(why.contains(expect), "{} bytes: {why}", bytes.len());
}

#[test]
fn all_formats_give_the_same_members() {
    let nested = gzip(LINES);
    let files: [(&str, &[u8]); 9] = [
        ("./a/serf/local.snapshot", b"overwritten"),
        ("./a/serf/._local.snapshot", LINES),
        ("__MACOSX/a/b", LINES),
        ("a/node-id", b"1234"),
        ("b\\copy", LINES),
        ("../../c", LINES),
        ("/d.snap", b""),
        ("e.gz", &nested),
        ("f.snap", b"{\"a\": 1}"),
    ];
    let expect = [
        "x/a/node-id other",
        "x/a/serf/local.snapshot overwritten",
        "x/b/copy lines",
        "x/c lines",
        "x/d.snap ",
        "x/e.gz archive",
        "x/f.snap other",
    ];
    let plain = tar(&files.map(|(name, data)| file(name, data)));
    for bytes in [gzip(&plain), plain, zip(&files)] {
        check(&bytes, &expect);
    }
}

#[test]
fn gzip_may_have_several_streams_and_padding() {
    check(&gzip(LINES), &["x lines"]);
    check(&[gzip(&LINES[..9]), gzip(&LINES[9..]), vec![0; 20_000]].concat(), &["x lines"]);
    check_refused(&[&gzip(LINES), LINES].concat(), ARCHIVE, "corrupt");
    check_refused(&gzip(&gzip(LINES)), ARCHIVE, "inside another one");
}

#[test]
fn links_and_long_or_repeated_names_are_read_as_tar_reads_them() {
    let long = "n".repeat(300);
    let entries = [
        file("a", b"clock: 1\n"),
        file("a", LINES),
        entry(EntryType::Link, "b", "./a", b""),
        entry(EntryType::Symlink, "c/d/serf/local.snapshot", "/etc/hosts", b""),
        entry(EntryType::Symlink, "c/alloc/bin/sh", "dash", b""),
        entry(EntryType::Directory, "c/", "", b""),
        entry(EntryType::GNULongName, "././@LongLink", "", long.as_bytes()),
        file("short", LINES),
        entry(EntryType::XHeader, "pax", "", b"21 GNU.sparse.name=s\n"),
        file("GNUSparseFile.0/s", LINES),
    ];
    let long = format!("x/{long} lines");
    let link = "x/c/d/serf/local.snapshot link";
    check(&tar(&entries), &["x/a lines", "x/b lines", link, &long, "x/s sparse"]);
}

/// Returns an archive with one sparse file of the pax format.
fn sparse(attributes: &[&str], data: &[u8]) -> Vec<u8> {
    // The length of an attribute includes its own two digits.
    let line = |text: &&str| format!("{} GNU.sparse.{text}\n", text.len() + 15);
    let attributes: String = attributes.iter().map(line).collect();
    tar(&[entry(EntryType::XHeader, "pax", "", attributes.as_bytes()), file("s.snap", data)])
}

#[test]
fn each_version_of_sparse_files_is_expanded() {
    let with_map = |map: &str| [format!("{map:\0<512}").as_bytes(), b"abc"].concat();
    let newest = ["major=1", "minor=0", "name=real.snap", "realsize=8"];
    check(&sparse(&newest, &with_map("2\n1\n2\n5\n1\n")), &["x/real.snap \0ab\0\0c\0\0"]);
    check(&sparse(&["size=8", "map=1,2,5,1"], b"abc"), &["x/s.snap \0ab\0\0c\0\0"]);
    let oldest = ["size=6", "offset=1", "numbytes=2", "offset=5", "numbytes=1"];
    check(&sparse(&oldest, b"abc"), &["x/s.snap \0ab\0\0c"]);
    check(&sparse(&["major=2", "realsize=8"], b"abc"), &["x/s.snap sparse"]);
    // Regions that overlap, exceed the file, or have more or less data than the entry.
    for map in ["2\n1\n2\n2\n1\n", "1\n6\n3\n", "1\n0\n2\n", "1\n0\n4\n", "1\nx\n3\n"] {
        check_refused(&sparse(&newest, &with_map(map)), ARCHIVE, "map of a sparse file");
    }
    let large = sparse(&["size=20000", "map=0,3"], b"abc");
    check_refused(&large, ArchiveLimit { bytes: 19_000, ..ARCHIVE }, "MiB unpacked");
}

#[test]
fn an_archive_that_ends_early_is_cut_off() {
    let plain = tar(&[file("a", LINES), file("b", LINES)]);
    let packed = [gzip(LINES), gzip(&plain), zip(&[("a", LINES), ("b", LINES)])];
    for bytes in packed {
        (2..bytes.len()).for_each(|len| check_refused(&bytes[..len], ARCHIVE, "is cut off"));
    }
    // The first 108 bytes are a name and a mode, and the first block of zeros ends the archive.
    for len in (108..plain.len() - 512).filter(|len| len % 512 < 2 || len % 27 == 0) {
        check_refused(&plain[..len], ARCHIVE, "is cut off");
        check_refused(&gzip(&plain[..len]), ARCHIVE, "is cut off");
    }
}

#[test]
fn a_changed_byte_never_changes_a_compressed_snapshot() {
    for bytes in [gzip(LINES), gzip(&tar(&[file("a", LINES)])), zip(&[("a", LINES)])] {
        let whole = unpack(&bytes, ARCHIVE).unwrap();
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 0x01;
            if let Ok(members) = unpack(&changed, ARCHIVE) {
                assert_eq!(members, whole, "byte {at}");
            }
        }
    }
}

#[test]
fn a_damaged_header_of_tar_is_not_its_end() {
    let whole = tar(&[file("a", LINES), file("b", LINES)]);
    for (range, byte) in [(1024..1536, 0), (1024..1025, b'c'), (0..1, b'c')] {
        let mut bytes = whole.clone();
        bytes[range].fill(byte);
        check_refused(&bytes, ARCHIVE, "is corrupt");
    }
}

#[test]
fn another_compression_is_not_called_corrupt() {
    let mut bytes = zip(&[("a", LINES)]);
    let index = memchr::memmem::find(&bytes, b"PK\x01\x02").unwrap();
    // Both headers name the method, and 12 is bzip2.
    (bytes[8], bytes[index + 10]) = (12, 12);
    check_refused(&bytes, ARCHIVE, "compression other than deflate");
}

#[test]
fn each_limit_applies_to_each_format() {
    let zeros = vec![0; 20_000];
    let files: [(&str, &[u8]); 2] = [("name", LINES), ("b", &zeros)];
    let plain = tar(&files.map(|(name, data)| file(name, data)));
    for bytes in [gzip(&plain), plain, zip(&files)] {
        let fitting = ArchiveLimit { entries: 2, name_bytes: 4, bytes: 30_000, ..ARCHIVE };
        assert!(unpack(&bytes, fitting).is_ok());
        check_refused(&bytes, ArchiveLimit { entries: 1, ..ARCHIVE }, "more than 1 files");
        check_refused(&bytes, ArchiveLimit { name_bytes: 3, ..ARCHIVE }, "more than 3 bytes");
        check_refused(&bytes, ArchiveLimit { bytes: 19_000, ..ARCHIVE }, "MiB unpacked");
        check_refused(&bytes, ArchiveLimit { memory_bytes: 99, ..ARCHIVE }, "MiB of memory");
    }
    check_refused(&zip(&files), ArchiveLimit { index_bytes: 50, ..ARCHIVE }, "a header in it");
    let long = tar(&[entry(EntryType::GNULongName, "long", "", &zeros), file("a", LINES)]);
    check_refused(&long, ArchiveLimit { header_bytes: 4096, ..ARCHIVE }, "more than 4 KiB");
}

#[test]
fn a_stored_file_can_be_read_from_any_position() {
    let bytes: Vec<u8> = (0..50_000_u32).flat_map(u32::to_le_bytes).collect();
    let mut stored = Stored::new(&bytes[..], |_| Ok(())).unwrap();
    for at in [199_990, 0, 65_530, 131_072, 200_000, 200_001, 999_999] {
        let mut found = Vec::new();
        stored.seek(SeekFrom::Start(at as u64)).unwrap();
        Read::by_ref(&mut stored).take(20).read_to_end(&mut found).unwrap();
        assert_eq!(found, bytes[at.min(200_000)..(at + 20).min(200_000)]);
    }
    assert_eq!(stored.seek(SeekFrom::End(0)).unwrap(), 200_000);
}
