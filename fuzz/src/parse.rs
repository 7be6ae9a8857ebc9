//! Parses, encodes and salvages single lines.

use snapshot_format::{CommonLine, Line, MAX_LINE, Problem, Record, salvage};

use crate::stretch;

/// Checks each line of the input, which may contain runs.
///
/// * Parsing fails for the lines that Serf warns about and for invalid coordinates, and for no others.
/// * A record is encoded as one line, which parses to the same record and is encoded the same again.
/// * A common line has the same record.
/// * The span of an error is within its line.
/// * Salvaging returns every `alive` record that starts inside a line, the innermost first. The end of `not-alive`
///   is no such record, in any letter case.
///
/// # Panics
/// If a property is violated.
pub fn parse(data: &[u8]) {
    for line in stretch(data).split(|&byte| byte == b'\n') {
        check_line(line);
        if line.len() < MAX_LINE {
            check_salvage(line);
        }
    }
}

fn check_line(bytes: &[u8]) {
    let len = bytes.len() as u64;
    let line = Line { number: 1, offset: 0, len, bytes };
    let parsed = line.record();
    if let Some(common) = line.common() {
        assert_eq!(parsed, Ok(record_of(common)));
    }
    let warned = snapshot_model::warnings(&[bytes, b"\n"].concat()) > 0;
    match &parsed {
        Ok(record) => {
            assert!(!warned, "Serf does not accept this line: {record:?}");
            check_encoding(record);
        }
        Err(error) => {
            assert_eq!(warned, error.problem != Problem::NotACoordinate, "{error}");
            assert!(!bytes.starts_with(b"#") || bytes.len() > MAX_LINE, "{error}");
            let span = error.span.clone();
            assert!(span.start <= span.end && span.end <= bytes.len(), "{error}");
            assert!(!error.to_string().is_empty());
        }
    }
}

const fn record_of(common: CommonLine<'_>) -> Record<'_> {
    match common {
        CommonLine::Alive { name, addr } => Record::Alive { name, addr },
        CommonLine::NotAlive { name } => Record::NotAlive { name },
        CommonLine::Clock(time) => Record::Clock(time),
        CommonLine::EventClock(time) => Record::EventClock(time),
        CommonLine::QueryClock(time) => Record::QueryClock(time),
    }
}

fn check_encoding(record: &Record<'_>) {
    let mut line = Vec::new();
    record.encode(&mut line);
    assert_eq!(line.pop(), Some(b'\n'));
    assert!(!line.contains(&b'\n'), "{}", line.escape_ascii());
    let again = Record::parse(&line).expect("an encoded record is valid");
    assert_eq!(again, *record, "{}", line.escape_ascii());
    let mut twice = Vec::new();
    again.encode(&mut twice);
    assert_eq!(twice.strip_suffix(b"\n"), Some(&line[..]), "{}", line.escape_ascii());
    // Members choose these texts, so their `Display` must not contain control characters for a terminal.
    let shown = match record {
        Record::Alive { name, .. }
        | Record::NotAlive { name }
        | Record::Node(name)
        | Record::Seen { name, .. } => name.to_string(),
        Record::Cluster(text) => text.to_string(),
        Record::Comment(text) | Record::Extension(text) => text.to_string(),
        _ => return,
    };
    assert!(!shown.chars().any(char::is_control), "{shown:?}");
}

fn check_salvage(line: &[u8]) {
    const ALIVE: &[u8] = b"alive: ";
    let removes = |at: usize| at >= 4 && line[at - 4..at].eq_ignore_ascii_case(b"not-");
    let inner = |at: &usize| line[*at..].starts_with(ALIVE) && !removes(*at);
    let expected = (1..line.len()).rev().filter(inner);
    let expected = expected.filter_map(|at| Some((at, Record::parse(&line[at..]).ok()?)));
    assert!(salvage(line).eq(expected), "{}", line.escape_ascii());
    assert!(salvage(line).all(|(_, record)| matches!(record, Record::Alive { .. })));
}
