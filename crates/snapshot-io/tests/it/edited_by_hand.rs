//! Checks snapshots that were saved by editors or typed by hand: their meaning must not change.

use std::collections::BTreeMap;

use proptest::prelude::*;
use snapshot_engine::{Mode, Policy, Replay, State, Verdict};
use snapshot_format::{Addr, LamportTime, Name, Record};
use snapshot_io::tools::replay;

/// What an editor or a person does to every line.
#[derive(Clone, Copy, Debug)]
struct Form {
    before: &'static str,
    after: &'static str,
    colon: &'static str,
    keyword: fn(&str) -> String,
    /// The text between name and address.
    blank: &'static str,
    newline: &'static str,
    encode: fn(&str) -> Vec<u8>,
}

fn capitalised(word: &str) -> String {
    let (first, rest) = word.split_at(1);
    first.to_uppercase() + rest
}

fn utf16_little(text: &str) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}

fn utf16_big(text: &str) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_be_bytes).collect()
}

fn forms() -> impl Strategy<Value = Form> {
    let choose = prop::sample::select::<&'static str>;
    let keywords: Vec<fn(&str) -> String> = vec![str::to_owned, str::to_uppercase, capitalised];
    let encodings: Vec<fn(&str) -> Vec<u8>> = vec![
        |text| text.as_bytes().to_vec(),
        |text| ["\u{feff}", text].concat().into_bytes(),
        utf16_little,
        utf16_big,
    ];
    (
        (choose(vec!["", " ", "\t", "    "]), choose(vec!["", " ", "\t \t"])),
        choose(vec![": ", ":", ":\t", " : "]),
        prop::sample::select(keywords),
        choose(vec![" ", "\t"]),
        choose(vec!["\n", "\r\n", "\n\n", " \r\n"]),
        prop::sample::select(encodings),
    )
        .prop_map(|((before, after), colon, keyword, blank, newline, encode)| Form {
            before,
            after,
            colon,
            keyword,
            blank,
            newline,
            encode,
        })
}

/// Returns lines as an agent writes them, without newlines.
fn log() -> impl Strategy<Value = Vec<String>> {
    let name = || "[a-zé]{1,3}([ .-][0-9]{1,2})?";
    let line = prop_oneof![
        8 => (name(), 1..9_u8).prop_map(|(name, host)| format!("alive: {name} 10.0.0.{host}:7946")),
        1 => name().prop_map(|name| format!("alive: {name} [fd00::1]:7946")),
        3 => name().prop_map(|name| format!("not-alive: {name}")),
        2 => (0..99_u8).prop_map(|time| format!("clock: {time}")),
        2 => (0..99_u8).prop_map(|time| format!("event-clock: {time}")),
        1 => (0..99_u8).prop_map(|time| format!("query-clock: {time}")),
        1 => Just("leave".to_owned()),
        1 => Just("# a remark".to_owned()),
    ];
    prop::collection::vec(line, 0..40)
}

impl Form {
    fn line(&self, line: &str) -> String {
        let text = match line.split_once(": ") {
            None if line == "leave" => (self.keyword)(line),
            None => line.to_owned(),
            Some((keyword, body)) => {
                let body = match body.rsplit_once(' ') {
                    Some((name, addr)) if keyword == "alive" => [name, addr].join(self.blank),
                    _ => body.to_owned(),
                };
                [&(self.keyword)(keyword), self.colon, &body].concat()
            }
        };
        // A comment with a space before it is not a comment.
        let before = if text.starts_with('#') { "" } else { self.before };
        [before, &text, self.after, self.newline].concat()
    }
}

type Content = (BTreeMap<Vec<u8>, Vec<u8>>, [LamportTime; 3]);

fn read(file: &[u8], rejoins: bool) -> (Content, bool, Verdict) {
    let mut policy = Policy::default();
    policy.rejoin_after_leave = rejoins;
    let (state, report) =
        replay(file, Replay::new(Mode::Hardened, &policy, 7)).expect("a slice can be read");
    (content(&state), report.left, report.verdict())
}

fn content(state: &State) -> Content {
    let owned =
        |(name, addr): (Name<'_>, Addr<'_>)| (name.as_bytes().to_vec(), addr.as_bytes().to_vec());
    let clocks = state.clocks();
    (state.alive().map(owned).collect(), [clocks.clock, clocks.event_clock, clocks.query_clock])
}

#[test]
fn serf_reads_no_line_of_utf_16() {
    for file in [utf16_little, utf16_big].map(|encode| encode("clock: 1\nalive: a 10.0.0.1:1\n")) {
        for (mode, nodes) in [(Mode::Serf, 0), (Mode::Hardened, 1)] {
            let (state, _) = replay(&*file, Replay::new(mode, &Policy::default(), 7)).unwrap();
            let reader = snapshot_engine::DocumentReader::new(mode, &Policy::default(), 7);
            let (_, report) = snapshot_io::tools::read_document(&*file, reader).unwrap();
            // The line with the mark counts as a corrected one, not as a record.
            assert_eq!((state.len(), report.records), (nodes, nodes as u64));
            assert_eq!(state.clocks().clock, LamportTime(nodes as u64));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_support::rounds(2000)))]

    #[test]
    fn a_log_has_the_same_meaning_in_every_form(log in log(), form in forms(), rejoins in any::<bool>()) {
        let plain = log.join("\n") + "\n";
        let typed: String = log.iter().map(|line| form.line(line)).collect();
        let (expected, left, _) = read(plain.as_bytes(), rejoins);
        let (found, has_left, _) = read(&(form.encode)(&typed), rejoins);
        prop_assert_eq!((found, has_left), (expected, left), "{}", typed);
    }
}

#[test]
fn an_empty_line_hides_no_white_space_of_an_editor() {
    let ((nodes, _), ..) = read(b"alive: a 10.0.0.1:1 \n\nnot-alive: a \n", false);
    assert_eq!(nodes, BTreeMap::new());
}

#[test]
fn each_line_that_was_interpreted_is_reported() {
    let file = b"alive: web-1 10.0.0.1\nAlive: web-2 10.0.0.2:8301\nalive: web-3 10.0.0.3:8301\nclock: 5 \n";
    let (state, report) =
        replay(&file[..], Replay::new(Mode::Hardened, &Policy::default(), 7)).unwrap();
    let found: Vec<_> =
        report.findings.iter().map(|found| (found.line, found.kind.as_str())).collect();
    assert_eq!(found, [(1, "interpreted"), (2, "interpreted"), (4, "interpreted")]);
    let web_1 = state.addr_of(Name::new(b"web-1").unwrap()).unwrap();
    assert_eq!(web_1.as_bytes(), b"10.0.0.1:8301", "with the port of the others");
    assert_eq!(report.verdict(), Verdict::Damaged, "its agent reads it otherwise");
    assert!(matches!(Record::parse(&report.findings[0].excerpt), Ok(Record::Alive { .. })));
}
