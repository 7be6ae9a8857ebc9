//! The conventions of Rust's API guidelines, for the public types of this crate and of the two below it.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use snapshot_io::engine::{Effect, LogFile, LogStart, Rejoin};
use snapshot_io::format::{BlockCopies, Blocks, Lines, ParseError, Problem, SealFault};
use snapshot_io::sim::{SimStorage, Stepper};
use snapshot_io::tools::{
    Decoder, DocumentReader, Engine, Exclusive, FromUtf16, Mode, Now, Record, Replay,
    read_document, replay,
};
use snapshot_io::{
    Addr, Address, Cause, Coordinate, Health, Identity, InvalidCoordinate, InvalidEvent,
    InvalidMember, LamportTime, Member, Name, NotDurable, OpenError, Options, OwnedCandidate,
    Policy, Report, Snapshotter, State, Text, UnixMillis, Verdict, Warning,
};

const COORDINATE: &str =
    r#"{"Vec":[0.5,0.0,0.0,0.0,0.0,0.0,0.0,0.0],"Error":1.5,"Adjustment":0.0,"Height":0.25}"#;

fn read(file: &[u8]) -> (State, Report) {
    replay(file, Replay::new(Mode::Hardened, &Policy::default(), 7)).unwrap()
}

/// Returns a file with 1,000 alive nodes, 1,000 failed ones, and 1,000 comments.
fn large_file() -> Vec<u8> {
    let lines = |n| format!("alive: a{n} 10.0.0.1:7946\n#@failed: f{n} 10.0.0.2:7946 5\n# {n}\n");
    (1000..2000).flat_map(|n| lines(n).into_bytes()).collect()
}

#[test]
fn debug_of_a_state_shows_its_nodes() {
    let (state, _) =
        read(b"alive: b\xff 10.0.0.2:1\nalive: a 10.0.0.1:1\n#@failed: c h:1 5\nclock: 7\n");
    assert_eq!(
        format!("{state:?}"),
        r#"State { alive: {"a": "10.0.0.1:1", "b\xff": "10.0.0.2:1"}, failed: {"c": ("h:1", UnixMillis(5))}, "#
            .to_owned()
            + "clocks: Clocks { clock: LamportTime(7), event_clock: LamportTime(0), query_clock: LamportTime(0) }, \
               coordinate: None }"
    );
}

/// Checks that the output is short and has this part.
#[track_caller]
fn check_debug(value: &dyn Debug, part: &str) {
    let text = format!("{value:?}");
    assert!(text.len() < 2000 && text.contains(part), "{} bytes: {text:.3000}", text.len());
}

