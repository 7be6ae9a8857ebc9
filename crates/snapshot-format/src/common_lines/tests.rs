use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use proptest::collection::vec;
use proptest::prelude::*;

use super::{CommonLine, LineSorter};
use crate::{Block, Decoder, LamportTime, MAX_NAME, Record};

/// Returns what the grammar makes of a line, if [`CommonLine`] covers it.
fn by_grammar(line: &[u8]) -> Option<CommonLine<'_>> {
    match Record::parse(line).ok()? {
        Record::Alive { name, addr } => {
            let is_common = (1..=MAX_NAME).contains(&name.as_bytes().len())
                && name.is_plain()
                && addr.is_dialable();
            is_common.then_some(CommonLine::Alive { name, addr })
        }
        Record::NotAlive { name } => {
            let ends = name.as_bytes().first().zip(name.as_bytes().last());
            let is_bare = ends.is_some_and(|(first, last)| *first > b' ' && *last > b' ');
            is_bare.then_some(CommonLine::NotAlive { name })
        }
        Record::Clock(time) => Some(CommonLine::Clock(time)),
        Record::EventClock(time) => Some(CommonLine::EventClock(time)),
        Record::QueryClock(time) => Some(CommonLine::QueryClock(time)),
        _ => None,
    }
}

/// Returns whether `CommonLine::read` must recognise this line.
fn must_be_common(common: CommonLine<'_>, line: &[u8]) -> bool {
    match common {
        CommonLine::Alive { .. } => true,
        CommonLine::NotAlive { name } => name.as_bytes().len() <= MAX_NAME,
        _ => line.rsplit(|&byte| byte == b' ').next().unwrap().len() <= 8,
    }
}

fn check(line: &[u8]) -> Result<(), TestCaseError> {
    match (CommonLine::read(line), by_grammar(line)) {
        (None, Some(common)) => prop_assert!(!must_be_common(common, line), "missed: {common:?}"),
        (read, by_grammar) => prop_assert_eq!(read, by_grammar),
    }
    Ok(())
}

/// Returns addresses that are shorter, equal and longer than the parts that are compared together. Most can be dialled.
fn addrs() -> impl Strategy<Value = Vec<u8>> {
    let host = prop_oneof![
        4 => "[0-9.]{1,15}",
        4 => "[a-zA-Z0-9._-]{0,34}",
        1 => Just(String::from("[fe80::1%eth0]")),
        1 => "[ -~]{0,8}",
    ];
    let port = prop_oneof![8 => "[0-9]{1,5}", 2 => "[0-9]{0,9}", 1 => "[ -~]{0,3}"];
    (host, port).prop_map(|(host, port)| format!("{host}:{port}").into_bytes())
}

fn names() -> impl Strategy<Value = Vec<u8>> {
    let plain = vec(prop_oneof![9 => b'!'..=b'~', 1 => Just(b' ')], 0..70);
    prop_oneof![4 => plain, 1 => vec(any::<u8>(), 0..40)]
}

const KEYWORDS: &[&[u8]] = &[
    b"alive: ",
    b"not-alive: ",
    b"clock: ",
    b"event-clock: ",
    b"query-clock: ",
    b"#@failed: ",
    b"leave",
    b"",
];

fn lines() -> impl Strategy<Value = Vec<u8>> {
    let keyword = prop::sample::select(KEYWORDS);
    let body = prop_oneof![
        6 => (names(), addrs()).prop_map(|(name, addr)| [&name[..], b" ", &addr].concat()),
        2 => names(),
        3 => "[0-9]{0,10}".prop_map(String::into_bytes),
        1 => "[0-:]{0,9}".prop_map(String::into_bytes),
    ];
    (keyword, body).prop_map(|(keyword, body)| [keyword, &body].concat())
}

/// Returns what the sorter must recognise: all common lines, except for clocks with many digits.
fn by_sorter(line: &[u8]) -> Option<CommonLine<'_>> {
    by_grammar(line).filter(|&common| must_be_common(common, line))
}

/// The contents of a file that was parsed through the sorter.
#[derive(Debug, Default, PartialEq)]
struct Contents {
    members: Vec<(String, Option<String>)>,
    clocks: [Option<LamportTime>; 3],
    has_alive: bool,
    others: Vec<Vec<u8>>,
}

impl Contents {
    fn by(mut file: &[u8]) -> Self {
        let (mut contents, mut decoder, mut sorter) =
            (Self::default(), Decoder::new(), LineSorter::default());
        loop {
            let space = decoder.space();
            let len = file.len().min(space.len());
            space[..len].copy_from_slice(&file[..len]);
            file = &file[len..];
            decoder.filled(len);
            while let Some(Block { mut lines, .. }) = decoder.next_block() {
                loop {
                    let number = lines.number();
                    let common = lines.take_common(&mut sorter, |name, addr| {
                        contents
                            .members
                            .push((name.to_string(), addr.map(|addr| addr.to_string())));
                    });
                    assert_eq!(lines.number(), number + common.count as u64);
                    contents.has_alive |= common.has_alive;
                    for (clock, time) in contents.clocks.iter_mut().zip(common.clocks) {
                        *clock = time.or(*clock);
                    }
                    let Some(line) = lines.next() else { break };
                    contents.others.push(line.bytes.to_vec());
                }
            }
            if len == 0 {
                return contents;
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4096))]

    #[test]
    fn a_common_line_is_parsed_as_by_the_grammar(line in lines()) {
        check(&line)?;
    }

    /// Changes one byte of a common line.
    #[test]
    fn a_changed_byte_is_parsed_as_by_the_grammar(
        name in "[a-z0-9-]{1,60}",
        host in "[0-9.]{1,15}",
        port in 1_u16..,
        at in any::<prop::sample::Index>(),
        byte in any::<u8>(),
    ) {
        let mut line = format!("alive: {name} {host}:{port}").into_bytes();
        prop_assert!(CommonLine::read(&line).is_some());
        let at = at.index(line.len());
        line[at] = byte;
        check(&line)?;
    }
}

proptest! {
    // Each case has as many lines as hundreds of cases above.
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// Lines that are parsed together give the same result as one by one, and a line that is not common is left in
    /// place.
    #[test]
    fn sorted_lines_are_parsed_as_by_the_grammar(lines in vec(lines(), 0..700), odd in 1..50_usize) {
        // Includes long runs of common lines.
        let lines = lines.iter().enumerate().filter(|(number, line)| {
            !line.contains(&b'\n') && (by_sorter(line).is_some() || number % odd == 0)
        });
        let lines: Vec<_> = lines.map(|(_, line)| &line[..]).collect();
        let mut expected = Contents::default();
        for line in &lines {
            match by_sorter(line) {
                Some(CommonLine::Alive { name, addr }) => {
                    expected.members.push((name.to_string(), Some(addr.to_string())));
                    expected.has_alive = true;
                }
                Some(CommonLine::NotAlive { name }) => expected.members.push((name.to_string(), None)),
                Some(CommonLine::Clock(time)) => expected.clocks[0] = Some(time),
                Some(CommonLine::EventClock(time)) => expected.clocks[1] = Some(time),
                Some(CommonLine::QueryClock(time)) => expected.clocks[2] = Some(time),
                None => expected.others.push(line.to_vec()),
            }
        }
        let file: Vec<u8> = lines.iter().flat_map(|line| [line, &b"\n"[..]].concat()).collect();
        prop_assert_eq!(Contents::by(&file), expected);
    }
}

#[test]
fn clocks_of_up_to_eight_digits_are_common() {
    for digits in ["0", "00000000", "00000001", "12345678", "99999999", "90807060", "7", "10"] {
        for keyword in ["clock: ", "event-clock: ", "query-clock: "] {
            let line = format!("{keyword}{digits}");
            let read = CommonLine::read(line.as_bytes());
            assert!(read.is_some() && read == by_grammar(line.as_bytes()), "{line}");
        }
    }
    for odd in ["clock: ", "clock: 123456789", "clock: /", "clock: :", "clock: 1\r", "clock:1"] {
        assert_eq!(CommonLine::read(odd.as_bytes()), None, "{odd}");
    }
}

#[test]
fn every_valid_port_is_common() {
    for port in 0..=99_999_u32 {
        let line = format!("alive: a 10.0.0.1:{port}");
        assert_eq!(
            CommonLine::read(line.as_bytes()).is_some(),
            (1..=65_535).contains(&port),
            "{line}"
        );
    }
}

#[test]
fn names_of_any_length_are_checked_completely() {
    for len in 1..100 {
        let mut line = format!("alive: {} 10.0.0.1:7946", "n".repeat(len)).into_bytes();
        assert!(CommonLine::read(&line).is_some());
        for at in 7..7 + len {
            for odd in [b':', 0] {
                line[at] = odd;
                assert_eq!(CommonLine::read(&line), None, "{at} of {len}");
            }
            line[at] = b'n';
        }
    }
    let long = |len| format!("alive: {} 10.0.0.1:7946", "n".repeat(len));
    assert!(CommonLine::read(long(MAX_NAME).as_bytes()).is_some());
    assert_eq!(CommonLine::read(long(MAX_NAME + 1).as_bytes()), None);
}