#[test]
fn debug_is_short_whatever_the_size_of_the_file() {
    let (file, policy) = (large_file(), Policy::default());
    let (state, _) = read(&file);
    check_debug(&state, r#""a1007": "10.0.0.1:7946"} and 992 more"#);
    check_debug(&Rejoin::new(state.rejoin_candidates(None, 1), 1, Now::default().instant), "2000");
    check_debug(&Engine::new(policy.clone(), state, LogStart::Missing), "stale: Some(Missing)");
    check_debug(&Effect::Write(LogFile::Log, file.clone()), r#"Write(Log, "alive: a1000 10"#);

    let mut reader = DocumentReader::new(Mode::Hardened, &policy, 7);
    let (mut replay, mut copies) = (Replay::new(Mode::Serf, &policy, 7), BlockCopies::default());
    let mut blocks = Blocks::new(&file);
    for block in &mut blocks {
        check_debug(&block, "Unsealed");
        copies.push(&block);
        replay.block(block.clone());
        reader.block(block);
    }
    check_debug(&blocks, "number: 3001");
    check_debug(&copies, &format!("bytes: {}", file.len()));
    check_debug(&replay, "mode: Serf, lines: 3000");
    check_debug(&reader, "comments: 1000");
    check_debug(&reader.finish(None).0, "a1000");
    check_debug(&Decoder::new(), "offset: 0");
    check_debug(&Lines::new(&file), &format!("({} bytes)", file.len()));
    check_debug(&Lines::new(&[&[b'x'; 5000][..], b"\n"].concat()).next(), "len: 5000");
    check_debug(&FromUtf16::new(&file[..]), "encoding");
}

#[test]
fn debug_of_handles_and_of_the_simulated_disk_is_short() {
    let (file, disk, path) = (large_file(), SimStorage::default(), "/serf.snapshot");
    let reader = DocumentReader::new(Mode::Hardened, &Policy::default(), 7);
    let (document, _) = read_document(&file[..], reader).unwrap();
    let exclusive = Exclusive::lock_on(disk.clone(), path).unwrap();
    exclusive.replace(&document).unwrap();
    check_debug(&exclusive, path);
    drop(exclusive);

    let options = Options::new().storage(disk.clone());
    check_debug(&options, "max_failed");
    let (log, recovery) = options.clone().open(path).unwrap();
    check_debug(&recovery, "alive: 1000");
    check_debug(&log, "health");
    check_debug(&log.rejoin(), "wanted");
    let closed = log.close();
    closed.wait(test_support::TIMEOUT).unwrap();
    check_debug(&closed, "Ok(())");

    let (mut stepper, _) =
        Stepper::open(&options.durability(snapshot_io::Durability::Os), path, UnixMillis(9))
            .unwrap();
    for time in 1..200 {
        stepper.record(snapshot_io::Event::User(time.into()));
        stepper.advance(Duration::from_secs(1));
    }
    check_debug(&stepper, "a1000");
    check_debug(&disk, path);
    check_debug(&disk.journal(), "last: Some(");
    let mut images = disk.crash_images(1, 1);
    check_debug(&images, "operations");
    check_debug(&images.next(), "fill");
}

#[test]
fn debug_shows_names_as_text() {
    let (state, report) = read(b"alive: web-1 10.0.0.1:7946\nnonsense\n");
    check_debug(&report, r#"excerpt: "nonsense""#);
    let candidate = state.rejoin_candidates(None, 1).next().unwrap();
    check_debug(&OwnedCandidate::from(candidate), r#"name: "web-1""#);
    check_debug(&Address::from(candidate.addr), r#"Address("10.0.0.1:7946")"#);
    check_debug(&Identity::of_node("web-1").unwrap(), r#"node: Some("web-1")"#);
    let now = Now::default().instant;
    check_debug(&Rejoin::new([candidate].into_iter(), 1, now).poll(now), r#"name: "web-1""#);
    check_debug(&Health::default().with(Warning::NoSpace), "warnings: [NoSpace]");
}

/// Checks the text, and that it is padded and cut as a string is.
#[track_caller]
fn check_display(value: &dyn Display, text: &str) {
    let all = |value: &dyn Display| {
        format!("{value}|{value:120}|{value:*>120}|{value:-^121}|{value:1}|{value:9.3}")
    };
    assert_eq!(all(value), all(&text));
}

#[test]
fn display_honours_width_fill_and_alignment() {
    let name = Name::new(b"k\xc3\xa4\x1b\xff").unwrap();
    check_display(&name, r"kä\u{1b}\xff");
    check_display(&Addr::try_from("h:1").unwrap(), "h:1");
    check_display(&Address::from("h:1"), "h:1");
    check_display(&Text::try_from("prod").unwrap(), "prod");
    check_display(&Record::NotAlive { name }, r"not-alive: kä\u{1b}\xff");
    check_display(&Record::Leave, "leave");
    check_display(&COORDINATE.parse::<Coordinate>().unwrap(), COORDINATE);
    check_display(&Member::of("a", "h:1").unwrap(), "a at h:1");
    assert_eq!(format!("{:03}|{:<3}|", LamportTime(7), UnixMillis(8)), "007|8  |");

    let (state, report) = read(b"alive: a h:1\n#@failed: b h:2 5\nwh\x07t\n");
    check_display(&report.findings[0], r"line 3: unrecognized: `wh\u{7}t`");
    check_display(&report.findings[0].kind, "unrecognized");
    check_display(&Verdict::Torn, "torn");
    let candidates: Vec<_> = state.rejoin_candidates(None, 1).collect();
    for (at, text) in ["a at h:1", "b at h:2 (failed)"].into_iter().enumerate() {
        check_display(&candidates[at], text);
        check_display(&OwnedCandidate::from(candidates[at]), text);
    }
    check_display(&Cause::SyncFailed, "a sync failed");
    check_display(&Warning::NoSpace, "no space for a new log");
    check_display(&Health::default().with(Warning::NoSpace), "impaired; no space for a new log");

    let disk = SimStorage::default();
    drop(Exclusive::lock_on(disk.clone(), "/serf.snapshot").unwrap());
    let entry = disk.journal().entries()[0].clone();
    check_display(&entry, &entry.to_string());
}

/// Checks the text of an error, and that it converts to an `io::Error` of this kind that keeps it.
#[track_caller]
fn check_error<E>(error: E, kind: ErrorKind, text: &str)
where
    E: Error + Into<io::Error> + Send + Sync + 'static,
{
    let fields = format!("{error:?}");
    assert_eq!(error.to_string(), text);
    assert!(error.source().is_none(), "the text has the cause already");
    let converted: io::Error = error.into();
    assert_eq!((converted.kind(), &*converted.to_string()), (kind, text));
    assert_eq!(format!("{:?}", converted.downcast::<E>().unwrap()), fields);
}

#[test]
fn errors_of_invalid_input_convert_to_an_io_error() {
    use ErrorKind::{InvalidData, InvalidInput};
    let error = ParseError { problem: Problem::Newline, span: 1..2 };
    check_error(error, InvalidData, "bytes 1 to 2 of the line: a newline is not part of a line");
    check_error(Problem::TooLong, InvalidData, "longer than 1 MiB, the maximum for a line");
    check_error(SealFault::Checksum, InvalidData, "the checksum does not match");
    let error = InvalidCoordinate::Dimensions { found: 2 };
    check_error(error, InvalidData, "2 dimensions where Serf has 8");
    let text = "byte 1 is a space, which is not allowed here";
    check_error(Addr::try_from("a b").unwrap_err(), InvalidInput, text);
    let text = "the member's name: byte 1 is a newline, which is not allowed here";
    check_error(Member::of("a\nb", "h:1").unwrap_err(), InvalidInput, text);
    let text = "the member's name has 20000 bytes, more than the maximum of 16384";
    check_error(InvalidMember::LongName { len: 20_000 }, InvalidInput, text);
    let text = "Lamport time 9 is beyond the highest that is believed";
    check_error(InvalidEvent::ClockTooHigh(LamportTime(9)), InvalidInput, text);
}

#[test]
fn errors_of_the_disk_convert_to_an_io_error_and_keep_their_cause() {
    use ErrorKind::{InvalidData, NotFound, ResourceBusy, TimedOut};
    let path = || "f".into();
    let text = "f is in use: another snapshotter holds its lock";
    check_error(OpenError::Locked { path: path() }, ResourceBusy, text);
    let text = "f is no snapshot: none of its lines is a record";
    check_error(OpenError::NotASnapshot { path: path() }, InvalidData, text);
    let error = OpenError::ForeignCluster { path: path(), found: "a".into(), expected: "b".into() };
    let text = "f belongs to cluster \"a\", not to \"b\": correct the name, or set `on_foreign_cluster` to `Adopt` if \
                the cluster was renamed, or to `SetAside` to start without the file";
    check_error(error, InvalidData, text);
    let text = "f is a mount point, which cannot be replaced: mount its directory instead";
    check_error(OpenError::MountPoint { path: path() }, ErrorKind::InvalidInput, text);
    // A number of the operating system must survive, too.
    let os = || io::Error::from_raw_os_error(2);
    let error = OpenError::Io { action: "open", path: path(), source: os() };
    check_error(error, NotFound, &format!("cannot open f: {}", os()));
    check_error(NotDurable { source: Arc::new(os()) }, NotFound, &format!("not durable: {}", os()));
    let error = NotDurable { source: Arc::new(TimedOut.into()) };
    check_error(error, TimedOut, "not durable: timed out");
}

#[test]
fn the_chain_of_an_error_continues_with_the_cause_that_its_message_lacks() {
    #[derive(Debug, thiserror::Error)]
    #[error("the volume is gone")]
    struct Volume(#[source] Problem);

    let cause = || io::Error::other(Volume(Problem::TooLong));
    let open = OpenError::Io { action: "open", path: "f".into(), source: cause() };
    for error in [&open as &dyn Error, &NotDurable { source: Arc::new(cause()) }] {
        assert!(error.to_string().ends_with(": the volume is gone"), "{error}");
        assert_eq!(error.source().unwrap().downcast_ref(), Some(&Problem::TooLong));
    }
}

#[test]
fn texts_and_numbers_convert() {
    let name = Name::try_from("web-1").unwrap();
    assert_eq!((name.as_ref(), name.to_str()), (&b"web-1"[..], Some("web-1")));
    assert_eq!(Name::try_from(&b"\xff"[..]).unwrap().to_str(), None);
    assert_eq!(Addr::try_from("a b").unwrap_err().at, 1);
    assert_eq!(Record::try_from("not-alive: web-1"), Ok(Record::NotAlive { name }));
    assert_eq!(("7".parse(), "8".parse()), (Ok(LamportTime(7)), Ok(UnixMillis::from(8))));

    let socket = |addr: &[u8]| SocketAddr::try_from(Addr::new(addr).unwrap()).ok();
    for addr in ["10.0.0.1:7946", "[::1]:7946", "[fe80::1%2]:7946"] {
        assert_eq!(socket(addr.as_bytes()).unwrap().to_string(), addr);
    }
    for addr in [&b"web-1:7946"[..], b"[fe80::1%eth0]:7946", b"10.0.0.1", b"10.0.0.1:1\xff", b""] {
        assert_eq!(socket(addr), None, "{}", addr.escape_ascii());
    }

    let (state, _) = read(&large_file());
    let mut copy = State::new(&Policy::default(), 1);
    copy.extend(state.records());
    assert_eq!(copy, state);
    // What one snapshot returns, another takes.
    let (name, addr) = state.alive().next().unwrap();
    let log = Snapshotter::in_memory();
    log.record_alive(name, addr).unwrap();
    assert_eq!(log.rejoin_candidates(1)[0].to_string(), format!("{name} at {addr}"));
}

#[test]
fn a_clone_of_a_decoder_continues_in_the_same_line() {
    let feed = |decoder: &mut Decoder, bytes: &[u8]| {
        decoder.space()[..bytes.len()].copy_from_slice(bytes);
        decoder.filled(bytes.len());
        let mut lines = Vec::new();
        while let Some(block) = decoder.next_block() {
            lines.extend(block.lines.map(|line| line.record().unwrap().to_string()));
        }
        lines
    };
    let mut decoder = Decoder::new();
    let first = feed(&mut decoder, b"leave\nclock: 1");
    for (mut decoder, rest) in [(decoder.clone(), "2"), (decoder, "3")] {
        let second = feed(&mut decoder, format!("{rest}\n").as_bytes());
        let lines = [first.clone(), second, feed(&mut decoder, b"")].concat();
        assert_eq!(lines, ["leave", &format!("clock: 1{rest}")]);
    }
}
